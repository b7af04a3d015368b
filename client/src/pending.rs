//! A client's pending calls and their retry policy.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::Mutex;
use roost_protocol::{Effect, ErrorCode, Request, RequestKind, Response};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::backoff::Backoff;
use crate::connection::Connection;
use crate::error::{ClientError, CloseReason};
use crate::notices::Presence;

/// A call's number, which determines the send order on every connection.
type CallId = u64;

/// The last rejection of a call that has had no effect, returned if the caller times out before the retry.
pub(crate) type LastRejection = Arc<Mutex<Option<ClientError>>>;

/// A pending call.
#[derive(Debug)]
struct Call {
    operation: Request,
    reply: oneshot::Sender<Result<Response, ClientError>>,
    attempts: u32,
    /// Whether an earlier attempt may have taken effect.
    may_have_applied: bool,
    not_before: Option<Instant>,
    rejection: LastRejection,
}

impl Call {
    /// Completes the call. An error that leaves an earlier attempt's outcome unknown is reported as lost.
    fn end(self, result: Result<Response, ClientError>) {
        // A request without a `client_id` may be rejected because an earlier attempt succeeded.
        let is_idempotent = self.operation.kind().effect() == Effect::Idempotent;
        let is_definitive = !self.may_have_applied || is_idempotent;
        let result = result.map_err(|error| match error {
            ClientError::Refused(_) if is_definitive => error,
            _ if !self.may_have_applied || error.outcome_unknown() => error,
            _ => ClientError::Lost(CloseReason::after_unknown(&error)),
        });
        // The caller may have dropped the receiver.
        let _ = self.reply.send(result);
    }
}

/// How one attempt of a call ended.
pub(crate) struct Attempt {
    call_id: CallId,
    result: Result<Response, ClientError>,
}

impl Attempt {
    /// The result, if this was a presence request.
    pub(crate) fn online(&self) -> Option<Presence> {
        let Ok(Response::Presence(online)) = &self.result else { return None };
        Some(online.users.clone())
    }
}

/// Pending calls, both unsent and in flight.
#[derive(Default)]
pub(crate) struct PendingCalls {
    next_call_id: CallId,
    waiting: BTreeMap<CallId, Call>,
    sent: HashMap<CallId, Call>,
    attempts: FuturesUnordered<BoxFuture<'static, Attempt>>,
}

impl PendingCalls {
    /// The number of pending calls.
    pub(crate) fn len(&self) -> usize {
        self.waiting.len() + self.sent.len()
    }

    /// Whether any call is in flight.
    pub(crate) fn any_sent(&self) -> bool {
        !self.sent.is_empty()
    }

    /// Whether a `presence` response is pending.
    pub(crate) fn has_presence_request(&self) -> bool {
        self.sent.values().any(|call| call.operation.kind() == RequestKind::Presence)
    }

    /// Enqueues a call.
    pub(crate) fn add(
        &mut self,
        operation: Request,
        reply: oneshot::Sender<Result<Response, ClientError>>,
        rejection: LastRejection,
    ) {
        let call_id = self.next_call_id;
        self.next_call_id += 1;
        let (attempts, may_have_applied, not_before) = (0, false, None);
        let call = Call { operation, reply, attempts, may_have_applied, not_before, rejection };
        self.waiting.insert(call_id, call);
    }

    /// Sends due calls, oldest first, until the connection is at capacity.
    pub(crate) fn send_due(&mut self, connection: &Connection) {
        let now = Instant::now();
        let due: Vec<CallId> = self
            .waiting
            .iter()
            .filter(|(_, call)| call.not_before.is_none_or(|time| time <= now))
            .map(|(call_id, _)| *call_id)
            .collect();
        for call_id in due {
            let Some(call) = self.waiting.get(&call_id) else { continue };
            // The call timed out or was cancelled.
            if call.reply.is_closed() {
                self.waiting.remove(&call_id);
                continue;
            }
            match connection.try_submit(&call.operation) {
                Ok(Some(pending)) => {
                    call.rejection.lock().take();
                    let attempt = pending.wait().map(move |result| Attempt { call_id, result });
                    self.attempts.push(attempt.boxed());
                    self.sent.extend(self.waiting.remove_entry(&call_id));
                }
                Ok(None) | Err(ClientError::Closed(_)) => return,
                Err(error) => {
                    if let Some(call) = self.waiting.remove(&call_id) {
                        call.end(Err(error));
                    }
                }
            }
        }
    }

