//! Handles `connect`: token check, read barrier, device registration and hub registration.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::{ClaimTime, SubmitError, host};
use roost_config::auth::Credential;
use roost_protocol::limits::window_size;
use roost_protocol::{CloseCode, Connect, Connected, ErrorBody, ErrorCode, Limits, build};
use roost_storage::command::Command;
use roost_storage::model::{DeviceId, UserId};
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::device_kind;
use super::resume::{ClientPosition, MAX_AFTER, Numbers, Start};
use super::session::DeviceSession;
use crate::convert::device_id;
use crate::errors::{bad_request, error, submit_error};
use crate::hub::notifier::{Notifier, REPLACED};
use crate::hub::registry::{Registration, UntimestampedSession};
use crate::policies::metering::REQUESTS_PER_CONNECTION;
use crate::policies::rates::Allowance;
use crate::{Lease, Service, notifications, providers};

/// Delay before asking the leader again for a connection's timestamp.
const CLAIM_RETRY_DELAY: Duration = Duration::from_millis(100);

/// An admitted client's initial session state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    /// The request ID.
    pub id: u64,

    /// The response.
    pub connected: Connected,
    /// Pushes start above this sequence.
    pub start: u64,
    /// The device's acknowledged sequence, which may be above `start`.
    pub cursor: u64,
    /// The window; 0 for no pushes.
    pub window: u64,
    /// The client's sequence offset. The other fields use the queue's own sequences.
    pub numbers: Numbers,
}

/// An admitted client and its hub registration.
pub struct Admitted {
    /// The session state machine's initial state.
    pub admission: Admission,
    /// The hub registration, held for the session's lifetime.
    pub seat: Registration,
    /// When the token ends, in milliseconds since the Unix epoch.
    pub expires_at_ms: u64,
    /// The device, as the caller of its commands.
    pub device_session: Arc<DeviceSession>,
}

/// Admits a client.
///
/// # Errors
/// `unauthorized` for an invalid token; `bad_request` for an out-of-range `after`; otherwise the cluster's error.
pub async fn admit(
    service: &Service,
    id: u64,
    connect: Connect,
    notifier: Arc<Notifier>,
) -> Result<Admitted, ErrorBody> {
    let device = device_id(&connect.device.id)?;
    if connect.after.is_some_and(|after| after >= MAX_AFTER) {
        return Err(bad_request("`after` exceeds the largest possible sequence number"));
    }
    service.await_start().await;
    service.check_fit()?;
    let lease = Lease::new(authorize(service, &connect, &device).await?);
    let requests = [Allowance::Requests.times(REQUESTS_PER_CONNECTION)];
    let deadline = service.deadline();

    let arrival = service.hub.arrival();
    let BarrierResult { since, index } =
        barrier_and_timestamp(service, &lease.user, &connect, deadline).await?;
    let refusal = lease.check_as(service, Some(&device)).err();
    match refusal.or_else(|| service.reads.check_token(&lease, Some(&device)).err()) {
        // A suspension may have ended meanwhile.
        Some(_) if index.is_none() => return Err(providers::not_caught_up()),
        Some(rejection) => return Err(rejection),
        None => {}
    }
    // Not before: a revoked token must not use up its user's allowance.
    Box::pin(service.meter(&lease, &requests)).await?;
    service.admit_account(&lease, connect.token.as_str()).await?;
    let user = lease.user.clone();
    let expires_at_ms = lease.expires_at_ms;
    let kind = device_kind(connect.device.kind);
    let device_session = DeviceSession {
        user: user.clone(),
        device: device.clone(),
        kind,
        meter: Mutex::default(),
        lease,
        submitted: Default::default(),
    };
    device_session.register(service, connect.background, deadline).await?;
    if index.is_some() {
        Box::pin(notifications::access::renew(service, &device_session.lease, &device)).await;
    }
    let logout_key = match connect.logout_key {
        true => service.logout_key(&device_session.lease, &device, index.is_some()).await,
        false => None,
    };

    let now_ms = service.cluster.unix_ms();
    notifier.set_background(connect.background);
    let registration = service.hub.register(
        &user,
        (&device, kind),
        (arrival, since),
        now_ms,
        Arc::clone(&notifier),
    );
    match since {
        Some(since) => service.cluster.claim_device(&user, &device, since),
        None => claim_later(service, registration.untimestamped(), &user, &device),
    }
    // A revocation since the check above found no session to close.
    device_session.check(service)?;
    // The hub reports growth from here on. Earlier growth is covered by these bounds.
    let applied = service.cluster.applied();
    let (bounds, mark) = service.reads.bounds_with_resume_token(&user)?;
    if planted::is(Bug::CursorByPush) {
        let (user, device, seq) = (user.clone(), device.clone(), bounds.tail);
        let push = Command::Acknowledge { user, device, seq };
        drop(service.cluster.submit(push, deadline));
    }
    let cursor = match service.reads.device(&user, &device)? {
        Some(record) => record.cursor,
        None if service.reads.why_gone(&user, &device)? == Some(CloseCode::Replaced) => {
            notifier.set_flag(REPLACED);
            0
        }
        None => return Err(error(ErrorCode::Unauthorized, "this device was removed")),
    };

    let position = ClientPosition {
        after: connect.after,
        is_token_known: knows_resume_tokens(service, &connect)?,
        ahead: index.is_some_and(|index| connect.applied.is_some_and(|seen| seen > index)),
        assigned_offset: service.reads.seq_offset(&user, &device),
    };
    let Start { after: start, numbers, resumed, missed, restored } = position.start(bounds, cursor);
    if restored && position.is_token_known.is_none() {
        service.reads.set_seq_offset(&user, &device, numbers);
    }
    let is_far_behind =
        connect.max_backlog.is_some_and(|max| bounds.tail.saturating_sub(start) > max);
    let window = if is_far_behind { 0 } else { u64::from(window_size(connect.window)) };
    let changes = match is_far_behind && resumed && connect.changes {
        true => Box::pin(service.reads.backlog_changes(&user, (start, bounds.tail))).await?,
        false => None,
    };
    let connected = build!(Connected {
        user: user.as_str().into(),
        device: connect.device,
        node: service.cluster.node_id(),
        // A renumbered device's queue appears to start after its acknowledged items.
        head: if restored { start + 1 } else { bounds.head },
        tail: bounds.tail,
        cursor,
        resumed,
        missed,
        restored,
        applied,
        mark,
        server_time_ms: now_ms,
        limits: build!(Limits { window }),
        logout_key,
        cache_valid: !restored && connect.mark.is_some() && connect.cache_mark.is_some(),
        changes,
        site: service.site_progress(),
        previous_owner_deleted_at_ms: service
            .reads
            .read_inline(|view| view.deleted_to_ms(&user))?
            .filter(|ms| *ms < u64::MAX),
    });
    let admission = Admission { id, connected, start, cursor, window, numbers };
    Ok(Admitted {
        admission,
        seat: registration,
        expires_at_ms,
        device_session: Arc::new(device_session),
    })
}

