//! Stores uploaded files in an S3-compatible bucket. Each object is one part (chunk) of a file, so no multipart upload
//! is needed.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use async_trait::async_trait;
use bytes::Bytes;
use object_store::list::PaginatedListOptions;
use object_store::{Error, GetOptions, ObjectStore as _, ObjectStoreExt as _, PutPayload};
use parking_lot::Mutex;
use roost_cluster::{ObjectStore, host};
use roost_config::quote::excerpt;
use roost_outbound::{Monitor, Problem, Scope};
use roost_storage::files::bucket::{Destination, MAX_BUCKET_URL_BYTES, ObjectName};

use super::Bucket;
use super::encryption::{OVERHEAD_BYTES, decrypt, encrypt};
use super::errors::{ARCHIVED, explain};
use super::transport::Connector;

const SCHEME: &str = "s3://";
/// The stall timeout, unless `AWS_TIMEOUT` is set.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);
const REMEDY: &str = "Check that the service runs, the nodes' AWS_* variables, and their permissions; `roost files status` shows each node's errors";

/// Validates and normalizes `s3://BUCKET/PREFIX`.
pub fn bucket_url(text: &str) -> anyhow::Result<String> {
    let text = text.trim();
    ensure!(
        text.len() <= MAX_BUCKET_URL_BYTES,
        "the address is longer than {MAX_BUCKET_URL_BYTES} bytes"
    );
    let rest = text
        .split_at_checked(SCHEME.len())
        .filter(|(scheme, _)| scheme.eq_ignore_ascii_case(SCHEME));
    let (_, rest) =
        rest.with_context(|| format!("\"{}\" is not s3://BUCKET/PREFIX", excerpt(text)))?;
    let rest = rest.trim_end_matches('/');
    let (_, bucket) = super::variables::split_name(rest.split('/').next().unwrap_or_default())?;
    ensure!(
        bucket.starts_with(|it: char| it.is_ascii_alphanumeric())
            && bucket.chars().all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it)),
        "a bucket's name has only letters, digits, `.`, `-` and `_`; the AWS_* variables give the host and the credentials"
    );
    object_store::path::Path::parse(rest)
        .ok()
        .context("the prefix has an empty part, `.`, `..` or a control character")?;
    Ok(format!("{SCHEME}{rest}"))
}

/// A new folder at a [`bucket_url`], with a new key if it `encrypts`.
pub fn new_destination(url: String, encrypts: bool) -> Destination {
    Destination::new(url, rand::random(), encrypts.then(rand::random))
}

/// An S3 object store, configured by the `AWS_*` variables.
#[derive(Debug, Default)]
pub struct S3Objects {
    /// The folders that were used last, with their connections.
    open: Mutex<Vec<(String, Arc<Bucket>)>>,
    /// The last requested archived object, and the service's error.
    archived: Mutex<Option<(ObjectName, String)>>,
    monitor: Arc<Monitor>,
}

impl S3Objects {
    /// Reports persistent failures to this monitor.
    pub fn new(monitor: Arc<Monitor>) -> Self {
        Self { monitor, ..Self::default() }
    }

    fn bucket(&self, at: &Destination) -> Result<Arc<Bucket>, String> {
        let (address, mut open) = (at.to_string(), self.open.lock());
        if let Some((_, bucket)) = open.iter().find(|(cached, _)| *cached == address) {
            return Ok(bucket.clone());
        }
        let bucket =
            Bucket::open(address.trim_start_matches(SCHEME), Connector::new(STALL_TIMEOUT, false));
        open.insert(0, (address, Arc::new(bucket.map_err(cause)?)));
        open.truncate(2);
        Ok(open[0].1.clone())
    }
}

fn cause(error: impl Into<anyhow::Error>) -> String {
    format!("{:#}", error.into())
}

/// Distinguishes a missing object from a missing bucket, and from the 404 of a proxy.
fn if_present<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(why @ Error::NotFound { .. }) if why.to_string().contains("NoSuchKey") => Ok(None),
        result => result.map(Some),
    }
}

fn is_too_long(error: &Error) -> bool {
    let mut causes =
        std::iter::successors(std::error::Error::source(error), |cause| cause.source());
    causes.any(|cause| matches!(cause.downcast_ref(), Some(roost_outbound::Error::TooLong(_))))
}

