//! Tests of how long acknowledgements wait in the lazy lane, and of what ends the wait.

use roost_cluster::Wait;

use super::*;

const LAZY_READ: &str = r#"{"id": 2, "read": {"conversation": "g1", "seq": 1, "lazy": true}}"#;

/// A session with a window of 256, to which `pushed` items were written.
fn after(pushed: u64) -> Script {
    let mut s = Script::connected(256, 0, pushed);
    s.page(1..=pushed, pushed);
    s.written();
    s
}

fn lazy_ack(id: u64, seq: u64) -> String {
    format!(r#"{{"id": {id}, "ack": {{"seq": {seq}, "lazy": true}}}}"#)
}

/// How long an acknowledgement that arrives at this time may wait.
fn wait_of(s: &mut Script, frame: String, at_ms: u64) -> Wait {
    let mut actions = Vec::new();
    s.0.step(&(NOW_MS + at_ms), Event::Frame(frame.into()), &mut actions);
    match actions[..] {
        [Action::Acknowledge { wait, .. }] => wait,
        _ => panic!("{actions:?}"),
    }
}

#[test]
fn an_acknowledgement_waits_only_while_its_client_can() {
    for (pushed, frame, wait) in [
        (2, ack(2, 2), Wait::Brief),
        (2, ack(2, 1), Wait::None),
        (2, ack(2, 3), Wait::None),
        (128, ack(2, 128), Wait::None),
        (2, lazy_ack(2, 1), Wait::Long),
        (2, lazy_ack(2, 3), Wait::None),
        (128, lazy_ack(2, 128), Wait::None),
    ] {
        assert_eq!(wait_of(&mut after(pushed), frame.clone(), 0), wait, "{frame} of {pushed}");
    }
    assert_eq!(wait_of(&mut Script::connected(0, 0, 5), ack(2, 5), 0), Wait::None);
}

#[test]
fn a_client_that_awaits_each_response_waits_once_unless_the_node_is_busy() {
    let mut s = after(1);
    for (at_ms, is_busy, wait) in [
        (0, false, Wait::Brief),
        (100, false, Wait::None),
        (101, true, Wait::Brief),
        (301, false, Wait::Brief),
    ] {
        s.0.set_busy(is_busy);
        assert_eq!(wait_of(&mut s, ack(2, 1), at_ms), wait, "{at_ms}");
        assert_eq!(s.acked(&[2], 1), [r#"< 2 ok {"applied":50,"cursor":1}"#]);
    }
}

#[test]
fn a_filling_window_ends_the_wait() {
    let mut s = after(1);
    s.client(&lazy_ack(2, 1));
    s.step(Event::Grew(200));
    assert!(s.page(2..=200, 200).contains(&"hurry".to_owned()));
}

#[test]
fn an_acknowledgement_that_may_wait_less_ends_the_wait_of_the_one_before() {
    let mut s = after(2);
    s.client(&lazy_ack(2, 1));
    assert!(s.client(&lazy_ack(3, 1)).is_empty());
    assert_eq!(s.client(&ack(4, 2)), ["hurry"]);
    assert_eq!(s.acked(&[2], 1)[1], "submit [3, 4]: acknowledge 2");
}

#[test]
fn the_end_of_the_connection_ends_the_wait() {
    for frame in [lazy_ack(2, 1), LAZY_READ.to_owned()] {
        for event in [Event::Disconnected, Event::End(CloseCode::Replaced), Event::ShuttingDown] {
            let mut s = after(1);
            s.0.step(&NOW_MS, Event::Frame(frame.clone().into()), &mut Vec::new());
            assert_eq!(s.step(event)[0], "hurry", "{frame}");
        }
    }
}

#[test]
fn an_acknowledgement_behind_one_in_flight_is_submitted_when_the_connection_ends() {
    for event in [Event::Disconnected, Event::End(CloseCode::Replaced)] {
        let mut s = after(2);
        assert_eq!(s.client(&ack(2, 1)), ["submit [2]: acknowledge 1"]);
        assert!(s.client(&ack(3, 2)).is_empty());
        assert_eq!(s.step(event)[0], "submit [3]: acknowledge 2");
    }
}
