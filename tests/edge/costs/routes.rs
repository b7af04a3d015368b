//! The permitted cost growth of each HTTP route, or why it is not measured.

use roost_protocol::RequestKind as Kind;
use roost_storage::command::{Command, Retired};
use roost_storage::users::ERASE_WORK;
use serde_json::json;

use super::case::Dimension::{Contacts, Conversations, Ended, Members, Messages, Users};
use super::case::{Case, PAGE, Request, as_user, http, http_with, join, say};
use super::operations::{indexed, report};
use super::world::{policies, user};

const SITES: &str = "it needs a second cluster; the benchmarks of sites measure the link";
const NODES: &str = "it changes the cluster's nodes";
const KEYS: &str = "it replaces or revokes keys";
const DEV: &str = "only `roost dev` has it";
const SIGNED_IN: &str = "it needs a person's sign-in, and reads only that user's records";
const EVERYTHING: &str = "it reads the whole store by definition, past the counter";

/// The routes without a case of their own, each with the reason.
pub(super) const NOT_MEASURED: &[(&str, &str)] = &[
    ("GET /v1/ws", "the case of `connect` opens it"),
    ("POST /v1/users/{user}/sign-out", "it waits for the next second, so its command is measured"),
    ("DELETE /v1/feed", "a feed with all the data can be ended only once"),
    ("POST /v1/links/phone", "it needs a demo user and a node that other machines can reach"),
    ("POST /v1/sign-in/start", "it needs a provider, and reads one setting"),
    ("POST /v1/sign-in", "it needs a code or an invitation, and reads only its user's records"),
    ("POST /v1/sign-in/renewal", SIGNED_IN),
    ("GET /v1/sign-in/devices", SIGNED_IN),
    ("POST /v1/sign-in/devices", SIGNED_IN),
    ("DELETE /v1/sign-in/devices/{device}", SIGNED_IN),
    ("DELETE /v1/sign-in/bindings/{user}", "it is a sign-out, and a change of two records"),
    ("DELETE /v1/session", "it is a sign-out of one device"),
    ("POST /v1/sign-in/lists", "it reads nothing from the store"),
    ("POST /v1/hooks/{secret}", "it reads its own record, and is then a send"),
    ("GET /v1/dev", DEV),
    ("POST /v1/dev/kill", DEV),
    ("GET /v1/backup", EVERYTHING),
    ("GET /v1/backup/transfers/{id}", EVERYTHING),
    ("POST /v1/file-store/repair", "it needs a bucket, and reads a page of its objects' records"),
    ("GET /v1/check", EVERYTHING),
    ("POST /v1/erasure", EVERYTHING),
    ("GET /v1/file-store/check", "it needs a bucket, and reads a page of its objects' records"),
    ("POST /v1/search/rebuild", "it reads every message by definition, in the background"),
    ("GET /v1/backup/parts/{name}", "it reads a part from the disk, and its own records"),
    ("GET /v1/wechat/{name}", "WeChat signs it; it reads the account's settings"),
    ("POST /v1/wechat/{name}", "WeChat signs it; it reads a link and sends a direct message"),
    ("PUT /v1/retention", "it changes one record, and then every conversation in the background"),
    ("GET /v1/sites", SITES),
    ("DELETE /v1/sites/{site}", SITES),
    ("POST /v1/sites/{site}/invitation", SITES),
    ("POST /v1/sites/{site}/people", SITES),
    ("POST /v1/sites/{site}/removals", SITES),
    ("POST /v1/sites/{site}/resume", SITES),
    ("POST /v1/sites/{site}/revoke", SITES),
    ("PUT /v1/hub", SITES),
    ("GET /v1/hub/refused", SITES),
    ("GET /v1/site-links/{site}/authority", SITES),
    ("POST /v1/site-links/{site}/join", SITES),
    ("POST /v1/site-links/{site}", SITES),
    ("POST /v1/join", NODES),
    ("POST /v1/cluster/nodes", NODES),
    ("PUT /v1/cluster/nodes/{id}", NODES),
    ("DELETE /v1/cluster/nodes/{id}", NODES),
    ("POST /v1/cluster/nodes/{id}/promote", NODES),
    ("POST /v1/cluster/nodes/{id}/demote", NODES),
    ("POST /v1/cluster/leader", NODES),
    ("POST /v1/cluster/clock", NODES),
    ("GET /v1/cluster/verdict", NODES),
    ("POST /v1/cluster/ca/rotation", KEYS),
    ("DELETE /v1/cluster/ca/rotation", KEYS),
    ("POST /v1/cluster/ca/rotation/finish", KEYS),
    ("DELETE /v1/token-keys/{kid}", KEYS),
    ("POST /v1/revocations/names/{name}", "it is a sign-out, and a change of one setting"),
    ("POST /v1/revocations/user-tokens", KEYS),
    ("POST /v1/revocations/file-urls", KEYS),
    ("POST /v1/revocations/logout-keys", KEYS),
];

