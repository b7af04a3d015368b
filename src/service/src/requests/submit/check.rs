//! Checks a write against the policies and the moderation filter: optimistically with this node's cached settings, or
//! after a read barrier.

use std::sync::Arc;

use roost_cluster::{Committed, SubmitError};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Condition, Ground, Rejection};
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::{Failure, applicable_policy, outcome};
use crate::Service;
use crate::devices::turns::{Slot, Turn};
use crate::errors::error;
use crate::filter::{self, Rewrite};
use crate::policies::metering::Taken;
use crate::requests::caller::{Checks, Origin};
use crate::requests::table::Row;
use crate::settings::active::{self, Active};

/// A filter's answer, with the settings that named the filter.
pub(super) type FilterResult = Option<(Arc<Active>, Result<Option<Rewrite>, ErrorBody>)>;

/// The state that this node knew when it admitted a write without a read barrier.
#[derive(Debug, Clone, Copy)]
pub(super) struct Basis {
    settings: u64,
    /// Those of a device's user.
    revocations: Option<u64>,
}

impl Basis {
    /// Call it right after the device's lease was checked.
    pub(super) fn of(checks: Checks<'_>, settings: u64) -> Self {
        Self { settings, revocations: checks.device.map(|device| device.lease.revocations()) }
    }

    /// Both parts only grow, so one connection's writes have the same basis if they have the same sum.
    pub(super) fn version(self) -> u64 {
        self.settings + self.revocations.unwrap_or(0)
    }

    pub(super) fn condition(self, user: &UserId) -> Condition {
        let Self { settings, revocations: Some(revocations) } = self else {
            return Condition::Settings(self.settings);
        };
        let grounds = vec![Ground::Unchanged { settings, revocations }];
        Condition::Grounds { user: user.clone(), grounds }
    }
}

/// Why fresh settings must decide a write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Undecided {
    NotSubmitted,
    /// `apply` found its [`Basis`] stale.
    Rejected,
}

/// The check of one write against the settings.
pub(super) struct Check<'a> {
    pub(super) service: &'a Service,
    pub(super) origin: &'a Origin,
    pub(super) row: &'a Row<'a>,
    pub(super) deadline: Instant,
}

