//! Under the preset for open sign-up, one user floods each operation and each route, beside a quiet user.
//!
//! Operations and routes come from their tables. Only counts and order are judged: time widens a bound by what the limits
//! regain meanwhile. `ROOST_TEST_SEED` chooses the order, and when the quiet user speaks.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use roost_protocol::RequestKind as Kind;
use roost_protocol::limits::{
    MAX_BODY_BYTES, MAX_DATA_BYTES, MAX_GREETING_BYTES, MAX_NAME_BYTES, MAX_PAGE, MAX_PROFILES,
    MAX_REASON_BYTES, MAX_SIGNAL_BYTES, MAX_USERS_PER_REQUEST,
};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::access_table::admits_users;
use crate::bots::wait_for_newest_version;
use crate::refusals::{request, requested};
use crate::support::{DEADLINE, JsonClient, TestNode, bodies, code};
use crate::user_limits::outcome;

/// More than the burst of each limit that refuses.
const REPEATS: u64 = 130;
/// Log entries that the node may write by itself during one flood.
const OWN_ENTRIES: u64 = 12;
const DAY: Duration = Duration::from_secs(86_400);
const MINUTE: Duration = Duration::from_secs(60);

struct World {
    node: TestNode,
    preset: Value,
    rng: StdRng,
    quiet: JsonClient,
    /// What the quiet user has sent.
    said: Vec<String>,
}

/// The state of the node when a flood begins.
struct Start {
    at: Instant,
    applied: u64,
    said: usize,
    memory: usize,
}

