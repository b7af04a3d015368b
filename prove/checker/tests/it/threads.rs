//! Hand-written histories for threads.

use roost_checker::history::Extras;
use roost_checker::{Answer, Op};
use roost_protocol::Message;

use crate::by_hand::assert_violation;
use crate::group::{created, message, message_with, post, recall};
use crate::support::Script;

fn in_thread() -> Extras {
    Extras { thread: Some(1), ..Extras::default() }
}

/// Messages 2 and 4 are replies to 1, and 3 is not.
fn thread() -> Script {
    let mut script = created(&[]);
    for seq in [1, 3] {
        script.posts(seq);
        script.posts_with(seq + 1, in_thread());
    }
    script
}

fn reply(seq: u64) -> Message {
    message_with(seq, "text", |status| status.thread = Some(1))
}

fn read(mut script: Script, messages: Vec<Message>, more: bool, applied: u64) -> Script {
    let op = Op::Thread { user: "alice".into(), conversation: "g".into(), root: 1, after: 0 };
    script.call(2, op, Answer::Messages { messages, more, applied });
    script
}

#[test]
fn a_thread_has_only_its_replies_and_each_once() {
    let with = |messages| read(thread(), messages, false, 4);
    with(vec![reply(2), reply(4)]).assert_no_violations();
    assert_violation(&with(vec![reply(2), message(3), reply(4)]), 2, "foreign reply");
    assert_violation(&with(vec![reply(2), reply(2), reply(4)]), 2, "foreign reply");
    assert_violation(&with(vec![reply(2), reply(3), reply(4)]), 2, "corrupt");
}

#[test]
fn a_reply_is_missing_only_with_a_cause() {
    read(thread(), vec![reply(2)], true, 4).assert_no_violations();
    read(thread(), vec![reply(2)], false, 3).assert_no_violations();
    assert_violation(&read(thread(), vec![reply(2)], false, 4), 20, "missing reply");
    assert_violation(&read(thread(), vec![reply(4)], true, 4), 20, "missing reply");
    let mut script = thread();
    script.times_out(recall(2));
    read(script, vec![reply(4)], false, 4).assert_no_violations();
}

#[test]
fn a_thread_root_counts_its_remaining_replies() {
    let with = |count, applied| {
        let mut script = thread();
        script.reads_first(message(1), 1);
        script.done(recall(2), 5);
        script.times_out(post(5, in_thread()));
        script.reads_first(message_with(1, "text", |status| status.reply_count = count), applied);
        script
    };
    for (count, applied) in [(0, 1), (3, 4), (1, 5), (2, 5)] {
        with(count, applied).assert_no_violations();
    }
    for (count, applied) in [(0, 4), (4, 4), (3, 5)] {
        assert_violation(&with(count, applied), 2, "wrong reply count");
    }
}
