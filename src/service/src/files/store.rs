//! Service methods that configure and check the S3 bucket to which uploaded files move.

use roost_api::file_store::{FileStore, FileStoreChange, FileStoreCheck, FileStoreCheckQuery};
use roost_backups::{bucket_url, check_distinct, new_destination};
use roost_cluster::{FileError, share_after};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::files::bucket::{BucketCommand, BucketState, Destination, ObjectName, Stage};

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

fn has_objects(state: &BucketState) -> bool {
    state.check_empty(true).is_err()
}

/// The object after which a page begins.
pub fn cursor(after: Option<&str>) -> Result<Option<ObjectName>, ErrorBody> {
    after
        .map(|name| {
            ObjectName::parse(name).ok_or_else(|| bad_request("`after` is not a page's `next`"))
        })
        .transpose()
}

fn url(state: &BucketState) -> &str {
    state.destination.as_ref().filter(|_| state.is_on).map_or(DISK, |it| &it.url)
}

/// Where files go after a change: the current destination if that fits, and otherwise a new one.
fn destination(
    state: &BucketState,
    change: &FileStoreChange,
    previous: Option<Destination>,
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
    if let Some(current) = state.destination.as_ref().filter(|_| has_objects(state)) {
        check_distinct(&to, &current.url).map_err(|why| bad_request(why.to_string()))?;
        // With the same folder and key, objects that the operator has copied count.
        let same_folder = (encrypt == encrypts(state))
            .then(|| Destination::new(to.clone(), current.folder, current.key));
        let reverted = previous.filter(|it| it.url == to && it.key.is_some() == encrypt);
        return Ok(Some(reverted.or(same_folder).unwrap_or_else(|| new_destination(to, encrypt))));
    }
    state.check_empty(change.abandon).map_err(bad_request)?;
    Ok(Some(new_destination(to, encrypt)))
}

impl Service {
    async fn bucket(&self) -> Result<BucketState, ErrorBody> {
        self.read_barrier().await?;
        self.reads.view(|view| view.bucket()).await
    }

    /// The file store's setting, file locations and errors.
    pub async fn file_store(&self, _: &Admin) -> Result<FileStore, ErrorBody> {
        let (state, mut out) = (self.bucket().await?, FileStore::default());
        (out.to, out.after_ms, out.encrypt) =
            (url(&state).to_owned(), after_ms(&state), encrypts(&state));
        out.folder = state.destination.as_ref().map(ToString::to_string);
        (out.disk_bytes, out.deleting_files) = (self.cluster.file_status().bytes, state.deleting);
        (out.bucket_files, out.bucket_bytes) = (state.in_bucket().files, state.in_bucket().bytes);
        (out.waiting_files, out.waiting_bytes) = (state.waiting().files, state.waiting().bytes);
        if let Some(relocation) = self.reads.view(|view| view.relocation()).await? {
            out.previous_folder = Some(relocation.from.to_string());
            if state.is_on {
                out.waiting_files += share_after(relocation.copied, out.bucket_files);
                out.waiting_bytes += share_after(relocation.copied, out.bucket_bytes);
            }
        }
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
        let previous = self.reads.view(|view| view.relocation()).await?.map(|it| it.from);
        let is_settled = previous.is_none();
        let (to, mut version) = (destination(&state, &change, previous)?, state.version);
        let new_bucket = to.clone().filter(|_| to != state.destination);
        if let Some(at) = &new_bucket {
            self.features()?.admit_bucket(at).await?;
        }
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
        if let Some(to) = new_bucket.filter(|_| has_objects(&state)) {
            // Otherwise the operator would be told to delete the old folder, which is the only one.
            let is_renamed = match &state.destination {
                Some(old) if is_settled => self.cluster.is_same_folder(&to, old).await,
                _ => false,
            };
            self.commit(Command::Bucket(BucketCommand::Relocate { version, to: to.into() }))
                .await?;
            version += 1;
            if is_renamed {
                self.commit(Command::Bucket(BucketCommand::Relocated { version, upto: None }))
                    .await?;
            }
        }
        let (to, after_ms) = (to.map(Box::new), change.after_ms.unwrap_or(after_ms(&state)));
        self.commit(Command::Bucket(BucketCommand::Set {
            version,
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
        let after = cursor(query.after.as_deref())?;
        self.read_barrier().await?;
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

/// The node that has yet to fetch files of a restore. Only it knows where they are.
pub fn restoring_node(service: &Service) -> Option<roost_cluster::NodeId> {
    crate::settings::stored(service, &roost_backups::FileSource::about_node()).ok()?
}
