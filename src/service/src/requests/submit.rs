//! The write path of every [`Caller`]: token, rate limit, policies, filter and budget.
//!
//! If this node's cached settings require no check, the write is submitted at once, conditional on their version. So is
//! a send that the cached policies and filter allow. Any other write, or one rejected as stale, is checked against fresh
//! settings and submitted once. Its conditions are that the facts on which the policy relied still hold, and that the
//! user's name was not reused. A command keeps its [turn](crate::devices::turns) in the connection's order while it may
//! need resubmitting.

mod check;

use std::sync::Arc;

use roost_api::Deleted;
use roost_cluster::{Committed, Pending, SubmitError};
use roost_protocol::ErrorBody;
use roost_protocol::current::{Request, SendMessage};
use roost_storage::command::{Command, Condition, Ground, Rejection, Reply};
use roost_storage::feed::FullAnswer;
use roost_storage::limits::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::UserId;
use roost_storage::planted::{self, Bug};
use roost_storage::version;
use tokio::time::Instant;

use self::check::Check;
use super::budget::Permit;
use super::caller::{Caller, Checks};
use super::shares::{self, Charge, Sender};
use super::table::{self, Row};
use super::write::Encoder;
use super::{access, conceal};
use crate::convert::client_id;
use crate::devices::session::DeviceSession;
use crate::devices::turns::{Slot, Turn, Turns};
use crate::errors::{submit_error, unexpected_reply};
use crate::filter::{self, Rewrite};
use crate::hub::notifier::Notifier;
use crate::messages::send::validate;
use crate::policies::Policy;
use crate::policies::rates::{self, Rates};
use crate::requests::caller::Origin;
use crate::settings::active::Active;
use crate::signals::shown;
use crate::{Service, traces};

/// Why a command was not carried out.
#[derive(Debug)]
pub enum Failure {
    /// A check refused it.
    Denied(ErrorBody),
    /// The budget or the cluster refused it, or its outcome is unknown.
    Submit(SubmitError),
}

impl From<Failure> for ErrorBody {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Denied(why) => why,
            Failure::Submit(why) => submit_error(&why),
        }
    }
}

impl From<ErrorBody> for Failure {
    fn from(why: ErrorBody) -> Self {
        Self::Denied(why)
    }
}

impl From<SubmitError> for Failure {
    fn from(why: SubmitError) -> Self {
        Self::Submit(why)
    }
}

/// A command that has its position in its caller's order. [`Service::finish`] gives its outcome.
#[must_use]
pub struct Started(Stage, Option<Charge>);

impl Started {
    /// Whether it used up its user's share, so that its connection is to wait for [`Service::is_within_share`].
    pub fn uses_up_share(&self) -> bool {
        self.1.as_ref().is_some_and(|charge| charge.is_last)
    }
}

enum Stage {
    /// Submitted without a condition.
    Submitted(Permit, Pending),
    /// Submitted on the condition that this node's settings are current.
    Conditional(Submission, Permit, Pending),
    /// To be checked against this copy of the settings first.
    Optimistic(Submission, (Arc<Active>, Slot)),
    /// To be checked against fresh settings; with the result of counting it against the rate limits.
    Unchecked(Submission, Result<(), ErrorBody>),
}

/// A write that may still have to be checked.
struct Submission {
    origin: Origin,
    request: Request,
    /// The rate limits that it was counted against.
    rates: Rates,
    turn: Turn,
    deadline: Instant,
}

impl Service {
    /// [Submits](Self::submit) a command with a request's usual deadline.
    pub(crate) async fn commit(&self, command: Command) -> Result<Committed, ErrorBody> {
        let _charges = self.await_share(&UserId::feed(), &command).await?;
        self.submit(command, self.deadline()).await.map_err(|why| submit_error(&why))
    }

    /// Commits a command that deletes something.
    pub(crate) async fn commit_deletion(&self, command: Command) -> Result<Deleted, ErrorBody> {
        match self.commit(command).await? {
            Committed { reply: Reply::Deleted, index } => {
                Ok(Deleted { deleted: true, applied: index })
            }
            _ => Err(unexpected_reply()),
        }
    }

