//! An S3 client for the objects under one bucket prefix.
//!
//! Transfers have no overall timeout. After a failure, a download resumes at its offset and a multipart upload at its
//! part. A failed or cancelled upload is aborted. `object_store` retries temporary error responses. Lost connections are
//! retried here, because that library limits the total retry time.

mod transport;
pub(crate) mod errors;
pub(crate) mod variables;
mod encryption;
pub(crate) mod objects;
pub(crate) mod window;

use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsAuthorizer};
use object_store::client::{HttpConnector as _, HttpRequest, HttpRequestBody};
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::multipart::MultipartStore as _;
use object_store::path::Path as ObjectPath;
use object_store::signer::Signer as _;
use object_store::{
    BackoffConfig, ClientConfigKey, ClientOptions, GetOptions, GetRange, ObjectMeta,
    ObjectStore as _, ObjectStoreExt as _, PutPayload, RetryConfig,
};
use reqwest::Method;
use roost_config::duration;
use roost_outbound::Backoff;
use tokio::time::{Instant, sleep, timeout};

use self::transport::{Connector, Signer, TransientError, is_on};
use super::limits::MAX_LISTING_PAGES;
use super::location::Content;
use super::sealed::create;

pub use self::transport::reach_buckets;

/// The stall timeout, unless `AWS_TIMEOUT` is set.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// A transfer is given up after this many stall limits without progress.
const MAX_STALLS: u32 = 4;
/// The smallest part that S3 accepts, so that a dropped connection costs little.
const PART_BYTES: usize = 5 << 20;
/// S3 accepts 10,000 parts, and the length is not known, so their size doubles after this many.
const PARTS_PER_SIZE: usize = 1_000;
/// Parts that are uploaded at a time.
const UPLOAD_CONCURRENCY: usize = 2;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));
/// How long a stopping process waits to abort its upload.
pub const ABORT_GRACE: Duration = Duration::from_secs(10);

/// A bucket and a prefix.
#[derive(Debug)]
pub(crate) struct Bucket {
    store: AmazonS3,
    prefix: ObjectPath,
    options: ClientOptions,
    region: String,
    connector: Connector,
    _signer: Arc<OnceLock<Signer>>,
    /// Whether a request has succeeded. Before that, a wrong address is likelier than an outage.
    has_answered: AtomicBool,
    window: window::Shared,
}

/// The failures since the last progress.
#[derive(Default)]
struct Failures {
    since: Option<Instant>,
    count: u32,
    stalls: u32,
}

impl Bucket {
    /// Reads `bucket/prefix`. The `AWS_*` variables say where the store is, and give the credentials.
    pub(crate) fn new(address: &str) -> anyhow::Result<Self> {
        Self::open(address, Connector::new(STALL_TIMEOUT, true))
    }

    fn open(address: &str, mut connector: Connector) -> anyhow::Result<Self> {
        let variables::Address { bucket, prefix, variables } = variables::Address::parse(address)?;
        // Not every provider has the request that deletes several objects.
        let mut builder = AmazonS3Builder::new().with_disable_bulk_delete(true);
        let mut options = ClientOptions::new();
        for (name, value) in &variables {
            match name.to_lowercase().parse() {
                Ok(AmazonS3ConfigKey::Client(ClientConfigKey::Timeout)) => {
                    connector.stall = duration::parse(value).context("AWS_TIMEOUT")?;
                }
                Ok(AmazonS3ConfigKey::Client(key)) => options = options.with_config(key, value),
                Ok(key) => builder = builder.with_config(key, value),
                Err(_) => {}
            }
        }
        let options = options.with_timeout_disabled();
        if let Some(endpoint) = builder.get_config_value(&AmazonS3ConfigKey::Endpoint) {
            match url::Url::parse(&endpoint).as_ref().map(url::Url::scheme) {
                Ok("https") => {}
                Ok("http") if is_on(&options, ClientConfigKey::AllowHttp) => {}
                Ok("http") => {
                    bail!("{endpoint} is not encrypted: use https://, or set AWS_ALLOW_HTTP=true")
                }
                _ => bail!("AWS_ENDPOINT: {endpoint:?} is no address; begin it with https://"),
            }
        }
        let region = builder.get_config_value(&AmazonS3ConfigKey::Region);
        let (region, signer) = (region.unwrap_or_else(|| "us-east-1".to_owned()), Arc::default());
        connector.signer = Arc::downgrade(&signer);
        let store = builder
            .with_bucket_name(bucket)
            .with_client_options(options.clone())
            .with_http_connector(connector.clone())
            .with_retry(RetryConfig {
                max_retries: if connector.is_for_backups { 9 } else { 2 },
                retry_timeout: Duration::MAX,
                backoff: BackoffConfig {
                    max_backoff: Duration::from_secs(5),
                    base: 3.0,
                    ..BackoffConfig::default()
                },
            })
            .build()?;
        signer.get_or_init(|| Signer {
            credentials: store.credentials().clone(),
            region: region.clone(),
        });
        Ok(Self {
            _signer: signer,
            store,
            prefix: ObjectPath::parse(prefix.trim_end_matches('/'))?,
            options,
            region,
            connector,
            has_answered: AtomicBool::new(false),
            window: window::Shared::default(),
        })
    }

