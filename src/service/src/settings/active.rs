//! This node's versioned cache of the settings that requests are checked against.
//!
//! The cache may be stale, so it never decides a request alone. A command that it allows carries the settings version,
//! and is rejected at apply time if the settings have changed. Every other check uses [`fresh`].

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use roost_api::usage::UserLimits;
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use tokio::time::Instant;

use super::stored;
use crate::errors::submit_error;
use crate::policies::disk_shares::HeavyUsers;
use crate::policies::{self, Policies};
use crate::revocations::Revocations;
use crate::{Service, filter, signers};

/// The policies, the filter and the revocations at one version.
#[derive(Debug, Default)]
pub struct Active {
    /// The settings version; `None` before the first read, and under state machine versions without one.
    pub version: Option<u64>,
    /// The newest log index that was applied when they were read.
    applied: Option<u64>,
    /// The cluster's policies.
    pub policies: Policies,
    /// Their per-user limits, if they set any.
    pub(crate) limits: Option<UserLimits>,
    pub(crate) heavy_users: HeavyUsers,
    /// The message filter, if one is set.
    pub filter: Option<filter::Settings>,
    pub revocations: Revocations,
    /// The address at which people sign in.
    pub sign_in_url: Option<String>,
    pub sign_in_provider: Option<crate::users::providers::ProviderTerms>,
}

/// This node's copy.
#[derive(Debug, Default)]
pub struct Cache {
    active: RwLock<Arc<Active>>,
    /// Held while the store is read, so that an older read never replaces a newer one.
    loading: Mutex<()>,
}

impl Cache {
    /// The cached settings, which may be stale.
    pub fn get(&self) -> Arc<Active> {
        Arc::clone(&self.active.read())
    }
}

/// Brings the copy, and the accepted token keys, up to date with this node's store.
pub fn load(service: &Service) -> Result<Arc<Active>, ErrorBody> {
    let (cache, store) = (&service.settings, service.cluster.store());
    let cached = cache.get();
    if cached.version.is_some() && cached.version == store.settings_version() {
        return Ok(cached);
    }
    let _loading = cache.loading.lock();
    // Read both before the settings, which are then at least as new.
    let applied = store.applied_state().applied.map(|position| position.index);
    let version = store.settings_version();
    let cached = cache.get();
    if cached.version == version && (version.is_some() || cached.applied == applied) {
        return Ok(cached);
    }
    let policies =
        policies::stored::decode(service.reads.metadata(&MetadataKey::policies())?.as_ref());
    let heavy_users = stored(service, &HeavyUsers::metadata_key())?.unwrap_or_default();
    let filter = stored(service, &filter::Settings::metadata_key())?;
    let filter = filter.map(filter::Settings::with_default_kinds);
    let revocations = stored(service, &Revocations::metadata_key())?.unwrap_or_default();
    let (sign_in_url, sign_in_provider) = crate::users::providers::cached_part(service)?;
    signers::load_keys(service)?;
    if filter != cached.filter {
        service.filter.reset();
    }
    let limits =
        crate::policies::limits::enforced(&policies, service.options.raises_default_limits);
    let active = Arc::new(Active {
        version,
        applied,
        policies,
        limits,
        heavy_users,
        filter,
        revocations,
        sign_in_url,
        sign_in_provider,
    });
    *cache.active.write() = Arc::clone(&active);
    if active.revocations != cached.revocations {
        service.hub.recheck_sessions();
    }
    Ok(active)
}

/// The settings with every change that was acknowledged, at any node, before this call.
///
/// # Errors
/// `not_available` if this node cannot confirm that by the deadline.
pub(crate) async fn fresh(service: &Service, deadline: Instant) -> Result<Arc<Active>, ErrorBody> {
    service.cluster.read_barrier(deadline).await.map_err(|why| submit_error(&why))?;
    load(service)
}

/// [`fresh`] for a command, which counts against the node's budget while it waits. If it `was_rejected` as stale, the entry
/// that rejected it replaces the read barrier, since it follows all that was acknowledged before the command began.
pub(crate) async fn fresh_for(
    service: &Service,
    (command, was_rejected): (&Command, bool),
    deadline: Instant,
) -> Result<Arc<Active>, ErrorBody> {
    // Without references, it takes nothing of any user's share.
    let waiting = service.budget.take(&UserId::feed(), command, 0, Instant::now());
    let _waiting = waiting.map_err(|why| submit_error(&why))?;
    if !was_rejected {
        return fresh(service, deadline).await;
    }
    service.reads.wait(service.cluster.decided_index(), deadline).await?;
    load(service)
}
