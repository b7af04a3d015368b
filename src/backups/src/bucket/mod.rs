//! A prefix in a bucket of an S3-compatible store.
//!
//! Transfers have no overall time limit. After a failure a download resumes at its offset, and an upload at its part.
//! An upload that fails or is stopped is aborted.

mod transport;
mod encryption;
pub(crate) mod objects;

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsAuthorizer};
use object_store::client::{HttpConnector as _, HttpRequest, HttpRequestBody};
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::multipart::MultipartStore as _;
use object_store::path::Path as ObjectPath;
use object_store::signer::Signer as _;
use object_store::{
    ClientConfigKey, ClientOptions, GetOptions, GetRange, ObjectStore as _, PutPayload, RetryConfig,
};
use reqwest::Method;
use roost_cluster::host;
use roost_config::{duration, quote};
use roost_outbound::Backoff;
use tokio::time::{Instant, sleep, timeout};

use self::transport::{Connector, Transient, is_on};
use super::limits::MAX_LISTING_PAGES;
use super::sealed::create;

pub use self::transport::reach_buckets;

/// How long no byte may move, unless `AWS_TIMEOUT` says otherwise.
const STALL: Duration = Duration::from_secs(30);
/// A transfer is given up after this many stall limits without progress.
const STALLS: u32 = 4;
/// The longest `Retry-After` that a request for a file waits for.
const MAX_FILE_WAIT: Duration = Duration::from_secs(60);
/// The smallest part that S3 accepts, so that a dropped connection costs little.
const PART_BYTES: u64 = 5 << 20;
/// The most parts that S3 accepts.
const MAX_PARTS: u64 = 10_000;
/// Parts that are uploaded at a time.
const PARALLEL: usize = 2;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));
/// How long a process that is told to stop waits for the abort of its upload.
pub const ABORT_GRACE: Duration = Duration::from_secs(10);

