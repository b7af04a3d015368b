//! Hand-written histories for search visibility.

use roost_checker::{Answer, Op};
use roost_protocol::{Message, build};

use crate::by_hand::assert_violation;
use crate::group::{add_bob, created, edit, message, recall, remove_bob};
use crate::support::{Script, send_body, sent, sent_at};

fn find(script: &mut Script, user: &str, hit: (&str, Message), applied: u64) {
    let op = Op::Search { user: user.into(), text: "text".into() };
    script.call(2, op, Answer::Hits { hits: vec![(hit.0.into(), hit.1)], applied });
}

/// Bob finds the group's first message after these calls, which show from index 2 on.
fn found_after(members: &[&str], calls: &[Op], applied: u64) -> Script {
    let mut script = created(members);
    script.posts(1);
    for op in calls {
        script.done(op.clone(), 2);
    }
    script.call(1, send_body("later", "text"), sent_at(2, 2));
    find(&mut script, "bob", ("g", message(1)), applied);
    script
}

fn clear(user: &str, to: u64) -> Op {
    Op::Clear { user: user.into(), conversation: "g".into(), to }
}

#[test]
fn only_members_find_a_message() {
    found_after(&["bob"], &[], 2).assert_no_violations();
    found_after(&["bob"], &[remove_bob(), add_bob()], 2).assert_no_violations();
    assert_violation(&found_after(&[], &[], 2), 15, "found outside");

    let mut direct = Script::default();
    direct.call(1, send_body("1", "text"), sent(1));
    find(&mut direct, "bob", ("d", message(1)), 1);
    direct.assert_no_violations();
    find(&mut direct, "eve", ("d", message(1)), 1);
    assert_violation(&direct, 15, "found outside");
}

#[test]
fn others_find_a_listed_conversations_message_unless_it_hides_its_past() {
    let list = || Op::List { conversation: "g".into() };
    found_after(&[], &[list()], 2).assert_no_violations();
    let hide = Op::HidePast { conversation: "g".into() };
    assert_violation(&found_after(&[], &[list(), hide], 2), 15, "found hidden");
}

#[test]
fn only_a_lagging_node_may_find_a_message_that_became_unreadable() {
    for (op, promise, anomaly) in [
        (remove_bob(), 15, "found outside"),
        (Op::DeleteConversation { conversation: "g".into() }, 15, "found deleted"),
        (clear("bob", 1), 15, "found hidden"),
        (recall(1), 7, "recall undone"),
        (edit("edit", "other"), 7, "stale edit"),
    ] {
        let calls = [op];
        found_after(&["bob"], &calls, 1).assert_no_violations();
        assert_violation(&found_after(&["bob"], &calls, 2), promise, anomaly);
    }
    found_after(&["bob"], &[clear("alice", 1), clear("bob", 0)], 2).assert_no_violations();
}

#[test]
fn an_addition_that_timed_out_may_follow_a_removal() {
    let mut script = created(&[]);
    script.times_out(add_bob());
    script.done(remove_bob(), 0);
    script.posts(1);
    find(&mut script, "bob", ("g", message(1)), 1);
    script.assert_no_violations();
}

#[test]
fn a_new_member_does_not_find_hidden_history() {
    let hide = || Op::HidePast { conversation: "g".into() };
    let show = Op::ShowPast { conversation: "g".into() };
    found_after(&["bob"], &[hide(), add_bob()], 2).assert_no_violations();
    found_after(&[], &[hide(), add_bob(), show], 2).assert_no_violations();
    assert_violation(&found_after(&[], &[hide(), add_bob()], 2), 15, "found hidden");
    assert_violation(
        &found_after(&["bob"], &[remove_bob(), add_bob(), hide()], 2),
        15,
        "found hidden",
    );
}

#[test]
fn an_expired_message_is_not_found() {
    let with = |applied| {
        let mut script = created(&["bob"]);
        (1..=3).for_each(|seq| script.posts(seq));
        find(
            &mut script,
            "bob",
            ("g", build!(Message { expires_at_ms: Some(2), ..message(1) })),
            applied,
        );
        script
    };
    with(1).assert_no_violations();
    assert_violation(&with(2), 11, "outlived");
}
