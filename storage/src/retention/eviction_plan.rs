//! Planning an [eviction](crate::retention::eviction) round: how far the cutoff must go to free a number of bytes on disk.

use std::collections::BTreeMap;

use super::eviction::Eviction;
use super::keys::eviction;
use super::limits::EXPIRY_STEP_SEGMENTS;
use super::model::Oldest;
use crate::files::model::Delivered;
use crate::files::query::FileLookup as _;
use crate::files::{FILES_PER_STEP, FileId, FileRecord, Keeping};
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata;
use crate::store::{MetadataKey, View, lookup, records};
use crate::{Fault, files, store};

/// Maximum time buckets of a survey. With more, they become twice as wide.
const MAX_BUCKETS: usize = 16_384;

/// Reads the settings and the state of eviction, for handlers and queries.
pub(crate) trait Evictions: Metadata {
    fn oldest(&self) -> Result<Oldest, Fault> {
        let record = self.metadata_at(&store::keys::metadata(&MetadataKey::Oldest))?;
        Ok(record.map(|record| Oldest::read(&record)).unwrap_or_default())
    }

    fn eviction(&self) -> Result<Eviction, Fault> {
        self.decoded_or_default("the state of eviction", &eviction())
    }

    /// The newest send time that the running round covers, where the newest stamp is `stamped_ms`.
    fn evicted_to_ms(&self, stamped_ms: u64, now_ms: u64) -> Result<Option<u64>, Fault> {
        match self.oldest()?.is_enabled {
            true => Ok(self.eviction()?.covers_to_ms(stamped_ms, now_ms)),
            false => Ok(None),
        }
    }
}

impl<L: Lookup> Evictions for L {}

/// The deletions planned for one round.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EvictionPlan {
    /// Its cutoff, in milliseconds since the Unix epoch.
    pub before_ms: u64,
    /// The messages that were sent before.
    pub messages: u64,
    /// About how many bytes they take on disk.
    pub bytes: u64,
}

/// Adds up the disk space of the oldest checkpointed messages, their queue items and their files, by their send time.
#[derive(Debug, Default)]
pub struct EvictionSurvey {
    /// Newer messages are left out once older ones take this many bytes.
    target_bytes: u64,
    /// The newest send time that still counts.
    newest_ms: u64,
    /// The bytes of the queues seen so far. They are read first, and shared evenly among all messages.
    queue_bytes: u64,
    has_read_queues: bool,
    has_read_messages: bool,
    /// The key at which to resume.
    next: Option<Vec<u8>>,
    /// The current conversation and its highest timestamp so far, since only a prefix of its messages can be evicted.
    current: Option<(ConversationId, u64)>,
    /// Messages and bytes, by send time shifted right by `shift`.
    buckets: BTreeMap<u64, (u64, u64)>,
    shift: u32,
    bytes: u64,
    ended: bool,
}

impl EvictionSurvey {
    /// Looks for up to `target_bytes` bytes among the messages that were sent at or before `newest_ms`.
    pub fn new(target_bytes: u64, newest_ms: u64) -> Self {
        Self { target_bytes, newest_ms, ..Self::default() }
    }

    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    /// The smallest plan that frees `bytes`; `None` if the evictable messages are too small.
    pub fn plan(&self, bytes: u64) -> Option<EvictionPlan> {
        let mut plan = EvictionPlan::default();
        self.buckets.iter().find_map(|(bucket, (messages, bucket_bytes))| {
            plan.before_ms = self.bucket_end_ms(*bucket).saturating_add(1);
            plan.messages += messages;
            plan.bytes += bucket_bytes;
            (plan.bytes >= bytes).then_some(plan)
        })
    }

    /// The newest time that counts in a bucket.
    fn bucket_end_ms(&self, bucket: u64) -> u64 {
        (bucket << self.shift | ((1 << self.shift) - 1)).min(self.newest_ms)
    }

    fn add(&mut self, at_ms: u64, bytes: u64) {
        let bucket = self.buckets.entry(at_ms >> self.shift).or_default();
        *bucket = (bucket.0 + 1, bucket.1 + bytes);
        self.bytes += bytes;
        while let Some((&last, &(_, bucket_bytes))) = self.buckets.last_key_value()
            && self.bytes >= self.target_bytes
        {
            if self.bytes - bucket_bytes < self.target_bytes {
                self.newest_ms = self.bucket_end_ms(last);
                break;
            }
            self.buckets.pop_last();
            self.bytes -= bucket_bytes;
        }
        while self.buckets.len() > MAX_BUCKETS {
            self.shift += 1;
            for (narrow, (messages, bucket_bytes)) in std::mem::take(&mut self.buckets) {
                let wide = self.buckets.entry(narrow >> 1).or_default();
                *wide = (wide.0 + messages, wide.1 + bucket_bytes);
            }
        }
    }
}