/// A bucket and a prefix.
#[derive(Debug)]
pub(crate) struct Bucket {
    store: AmazonS3,
    prefix: ObjectPath,
    options: ClientOptions,
    region: String,
    connector: Connector,
    /// Whether a request has succeeded. Before that, a wrong address is likelier than an outage.
    has_answered: AtomicBool,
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
        Self::open(address, Connector { stall: STALL, is_for_backups: true })
    }

    fn open(address: &str, mut connector: Connector) -> anyhow::Result<Self> {
        let (bucket, prefix) = address.split_once('/').unwrap_or((address, ""));
        if bucket.is_empty() {
            bail!("s3://{address} names no bucket");
        }
        let (mut builder, mut options) = (AmazonS3Builder::new(), ClientOptions::new());

        for (name, value) in std::env::vars_os() {
            let (name, value) = (name.to_string_lossy(), value.to_string_lossy());
            let value = value.trim();
            if !name.starts_with("AWS_") || value.is_empty() {
                continue;
            }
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
        let store = builder
            .with_bucket_name(bucket)
            .with_client_options(options.clone())
            .with_http_connector(connector)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .build()?;
        Ok(Self {
            store,
            prefix: ObjectPath::parse(prefix.trim_end_matches('/'))?,
            options,
            region: region.unwrap_or_else(|| "us-east-1".to_owned()),
            connector,
            has_answered: AtomicBool::new(false),
        })
    }

    /// Pauses before the next attempt, or gives up.
    async fn pause(&self, failures: &mut Failures, why: Transient) -> anyhow::Result<()> {
        failures.count += 1;
        failures.stalls += u32::from(matches!(why, Transient::Stall(_)));
        let elapsed = failures.since.get_or_insert_with(Instant::now).elapsed();
        let Failures { count, stalls, .. } = *failures;
        let least = if let Transient::Status(_, least) = why { least } else { Duration::ZERO };
        let is_hopeless = match why {
            // A reader waits, or a job repeats it.
            _ if !self.connector.is_for_backups => {
                count >= 3 || stalls >= 1 || least > MAX_FILE_WAIT
            }
            _ if !self.has_answered.load(Ordering::Relaxed) => count >= 6 || stalls >= 2,
            Transient::Status(..) => count >= 10,
            _ => {
                elapsed >= self.connector.stall.saturating_mul(STALLS)
                    && (count >= 8 || stalls >= 3)
            }
        };
        if is_hopeless {
            bail!("{why} ({count} attempts)");
        }

        sleep(BACKOFF.pause(count - 1, least)).await;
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
                Ok(answer) => {
                    self.has_answered.store(true, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(error) => anyhow::Error::from(error),
            };
            let transient = error.chain().find_map(|cause| cause.downcast_ref::<Transient>());
            // The library's message repeats all of its causes.
            let why = transient
                .cloned()
                .ok_or_else(|| anyhow!(quote::remote_error(&error.to_string())))?;
            self.pause(&mut failures, why).await?;
        }
    }

    /// The names directly under the prefix.
    pub(crate) async fn sizes(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let prefix = (!self.prefix.as_ref().is_empty()).then(|| format!("{}/", self.prefix));
        let mut options =
            PaginatedListOptions { delimiter: Some("/".into()), ..Default::default() };
        let mut names = Vec::new();
        for _ in 0..MAX_LISTING_PAGES {
            let page = self.retry(|| self.store.list_paginated(prefix.as_deref(), options.clone()));
            let page = page.await?;
            let objects = page.result.objects.iter();
            names.extend(
                objects.filter_map(|it| Some((it.location.filename()?.to_owned(), it.size))),
            );
            options.page_token = page.page_token;
            if options.page_token.is_none() {
                return Ok(names);
            }
        }
        bail!("the listing has more than {MAX_LISTING_PAGES} pages")
    }

    /// Downloads an object into a new file.
    pub(crate) async fn get(&self, name: &str, to: &Path) -> anyhow::Result<()> {
        let (from, mut file) = (self.prefix.child(name), create(to)?);
        let (mut offset, mut tag, mut failures) = (0, None, Failures::default());
        loop {
            let range = Some(GetRange::Offset(offset));
            let options = GetOptions { range, if_match: tag.clone(), ..GetOptions::default() };
            let found = self.retry(|| self.store.get_opts(&from, options.clone())).await?;
            let size = found.meta.size;
            tag.clone_from(&found.meta.e_tag);
            let mut pieces = found.into_stream();
            let why = loop {
                if offset >= size {
                    return Ok(());
                }
                match timeout(self.connector.stall, pieces.next()).await {
                    Ok(Some(Ok(piece))) => {
                        file.write_all(&piece)?;
                        offset += piece.len() as u64;
                        failures = Failures::default();
                    }
                    Ok(Some(Err(why))) => break Transient::connection(why),
                    Ok(None) => break Transient::Connection("it ended early".to_owned()),
                    Err(_) => break Transient::Stall(self.connector.stall),
                }
            };
            self.pause(&mut failures, why).await?;
        }
    }

    /// Removes an object. S3 reports no error for one that is gone.
    pub(crate) async fn remove(&self, name: &str) -> anyhow::Result<()> {
        let path = self.prefix.child(name);
        self.retry(|| async {
            match self.store.delete(&path).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                other => other,
            }
        })
        .await
    }

    /// Stores a small object.
    pub(crate) async fn put_bytes(&self, name: &str, bytes: PutPayload) -> anyhow::Result<()> {
        let to = self.prefix.child(name);
        self.retry(|| self.store.put(&to, bytes.clone())).await.map(drop)
    }

    /// Uploads a file, unless `stop` comes first.
    pub(crate) async fn put(
        &self,
        file: &Path,
        name: &str,
        stop: impl Future<Output = anyhow::Error>,
    ) -> anyhow::Result<()> {
        let file = Arc::new(File::open(file)?);
        let (to, len) = (self.prefix.child(name), file.metadata()?.len());
        if len <= PART_BYTES {
            let bytes = read(&file, 0, len).await?;
            return tokio::select! {
                stored = self.put_bytes(name, bytes) => stored,
                why = stop => Err(why),
            };
        }
        let id = OnceLock::new();
        let mut stop = std::pin::pin!(stop);
        let (why, is_stopped) = tokio::select! {
            stored = self.put_parts(&file, len, &to, &id) => match stored {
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
        file: &Arc<File>,
        len: u64,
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
        let part_bytes = PART_BYTES.max(len.div_ceil(MAX_PARTS));
        let parts = stream::iter(0..len.div_ceil(part_bytes)).map(|index| async move {
            let offset = index * part_bytes;
            let bytes = read(file, offset, part_bytes.min(len - offset)).await?;
            self.retry(|| self.store.put_part(to, id, index as usize, bytes.clone())).await
        });
        let parts: Vec<_> = parts.buffered(PARALLEL).try_collect().await?;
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
        self.retry(|| async {
            match self.store.abort_multipart(to, id).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                other => other,
            }
        })
        .await
    }

    /// Aborts the unfinished uploads of exactly this object, except one. The library cannot list them.
    async fn abort_others(&self, to: &ObjectPath, except: Option<&String>) -> anyhow::Result<()> {
        let client = self.connector.connect(&self.options)?;
        let root = ObjectPath::default();
        let mut url = self.retry(|| self.store.signed_url(Method::GET, &root, STALL)).await?;
        url.query_pairs_mut().clear().append_pair("prefix", to.as_ref()).append_pair("uploads", "");
        let uri: hyper::Uri = url.as_str().parse()?;
        let listing = self.retry(|| async {
            let failed = |why| object_store::Error::Generic { store: "S3", source: Box::new(why) };
            let credential = self.store.credentials().get_credential().await?;
            let mut request = HttpRequest::new(HttpRequestBody::empty());
            *request.uri_mut() = uri.clone();
            AwsAuthorizer::new(&credential, "s3", &self.region).authorize(&mut request, None);
            let answer = client.execute(request).await.map_err(failed)?;
            Ok((answer.status(), answer.into_body().bytes().await.map_err(failed)?))
        });
        let (status, listing) = listing.await?;
        if !status.is_success() {
            bail!("unfinished uploads can't be listed: the server answered {status}");
        }
        let listing = String::from_utf8_lossy(&listing);
        for upload in listing.split("<Upload>").skip(1) {
            let field = |name: &str| {
                let (_, rest) = upload.split_once(&format!("<{name}>"))?;
                rest.split('<').next().map(str::to_owned)
            };
            let is_same =
                field("Key").is_some_and(|key| key.trim_start_matches('/') == to.as_ref());
            if let Some(id) = field("UploadId").filter(|id| is_same && Some(id) != except) {
                self.abort_one(to, &id).await?;
            }
        }
        Ok(())
    }
}

async fn read(file: &Arc<File>, offset: u64, len: u64) -> anyhow::Result<PutPayload> {
    let (file, mut bytes) = (Arc::clone(file), vec![0; usize::try_from(len)?]);
    Ok(host::apart(move || file.read_exact_at(&mut bytes, offset).map(|()| bytes.into())).await??)
}
