//! Releasing and trimming before [`EVICTION`](crate::version::EVICTION).

use crate::command::Command;
use crate::planted::Bug;
use crate::retention::RELEASED_PER_COMMAND;
use crate::retention::due::{DeletionPolicy, Reasons};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, planted};

impl View<'_> {
    /// Cuts a [`Command::Release`] or [`Command::Trim`] down to what is due at `now_ms`. These do not check their reason
    /// when they are applied, so the leader does just before it proposes one. Other commands stay as they are.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn rechecked(&self, command: Command, now_ms: u64) -> Result<Command, Fault> {
        let state = self.state();
        let due = DeletionPolicy::new(self, &state, Reasons::Settings, now_ms)?;
        Ok(match command {
            Command::Release { conversation, to } if !planted::is(Bug::StaleRelease) => {
                let to = match Lookup::conversation(self, &conversation)? {
                    Some(record) => {
                        let last = to.min(record.head() + (RELEASED_PER_COMMAND - 1));
                        due.messages_to(&conversation, &record, last, None)?
                    }
                    None => 0,
                };
                Command::Release { conversation, to }
            }
            Command::Trim { user, head } => {
                let head = due.queue_head(&user, head)?;
                Command::Trim { user, head }
            }
            other => other,
        })
    }
}
