//! Admission control for commands: fixed bounds on their number and bytes.
//!
//! From half of either, heavy senders [wait](super::shares). Waiting leaves each user one command in flight, so commands
//! are rejected only when the users alone exceed a bound. A user's many connections cannot take all of the bytes.
//!
//! Acknowledgements are counted separately. A connection has at most one in flight, and a
//! message to many readers causes a burst, which must neither be rejected nor displace sends.
//!
//! A command with a large fan-out, such as hundreds of users joining a group, costs far more than its bytes. So queue
//! references in flight are limited too, with a share per user: others wait for at most one such command of a user.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use roost_cluster::{SubmitError, Timing};
use roost_storage::command::Command;
use roost_storage::limits::MAX_FAN_OUT;
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::shares::{self, Shares};
use crate::EdgeOptions;
use crate::memory::{Claim, Holder, Pool};

/// Fewer commands never count as congestion.
const MIN_CONGESTED_COMMANDS: usize = 128;
/// References that commands of one user may have under way; a single command may pass it.
const USER_REFERENCES: usize = MAX_FAN_OUT;
/// Maximum references in flight for all users of this node: about a tenth of a second of work.
const MAX_REFERENCES: usize = 10 * MAX_FAN_OUT;
/// Memory overhead per command.
const COMMAND_BYTES: usize = 256;
/// Smaller commands are not counted by user.
const LARGE_COMMAND_BYTES: usize = 8 * 1024;

/// Limits a node's commands in flight.
#[derive(Debug)]
pub struct Budget {
    max_commands: usize,
    max_bytes: usize,
    state: Mutex<State>,
    /// The bytes of large commands, by user.
    large: Arc<Pool>,
    pub shares: Arc<Shares>,
}

#[derive(Debug, Default)]
struct State {
    commands: usize,
    acks: usize,
    bytes: usize,
    references: usize,
    /// The nonzero counts by user.
    users: HashMap<UserId, usize>,
    /// The value last given to the shares.
    congested_capacity: Option<usize>,
}

/// A command's reservation, released on drop.
#[derive(Debug)]
pub(crate) struct Permit {
    budget: Arc<Budget>,
    acquired_at: Instant,
    bytes: usize,
    is_ack: bool,
    /// Whether its command waits in the lazy lane, so that its latency says nothing about queues.
    pub(super) is_lazy: bool,
    /// Its user, and its estimated queue references.
    references: Option<(UserId, usize)>,
    _large: Option<Box<Claim>>,
}

impl Budget {
    pub(crate) fn new(options: &EdgeOptions, timing: Timing) -> Arc<Self> {
        let (max_commands, max_bytes) = (options.max_commands, options.max_command_bytes);
        let shares = Shares::new(max_bytes, timing.scale(shares::MAX_LATENCY));
        // A user may hold three quarters, so that it waits for its share long before it is refused.
        let large = Pool::new(max_bytes / 2 * 3);
        Arc::new(Self { max_commands, max_bytes, state: Mutex::default(), large, shares })
    }

    /// Reserves capacity for a user's command with its estimated queue references.
    ///
    /// # Errors
    /// The limit that it exceeds.
    pub(crate) fn take(
        self: &Arc<Self>,
        user: &UserId,
        command: &Command,
        references: usize,
        now: Instant,
    ) -> Result<Permit, SubmitError> {
        let bytes = COMMAND_BYTES + command.encoded_len();
        let mut large = None;
        if bytes > LARGE_COMMAND_BYTES {
            let claim = large.insert(Box::new(self.large.claim(Holder::Named(user.clone()), None)));
            claim.resize(bytes).map_err(|_| SubmitError::Overloaded)?;
        }
        let mut state = self.state.lock();
        let is_ack = matches!(command, Command::Acknowledge { .. });
        if *state.count(is_ack) >= self.max_commands || state.bytes + bytes > self.max_bytes {
            return Err(SubmitError::Overloaded);
        }
        if references > 0 {
            let user_references = state.users.get(user).copied().unwrap_or(0);
            let is_over =
                |in_flight: usize, max: usize| in_flight > 0 && in_flight + references > max;
            if is_over(user_references, USER_REFERENCES) {
                return Err(SubmitError::RateLimited);
            }
            if is_over(state.references, MAX_REFERENCES) {
                return Err(SubmitError::Overloaded);
            }
            state.users.insert(user.clone(), user_references + references);
            state.references += references;
        }
        *state.count(is_ack) += 1;
        state.bytes += bytes;
        self.update_congestion(&mut state);
        let references = (references > 0).then(|| (user.clone(), references));
        Ok(Permit {
            budget: Arc::clone(self),
            acquired_at: now,
            bytes,
            is_ack,
            is_lazy: false,
            references,
            _large: large,
        })
    }

