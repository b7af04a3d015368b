//! Checks a write against the policies and the moderation filter: optimistically with this node's cached settings, or
//! after a read barrier.

use std::sync::Arc;

use roost_cluster::{Committed, SubmitError};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Condition, Ground, Rejection};
use roost_storage::version;
use tokio::time::Instant;

use super::{Failure, applicable_policy, outcome};
use crate::Service;
use crate::devices::turns::{Slot, Turn};
use crate::errors::error;
use crate::filter::{self, Rewrite};
use crate::policies::rates::{self, Rates};
use crate::requests::caller::Origin;
use crate::requests::table::Row;
use crate::settings::active::{self, Active};

/// A filter's answer, with the settings that named the filter.
pub(super) type FilterResult = Option<(Arc<Active>, Result<Option<Rewrite>, ErrorBody>)>;

/// The check of one write against the settings.
pub(super) struct Check<'a> {
    pub(super) service: &'a Service,
    pub(super) origin: &'a Origin,
    pub(super) row: &'a Row<'a>,
    pub(super) deadline: Instant,
}

impl Check<'_> {
    /// Submits a write that the cached settings allow, conditional on their being current. `None` means that nothing was
    /// done and fresh settings must decide: cached ones never reject a write.
    pub(super) async fn try_optimistic(
        &self,
        turn: &mut Turn,
        (cached, mut slot): (Arc<Active>, Slot),
        filter_result: &mut FilterResult,
    ) -> Option<Result<Committed, Failure>> {
        let Self { service, origin, row, deadline } = *self;
        let version =
            cached.version.filter(|it| service.cluster.store().settings_version() == Some(*it))?;
        let preconditions = self.authorize(&cached).await.ok()?;
        if !preconditions.is_empty() && service.version() < version::SECOND_CONDITIONS {
            return None;
        }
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
            (service.encode(origin, row, &cached, rewrite).ok()?, Condition::Settings(version));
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
            Err(SubmitError::Rejected(Rejection::Changed)) => return None,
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

    /// Returns the write's command and preconditions. `rate_result` is the result of charging the rate limits in `charged_rates`.
    pub(super) async fn run_checks(
        &self,
        turn: &mut Turn,
        charged_rates: Rates,
        rate_result: Result<(), ErrorBody>,
        filter_result: FilterResult,
    ) -> Result<(Command, Vec<Ground>), ErrorBody> {
        let Self { service, origin, row, .. } = *self;
        let (checks, fresh) = (origin.caller.checks(), self.fresh_settings().await?);
        if let Some(device) = checks.device {
            device.check(service)?;
            match rates::of(&fresh.policies) {
                same if same == charged_rates => rate_result?,
                other => service.charge_rate_limit(device, other, row, Instant::now())?,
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
        Ok((service.encode(origin, row, &fresh, rewrite.as_ref())?, preconditions))
    }

    async fn fresh_settings(&self) -> Result<Arc<Active>, ErrorBody> {
        // While the write waits, its encoded size counts against the budget.
        let command =
            self.service.encode(self.origin, self.row, &self.service.settings.get(), None)?;
        active::fresh_for(self.service, &command, self.deadline).await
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
        let settings = self.fresh_settings().await?;
        if !service.is_retry(&origin.user, row).await? {
            return Err(Failure::Submit(Rejection::ClientIdReused.into()));
        }
        Ok(service.submit(service.encode(origin, row, &settings, None)?, deadline).await?)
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
