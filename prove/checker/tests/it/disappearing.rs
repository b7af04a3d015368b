//! Hand-written histories for promise 20: each cause of removal, and near misses.

use roost_checker::{Answer, History, Op, Verdict, check};
use roost_protocol::{Item, ItemContent, Reacted, Recalled, Retention, build};

use crate::by_hand::{assert_valid, assert_violation};
use crate::changing::{expired, group_send, send_with_ttl};
use crate::support::{Script, item, last_pull, pull, send, sent};

const EXPIRED: &str = "expired without a cause";
const MISSING: &str = "missing without a cause";
const EARLY: &str = "gone too early";
const TRIMMED: &str = "trimmed without a cause";

/// A group of alice's and bob's.
fn group(until_delivered: bool) -> Script {
    let mut script = Script::default();
    let (user, members) = ("alice".into(), vec!["alice".into(), "bob".into()]);
    let op = Op::Create { user, client_id: "g".into(), members, until_delivered, ttl_ms: None };
    script.call(1, op, Answer::Created { conversation: "d".into() });
    script
}

/// Alice's and bob's group with two messages, which bob has read.
fn two_messages() -> Script {
    let mut script = group(false);
    script.call(1, group_send("a"), sent(1));
    script.call(1, group_send("b"), sent(2));
    script.bob_reads(vec![item(1, "a", 1), item(2, "b", 2)], 2);
    script
}

fn first_expires(script: &mut Script) {
    script.bob_reads(vec![expired(1), item(2, "b", 2)], 9);
}

/// Bob reads these messages as all of the history, at a node that has applied this index.
fn history(script: &mut Script, items: Vec<Item>, applied: u64) {
    let op = Op::History { user: "bob".into(), conversation: "d".into(), after: 0, last: false };
    let messages = items.into_iter().map(|item| match item.content {
        ItemContent::Message { message, .. } => message,
        _ => unreachable!(),
    });
    script.call(2, op, Answer::Messages { messages: messages.collect(), more: false, applied });
}

fn clock(script: &mut Script, latest_ms: u64) {
    script.done(Op::Clock { latest_ms }, 0);
}

pub(crate) fn recall(seq: u64) -> Op {
    Op::Recall { user: "alice".into(), conversation: "d".into(), seq }
}

fn recalled(seq: u64) -> Item {
    let message = build!(Recalled { seq, sender: "alice".into(), at_ms: seq });
    build!(Item { seq, content: ItemContent::Recall { conversation: "d".into(), message } })
}

fn retain(retention: Retention) -> Op {
    Op::SetRetention { conversation: "d".into(), retention }
}

fn delete_user(user: &str, keeps_messages: bool) -> Op {
    Op::DeleteUser { user: user.into(), keeps_messages }
}

#[test]
fn an_operation_justifies_removal_from_its_invocation_unless_it_failed() {
    let causes = [
        recall(1),
        retain(Retention::Ttl { ttl_ms: 5 }),
        Op::DeleteConversation { conversation: "d".into() },
        delete_user("alice", false),
        Op::Evict {},
    ];
    for cause in causes {
        let mut open = two_messages();
        open.begin(3, 1, cause.clone());
        first_expires(&mut open);
        open.assert_no_violations();

        let mut unknown = two_messages();
        let pending = unknown.begin(3, 1, cause.clone());
        unknown.unknown(pending);
        // It takes effect late, and a node that is behind still shows the message.
        first_expires(&mut unknown);
        unknown.bob_reads(vec![item(1, "a", 1), item(2, "b", 2)], 2);
        history(&mut unknown, vec![item(2, "b", 2)], 9);
        unknown.assert_no_violations();

        let mut failed = two_messages();
        let pending = failed.begin(3, 1, cause.clone());
        failed.fail(pending, "forbidden");
        first_expires(&mut failed);
        assert_violation(&failed, 20, EXPIRED);

        let mut late = two_messages();
        first_expires(&mut late);
        late.done(cause, 10);
        assert_violation(&late, 20, EXPIRED);
    }
}

#[test]
fn an_unrelated_operation_does_not_justify_removal() {
    let others = [
        recall(2),
        retain(Retention::Forever),
        Op::SetRetention { conversation: "e".into(), retention: Retention::Ttl { ttl_ms: 5 } },
        Op::DeleteConversation { conversation: "e".into() },
        delete_user("alice", true),
        delete_user("carol", false),
        Op::Clear { user: "alice".into(), conversation: "d".into(), to: 1 },
        Op::HidePast { conversation: "d".into() },
        Op::LimitQueue { user: None, items: Some(1), ms: None },
    ];
    for other in others {
        let mut script = two_messages();
        script.done(other, 0);
        first_expires(&mut script);
        history(&mut script, vec![item(2, "b", 2)], 9);
        assert_violation(&script, 20, EXPIRED);
        assert_violation(&script, 20, MISSING);
    }
}