    /// The bytes of the commands in flight.
    pub(crate) fn bytes(&self) -> usize {
        self.state.lock().bytes
    }

    fn update_congestion(&self, state: &mut State) {
        let is_congested = state.commands > MIN_CONGESTED_COMMANDS.max(self.max_commands / 2)
            || 2 * state.bytes > self.max_bytes;
        // Bounded by what is still free, so that senders who arrive in turn cannot add up to the fixed limits.
        let capacity = is_congested.then(|| {
            let commands = self.max_commands - state.commands;
            commands.saturating_mul(shares::cost(0, 0)).min(self.max_bytes - state.bytes) / 2
        });
        if std::mem::replace(&mut state.congested_capacity, capacity) != capacity {
            self.shares.set_congested_capacity(capacity);
        }
    }
}

impl State {
    fn count(&mut self, is_ack: bool) -> &mut usize {
        if is_ack { &mut self.acks } else { &mut self.commands }
    }
}

impl Permit {
    /// Releases the reservation when the command completes.
    pub(crate) fn done(self, now: Instant) {
        if !self.is_ack && !self.is_lazy {
            self.budget.shares.record_latency(self.acquired_at, now);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.budget.state.lock();
        *state.count(self.is_ack) -= 1;
        state.bytes -= self.bytes;
        self.budget.update_congestion(&mut state);
        if let Some((user, references)) = self.references.take() {
            state.references -= references;
            let user_references = state.users.get_mut(&user).map(|user_references| {
                *user_references -= references;
                *user_references
            });
            if user_references == Some(0) {
                state.users.remove(&user);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::time::Duration;

    use roost_storage::command::Attempt;
    use roost_storage::messages::Target;
    use roost_storage::model::UserId;

    use super::*;
    use crate::requests::shares::{Charge, Sender};

    const MAX_COMMANDS: usize = 4_096;
    const MAX_BYTES: usize = 16 * 1024 * 1024;

    fn new() -> Arc<Budget> {
        let listen = ([127, 0, 0, 1], 0).into();
        Budget::new(
            &EdgeOptions {
                max_commands: MAX_COMMANDS,
                max_command_bytes: MAX_BYTES,
                ..EdgeOptions::on(listen)
            },
            Timing::default(),
        )
    }

    fn send(body: usize) -> Command {
        Command::Send {
            sender: UserId::new("alice").unwrap(),
            target: Target::User(UserId::new("bob").unwrap()),
            client_id: "1".parse().unwrap(),
            attempt: Attempt(1),
            body: vec![0; body].into(),
            content_type: None,
            ttl_ms: None,
        }
    }

    /// Starts a device's send, as its session does.
    fn start(
        budget: &Arc<Budget>,
        name: &str,
        body: usize,
        now: Instant,
    ) -> Option<(Permit, Charge)> {
        let charge = budget.shares.charge(Sender::User(user(name)), shares::cost(body, 0));
        Some((budget.take(&user(name), &send(body), 0, now).ok()?, charge))
    }

    /// Takes all available permits, each for another user.
    fn fill(budget: &Arc<Budget>, body: usize, now: Instant) -> Vec<Permit> {
        let started = (0..).map_while(|n: u32| start(budget, &n.to_string(), body, now));
        let (permits, _charges): (_, Vec<_>) = started.unzip();
        permits
    }

    #[test]
    fn commands_and_their_bytes_are_bounded_and_given_back() {
        let (budget, now) = (new(), Instant::now());
        let slots = MAX_BYTES / (send(65_536).encoded_len() + COMMAND_BYTES);
        for (body, slots) in [(10, MAX_COMMANDS), (65_536, slots)] {
            assert_eq!(fill(&budget, body, now).len(), slots);
        }
        assert_eq!(fill(&budget, 0, now).len(), MAX_COMMANDS);
    }

    #[test]
    fn one_users_large_commands_leave_a_quarter_to_others() {
        let (budget, now) = (new(), Instant::now());
        let take = |name| budget.take(&user(name), &send(65_536), 0, now).ok();
        let _held: Vec<_> = std::iter::from_fn(|| take("eve")).collect();
        assert!((MAX_BYTES / 2..=MAX_BYTES / 4 * 3).contains(&budget.bytes()));
        assert!(take("ann").is_some());
    }

    #[test]
    fn floods_on_a_slow_node_wait_and_nobody_is_refused() {
        const SERVICE_TIME: Duration = Duration::from_millis(1);
        for (senders, body) in [(1, 200), (8, 200), (40, 200), (200, 200), (200, 16_000)] {
            let (budget, mut now) = (new(), Instant::now());
            let mut queue = VecDeque::new();
            let mut ready: Vec<_> = (0..senders).map(|n| format!("heavy{n}")).collect();
            for tick in 0..20_000 {
                let mut submit = |name: &str, body| {
                    let started = start(&budget, name, body, now);
                    let case = format!("{name} at {tick} ms, {senders} senders of {body} bytes");
                    queue.push_back((name.to_owned(), started.expect(&case)));
                };
                for name in ready.drain(..) {
                    while !budget.shares.is_exhausted(&Sender::User(user(&name))) {
                        submit(&name, body);
                    }
                }
                if tick % 20 == 0 {
                    submit("quiet", 200);
                }
                now += SERVICE_TIME;
                let (name, (permit, _charge)) = queue.pop_front().unwrap();
                let latency = now - permit.acquired_at;
                assert!(
                    tick < 10_000 || latency < 2 * shares::MAX_LATENCY,
                    "{senders}: {latency:?}"
                );
                permit.done(now);
                ready.extend((name != "quiet").then_some(name));
            }
        }
    }

    #[test]
    fn a_backends_flood_for_many_users_does_not_get_a_device_refused() {
        let (budget, now) = (new(), Instant::now());
        let start_for = |name: UserId| {
            let permit = budget.take(&name, &send(200), 0, now).unwrap();
            (permit, budget.shares.charge(Sender::OnBehalfOf(name), shares::cost(200, 0)))
        };
        let mut flood: Vec<_> = (0..1_000).map(|n| start_for(user(&n.to_string()))).collect();
        flood.pop().unwrap().0.done(now + 4 * shares::MAX_LATENCY);
        assert!(start(&budget, "quiet", 200, now).is_some());
    }

    fn user(name: &str) -> UserId {
        UserId::new(name).unwrap()
    }

    #[test]
    fn one_user_has_a_share_of_what_is_written_to_queues() {
        let (budget, now) = (new(), Instant::now());
        let take = |name: &str, references| budget.take(&user(name), &send(0), references, now);
        let first = take("alice", 9 * USER_REFERENCES / 10);
        assert!(first.is_ok());
        assert_eq!(take("alice", USER_REFERENCES / 2).unwrap_err(), SubmitError::RateLimited);
        let small = take("alice", USER_REFERENCES / 10);
        assert!(small.is_ok() && take("alice", 0).is_ok(), "cheap commands are still admitted");
        let others: Vec<_> =
            (0..20).map_while(|n| take(&n.to_string(), USER_REFERENCES).ok()).collect();
        assert_eq!(others.len(), MAX_REFERENCES / USER_REFERENCES - 1, "all together have a bound");
        drop((first, small, others));
        assert!(take("alice", 5 * MAX_REFERENCES).is_ok(), "one alone is never too large");
        assert!(budget.state.lock().users.is_empty());
    }

    #[test]
    fn acknowledgements_have_the_fixed_bound_and_displace_no_send() {
        let (budget, now) = (new(), Instant::now());
        let device = "phone".parse().unwrap();
        let ack = Command::Acknowledge { user: user("bob"), device, seq: 1 };
        let acks = || std::iter::from_fn(|| budget.take(&user("bob"), &ack, 0, now).ok());
        let permits: Vec<_> = acks().collect();
        assert_eq!((permits.len(), fill(&budget, 0, now).len()), (MAX_COMMANDS, MAX_COMMANDS));
        drop(permits);
        assert!(acks().next().is_some());
    }
}
