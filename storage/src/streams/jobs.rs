//! The leader's scans that maintain large conversations: subscribing members to the shared event stream (*conversion*),
//! deleting such a conversation in steps, and removing old events.

use super::keys;
use super::limits::MEMBERS_PER_STEP;
use super::model::{Stage, StreamRecord};
use crate::command::Command;
use crate::limits::MAX_TRIMS;
use crate::model::ConversationId;
use crate::planted::Bug;
use crate::retention::TRIM_STEP_USERS;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, members, planted, store};

/// The progress of a scan of large conversations.
#[derive(Debug, Default)]
pub struct StreamSearch {
    /// The resume key: after the last scanned conversation's members.
    after: Vec<u8>,
    ended: bool,
}

impl StreamSearch {
    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

/// Whether a stream's oldest block is a full one to which no queue refers.
pub(super) fn has_unused_block(
    store: &impl Lookup,
    id: &ConversationId,
    record: &StreamRecord,
) -> Result<bool, Fault> {
    let forgets_former = planted::is(Bug::FloorIgnoresFormerMembers) && record.subscribers == 0;
    Ok(record.floor < record.open_block()
        && (forgets_former || store.metadata_at(&keys::block_holders(id, record.floor))?.is_none()))
}

/// Whether nothing is left of a stream but its record, to which no queue refers.
pub(super) fn is_unused(record: &StreamRecord) -> bool {
    let is_held = record.holders > 0 && !planted::is(Bug::FloorIgnoresFormerMembers);
    record.stage == Stage::Deleted && record.floor == record.open_block() && !is_held
}

impl View<'_> {
    /// The next steps of the conversions and deletions that are under way; nothing if there are none.
    pub fn stream_steps(&self) -> Vec<Command> {
        let members = MEMBERS_PER_STEP;
        self.in_hot(|hot| {
            let steps = hot.streams.all.iter().filter_map(|(id, stream)| {
                let conversation = id.clone();
                match stream.record.stage {
                    Stage::Converting(_) => Some(Command::Convert { conversation, members }),
                    Stage::RemovingMembers(_) | Stage::RemovingMetadata(_) => {
                        Some(Command::ClearDeleted { conversation, members })
                    }
                    Stage::Converted | Stage::Deleted => None,
                }
            });
            steps.take(MAX_TRIMS).collect()
        })
    }

    /// Looks at the next large conversations; returns the commands that give a stream to those from before an upgrade.
    /// The last step also finds the streams with events that no queue needs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn stream_upkeep(&self, search: &mut StreamSearch) -> Result<Vec<Command>, Fault> {
        let mut found = Vec::new();
        // Only a large conversation has a record for each member: one of these names it.
        let (all_members, _) = members::keys::members_of_all();
        for _ in 0..TRIM_STEP_USERS {
            let Some((key, _)) = self.metadata_after(all_members.clone(), &search.after, 1)?.pop()
            else {
                search.ended = true;
                found.extend(self.unused_events()?);
                break;
            };
            let conversation: ConversationId = store::keys::Parts::of_metadata(&key)?.id()?;
            // No id has this byte.
            search.after = [members::keys::members_of(&conversation), vec![u8::MAX]].concat();
            if !self.has_stream(&conversation)
                && self.member_set(&conversation)?.len() > self.thresholds().stream_members
            {
                found.push(Command::Convert { conversation, members: MEMBERS_PER_STEP });
            }
        }
        Ok(found)
    }

    fn unused_events(&self) -> Result<Vec<Command>, Fault> {
        let all: Vec<(ConversationId, StreamRecord)> = self.in_hot(|hot| {
            hot.streams.all.iter().map(|(id, stream)| (id.clone(), stream.record.clone())).collect()
        });
        let mut found = Vec::new();
        for (conversation, record) in all {
            if is_unused(&record) || has_unused_block(self, &conversation, &record)? {
                found.push(Command::TrimStream { conversation });
            }
        }
        Ok(found)
    }
}
