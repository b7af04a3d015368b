//! Cluster-wide settings, stored as replicated metadata records that each node watches.

pub mod active;
pub mod change;

pub(crate) mod long_text;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::store::MetadataKey;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::errors::{bad_request, submit_error};
use crate::{Service, signers};

/// Poll interval when no settings change is signalled.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Poll interval while this node's token keys are unpublished.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) fn start(service: &Arc<Service>) {
    let job = Job::every("settings", POLL_INTERVAL).and_on(service.hub.settings_changed());
    service.spawn(job, |it| follow(it).boxed());
}

async fn follow(service: &Service) {
    let mut is_done = true;
    while jobs::tick_after(if is_done { POLL_INTERVAL } else { FAST_POLL_INTERVAL }).await {
        let has_features = service.features().map(|it| it.follow_settings()).is_ok();
        is_done = active::load(service).is_ok() && signers::follow(service).await && has_features;
    }
}

/// A setting, as this node has it; `None` if there is none.
pub async fn read<T: DeserializeOwned>(
    service: &Service,
    key: MetadataKey,
) -> Result<Option<T>, ErrorBody> {
    let record = service.reads.view(move |view| view.metadata(&key)).await?;
    Ok(decode(record.as_ref()))
}

/// Like [`read`], but inline.
pub fn stored<T: DeserializeOwned>(
    service: &Service,
    key: &MetadataKey,
) -> Result<Option<T>, ErrorBody> {
    Ok(decode(service.reads.metadata(key)?.as_ref()))
}

pub fn decode<T: DeserializeOwned>(record: Option<&Bytes>) -> Option<T> {
    serde_json::from_slice(record?).ok()
}

/// Overwrites a setting for all nodes, or removes it. A value that depends on the old one needs [`change`].
pub async fn keep<T: Serialize>(
    service: &Service,
    key: MetadataKey,
    value: Option<&T>,
) -> Result<(), ErrorBody> {
    let done = service.propose(metadata_command(key, value)?, service.deadline()).await;
    done.map(drop).map_err(|why| submit_error(&why))
}

/// The command that sets or removes a metadata record.
pub fn metadata_command<T: Serialize>(
    about: MetadataKey,
    value: Option<&T>,
) -> Result<Command, ErrorBody> {
    let value = value.map(serde_json::to_vec).transpose();
    let value = value.map_err(|why| bad_request(why.to_string()))?.map(Bytes::from);
    Ok(Command::SetMetadata { about, value })
}
