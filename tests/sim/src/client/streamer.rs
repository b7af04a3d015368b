//! A client that streams messages into an open group, at any node, and a listener who joins that group and follows them.
//!
//! Each message's whole text follows from its sequence. Every chunk that the listener receives must match that text at
//! its offset. In the end a message has all of it, or is marked as interrupted and has its start.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use roost_protocol::{
    Append, Body, Browse, CompactString, Edit, ErrorCode, Join, MarkRead, Notification, Partial,
    PartialText, QueryQuietHours, QuietHours, Readers, Report, Request, Response, SendMessage,
    Signal, Target, build,
};
use roost_storage::Fault;
use roost_storage::command::{Attempt, Command, Reply, Retired};
use roost_storage::conversations::{ConversationKind, Creation, Details, Terms};
use roost_storage::limits::DEDUP_WINDOW_MS;
use roost_storage::messages::Progress;
use roost_storage::retention::Retention;
use roost_storage::signals::Streaming;
use roost_storage::store::View;
use tokio::time::{Instant, sleep};

use super::Client;
use super::retries::Until;
use crate::backend::Backend;
use crate::connection::{CallError, Connection};

/// The user who streams, and the key of the group.
pub(crate) const STREAMER: &str = "streamer";
/// The user who follows.
pub(crate) const LISTENER: &str = "listener";
/// The body that each message is sent with.
const START: &str = "So: ";
/// Reconnect delay.
const RETRY: Duration = Duration::from_millis(100);

/// A message's whole text. No two of its words are alike, and they have characters of several bytes.
fn text_of(seq: u64) -> String {
    (0..10 + seq % 30).fold(START.to_owned(), |text, word| format!("{text}{seq}é{word}好 "))
}

/// One of the two clients.
pub(crate) struct Streamer {
    client: Client,
    conversation: CompactString,
    /// The newest message that was acknowledged.
    newest: Arc<AtomicU64>,
}

impl Streamer {
    /// Creates the group, and runs both clients until they are stopped.
    pub(crate) async fn run(sender: Client, listener: Client, backend: Backend) {
        let terms = Terms { is_open: Some(true), ..Terms::default() };
        let creation = Creation {
            owner: STREAMER.parse().expect("a short name"),
            kind: ConversationKind::Group,
            members: Vec::new(),
            name: None,
            retention: Retention::Forever,
            client_id: "group".parse().expect("a short name"),
            attempt: Attempt(1),
            by_back_end: true,
            details: Details { key: Some(STREAMER.into()), terms, ..Details::default() },
        };
        let created =
            backend.retry_until_known(Command::Retired(Retired::Create(Box::new(creation)))).await;
        let created = created.expect("the creation is valid");
        let Reply::Created { conversation, .. } = created.reply else { unreachable!("a creation") };
        let newest = Arc::default();
        let [sender, listener] = [sender, listener].map(|client| Self {
            client: Client { applied: created.index, ..client },
            conversation: conversation.as_str().into(),
            newest: Arc::clone(&newest),
        });
        tokio::join!(sender.stream(), listener.listen());
    }

    async fn stream(mut self) {
        for n in 0.. {
            let send = build!(SendMessage {
                target: Target::Conversation(self.conversation.clone()),
                client_id: format!("start-{n}").into(),
                body: Body::from(START.as_bytes().to_vec()),
                streaming: true
            });
            let sent =
                match self.client.retry_until_known(Request::Send(send), Until::Stopped).await {
                    Some((Ok(Response::Sent(sent)), _)) => sent,
                    Some((result, _)) => {
                        return self.violate(format!("no message began: {result:?}"));
                    }
                    None => return,
                };
            self.client.applied = self.client.applied.max(sent.applied);
            self.newest.store(sent.seq, Ordering::Relaxed);
            // Some are abandoned, as by a sender that dies.
            let (full_text, is_abandoned) = (text_of(sent.seq), self.client.random.percent(25));
            let end = if is_abandoned {
                self.boundary(&full_text, START.len(), full_text.len() as u64)
            } else {
                full_text.len()
            };
            self.append(sent.seq, &full_text[..end]).await;
            if !is_abandoned {
                self.finish(sent.seq, full_text).await;
            }
        }
    }

    /// A character boundary up to about `max` bytes after `from`.
    fn boundary(&mut self, text: &str, from: usize, max: u64) -> usize {
        let end = from + usize::try_from(self.client.random.within(0, max)).expect("a short text");
        (end..text.len()).find(|end| text.is_char_boundary(*end)).unwrap_or(text.len())
    }

