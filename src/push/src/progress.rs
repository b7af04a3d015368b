//! A sender's replicated progress, from which the next leader resumes.
//!
//! The stored position stays before the oldest unfinished notification, so none is lost. That alone would repeat
//! everything sent since, up to an hour's worth if one device fails. So a metadata record has the read position and the
//! few unfinished notifications. If they do not fit, it records an earlier read position.

use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::model::UserId;
use serde::{Deserialize, Serialize};

use super::queue::{Queue, Subject};
use crate::needs::notifications::grace::Grace;
use crate::needs::notifications::scan::ScanPosition;

/// Bytes of the record reserved for its two positions.
const POSITIONS_BYTES: usize = 512;

/// A sender's progress, stored as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Progress {
    /// The scan position for small conversations.
    pub(super) small: ScanPosition,
    /// The scan position for large conversations, which are read separately so that they delay no others.
    pub(super) large: ScanPosition,
    /// The events and users before these positions whose notifications are unfinished.
    pub(super) unfinished: Vec<(u64, UserId)>,
}

impl Progress {
    /// The progress at which exactly the events up to `position` are complete.
    pub(super) fn after(position: u64) -> Self {
        let next = ScanPosition::at(position + 1);
        Self { small: next.clone(), large: next, unfinished: Vec::new() }
    }

    /// For a sender that has read up to these positions, and has these notifications left.
    pub(super) fn of(
        (small, large): (ScanPosition, ScanPosition),
        queue: &Queue,
        grace: &Grace,
    ) -> Self {
        let queued = queue.jobs().filter_map(|((user, _), job)| match &job.subject {
            Subject::Message(origin) => Some((user, origin)),
            Subject::Badge(_) => None,
        });
        let jobs = queued.chain(grace.held()).map(|(user, it)| (&it.position, user, it.is_large));
        let mut jobs: Vec<_> = jobs.collect();
        jobs.sort_unstable();
        jobs.dedup();
        let (mut progress, mut bytes) =
            (Self { small, large, unfinished: Vec::new() }, POSITIONS_BYTES * 2);
        for (position, user, is_large) in jobs {
            if bytes <= MAX_METADATA_BYTES {
                bytes += serde_json::json!([position.seq, user]).to_string().len() + 1;
            }
            let lane = if is_large { &mut progress.large } else { &mut progress.small };
            if bytes <= MAX_METADATA_BYTES {
                progress.unfinished.push((position.seq, user.clone()));
            } else if *position < *lane {
                *lane = position.clone();
            }
        }
        progress
    }

    /// The last event up to which all is done.
    pub(super) fn position(&self) -> u64 {
        let unfinished = self.unfinished.iter().map(|(seq, _)| *seq);
        unfinished.fold(self.small.seq.min(self.large.seq), u64::min).saturating_sub(1)
    }

    /// Drops the work that the stored `position` has already passed.
    pub(super) fn since(mut self, position: u64) -> Self {
        self.unfinished.retain(|(seq, _)| *seq > position);
        let min = ScanPosition::at(position + 1);
        Self { small: self.small.max(min.clone()), large: self.large.max(min), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::super::queue::Job;
    use super::*;
    use crate::needs::notifications::scan::Origin;

    #[test]
    fn every_unfinished_notification_is_named_or_read_again() {
        let user =
            |n: u64| UserId::new(format!("{n:\u{1}>width$}", width = n as usize % 65)).unwrap();
        for count in [0, 1, 30, 3_000] {
            let mut queue = Queue::default();
            for n in 0..count {
                let position =
                    ScanPosition { seq: 10 + n / 7, after: (n % 2 == 0).then(|| user(64)) };
                let subject = Subject::Message(Origin { position, is_large: n % 3 == 0 });
                queue.push(
                    (user(n), "d".parse().unwrap()),
                    Job { conversation: "g".parse().unwrap(), at_ms: 0, subject },
                );
            }
            let progress = Progress::of(
                (ScanPosition::at(900), ScanPosition::at(800)),
                &queue,
                &Grace::default(),
            );
            assert!(serde_json::to_vec(&progress).unwrap().len() <= MAX_METADATA_BYTES);
            assert_eq!(progress.position(), if count == 0 { 799 } else { 9 });
            assert_eq!(progress.small.seq == 900, count < 3_000);
            for ((user, _), job) in queue.jobs() {
                let Subject::Message(Origin { position, is_large }) = &job.subject else {
                    unreachable!()
                };
                let lane = if *is_large { &progress.large } else { &progress.small };
                assert!(
                    position >= lane || progress.unfinished.contains(&(position.seq, user.clone()))
                );
            }
        }
    }

    #[test]
    fn a_held_notification_is_unfinished() {
        let (mut grace, ann) = (Grace::default(), UserId::new("ann").unwrap());
        grace.hold(ann.clone(), Origin { position: ScanPosition::at(7), is_large: false }, 5_000);
        let read = (ScanPosition::at(9), ScanPosition::at(9));
        let progress = Progress::of(read, &Queue::default(), &grace);
        assert_eq!((progress.position(), progress.unfinished), (6, vec![(7, ann)]));
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let record = r#"{"small":{"seq":9,"after":null},"large":{"seq":5,"after":"bob"},"unfinished":[[3,"ann"]]}"#;
        let progress: Progress = serde_json::from_str(record).unwrap();
        assert_eq!(serde_json::to_string(&progress).unwrap(), record);
        assert_eq!((progress.position(), progress.since(8)), (2, Progress::after(8)));
    }
}