impl World {
    async fn new() -> Self {
        let seed = std::env::var("ROOST_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
        let node = TestNode::start_with(|edge| edge.raises_default_limits = false).await;
        wait_for_newest_version(&node).await;
        let preset = node.admin_request("GET", "/v1/policies/presets/public", None).await;
        node.admin_request("PUT", "/v1/policies", Some(preset.clone())).await;
        node.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": true }))).await;
        node.client("friend", "phone").await;
        let mut quiet = node.websocket().await;
        quiet.connect(&node.token("quiet"), "phone", json!({ "window": 0 })).await;
        Self { node, preset, rng: StdRng::seed_from_u64(seed), quiet, said: Vec::new() }
    }

    /// Sometimes has the quiet user write and read, at a pace within its own limits.
    async fn maybe_speak(&mut self, beside: &str, n: u64) {
        if n != 0 && !self.rng.random_ratio(1, 2 * REPEATS as u32) {
            return;
        }
        let body = format!("{} beside {beside}", self.said.len());
        let send =
            json!({ "to": "friend", "client_id": self.said.len().to_string(), "body": body });
        let sent = self.quiet.ask(2, "send", send).await;
        assert_eq!(outcome(&sent), "ok", "{body}");
        self.said.push(body);
        let page = json!({ "conversation": sent["ok"]["conversation"], "limit": MAX_PAGE });
        let page = self.quiet.ask(3, "history", page).await;
        assert_eq!(bodies_of(&page), self.said, "{page}");
    }

    fn start(&self) -> Start {
        let cluster = self.node.node.cluster();
        cluster.store().checkpoint().unwrap();
        let memory = cluster.store().tier_stats().dirty_bytes;
        Start { at: Instant::now(), applied: cluster.applied(), said: self.said.len(), memory }
    }

    /// What a limit has allowed since the start.
    fn allowed(&self, limit: &str, period: Duration, start: &Start) -> u64 {
        let amount = self.preset[limit].as_u64().unwrap();
        let burst = if period == DAY { amount } else { amount / 6 };
        burst + 1 + (amount as f64 * start.at.elapsed().div_duration_f64(period)) as u64
    }

    /// Checks the log entries and the unsaved state that a flood has added.
    fn check_growth(&self, what: &str, start: &Start, max_entries: u64) {
        let cluster = self.node.node.cluster();
        let entries = cluster.applied() - start.applied - (self.said.len() - start.said) as u64;
        assert!(entries <= max_entries + OWN_ENTRIES, "{what}: {entries} entries");
        let memory = cluster.store().tier_stats().dirty_bytes.saturating_sub(start.memory) as u64;
        assert!(
            memory <= 2 * self.allowed("user_bytes_per_day", DAY, start),
            "{what}: {memory} bytes"
        );
    }
}

fn bodies_of(page: &Value) -> Vec<&str> {
    let messages = page["ok"]["messages"].as_array().into_iter().flatten();
    messages.map(|message| message["body"].as_str().unwrap()).collect()
}

fn crowd() -> Vec<String> {
    let named = ["quiet", "alice", "zoe"].map(String::from);
    (5..MAX_USERS_PER_REQUEST).map(|n| format!("member-{n}")).chain(named).collect()
}

/// An operation's request at its largest, which changes something each time where it can.
fn largest(kind: Kind, conversation: &str, n: u64) -> Value {
    let mut fields = request(kind, conversation);
    let text = |bytes: usize| format!("{n:0bytes$}");
    let data = |bytes: usize| json!({ "k": text(bytes - 1) });
    let more = match kind {
        Kind::Send | Kind::Edit => json!({ "body": text(MAX_BODY_BYTES - 1) + "x" }),
        Kind::CreateConversation | Kind::AddMembers | Kind::RemoveMembers => {
            json!({ "members": crowd() })
        }
        Kind::Presence | Kind::Profiles => json!({ "users": crowd()[..MAX_PROFILES] }),
        Kind::SetProfile | Kind::ChangeConversation => {
            json!({ "name": text(MAX_NAME_BYTES), "data": data(MAX_DATA_BYTES) })
        }
        Kind::SetRelation => json!({ "user": "quiet", "text": text(MAX_GREETING_BYTES) }),
        Kind::Report => json!({ "seq": 2, "reason": text(MAX_REASON_BYTES) }),
        Kind::Signal => json!({ "to": "quiet", "data": data(MAX_SIGNAL_BYTES) }),
        Kind::Search => json!({}),
        _ => json!({ "on": n.is_multiple_of(2), "limit": MAX_PAGE }),
    };
    fields.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    if fields.get("client_id").is_some() {
        fields["client_id"] = n.to_string().into();
    }
    fields
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_flood_of_an_operation_refuses_a_quiet_user_or_passes_the_bounds() {
    let mut world = World::new().await;
    let mut kinds = Kind::ALL.to_vec();
    kinds.shuffle(&mut world.rng);
    for kind in kinds {
        let (name, user) = (kind.as_str(), format!("floods-{}", kind.as_str()));
        let group = json!({ "kind": "group", "members": crowd(), "client_id": name });
        let group = requested(&world.node, &user, Kind::CreateConversation, group).await;
        let group = group["conversation"].as_str().unwrap();
        for sender in [&user, "zoe"] {
            let send =
                json!({ "conversation": group, "client_id": format!("{name} 0"), "body": "hi" });
            assert_eq!(outcome(&requested(&world.node, sender, Kind::Send, send).await), "ok");
        }
        let mut devices = Vec::new();
        for device in ["a", "b", "c"] {
            let mut client = world.node.websocket().await;
            client.connect(&world.node.token(&user), device, json!({ "window": 0 })).await;
            devices.push(client);
        }

        let start = world.start();
        for n in 0..REPEATS {
            devices[n as usize % 3].request(10 + n, name, largest(kind, group, n)).await;
            world.maybe_speak(name, n).await;
        }
        let mut admitted = 0;
        for n in 0..REPEATS {
            let answer = devices[n as usize % 3].answer(10 + n).await;
            let refusal = answer.get("error").map(|_| code(&answer));
            // The request itself must fit. A user's open reports have a limit of their own.
            let is_oversized = refusal == Some("too_large") && kind != Kind::Report;
            assert!(!is_oversized && refusal != Some("internal"), "{name}: {answer}");
            admitted += u64::from(refusal != Some("rate_limited"));
        }
        let max_entries = match kind {
            // Only `user_request_rate` bounds these, by slowing them down.
            Kind::Ack | Kind::Read => REPEATS,
            _ if kind.is_write() => world.allowed("user_rate", MINUTE, &start),
            _ => 0,
        };
        assert!(!kind.is_write() || admitted <= max_entries, "{name}: {admitted} were admitted");
        world.check_growth(name, &start, max_entries);
    }
    let usage = world.node.admin_request("GET", "/v1/usage", None).await;
    assert!(usage["users"][0]["user"].as_str().unwrap().starts_with("floods-"), "{usage}");
    let queue = world.node.admin_request("GET", "/v1/users/friend/queue?limit=500", None).await;
    assert_eq!(bodies(queue["items"].as_array().unwrap()), world.said);
    world.node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: left to the nightly run"]
async fn notes_to_self_fill_no_more_of_the_disk_than_a_days_allowance() {
    let mut world = World::new().await;
    // Without these, the flood would take minutes to get there.
    world.preset["user_bytes_per_day"] = (16 << 20).into();
    let faster = json!({
        "user_rate": 60_000, "connection_rate": 60_000, "user_request_rate": 600_000, "user_bytes_per_day": 16 << 20,
    });
    world.node.admin_request("PUT", "/v1/users/eve/limits", Some(faster)).await;
    let mut eve = world.node.websocket().await;
    eve.connect(&world.node.token("eve"), "phone", json!({ "window": 0 })).await;
    let (start, store) = (world.start(), world.node.node.cluster().store().clone());
    let before = store.tier_stats().cold_bytes;
    let mut refused = 0;
    for n in 0..300 {
        let body: String =
            (0..MAX_BODY_BYTES).map(|_| char::from(world.rng.random_range(b'0'..=b'Z'))).collect();
        let send = json!({ "to": "eve", "client_id": n.to_string(), "body": body });
        refused += u64::from(
            outcome(&eve.ask(2, "send", send).await) == "rate_limited user_bytes_per_day",
        );
        world.maybe_speak("notes", n).await;
    }
    world.check_growth("notes", &start, 300 - refused);
    store.checkpoint().unwrap();
    let stored = store.tier_stats().cold_bytes - before;
    let allowed = world.allowed("user_bytes_per_day", DAY, &start);
    assert!(
        refused >= 40 && (allowed / 2..allowed + allowed / 10).contains(&stored),
        "{refused}, {stored}"
    );
    world.node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_flood_of_a_route_refuses_a_quiet_user_or_passes_the_bounds() {
    const UPLOAD_BYTES: usize = 64 * 1024;
    /// The most entries that a request about a small upload writes.
    const UPLOAD_ENTRIES: u64 = 2;
    let mut world = World::new().await;
    let client = roost_outbound::builder().timeout(DEADLINE).build().unwrap();
    let api = world.node.http("GET", "/openapi.json", None, None).await.1;
    let mut routes = Vec::new();
    for (template, operations) in api["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let id = operation["operationId"].as_str().unwrap();
            // The description takes long to parse, and is the same for everybody.
            routes.extend((admits_users(id) && id != "openapi").then_some((id, method, template)));
        }
    }
    routes.shuffle(&mut world.rng);
    for (id, method, template) in routes {
        let (token, address) = (world.node.token(&format!("floods-{id}")), world.node.address());
        let call = |method: &str, path: &str| {
            let url = format!("http://{address}{path}");
            let request =
                client.request(method.to_uppercase().parse().unwrap(), url).bearer_auth(&token);
            request.header("tus-resumable", "1.0.0").header("upload-length", UPLOAD_BYTES)
        };
        let upload = call("post", "/v1/uploads").send().await.unwrap();
        let file = upload.headers()["location"].to_str().unwrap().rsplit('/').next().unwrap();
        let path = template.split('/').map(|it| if it.starts_with('{') { file } else { it });
        let path = path.collect::<Vec<_>>().join("/");

        let (start, mut offset) = (world.start(), 0);
        for n in 0..REPEATS {
            let request = match id {
                "uploadFile" => call(method, &path).body(vec![7; UPLOAD_BYTES]),
                // The smallest part costs as many entries as the largest.
                "continueUpload" | "overrideUploadMethod" => call(method, &path)
                    .header("x-http-method-override", "PATCH")
                    .header("content-type", "application/offset+octet-stream")
                    .header("upload-offset", offset)
                    .body("x"),
                _ => call(method, &path),
            };
            // A refusal may close the connection before the body has left.
            let status = request.send().await.map_or(429, |response| response.status().as_u16());
            assert!(status < 500, "{id}: {status}");
            offset += u32::from(status == 204);
            world.maybe_speak(id, n).await;
        }
        let is_upload = id.contains("pload") && id != "showUpload";
        let requests =
            if is_upload { world.allowed("user_upload_rate", MINUTE, &start) } else { 0 };
        world.check_growth(id, &start, UPLOAD_ENTRIES * requests);
    }
    world.node.node.shutdown().await;
}