    /// Appends until a node has this text, or the message was interrupted. It resumes at the offset that each node
    /// reports.
    async fn append(&mut self, seq: u64, text: &str) {
        let (mut offset, mut sent_to) = (START.len(), START.len());
        while offset < text.len()
            && let Some(mut connection) = self.connect().await
        {
            for _ in 0..self.client.random.within(1, 20) {
                let end = self.boundary(text, offset, 20);
                sent_to = sent_to.max(end);
                let mut chunk = Append::default();
                (chunk.conversation, chunk.seq) = (self.conversation.clone(), seq);
                (chunk.offset, chunk.body) = (offset as u64, text[offset..end].to_owned());
                match connection.call(chunk.into()).await {
                    Ok(Response::Appended(appended)) => {
                        offset = usize::try_from(appended.offset).unwrap_or(usize::MAX);
                    }
                    Err(CallError::Answered(error)) if error.code == ErrorCode::BadRequest => {
                        return connection.leave(false);
                    }
                    result => {
                        self.check("a piece", &result);
                        break;
                    }
                }
                if !(START.len()..=sent_to).contains(&offset) || !text.is_char_boundary(offset) {
                    return self.violate(format!(
                        "a node has {offset} of {sent_to} bytes of message {seq}"
                    ));
                }
                sleep(Duration::from_millis(self.client.random.within(1, 60))).await;
            }
            connection.leave(self.client.random.percent(30));
        }
    }

    /// Completes a message with its full text, which every node must then show.
    async fn finish(&mut self, seq: u64, full_text: String) {
        let (conversation, client_id) = (self.conversation.clone(), format!("end-{seq}").into());
        let edit =
            build!(Edit { conversation, seq, client_id, body: Some(full_text.clone().into()) });
        match self.client.retry_until_known(Request::Edit(edit), Until::Stopped).await {
            Some((Ok(Response::Changed(changed)), _)) => {
                self.client.applied = self.client.applied.max(changed.applied);
            }
            Some((result, _)) => {
                return self.violate(format!("message {seq} did not end: {result:?}"));
            }
            None => return,
        }
        let Some(mut connection) = self.connect().await else { return };
        if let Some(found) = self.partial(&mut connection, seq).await
            && (found.streaming || found.body != full_text)
        {
            self.violate(format!("message {seq} was finished, and is {found:?}"));
        }
        connection.leave(false);
    }

    async fn listen(mut self) {
        while let Some(mut connection) = self.connect().await {
            // Joining again changes nothing, and the node has applied it when it answers.
            let mut join = Join::default();
            join.conversation = self.conversation.clone();
            let joined = connection.call(join.into()).await;
            let mut rounds =
                if self.check("joining", &joined) { self.client.random.within(1, 30) } else { 0 };
            while rounds > 0 && !connection.has_ended() && !self.client.stopping() {
                self.follow(&mut connection).await;
                rounds -= 1;
            }
            connection.leave(self.client.random.percent(30));
            sleep(RETRY).await;
        }
    }

    /// Receives chunks for a while, then issues a request.
    async fn follow(&mut self, connection: &mut Connection) {
        connection
            .listen(Instant::now() + Duration::from_millis(self.client.random.within(1, 300)))
            .await;
        for chunk in std::mem::take(&mut connection.chunks) {
            let (full_text, offset) =
                (text_of(chunk.seq), usize::try_from(chunk.offset).unwrap_or(usize::MAX));
            if !full_text.get(offset..).is_some_and(|rest| rest.starts_with(&chunk.body)) {
                self.violate(format!("{chunk:?} was pushed, of {full_text:?}"));
            }
        }
        match self.client.random.within(0, 19) {
            0 => {
                let mut report = Report::default();
                report.user = Some(STREAMER.into());
                self.check("a report", &connection.call(report.into()).await);
            }
            1 => {
                let mut signal = Signal::default();
                (signal.conversation, signal.kind) = (self.conversation.clone(), "stop".into());
                self.check("a signal", &connection.call(signal.into()).await);
            }
            2 | 3 => self.mark_read(connection).await,
            4 => self.ask_about_notifications(connection).await,
            5 => drop(self.check("browsing", &connection.call(Browse::default().into()).await)),
            _ => {
                let seq = self.newest.load(Ordering::Relaxed).max(1);
                if let Some(found) = self.partial(connection, seq).await
                    && !(found.body.starts_with(START) && text_of(seq).starts_with(&found.body))
                {
                    self.violate(format!("message {seq} is {found:?}, of {:?}", text_of(seq)));
                }
            }
        }
    }

