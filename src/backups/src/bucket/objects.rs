//! The objects of files that have moved to an S3-compatible bucket. Each is one part, so no upload has several requests.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use async_trait::async_trait;
use bytes::Bytes;
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::{Error, ObjectStore as _, PutPayload};
use parking_lot::Mutex;
use roost_cluster::{ObjectStore, host};
use roost_config::quote::excerpt;
use roost_outbound::{Monitor, Problem, Scope};
use roost_storage::files::bucket::{Destination, MAX_BUCKET_URL_BYTES, ObjectName};

use super::Bucket;
use super::encryption::{OVERHEAD_BYTES, decrypt, encrypt};
use super::transport::Connector;
use crate::limits::MAX_LISTING_PAGES;

const SCHEME: &str = "s3://";
/// How long no byte may move, unless `AWS_TIMEOUT` says otherwise.
const STALL: Duration = Duration::from_secs(20);
const REMEDY: &str = "Check that the service runs, the nodes' AWS_* variables, and their permissions; `roost files status` shows each node's errors";

/// Checks `s3://BUCKET/PREFIX` as somebody typed it, and gives its one spelling.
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
    let bucket = rest.split('/').next().unwrap_or_default();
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

/// Reaches buckets as the `AWS_*` variables say.
#[derive(Debug, Default)]
pub struct S3Objects {
    /// The folder that was used last, with its connections.
    open: Mutex<Option<(String, Arc<Bucket>)>>,
    monitor: Arc<Monitor>,
}

impl S3Objects {
    /// Lasting failures go to this monitor.
    pub fn new(monitor: Arc<Monitor>) -> Self {
        Self { open: Mutex::default(), monitor }
    }

    fn bucket(&self, at: &Destination) -> Result<Arc<Bucket>, String> {
        let (address, mut open) = (at.to_string(), self.open.lock());
        if let Some((_, bucket)) = open.as_ref().filter(|(known, _)| *known == address) {
            return Ok(bucket.clone());
        }
        let bucket = Bucket::open(
            address.trim_start_matches(SCHEME),
            Connector { stall: STALL, is_for_backups: false },
        );
        Ok(open.insert((address, Arc::new(bucket.map_err(cause)?))).1.clone())
    }
}

fn cause(error: impl Into<anyhow::Error>) -> String {
    format!("{:#}", error.into())
}

/// S3's code for an error, with what it means. The library's text differs for each request, and hides the code at its end.
fn explain(error: Error) -> Error {
    let text = error.to_string();
    let code =
        text.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<')).map(|(code, _)| code);
    let meaning = match (code, &error) {
        (Some("NoSuchBucket"), _) => "the bucket does not exist",
        (
            Some("InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken" | "InvalidToken"),
            _,
        ) => "the credentials are rejected; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        (Some("RequestTimeTooSkewed"), _) => "this node's clock is wrong",
        (Some("AuthorizationHeaderMalformed" | "PermanentRedirect"), _) => {
            "the region is wrong; check AWS_REGION"
        }
        (Some("AccessDenied"), _)
        | (_, Error::PermissionDenied { .. } | Error::Unauthenticated { .. }) => {
            "permission denied"
        }
        (Some(_), _) => "the request was refused",
        (None, Error::NotFound { .. }) => "this address is unknown there; check AWS_ENDPOINT",
        (None, _) => return error,
    };
    let code = code.map(|code| format!(" ({})", excerpt(code))).unwrap_or_default();
    Error::Generic { store: "S3", source: format!("{meaning}{code}").into() }
}

/// Makes a request, with a few quick retries.
async fn request<T, F: Future<Output = Result<T, Error>>>(
    bucket: &Bucket,
    send: impl Fn() -> F,
) -> Result<T, String> {
    let answer = bucket.retry(|| async { send().await.map_err(explain) }).await;
    answer.map_err(|why| cause(why).trim_start_matches("Generic S3 error: ").to_owned())
}

/// Tells a missing object from a missing bucket, and from the 404 of a proxy.
fn if_present<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(why @ Error::NotFound { .. }) if why.to_string().contains("NoSuchKey") => Ok(None),
        answer => answer.map(Some),
    }
}

/// Whether an object is far too long, or a lifecycle rule has archived it.
fn is_unreadable(error: &Error) -> bool {
    let mut causes =
        std::iter::successors(std::error::Error::source(error), |cause| cause.source());
    causes.any(|cause| matches!(cause.downcast_ref(), Some(roost_outbound::Error::TooLong(_))))
        || error.to_string().contains("<Code>InvalidObjectState<")
}

#[async_trait]
impl ObjectStore for S3Objects {
    async fn put(&self, to: &Destination, name: ObjectName, bytes: Bytes) -> Result<(), String> {
        let (bucket, name) = (self.bucket(to)?, name.to_string());
        let path = bucket.prefix.child(name.as_str());
        let payload = match to.key {
            Some(key) => {
                let encrypted =
                    host::apart(move || encrypt(&key, &name, bytes.into())).await.map_err(cause)?;
                PutPayload::from_iter(encrypted.ok_or("it is too long to be encrypted")?)
            }
            None => bytes.into(),
        };
        request(&bucket, || bucket.store.put(&path, payload.clone())).await.map(drop)
    }

    async fn get(&self, from: &Destination, name: ObjectName) -> Result<Option<Bytes>, String> {
        let (bucket, name) = (self.bucket(from)?, name.to_string());
        let path = bucket.prefix.child(name.as_str());
        let found = request(&bucket, || async {
            match bucket.store.get(&path).await {
                // The transport has read all of it, within its limit.
                Ok(found) => found.bytes().await.map(Some),
                Err(why) if is_unreadable(&why) => Ok(Some(Bytes::new())),
                Err(why) => if_present(Err(why)),
            }
        });
        let Some(bytes) = found.await? else { return Ok(None) };
        let Some(key) = from.key else { return Ok(Some(bytes)) };
        host::apart(move || Some(decrypt(&key, &name, bytes.into()).unwrap_or_default()))
            .await
            .map_err(cause)
    }

    async fn delete(&self, from: &Destination, name: ObjectName) -> Result<(), String> {
        let bucket = self.bucket(from)?;
        let path = bucket.prefix.child(name.to_string());
        request(&bucket, || async { if_present(bucket.store.delete(&path).await) }).await.map(drop)
    }

    async fn list(
        &self,
        from: &Destination,
        after: Option<ObjectName>,
    ) -> Result<Vec<(ObjectName, u64)>, String> {
        let bucket = self.bucket(from)?;
        let (prefix, overhead) =
            (format!("{}/", bucket.prefix), from.key.map_or(0, |_| OVERHEAD_BYTES));
        let mut options = PaginatedListOptions {
            offset: after.map(|name| format!("{prefix}{name}")),
            ..Default::default()
        };
        // A page may be empty, or have only objects that are not Roost's.
        for _ in 0..MAX_LISTING_PAGES {
            let page =
                request(&bucket, || bucket.store.list_paginated(Some(&prefix), options.clone()))
                    .await?;
            let objects = page.result.objects.iter().filter_map(|it| {
                let name = ObjectName::parse(it.location.as_ref().strip_prefix(&prefix)?)?;
                (Some(name) > after).then_some((name, it.size.saturating_sub(overhead)))
            });
            let objects: Vec<_> = objects.collect();
            options.page_token = page.page_token;
            if !objects.is_empty() || options.page_token.is_none() {
                return Ok(objects);
            }
        }
        Err(format!("the listing has more than {MAX_LISTING_PAGES} pages"))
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
        for wrong in [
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
            assert!(bucket_url(wrong).is_err(), "{wrong}");
        }
    }
}