#[async_trait]
impl ObjectStore for S3Objects {
    async fn put(&self, to: &Destination, name: ObjectName, bytes: Bytes) -> Result<(), String> {
        let (bucket, name) = (self.bucket(to)?, name.to_string());
        let path = bucket.path(name.as_str());
        let payload = match to.key {
            Some(key) => {
                let encrypted = host::run_blocking(move || encrypt(&key, &name, bytes.into()))
                    .await
                    .map_err(cause)?;
                PutPayload::from_iter(encrypted.ok_or("it is too long to be encrypted")?)
            }
            None => bytes.into(),
        };
        bucket.retry(|| bucket.store.put(&path, payload.clone())).await.map(drop).map_err(cause)
    }

    async fn get(&self, from: &Destination, object: ObjectName) -> Result<Option<Bytes>, String> {
        let (bucket, name) = (self.bucket(from)?, object.to_string());
        let path = bucket.path(name.as_str());
        let found = bucket.retry(|| async {
            match bucket.store.get(&path).await {
                // The transport has read all of it, within its limit.
                Ok(found) => found.bytes().await.map(Some),
                Err(why) if is_too_long(&why) => Ok(Some(Bytes::new())),
                Err(why) if explain(&why).code == ARCHIVED => {
                    *self.archived.lock() = Some((object, format!("{object}: {}", explain(&why))));
                    Ok(Some(Bytes::new()))
                }
                Err(why) => if_present(Err(why)),
            }
        });
        let Some(bytes) = found.await.map_err(cause)? else { return Ok(None) };
        let Some(key) = from.key else { return Ok(Some(bytes)) };
        host::run_blocking(move || Some(decrypt(&key, &name, bytes.into()).unwrap_or_default()))
            .await
            .map_err(cause)
    }

    async fn delete(&self, from: &Destination, name: ObjectName) -> Result<(), String> {
        let bucket = self.bucket(from)?;
        let path = bucket.path(&name.to_string());
        let deleted = bucket.retry(|| async { if_present(bucket.store.delete(&path).await) });
        deleted.await.map(drop).map_err(cause)
    }

    async fn list(
        &self,
        from: &Destination,
        after: Option<ObjectName>,
    ) -> Result<Vec<(ObjectName, u64)>, String> {
        let bucket = self.bucket(from)?;
        let (prefix, overhead) =
            (format!("{}/", bucket.prefix), from.key.map_or(0, |_| OVERHEAD_BYTES));
        let options = PaginatedListOptions {
            offset: after.map(|name| format!("{prefix}{name}")),
            ..Default::default()
        };
        // A page may be empty, or have only objects that are not Roost's.
        let objects = bucket.list(options, 1, |it| {
            let name = ObjectName::parse(it.location.as_ref().strip_prefix(&prefix)?)?;
            (Some(name) > after).then_some((name, it.size.saturating_sub(overhead)))
        });
        objects.await.map_err(cause)
    }

    async fn probe(&self, at: &Destination, name: ObjectName) -> Result<(), String> {
        let bucket = self.bucket(at)?;
        let path = bucket.path(&name.to_string());
        let options = || GetOptions { range: Some((0..1).into()), ..GetOptions::default() };
        let probed = bucket.retry(|| async {
            match bucket.store.get_opts(&path, options()).await {
                Err(why) if explain(&why).is_about_object() => Ok(()),
                found => found.map(drop),
            }
        });
        probed.await.map_err(cause)
    }

    fn refusal(&self, name: ObjectName) -> Option<String> {
        self.archived
            .lock()
            .as_ref()
            .filter(|(cached, _)| *cached == name)
            .map(|(_, why)| why.clone())
    }

    fn report(&self, activity: &str, error: Option<&str>) {
        self.monitor.device(
            activity,
            (),
            error.map(|why| Problem::new(Scope::Service, why, REMEDY)),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_one_spelling_or_is_refused() {
        assert_eq!(bucket_url(" S3://chat/文件 1// ").unwrap(), "s3://chat/文件 1");
        let longest = format!("s3://a/{}", "b".repeat(MAX_BUCKET_URL_BYTES - 7));
        assert!(bucket_url(&longest).is_ok() && bucket_url(&(longest + "b")).is_err());
        for invalid in [
            "",
            "/srv",
            "s3://",
            "s3:///a",
            "s3://a b",
            "s3://k:s@a",
            "s3://a/../b",
            "s3://a//b",
            "s3://a/\u{1b}b",
        ] {
            assert!(bucket_url(invalid).is_err(), "{invalid}");
        }
    }
}
