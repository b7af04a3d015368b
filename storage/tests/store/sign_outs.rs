//! Tests sign-outs, suspensions, and that replayed webhook events produce no duplicate bot replies.

use std::sync::Arc;

use bytes::Bytes;
use roost_storage::bots::{Answer, MAX_ANSWERED_RANGES};
use roost_storage::command::{Command, Rejection, Reply, Retired};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::messages::Target;
use roost_storage::model::WebhookId;
use roost_storage::users::{Access, AccessChange};
use roost_storage::version;
use roost_storage::webhooks::WebhookSettings;

use crate::support::*;

#[test]
fn sign_outs_and_a_suspension_outlast_a_restart_a_snapshot_and_a_deletion() {
    let mut node = Node::new();
    let sign_out = |name: Option<&str>, at_ms| {
        Command::Retired(Retired::SignOut { user: user("bob"), device: name.map(device), at_ms })
    };
    node.run(activate_version(version::CONDITIONS)).unwrap();
    assert_eq!(node.run(sign_out(None, 10)), Err(Rejection::NotYet(version::SIGN_OUT)));
    node.run(activate_version(version::SIGN_OUT)).unwrap();
    node.run(register("bob", "phone")).unwrap();
    node.run(sign_out(None, 10)).unwrap();
    node.run(sign_out(Some("phone"), 30)).unwrap();
    node.run(sign_out(Some("phone"), 20)).unwrap();
    node.run_at(40, Command::Retired(Retired::Suspend { user: user("bob"), on: true })).unwrap();
    assert_eq!(node.store.settings_version(), Some(4), "commands under way are checked again");
    node.store.checkpoint().unwrap();
    node.reopen();
    let mut node = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    let found = |node: &Node| {
        let phone = node.store.view(|view| view.signed_out_ms(&user("bob"), &device("phone")));
        (node.store.view(|view| view.access(&user("bob"))).unwrap(), phone.unwrap())
    };
    let expected = Access {
        kind: None,
        suspended_at_ms: Some(40),
        signed_out_ms: Some(10),
        device_signed_out_ms: Some(30),
    };
    assert_eq!(found(&node), (expected, Some(30)));

    node.run(Command::Retired(Retired::DeleteUser { user: user("bob"), keeps_messages: true }))
        .unwrap();
    while node.run(Command::Retired(Retired::Erase { user: user("bob") })) != Ok(Reply::Deleted) {}
    node.run(Command::RestoreUser { user: user("bob") }).unwrap();
    let expected = Access { signed_out_ms: Some(30), device_signed_out_ms: None, ..expected };
    assert_eq!(found(&node), (expected, None));
    assert_integrity(&node);
}

#[test]
fn an_administrator_keeps_what_was_revoked_before_a_backend_changed_the_name_and_nothing_after() {
    let mut node = Node::new();
    let change = |change, by_admin| Command::ChangeAccess { user: user("ops"), change, by_admin };
    let sign_out = |at_ms| AccessChange::SignOut { device: None, at_ms };
    let admin = |node: &Node| {
        let found = node.store.view(|view| view.admin_access(&user("ops"))).unwrap();
        found.map(|it| (it.revoked_to_ms, it.is_deleted))
    };
    node.run(activate_version(version::ADMIN_ACCESS - 1)).unwrap();
    node.run(register("ops", "phone")).unwrap();
    node.run(roost_generator::own_change(&user("ops"), &sign_out(10))).unwrap();
    assert_eq!(
        node.run(change(sign_out(20), false)),
        Err(Rejection::NotYet(version::ADMIN_ACCESS))
    );
    node.run(activate_version(version::ADMIN_ACCESS)).unwrap();
    node.run(change(AccessChange::Restore, false)).unwrap();
    assert_eq!(admin(&node), None, "nothing has changed");
    node.run(change(sign_out(20), false)).unwrap();
    let version = |node: &Node, name| node.store.access_version(Some(&user(name)));
    let before = ["ops", "bob"].map(|name| version(&node, name));
    node.run(change(AccessChange::Delete { keeps_messages: true }, false)).unwrap();
    assert!(version(&node, "ops") > before[0], "a deletion has its user's leases checked again");
    assert_eq!(version(&node, "bob"), before[1]);

    node.store.checkpoint().unwrap();
    node.reopen();
    let mut node = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    assert_eq!(admin(&node), Some((Some(10), false)));
    assert_eq!(
        node.run(change(sign_out(30), true)),
        Ok(Reply::Done),
        "although the user is deleted"
    );
    assert_eq!(admin(&node), Some((Some(30), false)));
    assert_integrity(&node);
}