async fn authorize(
    service: &Service,
    connect: &Connect,
    device: &DeviceId,
) -> Result<Credential, ErrorBody> {
    let identity = providers::verify(service, connect.token.as_str()).await?;
    if identity.scopes().is_some() {
        return Err(error(ErrorCode::Unauthorized, "a token with scopes is only for the HTTP API"));
    }
    if identity.device.as_ref().is_some_and(|bound| bound != device) {
        return Err(error(ErrorCode::Unauthorized, "the token is for another device"));
    }
    Ok(identity)
}

/// Whether this node recognizes the client's resume tokens; `None` without one for its position.
fn knows_resume_tokens(service: &Service, connect: &Connect) -> Result<Option<bool>, ErrorBody> {
    let knows = |mark: &str| service.reads.knows(mark);
    let Some(mark) = &connect.mark else { return Ok(None) };
    Ok(Some(knows(mark)? && connect.cache_mark.as_deref().map_or(Ok(true), knows)?))
}

/// The result of the read barrier.
struct BarrierResult {
    /// When the client connected; `None` if no leader responded.
    since: Option<ClaimTime>,
    /// The read index, if this node has applied it.
    index: Option<u64>,
}

/// Runs a read barrier and timestamps the connection. The timestamp comes first, since the client may move to another
/// node during a long wait. If the barrier fails, a client is admitted only with a position that this node has and a
/// resume token that it knows.
async fn barrier_and_timestamp(
    service: &Service,
    user: &UserId,
    connect: &Connect,
    deadline: Instant,
) -> Result<BarrierResult, ErrorBody> {
    let timeout = || (Instant::now() + service.options.barrier_timeout).min(deadline);
    let cluster = &service.cluster;
    let is_behind_client = connect.applied.is_some_and(|seen| seen > cluster.applied());
    let (mut leader_read, caught_up) = tokio::join!(
        cluster.read_point(timeout()),
        service.reads.catch_up(connect.applied, deadline),
    );
    caught_up?;
    if is_behind_client && leader_read.is_err() {
        // There may be a leader by now.
        leader_read = cluster.read_point(timeout()).await;
    }
    let since = leader_read.as_ref().ok().map(|point| point.time);
    let applied_index = match leader_read {
        Ok(point) => cluster.reach(point, timeout()).await.map(|()| point.index),
        Err(why) => Err(why),
    };
    let why = match applied_index {
        Ok(index) => return Ok(BarrierResult { since, index: Some(index) }),
        Err(why) => why,
    };
    let bounds = service.reads.queue_bounds(user)?;
    let is_resume_token_known = knows_resume_tokens(service, connect)?;
    match (why, connect.after) {
        (SubmitError::NotAvailable | SubmitError::DeadlineExceeded, Some(after))
            if is_resume_token_known != Some(false)
                && Numbers::of(after).read(after) <= bounds.tail =>
        {
            Ok(BarrierResult { since, index: None })
        }
        // Nothing was proposed: a read that timed out is no unknown outcome.
        (SubmitError::DeadlineExceeded, _) => Err(submit_error(&SubmitError::NotAvailable)),
        (why, _) => Err(submit_error(&why)),
    }
}

/// Announces a device that connected without a leader to the peers, once there is a leader.
fn claim_later(
    service: &Service,
    registration: UntimestampedSession,
    user: &UserId,
    device: &DeviceId,
) {
    let (cluster, user, device) = (service.cluster.clone(), user.clone(), device.clone());
    let timeout = service.options.barrier_timeout;
    host::spawn(async move {
        while registration.is_registered() {
            match cluster.read_barrier(Instant::now() + timeout).await {
                Ok(point) => {
                    // A client that vanished silently may be connected elsewhere by now.
                    if registration.is_alive().await && registration.set_timestamp(point.time) {
                        cluster.claim_device(&user, &device, point.time);
                    }
                    return;
                }
                Err(SubmitError::Stopped) => return,
                // Avoids spinning if the barrier fails immediately.
                Err(_) => tokio::time::sleep(CLAIM_RETRY_DELAY).await,
            }
        }
    });
}