    /// Submits a backend's or administrator's command that is no operation of the protocol, within the budget.
    pub(crate) async fn submit(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed, SubmitError> {
        let permit = self.permit(&UserId::feed(), &command, Instant::now())?;
        let result = self.propose(command, deadline).await;
        permit.done(Instant::now());
        result
    }

    /// Submits a command, bypassing the budget. Its log entry joins the current HTTP request's trace.
    pub(crate) async fn propose(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Committed, SubmitError> {
        let done = self.cluster.submit(command, deadline).await?;
        traces::follow_request(&self.cluster, done.index);
        Ok(done)
    }

    /// Starts a write, ordered after all earlier ones in `turns`. This call fixes the order, not the later wait.
    ///
    /// # Errors
    /// If the write is invalid, or the budget has no capacity.
    pub fn start(
        &self,
        origin: Origin,
        turns: &mut Turns,
        request: Request,
        now: Instant,
    ) -> Result<Started, Failure> {
        let (row, checks, cached) =
            (table::row(&request)?, origin.caller.checks(), self.settings.get());
        let command = self.encode(&origin, &row, &cached, None)?;
        let needs_text = shown::is_needed(self, &command);
        let is_governed = checks.device.is_some()
            || needs_text
            || row.policy.is_some_and(Policy::governs_backends)
            || row.content.is_some_and(|(_, content)| content.is_visible());
        if !is_governed {
            return Ok(self.start_command(&origin.user, command, now)?);
        }
        let charge = checks.device.map(|it| {
            self.budget.shares.charge(Sender::User(it.user.clone()), self.cost(&command))
        });
        let (rates, deadline) = (rates::of(&cached.policies), now + self.options.request_timeout);
        let rate_result =
            checks.device.map_or(Ok(()), |it| self.charge_rate_limit(it, rates, &row, now));
        let is_admitted = rate_result.is_ok()
            && !needs_text
            && checks.device.is_none_or(|device| device.check(self).is_ok());
        let needs_no_check = is_admitted
            && applicable_policy(checks, &row, &cached).is_none()
            && filter::applicable(&cached, checks.filter, row.content).is_none();
        let Some(version) =
            cached.version.filter(|version| needs_no_check && turns.admits(*version))
        else {
            let is_optimistic =
                needs_no_check || is_admitted && matches!(request, Request::Send(_));
            if let Some(version) = cached.version.filter(|_| is_optimistic) {
                let (turn, slot) = turns.next_on(version);
                let submission = Submission { origin, request, rates, turn, deadline };
                return Ok(Started(Stage::Optimistic(submission, (cached, slot)), charge));
            }
            let submission =
                Submission { origin, request, rates, turn: turns.next(None), deadline };
            return Ok(Started(Stage::Unchecked(submission, rate_result), charge));
        };
        let permit = self.permit(&origin.user, &command, now)?;
        let pending = self.cluster.submit(command.only_if(Condition::Settings(version)), deadline);
        let submission =
            Submission { origin, request, rates, turn: turns.next(Some(version)), deadline };
        Ok(Started(Stage::Conditional(submission, permit, pending), charge))
    }

    /// Submits a command that needs no further check, within this user's share of the budget.
    pub(crate) fn start_command(
        &self,
        user: &UserId,
        command: Command,
        now: Instant,
    ) -> Result<Started, SubmitError> {
        let permit = self.permit(user, &command, now)?;
        let pending = self.cluster.submit(command, now + self.options.request_timeout);
        Ok(Started(Stage::Submitted(permit, pending), None))
    }

    /// Validates and checks the send of a bot or a bridge. These store it in one command with their own progress, which
    /// then counts towards the budget.
    pub(crate) async fn check_send(
        &self,
        caller: Caller,
        user: &UserId,
        send: SendMessage,
        settings: &Active,
    ) -> Result<FullAnswer, ErrorBody> {
        let mut message = validate(&send)?;
        let request = Request::Send(send);
        if let Some(rewrite) =
            self.ask_filter(caller.checks(), user, &table::row(&request)?, settings).await?
        {
            message.answer.body = rewrite.body;
            message.answer.content_type = rewrite.content_type.or(message.answer.content_type);
        }
        Ok(message)
    }

    /// Starts a device's acknowledgement. No setting governs it, and no command depends on it.
    ///
    /// # Errors
    /// Why the budget has no capacity for it.
    pub fn start_acknowledgement(
        self: &Arc<Self>,
        device: &Arc<DeviceSession>,
        notifier: &Arc<Notifier>,
        seq: u64,
        now: Instant,
    ) -> Result<Started, SubmitError> {
        let command =
            Command::Acknowledge { user: device.user.clone(), device: device.device.clone(), seq };
        let permit = self.permit(&device.user, &command, now)?;
        let pending = device.submit(self, notifier, command, now + self.options.request_timeout);
        Ok(Started(Stage::Submitted(permit, pending), None))
    }

    /// Waits for a command's outcome.
    ///
    /// # Errors
    /// What a check, the budget or the cluster says.
    pub async fn finish(&self, started: Started) -> Result<Committed, Failure> {
        let Started(stage, _charge) = started;
        let (request, rate_result, cached_settings) = match stage {
            Stage::Submitted(permit, pending) => {
                return outcome(permit, pending).await.map_err(Failure::Submit);
            }
            Stage::Conditional(mut request, permit, pending) => {
                let result = outcome(permit, pending).await;
                if !is_stale(&result) {
                    request.turn.wait_for_earlier().await;
                    return match result {
                        Ok(done) => Ok(done),
                        Err(why) => Err(Box::pin(self.conceal(
                            &request.origin,
                            &request.request,
                            why.into(),
                        ))
                        .await),
                    };
                }
                (request, Ok(()), None)
            }
            Stage::Unchecked(request, rate_result) => (request, rate_result, None),
            Stage::Optimistic(request, cached_settings) => (request, Ok(()), Some(cached_settings)),
        };
        // Boxed, so that the usual command does not carry this future's size.
        Box::pin(async move {
            let Submission { origin, request, rates, turn, deadline } = request;
            let check =
                Check { service: self, origin: &origin, row: &table::row(&request)?, deadline };
            match self.check_and_submit(check, turn, (rates, rate_result), cached_settings).await {
                Ok(done) => Ok(done),
                Err(why) => Err(self.conceal(&origin, &request, why).await),
            }
        })
        .await
    }

    /// The failure that a device may see.
    async fn conceal(&self, origin: &Origin, request: &Request, failure: Failure) -> Failure {
        let named =
            access::of(request).conversation.filter(|_| origin.caller.checks().device.is_some());
        conceal::of_write(self, &origin.user, named, failure).await
    }

    /// Checks a request, against fresh settings unless `cached_settings` suffice, and submits it in its turn.
    async fn check_and_submit(
        &self,
        check: Check<'_>,
        mut turn: Turn,
        (rates, rate_result): (Rates, Result<(), ErrorBody>),
        cached_settings: Option<(Arc<Active>, Slot)>,
    ) -> Result<Committed, Failure> {
        let Check { origin, deadline, .. } = check;
        let checks = origin.caller.checks();
        let mut filter_result = None;
        if let Some(cached_settings) = cached_settings
            && let Some(result) =
                check.try_optimistic(&mut turn, cached_settings, &mut filter_result).await
        {
            turn.wait_for_earlier().await;
            return result;
        }
        let checked = check.run_checks(&mut turn, rates, rate_result, filter_result).await;
        turn.wait_for_earlier().await;
        let (mut command, mut preconditions) = checked?;
        let is_rewritten = matches!(
            command,
            Command::Post { asked: Some(_), .. }
                | Command::PostKeepingUnread { asked: Some(_), .. }
        );
        if shown::is_needed(self, &command) {
            command = Box::pin(shown::complete(self, checks.device, command, deadline)).await?;
        }
        // The filter, or earlier writes, may have taken seconds.
        checks.device.map_or(Ok(()), |device| device.check(self))?;
        let guarded_device = checks.device.filter(|_| self.version() >= version::PERMISSIONS);
        if let Some(device) = guarded_device {
            if preconditions.len() < MAX_MEMBERS_PER_COMMAND {
                preconditions.push(Ground::IssuedAt(device.lease.issued_at_ms.unwrap_or(0)));
            }
            command = command
                .only_if(Condition::Grounds { user: device.user.clone(), grounds: preconditions });
        }
        let permit = self.permit(&origin.user, &command, Instant::now())?;
        let submitted = match checks.device {
            Some(device) => Some(device.submitted.read().await),
            None => None,
        };
        let pending = self.cluster.submit(command, deadline);
        // This command's order is fixed, so the next may proceed.
        drop(turn);
        let result = outcome(permit, pending).await;
        drop(submitted);
        if guarded_device.is_some() && is_stale(&result) {
            return Err(check.stale_error().await.into());
        }
        if is_rewritten && result == Err(Rejection::ClientIdReused.into()) {
            return check.resubmit_original().await;
        }
        Ok(result?)
    }

    /// Encodes a checked write as a log command.
    pub(super) fn encode(
        &self,
        origin: &Origin,
        row: &Row<'_>,
        settings: &Active,
        rewrite: Option<&Rewrite>,
    ) -> Result<Command, ErrorBody> {
        let command = row.write.encode(&Encoder {
            user: &origin.user,
            device: origin.device.as_ref(),
            is_privileged: matches!(origin.caller, Caller::Backend { is_privileged: true }),
            attempt: origin.attempt,
            version: self.version(),
            policies: &settings.policies,
            rewrite,
        })?;
        // The cluster refuses a command until its own version is active.
        debug_assert!(
            command.required_version() >= row.since,
            "a command is older than its operation"
        );
        Ok(command)
    }

    /// Calls the filter if it applies to a write. Returns its rewrite, if any.
    async fn ask_filter(
        &self,
        checks: Checks<'_>,
        user: &UserId,
        row: &Row<'_>,
        settings: &Active,
    ) -> Result<Option<Rewrite>, ErrorBody> {
        match filter::applicable(settings, checks.filter, row.content).zip(row.content) {
            Some((filter, content)) if !self.is_retry(user, row).await? => {
                filter::ask(self, filter, user, content).await
            }
            _ => Ok(None),
        }
    }

    /// Whether the write is a retry, whose outcome the store already has.
    async fn is_retry(&self, user: &UserId, row: &Row<'_>) -> Result<bool, ErrorBody> {
        let Some(id) = row.client_id else { return Ok(false) };
        let (user, id, clock_ms) = (user.clone(), client_id(id)?, self.cluster.unix_ms());
        self.reads.view(move |view| view.remembers(&user, &id, clock_ms)).await
    }

    /// Counts a write against a device's rate limits.
    fn charge_rate_limit(
        &self,
        device: &DeviceSession,
        rates: Rates,
        row: &Row<'_>,
        now: Instant,
    ) -> Result<(), ErrorBody> {
        self.rate_limiters.take(rates, &device.user, &device.pace, row.allowance, now)
    }

    /// A command's cost against its sender's share.
    pub(crate) fn cost(&self, command: &Command) -> usize {
        shares::cost(command.encoded_len(), self.cluster.fan_out(command))
    }

    /// Whether a user's connections may start more writes.
    pub fn is_within_share(&self, user: &UserId) -> bool {
        !self.budget.shares.is_exhausted(&Sender::User(user.clone()))
    }

    /// How long an HTTP request may wait for its share. Its command's [deadline](Self::deadline) starts afterwards.
    pub(crate) fn share_deadline(&self) -> Instant {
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
    fn permit(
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

async fn outcome(permit: Permit, pending: Pending) -> Result<Committed, SubmitError> {
    let result = pending.await;
    permit.done(Instant::now());
    result
}

fn is_stale(result: &Result<Committed, SubmitError>) -> bool {
    matches!(result, Err(SubmitError::Rejected(Rejection::Changed)))
}

/// A write's policy, if these settings may refuse it for this caller.
fn applicable_policy<'a>(
    checks: Checks<'_>,
    row: &Row<'a>,
    settings: &Active,
) -> Option<Policy<'a>> {
    row.policy.filter(|it| {
        (checks.device.is_some() || it.governs_backends()) && it.restricts(&settings.policies)
    })
}
