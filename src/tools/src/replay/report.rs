//! A replay's final report.

use serde::Serialize;

use super::verify::{ConvergedState, QueueStats};
use crate::output::{note, number, say};

/// The outcome of a replay. Times are in seconds unless their name says otherwise.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// Days in the trace. Each becomes one group.
    pub(crate) days: usize,
    /// Distinct users across all groups.
    pub(crate) users: usize,
    /// Acknowledged messages.
    pub(crate) messages: u64,
    /// Queue entries created: one per message and group member.
    pub(crate) references: u64,
    /// Replay statistics; absent if nothing was replayed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) played: Option<PlayedReport>,
    /// The state that the nodes converged on.
    pub(crate) nodes: ConvergedState,
    /// Acknowledgements that reuse another message's sequence number; must be 0.
    pub(crate) shared_sequences: u64,
    /// The result of reading the queues.
    pub(crate) queues: QueueStats,
    /// The time taken to read the queues.
    pub(crate) read_s: f64,
    /// Whether verification passed.
    pub(crate) ok: bool,
}

/// Replay statistics.
#[derive(Debug, Serialize)]
pub(crate) struct PlayedReport {
    /// The duration in seconds.
    pub(crate) elapsed_s: f64,
    pub(crate) messages_per_s: f64,
    /// Queue entries created per second.
    pub(crate) references_per_s: f64,
    /// Median send latency.
    pub(crate) p50_ms: f64,
    /// 99th percentile send latency.
    pub(crate) p99_ms: f64,
    /// Retried send attempts.
    pub(crate) retries: u64,
    /// Sends that the server deduplicated, because an earlier replay or attempt had stored them.
    pub(crate) known: u64,
}

impl Report {
    /// Whether all nodes have the same state, and the queues hold exactly the acknowledged messages.
    pub(crate) fn is_consistent(&self) -> bool {
        self.nodes.digest.is_some() && self.shared_sequences == 0 && self.queues.faults.is_empty()
    }

    /// Prints the report as text.
    pub(crate) fn print(&self) {
        let count = |value: usize| number(value as u64);
        if let Some(played) = &self.played {
            say!(
                "played {} messages of {} days by {} users in {:.1} s: {} messages/s, {} references/s",
                number(self.messages),
                count(self.days),
                count(self.users),
                played.elapsed_s,
                number(played.messages_per_s as u64),
                number(played.references_per_s as u64),
            );
            say!(
                "acknowledged after {:.1} ms (median), {:.1} ms (p99)",
                played.p50_ms,
                played.p99_ms
            );
            if played.retries + played.known > 0 {
                say!("retries {}, already stored {}", number(played.retries), number(played.known));
            }
        }
        match &self.nodes.digest {
            Some(digest) => say!(
                "nodes: {} with the same state {digest} at entry {}",
                self.nodes.nodes,
                number(self.nodes.applied)
            ),
            None => say!(
                "nodes: {} with DIFFERENT states at entry {}",
                self.nodes.nodes,
                number(self.nodes.applied)
            ),
        }
        let queues = &self.queues;
        let dense = if queues.dense == queues.queues {
            format!("{} dense", number(queues.queues))
        } else {
            format!("{} of {} dense", number(queues.dense), number(queues.queues))
        };
        let equal = if queues.faults.is_empty() { "equal" } else { "NOT equal" };
        say!(
            "queues: {dense}, {equal} to what was acknowledged; {} items read in {:.1} s",
            number(queues.items),
            self.read_s
        );
        let faults = &queues.faults;
        say!(
            "lost {}, duplicated {}, out of order {}",
            number(faults.lost),
            number(faults.duplicated + self.shared_sequences),
            number(faults.out_of_order)
        );
        if faults.unexpected + faults.altered + faults.gaps > 0 {
            say!(
                "unexpected {}, altered {}, gaps {}",
                number(faults.unexpected),
                number(faults.altered),
                number(faults.gaps)
            );
        }
        for example in &faults.examples {
            note!("  {example}");
        }
    }
}

/// A percentile of sorted microsecond values, in milliseconds; 0 if there are none.
pub(crate) fn percentile_ms(ascending_us: &[u32], percent: usize) -> f64 {
    let index = (ascending_us.len() * percent / 100).min(ascending_us.len().saturating_sub(1));
    ascending_us.get(index).map_or(0.0, |value| f64::from(*value) / 1_000.0)
}

#[cfg(test)]
mod tests {
    use super::super::check::Faults;
    use super::*;

    fn report() -> Report {
        let nodes = ConvergedState { nodes: 3, applied: 9, digest: Some("aa".into()) };
        Report {
            days: 1,
            users: 1,
            messages: 1,
            references: 1,
            played: None,
            nodes,
            shared_sequences: 0,
            queues: QueueStats::default(),
            read_s: 0.1,
            ok: true,
        }
    }

    #[test]
    fn anything_wrong_makes_the_whole_wrong() {
        assert!(report().is_consistent());
        let wrong = |change: fn(&mut Report)| {
            let mut report = report();
            change(&mut report);
            !report.is_consistent()
        };
        assert!(wrong(|report| report.nodes.digest = None));
        assert!(wrong(|report| report.shared_sequences = 1));
        assert!(wrong(|report| report.queues.faults.lost = 1));
        assert!(wrong(|report| report.queues.faults.duplicated = 1));
        assert!(wrong(|report| report.queues.faults.out_of_order = 1));
        assert!(wrong(|report| report.queues.faults.unexpected = 1));
        assert!(wrong(|report| report.queues.faults.altered = 1));
        assert!(wrong(|report| report.queues.faults = Faults { gaps: 1, ..Faults::default() }));
    }

    #[test]
    fn percentiles_come_from_the_sorted_values() {
        let values: Vec<u32> = (1..=100).map(|value| value * 1_000).collect();
        assert_eq!(percentile_ms(&values, 50), 51.0);
        assert_eq!(percentile_ms(&values, 99), 100.0);
        assert_eq!(percentile_ms(&[], 50), 0.0);
    }
}
