//! Admits commands: to their sender's [share](super::shares), and to the node's [budget](super::budget).

use roost_cluster::SubmitError;
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::budget::Permit;
use super::shares::{self, Charge, Requester, Sender};
use super::submit::Failure;
use crate::Service;

impl Service {
    /// A command's cost against its sender's share.
    pub fn cost(&self, command: &Command) -> usize {
        shares::cost(command.encoded_len(), self.cluster.fan_out(command))
    }

    /// Waits for the share of the [`Requester`] of a command that is no operation of the protocol.
    pub(super) async fn await_own_share(&self, command: &Command) -> Result<Vec<Charge>, Failure> {
        let Some(Requester::User(user)) = Requester::current() else {
            return Ok(self.await_share(&UserId::feed(), command).await?.into());
        };
        let (cost, deadline) = (self.cost(command), self.share_deadline());
        Ok(vec![self.budget.shares.wait(Sender::User(user), cost, deadline).await?])
    }

    /// Whether a user's connections may start more writes.
    pub fn is_within_share(&self, user: &UserId) -> bool {
        !self.budget.shares.is_exhausted(&Sender::User(user.clone()))
    }

    /// How long an HTTP request may wait for its share. Its command's [deadline](Self::deadline) starts afterwards.
    pub fn share_deadline(&self) -> Instant {
        Instant::now() + self.options.request_timeout / 2
    }

    /// Waits for the user's share, and then for the share of all backends. The latter is twice as large, so that a flood
    /// on behalf of one user leaves capacity for the others.
    pub(super) async fn await_share(
        &self,
        user: &UserId,
        command: &Command,
    ) -> Result<[Charge; 2], Failure> {
        let (shares, cost) = (&self.budget.shares, self.cost(command));
        let deadline = self.share_deadline();
        let own = shares.wait(Sender::OnBehalfOf(user.clone()), cost, deadline).await?;
        Ok([own, shares.wait(Sender::Backend, cost / 2, deadline).await?])
    }

    /// Reserves capacity for a command in the node's budget.
    pub(super) fn permit(
        &self,
        user: &UserId,
        command: &Command,
        now: Instant,
    ) -> Result<Permit, SubmitError> {
        let references = self.cluster.references(command);
        self.budget.take(user, command, references, now).inspect_err(|_| {
            if planted::is(Bug::RefusedYetDone) {
                drop(self.cluster.submit(command.clone(), now + self.options.request_timeout));
            }
        })
    }
}