    /// Pauses before the next attempt, or gives up.
    async fn pause(&self, failures: &mut Failures, why: TransientError) -> anyhow::Result<()> {
        failures.count += 1;
        failures.stalls += u32::from(matches!(why, TransientError::Stall(_)));
        let elapsed = failures.since.get_or_insert_with(Instant::now).elapsed();
        let Failures { count, stalls, .. } = *failures;
        let should_give_up = match why {
            TransientError::Status(..) => bail!("{why}"),
            // File requests give up early: either a client is waiting, or a job will retry.
            _ if !self.connector.is_for_backups => count >= 3 || stalls >= 1,
            _ if !self.has_answered.load(Ordering::Relaxed) => count >= 6 || stalls >= 2,
            _ => {
                elapsed >= self.connector.stall.saturating_mul(MAX_STALLS)
                    && (count >= 8 || stalls >= 3)
            }
        };
        if should_give_up {
            bail!("{why} ({count} attempts)");
        }

        sleep(BACKOFF.pause(count - 1, Duration::ZERO)).await;
        Ok(())
    }

    /// Makes a request until it succeeds, is refused, or is given up.
    async fn retry<T, F>(&self, mut request: impl FnMut() -> F) -> anyhow::Result<T>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let mut failures = Failures::default();
        loop {
            let error = match request().await {
                Ok(response) => {
                    self.has_answered.store(true, Ordering::Relaxed);
                    return Ok(response);
                }
                Err(error) => error,
            };
            let why =
                std::iter::successors(std::error::Error::source(&error), |cause| cause.source())
                    .find_map(|cause| cause.downcast_ref::<TransientError>().cloned())
                    .ok_or_else(|| errors::explain(&error))?;
            self.pause(&mut failures, why).await?;
        }
    }

    /// The names directly under the prefix, with their lengths. An archived object has none.
    pub(crate) async fn sizes(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let options = PaginatedListOptions { delimiter: Some("/".into()), ..Default::default() };
        self.list(options, usize::MAX, |it| Some((it.location.filename()?.to_owned(), it.size)))
            .await
    }

    /// Reads pages until it has `min_items` items. The library's own loop would follow a faulty service for ever.
    async fn list<T>(
        &self,
        mut options: PaginatedListOptions,
        min_items: usize,
        item: impl Fn(&ObjectMeta) -> Option<T>,
    ) -> anyhow::Result<Vec<T>> {
        let prefix = (!self.prefix.as_ref().is_empty()).then(|| format!("{}/", self.prefix));
        let mut items = Vec::new();
        for _ in 0..MAX_LISTING_PAGES {
            let page = self
                .retry(|| self.store.list_paginated(prefix.as_deref(), options.clone()))
                .await?;
            items.extend(page.result.objects.iter().filter_map(&item));
            options.page_token = page.page_token.filter(|token| !token.is_empty());
            if options.page_token.is_none() || items.len() >= min_items {
                return Ok(items);
            }
        }
        bail!("the listing has more than {MAX_LISTING_PAGES} pages")
    }

    /// An object's path within the bucket.
    fn path(&self, name: &str) -> ObjectPath {
        self.prefix.clone().join(name)
    }

    /// An object's length, if it can be found.
    pub(crate) async fn size(&self, name: &str) -> Option<u64> {
        let path = self.path(name);
        self.retry(|| self.store.head(&path)).await.ok().map(|it| it.size)
    }

    /// Downloads an object into a new file.
    pub(crate) async fn get(&self, name: &str, to: &Path) -> anyhow::Result<()> {
        self.download(name, 0, None, &mut create(to)?).await.map(drop)
    }

    /// Downloads an object from `offset` to `end`, or to its own end. Returns its whole length.
    pub(crate) async fn download(
        &self,
        name: &str,
        mut offset: u64,
        end: Option<u64>,
        file: &mut (impl Write + Send),
    ) -> anyhow::Result<u64> {
        let (from, mut etag, mut failures) = (self.path(name), None, Failures::default());
        loop {
            let range = end.map_or(GetRange::Offset(offset), |end| GetRange::Bounded(offset..end));
            let options =
                GetOptions { range: Some(range), if_match: etag.clone(), ..GetOptions::default() };
            let found = self.retry(|| self.store.get_opts(&from, options.clone())).await?;
            let size = found.meta.size;
            etag.clone_from(&found.meta.e_tag);
            let mut chunks = found.into_stream();
            let why = loop {
                if offset >= end.map_or(size, |end| end.min(size)) {
                    return Ok(size);
                }
                match timeout(self.connector.stall, chunks.next()).await {
                    Ok(Some(Ok(chunk))) => {
                        file.write_all(&chunk)?;
                        offset += chunk.len() as u64;
                        failures = Failures::default();
                    }
                    Ok(Some(Err(why))) => break TransientError::connection(why),
                    Ok(None) => break TransientError::Connection("it ended early".to_owned()),
                    Err(_) => break TransientError::Stall(self.connector.stall),
                }
            };
            self.pause(&mut failures, why).await?;
        }
    }

    /// Removes an object. S3 reports no error for one that is gone.
    pub(crate) async fn remove(&self, name: &str) -> anyhow::Result<()> {
        let path = self.path(name);
        self.retry(|| self.store.delete(&path).map(ignore_absence)).await
    }

    /// Stores a small object.
    pub(crate) async fn put_bytes(&self, name: &str, bytes: PutPayload) -> anyhow::Result<()> {
        let to = self.path(name);
        self.retry(|| self.store.put(&to, bytes.clone())).await.map(drop)
    }

    /// Uploads a stream, unless `stop` comes first. The object appears only if the stream ends without an error.
    pub(crate) async fn put(
        &self,
        content: Content<'_>,
        name: &str,
        stop: impl Future<Output = anyhow::Error>,
    ) -> anyhow::Result<()> {
        let (to, id, mut stop) = (self.path(name), OnceLock::new(), std::pin::pin!(stop));
        let mut parts = in_parts(content);
        let start = async {
            match (parts.try_next().await?.unwrap_or_default(), parts.try_next().await?) {
                (only, None) => self.put_bytes(name, only).await.map(|()| None),
                (first, Some(second)) => Ok(Some([first, second].map(Ok))),
            }
        };
        let Some(start) =
            (tokio::select! { start = start => start?, why = &mut stop => return Err(why) })
        else {
            return Ok(());
        };
        let (why, is_stopped) = tokio::select! {
            stored = self.put_parts(stream::iter(start).chain(parts).boxed(), &to, &id) => match stored {
                Ok(()) => return Ok(()),
                Err(why) => (why, false),
            },
            why = &mut stop => (why, true),
        };
        let grace = async {
            if !is_stopped {
                stop.await;
            }
            sleep(ABORT_GRACE).await;
        };
        let aborted = tokio::select! {
            aborted = self.abort(&to, id.get()) => aborted,
            () = grace => Err(anyhow!("no answer in time")),
        };
        Err(match aborted {
            Ok(()) => why,
            Err(also) => why.context(format!("an unfinished upload may be left ({also:#})")),
        })
    }

    async fn put_parts(
        &self,
        parts: BoxStream<'_, anyhow::Result<PutPayload>>,
        to: &ObjectPath,
        id: &OnceLock<String>,
    ) -> anyhow::Result<()> {
        let mut attempts = 0;
        let created = self.retry(|| {
            attempts += 1;
            self.store.create_multipart(to)
        });
        let created = created.await?;
        let id = id.get_or_init(|| created);
        // An attempt whose answer was lost has started an upload too.
        if attempts > 1
            && let Err(why) = self.abort_others(to, Some(id)).await
        {
            tracing::warn!("an empty unfinished upload of {to} may be left: {why:#}");
        }
        let parts = parts.enumerate().map(|(index, bytes)| async move {
            let bytes = bytes?;
            let part = self.retry(|| self.store.put_part(to, id, index, bytes.clone())).await?;
            anyhow::Ok((part, bytes.content_length() as u64))
        });
        let (parts, lens): (Vec<_>, Vec<_>) =
            parts.buffered(UPLOAD_CONCURRENCY).boxed().try_collect().await?;
        let len: u64 = lens.iter().sum();
        match self.retry(|| self.store.complete_multipart(to, id, parts.clone())).await {
            Ok(_) => Ok(()),
            // An attempt whose answer was lost may have completed it.
            Err(why) => match self.retry(|| self.store.head(to)).await {
                Ok(stored) if stored.size == len => Ok(()),
                _ => Err(why),
            },
        }
    }

    async fn abort(&self, to: &ObjectPath, id: Option<&String>) -> anyhow::Result<()> {
        match id {
            Some(id) => self.abort_one(to, id).await,
            None => self.abort_others(to, None).await,
        }
    }

    async fn abort_one(&self, to: &ObjectPath, id: &String) -> anyhow::Result<()> {
        self.retry(|| self.store.abort_multipart(to, id).map(ignore_absence)).await
    }

    /// Aborts the unfinished uploads of exactly this object, except one. The library cannot list them.
    async fn abort_others(&self, to: &ObjectPath, except: Option<&String>) -> anyhow::Result<()> {
        let client = self.connector.connect(&self.options)?;
        let root = ObjectPath::default();
        let mut url =
            self.retry(|| self.store.signed_url(Method::GET, &root, STALL_TIMEOUT)).await?;
        url.query_pairs_mut().clear().append_pair("prefix", to.as_ref()).append_pair("uploads", "");
        let uri: hyper::Uri = url.as_str().parse()?;
        let listing = self.retry(|| async {
            let failed = |why| object_store::Error::Generic { store: "S3", source: Box::new(why) };
            let credential = self.store.credentials().get_credential().await?;
            let mut request = HttpRequest::new(HttpRequestBody::empty());
            *request.uri_mut() = uri.clone();
            AwsAuthorizer::new(&credential, "s3", &self.region)
                .try_authorize(&mut request, None)?;
            let response = client.execute(request).await.map_err(failed)?;
            Ok((response.status(), response.into_body().bytes().await.map_err(failed)?))
        });
        let (status, listing) = listing.await?;
        if !status.is_success() {
            bail!("unfinished uploads can't be listed: the server answered {status}");
        }
        let listing = String::from_utf8_lossy(&listing);
        for upload in listing.split("<Upload>").skip(1) {
            let field = |name| errors::element(upload, name).map(str::to_owned);
            let is_same =
                field("Key").is_some_and(|key| key.trim_start_matches('/') == to.as_ref());
            if let Some(id) = field("UploadId").filter(|id| is_same && Some(id) != except) {
                self.abort_one(to, &id).await?;
            }
        }
        Ok(())
    }
}

/// Gathers a stream into the parts of an upload.
fn in_parts(content: Content<'_>) -> BoxStream<'_, anyhow::Result<PutPayload>> {
    let parts = stream::try_unfold(
        (content.fuse(), Bytes::new(), 0),
        |(mut content, mut rest, index)| async move {
            let (mut chunks, mut remaining) = (Vec::new(), PART_BYTES << (index / PARTS_PER_SIZE));
            loop {
                let chunk = rest.split_to(remaining.min(rest.len()));
                remaining -= chunk.len();
                chunks.extend(Some(chunk).filter(|it| !it.is_empty()));
                match if remaining > 0 { content.try_next().await? } else { None } {
                    Some(more) => rest = more,
                    None => break,
                }
            }
            Ok((!chunks.is_empty())
                .then(|| (PutPayload::from_iter(chunks), (content, rest, index + 1))))
        },
    );
    parts.fuse().boxed()
}

/// A removal has succeeded if there is nothing to remove.
fn ignore_absence(removed: object_store::Result<()>) -> object_store::Result<()> {
    match removed {
        Err(object_store::Error::NotFound { .. }) => Ok(()),
        other => other,
    }
}
