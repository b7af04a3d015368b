//! The write path of every [`Caller`]: token, rate limit, policies, filter and budget.
//!
//! If this node's cached settings require no check, the write is submitted at once, conditional on their [version](Basis). So is
//! a send or an edit that the cached policies and filter allow. Any other write, or one rejected as stale, is checked against fresh
//! settings and submitted once. Its conditions are that the facts on which the policy relied still hold, and that the
//! user's name was not reused. A command keeps its [turn](crate::devices::turns) in the connection's order while it may
//! need resubmitting.

mod check;

use std::sync::Arc;

use roost_api::Deleted;
use roost_cluster::{Committed, Pending, SubmitError, Wait};
use roost_protocol::{ErrorBody, Request, SendMessage};
use roost_storage::bots::FullAnswer;
use roost_storage::command::{Command, Condition, Ground, Rejection, Reply};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::UserId;
use tokio::time::Instant;

use self::check::{Basis, Check, Undecided};
use super::budget::Permit;
use super::caller::{Caller, Checks};
use super::shares::{self, Charge, Requester, Sender};
use super::table::{self, Row};
use super::write::Encoder;
use super::{access, conceal};
use crate::convert::client_id;
use crate::devices::session::DeviceSession;
use crate::devices::turns::{Slot, Turn, Turns};
use crate::errors::{submit_error, unexpected_reply};
use crate::filter::{self, Rewrite};
use crate::messages::send::validate;
use crate::policies::Policy;
use crate::policies::metering::Taken;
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
    Optimistic(Submission, (Arc<Active>, Basis, Slot)),
    /// To be checked against fresh settings.
    Unchecked(Submission),
}

/// A write that may still have to be checked.
struct Submission {
    origin: Origin,
    request: Request,
    /// What it has taken from its user's allowances; `None` if it is not counted yet, or there are no limits.
    taken: Option<Box<Taken>>,
    turn: Turn,
    deadline: Instant,
}

