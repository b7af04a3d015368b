//! Deferred commands: bookkeeping that goes with the next entry, since an entry of its own costs a sync on every node.
//!
//! Their node forwards them at once, and they wait at the leader, which sees all sends. They wait only while the next
//! entry is likely to come in time, and whatever is not deferred takes them along.

use std::collections::VecDeque;
use std::time::Duration;

use roost_storage::command::Command;
use tokio::time::Instant;

/// The longest wait. With the timers' slack, it stays within the 100 ms of the protocol.
pub const MAX_DEFERRAL: Duration = Duration::from_millis(90);
/// Sends are flowing if a period has this many entries, and the last is more recent than [`MAX_GAP`].
const MIN_ENTRIES: usize = 8;
const PERIOD: Duration = Duration::from_secs(1);
const MAX_GAP: Duration = Duration::from_millis(300);
/// Fewer users never wait, however fast they are: their next send may depend on the reply.
const MIN_USERS: u32 = 6;
/// After this many gaps in a row in which a wait ran out, nothing waits for [`PAUSE`]. One long gap counts once.
const MAX_MISSES: u8 = 5;
const PAUSE: Duration = Duration::from_secs(2);

/// When a command or a batch is due.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Due {
    /// When its caller gives up.
    pub(crate) deadline: Instant,
    /// How long it may wait for the next entry, if it is deferred.
    pub(crate) deferred_until: Option<Instant>,
}

impl Due {
    /// For what is not deferred.
    pub(crate) fn now(deadline: Instant) -> Self {
        Self { deadline, deferred_until: None }
    }
}

/// Whether an entry has deferred commands, and whether it has others.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mix {
    pub(crate) has_deferred: bool,
    pub(crate) has_others: bool,
}

/// The leader's estimate of whether sends are flowing.
#[derive(Debug, Default)]
pub(crate) struct Flow {
    /// The times of the latest entries that were not only deferred.
    entries: VecDeque<Instant>,
    /// A bit for each active user, in this period and the one before, and when this one ends.
    users: [u64; 2],
    period_ends: Option<Instant>,
    misses: u8,
    /// Whether a wait has run out since the latest of those entries.
    has_missed: bool,
    paused_until: Option<Instant>,
}

impl Flow {
    /// Whether deferred commands should wait for the next entry.
    pub(crate) fn is_flowing(&self, now: Instant) -> bool {
        let is_within = |at: Option<&Instant>, time| at.is_some_and(|at| now - *at < time);
        self.entries.len() == MIN_ENTRIES
            && is_within(self.entries.front(), PERIOD)
            && is_within(self.entries.back(), MAX_GAP)
            && (self.users[0] | self.users[1]).count_ones() >= MIN_USERS
            && self.paused_until.is_none_or(|until| until <= now)
    }

    /// Records an entry with these commands.
    pub(crate) fn record<'a>(
        &mut self,
        commands: impl Iterator<Item = &'a Command>,
        Mix { has_deferred, has_others }: Mix,
        now: Instant,
    ) {
        if has_deferred && !self.has_missed && self.is_flowing(now) {
            self.has_missed = !has_others;
            self.misses = if has_others { 0 } else { self.misses + 1 };
            if self.misses == MAX_MISSES {
                (self.misses, self.paused_until) = (0, Some(now + PAUSE));
            }
        }
        if has_others {
            self.has_missed = false;
            if self.entries.len() == MIN_ENTRIES {
                self.entries.pop_front();
            }
            self.entries.push_back(now);
        }
        if self.period_ends.is_none_or(|end| end <= now) {
            let is_adjacent = self.period_ends.is_some_and(|end| now < end + PERIOD);
            self.users = [0, if is_adjacent { self.users[0] } else { 0 }];
            self.period_ends = Some(now + PERIOD);
        }
        if self.users[0].count_ones() < MIN_USERS {
            self.users[0] |= commands.filter_map(user_bit).fold(0, |bits, bit| bits | bit);
        }
    }
}

fn user_bit(command: &Command) -> Option<u64> {
    let (Command::Send { sender: user, .. }
    | Command::Post { user, .. }
    | Command::Acknowledge { user, .. }
    | Command::ReadPrivately { user, .. }) = command.unguarded()
    else {
        return None;
    };
    let hash = user
        .as_str()
        .bytes()
        .fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
    Some(1 << (hash % u64::BITS))
}

#[cfg(test)]
mod tests {
    use roost_storage::model::UserId;

    use super::*;

    const ONLY_DEFERRED: Mix = Mix { has_deferred: true, has_others: false };
    const ONLY_OTHERS: Mix = Mix { has_deferred: false, has_others: true };

    /// Plays a second of entries by so many users, and returns its end.
    fn play(flow: &mut Flow, start: Instant, entries: u32, users: u32) -> Instant {
        for entry in 1..=entries {
            let user = UserId::new(format!("u{}", entry % users)).unwrap();
            let command = Command::Acknowledge { user, device: "d".parse().unwrap(), seq: 1 };
            flow.record([command].iter(), ONLY_OTHERS, start + PERIOD * entry / entries);
        }
        start + PERIOD
    }

    #[test]
    fn only_frequent_entries_of_several_users_are_a_flow() {
        for (entries, users, is_flowing) in [(20, 10, true), (1_000, 2, false), (6, 6, false)] {
            let mut flow = Flow::default();
            let end = play(&mut flow, Instant::now(), entries, users);
            assert_eq!(flow.is_flowing(end), is_flowing, "{entries} entries of {users} users");
            assert!(!flow.is_flowing(end + MAX_GAP));
        }
    }

    #[test]
    fn one_long_gap_does_not_end_the_waiting() {
        let mut flow = Flow::default();
        let end = play(&mut flow, Instant::now(), 100, 10);
        for _ in 0..2 * MAX_MISSES {
            flow.record([].iter(), ONLY_DEFERRED, end);
        }
        assert!(flow.is_flowing(end));
    }

    #[test]
    fn clients_that_send_only_after_their_replies_end_the_waiting() {
        let mut flow = Flow::default();
        let end = play(&mut flow, Instant::now(), 100, 10);
        for _ in 0..MAX_MISSES {
            assert!(flow.is_flowing(end));
            flow.record([].iter(), ONLY_DEFERRED, end);
            flow.record([].iter(), ONLY_OTHERS, end);
        }
        let later = play(&mut flow, end, 100, 10);
        assert!(!flow.is_flowing(later));
        let after_pause = play(&mut flow, later, 100, 10);
        assert!(flow.is_flowing(after_pause));
    }
}
