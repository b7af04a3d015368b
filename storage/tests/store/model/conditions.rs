//! The model's conditional commands.

use roost_storage::command::{Command, Condition, Outcome, Rejection};
use roost_storage::limits::MAX_MEMBERS_PER_COMMAND;

use super::{Model, not_yet, too_large};

impl Model {
    pub(super) fn only_if(&mut self, condition: Condition, command: Command) -> Outcome {
        let version = self.notes.settings_version.ok_or_else(not_yet)?;
        let holds = match condition {
            Condition::Settings(expected) => expected == version,
            Condition::Note { about, value } => self.notes().get(&about) == value.as_ref(),
            Condition::Webhook { id, settings } => {
                self.feed.webhooks.get(&id).map(|hook| &hook.settings) == settings.as_deref()
            }
            Condition::Feed(kept) => kept == self.feed.kept,
            Condition::Grounds { .. } if !self.checks_all_rights => return Err(not_yet()),
            Condition::Grounds { grounds, .. } if grounds.len() > MAX_MEMBERS_PER_COMMAND => {
                return Err(too_large());
            }
            Condition::Grounds { user, grounds } => {
                grounds.iter().all(|ground| self.holds(&user, ground))
            }
        };
        if holds { self.command(command) } else { Err(Rejection::Changed) }
    }
}