impl Service {
    /// [Submits](Self::submit) a command with a request's usual deadline.
    pub(crate) async fn commit(&self, command: Command) -> Result<Committed, ErrorBody> {
        let _charges = self.await_own_share(&command).await?;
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

    /// Ends the wait of this node's lazy commands.
    pub fn hurry(&self) {
        self.cluster.hurry();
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
        let command = self.encode(&origin, &row, None)?;
        let needs_text = shown::is_needed(self, &command);
        let is_governed = checks.device.is_some()
            || needs_text
            || row.policy.is_some_and(Policy::governs_backends)
            || row.content.is_some_and(|(_, content)| content.is_visible());
        if !is_governed {
            return Ok(self.start_command(&origin.user, command, now)?);
        }
        let deadline = now + self.options.request_timeout;
        // Before the user's limits are read, whose changes the lease counts.
        let is_signed_in = checks.device.is_none_or(|device| device.check(self).is_ok());
        let (mut charge, mut metered) = (None, Ok(None));
        if let Some(device) = checks.device {
            let (bytes, references) = (command.encoded_len(), self.cluster.fan_out(&command));
            let sender = Sender::User(device.user.clone());
            charge = Some(self.budget.shares.charge(sender, shares::cost(bytes, references)));
            let limits = (self.limits_of_device(device, &cached), &*cached);
            metered = self.meter_write(device, limits, (&command, references, row.allowance), now);
            if metered.is_ok() {
                self.hub.usage.wrote(&device.user, (bytes as u64, references), now);
            }
        }
        let is_admitted = metered.is_ok() && !needs_text && is_signed_in;
        let needs_no_check = is_admitted
            && applicable_policy(checks, &row, &cached).is_none()
            && filter::applicable(&cached, checks.filter, row.content).is_none();
        let is_optimistic =
            needs_no_check || is_admitted && matches!(request, Request::Send(_) | Request::Edit(_));
        let basis = cached.version.filter(|_| is_optimistic).map(|it| Basis::of(checks, it));
        let taken = metered.unwrap_or_default();
        let stage = match basis {
            Some(basis) if needs_no_check && turns.admits(basis.version()) => {
                let permit = self.permit(&origin.user, &command, now);
                let mut permit =
                    permit.inspect_err(|_| taken.iter().for_each(|it| self.refund(it)))?;
                let wait = match (&request, &charge) {
                    // A session that has used up its share reads nothing that could end the wait.
                    (Request::Read(read), Some(Charge { is_last: false, .. })) => {
                        turns.wait_of_read(read.lazy, now)
                    }
                    _ => Wait::None,
                };
                permit.is_lazy = wait != Wait::None;
                let command = command.only_if(basis.condition(&origin.user));
                let pending = self.cluster.submit_lazily(command, wait, deadline);
                let turn = turns.next(Some(basis.version()));
                Stage::Conditional(
                    Submission { origin, request, taken, turn, deadline },
                    permit,
                    pending,
                )
            }
            Some(basis) => {
                let (turn, slot) = turns.next_on(basis.version());
                Stage::Optimistic(
                    Submission { origin, request, taken, turn, deadline },
                    (cached, basis, slot),
                )
            }
            None => Stage::Unchecked(Submission {
                origin,
                request,
                taken,
                turn: turns.next(None),
                deadline,
            }),
        };
        Ok(Started(stage, charge))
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

    /// Starts a device's acknowledgement, which may `wait` in the lazy lane. No setting governs it, and no command depends on it.
    ///
    /// # Errors
    /// Why the budget has no capacity for it.
    pub fn start_acknowledgement(
        &self,
        device: &DeviceSession,
        seq: u64,
        wait: Wait,
        now: Instant,
    ) -> Result<Started, SubmitError> {
        let command =
            Command::Acknowledge { user: device.user.clone(), device: device.device.clone(), seq };
        let permit = self.permit(&device.user, &command, now)?;
        let pending = self.cluster.submit_lazily(command, wait, now + self.options.request_timeout);
        Ok(Started(Stage::Submitted(permit, pending), None))
    }

    /// Waits for a command's outcome.
    ///
    /// # Errors
    /// What a check, the budget or the cluster says.
    pub async fn finish(&self, started: Started) -> Result<Committed, Failure> {
        let Started(stage, _charge) = started;
        let (submission, cached_settings, undecided) = match stage {
            Stage::Submitted(permit, pending) => {
                return outcome(permit, pending).await.map_err(Failure::Submit);
            }
            Stage::Conditional(mut submission, permit, pending) => {
                let result = outcome(permit, pending).await;
                if !is_stale(&result) {
                    let Submission { origin, request, taken, turn, .. } = &mut submission;
                    let result = result.map_err(Failure::Submit);
                    taken.take().into_iter().for_each(|taken| self.settle(*taken, &result));
                    turn.wait_for_earlier().await;
                    return match result {
                        Ok(done) => Ok(done),
                        Err(why) => Err(Box::pin(self.conceal(origin, request, why)).await),
                    };
                }
                (submission, None, Undecided::Rejected)
            }
            Stage::Unchecked(submission) => (submission, None, Undecided::NotSubmitted),
            Stage::Optimistic(submission, cached) => {
                (submission, Some(cached), Undecided::NotSubmitted)
            }
        };
        let device = submission.origin.caller.checks().device;
        let requester = device.map(|it| Requester::User(it.user.clone()));
        // Boxed, so that the usual command does not carry this future's size.
        let checked = Box::pin(async move {
            let Submission { origin, request, mut taken, turn, deadline } = submission;
            let check =
                Check { service: self, origin: &origin, row: &table::row(&request)?, deadline };
            let result =
                self.check_and_submit(check, turn, (&mut taken, undecided), cached_settings).await;
            taken.into_iter().for_each(|taken| self.settle(*taken, &result));
            match result {
                Ok(done) => Ok(done),
                Err(why) => Err(self.conceal(&origin, &request, why).await),
            }
        });
        match requester {
            Some(requester) => requester.scope(checked).await,
            None => checked.await,
        }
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
        (taken, mut undecided): (&mut Option<Box<Taken>>, Undecided),
        cached_settings: Option<(Arc<Active>, Basis, Slot)>,
    ) -> Result<Committed, Failure> {
        let Check { origin, deadline, .. } = check;
        let checks = origin.caller.checks();
        if turn.is_behind_lazy() {
            self.cluster.hurry();
        }
        let mut filter_result = None;
        if let Some(cached_settings) = cached_settings {
            match check.try_optimistic(&mut turn, cached_settings, &mut filter_result).await {
                Some(Err(Failure::Submit(SubmitError::Rejected(Rejection::Changed)))) => {
                    undecided = Undecided::Rejected;
                }
                Some(result) => {
                    turn.wait_for_earlier().await;
                    return result;
                }
                None => {}
            }
        }
        let checked = check.run_checks(&mut turn, taken, undecided, filter_result).await;
        turn.wait_for_earlier().await;
        let (mut command, mut preconditions) = checked?;
        let is_rewritten = matches!(
            command.unguarded(),
            Command::Post { asked: Some(_), .. }
                | Command::PostKeepingUnread { asked: Some(_), .. }
        );
        if shown::is_needed(self, &command) {
            command = Box::pin(shown::complete(self, checks.device, command, deadline)).await?;
        }
        // The filter, or earlier writes, may have taken seconds.
        checks.device.map_or(Ok(()), |device| device.check(self))?;
        if let Some(device) = checks.device {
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
        if checks.device.is_some() && is_stale(&result) {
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
        rewrite: Option<&Rewrite>,
    ) -> Result<Command, ErrorBody> {
        let is_privileged = matches!(origin.caller, Caller::Backend { is_privileged: true });
        let command = row.write.encode(&Encoder {
            service: self,
            credential: origin.credential(),
            user: &origin.user,
            device: origin.device.as_ref(),
            is_privileged,
            attempt: origin.attempt,
            version: self.version(),
            rewrite,
        })?;
        // The cluster refuses a command until its own version is active.
        debug_assert!(
            command.required_version() >= row.since,
            "a command is older than its operation"
        );
        Ok(if is_privileged { command.by_backend() } else { command })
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
        self.reads.look_up(1, move |view| view.remembers(&user, &id, clock_ms)).await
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
