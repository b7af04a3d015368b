//! The model's conditional commands.

use roost_storage::command::{Command, Condition, Outcome, Rejection};

use super::{Model, not_yet};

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
        };
        if holds { self.command(command) } else { Err(Rejection::Changed) }
    }
}
