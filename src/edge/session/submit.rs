//! The way of a session's command to the log: rate limit, policies, filter and budget, in the connection's order.
//!
//! The usual command needs no check by this node's copy of the settings, and is submitted at once on the condition that
//! the copy is current. Any other, and one that the log refuses as stale, is checked against fresh settings and then
//! submitted once, on the condition that the facts for which a policy allowed it still hold, and that its user's name has
//! not gone to somebody else. A command keeps its [turn](super::turns) as long as it may have to be submitted again.

use std::sync::Arc;

use roost_cluster::{Committed, SubmitError};
use roost_protocol::{ErrorBody, ErrorCode, OperationKind};
use roost_storage::command::{Command, Condition, Ground, Rejection};
use roost_storage::limits::MAX_MEMBERS_PER_COMMAND;
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::event::{Event, Job};
use super::running::{Done, Running};
use super::terminal::Terminal;
use super::turns::{Turn, Turns};
use crate::edge::Context;
use crate::edge::bounds::budget::Ticket;
use crate::edge::errors::error;
use crate::edge::filter::{self, By};
use crate::edge::policies::{self, Rates};
use crate::edge::settings::active;
use crate::edge::signals::signal::Signal;

/// A connected client's means to submit commands.
pub(super) struct Submitter<'a> {
    pub(super) context: &'a Arc<Context>,
    pub(super) signal: &'a Arc<Signal>,
    pub(super) terminal: &'a Arc<Terminal>,
}

/// A request that may still have to be checked.
pub(super) struct Request {
    id: u64,
    operation: OperationKind,
    command: Command,
    /// The rate limits that it was counted against.
    rates: Rates,
    turn: Turn,
    deadline: Instant,
}

impl Submitter<'_> {
    /// Starts a command on its way.
    ///
    /// # Errors
    /// Its job, and why the budget has no place for it.
    pub(super) fn submit(
        &self,
        turns: &mut Turns,
        job: Job,
        command: Command,
        now: Instant,
    ) -> Result<Running, (Job, SubmitError)> {
        let Self { context, signal, terminal } = *self;
        let deadline = now + context.options.request_timeout;
        let Job::Request { id, operation } = job else {
            // No setting governs acknowledgements, and no command depends on them.
            return match self.ticket(&command, now) {
                Ok(ticket) => {
                    let pending = terminal.submit(context, signal, command, deadline);
                    Ok(Running::Acks(Some((job, ticket)), pending))
                }
                Err(why) => Err((job, why)),
            };
        };
        let known = context.settings.get();
        let rates = known.policies.rates();
        let paced = context.paces.take(rates, &terminal.user, &terminal.pace, &command, now);
        let passes = paced.is_ok()
            && terminal.check(context, known.version).is_ok()
            && !policies::concern(&known.policies, &command)
            && filter::concerned(&known, &command, By::User).is_none();
        let Some(version) = known.version.filter(|version| passes && turns.lets_go(*version))
        else {
            let turn = turns.next(None);
            return Ok(self.check(Request { id, operation, command, rates, turn, deadline }, paced));
        };
        let ticket = self.ticket(&command, now).map_err(|why| (job, why))?;
        // The call itself gives the command its place; the future only waits.
        let checked = policies::adapt(context, &known.policies, command.clone());
        let checked = checked.only_if(Condition::Settings(version));
        let pending = context.cluster.submit(checked, deadline);
        let turn = turns.next(Some(version));
        let request = Request { id, operation, command, rates, turn, deadline };
        Ok(Running::Request(Some((request, ticket)), pending))
    }

    fn ticket(&self, command: &Command, now: Instant) -> Result<Ticket, SubmitError> {
        let Self { context, terminal, .. } = self;
        let references = context.cluster.references(command);
        context.budget.take(&terminal.user, command, references, now).inspect_err(|_| {
            if planted::is(Bug::RefusedYetDone) {
                let deadline = now + context.options.request_timeout;
                drop(context.cluster.submit(command.clone(), deadline));
            }
        })
    }

    /// Goes on with a request that its outcome did not [settle](Request::settle).
    pub(super) fn resume(&self, unsettled: Unsettled) -> Running {
        let Unsettled { mut request, result } = unsettled;
        if is_stale(&result) {
            return self.check(request, Ok(()));
        }
        Running::Other(Box::pin(async move {
            request.turn.came().await;
            request.settle(result)
        }))
    }

    /// Checks a request against fresh settings, and submits it in its turn.
    fn check(&self, request: Request, paced: Result<(), ErrorBody>) -> Running {
        let (context, terminal) = (Arc::clone(self.context), Arc::clone(self.terminal));
        let Request { id, operation, command, rates, mut turn, deadline } = request;
        Running::Other(Box::pin(async move {
            let passed =
                pass(&context, &terminal, &mut turn, command, (rates, paced), deadline).await;
            turn.came().await;
            let (command, mut grounds) = match passed {
                Ok(passed) => passed,
                Err(error) => return Done::Event(Event::Denied { id, operation, error }),
            };
            if grounds.len() < MAX_MEMBERS_PER_COMMAND {
                grounds.push(Ground::IssuedAt(terminal.grant.issued_at_ms.unwrap_or(0)));
            }
            let is_guarded = context.cluster.store().rules() >= 7;
            let guarded = is_guarded.then(|| command.clone());
            let command = match is_guarded {
                true => {
                    command.only_if(Condition::Grounds { user: terminal.user.clone(), grounds })
                }
                false => command,
            };
            let result = match context.ticket(&terminal.user, &command) {
                Ok(ticket) => {
                    let _submitted = terminal.submitted.read().await;
                    let pending = context.cluster.submit(command, deadline);
                    // It has its place: the next one may have the one behind it.
                    drop(turn);
                    let result = pending.await;
                    ticket.done(Instant::now());
                    result
                }
                Err(why) => Err(why),
            };
            if let Some(command) = guarded.filter(|_| is_stale(&result)) {
                let error = why_stale(&context, &command, deadline).await;
                return Done::Event(Event::Denied { id, operation, error });
            }
            Done::Event(Event::Committed { job: Job::Request { id, operation }, result })
        }))
    }
}

