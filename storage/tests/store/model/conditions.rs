//! Reference model: the preconditions of compare-and-set commands. `Metadata` compares a metadata record, and `Grounds`
//! rechecks the facts on which a policy allowed a command.

use roost_storage::command::{Command, Condition, Ground, Outcome, Rejection};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;

use super::{Model, too_large, unsupported_version};

impl Model {
    pub(super) fn only_if(&mut self, condition: Condition, command: Command) -> Outcome {
        if !self.is_condition_met(condition)? {
            return Err(Rejection::Changed);
        }
        match command {
            Command::If { .. } if !self.threads.supports_expiry_index => Err(unsupported_version()),
            Command::If { condition, then } => match self.is_condition_met(condition)? {
                true => self.command(then.into_command()),
                false => Err(Rejection::Forbidden(String::new())),
            },
            command => self.command(command),
        }
    }

    fn is_condition_met(&self, condition: Condition) -> Result<bool, Rejection> {
        let version = self.metadata.settings_version.ok_or_else(unsupported_version)?;
        let holds = match condition {
            Condition::Settings(expected) => expected == version,
            Condition::Metadata { about, value } => self.metadata().get(&about) == value.as_ref(),
            Condition::Webhook { id, settings } => {
                self.feed.webhooks.get(&id).map(|hook| &hook.settings) == settings.as_deref()
            }
            Condition::Feed(retention) => retention == self.feed.retention,
            Condition::Grounds { .. } if !self.has_v7_permissions => {
                return Err(unsupported_version());
            }
            Condition::Grounds { grounds, .. }
                if !self.corrections.checks_removals
                    && grounds.iter().any(|it| matches!(it, Ground::Registered(..))) =>
            {
                return Err(unsupported_version());
            }
            Condition::Grounds { grounds, .. }
                if !self.access_state.has_admins
                    && grounds.iter().any(|it| matches!(it, Ground::Unchanged { .. })) =>
            {
                return Err(unsupported_version());
            }
            Condition::Grounds { grounds, .. } if grounds.len() > MAX_MEMBERS_PER_COMMAND => {
                return Err(too_large());
            }
            Condition::Grounds { user, grounds } => {
                grounds.iter().all(|ground| self.is_ground_met(&user, ground))
            }
        };
        Ok(holds)
    }
}