#[test]
fn an_operation_completed_before_the_send_does_not_justify_removal() {
    let scenario = |causes: &[Op], is_answered: bool| {
        let mut script = group(false);
        let pending = script.begin(1, 1, causes[0].clone());
        if is_answered {
            script.ok(pending, Answer::Done { applied: 0 });
        }
        causes[1..].iter().for_each(|op| script.done(op.clone(), 0));
        script.call(1, group_send("a"), sent(1));
        script.bob_reads(vec![expired(1)], 9);
        script
    };
    let replaced = [retain(Retention::Ttl { ttl_ms: 5 }), retain(Retention::Forever)];
    let deleted = [Op::DeleteConversation { conversation: "d".into() }];
    for causes in [&replaced[..], &deleted, &[Op::Evict {}]] {
        scenario(causes, false).assert_no_violations();
        assert_violation(&scenario(causes, true), 20, EXPIRED);
    }
}

#[test]
fn a_ttl_justifies_removal_once_any_clock_may_have_reached_the_expiry() {
    let scenario = |latest_ms, is_own: bool| {
        let mut script = Script::default();
        script.call(1, if is_own { send_with_ttl("a", 1_000) } else { send("a") }, sent(1));
        if !is_own {
            script.done(retain(Retention::Ttl { ttl_ms: 1_000 }), 2);
        }
        clock(&mut script, 10);
        script.bob_reads(vec![expired(1)], 9);
        clock(&mut script, latest_ms);
        clock(&mut script, 5_000);
        script
    };
    for is_own in [true, false] {
        scenario(1_001, is_own).assert_no_violations();
        assert_violation(&scenario(1_000, is_own), 20, EXPIRED);
    }
}

#[test]
fn an_item_says_recalled_only_after_a_recall() {
    let scenario = |op| {
        let mut script = two_messages();
        script.done(op, 3);
        script.bob_reads(vec![recalled(1), item(2, "b", 2)], 2);
        script
    };
    scenario(recall(1)).assert_no_violations();
    scenario(delete_user("alice", false)).assert_no_violations();
    assert_violation(&scenario(Op::Evict {}), 20, "recalled without a cause");
}

#[test]
fn a_removed_message_leaves_a_tombstone_in_the_queue() {
    let scenario = |items| {
        let mut script = group(false);
        script.call(1, group_send("a"), sent(1));
        script.done(recall(1), 2);
        script.call(1, group_send("b"), sent(2));
        script.bob_reads(items, 9);
        script
    };
    scenario(vec![recalled(1), item(2, "b", 2)]).assert_no_violations();
    assert_violation(&scenario(vec![item(1, "b", 2)]), 20, "no trace");
}

#[test]
fn a_history_read_includes_every_message_its_node_has_applied() {
    let scenario = |applied| {
        let mut script = two_messages();
        history(&mut script, vec![item(1, "a", 1)], applied);
        script
    };
    scenario(1).assert_no_violations();
    assert_violation(&scenario(2), 20, MISSING);
}

#[test]
fn clearing_hides_history_up_to_a_message_and_leaves_the_queue() {
    let mut script = two_messages();
    script.done(Op::Clear { user: "bob".into(), conversation: "d".into(), to: 1 }, 3);
    history(&mut script, vec![item(2, "b", 2)], 9);
    script.assert_no_violations();
    history(&mut script, vec![], 9);
    assert_violation(&script, 20, MISSING);
    first_expires(&mut script);
    assert_violation(&script, 20, EXPIRED);
}

#[test]
fn an_edit_of_a_cleared_message_may_be_expired_and_later_a_recall() {
    let scenario = |clears: bool| {
        let mut script = two_messages();
        if clears {
            script.done(Op::Clear { user: "bob".into(), conversation: "d".into(), to: 1 }, 3);
        }
        script.bob_reads(vec![item(1, "a", 1), item(2, "b", 2), expired(3)], 4);
        script.done(recall(1), 5);
        script.bob_reads(
            vec![recalled(1), item(2, "b", 2), build!(Item { seq: 3, ..recalled(1) })],
            5,
        );
        script
    };
    scenario(true).assert_no_violations();
    assert_violation(&scenario(false), 20, EXPIRED);
}