#[test]
fn a_replay_replies_only_to_what_had_no_reply() {
    let mut node = Node::new();
    let id = WebhookId::new("bot").unwrap();
    let settings = WebhookSettings {
        user: Some(user("bot")),
        url: "http://a".to_owned(),
        secrets: Vec::new(),
        kinds: Vec::new(),
        paused: None,
    };
    let replay = Command::SetWebhook { id: id.clone(), settings, after: Some(0) };
    // Delivers one event. Returns whether a reply was sent.
    let call = |node: &mut Node, seq: u64, replies: bool| {
        let before = node.store.counts().messages;
        let answer = Answer {
            target: Target::User(user("alice")),
            client_id: client_id(&node.log.len().to_string()),
            body: Bytes::new(),
            content_type: None,
            ttl_ms: None,
        };
        for (taken, answers) in [(seq - 1, None), (seq, replies.then_some(answer))] {
            let answers = answers.into_iter().collect();
            node.run(Command::Retired(Retired::Deliver {
                id: id.clone(),
                taken,
                next: seq,
                answers,
            }))
            .unwrap();
        }
        node.store.counts().messages > before
    };
    let last = 2 * MAX_ANSWERED_RANGES as u64 + 1;
    node.run(activate_version(version::CONDITIONS)).unwrap();
    for n in 0..last {
        node.run(send_to("alice", "bot", &n.to_string(), "hi")).unwrap();
    }
    node.run(replay.clone()).unwrap();
    assert!(call(&mut node, 1, true));
    node.run(activate_version(version::SIGN_OUT)).unwrap();
    for seq in 2..=last {
        assert_eq!(call(&mut node, seq, seq % 2 == 1), seq % 2 == 1);
    }
    node.reopen();
    node.run(replay).unwrap();
    for seq in 1..=last {
        // The oldest gap was merged to stay within the range limit.
        assert_eq!(call(&mut node, seq, true), seq % 2 == 0 && seq > 2, "{seq}");
    }
    assert_eq!(node.store.view(|view| view.answered(&user("bot"), &id)).unwrap(), [(0, last)]);
}

#[test]
fn a_revocation_makes_only_its_users_writes_stale() {
    use roost_storage::command::{Condition, Ground};

    let mut node = Node::new();
    node.run(activate_version(version::OWN_REVOCATIONS - 1)).unwrap();
    node.run(activate_version(version::OWN_REVOCATIONS)).unwrap();
    let older = send_to("bob", "carol", "0", "hi").only_if(Condition::Settings(0));
    assert_eq!(node.run(older), Err(Rejection::Changed), "in flight during the upgrade");
    let write = |who: &str, revocations: u64| {
        let grounds = vec![Ground::Unchanged { settings: 1, revocations }];
        send_to(who, "carol", &revocations.to_string(), "hi")
            .only_if(Condition::Grounds { user: user(who), grounds })
    };
    let changes = [
        vec![Command::Retired(Retired::SignOut {
            user: user("bob"),
            device: Some(device("phone")),
            at_ms: 1,
        })],
        vec![Command::Retired(Retired::SignOut { user: user("bob"), device: None, at_ms: 2 })],
        vec![Command::Retired(Retired::Suspend { user: user("bob"), on: true })],
        vec![
            Command::Retired(Retired::DeleteUser { user: user("bob"), keeps_messages: true }),
            Command::EraseSteps { user: user("bob"), work: u32::MAX },
            Command::RestoreUser { user: user("bob") },
        ],
    ];
    for (seen, mut commands) in (0..).zip(changes) {
        commands.extend([write("bob", seen), write("alice", 0), write("bob", seen + 1)]);
        let outcomes = node.apply_at(10 + seen, commands).outcomes;
        let [.., stale, other, fresh] = &outcomes[..] else { unreachable!() };
        assert!(
            *stale == Err(Rejection::Changed) && other.is_ok() && fresh.is_ok(),
            "{outcomes:?}"
        );
        node.store.checkpoint().unwrap();
        node.reopen();
    }
    assert_eq!(node.store.settings_version(), Some(1));
}

#[test]
fn only_users_who_connected_before_version_22_predate_bindings() {
    let mut node = Node::new();
    node.run(activate_version(version::SIGN_IN)).unwrap();
    node.run_at(10, register("ann", "phone")).unwrap();
    node.run_at(20, activate_version(version::SAFE_DEFAULTS)).unwrap();
    node.run_at(30, register("ann", "laptop")).unwrap();
    node.run_at(30, register("bob", "phone")).unwrap();
    // A restore activates it again.
    node.run_at(40, activate_version(version::SAFE_DEFAULTS)).unwrap();
    node.reopen();
    let predates = |name| node.store.view(|view| view.predates_bindings(&user(name))).unwrap();
    assert_eq!(["ann", "bob", "cat"].map(predates), [true, false, false]);
}
