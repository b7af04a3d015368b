//! Revalidates deletions of old messages and queue items, for state machine versions before
//! [`EVICTION`](crate::version::EVICTION).

use crate::command::Command;
use crate::planted::Bug;
use crate::retention::RELEASED_PER_COMMAND;
use crate::retention::policy::{DeletionPolicy, Reasons};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, planted};

impl View<'_> {
    /// Limits a [`Command::Release`] or [`Command::Trim`] to what retention allows at `now_ms`. `apply` runs these
    /// unconditionally, so the leader checks just before proposing. Other commands are unchanged.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn rechecked(&self, command: Command, now_ms: u64) -> Result<Command, Fault> {
        let state = self.state();
        let policy = DeletionPolicy::new(self, &state, Reasons::Settings, now_ms)?;
        Ok(match command {
            Command::Release { conversation, to } if !planted::is(Bug::StaleRelease) => {
                let to = match Lookup::conversation(self, &conversation)? {
                    Some(record) => {
                        let last = to.min(record.head() + (RELEASED_PER_COMMAND - 1));
                        policy.messages_to(&conversation, &record, last, None)?
                    }
                    None => 0,
                };
                Command::Release { conversation, to }
            }
            Command::Trim { user, head } => {
                let head = policy.queue_head(&user, head)?;
                Command::Trim { user, head }
            }
            other => other,
        })
    }
}