pub(super) fn all() -> Vec<Case> {
    let groups = [
        conversations,
        users,
        receivers,
        vendors,
        settings,
        files,
        applications,
        searches,
        imports,
        teams,
    ];
    groups.into_iter().flat_map(|cases| cases()).collect()
}

fn page(route: &str) -> Case {
    let separator = if route.contains('?') { '&' } else { '?' };
    http(&format!("GET {route}{separator}limit={PAGE}")).constant()
}

/// A request and the one that undoes it, each measured.
fn with_undo(there: Case, back: Case) -> [Case; 2] {
    let (done, undone) = (there.request.clone(), back.request.clone());
    [there.then(undone), back.given(done)]
}

fn conversations() -> Vec<Case> {
    let route = |method: &str, rest: &str| format!("{method} /v1/conversations/$group{rest}");
    let notifies_all = |request: Request| request.grows_with(&[Members]);
    let put = |rest, body| http_with(&route("PUT", rest), body);
    let delete = |rest| http(&route("DELETE", rest));
    let post_bea = |rest| http_with(&route("POST", rest), json!({ "members": ["bea"] }));
    let create =
        http_with("POST /v1/conversations", json!({ "kind": "group", "members": ["ann", "bea"] }));
    let dry_run = |retention| {
        http_with(&route("POST", "/retention/dry-run"), json!({ "retention": retention }))
    };
    let mut cases = vec![
        create.clone().constant(),
        notifies_all(http("DELETE /v1/conversations/$conversation")).given(create),
        // The answer names up to 5,000 members.
        http(&route("GET", "")).grows_with(&[Members]),
        notifies_all(http_with(&route("PATCH", ""), json!({ "name": "Group $n" }))),
        notifies_all(put("/retention", json!({ "retention": { "ttl_ms": 3_600_000 } })))
            .then(put("/retention", json!({ "retention": "forever" }))),
        dry_run(json!({ "ttl_ms": 1 })).constant(),
        page("/v1/conversations/$group/members"),
        page("/v1/conversations/$group/messages/$seq/readers?unread=true").given(say("bob")),
        page("/v1/conversations/$archive/messages"),
        notifies_all(say("ann")),
        notifies_all(delete("/messages/$seq")).given(say("ann")),
        notifies_all(delete("/members/bea")).then(join("bea")),
        notifies_all(join("bea")).given(delete("/members/bea")),
        notifies_all(post_bea("/removals")).then(join("bea")),
        notifies_all(post_bea("/members")).given(delete("/members/bea")),
        notifies_all(put("/members/bea/role", json!({ "role": "admin" })))
            .then(put("/members/bea/role", json!({ "role": "member" }))),
        put("/members/bea/notifications", json!({ "on": false, "mentions": true }))
            .constant()
            .then(put("/members/bea/notifications", json!({ "on": true }))),
    ];
    cases.extend(with_undo(
        notifies_all(put("/members/bea/mute", json!({}))),
        notifies_all(delete("/members/bea/mute")),
    ));
    cases.extend(with_undo(
        notifies_all(http(&route("PUT", "/banned/stranger"))),
        notifies_all(delete("/banned/stranger")),
    ));
    cases
}

