//! Tests of session registration and wake-ups.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use roost_protocol::CloseCode;
use tokio::time::{Instant, sleep};

use super::*;
use crate::hub::notifier::Marks;

fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

fn register(hub: &Arc<Hub>, name: &str, device: &str) -> (Arc<Notifier>, Registration) {
    let notifier = Arc::new(Notifier::default());
    let device = DeviceId::new(device).unwrap();
    let device = (&device, DeviceKind::App);
    let when = (hub.arrival(), Some(SINCE));
    let registration = hub.register(&user(name), device, when, 0, Arc::clone(&notifier));
    (notifier, registration)
}

const SINCE: ClaimTime = ClaimTime { term: 7, count: 1_000 };

fn grew(name: &str, seq: u64) -> Effect {
    Effect::QueueGrew { user: user(name), seq }
}

#[test]
fn only_the_users_own_sessions_are_woken() {
    let hub = Hub::new();
    let (alice, _a) = register(&hub, "alice", "phone");
    let (other, _b) = register(&hub, "alice", "laptop");
    let (bob, _c) = register(&hub, "bob", "phone");
    hub.applied(1, &[grew("alice", 7), grew("carol", 1)]);
    assert_eq!(
        alice.take(),
        Marks { tail: 7, longer: false, look: false, replaced: false, mail: false, end: None }
    );
    assert_eq!(other.take().tail, 7);
    assert_eq!(bob.take().tail, 0);
}

#[test]
fn the_same_device_is_replaced_and_others_stay() {
    let hub = Hub::new();
    let (old, old_registration) = register(&hub, "alice", "phone");
    let (laptop, _b) = register(&hub, "alice", "laptop");
    let (new, _c) = register(&hub, "alice", "phone");
    assert_eq!(old.take().end, Some(CloseCode::Replaced));
    assert_eq!(laptop.take().end, None);
    drop(old_registration);
    assert_eq!(hub.devices(), 2);
    hub.applied(1, &[grew("alice", 1)]);
    assert_eq!(new.take().tail, 1);
}

#[test]
fn an_older_connection_admitted_later_yields_to_the_newer_one() {
    let hub = Hub::new();
    let device = DeviceId::new("phone").unwrap();
    let (earlier_arrival, notifier) = ((hub.arrival(), Some(SINCE)), Arc::new(Notifier::default()));
    let (current, _registration) = register(&hub, "alice", "phone");
    let app_device = (&device, DeviceKind::App);
    let late = hub.register(&user("alice"), app_device, earlier_arrival, 0, Arc::clone(&notifier));
    assert_eq!(notifier.take().end, Some(CloseCode::Replaced));
    drop(late);
    assert_eq!((current.take().end, hub.devices()), (None, 1));
}

#[test]
fn a_later_claim_from_another_node_replaces_the_session() {
    let hub = Hub::new();
    let (phone, _a) = register(&hub, "alice", "phone");
    let (laptop, _b) = register(&hub, "alice", "laptop");
    let device = DeviceId::new("phone").unwrap();
    hub.device_claimed(&user("alice"), &device, ClaimTime { term: 7, count: 999 });
    hub.device_claimed(&user("alice"), &device, ClaimTime { term: 6, count: 2_000 });
    assert_eq!(phone.take().end, None, "claims older than the session are ignored");
    hub.device_claimed(&user("alice"), &device, ClaimTime { term: 8, count: 1 });
    assert_eq!(phone.take().end, Some(CloseCode::Replaced));
    assert_eq!(laptop.take().end, None);
}

#[test]
fn a_session_registered_without_a_leader_yields_only_to_a_later_claim() {
    let hub = Hub::new();
    let device = DeviceId::new("phone").unwrap();
    for (claimed, connected, replaced) in [(5, 6, false), (6, 5, true)] {
        let notifier = Arc::new(Notifier::default());
        let app_device = (&device, DeviceKind::App);
        let when = (hub.arrival(), None);
        let registration = hub.register(&user("alice"), app_device, when, 0, Arc::clone(&notifier));
        let untimestamped = registration.untimestamped();
        hub.device_claimed(&user("alice"), &device, ClaimTime { term: 1, count: claimed });
        assert_eq!(
            notifier.take().end,
            None,
            "the order is unknown until the session has a timestamp"
        );
        assert!(untimestamped.set_timestamp(ClaimTime { term: 1, count: connected }));
        assert_eq!(notifier.take().end.is_some(), replaced);
        drop(registration);
        assert!(!untimestamped.is_registered() && !untimestamped.set_timestamp(SINCE));
    }
}

#[tokio::test]
async fn a_silently_disconnected_client_fails_the_liveness_probe() {
    let hub = Hub::new();
    for leaves in [false, true] {
        let (notifier, registration) = register(&hub, "alice", "phone");
        let untimestamped = registration.untimestamped();
        let (is_alive, ()) = tokio::join!(untimestamped.is_alive(), async {
            poll_fn(|cx| notifier.poll_marks(cx)).await;
            assert!(notifier.wants_sign());
            if leaves { drop(registration) } else { notifier.heard() }
        });
        assert_eq!(is_alive, !leaves);
    }
}

