//! The message filter: the application's backend allows, rewrites or rejects what users send and edit.
//!
//! The receiving node calls it before proposing, so the log has only the result. Retries skip it, since they change
//! nothing. After several consecutive failures a circuit breaker opens: the fallback applies at once, with an occasional
//! probe. Failures of one user's calls open the breaker for that user alone.

pub(crate) mod question;
mod admin;
mod pace;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use roost_api::filter::{FilterKind as Kind, Otherwise};
use roost_config::quote::{remote_error, truncate};
use roost_outbound::{Monitor, Problem, Scope};
use roost_protocol::{CompactString, ErrorBody, ErrorCode, Reason};
use roost_storage::messages::{MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, Message};
use roost_storage::model::{ConversationId, SettingId, UserId};
use roost_storage::store::MetadataKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use self::pace::Pace;
use self::question::{Content, files_of, filter_payload};
use crate::Service;
use crate::errors::error;
use crate::limits::{MAX_FILTER_REASON_BYTES, check_bytes, check_text};
use crate::messages::message_body;
use crate::requests::shares::Sender;
use crate::settings::active::Active;
use crate::webhooks::call::{Call, Caller};

/// The breaker opens for a user after this many consecutive failures, and for everyone once this many users have
/// failures.
const FAILURE_THRESHOLD: usize = 5;
/// How long the breaker stays open before a probe.
const COOLDOWN: Duration = Duration::from_secs(5);
/// Maximum concurrent calls per node. Further calls count as unanswered.
const MAX_CALLS: usize = 1_024;
/// Response fields with which a filter may try to rewrite content other than a message.
const CONTENT_FIELDS: [&str; 7] =
    ["body", "body_base64", "name", "picture", "data", "text", "reaction"];

/// The filter's settings, stored as a metadata record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The filter's endpoint.
    #[serde(with = "crate::settings::long_text")]
    pub url: String,
    /// The signing secrets, newest first.
    pub secrets: Vec<String>,
    /// The timeout of a call.
    pub timeout_ms: u64,
    /// The fallback if the filter does not respond.
    pub otherwise: Otherwise,
    /// Whether backends' messages are filtered too.
    pub back_ends: bool,
    /// The content kinds that are filtered besides messages and edits.
    #[serde(default)]
    pub kinds: BTreeSet<Kind>,
}

impl Settings {
    /// Gives a filter that names no kinds all of them.
    pub(crate) fn with_default_kinds(mut self) -> Self {
        if self.kinds.is_empty() {
            self.kinds.extend(Kind::DEFAULTS);
        }
        self
    }

    /// The settings' metadata key.
    pub(crate) fn metadata_key() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("filter").expect("a short name"))
    }
}

/// This node's circuit breaker state.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallStatus {
    /// The last call's error, if it failed.
    pub error: Option<String>,
    /// The failures since the last answer, by user.
    failures: BTreeMap<UserId, usize>,
    /// When the open breaker allows the next probe.
    next_probe_at: Option<Instant>,
}

impl CallStatus {
    /// Whether the circuit breaker is open for anybody.
    pub(crate) fn is_breaker_open(&self) -> bool {
        self.next_probe_at.is_some_and(|at| at > Instant::now())
    }

    fn is_tripped_for(&self, user: &UserId) -> bool {
        self.failures.len() >= FAILURE_THRESHOLD
            || self.failures.get(user).is_some_and(|count| *count >= FAILURE_THRESHOLD)
    }

    /// Checks the breaker. The first call after the cooldown is the probe.
    fn admit(&mut self, user: &UserId) -> Result<(), String> {
        if !self.is_tripped_for(user) {
            return Ok(());
        }
        if self.is_breaker_open() {
            return Err(self.error.clone().unwrap_or_default());
        }
        self.next_probe_at = Some(Instant::now() + COOLDOWN);
        Ok(())
    }

    fn record_result(&mut self, user: &UserId, failure: Option<&String>) {
        let Some(why) = failure else { return *self = Self::default() };
        self.error = Some(why.clone());
        if self.failures.len() < FAILURE_THRESHOLD {
            *self.failures.entry(user.clone()).or_default() += 1;
        }
        if self.is_tripped_for(user) {
            self.next_probe_at = Some(Instant::now() + COOLDOWN);
        }
    }
}

/// This node's calls of the filter.
pub(crate) struct Filter {
    caller: OnceLock<Caller>,
    status: Mutex<CallStatus>,
    calls: Semaphore,
    pub(crate) pace: Pace,
    monitor: Arc<Monitor>,
}

/// The author of a send or edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    User,
    Backend,
}