fn users() -> Vec<Case> {
    let delete = || http("DELETE /v1/users/gone-$n");
    let create = || {
        as_user("gone-$n", Kind::Send, json!({ "to": "left-$n", "client_id": "1", "body": "hi" }))
    };
    let erase =
        |n: &str| Command::EraseSteps { user: user(&format!("gone-{n}")), work: ERASE_WORK };
    let sign_out =
        |_: &str| Command::Retired(Retired::SignOut { user: user("bea"), device: None, at_ms: 1 });
    let register = |_: &str| Command::RegisterDevice {
        user: user("bea"),
        device: "tablet".parse().unwrap(),
        kind: roost_storage::devices::DeviceKind::App,
    };
    let limits = || json!({ "items": 1_000_000 });
    let mut cases = vec![
        http_with("POST /v1/tokens", json!({ "user": "ann" })).constant(),
        as_user("ann", Kind::Unread, json!({})).constant(),
        page("/v1/users/ann/queue?after=$recent_item"),
        page("/v1/users/ann/conversations?order=activity"),
        http("GET /v1/users/ann/devices").constant(),
        http_with("POST /v1/logout", json!({ "key": "$logout_key" }))
            .constant()
            .given(Request::Operation(Kind::Connect, json!({}))),
        http("DELETE /v1/users/bea/devices/tablet").constant().given(Request::Command(register)),
        http("GET /v1/users/ann/export").grows_with(&[Conversations, Messages, Ended, Contacts]),
        // A background job does the work, in steps.
        delete().constant().given(create()),
        http("GET /v1/users/gone-$n/deletion").constant().given(create()).given(delete()),
        http("PUT /v1/users/gone-$n")
            .constant()
            .given(create())
            .given(delete())
            .given(Request::Command(erase)),
        Request::Command(sign_out).constant(),
        http("GET /v1/users/bea/suspension").constant(),
        http("GET /v1/users/bea/limits").constant(),
        http_with("PUT /v1/users/bea/limits", json!({})).constant(),
        http_with("POST /v1/users/ann/queue/dry-run", json!({ "items": 10, "ms": 3_600_000 }))
            .constant(),
    ];
    let pairs = [
        (http("PUT /v1/users/bea/suspension"), http("DELETE /v1/users/bea/suspension")),
        (http_with("PUT /v1/users/bea/queue", limits()), http("DELETE /v1/users/bea/queue")),
        (
            http_with("PUT /v1/users/ann/devices/desk/push", json!({ "token": "token-$n" })),
            http("DELETE /v1/users/ann/devices/desk/push"),
        ),
    ];
    cases.extend(pairs.into_iter().flat_map(|(on, off)| with_undo(on.constant(), off.constant())));
    cases
}

/// Uploads and downloads. Every file is empty, and is deleted again.
fn files() -> Vec<Case> {
    let (upload, cancel) =
        (|| http("POST /v1/files?user=ann&size=0"), || http("DELETE /v1/uploads/$file"));
    let target = json!({ "id": "$file", "conversation": "$group", "seq": "$seq", "user": "ann" });
    let message = json!({ "sender": "ann", "client_id": "file-$n", "files": ["$file"] });
    let (send, sign) = (
        || http_with("POST /v1/conversations/$group/messages", message.clone()),
        || http_with("POST /v1/file-urls", json!({ "files": [target] })),
    );
    let mut cases = vec![
        http("GET /v1/file-store").constant(),
        http_with("PUT /v1/file-store", json!({ "to": "disk" })).constant(),
        upload().constant().then(cancel()),
        http("GET /v1/files?user=bea")
            .constant()
            .given(http("POST /v1/files?user=bea&size=0"))
            .then(http("DELETE /v1/files/$file")),
        http("GET /v1/files?conversation=$archive").constant(),
        http("DELETE /v1/files/$file").constant().given(upload()).given(send()),
        http("GET /v1/file-usage?user=ann").constant(),
        http_with("PUT /v1/users/bea/file-quota", json!({ "quota_bytes": null })).constant(),
        http("POST /v1/uploads").constant().then(cancel()),
        cancel().constant().given(upload()),
        http("GET /v1/files/$file?conversation=$group&seq=$seq&user=ann")
            .constant()
            .given(upload())
            .given(send()),
        sign().constant().given(upload()).given(send()),
        http("GET /v1/files/$file/signed?grant=$grant")
            .constant()
            .given(upload())
            .given(send())
            .given(sign()),
    ];
    let of_upload = |method| {
        http(&format!("{method} /v1/uploads/$file")).constant().given(upload()).then(cancel())
    };
    cases.extend(with_undo(
        http_with("PUT /v1/backup/holds/7", json!({})).constant(),
        http("DELETE /v1/backup/holds/7").constant(),
    ));
    cases.extend(["HEAD", "PATCH", "POST"].map(of_upload));
    cases
}

/// Lists, presence, threads and reports.
fn applications() -> Vec<Case> {
    let by = |user: &str, request| http_with(&format!("POST /v1/users/{user}/requests"), request);

    let (list, close) = (|| http("GET /v1/reports"), || http("DELETE /v1/reports/$report"));

    let order = json!({ "kind": "group", "key": "order-$n", "members": ["ann"] });
    let change = json!({ "data": { "n": "$n" } });
    vec![
        page("/v1/users?prefix=u0"),
        page("/v1/users?name_prefix=user"),
        page("/v1/conversations"),
        http_with("POST /v1/conversations", order.clone())
            .constant()
            .then(http("DELETE /v1/conversations/$conversation")),
        http("GET /v1/conversations?key=order-$n")
            .constant()
            .given(http_with("POST /v1/conversations", order))
            .then(http("DELETE /v1/conversations/$conversation")),
        http("GET /v1/presence?users=ann,bea").constant(),
        http("GET /v1/users/ann/presence").constant(),
        http_with("PATCH /v1/conversations/$group/messages/1", change).grows_with(&[Members]),
        // Recalled replies leave tombstones in the index, until the next checkpoint.
        by("ann", json!({ "history": { "conversation": "$archive", "thread": 1, "limit": PAGE } }))
            .grows_with(&[Ended]),
        list().constant().given(report()).then(close()),
        http("GET /v1/reports/$report").constant().given(report()).given(list()).then(close()),
        close().constant().given(report()).given(list()),
    ]
}

