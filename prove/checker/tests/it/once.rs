//! Hand-written histories for at-most-once effects.

use roost_checker::{Answer, Op};
use roost_protocol::MemberChange::{self, Joined, Left, Removed};
use roost_protocol::{Item, ItemContent, Reacted, build};

use crate::by_hand::assert_violation;
use crate::group::{add_bob, created, edit, message, remove_bob};
use crate::support::Script;

fn bob(change: MemberChange) -> ItemContent {
    ItemContent::Member { conversation: "g".into(), user: "bob".into(), change }
}

fn first_message() -> ItemContent {
    ItemContent::Message { conversation: "g".into(), message: message(1) }
}

/// The history after bob has read these items.
fn read(mut script: Script, contents: impl IntoIterator<Item = ItemContent>) -> Script {
    script.bob_reads(
        (1..).zip(contents).map(|(seq, content)| build!(Item { seq, content })).collect(),
        0,
    );
    script
}

/// The history after a slow call, and another one that was acknowledged meanwhile.
fn with_overlapping_calls(mut script: Script, slow: Op, between: Op) -> Script {
    let pending = script.begin(3, 2, slow);
    script.done(between, 0);
    script.ok(pending, Answer::Done { applied: 0 });
    script
}

#[track_caller]
fn assert_repeated_effect(script: &Script) {
    assert_violation(script, 5, "repeated effect");
}

#[test]
fn one_add_members_call_cannot_apply_again_after_a_removal() {
    let script = || with_overlapping_calls(created(&[]), add_bob(), remove_bob());
    read(script(), [Joined].map(bob)).assert_no_violations();
    read(script(), [Joined, Removed].map(bob)).assert_no_violations();
    assert_repeated_effect(&read(script(), [Joined, Removed, Joined].map(bob)));
}

#[test]
fn a_retry_has_an_effect_of_its_own_unless_it_failed_or_came_later() {
    let script = || with_overlapping_calls(created(&[]), add_bob(), remove_bob());
    let twice = || [Joined, Removed, Joined].map(bob);
    let mut retried = script();
    retried.times_out(add_bob());
    read(retried, twice()).assert_no_violations();

    let mut refused = script();
    let pending = refused.begin(1, 1, add_bob());
    refused.fail(pending, "not_available");
    assert_repeated_effect(&read(refused, twice()));

    let mut later = read(script(), twice());
    later.done(add_bob(), 0);
    assert_repeated_effect(&later);
}

#[test]
fn a_completed_call_cannot_take_effect_later() {
    let scenario = |earlier: fn(&mut Script)| {
        let mut script = created(&["bob"]);
        earlier(&mut script);
        script.posts(1);
        script.done(remove_bob(), 0);
        read(script, [bob(Joined), first_message(), bob(Removed), bob(Joined)])
    };
    scenario(|script| script.times_out(add_bob())).assert_no_violations();
    assert_repeated_effect(&scenario(|script| script.done(add_bob(), 0)));
}

#[test]
fn a_membership_ends_once_for_each_call() {
    let leave = Op::Leave { user: "bob".into(), conversation: "g".into() };
    let ban = Op::Ban { conversation: "g".into(), member: "bob".into() };
    let deletions = [
        (Op::DeleteConversation { conversation: "g".into() }, Removed),
        (Op::DeleteUser { user: "bob".into(), keeps_messages: true }, Left),
    ];
    for (op, end) in [(remove_bob(), Removed), (leave, Left), (ban, Removed)] {
        let script = || with_overlapping_calls(created(&["bob"]), op.clone(), add_bob());
        read(script(), [Joined, end, Joined].map(bob)).assert_no_violations();
        assert_repeated_effect(&read(script(), [Joined, end, Joined, end].map(bob)));
        for (deletion, last) in deletions.clone() {
            let mut script = script();
            script.done(deletion, 0);
            read(script, [Joined, end, Joined, last].map(bob)).assert_no_violations();
        }
    }
}

#[test]
fn a_reaction_that_was_removed_does_not_return() {
    let react = |on| Op::React {
        user: "bob".into(),
        conversation: "g".into(),
        seq: 1,
        reaction: "+".into(),
        on,
    };
    let item = |on: &bool| ItemContent::Reaction {
        conversation: "g".into(),
        reaction: build!(Reacted {
            seq: 1,
            user: "bob".into(),
            text: "+".into(),
            on: *on,
            count: 0
        }),
    };
    let scenario = |shown: &[bool]| {
        read(
            with_overlapping_calls(created(&["bob"]), react(true), react(false)),
            shown.iter().map(item),
        )
    };
    scenario(&[true, false]).assert_no_violations();
    assert_repeated_effect(&scenario(&[true, false, true]));
}

#[test]
fn edits_with_one_client_id_have_one_effect() {
    let scenario = |second| {
        let mut script = created(&["bob"]);
        script.posts(1);
        script.times_out(edit("one", "text"));
        script.done(edit(second, "text"), 2);
        let edited = || ItemContent::Edit { conversation: "g".into(), message: message(1) };
        read(script, [bob(Joined), first_message(), edited(), edited()])
    };
    scenario("two").assert_no_violations();
    assert_repeated_effect(&scenario("one"));
}

#[test]
fn a_relation_changes_once_for_each_call_of_either_user() {
    let relate = |user: &str, other: &str| Op::Relate { user: user.into(), other: other.into() };
    let scenario = |items| {
        let relation = serde_json::from_str(r#"{"user": "alice"}"#).unwrap();
        let script = with_overlapping_calls(
            Script::default(),
            relate("alice", "bob"),
            relate("bob", "alice"),
        );
        read(script, vec![ItemContent::Relation { relation }; items])
    };
    scenario(2).assert_no_violations();
    assert_repeated_effect(&scenario(3));
}
