//! Hand-written histories for streamed replies.

use roost_checker::history::Extras;
use roost_checker::{Answer, Op};

use crate::by_hand::assert_violation;
use crate::group::{created, edit, message_with};
use crate::support::Script;

fn append(offset: u64, body: &str) -> Op {
    Op::Append { conversation: "g".into(), seq: 1, offset, body: body.into() }
}

/// The text so far is "text one two".
fn streaming() -> Script {
    let mut script = created(&[]);
    script.posts_with(1, Extras { streaming: true, ..Extras::default() });
    script.reads_first(message_with(1, "text", |status| status.streaming = true), 1);
    script.done(append(4, " one"), 0);
    script.times_out(append(4, " one two"));
    script
}

#[test]
fn a_streamed_chunk_matches_the_text_appended_at_its_offset() {
    let with = |offset, body: &str| {
        let mut script = streaming();
        let op = Op::Piece { conversation: "g".into(), seq: 1 };
        script.call(2, op, Answer::Text { offset, body: body.into() });
        script.done(append(12, " three"), 0);
        script
    };
    for (offset, body) in [(0, "text"), (4, " one two"), (8, " two"), (12, "")] {
        with(offset, body).assert_no_violations();
    }
    for (offset, body) in [(4, " two"), (0, "text one one"), (12, " three")] {
        assert_violation(&with(offset, body), 2, "corrupt piece");
    }
}

#[test]
fn a_message_has_the_whole_text_unless_it_is_marked() {
    let with = |body, mark: fn(&mut roost_protocol::Message)| {
        let mut script = streaming();
        script.times_out(edit("end", "text one two three"));
        script.reads_first(message_with(1, body, mark), 2);
        script
    };
    with("text one two three", |_| {}).assert_no_violations();
    with("text one", |status| status.interrupted = true).assert_no_violations();
    for script in [
        with("text", |_| {}),
        with("text one", |_| {}),
        with("text two", |status| status.interrupted = true),
        with("te", |status| status.interrupted = true),
        with("text one two three", |status| status.streaming = true),
    ] {
        assert_violation(&script, 2, "corrupt streamed text");
    }
}

#[test]
fn only_a_streamed_reply_is_interrupted_without_a_call() {
    let mut plain = created(&[]);
    plain.posts(1);
    let mut streamed = streaming();
    for script in [&mut plain, &mut streamed] {
        script.reads_first(message_with(1, "text one", |status| status.interrupted = true), 2);
    }
    streamed.assert_no_violations();
    assert_violation(&plain, 2, "corrupt streamed text");
}