fn imports() -> Vec<Case> {
    let source = json!({ "kind": "group", "key": "old-$n" });
    let message = json!({ "sender": "ann", "client_id": "1", "at_ms": 1, "body": "hi" });
    let part = json!({ "source": source, "messages": [message] });
    let hold = || http_with("POST /v1/imports", json!({ "conversations": [part] }));
    let cancel = || http("DELETE /v1/imports/$import");
    let lookup = json!({ "users": ["ann"], "conversations": [source] });
    vec![
        hold().constant().then(cancel()),
        cancel().constant().given(hold()),
        http("GET /v1/imports").constant().given(hold()).then(cancel()),
        http_with("POST /v1/import-lookup", lookup).constant(),
        page("/v1/conversations/$archive/export"),
    ]
}

/// Guests, incoming webhooks, retention and legal holds.
fn teams() -> Vec<Case> {
    let guest = http_with(
        "PUT /v1/users/guest-of-cases/guest",
        json!({ "until_ms": 4_000_000_000_000_u64 }),
    );
    let mut cases = Vec::from(with_undo(
        guest.constant(),
        http("DELETE /v1/users/guest-of-cases/guest").constant(),
    ));
    let hook = http_with(
        "POST /v1/incoming-webhooks",
        json!({ "conversation": "$channel", "name": "CI" }),
    );
    let revoke = http("DELETE /v1/incoming-webhooks/$hook");
    cases.extend(with_undo(hook.clone().constant(), revoke.clone().constant()));
    cases.push(http("GET /v1/incoming-webhooks").constant().given(hook).then(revoke));
    for subject in ["users/ann", "conversations/$archive"] {
        let (place, lift) = (
            http_with(&format!("PUT /v1/holds/{subject}"), json!({})),
            http(&format!("DELETE /v1/holds/{subject}")),
        );
        cases.extend(with_undo(place.constant(), lift.constant()));
    }
    let trial = json!({ "default": { "retention": { "ttl_ms": 3_600_000 } } });
    cases.extend([
        http("GET /v1/holds").constant(),
        http("GET /v1/retention").constant(),
        http("GET /v1/conversations/$archive/preserved").constant(),
        page("/v1/users/ann/all-conversations"),
        http_with("POST /v1/retention/dry-run", trial).grows_with(&[Conversations]),
    ]);
    cases
}

fn searches() -> Vec<Case> {
    let anywhere = json!({ "text": "hi n$n", "user": "ann" });
    vec![
        // It lists the user's conversations.
        indexed(http_with("POST /v1/search", anywhere).grows_with(&[Conversations])),
        http("GET /v1/search/status").constant(),
        http_with("PUT /v1/search/settings", json!({ "enabled": false })).constant(),
    ]
}

/// The feed, webhooks and the filter.
fn receivers() -> Vec<Case> {
    let hook = || http_with("PUT /v1/webhooks/paused", json!({ "url": "$url", "paused": true }));
    let unhook = || http("DELETE /v1/webhooks/paused");
    let filter = || http_with("PUT /v1/filter", json!({ "url": "$url" }));
    let unfilter = || http("DELETE /v1/filter");
    let mut cases = vec![
        page("/v1/events?after=$oldest_event"),
        http_with("PUT /v1/feed", json!({ "ms": 3_600_000, "events": 1_000_000 })).constant(),
        http("GET /v1/webhooks").constant(),
    ];
    cases.extend(with_undo(hook().constant(), unhook().constant()));
    for request in [
        http("POST /v1/webhooks/paused/secret"),
        http_with("POST /v1/webhooks/paused/replay", json!({})),
    ] {
        cases.push(request.constant().given(hook()).then(unhook()));
    }
    cases.extend(with_undo(filter().constant(), unfilter().constant()));
    for route in ["GET /v1/filter", "POST /v1/filter/secret"] {
        cases.push(http(route).constant().given(filter()).then(unfilter()));
    }
    cases
}

