//! The cost tests' fixture: a node with a data set of one size, which counts the records that each request reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use roost_protocol::RequestKind as Kind;
use roost_storage::command::Command;
use roost_storage::messages::{Revision, Target};
use roost_storage::model::UserId;
use roost_storage::relations::RelationUpdate;
use serde_json::{Value, json};

use super::case::{Case, Dimension, PAGE, Request, ask, http, http_with};
use super::data::{self, revise, send, submit};
use super::operations::SHARED_POLICIES;
use crate::bots::{Hook, wait_for_newest_version};
use crate::events::wait_for_webhooks;
use crate::search::{switch, wait_for_index_state};
use crate::support::{DEADLINE, JsonClient, NEVER, TestNode, eventually};

/// The records that a request reads right after a change, and when it is repeated.
pub(super) type Cost = [u64; 2];

/// The headers of any request for an empty upload of Ann's.
const TUS: [(&str, &str); 6] = [
    ("tus-resumable", "1.0.0"),
    ("upload-length", "0"),
    ("upload-offset", "0"),
    ("upload-metadata", "user YW5u"),
    ("content-type", "application/offset+octet-stream"),
    ("x-http-method-override", "PATCH"),
];

pub(super) fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

/// The policies that cost most to check.
pub(super) fn policies() -> Value {
    let mut policies =
        json!({ "blocks": "strict", "push_tokens": "exclusive", "directory": "anyone" });
    for name in SHARED_POLICIES {
        policies[name] = "shared".into();
    }
    policies
}

/// Makes the push webhook notify Ann again.
fn replay() -> Request {
    http_with("POST /v1/webhooks/push/replay", json!({ "after": "$before_push" }))
}

/// A session of Ann's. It has no window, so that no push reads anything.
async fn connect(node: &TestNode, device: &str) -> (JsonClient, Value) {
    let mut session = node.websocket().await;
    let response = session
        .connect(&node.token("ann"), device, json!({ "window": 0, "logout_key": true }))
        .await;
    (session, response)
}

pub(super) struct Fixture {
    pub(super) node: TestNode,
    /// The value of `$name` in a request. Besides those of the [data](data::fill), `n` is new in each measurement, `tail`
    /// and `recent_item` are positions in Ann's queue, and `seq`, `conversation`, `next`, `file`, `report`, `grant` and
    /// `secret` are from the last answer that had one.
    pub(super) variables: BTreeMap<&'static str, Value>,
    session: JsonClient,
    /// Thousands of requests share a connection and a token.
    client: reqwest::Client,
    token: String,
    push: Hook,
    measurements: u64,
}

impl Fixture {
    pub(super) async fn start(larger: Option<Dimension>) -> Self {
        let node = TestNode::start_with(|options| {
            (options.idle_timeout, options.poll_interval) = (NEVER, NEVER);
        })
        .await;
        wait_for_newest_version(&node).await;
        node.admin_request("PUT", "/v1/policies", Some(policies())).await;
        let paused = json!({ "kinds": ["push"], "paused": true });
        let push = Hook::set(&node, "push", paused, |_| (200, String::new())).await;
        let oldest_event = node.admin_request("GET", "/v1/events", None).await["next"].take();
        // An export may take long, while it makes progress.
        let client = roost_outbound::builder().read_timeout(DEADLINE);
        let mut world = Self {
            variables: [("oldest_event", oldest_event), ("url", push.url.clone().into())].into(),
            session: connect(&node, "desk").await.0,
            client: client.build().unwrap(),
            token: node.admin(),
            node,
            push,
            measurements: 0,
        };
        data::fill(&mut world, larger).await;
        world
    }

    /// The end of Ann's queue.
    pub(super) fn tail(&self) -> u64 {
        self.node.node.cluster().store().queue_bounds(&user("ann")).unwrap().tail
    }

    fn records_read(&self) -> u64 {
        self.node.node.cluster().store().records_read_in_foreground()
    }

