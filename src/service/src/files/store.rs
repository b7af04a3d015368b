//! The setting that moves files to a bucket, its status, and the check of the bucket.

use roost_api::file_store::{FileStore, FileStoreChange, FileStoreCheck, FileStoreCheckQuery};
use roost_backups::{bucket_url, new_destination};
use roost_cluster::FileError;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::files::bucket::{BucketCommand, BucketState, Destination, ObjectName, Stage};
use roost_storage::version;

use super::file_error;
use crate::errors::{bad_request, error};
use crate::{Admin, Service};

/// The value of `to` without a bucket.
const DISK: &str = "disk";
const DEFAULT_AFTER_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

fn after_ms(state: &BucketState) -> u64 {
    if state.version == 0 { DEFAULT_AFTER_MS } else { state.after_ms }
}

fn encrypts(state: &BucketState) -> bool {
    state.destination.as_ref().is_some_and(|it| it.key.is_some())
}

fn url(state: &BucketState) -> &str {
    state.destination.as_ref().filter(|_| state.is_on).map_or(DISK, |it| &it.url)
}

/// Where files go after a change: the current destination if that fits, and otherwise a new one.
fn destination(
    state: &BucketState,
    change: &FileStoreChange,
) -> Result<Option<Destination>, ErrorBody> {
    let (to, encrypt) =
        (change.to.as_deref().unwrap_or(url(state)), change.encrypt.unwrap_or(encrypts(state)));
    if to.trim().eq_ignore_ascii_case(DISK) {
        return match encrypt == encrypts(state) {
            true => Ok(None),
            false => Err(bad_request("`encrypt` applies to a bucket; name one in `to`")),
        };
    }
    let to = bucket_url(to).map_err(|why| bad_request(format!("`to`: {why}")))?;
    if state.destination.as_ref().is_some_and(|it| it.url == to) && encrypt == encrypts(state) {
        return Ok(state.destination.clone());
    }
    state.check_empty(change.abandon).map_err(bad_request)?;
    Ok(Some(new_destination(to, encrypt)))
}

impl Service {
    async fn bucket(&self) -> Result<BucketState, ErrorBody> {
        self.refreshed(false).await?;
        self.reads.view(|view| view.bucket()).await
    }

    /// The setting, where the files are, and what fails.
    pub async fn file_store(&self, _: &Admin) -> Result<FileStore, ErrorBody> {
        let (state, mut out) = (self.bucket().await?, FileStore::default());
        (out.to, out.after_ms, out.encrypt) =
            (url(&state).to_owned(), after_ms(&state), encrypts(&state));
        out.folder = state.destination.as_ref().map(ToString::to_string);
        (out.disk_bytes, out.deleting_files) = (self.cluster.file_status().bytes, state.deleting);
        (out.bucket_files, out.bucket_bytes) = (state.in_bucket().files, state.in_bucket().bytes);
        (out.waiting_files, out.waiting_bytes) = (state.waiting().files, state.waiting().bytes);
        if state.is_in_use() {
            out.errors = self.cluster.bucket_problems().await;
        }
        Ok(out)
    }

    /// Changes the setting, if every node can use the bucket, or has the space for the files that return.
    pub async fn set_file_store(
        &self,
        by: &Admin,
        change: FileStoreChange,
    ) -> Result<FileStore, ErrorBody> {
        let state = self.bucket().await?;
        self.require_version(version::FILE_BUCKETS)?;
        let to = destination(&state, &change)?;
        match &to {
            Some(at) if change.to.is_some() || to != state.destination => {
                let probed = self.cluster.probe_bucket(at).await;
                probed.map_err(|why| bad_request(format!("{} cannot be used: {why}", at.url)))?;
            }
            None if state.is_on => {
                let fits =
                    self.cluster.check_space_for_return(state.total(&[Stage::Moved]).charged());
                fits.map_err(|why| bad_request(why.to_string()))?;
            }
            _ => {}
        }
        let (to, after_ms) = (to.map(Box::new), change.after_ms.unwrap_or(after_ms(&state)));
        self.commit(Command::Bucket(BucketCommand::Set {
            version: state.version,
            to,
            after_ms,
            abandons: change.abandon,
        }))
        .await?;
        tracing::info!(by = by.user.as_str(), ?change, "changed where files are stored");
        self.file_store(by).await
    }

    /// Compares a page of the bucket with the state.
    pub async fn check_file_store(
        &self,
        _: &Admin,
        query: FileStoreCheckQuery,
    ) -> Result<FileStoreCheck, ErrorBody> {
        let parse = |name| {
            ObjectName::parse(name).ok_or_else(|| bad_request("`after` is not a page's `next`"))
        };
        let after = query.after.as_deref().map(parse).transpose()?;
        self.refreshed(false).await?;
        let page = self.cluster.check_bucket(after, query.read).await.map_err(|why| match why {
            FileError::Bucket(why) => {
                error(ErrorCode::NotAvailable, format!("the bucket cannot be read: {why}"))
            }
            why => file_error(&why),
        })?;
        let mut out = FileStoreCheck::default();
        [out.lost, out.orphans] =
            [page.lost, page.orphans].map(|names| names.iter().map(ToString::to_string).collect());
        (out.intact, out.next) = (page.intact, page.next.map(|name| name.to_string()));
        Ok(out)
    }
}