#[test]
fn a_replaced_state_and_a_stop_reach_everybody() {
    let hub = Hub::new();
    let (alice, _a) = register(&hub, "alice", "phone");
    let (bob, _b) = register(&hub, "bob", "phone");
    hub.state_replaced();
    for marks in [alice.take(), bob.take()] {
        assert!(marks.look && marks.replaced);
    }
    Observer::stopped(&*hub, "disk");
    assert_eq!(alice.take().end, Some(CloseCode::ShuttingDown));
    assert_eq!(hub.stopped().borrow().as_deref(), Some("disk"));
}

#[tokio::test]
async fn a_mark_set_before_the_wait_is_not_lost() {
    let hub = Hub::new();
    let (alice, _a) = register(&hub, "alice", "phone");
    hub.applied(1, &[grew("alice", 1)]);
    hub.applied(2, &[grew("alice", 2)]);
    assert_eq!(poll_fn(|cx| alice.poll_marks(cx)).await.tail, 2);
}

#[test]
fn an_empty_user_leaves_nothing_behind() {
    let hub = Hub::new();
    drop(register(&hub, "alice", "phone"));
    assert!(hub.users.lock().is_empty());
}

/// So many users with one session each.
struct TestSessions {
    hub: Arc<Hub>,
    users: Vec<UserId>,
    sessions: Vec<(Arc<Notifier>, Registration)>,
}

impl TestSessions {
    fn of(count: usize) -> Self {
        let (hub, names) = (Hub::new(), (0..count).map(|n| format!("u{n}")));
        let sessions = names.clone().map(|name| register(&hub, &name, "phone")).collect();
        Self { hub, users: names.map(|name| user(&name)).collect(), sessions }
    }

    /// Applies an entry after which all their queues end at `seq`.
    fn grow(&self, seq: u64) {
        let effects = self.users.iter().map(|user| Effect::QueueGrew { user: user.clone(), seq });
        self.hub.applied(seq, &effects.collect::<Vec<_>>());
    }

    /// Takes the marks of the sessions that were woken.
    fn woken(&self) -> Vec<Marks> {
        let mut cx = Context::from_waker(Waker::noop());
        let marks = self.sessions.iter().map(|(notifier, _)| notifier.poll_marks(&mut cx));
        marks
            .filter_map(|marks| if let Poll::Ready(marks) = marks { Some(marks) } else { None })
            .collect()
    }

    /// Waits until each session is woken. Returns the tails that they received.
    async fn wave(&self) -> Vec<u64> {
        let mut tails = Vec::new();
        for (notifier, _) in &self.sessions {
            tails.push(poll_fn(|cx| notifier.poll_marks(cx)).await.tail);
        }
        tails
    }

    fn run_waves(&self) {
        let hub = Arc::clone(&self.hub);
        tokio::spawn(async move { hub.run_waves().await });
    }
}

#[test]
fn a_few_sessions_are_woken_by_apply_itself() {
    let fixture = TestSessions::of(MIN_WAVE - 1);
    fixture.grow(1);
    assert_eq!(fixture.woken().len(), MIN_WAVE - 1);
}

#[tokio::test(start_paused = true)]
async fn many_sessions_are_woken_outside_apply_in_slices_and_a_direct_message_passes_them() {
    let fixture = TestSessions::of(10_000);
    fixture.hub.queues_grew(&fixture.users);
    assert!(fixture.woken().is_empty());
    let mut waves = pin!(fixture.hub.run_waves());
    let mut slice = || {
        assert!(waves.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    };
    slice();
    let first = fixture.woken();
    assert!((1..=MIN_WAVE).contains(&first.len()) && first.iter().all(|marks| marks.longer));
    fixture.hub.applied(1, &[grew("u9999", 5)]);
    assert_eq!(fixture.woken().iter().map(|marks| marks.tail).collect::<Vec<_>>(), [5]);
    (0..10_000).for_each(|_| slice());
    assert_eq!(first.len() + fixture.woken().len(), 10_000);
}

#[tokio::test(start_paused = true)]
async fn messages_that_come_one_by_one_wait_for_no_timer() {
    let (fixture, started) = (TestSessions::of(500), Instant::now());
    fixture.run_waves();
    for seq in 1..=20 {
        fixture.grow(seq);
        assert_eq!(fixture.wave().await, [seq; 500]);
    }
    assert_eq!(started.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn messages_that_come_faster_than_waves_share_wake_ups_until_they_stop() {
    let fixture = TestSessions::of(500);
    fixture.run_waves();
    fixture.grow(1);
    assert_eq!(poll_fn(|cx| fixture.sessions[0].0.poll_marks(cx)).await.tail, 1);
    // During the wave.
    fixture.grow(2);
    assert_eq!(poll_fn(|cx| fixture.sessions[499].0.poll_marks(cx)).await.tail, 2);
    fixture.woken();
    for seq in 3..=10 {
        fixture.grow(seq);
        sleep(Duration::from_millis(1)).await;
        assert!(fixture.woken().is_empty());
    }
    assert_eq!(fixture.wave().await, [10; 500]);
    sleep(Duration::from_millis(25)).await;
    let started = Instant::now();
    fixture.grow(11);
    assert_eq!(fixture.wave().await, [11; 500]);
    assert_eq!(started.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_pause_ends_soon_after_the_last_message() {
    let (fixture, started) = (TestSessions::of(5_000), Instant::now());
    fixture.run_waves();
    for seq in [2, 4] {
        fixture.grow(seq - 1);
        fixture.grow(seq);
        assert_eq!(fixture.wave().await, [seq; 5_000]);
    }
    assert!(started.elapsed() <= Duration::from_millis(5));
}