/// The filter's decision.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Pass,
    Change(Rewrite),
    Refuse(ErrorBody),
}

/// A message's replacement content.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Rewrite {
    pub(crate) body: bytes::Bytes,
    pub(crate) content_type: Option<CompactString>,
}

impl Filter {
    pub(crate) fn new(monitor: Arc<Monitor>) -> Self {
        let (caller, status, pace) = Default::default();
        Self { caller, status, calls: Semaphore::new(MAX_CALLS), pace, monitor }
    }

    /// Sets the client, once.
    pub(crate) fn set_caller(&self, caller: Caller) {
        self.caller.get_or_init(|| caller);
    }

    /// Resets the call status after the filter's settings have changed.
    pub(crate) fn reset(&self) {
        *self.status.lock() = CallStatus::default();
        self.monitor.reset();
    }

    /// This node's call status.
    pub(crate) fn status(&self) -> CallStatus {
        self.status.lock().clone()
    }

    async fn request_verdict(
        &self,
        settings: &Settings,
        sender: &UserId,
        kind: Kind,
        payload: &Value,
    ) -> Result<Verdict, String> {
        let caller = self.caller.get().ok_or("outgoing requests are disabled on this node")?;
        let Ok(_slot) = self.calls.try_acquire() else {
            return Err("too many requests are waiting for the filter".to_owned());
        };
        self.status.lock().admit(sender)?;
        let response = call(settings, caller, payload).await;
        let invalid = |why| Problem::new(Scope::Request, why, "Correct the filter's response");
        let response =
            response.and_then(|answer| parse_verdict(kind, payload, &answer).map_err(invalid));
        // A failed check is not repeated later, so one failure says little.
        let problem =
            response.as_ref().err().map(|it| Problem::new(Scope::Device, &it.why, it.remedy));
        self.monitor.request("", problem);
        let is_throttled = response.as_ref().is_err_and(|problem| problem.is_throttled);
        let response = response.map_err(|problem| problem.why);
        let mut status = self.status.lock();
        match response.as_ref().err() {
            // A filter that understands only messages must keep getting those, so other kinds do not open the breaker.
            // A filter that throttles is up and delays nobody, and another user's traffic may be the cause.
            Some(why) if !kind.has_body() || is_throttled => status.error = Some(why.clone()),
            failure => status.record_result(sender, failure),
        }
        drop(status);
        response
    }
}

/// The filter's settings, if the filter applies to this content and origin.
pub(crate) fn applicable<'a>(
    active: &'a Active,
    author: Option<Author>,
    content: Option<(Kind, &dyn Content)>,
) -> Option<&'a Settings> {
    let (settings, author, (kind, content)) = (active.filter.as_ref()?, author?, content?);
    let is_wanted = (author == Author::User || settings.back_ends)
        && (kind.has_body() || settings.kinds.contains(&kind));
    (is_wanted && content.is_visible()).then_some(settings)
}

/// Calls a filter that is [`applicable`], and returns its rewrite, if any.
///
/// # Errors
/// The rejection to return to the sender.
pub(crate) async fn ask(
    service: &Service,
    settings: &Settings,
    sender: &UserId,
    (kind, content): (Kind, &dyn Content),
) -> Result<Option<Rewrite>, ErrorBody> {
    let files = files_of(service, content).await?;
    apply_filter(service, settings, sender, kind, &filter_payload(kind, sender, content, &files))
        .await
}

/// Calls the filter with a streaming message's partial or final text.
///
/// # Errors
/// The rejection to return to the sender.
pub(crate) async fn check_stream_text(
    service: &Service,
    settings: &Settings,
    (conversation, message): (&ConversationId, &Message),
    text: &str,
    continues: bool,
) -> Result<Option<Rewrite>, ErrorBody> {
    let payload = question::streaming_payload(conversation, message, text.as_bytes(), continues);
    apply_filter(service, settings, &message.sender, Kind::Edit, &payload).await
}

/// Calls the filter; returns its rewrite, if any.
async fn apply_filter(
    service: &Service,
    settings: &Settings,
    sender: &UserId,
    kind: Kind,
    payload: &Value,
) -> Result<Option<Rewrite>, ErrorBody> {
    let share =
        service.reads.shares.wait(Sender::FilterCalls(sender.clone()), 1, service.deadline());
    let _share = share.await.map_err(|_| pace::exceeded())?;
    let started = Instant::now();
    let verdict = service.filter.request_verdict(settings, sender, kind, payload).await;
    let (outcome, result) = match (verdict, settings.otherwise) {
        (Ok(Verdict::Pass), _) => ("passed", Ok(None)),
        (Ok(Verdict::Change(change)), _) => ("changed", Ok(Some(change))),
        (Ok(Verdict::Refuse(why)), _) => ("refused", Err(why)),
        (Err(_), Otherwise::Pass) => ("silent", Ok(None)),
        (Err(_), Otherwise::Refuse) => {
            let message = "the message filter is unavailable";
            ("silent", Err(error(ErrorCode::NotAvailable, message)))
        }
    };
    service.metrics.filtered(outcome, started.elapsed());
    result
}

