//! Counts users' requests against their [rates](super::rates), by their [limits](super::limits) and each write's [price](super::prices).

use std::time::Duration;

use roost_api::usage::UserLimits;
use roost_cluster::{Committed, SubmitError};
use roost_config::auth::Rights;
use roost_protocol::ErrorBody;
use roost_storage::command::{Command, Reply};
use roost_storage::messages::Target;
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::limits::with_own;
use super::prices::{protects, reach, stored_bytes};
use super::rates::{Allowance, Allowances, Demand};
use crate::devices::session::DeviceSession;
use crate::requests::submit::Failure;
use crate::settings::{active, decode};
use crate::{Lease, Service};

/// A request counts once more for each time that it and its response have this many bytes.
pub const BYTES_PER_REQUEST: usize = 16 * 1024;
/// A new connection counts as this many requests, which is at most the smallest burst.
pub(crate) const REQUESTS_PER_CONNECTION: u64 = 5;

/// What a connection is counted by, and what it remembers so that its requests read nothing from the store.
#[derive(Debug, Default)]
pub(crate) struct ConnectionMeter {
    allowances: Allowances,
    /// Its user's own limits, as of this count of the user's revocations, which a change of them raises.
    own_limits: Option<(u64, Option<Box<UserLimits>>)>,
    /// The recipient of its last message to a user with whom it already had a conversation.
    known_peer: Option<UserId>,
}

/// What a write has taken from its user's allowances.
#[derive(Debug)]
pub(crate) struct Taken {
    user: UserId,
    pub(crate) limits: UserLimits,
    demands: Vec<Demand>,
}

/// The result of counting a write; `None` if its user has no limits.
pub(crate) type Metered = Result<Option<Box<Taken>>, ErrorBody>;

impl Service {
    /// The limits of a token's user under these policies; `None` if there are none, or the token is a backend's.
    pub(crate) fn limits_of(&self, by: &Lease, settings: &active::Active) -> Option<UserLimits> {
        let limits = settings.limits.filter(|_| by.rights == Rights::User)?;
        // While the store is being replaced, the policies hold for everybody.
        Some(with_own(limits, self.own_limits(&by.user).unwrap_or_default()))
    }

    /// [`Self::limits_of`] for a connection, as of the last check of its lease.
    pub(crate) fn limits_of_device(
        &self,
        device: &DeviceSession,
        settings: &active::Active,
    ) -> Option<UserLimits> {
        let limits = settings.limits.filter(|_| device.lease.rights == Rights::User)?;
        let (changes, cached) = (device.lease.revocations(), &mut device.meter.lock().own_limits);
        if cached.as_ref().is_none_or(|(at, _)| *at != changes) {
            *cached = self.own_limits(&device.user).ok().map(|own| (changes, own.map(Box::new)));
        }
        Some(with_own(limits, cached.as_ref().and_then(|(_, own)| own.as_deref().copied())))
    }

    fn own_limits(&self, user: &UserId) -> Result<Option<UserLimits>, ErrorBody> {
        Ok(decode(self.reads.read_inline(|view| view.user_limits(user))?.as_ref()))
    }

    /// Counts a device's write, which has this many queue references.
    pub(crate) fn meter_write(
        &self,
        device: &DeviceSession,
        (limits, settings): (Option<UserLimits>, &active::Active),
        (command, references, kind): (&Command, usize, Allowance),
        now: Instant,
    ) -> Metered {
        let Some(limits) = limits else { return Ok(None) };
        let (user, mut demands) = (device.user.clone(), Vec::with_capacity(6));
        let ConnectionMeter { allowances, known_peer, .. } = &mut *device.meter.lock();
        demands.extend([kind.times(1), kind.of_connection().times(1)]);
        if kind != Allowance::ReadMarks {
            let (begun, recipients, requests) = match command.sending().map(|it| it.target) {
                Some(Target::Conversation(_) | Target::Announcement(_)) => (0, 0, 0),
                Some(Target::User(peer)) if known_peer.as_ref() == Some(peer) => (0, 0, 0),
                _ => self.reads.read_inline(|view| reach(view, &limits, &user, command))?,
            };
            if let (Some(Target::User(peer)), 0) = (command.sending().map(|it| it.target), begun) {
                *known_peer = Some(peer.clone());
            }
            let bytes = stored_bytes(command, references, recipients);
            demands.extend([
                Demand {
                    may_overdraw: protects(command),
                    max_per_day: self.max_daily_bytes(&user, &limits, settings),
                    ..Allowance::Bytes.times(bytes)
                },
                Allowance::Conversations.times(begun),
                Allowance::Recipients.times(recipients),
                Allowance::ContactRequests.times(requests),
            ]);
            demands.retain(|demand| demand.amount > 0);
        }
        self.rate_limiters.take((&user, allowances), &limits, &demands, now)?;
        Ok(Some(Box::new(Taken { user, limits, demands })))
    }

