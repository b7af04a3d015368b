//! Tests of delayed acknowledgements, replies and pushes on a busy node.

use super::*;
use crate::session::machine::Held;

/// A session on a busy node, with a window of 256, to which `pushed` items were written.
fn busy(pushed: u64) -> Script {
    let mut s = Script::connected(256, 0, pushed);
    s.page(1..=pushed, pushed);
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

fn acked(id: u64, cursor: u64) -> String {
    format!(r#"< {id} ok {{"applied":50,"cursor":{cursor}}}"#)
}

#[test]
fn three_acknowledgements_make_one_command_and_their_replies_share_a_write_with_a_push() {
    let mut s = busy(0);
    for seq in 1..=3 {
        assert_eq!(push(&mut s, seq).len(), 1, "nothing is answered before the commit");
        assert!(s.client(&ack(10 + seq, seq)).is_empty());
        assert_eq!(s.0.held(), Some(Held::Acks));
    }
    assert_eq!(s.step(Event::Release), ["submit [11, 12, 13]: acknowledge 3"]);
    assert_eq!(s.0.held(), None);
    assert!(s.acked(&[11, 12, 13], 3).is_empty());
    assert_eq!(push(&mut s, 4)[1..], [11, 12, 13].map(|id| acked(id, 3)));
    assert_eq!(s.0.held(), None);
}

#[test]
fn a_held_reply_leaves_by_the_timer_or_before_the_connection_closes() {
    for event in [Event::Release, Event::End(CloseCode::Replaced), Event::ShuttingDown] {
        let mut s = busy(1);
        s.client(&ack(2, 1));
        s.step(Event::Release);
        assert!(s.acked(&[2], 1).is_empty());
        assert_eq!(s.0.held(), Some(Held::Acks));
        assert_eq!(s.step(event)[0], acked(2, 1));
    }
}

#[test]
fn a_held_acknowledgement_is_submitted_when_the_connection_ends() {
    for event in [Event::Disconnected, Event::End(CloseCode::Replaced), Event::ShuttingDown] {
        let mut s = busy(1);
        assert!(s.client(&ack(2, 1)).is_empty());
        assert_eq!(s.step(event)[0], "submit [2]: acknowledge 1");
    }
}

#[test]
fn an_acknowledgement_behind_one_in_flight_is_submitted_when_the_connection_ends() {
    for event in [Event::Disconnected, Event::End(CloseCode::Replaced)] {
        let mut s = busy(2);
        s.0.set_busy(false);
        assert_eq!(s.client(&ack(2, 1)), ["submit [2]: acknowledge 1"]);
        assert!(s.client(&ack(3, 2)).is_empty());
        assert_eq!(s.step(event)[0], "submit [3]: acknowledge 2");
    }
}

#[test]
fn a_held_acknowledgement_goes_before_a_later_write() {
    let mut s = busy(1);
    s.client(&ack(2, 1));
    let submitted = s.client(&send(3, "a"));
    assert_eq!(submitted[0], "submit [2]: acknowledge 1");
    assert!(submitted[1].starts_with("submit 3: send"));
}

#[test]
fn a_client_with_more_to_handle_or_without_pushes_does_not_wait() {
    let mut pulling = Script::connected(0, 0, 5);
    pulling.0.set_busy(true);
    for mut s in [busy(5), pulling] {
        assert_eq!(s.client(&ack(2, 4)), ["submit [2]: acknowledge 4"]);
        assert_eq!(s.acked(&[2], 4), [acked(2, 4)]);
        assert_eq!(s.0.held(), None);
    }
}

#[test]
fn half_a_window_ends_the_holding() {
    assert_eq!(busy(128).client(&ack(2, 128)), ["submit [2]: acknowledge 128"]);
    let mut s = busy(127);
    assert!(s.client(&ack(2, 127)).is_empty());
    assert_eq!(push(&mut s, 128)[1], "submit [2]: acknowledge 127");
}

#[test]
fn a_refusal_is_not_held_and_repetitions_are_bounded() {
    let mut s = busy(1);
    assert_eq!(s.client(&ack(2, 9)), ["submit [2]: acknowledge 9"]);
    let result = Err(SubmitError::Rejected(Rejection::BadRequest("beyond the tail".into())));
    let job = Job::Acks { ids: vec![2], seq: 9 };
    assert_eq!(s.step(Event::Committed { job, result }), ["< 2 error bad_request"]);
    assert!((3..100).any(|id| !s.client(&ack(id, 1)).is_empty()));
}

#[test]
fn a_push_shares_the_write_of_a_reply_whichever_is_ready_first() {
    let mut s = busy(0);
    s.client(&send(2, "a"));
    assert!(s.step(Event::Grew(1)).is_empty());
    assert_eq!(s.0.held(), Some(Held::Push));
    assert_eq!(s.committed(2, RequestKind::Send, sent(1))[1], "read queue after 0, 256");

    // A follower gets the reply before it applies the entry.
    let mut s = busy(0);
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
    let mut s = busy(0);
    s.client(&send(2, "a"));
    s.step(Event::Grew(1));
    assert_eq!(s.step(Event::Release), ["read queue after 0, 256"]);
    assert_eq!(s.0.held(), None);
}

#[test]
fn an_idle_node_holds_nothing() {
    let mut s = busy(0);
    s.0.set_busy(false);
    s.client(&send(2, "a"));
    assert_eq!(push(&mut s, 1), ["< items [1] tail 1"]);
    assert_eq!(s.client(&ack(3, 1)), ["submit [3]: acknowledge 1"]);
    assert_eq!(s.acked(&[3], 1), [acked(3, 1)]);
    assert_eq!(s.0.held(), None);
}

#[test]
fn a_node_that_is_not_busy_defers_an_acknowledgement_only_while_its_client_can_wait() {
    let submits_deferred = |s: &mut Script, id, seq| {
        let mut actions = Vec::new();
        s.0.step(&|| NOW_MS, Event::Frame(ack(id, seq).into()), &mut actions);
        matches!(actions[..], [Action::Acknowledge { wait, .. }] if !wait.is_zero())
    };
    for (pushed, seq, is_deferred) in
        [(2, 2, true), (2, 1, false), (2, 3, false), (200, 200, false)]
    {
        let mut s = busy(pushed);
        s.0.set_busy(false);
        assert_eq!(submits_deferred(&mut s, 2, seq), is_deferred, "{seq} of {pushed}");
    }

    let mut s = busy(1);
    s.0.set_busy(false);
    assert!(submits_deferred(&mut s, 2, 1));
    s.step(Event::Grew(200));
    assert!(s.page(2..=200, 200).contains(&"hurry".to_owned()), "its window is filling");
    s.0.set_busy(true);
    assert_eq!(s.acked(&[2], 1), [acked(2, 1)], "it has waited already");
}