#[test]
fn hidden_history_covers_only_messages_sent_before_the_member_joined() {
    let scenario = |messages| {
        let mut script = group(false);
        let (user, conversation) = ("bob".to_owned(), "d".to_owned());
        script.done(Op::HidePast { conversation: conversation.clone() }, 0);
        script.done(Op::Leave { user: user.clone(), conversation: conversation.clone() }, 0);
        script.call(1, group_send("a"), sent(1));
        script.done(Op::AddMembers { user: "alice".into(), conversation, members: vec![user] }, 0);
        script.call(1, group_send("b"), sent(2));
        history(&mut script, messages, 9);
        script
    };
    scenario(vec![item(2, "b", 2)]).assert_no_violations();
    assert_violation(&scenario(vec![]), 20, MISSING);
}

#[test]
fn a_former_member_loses_reactions_and_keeps_their_messages() {
    let scenario = |leaves: &str, items| {
        let mut script = two_messages();
        let (user, conversation, reaction) = ("alice".into(), "d".into(), "+1".into());
        script.done(Op::React { user, conversation, seq: 1, reaction, on: true }, 0);
        let reaction =
            build!(Reacted { seq: 1, user: "alice".into(), text: "+1".into(), on: true, count: 1 });
        let content = ItemContent::Reaction { conversation: "d".into(), reaction };
        script
            .bob_reads(vec![item(1, "a", 1), item(2, "b", 2), build!(Item { seq: 3, content })], 3);
        script.done(Op::Leave { user: leaves.into(), conversation: "d".into() }, 0);
        script.bob_reads(items, 9);
        script
    };
    scenario("bob", vec![item(1, "a", 1), item(2, "b", 2), expired(3)]).assert_no_violations();
    assert_violation(
        &scenario("alice", vec![item(1, "a", 1), item(2, "b", 2), expired(3)]),
        20,
        EXPIRED,
    );
    assert_violation(&scenario("bob", vec![expired(1), item(2, "b", 2), expired(3)]), 20, EXPIRED);
}

fn connects(script: &mut Script, user: &str, device: &str) {
    let op = Op::Connect { user: user.into(), device: device.into(), after: Some(0), window: None };
    let answer = Answer::Connected { head: 1, tail: 0, cursor: 0, resumed: true, applied: 0 };
    script.call(4, op, answer);
}

/// An acknowledgement that is under way.
fn acknowledges(script: &mut Script, user: &str, device: &str, seq: u64) {
    script.begin(4, 1, Op::Ack { user: user.into(), device: device.into(), seq });
}

/// A message in a group that keeps it until it is delivered, which alice and bob's phone have acknowledged.
fn nearly_delivered(before: impl FnOnce(&mut Script), after: impl FnOnce(&mut Script)) -> Script {
    let mut script = group(true);
    connects(&mut script, "alice", "phone");
    connects(&mut script, "bob", "phone");
    before(&mut script);
    script.call(1, group_send("a"), sent(1));
    script.bob_reads(vec![item(1, "a", 1)], 1);
    acknowledges(&mut script, "alice", "phone", 1);
    acknowledges(&mut script, "bob", "phone", 1);
    after(&mut script);
    script.bob_reads(vec![expired(1)], 9);
    script
}

#[test]
fn delivery_waits_for_every_device_registered_before_the_send() {
    let tablet = |script: &mut Script| connects(script, "bob", "tablet");
    nearly_delivered(|_| {}, |_| {}).assert_no_violations();
    assert_violation(&nearly_delivered(tablet, |_| {}), 20, EARLY);
    nearly_delivered(tablet, |script| acknowledges(script, "bob", "tablet", 1))
        .assert_no_violations();
    nearly_delivered(|_| {}, tablet).assert_no_violations();
    let justifications = [
        Op::RemoveDevice { user: "bob".into(), device: "tablet".into() },
        Op::Ban { conversation: "d".into(), member: "bob".into() },
        Op::LimitQueue { user: Some("bob".into()), items: None, ms: Some(1) },
    ];
    for op in justifications {
        nearly_delivered(tablet, |script| script.done(op, 0)).assert_no_violations();
    }
}

#[test]
fn delivery_waits_for_a_member_without_a_device() {
    let members = vec!["carol".into()];
    let op = Op::AddMembers { user: "alice".into(), conversation: "d".into(), members };
    assert_violation(&nearly_delivered(|script| script.done(op.clone(), 0), |_| {}), 20, EARLY);
    nearly_delivered(|_| {}, |script| script.done(op.clone(), 0)).assert_no_violations();
}

