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
const RESUME_FOR: Duration = Duration::from_secs(60);
/// A connection that is silent for so long is replaced, once the first bytes have come.
const STALL: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

struct Download<'a> {
    api: &'a Api,
    node: &'a String,
    /// `None` at an earlier release, which cannot resume.
    path: Option<String>,
    answer: Response,
    offset: u64,
}

fn is_not_found(why: &anyhow::Error) -> bool {
    matches!(why.downcast_ref(), Some(ApiError::Refused { code, .. }) if code == "not_found")
}

impl Api {
    /// The bytes of a full backup.
    #[doc(hidden)]
    pub async fn download_state(&self) -> anyhow::Result<Content<'_>> {
        let path = BACKUP_TRANSFER_PATH.fill([&rand::random::<u32>()]);
        let ((node, answer), path) = match self.begin_download(&self.addresses, &path).await {
            Err(why) if is_not_found(&why) => {
                (self.begin_download(&self.addresses, BACKUP_PATH).await?, None)
            }
            begun => (begun?, Some(path)),
        };
        let download = Download { api: self, node, path, answer, offset: 0 };
        Ok(try_unfold(download, |mut it| async { Ok(it.next().await?.map(|bytes| (bytes, it))) })
            .boxed())
    }
}

impl Download<'_> {
    async fn next(&mut self) -> anyhow::Result<Option<Bytes>> {
        let Some(path) = self.path.as_ref().filter(|_| self.offset > 0) else {
            return Ok(self.answer.chunk().await?.inspect(|it| self.offset += it.len() as u64));
        };
        let (path, mut deadline) = (format!("{path}?offset={}", self.offset), None);
        let resume = || self.api.begin_download(slice::from_ref(self.node), &path);
        loop {
            let mut why = match timeout(STALL, self.answer.chunk()).await {
                Ok(Ok(Some(bytes))) => {
                    self.offset += bytes.len() as u64;
                    return Ok(Some(bytes));
                }
                Ok(Ok(None)) => {
                    // A request at the end releases the transfer before it would time out.
                    if let Ok((_, end)) = resume().await {
                        drop(timeout(STALL, end.bytes()).await);
                    }
                    return Ok(None);
                }
                Ok(Err(why)) => anyhow::Error::from(why),
                Err(why) => why.into(),
            };
            self.answer = loop {
                if is_not_found(&why)
                    || Instant::now() > *deadline.get_or_insert(Instant::now() + RESUME_FOR)
                {
                    return Err(why).context("the download was interrupted, and cannot be resumed");
                }
                sleep(PAUSE).await;
                match resume().await {
                    Ok((_, answer)) => break answer,
                    Err(again) => why = again,
                }
            };
        }
    }
}
