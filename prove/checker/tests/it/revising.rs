//! Hand-written histories for edits and reactions: reads must return what was written.

use roost_checker::Op;
use roost_checker::history::Extras;
use roost_protocol::{Item, ItemContent, Message, Reaction, build};

use crate::by_hand::assert_violation;
use crate::disappearing::recall;
use crate::support::{Script, item, item_with, send, sent};

/// A message that bob has read.
fn one_message() -> Script {
    let mut script = Script::default();
    script.call(1, send("a"), sent(1));
    script.bob_reads(vec![item(1, "a", 1)], 1);
    script
}

/// Its item, after a change.
fn changed(change: impl FnOnce(&mut Message)) -> Vec<Item> {
    let mut item = item(1, "a", 1);
    if let ItemContent::Message { message, .. } = &mut item.content {
        change(message);
    }
    vec![item]
}

fn edit(body: &str) -> Op {
    let (user, conversation) = ("alice".into(), "d".into());
    Op::Edit { user, conversation, seq: 1, client_id: body.into(), body: body.into() }
}

#[test]
fn a_read_reflects_the_latest_edit_its_node_has_applied() {
    let scenario = |body, applied| {
        let mut script = one_message();
        script.done(edit("one"), 2);
        let pending = script.begin(1, 1, edit("late"));
        script.unknown(pending);
        let pending = script.begin(1, 1, edit("refused"));
        script.fail(pending, "forbidden");
        script.done(edit("two"), 3);
        script.bob_reads(vec![item_with(1, 1, "a", body, 1)], applied);
        script
    };
    for (body, applied) in [("body of a", 1), ("one", 2), ("two", 2), ("two", 3), ("late", 3)] {
        scenario(body, applied).assert_no_violations();
    }
    assert_violation(&scenario("body of a", 2), 7, "stale edit");
    assert_violation(&scenario("one", 3), 7, "stale edit");
    assert_violation(&scenario("refused", 1), 2, "corrupt");
}

#[test]
fn a_recalled_message_is_shown_only_by_a_node_that_is_behind() {
    let mut script = one_message();
    script.done(recall(1), 2);
    script.bob_reads(vec![item(1, "a", 1)], 1);
    script.assert_no_violations();
    script.bob_reads(vec![item(1, "a", 1)], 2);
    assert_violation(&script, 7, "recall undone");
}

#[test]
fn data_and_mentions_round_trip_except_for_deleted_user_names() {
    let scenario = |deleted: &[&str], sender: &str, mention: &str, value: &str| {
        let mut op = send("a");
        if let Op::Send { extras, .. } = &mut op {
            let (mentions, data) = (vec!["carol".into()], [("k".into(), "v".into())].into());
            *extras = Some(Box::new(Extras { mentions, data, ..Extras::default() }));
        }
        let mut script = Script::default();
        script.call(1, op, sent(1));
        for user in deleted {
            script.done(Op::DeleteUser { user: (*user).into(), keeps_messages: true }, 0);
        }
        let items = changed(|message| {
            message.sender = sender.into();
            message.mentions = vec![mention.into()];
            message.data = [("k".into(), value.into())].into();
        });
        script.bob_reads(items, 1);
        script
    };
    scenario(&[], "alice", "carol", "v").assert_no_violations();
    scenario(&["alice", "carol"], "deleted-1", "deleted-2", "v").assert_no_violations();
    assert_violation(&scenario(&[], "alice", "carol", "w"), 2, "corrupt");
    assert_violation(&scenario(&["alice"], "deleted-1", "deleted-2", "v"), 2, "corrupt");
    assert_violation(&scenario(&["carol"], "deleted-1", "carol", "v"), 2, "unexpected");
}

#[test]
fn reaction_counts_match_the_users_who_reacted() {
    let react = |user: &str, on| {
        let (user, conversation, reaction) = (user.into(), "d".into(), "+1".into());
        Op::React { user, conversation, seq: 1, reaction, on }
    };
    let scenario = |count, mine, applied| {
        let mut script = one_message();
        script.done(react("alice", true), 2);
        script.done(react("bob", true), 3);
        script.done(react("bob", false), 4);
        let reactions = vec![build!(Reaction { text: "+1".into(), count, mine })];
        let items = changed(|message| message.reactions = reactions);
        script.bob_reads(if count == 0 { vec![item(1, "a", 1)] } else { items }, applied);
        script
    };
    for (count, mine, applied) in [(0, false, 1), (2, true, 3), (1, false, 3), (1, false, 4)] {
        scenario(count, mine, applied).assert_no_violations();
    }
    assert_violation(&scenario(0, false, 2), 7, "lost reaction");
    assert_violation(&scenario(2, false, 4), 2, "invented reaction");
    assert_violation(&scenario(1, true, 4), 2, "invented reaction");
}