#[test]
fn delivery_waits_for_webhooks() {
    let name = || "audit".to_owned();
    let set = |script: &mut Script| script.done(Op::SetWebhook { name: name(), user: None }, 0);
    let reported = |script: &mut Script| {
        let received = Answer::Heard { messages: vec![("d".into(), 1)], last: false };
        script.call(5, Op::Webhook { name: name() }, received);
    };
    assert_violation(&nearly_delivered(set, |_| {}), 20, EARLY);
    nearly_delivered(set, reported).assert_no_violations();
    nearly_delivered(set, |script| script.done(Op::RemoveWebhook { name: name() }, 0))
        .assert_no_violations();
    nearly_delivered(|_| {}, set).assert_no_violations();
}

#[test]
fn acknowledging_an_expired_item_afterwards_is_no_delivery() {
    let scenario = |acknowledged_before: u64| {
        let mut script = group(true);
        connects(&mut script, "bob", "phone");
        script.call(1, group_send("a"), sent(1));
        script.bob_reads(vec![item(1, "a", 1)], 1);
        script.call(1, group_send("b"), sent(2));
        acknowledges(&mut script, "alice", "phone", 2);
        acknowledges(&mut script, "bob", "phone", acknowledged_before);
        // Nobody ever sees the second message.
        script.bob_reads(vec![expired(1), expired(2)], 9);
        acknowledges(&mut script, "bob", "phone", 2);
        script.drain(1, "bob", vec![expired(1), expired(2)]);
        script
    };
    scenario(2).assert_no_violations();
    assert_violation(&scenario(1), 20, EARLY);
}

#[test]
fn a_queue_drops_only_what_is_past_its_limits() {
    let scenario = |op, latest_ms| {
        let mut script = two_messages();
        script.done(op, 0);
        let items = vec![item(2, "b", 2)];
        let page = Answer::Items { items, head: 2, tail: 2, more: false, applied: 9 };
        script.call(2, pull("bob", 0, false, None), page);
        clock(&mut script, latest_ms);
        script
    };
    let limit = |user: &str, items, ms| Op::LimitQueue { user: Some(user.into()), items, ms };
    scenario(limit("bob", Some(1), None), 9).assert_no_violations();
    scenario(limit("bob", None, Some(100)), 101).assert_no_violations();
    scenario(delete_user("bob", true), 9).assert_no_violations();
    scenario(Op::Evict {}, 9).assert_no_violations();
    assert_violation(&scenario(limit("bob", Some(2), None), 9), 20, TRIMMED);
    assert_violation(&scenario(limit("bob", None, Some(100)), 100), 20, TRIMMED);
    assert_violation(&scenario(limit("alice", Some(1), None), 9), 20, TRIMMED);
}

#[test]
fn an_empty_page_is_a_complete_read_of_a_fully_trimmed_queue() {
    let mut script = two_messages();
    script.done(delete_user("bob", true), 0);
    script.drain(1, "alice", vec![item(1, "a", 1), item(2, "b", 2)]);
    let empty = Answer::Items { items: vec![], head: 3, tail: 2, more: false, applied: 9 };
    script.call(2, last_pull("bob"), empty);
    assert_valid(&script);
}

#[test]
fn the_feed_may_skip_only_removed_messages() {
    let scenario = |op| {
        let mut script = two_messages();
        script.call(1, group_send("c"), sent(3));
        script.done(op, 0);
        let messages = vec![("d".into(), 1), ("d".into(), 3)];
        script.call(5, Op::Follow {}, Answer::Heard { messages, last: false });
        script
    };
    scenario(recall(2)).assert_no_violations();
    assert_violation(&scenario(recall(1)), 19, "feed skip");
}

#[test]
fn a_history_without_the_newer_fields_is_read() {
    let lines = r#"
{"time_ns":1,"process":1,"call":1,"type":"ok","op":{"f":"create","user":"al","client_id":"g","members":["al"]},"answer":{"f":"created","conversation":"g"}}
{"time_ns":2,"process":1,"call":2,"type":"invoke","op":{"f":"send","user":"al","client_id":"a","body":"hi","conversation":"g"}}
{"time_ns":3,"process":1,"call":2,"type":"ok","answer":{"f":"sent","conversation":"g","seq":1,"at_ms":5,"duplicate":false,"applied":2}}
{"time_ns":4,"process":1,"call":3,"type":"invoke","op":{"f":"history","user":"al","conversation":"g","after":0,"last":true}}
{"time_ns":5,"process":1,"call":3,"type":"ok","answer":{"f":"messages","messages":[],"more":false}}
"#;
    let report = check(&History::read(lines.as_bytes()).unwrap());
    assert_eq!(report.verdict(), Verdict::Invalid);
    assert!(report.found(MISSING));
}
