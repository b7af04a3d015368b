//! File garbage collection: the leader's scan for unreferenced files, and for expired attachments of *delivered
//! messages* (those deleted once all devices had them). The scan returns commands to propose.

use super::backups::Holds;
use super::limits::FILES_PER_STEP;
use super::model::Delivered;
use super::query::decode;
use super::{FileCommand, gc_index, keys, protection};
use crate::catalogue::Kind;
use crate::command::Command;
use crate::model::ConversationId;
use crate::retention::EXPIRED_KEPT_MS;
use crate::retention::eviction_plan::Evictions as _;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, store};

/// Maximum index entries that one scan reads from each index.
const MAX_ENTRIES_PER_SCAN: usize = 4 * FILES_PER_STEP;
/// Every nth scan reads the indexes from the start, to find entries that a clock change put there.
const FULL_SCAN_INTERVAL: u32 = 60;

/// The progress of one scan.
#[derive(Debug, Default)]
pub struct FileSearch {
    /// The last key scanned.
    after: Vec<u8>,
    has_seen_delivered: bool,
    ended: bool,
    empty_ranges: EmptyRanges,
}

/// Ranges that earlier scans found empty. Scanning them again would step over every tombstone.
#[derive(Debug, Default)]
struct EmptyRanges {
    searches: u32,
    to_index: u64,
    to_ms: u64,
    /// The backup holds as of the last scan that found no deleted file to erase.
    holds: Option<Holds>,
}

impl FileSearch {
    /// Starts the next scan.
    #[must_use]
    pub fn again(self) -> Self {
        let searches = (self.empty_ranges.searches + 1) % FULL_SCAN_INTERVAL;
        let empty_ranges = if searches == 0 {
            EmptyRanges::default()
        } else {
            EmptyRanges { searches, ..self.empty_ranges }
        };
        Self { empty_ranges, ..Self::default() }
    }

    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

/// Whether a delivered message no longer holds its files: its time is up, it is evicted, or its conversation was deleted.
pub(super) fn has_ended(
    store: &impl Lookup,
    (id, seq): (&ConversationId, u64),
    delivered: &Delivered,
    (now_ms, evicted_to_ms): (u64, Option<u64>),
) -> Result<bool, Fault> {
    Ok(delivered.until_ms.saturating_add(EXPIRED_KEPT_MS) <= now_ms
        || Some(delivered.at_ms) <= evicted_to_ms
        || store.conversation(id)?.is_some_and(|record| seq <= record.deleted_to()))
}

impl View<'_> {
    /// The next commands that delete what is due at `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unheld_files(
        &self,
        search: &mut FileSearch,
        now_ms: u64,
    ) -> Result<Vec<Command>, Fault> {
        let (state, mut commands) = (self.state(), Vec::new());
        let times = (now_ms, self.evicted_to_ms(state.now_ms, now_ms)?);
        // Eviction selects by send time, which is not indexed.
        if !search.has_seen_delivered && times.1.is_some() {
            let entries =
                self.metadata_after(keys::all_delivered(), &search.after, FILES_PER_STEP)?;
            search.has_seen_delivered = entries.len() < FILES_PER_STEP;
            let mut messages = Vec::new();
            for (key, value) in entries {
                let (id, seq) = keys::delivered_message(&key)?;
                if has_ended(self, (&id, seq), &decode(&value)?, times)? {
                    messages.push((id, seq));
                }
                search.after = key;
            }
            commands.extend((!messages.is_empty()).then_some(Command::EndDelivered { messages }));
            if !search.has_seen_delivered {
                return Ok(commands);
            }
            search.after.clear();
        }
        commands.extend(self.due_files(&mut search.empty_ranges, now_ms)?);
        search.ended = true;
        Ok(commands)
    }

    /// Reads only what the indexes list as due.
    fn due_files(
        &self,
        empty_ranges: &mut EmptyRanges,
        now_ms: u64,
    ) -> Result<Vec<Command>, Fault> {
        let applied = self.state().applied.map_or(0, |last| last.index);
        let scan_index = |kind, from: u64, to: u64| {
            let (start, end) = (
                keys::index_entry(kind, from.min(to), &[]),
                keys::index_entry(kind, to.saturating_add(1), &[]),
            );
            let entries = self.metadata_before(&start, end, MAX_ENTRIES_PER_SCAN)?;
            Ok::<_, Fault>(entries.into_iter().map(move |(key, _)| key[start.len()..].to_vec()))
        };
        let files = scan_index(Kind::EndedFile, empty_ranges.to_index, u64::MAX)?
            .chain(scan_index(Kind::UnsentByTime, empty_ranges.to_ms, now_ms)?);
        let files = files.map(|id| keys::last_file(&id)).collect::<Result<Vec<_>, _>>()?;
        let messages = scan_index(Kind::DeliveredByTime, empty_ranges.to_ms, now_ms)?;
        let mut messages =
            messages.map(|key| keys::delivered_message(&key)).collect::<Result<Vec<_>, _>>()?;
        let deleted = keys::root(Kind::DeliveredInDeleted);
        for (key, _) in self.metadata_after(deleted.clone(), &[], FILES_PER_STEP)? {
            let prefix = keys::delivered_in(&store::keys::id(&key[deleted.len()..])?);
            for (key, _) in
                self.metadata_after(prefix, &[], MAX_ENTRIES_PER_SCAN - messages.len())?
            {
                messages.push(keys::delivered_message(&key)?);
            }
        }
        let mut commands = Vec::new();
        commands.extend(
            messages
                .chunks(FILES_PER_STEP)
                .map(|chunk| Command::EndDelivered { messages: chunk.to_vec() }),
        );
        commands.extend(
            files.chunks(FILES_PER_STEP).map(|chunk| Command::DropFiles { files: chunk.to_vec() }),
        );
        let migration = gc_index::migration(self)?.flatten().or(protection::migration(self)?);
        commands.extend(migration.map(|_| Command::File(FileCommand::Index)));
        if commands.is_empty() {
            (empty_ranges.to_index, empty_ranges.to_ms) = (applied, now_ms);
        }
        let holds = self.backup_holds()?;
        let has_expired = holds.values().any(|hold| hold.until_ms <= now_ms);
        if has_expired || empty_ranges.holds.as_ref() != Some(&holds) {
            let files = self.released_files(&holds)?;
            empty_ranges.holds = files.is_empty().then_some(holds);
            if has_expired || !files.is_empty() {
                commands.push(Command::File(FileCommand::ReleaseKept { files }));
            }
        }
        // A backup may begin and end between two searches, and keep what these commands delete.
        empty_ranges.holds.take_if(|_| !commands.is_empty());
        Ok(commands)
    }
}
