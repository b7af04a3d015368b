//! Hand-written histories for lifetimes, the dedup window, membership changes and the push window.

use roost_checker::{Answer, Op};
use roost_protocol::limits::DEDUP_WINDOW_MS;
use roost_protocol::{Item, ItemContent, MemberChange, build};

use crate::by_hand::{assert_valid, assert_violation, valid_history};
use crate::support::{Script, ack, connected, item, item_with, page, pull, send, sent, sent_at};

/// A direct send of alice's with a lifetime, and its item.
pub(crate) fn send_with_ttl(client_id: &str, ttl_ms: u64) -> Op {
    match send(client_id) {
        Op::Send { user, client_id, body, conversation, to, .. } => {
            Op::Send { user, client_id, body, conversation, to, ttl_ms: Some(ttl_ms), extras: None }
        }
        _ => unreachable!(),
    }
}

fn expiring_item(seq: u64, client_id: &str, message: u64, expires_at_ms: u64) -> Item {
    let mut item = item(seq, client_id, message);
    if let ItemContent::Message { message, .. } = &mut item.content {
        message.expires_at_ms = Some(expires_at_ms);
    }
    item
}

pub(crate) fn expired(seq: u64) -> Item {
    build!(Item { seq, content: ItemContent::Expired })
}

#[test]
fn only_a_message_with_a_ttl_may_expire() {
    let mut script = Script::default();
    script.call(1, send_with_ttl("a", 5), sent(1));
    script.call(1, send("b"), sent(2));
    let shown = vec![expiring_item(1, "a", 1, 6), item(2, "b", 2)];
    script.call(2, pull("bob", 0, false, None), page(shown, 2));
    for user in ["alice", "bob"] {
        script.drain(1, user, vec![expired(1), item(2, "b", 2)]);
    }
    assert_valid(&script);
    script.drain(2, "bob", vec![expired(1), expired(2)]);
    assert_violation(&script, 20, "expired without a cause");
}

#[test]
fn a_message_that_expires_unread_is_not_a_lost_write() {
    let scenario = |op| {
        let mut script = Script::default();
        script.call(1, send("a"), sent(1));
        script.call(1, send("b"), sent(2));
        script.call(1, op, sent(3));
        for node in [1, 2] {
            for user in ["alice", "bob"] {
                let items = vec![item(1, "a", 1), item(2, "b", 2), expired(3)];
                script.drain(node, user, items);
            }
        }
        script
    };
    assert_valid(&scenario(send_with_ttl("c", 5)));
    assert_violation(&scenario(send("c")), 1, "lost write");
}

#[test]
fn returning_a_message_after_its_expiry_in_log_time_is_a_violation() {
    let read_at_index = |applied| {
        let mut script = Script::default();
        script.call(1, send_with_ttl("a", 1), sent(1));
        script.call(1, send("b"), sent(2));
        script.call(1, send("c"), sent(3));
        let items = vec![expiring_item(1, "a", 1, 2)];
        let answer = Answer::Items { items, head: 1, tail: 1, more: false, applied };
        script.call(2, pull("bob", 0, false, None), answer);
        script
    };
    assert!(!read_at_index(1).report().found("outlived"));
    assert_violation(&read_at_index(2), 11, "outlived");
}

#[test]
fn a_timestamp_that_was_rolled_back_does_not_prove_expiry() {
    let mut script = Script::default();
    script.call(1, send_with_ttl("a", 500), sent(1));
    script.call(1, send("b"), sent_at(2, 4_000_000));
    // Time rolls back to before the next timestamp.
    script.call(2, pull("bob", 0, false, None), page(vec![expiring_item(1, "a", 1, 501)], 2));
    script.call(1, send("c"), sent_at(3, 900));
    script.call(1, send("d"), sent_at(4, 901));
    assert!(!script.report().found("outlived"));
    script.call(2, pull("bob", 0, false, None), page(vec![expiring_item(1, "a", 1, 501)], 3));
    assert_violation(&script, 11, "outlived");
}

#[test]
fn log_time_may_roll_back_between_two_future_timestamps() {
    let read_at_index = |applied| {
        let mut script = Script::default();
        script.call(1, send_with_ttl("a", 500), sent(1));
        script.call(1, send("b"), sent_at(2, 4_000_000));
        script.call(
            2,
            pull("bob", 0, false, None),
            page(vec![expiring_item(1, "a", 1, 501)], applied),
        );
        let (conversation, at_ms) = ("d".into(), 4_000_100);
        script.call(
            1,
            send("c"),
            Answer::Sent { conversation, seq: 3, at_ms, duplicate: false, applied: 9 },
        );
        script
    };
    assert!(!read_at_index(5).report().found("outlived"));
    assert_violation(&read_at_index(2), 11, "outlived");
}

#[test]
fn a_client_id_may_be_used_again_after_the_window_and_not_before() {
    let resend_after = |window_ms: u64| {
        let mut script = Script::default();
        script.call(1, send("a"), sent(1));
        let again = Answer::Sent {
            conversation: "d".into(),
            seq: 2,
            at_ms: 1 + window_ms,
            duplicate: false,
            applied: 2,
        };
        script.call(1, send("a"), again);
        for user in ["alice", "bob"] {
            let second = item_with(2, 2, "a", "body of a", 1 + window_ms);
            script.drain(1, user, vec![item(1, "a", 1), second]);
        }
        script
    };
    assert_valid(&resend_after(DEDUP_WINDOW_MS));
    assert_violation(&resend_after(DEDUP_WINDOW_MS - 1), 5, "duplicate");
}