    pub(super) async fn checkpoint(&self) {
        let store = Arc::clone(self.node.node.cluster().store());
        tokio::task::spawn_blocking(move || store.checkpoint()).await.unwrap().unwrap();
    }

    /// Replaces the variables in a path or in JSON, where a number loses its quotes.
    fn expand(&self, mut text: String) -> String {
        // Longer names are replaced before their prefixes.
        for (name, value) in self.variables.iter().rev() {
            if text.contains('$') {
                let plain = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                text = text.replace(&format!("\"${name}\""), &value.to_string());
                text = text.replace(&format!("${name}"), &plain);
            }
        }
        text
    }

    /// The answer to a request, without its envelope unless it is an error.
    async fn answer(&mut self, request: &Request) -> Value {
        let expanded = |fields: &Value| -> Value {
            serde_json::from_str(&self.expand(fields.to_string())).unwrap()
        };
        let mut answer = match request {
            Request::Operation(Kind::Connect, _) => connect(&self.node, "laptop").await.1,
            Request::Operation(kind, fields) => {
                let fields = expanded(fields);
                self.session.ask(2, kind.as_str(), fields).await
            }
            Request::Http(route, body) => {
                let route = self.expand(route.clone());
                let (method, path) = route.split_once(' ').unwrap();
                let url = format!("http://{}{path}", self.node.address());
                let mut request = self.client.request(method.parse().unwrap(), url);
                if let Some(body) = body {
                    request = request.json(&expanded(body));
                }
                if path.starts_with("/v1/uploads") {
                    request = TUS
                        .into_iter()
                        .fold(request, |request, (name, value)| request.header(name, value));
                }
                let response = request.bearer_auth(&self.token).send().await.unwrap();
                let upload = response
                    .headers()
                    .get("location")
                    .and_then(|it| it.to_str().ok()?.rsplit('/').next());
                self.variables.extend(upload.map(|id| ("file", id.into())));
                let (status, bytes) = (response.status(), response.bytes().await.unwrap());
                assert!(status.is_success(), "{route}: {status} {bytes:?}");
                // The description is long, and has nothing for a later request.
                let is_read = path != "/openapi.json";
                is_read.then(|| serde_json::from_slice(&bytes).ok()).flatten().unwrap_or_default()
            }
            Request::Command(make) => {
                submit(&self.node, vec![make(self.variables["n"].as_str().unwrap())]).await;
                Value::Null
            }
            Request::SwitchSearch(on) => {
                switch(&self.node, *on).await;
                wait_for_index_state(&self.node, if *on { "ready" } else { "off" }).await;
                Value::Null
            }
        };
        answer.get_mut("ok").map(Value::take).unwrap_or(answer)
    }

    /// Makes a request that must have this outcome; returns the records that the node read meanwhile.
    async fn perform(&mut self, request: &Request, outcome: &str) -> u64 {
        let tail = self.tail();
        self.variables.insert("tail", tail.into());
        self.variables.insert("recent_item", (tail - PAGE as u64).into());
        let before = self.records_read();
        let response = self.answer(request).await;
        let read = self.records_read() - before;

        let name = request.name();
        assert_eq!(
            response["error"]["code"].as_str().unwrap_or("ok"),
            outcome,
            "{name}: {response}"
        );
        // Unknown fields are reported there. The cluster's status has warnings of its own.
        assert!(response["warnings"].is_null() || name == "GET /v1/cluster", "{name}: {response}");
        if name.contains("limit") && !name.contains("/limits") {
            let mut lists = response.as_object().unwrap().values().filter_map(Value::as_array);
            assert!(lists.any(|list| list.len() == PAGE), "{name} has no full page: {response}");
        }
        assert!(
            response["hits"].as_array().is_none_or(|hits| hits.len() == 1),
            "{name}: {response}"
        );
        for name in ["seq", "conversation", "next", "logout_key"] {
            self.variables.extend(response.get(name).map(|value| (name, value.clone())));
        }
        self.variables.extend(response["file"].get("id").map(|id| ("file", id.clone())));
        self.variables.extend(response["reports"][0].get("id").map(|id| ("report", id.clone())));
        self.variables.extend(response["imports"][0].get("id").map(|id| ("import", id.clone())));
        self.variables.extend(
            response
                .get("id")
                .filter(|_| response["url"].is_string())
                .map(|id| ("hook", id.clone())),
        );
        if let Some((_, grant)) =
            response["urls"][0].as_str().and_then(|url| url.split_once("grant="))
        {
            self.variables.insert("grant", grant.into());
        }
        if let Some((_, secret)) = response["url"].as_str().and_then(|url| url.split_once("#k=")) {
            self.variables.insert("secret", secret.into());
        }
        read
    }