    /// Sets quiet hours, which it must then read back, and asks whether a message notifies.
    async fn ask_about_notifications(&self, connection: &mut Connection) {
        let hours = build!(QuietHours {
            from_minute: Some(60),
            to_minute: Some(120),
            time_zone: Some("UTC".into())
        });
        if !self.check("quiet hours", &connection.request(hours.clone()).await) {
            return;
        }
        if let Ok(found) = connection.request(QueryQuietHours::default()).await
            && found != hours
        {
            self.violate(format!("the quiet hours are {found:?}"));
        }
        let (conversation, seq) =
            (self.conversation.clone(), self.newest.load(Ordering::Relaxed).max(1));
        self.check(
            "a notification",
            &connection.request(build!(Notification { conversation, seq })).await,
        );
    }

    /// Reads the newest message. The listener must then be its only reader, unless it joined later.
    async fn mark_read(&self, connection: &mut Connection) {
        let (conversation, seq) = (self.conversation.clone(), self.newest.load(Ordering::Relaxed));
        let readers = build!(Readers { conversation: conversation.clone(), seq });
        // The listener's node may be behind.
        let Ok(before) = connection.request(readers.clone()).await else { return };
        if !self.check("a read", &connection.request(build!(MarkRead { conversation, seq })).await)
        {
            return;
        }
        let result = connection.request(readers).await;
        self.check("a page of readers", &result);
        let Ok(after) = result else { return };
        let recipients = before.read_count + before.unread_count;
        if (after.read_count, after.unread_count) != (recipients, 0)
            || after.users != Vec::from_iter((recipients > 0).then_some(LISTENER))
        {
            self.violate(format!("message {seq} had {before:?}, and after a read {after:?}"));
        }
    }

    /// A message's text so far, if the node answers and has the message.
    async fn partial(&self, connection: &mut Connection, seq: u64) -> Option<PartialText> {
        let mut partial = Partial::default();
        (partial.conversation, partial.seq) = (self.conversation.clone(), seq);
        match connection.call(partial.into()).await {
            Ok(Response::PartialText(text)) => return Some(text),
            // The listener's node may be behind.
            Err(CallError::Answered(error))
                if error.code == ErrorCode::NotFound && self.client.user == LISTENER => {}
            result => drop(self.check("the text so far", &result)),
        }
        None
    }

    /// Connects to any node; `None` once clients are stopped.
    async fn connect(&mut self) -> Option<Connection> {
        while !self.client.stopping() {
            // Without a window, no chunks are pushed either.
            match self.client.connect_with_window(256).await {
                Ok(connection) => return Some(connection),
                Err(_) => sleep(RETRY).await,
            }
        }
        None
    }

    /// Whether a valid request succeeded. Transient errors are allowed, but permanent ones are violations.
    fn check<T>(&self, what: &str, result: &Result<T, CallError>) -> bool {
        if let Err(CallError::Answered(error)) = result
            && !error.retry
        {
            self.violate(format!("{what} was refused: {error:?}"));
        }
        result.is_ok()
    }

    fn violate(&self, what: String) {
        self.client.shared.record.violate("streamed messages", what);
    }
}

/// Whether any message is streaming, of any workload. One with a lifetime may end by that instead, and is left out.
pub(crate) fn any_is_streaming(view: &View<'_>) -> Result<bool, Fault> {
    for Streaming { conversation, seq, .. } in view.streaming(None, usize::MAX)? {
        if view.message(&conversation, None, seq, u64::MAX)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A streamed message that ended with another text than it should, if there is one.
pub(crate) fn find_corrupt_stream(view: &View<'_>) -> Result<Option<String>, Fault> {
    let Some(id) = view.keyed(STREAMER)? else { return Ok(None) };
    for seq in 1..=view.conversation(&id)?.map_or(0, |record| record.tail) {
        let (message, full_text) = (view.message(&id, None, seq, 0)?, text_of(seq));
        let is_valid = message.as_ref().is_some_and(|message| match message.progress() {
            Progress::Finished { .. } => message.body == full_text,
            Progress::Interrupted { .. } => {
                message.body.len() >= START.len() && full_text.as_bytes().starts_with(&message.body)
            }
            Progress::Whole | Progress::Streaming => false,
        });
        // Each end continues what was shown. A retry is an edit once a clock has jumped past the deduplication window.
        let is_edited = message.as_ref().is_some_and(|message| {
            let edited_at_ms = message.more.as_ref().and_then(|it| it.edited_at_ms);
            edited_at_ms.is_some_and(|at_ms| at_ms < message.at_ms + DEDUP_WINDOW_MS)
        });
        if !is_valid || is_edited {
            return Ok(Some(format!("message {seq} ended as {message:?}, of {full_text:?}")));
        }
    }
    Ok(None)
}