/// Push senders and WeChat bridges. Each exists only during its measurement.
fn vendors() -> Vec<Case> {
    let pause = |path: &str| http_with(&format!("PUT {path}/pause"), json!({ "paused": true }));
    let web = json!({ "kind": "web_push", "subject": "mailto:ops@shop.example" });
    let (set, remove) = (http_with("PUT /v1/push/it", web), http("DELETE /v1/push/it"));
    let mut cases = Vec::from(with_undo(set.clone().constant(), remove.clone().constant()));
    let of_sender = [http("GET /v1/push"), http("GET /v1/push/it/key"), pause("/v1/push/it")];
    cases.extend(of_sender.map(|it| it.constant().given(set.clone()).then(remove.clone())));
    cases.push(
        http_with("POST /v1/push/it/test", json!({ "token": "00" }))
            .constant()
            .given(http_with("PUT /v1/push/it", crate::senders::sender("$url")))
            .then(remove),
    );

    let set = http_with("PUT /v1/wechat/it", crate::wechat::account("$url"));
    let remove = http("DELETE /v1/wechat/it");
    cases.extend(with_undo(set.clone().constant(), remove.clone().constant()));
    let follower = |method| format!("{method} /v1/wechat/it/followers/o1");
    let (bind, unbind) =
        (http_with(&follower("PUT"), json!({ "user": "ann" })), http(&follower("DELETE")));
    let of_bound = [http(&follower("GET")), http("GET /v1/wechat/it/followers")];
    let (bound, unbound) = (bind.clone().constant(), unbind.clone().constant());
    let of_account = [http("GET /v1/wechat").constant(), pause("/v1/wechat/it").constant()]
        .into_iter()
        .chain(of_bound.map(|it| it.constant().given(bind.clone()).then(unbind.clone())))
        .chain(with_undo(bound, unbound));
    cases.extend(of_account.map(|mut case| {
        case.before.insert(0, set.clone());
        case.then(remove.clone())
    }));
    cases
}

/// Settings, status and links.
fn settings() -> Vec<Case> {
    let link = || http_with("POST /v1/links", json!({ "page": "console" }));
    let sign_in =
        || http_with("PUT /v1/sign-in/settings", json!({ "url": "https://chat.example.org" }));
    let ann = json!({ "people": [{ "user": "ann" }], "existing": true });
    let invite = || http_with("POST /v1/sign-in/invitations", ann.clone());
    let read = [
        "/v1/policies",
        "/v1/policies/presets/public",
        "/v1/usage",
        "/v1/queues",
        "/v1/disk",
        "/v1/erasure",
        "/v1/backups",
        "/v1/cluster",
        "/v1/cluster/ca",
        "/v1/token-keys",
        "/v1/authority",
        "/healthz",
        "/readyz",
        "/metrics",
        "/openapi.json",
    ];
    let mut cases = vec![
        link().constant(),
        http_with("POST /v1/session", json!({ "secret": "$secret" })).constant().given(link()),
        sign_in().constant(),
        http("GET /v1/sign-in").constant(),
        http("GET /v1/sign-in/settings").constant().given(sign_in()),
        http("DELETE /v1/sign-in/settings").constant().given(sign_in()),
        // Whether the user ID is in use shows in its first 100 conversations.
        invite().grows_with(&[Conversations]),
        http("DELETE /v1/sign-in/invitations/ann").constant().given(invite()),
        http("GET /v1/sign-in/invitations").constant().given(invite()),
        http_with("POST /v1/user-lookups", json!({ "users": ["ann"], "exact": true })).constant(),
        // The first search after a change of profiles reads them into the index.
        page("/v1/users?search=user").given(http("GET /v1/users?search=user")),
        page("/v1/people")
            .given(http_with("PUT /v1/policies", json!({ "directory": "anyone" })))
            .given(http("GET /v1/people"))
            .then(http_with("PUT /v1/policies", policies())),
        http_with("PUT /v1/policies", policies()).constant(),
        http_with("PUT /v1/queues", json!({})).constant(),
        http_with("POST /v1/queues/dry-run", json!({ "items": 1_000_000 })).grows_with(&[Users]),
        http_with("PUT /v1/disk", json!({ "when_full": "refuse" })).constant(),
        http_with("POST /v1/disk/dry-run", json!({ "when_full": "evict" })).constant(),
        http_with("PUT /v1/erasure", json!({ "deadline_ms": 86_400_000 })).constant(),
        http_with("PUT /v1/backups", json!({ "to": null })).constant(),
    ];
    cases.extend(read.map(|path| http(&format!("GET {path}")).constant()));
    cases
}