    /// An edit in the archive, after which Ann's summaries must be refreshed.
    fn edit(&self) -> Command {
        let archive = self.variables["archive"].as_str().unwrap().parse().unwrap();
        revise(&archive, 1, Revision::Edit { body: self.measurements.to_string().into() })
    }

    /// Measures a case right after Ann got a message and an edit, and then again.
    pub(super) async fn measure(&mut self, case: &Case) -> Cost {
        // Earlier cases' changes must not count towards this one.
        let (cluster, ann) = (self.node.node.cluster(), user("ann"));
        let summarized = cluster.store().view(|view| {
            view.labelled_by_activity((&ann, None), None, PAGE, cluster.unix_ms())?;
            view.unread_in_all(&ann, cluster.unix_ms())
        });
        summarized.unwrap();
        let message = send(user("bob"), Target::User(ann), None);
        submit(&self.node, vec![message, self.edit()]).await;
        let mut cost = Cost::default();
        for read in &mut cost {
            self.measurements += 1;
            self.variables.insert("n", self.measurements.to_string().into());
            for request in &case.before {
                self.perform(request, "ok").await;
            }
            *read = self.perform(&case.request, case.outcome).await;
            for request in &case.after {
                self.perform(request, "ok").await;
            }
        }
        cost
    }

    /// Lets the push webhook run, or pauses it.
    pub(super) async fn set_notifying(&mut self, on: bool) {
        let settings = json!({ "url": "$url", "kinds": ["push", "preview"], "paused": !on });
        self.perform(&http_with("PUT /v1/webhooks/push", settings), "ok").await;
    }

    /// Triggers a notification to Ann for one direct message, which takes some seconds.
    pub(super) async fn notify(&mut self) {
        self.perform(&ask(Kind::Ack, json!({ "seq": "$tail" })), "ok").await;
        self.perform(&ask(Kind::SetPush, json!({ "token": "ann" })), "ok").await;
        self.perform(&http("GET /v1/events"), "ok").await;
        self.variables.insert("before_push", self.variables["next"].clone());
        submit(&self.node, vec![send(user("bob"), Target::User(user("ann")), None)]).await;
        self.perform(&replay(), "ok").await;
        self.set_notifying(true).await;
        eventually("Ann is notified", async || !self.push.events().is_empty()).await;
    }

    /// Measures a replayed notification with its badge, right after an edit in the archive and after no change of Ann's.
    pub(super) async fn measure_notification(&mut self) -> Cost {
        // Each is an event in the feed, which wakes the webhook.
        let payload = RelationUpdate {
            remark: Some(self.measurements.to_string().into()),
            ..RelationUpdate::default()
        };
        let elsewhere = Command::Relate { user: user("zoe"), other: user("bob"), payload };
        let mut cost = Cost::default();
        for (read, event) in cost.iter_mut().zip([self.edit(), elsewhere]) {
            self.measurements += 1;
            wait_for_webhooks(&self.node).await;
            let (before, notified) = (self.records_read(), self.push.events().len());
            self.answer(&replay()).await;
            submit(&self.node, vec![event]).await;
            eventually("Ann is notified again", async || self.push.events().len() > notified).await;
            *read = self.records_read() - before;
            let event = self.push.events().pop().unwrap();
            assert!(event["user"] == "ann" && event["badge"].as_u64() > Some(0), "{event}");
        }
        cost
    }
}
