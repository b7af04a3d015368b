//! Tests of delayed pushes on a busy node.

use super::*;
use crate::session::machine::Held;

/// A session on a busy node, with a window of 256 and an empty queue.
fn busy() -> Script {
    let mut s = Script::connected(256, 0, 0);
    s.page([], 0);
    s.written();
    s.0.set_busy(true);
    s
}

fn push(s: &mut Script, seq: u64) -> Vec<String> {
    assert_eq!(s.step(Event::Grew(seq)).len(), 1, "the queue is read at once");
    let frames = s.page([seq], seq);
    s.written();
    frames
}

#[test]
fn a_push_shares_the_write_of_a_reply_whichever_is_ready_first() {
    let mut s = busy();
    s.client(&send(2, "a"));
    assert!(s.step(Event::Grew(1)).is_empty());
    assert_eq!(s.0.held(), Some(Held::Push));
    assert_eq!(s.committed(2, RequestKind::Send, sent(1))[1], "read queue after 0, 256");

    // A follower gets the reply before it applies the entry.
    let mut s = busy();
    s.client(&send(2, "a"));
    assert_eq!(s.committed(2, RequestKind::Send, sent(1)).len(), 1);
    s.written();
    assert!(s.step(Event::Grew(1)).is_empty());
    assert_eq!(s.0.held(), Some(Held::Echo));
    s.client(&send(3, "b"));
    assert_eq!(s.committed(3, RequestKind::Send, sent(2))[1], "read queue after 0, 256");
}

#[test]
fn a_held_push_leaves_by_the_timer_if_the_reply_is_late() {
    let mut s = busy();
    s.client(&send(2, "a"));
    s.step(Event::Grew(1));
    assert_eq!(s.step(Event::Release), ["read queue after 0, 256"]);
    assert_eq!(s.0.held(), None);
}

#[test]
fn an_idle_node_holds_nothing() {
    let mut s = busy();
    s.0.set_busy(false);
    s.client(&send(2, "a"));
    assert_eq!(push(&mut s, 1), ["< items [1] tail 1"]);
    assert_eq!(s.0.held(), None);
}
