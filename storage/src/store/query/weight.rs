//! What a command will cost, told before it is proposed.
//!
//! An entry is applied as a whole, between two checkpoints, so what it appends is in memory at
//! once. Whoever gathers commands into entries keeps that small by asking here; nothing but memory
//! depends on the answer, which is of this moment.

use super::View;
use crate::Fault;
use crate::command::{Command, Reach, Target};
use crate::feed::Answer;
use crate::limits::{MAX_FAN_OUT, MAX_MEMBERS_TOLD_OF_CHANGES};
use crate::store::streams::read::Streamed as _;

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
            Reach::Members(conversation) => self.written_count(conversation)?,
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

    fn recipients<'a>(&self, answers: impl Iterator<Item = &'a Answer>) -> Result<usize, Fault> {
        let counts = answers.map(|answer| match &answer.target {
            Target::User(_) => Ok(2),
            Target::Conversation(conversation) | Target::Announcement(conversation) => {
                self.written_count(conversation)
            }
        });
        counts.sum()
    }
}