#[test]
fn pushes_stay_within_the_window() {
    let scenario = |window, acknowledged| {
        let mut script = valid_history();
        let op = Op::Connect {
            user: "bob".into(),
            device: "phone".into(),
            after: None,
            window: Some(window),
        };
        let pending = script.begin(2, 1, op);
        script.ok(pending, connected(2, 0));
        script.pushed("bob", pending, vec![item(1, "a", 1)]);
        if acknowledged {
            script.call(3, ack(1), Answer::Acked { cursor: 1 });
        }
        script.pushed("bob", pending, vec![item(2, "b", 2)]);
        script
    };
    assert_valid(&scenario(2, false));
    assert_valid(&scenario(1, true));
    assert_violation(&scenario(1, false), 18, "past the window");
}

/// A send by Alice to her group with Bob.
pub(crate) fn group_send(client_id: &str) -> Op {
    match send(client_id) {
        Op::Send { user, client_id, body, .. } => {
            let conversation = Some("d".to_owned());
            Op::Send { user, client_id, body, conversation, to: None, ttl_ms: None, extras: None }
        }
        _ => unreachable!(),
    }
}

fn member(seq: u64, user: &str, change: MemberChange) -> Item {
    let content = ItemContent::Member { conversation: "d".into(), user: user.into(), change };
    build!(Item { seq, content })
}

/// Alice makes a group with bob, sends, removes bob, and sends again; bob's queue is as given.
fn history_with_bob_removed(bob_queue: Vec<Item>) -> Script {
    use MemberChange::{Joined, Removed};
    let mut script = Script::default();
    let members = vec!["alice".to_owned(), "bob".to_owned()];
    let op = Op::Create {
        user: "alice".into(),
        client_id: "g".into(),
        members,
        until_delivered: false,
        ttl_ms: None,
    };
    script.call(1, op, Answer::Created { conversation: "d".into() });
    script.call(1, group_send("a"), sent(1));
    let op = Op::RemoveMembers {
        user: "alice".into(),
        conversation: "d".into(),
        members: vec!["bob".into()],
    };
    script.call(1, op, Answer::Members { count: 1 });
    script.call(1, group_send("b"), sent(2));
    let alice_queue = vec![
        member(1, "alice", Joined),
        item(2, "a", 1),
        member(3, "bob", Removed),
        item(4, "b", 2),
    ];
    script.drain(1, "alice", alice_queue);
    script.drain(1, "bob", bob_queue);
    script
}

#[test]
fn a_removed_member_gets_nothing_more() {
    use MemberChange::{Joined, Removed};
    let mut bob_queue = vec![member(1, "bob", Joined), item(2, "a", 1), member(3, "bob", Removed)];
    assert_valid(&history_with_bob_removed(bob_queue.clone()));
    bob_queue.push(item(4, "b", 2));
    assert_violation(&history_with_bob_removed(bob_queue.clone()), 15, "received outside");
    assert_violation(&history_with_bob_removed(bob_queue), 2, "unexpected");
}

#[test]
fn a_message_missing_from_a_members_queue_is_a_violation() {
    use MemberChange::Joined;
    let mut script = Script::default();
    let members = vec!["alice".to_owned(), "bob".to_owned()];
    let op = Op::Create {
        user: "alice".into(),
        client_id: "g".into(),
        members,
        until_delivered: false,
        ttl_ms: None,
    };
    script.call(1, op, Answer::Created { conversation: "d".into() });
    for (at, name) in ["a", "b", "c"].iter().enumerate() {
        script.call(1, group_send(name), sent(at as u64 + 1));
    }
    let bob_queue = vec![member(1, "bob", Joined), item(2, "a", 1), item(3, "c", 3)];
    script.drain(1, "bob", bob_queue);
    assert_violation(&script, 15, "missed inside");
    assert_violation(&script, 1, "lost write");
}

#[test]
fn a_send_concurrent_with_a_change_of_members_may_reach_them_or_not() {
    let scenario = |reached: bool| {
        let mut script = Script::default();
        let members = vec!["alice".to_owned(), "bob".to_owned()];
        let op = Op::Create {
            user: "alice".into(),
            client_id: "g".into(),
            members,
            until_delivered: false,
            ttl_ms: None,
        };
        script.call(1, op, Answer::Created { conversation: "d".into() });
        let op = Op::Leave { user: "bob".into(), conversation: "d".into() };
        let leaving = script.begin(2, 1, op);
        script.call(1, group_send("a"), sent(1));
        script.ok(leaving, Answer::Members { count: 1 });
        script.drain(1, "alice", vec![item(1, "a", 1)]);
        let bob_queue = if reached { vec![item(1, "a", 1)] } else { vec![] };
        script.drain(1, "bob", bob_queue);
        script
    };
    assert_valid(&scenario(true));
    assert_valid(&scenario(false));
}