async fn call(settings: &Settings, caller: &Caller, payload: &Value) -> Result<Vec<u8>, Problem> {
    let id = format!("flt_{:032x}", rand::random::<u128>());
    let Settings { url, secrets, timeout_ms, .. } = settings;
    let call = Call { url, secrets, id: &id, body: payload.to_string(), expects_body: true };
    match timeout(Duration::from_millis(*timeout_ms), caller.attempt(call)).await {
        Ok(answer) => answer.map_err(|why| why.problem()),
        Err(_) => Err(Problem::new(
            Scope::Request,
            format!("no response within {timeout_ms} ms"),
            "Check that the filter runs, or raise its timeout",
        )),
    }
}

#[derive(Deserialize)]
struct Answer {
    refuse: Option<Refusal>,
    body: Option<String>,
    body_base64: Option<String>,
    content_type: Option<CompactString>,
}

/// A rejection for the sender: a message, optionally with a protocol error code.
#[derive(Deserialize)]
#[serde(untagged)]
enum Refusal {
    Text(String),
    Coded { code: Option<String>, message: String },
}

fn parse_verdict(kind: Kind, payload: &Value, answer: &[u8]) -> Result<Verdict, String> {
    let answer = answer.strip_prefix("\u{feff}".as_bytes()).unwrap_or(answer).trim_ascii();
    // What web frameworks send for a handler that returns nothing, or only a status.
    let empty = ["", "null", "ok", "\"ok\"", "created", "accepted"];
    if empty.iter().any(|word| answer.eq_ignore_ascii_case(word.as_bytes())) {
        return Ok(Verdict::Pass);
    }
    let invalid = |why: &str| remote_error(&format!("invalid response: {why}"));
    let Ok(answer @ Value::Object(_)) = serde_json::from_slice(answer) else {
        return Err(invalid("it is neither empty nor a JSON object"));
    };
    let wants_change = match kind.has_body() {
        true => rewrites_extras(payload, &answer),
        false => CONTENT_FIELDS.iter().any(|field| !answer[field].is_null()),
    };
    let is_denied = ["ok", "allow", "allowed", "pass"].iter().any(|field| answer[field] == false);
    let failure = answer["error"]
        .as_str()
        .filter(|why| !why.is_empty())
        .map(|_| invalid("it reports an `error`"));
    let Answer { refuse, body, body_base64, content_type } =
        serde_json::from_value(answer).map_err(|why| invalid(&why.to_string()))?;
    if let Some(rejection) = refuse {
        let (code, message) = match rejection {
            Refusal::Text(message) => (None, message),
            Refusal::Coded { code, message } => (code, message),
        };
        let code = code.map_or(ErrorCode::Forbidden, |code| ErrorCode::from_text(&code));
        if code == ErrorCode::Other {
            return Err(invalid("its `code` is not a protocol error code"));
        }
        let reason = truncate(&message, MAX_FILTER_REASON_BYTES);
        return Ok(Verdict::Refuse(ErrorBody::new(code, reason).because(Reason::Filtered)));
    }
    if wants_change || is_denied {
        // What cannot be rewritten is rejected instead.
        return Ok(Verdict::Refuse(error(ErrorCode::Forbidden, "rejected by the filter")));
    }
    if body.is_none() && body_base64.is_none() {
        return failure.map_or(Ok(Verdict::Pass), Err);
    }
    let body = message_body(body, body_base64).map_err(|why| invalid(&why.message))?.into_bytes();
    check_bytes("body", body.len(), MAX_BODY_BYTES)
        .and(check_text("content_type", content_type.as_deref(), MAX_CONTENT_TYPE_BYTES))
        .map_err(|why| invalid(&why.message))?;
    Ok(Verdict::Change(Rewrite { body, content_type }))
}