/// A request with an outcome that is stale, or that came before those of earlier requests.
pub(super) struct Unsettled {
    request: Request,
    result: Result<Committed, SubmitError>,
}

impl Request {
    /// Takes the outcome of the command that was submitted on a condition.
    pub(super) fn settle(mut self, result: Result<Committed, SubmitError>) -> Done {
        if is_stale(&result) || !self.turn.has_come() {
            return Done::Unsettled(Box::new(Unsettled { request: self, result }));
        }
        let job = Job::Request { id: self.id, operation: self.operation };
        Done::Event(Event::Committed { job, result })
    }
}

fn is_stale(result: &Result<Committed, SubmitError>) -> bool {
    matches!(result, Err(SubmitError::Rejected(Rejection::Changed)))
}

/// What fresh settings make of a user's command, given what came of counting it against some rate limits; with the facts
/// that allow it.
async fn pass(
    context: &Context,
    terminal: &Terminal,
    turn: &mut Turn,
    command: Command,
    (rates, paced): (Rates, Result<(), ErrorBody>),
    deadline: Instant,
) -> Result<(Command, Vec<Ground>), ErrorBody> {
    let fresh = active::fresh_for(context, &command, deadline).await?;
    terminal.check(context, fresh.version)?;
    match fresh.policies.rates() {
        same if same == rates => paced?,
        other => {
            context.paces.take(other, &terminal.user, &terminal.pace, &command, Instant::now())?;
        }
    }
    let mut grounds = Vec::new();
    if policies::concern(&fresh.policies, &command) {
        grounds = match policies::judge(context, &fresh.policies, &command).await {
            Ok(grounds) => grounds,
            // An earlier command of this connection that is still under way may allow it.
            Err(_) => {
                turn.came().await;
                drop(terminal.submitted.write().await);
                judge_afresh(context, &command, deadline).await?
            }
        };
    }
    let command = match filter::concerned(&fresh, &command, By::User) {
        Some(settings) => filter::ask(context, settings, command).await?,
        None => command,
    };
    Ok((policies::adapt(context, &fresh.policies, command), grounds))
}

/// Judges a command by everything that was committed before this call.
async fn judge_afresh(
    context: &Context,
    command: &Command,
    deadline: Instant,
) -> Result<Vec<Ground>, ErrorBody> {
    let fresh = active::fresh_for(context, command, deadline).await?;
    match policies::concern(&fresh.policies, command) {
        true => policies::judge(context, &fresh.policies, command).await,
        false => Ok(Vec::new()),
    }
}

/// The answer to a command whose grounds no longer held when it was applied. Later commands may have their places
/// already, so it is not submitted again.
async fn why_stale(context: &Context, command: &Command, deadline: Instant) -> ErrorBody {
    judge_afresh(context, command, deadline).await.err().unwrap_or_else(|| {
        error(ErrorCode::NotAvailable, "contacts or memberships changed at the same time; retry")
    })
}
