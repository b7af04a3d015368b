//! Cost estimates for commands before they are proposed.
//!
//! An entry is applied whole, between two checkpoints, so everything that it appends is in memory at once. Batching uses
//! these estimates to keep that small. They may go stale, which affects only memory use.

use super::View;
use crate::Fault;
use crate::bots::Answer;
use crate::command::{Command, Reach};
use crate::limits::MAX_FAN_OUT;
use crate::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use crate::messages::Target;
use crate::model::ConversationId;
use crate::retention::eviction_plan::Evictions as _;
use crate::retention::{RELEASED_PER_COMMAND, Retention, TRIM_STEP, ages};
use crate::store::lookup::Lookup;
use crate::streams::read::StreamLookup as _;

/// The work of one entry of a background job, in references trimmed.
const ENTRY_WORK: u64 = TRIM_STEP;
/// The fixed work per command.
const COMMAND_WORK: u64 = 6;

impl View<'_> {
    /// How many references a command would append to queues, about, if it were applied now. Whoever
    /// proposes closes an entry at
    /// [`TARGET_BATCH_REFERENCES`](crate::limits::TARGET_BATCH_REFERENCES), because an entry's
    /// references are in memory at once.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn fan_out(&self, command: &Command) -> Result<usize, Fault> {
        Ok(match command.reach() {
            Reach::Users(count) => count,
            Reach::Members(conversation) => self.fan_out_count(conversation)?,
            Reach::Changes(conversation, changes) => {
                let members = self.member_count(conversation)?;
                let all = (members + 1).saturating_mul(changes);
                match (members > MAX_MEMBERS_TOLD_OF_CHANGES, all > MAX_FAN_OUT) {
                    (true, _) => 2 * changes,
                    (_, true) => members + 2 * changes,
                    _ => all,
                }
            }
            Reach::Answers(answers) => self.recipients(answers.iter())?,
            Reach::FullAnswers(all) => self.recipients(all.iter().map(|full| &full.answer))?,
        })
    }

    /// Groups a background scan's commands into log entries, in order. Small deletions share an entry up to a work
    /// limit. Other commands get one each.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn pack_entries(&self, commands: Vec<Command>) -> Result<Vec<Vec<Command>>, Fault> {
        let (mut entries, mut budget) = (Vec::<Vec<Command>>::new(), 0);
        for command in commands {
            let work = (COMMAND_WORK + self.work_of(&command)?).min(ENTRY_WORK);
            match entries.last_mut().filter(|_| work <= budget) {
                Some(entry) => entry.push(command),
                None => {
                    entries.push(vec![command]);
                    budget = ENTRY_WORK;
                }
            }
            budget -= work;
        }
        Ok(entries)
    }

    /// An upper bound of a deletion's cost, in trimmed references.
    fn work_of(&self, command: &Command) -> Result<u64, Fault> {
        Ok(match command {
            Command::TrimDue { user, head } => head.saturating_sub(self.queue_bounds(user)?.head),
            Command::ReleaseDue { conversation, to } => {
                match Lookup::conversation(self, conversation)? {
                    // It reads what each member and the feed's readers have not acknowledged.
                    Some(record)
                        if matches!(record.retention, Retention::UntilDelivered { .. })
                            && !self.is_evicted(conversation, *to)? =>
                    {
                        ENTRY_WORK
                    }
                    Some(record) => {
                        (to + 1).saturating_sub(record.head()) * (ENTRY_WORK / RELEASED_PER_COMMAND)
                    }
                    None => 0,
                }
            }
            Command::FollowDefault { conversation } => self.fan_out_count(conversation)? as u64,
            Command::Expire { first, last, .. } => {
                // Even for one message, it reads a whole segment.
                (last.saturating_sub(*first) + 16) * (ENTRY_WORK / RELEASED_PER_COMMAND)
            }
            _ => ENTRY_WORK,
        })
    }

    /// Whether the running eviction round covers a message, whoever awaits it.
    fn is_evicted(&self, id: &ConversationId, seq: u64) -> Result<bool, Fault> {
        let state = self.state();
        Ok(Some(ages::send_time_bound(self, id, seq)?.at_ms)
            <= self.evicted_to_ms(state.now_ms, state.settled_ms())?)
    }

    fn recipients<'a>(&self, answers: impl Iterator<Item = &'a Answer>) -> Result<usize, Fault> {
        let counts = answers.map(|answer| match &answer.target {
            Target::User(_) => Ok(2),
            Target::Conversation(conversation) | Target::Announcement(conversation) => {
                self.fan_out_count(conversation)
            }
        });
        counts.sum()
    }
}