/// Whether an answer has other values for a message's `data` or `mentions`. Any other `data` is the filter's own.
fn rewrites_extras(payload: &Value, answer: &Value) -> bool {
    let differs = |original: &Value, reported: &Value| {
        !original.is_null() && !reported.is_null() && original != reported
    };
    let mut data = payload["data"].as_object().into_iter().flatten();
    differs(&payload["mentions"], &answer["mentions"])
        || data.any(|(name, value)| differs(value, &answer["data"][name]))
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    fn parse_verdict(kind: Kind, answer: &[u8]) -> Result<Verdict, String> {
        let payload = serde_json::json!({ "data": { "k": "bad" }, "mentions": ["bob"] });
        super::parse_verdict(kind, &payload, answer)
    }

    #[test]
    fn an_answer_passes_changes_or_refuses() {
        let parse_verdict = |answer: &[u8]| parse_verdict(Kind::Message, answer);
        for pass in
            ["", " \r\n", "ok", "OK\n", "null", "{}", r#"{"ok": true}"#, r#"{"refuse": null}"#]
        {
            assert_eq!(parse_verdict(pass.as_bytes()), Ok(Verdict::Pass), "{pass}");
        }
        let changed = parse_verdict(br#"{"body": "****"}"#);
        let body = bytes::Bytes::from_static(b"****");
        assert_eq!(changed, Ok(Verdict::Change(Rewrite { body, content_type: None })));
        for (answer, code) in [
            (r#"{"refuse": "no links"}"#, ErrorCode::Forbidden),
            (r#"{"refuse": {"message": "no links"}}"#, ErrorCode::Forbidden),
            (r#"{"refuse": {"code": "blocked", "message": "no links"}}"#, ErrorCode::Blocked),
        ] {
            assert_eq!(
                parse_verdict(answer.as_bytes()),
                Ok(Verdict::Refuse(error(code, "no links").because(Reason::Filtered)))
            );
        }
        for denied in [r#"{"allow": false}"#, r#"{"ok": false, "error": "spam"}"#] {
            assert!(matches!(parse_verdict(denied.as_bytes()), Ok(Verdict::Refuse(_))), "{denied}");
        }
        let long = format!(r#"{{"body": "{}"}}"#, "x".repeat(MAX_BODY_BYTES + 1));
        for invalid in [r#"{"body": 7}"#, r#"{"refuse": {"code": "xyz", "message": ""}}"#, &long] {
            assert!(parse_verdict(invalid.as_bytes()).is_err());
        }
    }

    #[test]
    fn an_unreadable_answer_is_a_failure() {
        for invalid in
            [r#"{"refuse": "no lin"#, "<html></html>", "[]", "false", "\"no\"", "0", "{} {}"]
        {
            assert!(parse_verdict(Kind::Message, invalid.as_bytes()).is_err(), "{invalid}");
        }
        assert!(parse_verdict(Kind::Message, br#"{"error": "the model is down"}"#).is_err());
        let marked = parse_verdict(Kind::Message, "\u{feff}{\"refuse\": \"no\"}".as_bytes());
        assert!(matches!(marked, Ok(Verdict::Refuse(_))));
    }

    #[test]
    fn what_cannot_be_changed_is_refused_instead() {
        for answer in [r#"{"name": "****"}"#, r#"{"body": "****"}"#] {
            assert!(matches!(
                parse_verdict(Kind::Profile, answer.as_bytes()),
                Ok(Verdict::Refuse(_))
            ));
        }
        assert_eq!(parse_verdict(Kind::Profile, br#"{"ok": true}"#), Ok(Verdict::Pass));
        for answer in [r#"{"body": "***", "data": {"k": "***"}}"#, r#"{"mentions": []}"#] {
            assert!(matches!(
                parse_verdict(Kind::Message, answer.as_bytes()),
                Ok(Verdict::Refuse(_))
            ));
        }
        for answer in
            [r#"{"data": {"k": "bad"}, "mentions": ["bob"]}"#, r#"{"data": {"score": 0}}"#]
        {
            assert_eq!(
                parse_verdict(Kind::Message, answer.as_bytes()),
                Ok(Verdict::Pass),
                "{answer}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_breaker_opens_after_failures_and_closes_after_a_successful_probe() {
        let mut status = CallStatus::default();
        let why = "it is down".to_owned();
        let user = |n: usize| UserId::new(format!("u{n}")).unwrap();
        for n in [0; FAILURE_THRESHOLD].into_iter().chain(1..FAILURE_THRESHOLD) {
            assert_eq!(status.admit(&user(0)).is_err(), n > 0, "it opens for one user first");
            status.admit(&user(n)).unwrap();
            status.record_result(&user(n), Some(&why));
        }
        let other = user(FAILURE_THRESHOLD);
        assert_eq!(status.admit(&other), Err(why.clone()));
        sleep(COOLDOWN).await;
        status.admit(&other).unwrap();
        assert!(status.admit(&other).is_err(), "only one probe is admitted");
        status.record_result(&other, None);
        status.admit(&user(0)).unwrap();
        status.admit(&other).unwrap();
    }
}
