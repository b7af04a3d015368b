//! Counts what each user's requests cost this node, to show those who cost most.
//!
//! Memory is bounded: a full table forgets its cheaper half, which a heavy user is never in.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roost_api::usage::{Usage, UserCost};
use roost_protocol::ErrorBody;
use roost_storage::model::UserId;
use tokio::time::Instant;

use crate::requests::shares;
use crate::{Admin, Service};

/// A report covers the current period and the one before.
const PERIOD: Duration = Duration::from_secs(30 * 60);
const MAX_TRACKED: usize = 4_096;
const MAX_REPORTED: usize = 50;
/// The cost of a microsecond of reading, in the unit of [`shares::cost`]. A small write takes about 20.
const READ_COST: u64 = 50;

/// This node's counts.
#[derive(Debug)]
pub(crate) struct Counts(Mutex<Periods>);

#[derive(Debug)]
struct Periods {
    began: Instant,
    /// The entries have no `user`.
    current: HashMap<UserId, UserCost>,
    previous: HashMap<UserId, UserCost>,
}

impl Default for Counts {
    fn default() -> Self {
        let (current, previous) = Default::default();
        Self(Mutex::new(Periods { began: Instant::now(), current, previous }))
    }
}

impl Periods {
    fn advance(&mut self, now: Instant) {
        let age = now.saturating_duration_since(self.began);
        if age >= PERIOD {
            self.previous = std::mem::take(&mut self.current);
            self.began = if age < 2 * PERIOD { self.began + PERIOD } else { now };
        }
        if age >= 2 * PERIOD {
            self.previous.clear();
        }
    }
}

impl Counts {
    pub(crate) fn wrote(&self, user: &UserId, (bytes, references): (u64, usize), now: Instant) {
        self.count(user, now, |it| {
            it.writes += 1;
            it.bytes = it.bytes.saturating_add(bytes);
            it.references += references as u64;
        });
    }

    pub(crate) fn streamed(&self, user: &UserId, bytes: u64) {
        self.count(user, Instant::now(), |it| it.bytes = it.bytes.saturating_add(bytes));
    }

    /// Counts a read that ends now.
    pub(crate) fn read(&self, user: &UserId, took: Duration) {
        self.count(user, Instant::now(), |it| it.read_us += took.as_micros() as u64);
    }

    pub(crate) fn limited(&self, user: &UserId) {
        self.count(user, Instant::now(), |it| it.limited += 1);
    }

    fn count(&self, user: &UserId, now: Instant, add: impl FnOnce(&mut UserCost)) {
        let mut periods = self.0.lock();
        periods.advance(now);
        let users = &mut periods.current;
        if let Some(usage) = users.get_mut(user) {
            return add(usage);
        }
        if users.len() >= MAX_TRACKED {
            let mut costs: Vec<_> = users.values().map(cost).collect();
            let (_, &mut median, _) = costs.select_nth_unstable(MAX_TRACKED / 2);
            users.retain(|_, usage| cost(usage) > median);
        }
        add(users.entry(user.clone()).or_default());
    }

    /// The users who cost most.
    pub(crate) fn report(&self) -> Vec<UserCost> {
        let mut periods = self.0.lock();
        periods.advance(Instant::now());
        let all = periods.current.iter().chain(&periods.previous).map(|(user, usage)| {
            let mut usage = usage.clone();
            usage.user = user.to_string();
            usage
        });
        let all: Vec<_> = all.collect();
        drop(periods);
        costliest(all)
    }
}

fn cost(usage: &UserCost) -> u64 {
    let [request, reference] = [shares::COMMAND_COST, shares::REFERENCE_COST].map(|it| it as u64);
    let work = (usage.writes + usage.limited) * request + usage.references * reference;
    usage.bytes.saturating_add(work + usage.read_us * READ_COST)
}

/// Sums the entries of each user.
fn costliest(mut all: Vec<UserCost>) -> Vec<UserCost> {
    all.sort_unstable_by(|a, b| a.user.cmp(&b.user));
    all.dedup_by(|next, sum| {
        let is_same = next.user == sum.user;
        if is_same {
            sum.writes += next.writes;
            sum.bytes = sum.bytes.saturating_add(next.bytes);
            sum.references += next.references;
            sum.read_us += next.read_us;
            sum.limited += next.limited;
        }
        is_same
    });
    all.sort_by_key(|usage| std::cmp::Reverse(cost(usage)));
    all.truncate(MAX_REPORTED);
    all
}

impl Service {
    /// The users who cost most, at all nodes together.
    pub async fn usage(&self, _: &Admin) -> Result<Usage, ErrorBody> {
        let peers = self.cluster.status().nodes.into_keys().filter(|id| *id != self.node_id());
        let reports = join_all(peers.map(|peer| async move {
            let report = self.cluster.ask_usage(peer).await.ok();
            (peer, report.and_then(|it| serde_json::from_slice::<Vec<UserCost>>(&it).ok()))
        }));
        let mut usage = Usage::default();
        usage.users = self.hub.usage.report();
        for (peer, report) in reports.await {
            match report {
                Some(users) => usage.users.extend(users),
                None => usage.missing_nodes.push(peer),
            }
        }
        usage.users = costliest(usage.users);
        Ok(usage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_heavy_user_stands_out_among_any_number_of_others_and_is_forgotten_after_an_hour() {
        let (counts, eve) = (Counts::default(), UserId::new("eve").unwrap());
        for n in 0..100_000 {
            counts.wrote(&UserId::new(format!("u{n}")).unwrap(), (100, 2), Instant::now());
            if n % 100 == 0 {
                counts.wrote(&eve, (100, 2), Instant::now());
            }
        }
        assert!(counts.0.lock().current.len() <= MAX_TRACKED);
        tokio::time::advance(PERIOD).await;
        counts.limited(&eve);
        let first = counts.report().remove(0);
        assert_eq!((first.user.as_str(), first.writes, first.limited), ("eve", 1_000, 1));
        tokio::time::advance(2 * PERIOD).await;
        assert_eq!(counts.report(), []);
    }
}