impl Check<'_> {
    /// Submits a write that the cached settings allow, conditional on their being current. `None` means that nothing was
    /// done and fresh settings must decide: cached ones never reject a write. `Changed` means the same.
    pub(super) async fn try_optimistic(
        &self,
        turn: &mut Turn,
        (cached, basis, mut slot): (Arc<Active>, Basis, Slot),
        filter_result: &mut FilterResult,
    ) -> Option<Result<Committed, Failure>> {
        let Self { service, origin, row, deadline } = *self;
        service.cluster.store().settings_version().filter(|it| *it == basis.settings)?;
        let preconditions = self.authorize(&cached).await.ok()?;
        let rewrite = match filter::applicable(&cached, origin.caller.checks().filter, row.content)
            .zip(row.content)
        {
            Some((filter, content)) if !service.is_retry(&origin.user, row).await.ok()? => {
                let answer = filter::ask(service, filter, &origin.user, content).await;
                filter_result.insert((cached.clone(), answer)).1.as_ref().ok()?.as_ref()
            }
            _ => None,
        };
        let (command, current) =
            (service.encode(origin, row, rewrite).ok()?, basis.condition(&origin.user));
        let command = match preconditions.is_empty() {
            true => command.only_if(current),
            false => command.only_if_both(
                current,
                Condition::Grounds { user: origin.user.clone(), grounds: preconditions.clone() },
            ),
        };
        slot.wait(turn).await;
        let permit = service.permit(&origin.user, &command, Instant::now());
        let started = permit.map(|permit| (permit, service.cluster.submit(command, deadline)));
        slot.submitted();
        let result = match started {
            Ok((permit, pending)) => outcome(permit, pending).await,
            Err(why) => Err(why),
        };
        Some(match result {
            Err(SubmitError::Rejected(Rejection::ClientIdReused)) if rewrite.is_some() => {
                self.resubmit_original().await
            }
            Err(why @ SubmitError::Rejected(Rejection::Forbidden(_)))
                if !preconditions.is_empty() =>
            {
                Err(match self.authorize_again().await {
                    Ok(same) if same == preconditions => why.into(),
                    other => other.err().unwrap_or_else(preconditions_changed).into(),
                })
            }
            result => result.map_err(Failure::Submit),
        })
    }

    /// Returns the write's command and preconditions.
    pub(super) async fn run_checks(
        &self,
        turn: &mut Turn,
        taken: &mut Option<Box<Taken>>,
        undecided: Undecided,
        filter_result: FilterResult,
    ) -> Result<(Command, Vec<Ground>), ErrorBody> {
        let Self { service, origin, row, .. } = *self;
        let (checks, fresh) = (origin.caller.checks(), self.settings_after(undecided).await?);
        if let Some(device) = checks.device {
            device.check(service)?;
            let limits = service.limits_of_device(device, &fresh);
            if limits != taken.as_ref().map(|it| it.limits) {
                taken.take().inspect(|outdated| service.refund(outdated));
                let command = service.encode(origin, row, None)?;
                let write = (&command, service.cluster.fan_out(&command), row.allowance);
                match service.meter_write(device, (limits, &fresh), write, Instant::now()) {
                    Ok(now) => *taken = now,
                    Err(why) => self.refuse_unless_stored(why).await?,
                }
            }
        }
        let preconditions = match (self.authorize(&fresh).await, checks.device) {
            // An earlier write in flight on this connection may permit this one.
            (Err(_), Some(device)) => {
                turn.wait_for_earlier().await;
                drop(device.submitted.write().await);
                self.authorize_again().await?
            }
            (result, _) => result?,
        };
        let rewrite = match filter_result.filter(|(cached, _)| cached.filter == fresh.filter) {
            Some((_, answer)) if !service.is_retry(&origin.user, row).await? => answer?,
            _ => service.ask_filter(checks, &origin.user, row, &fresh).await?,
        };
        Ok((service.encode(origin, row, rewrite.as_ref())?, preconditions))
    }

    /// A retry of a stored request gets its original response at a daily limit, which could outlast the dedup window.
    async fn refuse_unless_stored(&self, why: ErrorBody) -> Result<(), ErrorBody> {
        let Self { service, origin, row, .. } = *self;
        let is_brief = why.retry_after_ms.is_some_and(|ms| ms <= 60_000);
        if let Some(device) = origin.caller.checks().device.filter(|_| !is_brief)
            && service.is_retry(&origin.user, row).await?
        {
            // The rate per minute still bounds such log entries.
            return service.meter(&device.lease, &[row.allowance.times(1)]).await.map(drop);
        }
        service.hub.usage.limited(&origin.user);
        Err(why)
    }

    async fn fresh_settings(&self) -> Result<Arc<Active>, ErrorBody> {
        self.settings_after(Undecided::NotSubmitted).await
    }

    async fn settings_after(&self, undecided: Undecided) -> Result<Arc<Active>, ErrorBody> {
        // While the write waits, its encoded size counts against the budget.
        let command = self.service.encode(self.origin, self.row, None)?;
        active::fresh_for(self.service, (&command, undecided == Undecided::Rejected), self.deadline)
            .await
    }

    /// Checks the write's policy. Returns the preconditions ("grounds") that must still hold at apply time.
    async fn authorize(&self, settings: &Active) -> Result<Vec<Ground>, ErrorBody> {
        let Self { service, origin, row, .. } = *self;
        let Some(policy) = applicable_policy(origin.caller.checks(), row, settings) else {
            return Ok(Vec::new());
        };
        match policy.authorize(service, &settings.policies, &origin.user).await {
            // A retry of a completed request gets its original response, regardless of later changes.
            Err(_) if service.is_retry(&origin.user, row).await? => Ok(Vec::new()),
            result => result,
        }
    }

    /// Authorizes the write again after a read barrier.
    async fn authorize_again(&self) -> Result<Vec<Ground>, ErrorBody> {
        self.authorize(&*self.fresh_settings().await?).await
    }

    /// The outcome of a rewritten write whose client ID is taken. An overlapping attempt may have been stored unchanged, with a
    /// fingerprint that only the original content matches.
    pub(super) async fn resubmit_original(&self) -> Result<Committed, Failure> {
        let Self { service, origin, row, deadline } = *self;
        // For its read barrier.
        self.fresh_settings().await?;
        if !service.is_retry(&origin.user, row).await? {
            return Err(Failure::Submit(Rejection::ClientIdReused.into()));
        }
        Ok(service.submit(service.encode(origin, row, None)?, deadline).await?)
    }

    /// The error for a write whose preconditions failed at apply time. It is not resubmitted, since later writes may
    /// already be in the log.
    pub(super) async fn stale_error(&self) -> ErrorBody {
        self.authorize_again().await.err().unwrap_or_else(preconditions_changed)
    }
}

fn preconditions_changed() -> ErrorBody {
    error(ErrorCode::NotAvailable, "contacts or memberships changed at the same time; retry")
}
