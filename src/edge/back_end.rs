//! The way of a back end's command to the log: through the filter, if that is set for back ends, and the node's
//! command budget.

use roost_cluster::{Committed, SubmitError};
use roost_protocol::{ErrorBody, OkBody};
use roost_storage::command::{Actor, Command, Condition, Rejection};
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::bounds::budget::Ticket;
use super::filter::{self, By};
use super::settings::active;
use super::{Context, commands, policies};

impl Context {
    /// Submits a command within the node's budget. Its references count towards the share of the user in whose name
    /// it is; all commands in nobody's name have one share together.
    pub(crate) async fn submit(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed, SubmitError> {
        let ticket = self.ticket(&acting_user(&command).unwrap_or_else(UserId::feed), &command)?;
        let result = self.propose(command, deadline).await;
        ticket.done(Instant::now());
        result
    }

    /// A place in the node's budget for a command in this user's name.
    pub(crate) fn ticket(&self, user: &UserId, command: &Command) -> Result<Ticket, SubmitError> {
        self.budget.take(user, command, self.cluster.references(command), Instant::now())
    }
}

fn acting_user(command: &Command) -> Option<UserId> {
    match command.unguarded() {
        Command::Send { sender: user, .. }
        | Command::CreateConversation { owner: user, .. }
        | Command::Post { user, .. }
        | Command::Revise { user, .. }
        | Command::React { user, .. }
        | Command::Read { user, .. }
        | Command::ReadPrivately { user, .. }
        | Command::Leave { user, .. }
        | Command::Relate { user, .. }
        | Command::Wish { user, .. }
        | Command::NotifyOfMentions { user, .. }
        | Command::AddMembers { actor: Actor::User(user), .. }
        | Command::RemoveMembers { actor: Actor::User(user), .. }
        | Command::Describe { actor: Actor::User(user), .. }
        | Command::SetRole { actor: Actor::User(user), .. }
        | Command::Restrain { actor: Actor::User(user), .. }
        | Command::Pin { actor: Actor::User(user), .. }
        | Command::Retain { actor: Actor::User(user), .. } => Some(user.clone()),
        _ => None,
    }
}

/// Carries out a command under the settings in force: the filter may want to see it, and a read mark may be private.
pub(crate) async fn carry_out(
    context: &Context,
    mut command: Command,
    deadline: Instant,
) -> Result<OkBody, ErrorBody> {
    if filter::is_content(&command) || matches!(command, Command::Read { .. }) {
        let known = context.settings.get();
        if let Some(version) = known.version
            && filter::concerned(&known, &command, By::BackEnd).is_none()
        {
            let checked = policies::adapt(context, &known.policies, command.clone());
            match context.submit(checked.only_if(Condition::Settings(version)), deadline).await {
                Err(SubmitError::Rejected(Rejection::Changed)) => {}
                result => return commands::answer(result),
            }
        }
        let fresh = active::fresh_for(context, &command, deadline).await?;
        if let Some(settings) = filter::concerned(&fresh, &command, By::BackEnd) {
            command = filter::ask(context, settings, command).await?;
        }
        command = policies::adapt(context, &fresh.policies, command);
    }
    commands::answer(context.submit(command, deadline).await)
}
