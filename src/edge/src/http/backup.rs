//! The whole state of the cluster, as a file; and those that the cluster makes by itself.

use std::io;
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::stream::try_unfold;
use roost_backups::{Outcome, Record, Schedule};
use roost_cluster::{host, state_part};
use roost_config::auth::Identity;
use roost_protocol::ErrorCode;
use roost_service::backups::destination;
use roost_service::errors::{bad_request, error};
use roost_service::settings;
use roost_service::settings::change::change;
use roost_storage::model::LogPosition;
use roost_storage::store::OutgoingSnapshot;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::ApiError;
use super::input::{JsonBody, Params};
use super::tags::{IfMatch, tagged};
use crate::Context;

/// What a backup is to have.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Wanted {
    /// Only what came after this entry: `TERM-INDEX`.
    after: Option<String>,
    /// Whether that part of the log names its history, in a format that earlier releases do not read.
    #[serde(default)]
    history: bool,
}

/// `GET /v1/backup`: all that was acknowledged before, at one moment. The node writes it down first, so that nothing waits
/// for whoever reads. A file that breaks off is no backup, and says so to who checks it.
pub(super) async fn show(
    State(context): State<Arc<Context>>,
    Params(Wanted { after, history }): Params<Wanted>,
) -> Result<Response, ApiError> {
    context.refreshed(false).await?;
    if let Some(after) = after {
        let entry = after.split_once('-').and_then(|(term, index)| {
            Some(LogPosition { term: term.parse().ok()?, index: index.parse().ok()? })
        });
        let entry =
            entry.ok_or_else(|| bad_request(format!("{after:?} is not a valid log position")))?;
        return part(context, entry, history).await;
    }
    let store = Arc::clone(context.cluster.store());
    let parts = try_unfold(None::<OutgoingSnapshot>, move |snapshot| {
        let store = Arc::clone(&store);
        async move {
            let read = host::background(move || state_part(&store, snapshot));
            let (part, snapshot) = read.await?;
            Ok::<_, io::Error>((!part.is_empty()).then_some((part, Some(snapshot))))
        }
    });
    Ok(([(CONTENT_TYPE, "application/octet-stream")], Body::from_stream(parts)).into_response())
}

/// The log behind an entry, as it is read.
async fn part(
    context: Arc<Context>,
    after: LogPosition,
    history: bool,
) -> Result<Response, ApiError> {
    let (sender, mut parts) = mpsc::channel(2);
    let written = tokio::spawn(host::background(move || {
        context.cluster.write_log_part(after, history, &mut Sender(sender))
    }));
    // Where the log does not reach back that far, nothing is written.
    let Some(first) = parts.recv().await else {
        let why = "the log no longer contains that entry: take a full backup";
        return Err(error(ErrorCode::NotFound, why).into());
    };
    let parts = try_unfold((Some(first), parts, written), |(first, mut parts, written)| async {
        let part = match first {
            Some(first) => Some(first),
            None => parts.recv().await,
        };
        match part {
            Some(part) => Ok(Some((part, (None, parts, written)))),
            None => match written.await.map_err(io::Error::other)?? {
                Some(_) => Ok(None),
                None => Err(io::Error::other("the log was purged while it was being read")),
            },
        }
    });
    Ok(([(CONTENT_TYPE, "application/octet-stream")], Body::from_stream(parts)).into_response())
}

/// Hands on what is written, to whoever reads it elsewhere.
struct Sender(mpsc::Sender<Bytes>);

impl io::Write for Sender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map(|()| bytes.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The schedule, and what came of the last backup.
#[derive(Debug, Serialize)]
pub(super) struct Shown {
    #[serde(flatten)]
    schedule: Schedule,
    cluster: Option<String>,
    last: Option<Outcome>,
    last_log: Option<Outcome>,
}

/// The shortest time between two.
const LEAST_MS: u64 = 60_000;
/// The shortest time between two parts of the log.
const LEAST_LOG_MS: u64 = 10_000;

/// `GET /v1/backups`.
pub(super) async fn schedule(State(context): State<Arc<Context>>) -> Result<Response, ApiError> {
    context.refreshed(false).await?;
    let schedule = or_default(settings::read(&context, Schedule::about()).await?);
    let last = settings::read(&context, Outcome::about()).await?;
    let last_log = settings::read(&context, Outcome::about_part()).await?;
    let record: Record = settings::read(&context, Record::about()).await?.unwrap_or_default();
    let cluster = record.cluster(&context.cluster.store().lineage());
    let shown = Shown { schedule, cluster, last, last_log };
    Ok(tagged(&shown.schedule, &shown))
}

/// Without a schedule: what one gets who says where, and no more.
fn or_default(schedule: Option<Schedule>) -> Schedule {
    schedule.unwrap_or_else(|| Schedule {
        every_ms: 24 * 60 * 60 * 1_000,
        keep: 7,
        ..Schedule::default()
    })
}

/// `PUT /v1/backups`.
pub(super) async fn set_schedule(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    expected: IfMatch,
    JsonBody(wanted): JsonBody<Schedule>,
) -> Result<Response, ApiError> {
    if wanted.to.is_some() {
        if wanted.every_ms < LEAST_MS || wanted.keep == 0 {
            return Err(
                bad_request("every_ms must be at least one minute, and keep at least 1").into()
            );
        }
        if wanted.log_ms.is_some_and(|every| every < LEAST_LOG_MS) {
            return Err(bad_request("log_ms must be at least ten seconds").into());
        }
    }
    context.refreshed(false).await?;
    let old = or_default(settings::read(&context, Schedule::about()).await?);
    expected.check(&old)?;
    let admitted = Box::pin(destination::admit(&context, &old, &wanted)).await;
    admitted.map_err(|why| bad_request(format!("{why:#}")))?;
    change(&context, Schedule::about(), |known| {
        expected.check(&or_default(known.replace(wanted.clone())))
    })
    .await?;
    tracing::info!(by = by.user.as_str(), schedule = ?wanted, "changed the backup schedule");
    schedule(State(context)).await
}
