//! Tests of the shares, in virtual time.

use futures_util::FutureExt as _;

use super::*;

/// Floods a path that takes `floor_ms`, behind a queue that serves a fixed number of bytes a millisecond. Returns
/// the mean time in milliseconds, and the part of the capacity that was used, after the share has settled.
fn flood(shares: &Arc<Shares>, now: &mut Instant, floor_ms: u64, bytes_per_ms: u32) -> (f64, f64) {
    const COMMANDS: u32 = 100_000;
    let service = Duration::from_millis(4_096) / bytes_per_ms;
    let (mut in_flight, mut free, mut since, mut total) =
        (VecDeque::new(), *now, *now, Duration::ZERO);
    for count in 0..2 * COMMANDS {
        while !shares.is_exhausted(&Sender::Import) {
            free = free.max(*now) + service;
            in_flight.push_back((
                *now,
                free + Duration::from_millis(floor_ms),
                shares.charge(Sender::Import, 4_096),
            ));
        }
        let (started, done, _charge) = in_flight.pop_front().unwrap();
        *now = done;
        shares.record_latency(started, done);
        total += done - started;
        if count == COMMANDS {
            (since, total) = (done, Duration::ZERO);
        }
    }
    ((total / COMMANDS).as_secs_f64() * 1e3, (service * COMMANDS).div_duration_f64(*now - since))
}

#[test]
fn a_flood_keeps_the_queue_short_and_the_path_busy_as_the_path_changes() {
    let (shares, mut now) = (Shares::new(usize::MAX, MAX_LATENCY), Instant::now());
    for (floor_ms, bytes_per_ms) in
        [(2, 30_000), (200, 2_500), (20, 10_000), (100, 500), (2, 30_000)]
    {
        let (mean_ms, used) = flood(&shares, &mut now, floor_ms, bytes_per_ms);
        assert!(
            mean_ms < floor_ms as f64 * 1.5 + 15.0 && used > 0.8,
            "{floor_ms}: {mean_ms} ms, {used}"
        );
    }
}

#[test]
fn small_commands_are_pipelined_while_many_users_have_one_large_one_each() {
    let shares = Shares::new(usize::MAX, MAX_LATENCY);
    shares.set_congested_capacity(Some(128 * COMMAND_COST));
    let send = |user: u32, bytes| {
        shares.charge(Sender::User(user.to_string().parse().unwrap()), cost(bytes, 0))
    };
    let large: Vec<_> = (1..=200).map(|user| send(user, 60_000)).collect();
    let small: Vec<_> = (0..10).map(|_| send(0, 200)).collect();
    assert!(large.iter().all(|it| it.is_last));
    assert!(small.iter().all(|it| !it.is_last));
}

#[tokio::test(start_paused = true)]
async fn only_the_heavy_sender_waits_in_order_and_until_its_deadline() {
    let (shares, deadline) =
        (Shares::new(usize::MAX, MAX_LATENCY), Instant::now() + Duration::from_secs(1));
    let wait = |sender| Box::pin(shares.wait(sender, MAX_SHARE, deadline));
    let first = wait(Sender::Backend).await.unwrap();
    let mut later = [(); 3].map(|()| wait(Sender::Backend));
    assert!(later.iter_mut().all(|it| it.now_or_never().is_none()));
    assert!(wait(Sender::Import).now_or_never().unwrap().is_ok());
    let [cancelled, second, third] = later;
    drop((cancelled, first));
    assert_eq!(third.await.unwrap_err(), SubmitError::Overloaded);
    drop(second.await.unwrap());
    assert!(shares.0.lock().accounts.is_empty());
}

#[test]
fn each_reader_has_a_fixed_share_of_its_own() {
    let shares = Shares::fixed();
    let name = |name: &str| name.parse::<UserId>().unwrap();
    let mut held = Vec::new();
    for (sender, share) in [
        (Sender::Reads(Requester::User(name("eve"))), READS_PER_USER),
        (Sender::Reads(Requester::User(name("ann"))), READS_PER_USER),
        (Sender::Reads(Requester::Backend(name("eve"))), READS_PER_BACKEND),
        (Sender::Reads(Requester::Export), READS_PER_USER),
        (Sender::Searches(Some(name("eve"))), 1),
        (Sender::FilterCalls(name("eve")), FILTER_CALLS_PER_USER),
    ] {
        let before = held.len();
        held.extend(std::iter::from_fn(|| shares.enter(sender.clone(), 1).now_or_never()));
        assert_eq!(held.len() - before, share, "{sender:?}");
    }
    drop(held);
    assert!(shares.0.lock().accounts.is_empty());
}
