//! Downloads a full backup, and resumes after a lost connection.

use std::slice;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use futures_util::stream::{StreamExt as _, try_unfold};
use reqwest::Response;
use roost_api::backups::{BACKUP_PATH, BACKUP_TRANSFER_PATH};
use roost_backups::Content;
use tokio::time::{Instant, sleep, timeout};

use super::{Api, ApiError};

/// How long a node keeps an interrupted download, at least.
const RESUME_WINDOW: Duration = Duration::from_secs(60);
/// After the first bytes, a connection that is idle for this long is replaced.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(200);

struct Download<'a> {
    api: &'a Api,
    node: &'a String,
    /// The path to resume at; `None` if the node's release cannot resume.
    path: Option<String>,
    response: Response,
    offset: u64,
}

fn is_not_found(why: &anyhow::Error) -> bool {
    why.downcast_ref().is_some_and(ApiError::is_not_found)
}

impl Api {
    /// Streams a full backup.
    pub async fn download_state(&self) -> anyhow::Result<Content<'_>> {
        let path = BACKUP_TRANSFER_PATH.fill([&rand::random::<u32>()]);
        let ((node, response), path) = match self.begin_download(&self.addresses, &path).await {
            Err(why) if is_not_found(&why) => {
                (self.begin_download(&self.addresses, BACKUP_PATH).await?, None)
            }
            begun => (begun?, Some(path)),
        };
        let download = Download { api: self, node, path, response, offset: 0 };
        Ok(try_unfold(download, |mut it| async { Ok(it.next().await?.map(|bytes| (bytes, it))) })
            .boxed())
    }
}

impl Download<'_> {
    async fn next(&mut self) -> anyhow::Result<Option<Bytes>> {
        let Some(path) = self.path.as_ref().filter(|_| self.offset > 0) else {
            return Ok(self.response.chunk().await?.inspect(|it| self.offset += it.len() as u64));
        };
        let (path, mut deadline) = (format!("{path}?offset={}", self.offset), None);
        let resume = || self.api.begin_download(slice::from_ref(self.node), &path);
        loop {
            let mut why = match timeout(STALL_TIMEOUT, self.response.chunk()).await {
                Ok(Ok(Some(bytes))) => {
                    self.offset += bytes.len() as u64;
                    return Ok(Some(bytes));
                }
                Ok(Ok(None)) => {
                    // A request at the end releases the transfer before it would time out.
                    if let Ok((_, end)) = resume().await {
                        drop(timeout(STALL_TIMEOUT, end.bytes()).await);
                    }
                    return Ok(None);
                }
                Ok(Err(why)) => anyhow::Error::from(why),
                Err(why) => why.into(),
            };
            self.response = loop {
                if is_not_found(&why)
                    || Instant::now() > *deadline.get_or_insert(Instant::now() + RESUME_WINDOW)
                {
                    return Err(why).context("the download was interrupted, and cannot be resumed");
                }
                sleep(RETRY_DELAY).await;
                match resume().await {
                    Ok((_, response)) => break response,
                    Err(again) => why = again,
                }
            };
        }
    }
}