    /// When the next deferred call is due.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.waiting.values().filter_map(|call| call.not_before).min()
    }

    /// Waits for an attempt to complete; stays pending if none is in flight.
    pub(crate) async fn next_completed(&mut self) -> Attempt {
        match self.attempts.next().await {
            Some(attempt) => attempt,
            None => std::future::pending().await,
        }
    }

    /// Completes the call or schedules a retry. The result indicates the node's health.
    pub(crate) fn settle(&mut self, attempt: Attempt, backoff: Backoff) -> AttemptOutcome {
        let Some(mut call) = self.sent.remove(&attempt.call_id) else {
            return AttemptOutcome::Answered(0);
        };
        match attempt.result {
            Err(error) if is_retryable(&error) => {
                let delay = match &error {
                    ClientError::Lost(_) | ClientError::Closed(_) => Duration::ZERO,
                    _ => error.retry_after().unwrap_or_else(|| backoff.delay(call.attempts)),
                };
                // A user's rate limit applies on every node.
                let node_answered = error.code() == Some(ErrorCode::RateLimited);
                call.attempts += 1;
                call.may_have_applied |= error.outcome_unknown();
                call.not_before = Some(Instant::now() + delay);
                // Record only rejections: a closed connection does not explain the delay.
                if !call.may_have_applied && matches!(error, ClientError::Refused(_)) {
                    *call.rejection.lock() = Some(error);
                }
                self.waiting.insert(attempt.call_id, call);
                if node_answered { AttemptOutcome::Answered(0) } else { AttemptOutcome::Deferred }
            }
            result => {
                let applied = result.as_ref().map_or(0, Response::applied);
                call.end(result);
                AttemptOutcome::Answered(applied)
            }
        }
    }

    /// Requeues in-flight calls after a disconnect.
    pub(crate) fn disconnected(&mut self) {
        self.attempts.clear();
        for (call_id, mut call) in self.sent.drain() {
            call.may_have_applied = true;
            self.waiting.insert(call_id, call);
        }
        for call in self.waiting.values_mut() {
            call.not_before = None;
        }
    }

    /// Handles a restore from a backup, after which sequences in pending calls may refer to something else.
    pub(crate) fn forget_sequences(&mut self) {
        let reason = "the cluster was restored from a backup, and its sequences may be others now";
        let reason = CloseReason { reconnect: false, ..CloseReason::lost(reason) };
        let affected: Vec<CallId> = self
            .waiting
            .iter()
            .filter(|(_, call)| call.operation.names_sequence())
            .map(|(call_id, _)| *call_id)
            .collect();
        for call in affected.iter().filter_map(|call_id| self.waiting.remove(call_id)) {
            call.end(Err(ClientError::Closed(reason.clone())));
        }
    }

    /// Fails all calls on shutdown: those in flight as lost, the others as never sent.
    pub(crate) fn fail_all(&mut self, error: &ClientError, reason: &CloseReason) {
        for (_, call) in self.sent.drain() {
            call.end(Err(ClientError::Lost(reason.clone())));
        }
        for call in std::mem::take(&mut self.waiting).into_values() {
            let lost = || ClientError::Lost(reason.clone());
            let error = if call.may_have_applied { lost() } else { error.clone() };
            call.end(Err(error));
        }
    }
}

/// The outcome of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    /// The node responded, with this applied index (or 0).
    Answered(u64),
    /// The node could not answer now; the call waits for another attempt.
    Deferred,
}

/// Whether the same request may be sent again after this error.
fn is_retryable(error: &ClientError) -> bool {
    error.retry() && !matches!(error, ClientError::DeadlineExceeded)
}

#[cfg(test)]
mod tests {
    use roost_protocol::{ErrorBody, Recall, Request, SendMessage, Target, build};

    use super::*;

    #[test]
    fn a_restore_ends_a_waiting_reply_but_no_other_message() {
        for (reply_to, left) in [(Some(7), 0), (None, 1)] {
            let message = build!(SendMessage {
                target: Target::User("bob".into()),
                client_id: "1".into(),
                body: "hi".into(),
                reply_to,
                silent: true
            });
            let (reply, _answer) = oneshot::channel();
            let mut calls = PendingCalls::default();
            calls.add(message.into(), reply, LastRejection::default());
            calls.forget_sequences();
            assert_eq!(calls.len(), left);
        }
    }

    #[tokio::test]
    async fn a_rejected_retry_is_definitive_only_with_a_client_id() {
        let change = build!(roost_protocol::RemoveMembers {
            conversation: "c".into(),
            members: vec!["alice".into()]
        });
        let recall = build!(Recall { conversation: "c".into(), seq: 1, client_id: "1".into() });
        let cases = [
            (Request::RemoveMembers(change.clone()), true, true),
            (Request::RemoveMembers(change), false, false),
            (Request::Recall(recall), true, false),
        ];
        for (operation, may_have_applied, expected) in cases {
            let (reply, answer) = oneshot::channel();
            let (attempts, not_before, rejection) = (1, None, LastRejection::default());
            let call = Call { operation, reply, attempts, may_have_applied, not_before, rejection };
            let rejection = ErrorBody::new(ErrorCode::NotAMember, "not a member");
            call.end(Err(ClientError::Refused(rejection)));
            let error = answer.await.unwrap().unwrap_err();
            assert_eq!(error.outcome_unknown(), expected, "{error}");
        }
    }

    #[tokio::test]
    async fn a_rate_limited_user_waits_without_blaming_the_node() {
        let backoff = Backoff { min: Duration::ZERO, max: Duration::from_secs(1) };
        for (code, expected) in [
            (ErrorCode::RateLimited, AttemptOutcome::Answered(0)),
            (ErrorCode::Overloaded, AttemptOutcome::Deferred),
        ] {
            let recall = build!(Recall { conversation: "c".into(), seq: 1, client_id: "1".into() });
            let (reply, _answer) = oneshot::channel();
            let call = Call {
                operation: Request::Recall(recall),
                reply,
                attempts: 0,
                may_have_applied: false,
                not_before: None,
                rejection: LastRejection::default(),
            };
            let refused = call.rejection.clone();
            let mut calls = PendingCalls::default();
            calls.sent.insert(0, call);
            let rejection = ErrorBody::new(code, "later");
            let attempt = Attempt { call_id: 0, result: Err(ClientError::Refused(rejection)) };
            assert_eq!(calls.settle(attempt, backoff), expected);
            assert_eq!(calls.waiting.len(), 1);
            // A caller that times out before the retry gets the last rejection.
            assert_eq!(refused.lock().take().and_then(|error| error.code()), Some(code));
        }
    }
}