    /// Returns what a write has taken but not used. One with an unknown outcome keeps all.
    pub(crate) fn settle(&self, mut taken: Taken, result: &Result<Committed, Failure>) {
        match result {
            Err(Failure::Submit(SubmitError::DeadlineExceeded)) => return self.keep(&taken),
            Err(_) => {}
            Ok(done) => match done.reply {
                Reply::Sent { duplicate: true, .. } | Reply::Created { duplicate: true, .. } => {}
                // An earlier message in flight has begun the conversation.
                Reply::Sent { seq: 2.., .. } => {
                    self.keep(&taken);
                    taken.demands.retain(|it| {
                        matches!(it.allowance, Allowance::Conversations | Allowance::Recipients)
                    });
                    if taken.demands.is_empty() {
                        return;
                    }
                }
                _ => return self.keep(&taken),
            },
        }
        self.refund(&taken);
    }

    /// Counts the bytes that a request has taken towards its user's share of the disk.
    pub(crate) fn keep(&self, taken: &Taken) {
        if let Some(bytes) = taken.demands.iter().find(|it| it.allowance == Allowance::Bytes) {
            self.count_stored(&taken.user, bytes.amount);
        }
    }

    pub(crate) fn refund(&self, taken: &Taken) {
        self.rate_limiters.refund(&taken.user, &taken.limits, &taken.demands);
    }

    /// Counts a request that is no write of a device. Stale settings do not refuse it, if this node reaches a leader.
    pub(crate) async fn meter(&self, by: &Lease, demands: &[Demand]) -> Metered {
        let user = &by.user;
        let take = |settings: &active::Active| {
            let Some(limits) = self.limits_of(by, settings) else { return Ok(None) };
            let mut demands = demands.to_vec();
            for bytes in demands.iter_mut().filter(|it| it.allowance == Allowance::Bytes) {
                bytes.max_per_day = self.max_daily_bytes(user, &limits, settings);
            }
            let connection = &mut Allowances::default();
            self.rate_limiters.take((user, connection), &limits, &demands, Instant::now())?;
            Ok(Some(Box::new(Taken { user: user.clone(), limits, demands })))
        };
        let refusal = match take(&self.settings.get()) {
            Err(refusal) => refusal,
            taken => return taken,
        };
        let fresh = active::fresh(self, Instant::now() + self.options.barrier_timeout).await;
        fresh.map_or(Err(refusal), |it| take(&it)).inspect_err(|_| self.hub.usage.limited(user))
    }

    /// Counts a request against a rate that no policy sets.
    pub(crate) fn meter_fixed(&self, user: &UserId, allowance: Allowance) -> Result<(), ErrorBody> {
        let (limits, demands) = (UserLimits::default(), [allowance.times(1)]);
        let owners = (user, &mut Allowances::default());
        let taken = self.rate_limiters.take(owners, &limits, &demands, Instant::now());
        taken.inspect_err(|_| self.hub.usage.limited(user))
    }

    /// Counts an HTTP request, if a user's own token has made it.
    ///
    /// # Errors
    /// `rate_limited`.
    pub async fn meter_request(&self, by: &Lease) -> Result<(), ErrorBody> {
        if by.rights == Rights::User {
            Box::pin(self.meter(by, &[Allowance::Requests.times(1)])).await?;
        }
        Ok(())
    }

    /// Counts a connection's requests. Returns how long it is to read no more.
    pub fn pace(&self, device: &DeviceSession, requests: usize, now: Instant) -> Option<Duration> {
        let (user, limits) = (&device.user, self.limits_of_device(device, &self.settings.get())?);
        let demand = Allowance::Requests.times(requests as u64);
        let pause = self.rate_limiters.count(user, &limits, demand, now);
        pause.inspect(|_| self.hub.usage.limited(user))
    }
}