impl View<'_> {
    /// Whether eviction is enabled, and how far it has gone.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn oldest(&self) -> Result<Oldest, Fault> {
        Evictions::oldest(self)
    }

    /// The eviction state.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn eviction(&self) -> Result<Eviction, Fault> {
        Evictions::eviction(self)
    }

    /// A message's share of the space that its files take.
    fn attachment_bytes(&self, message: &Message) -> Result<u64, Fault> {
        message.files().iter().map(|file| self.bytes_per_holder(file.id)).sum()
    }

    /// One holder's share of a file's length.
    fn bytes_per_holder(&self, id: FileId) -> Result<u64, Fault> {
        Ok(match self.any_file(id)? {
            Some(FileRecord { keeping: Keeping::Held(holders), received, .. })
                if !self.leaves_disk(id)? =>
            {
                received / holders
            }
            _ => 0,
        })
    }

    /// Adds the files of the next delivered messages to a survey.
    fn survey_delivered(&self, survey: &mut EvictionSurvey) -> Result<(), Fault> {
        let after = survey.next.take().unwrap_or_default();
        let entries = self.metadata_after(files::keys::all_delivered(), &after, FILES_PER_STEP)?;
        survey.ended = entries.len() < FILES_PER_STEP;
        for (key, record) in entries {
            let Delivered { files, at_ms, .. } = files::query::decode(&record)?;
            if at_ms <= survey.newest_ms {
                survey.add(
                    at_ms,
                    files.into_iter().map(|id| self.bytes_per_holder(id)).sum::<Result<_, _>>()?,
                );
            }
            survey.next = Some(key);
        }
        Ok(())
    }

    /// Adds the next stored segments to a survey.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn survey(&self, survey: &mut EvictionSurvey) -> Result<(), Fault> {
        if survey.has_read_messages {
            return self.survey_delivered(survey);
        }
        let table = if survey.has_read_queues {
            store::keys::Table::Messages
        } else {
            store::keys::Table::Queue
        };
        let (first, end) = store::keys::table(table);
        let start = survey.next.take().unwrap_or(first);
        let mut segments = self.cold().scan(&start, &end, EXPIRY_STEP_SEGMENTS)?;
        let is_last = segments.len() < EXPIRY_STEP_SEGMENTS;
        if !survey.has_read_queues {
            for (key, value) in &segments {
                if !store::keys::Parts::of(key)?.id::<UserId>()?.is_feed() {
                    survey.queue_bytes += (key.len() + self.cold().stored_bytes(value)) as u64;
                }
            }
            survey.has_read_queues = is_last;
            survey.next =
                segments.pop().filter(|_| !is_last).map(|(key, _)| store::keys::after(key));
            return Ok(());
        }
        let queue_bytes_per_message =
            survey.queue_bytes / self.in_hot(|hot| hot.state.counts.messages).max(1);
        for (key, value) in segments {
            let mut parts = store::keys::Parts::of(&key)?;
            let id: ConversationId = parts.id()?;
            let first = parts.last_number()?;
            let current = survey.current.take().filter(|(current, _)| *current == id);
            let mut at_ms = current.map_or(0, |(_, at_ms)| at_ms);
            if at_ms <= survey.newest_ms {
                let mut messages = records::messages(first, &value)?;
                lookup::overlay(self.cold(), &id, first, &mut messages)?;
                let record = Lookup::conversation(self, &id)?;
                let gone_to = record.map_or(u64::MAX, |record| record.gone_to());
                let stored = key.len() + self.cold().stored_bytes(&value);
                let share = stored.div_ceil(messages.len());
                for message in messages.iter().filter(|message| message.seq > gone_to) {
                    at_ms = at_ms.max(message.at_ms);
                    if at_ms > survey.newest_ms {
                        break;
                    }
                    // A changed message's content is stored beside its segment.
                    let revision_bytes = match message.has_changed() {
                        true => self.cold().stored_bytes(&crate::codec::encode(message)),
                        false => 0,
                    };
                    survey.add(
                        at_ms,
                        (share + revision_bytes) as u64
                            + queue_bytes_per_message
                            + self.attachment_bytes(message)?,
                    );
                }
            }
            let is_done = at_ms > survey.newest_ms;
            survey.next = Some(store::keys::after(if is_done {
                store::keys::messages(&id, u64::MAX)
            } else {
                key
            }));
            survey.current = Some((id, at_ms));
        }
        if is_last {
            (survey.has_read_messages, survey.next) = (true, None);
            self.survey_delivered(survey)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_plan_takes_the_oldest_bytes_in_whatever_order_they_are_found() {
        let mut survey = EvictionSurvey::new(500_000, u64::MAX);
        for at_ms in (0..100_000).map(|n| n * 7_919 % 100_000) {
            if at_ms <= survey.newest_ms {
                survey.add(at_ms, 10);
            }
        }
        assert!(survey.buckets.len() <= MAX_BUCKETS);
        let plan = survey.plan(500_000).unwrap();
        assert!((50_000..50_020).contains(&plan.before_ms), "{plan:?}");
        assert_eq!((plan.messages, plan.bytes), (plan.before_ms, plan.before_ms * 10));
        assert!((100..120).contains(&survey.plan(1_000).unwrap().before_ms));
        assert_eq!(survey.plan(600_000), None);
    }
}
