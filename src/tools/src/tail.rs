//! `roost tail`: prints and follows a user's queue.
//!
//! Each item is printed once, and acknowledged once the output is consumed. The default device is `cli`, so the next
//! `roost tail` resumes there. Acknowledgements are cumulative, so none is sent if the start position skips unread
//! items. Failover to another node leaves no gap.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use roost_client::protocol::limits::MAX_WINDOW;
use roost_client::protocol::{
    CompactString, Connected, Contact, DeviceKind, Item, ItemContent, Message, Reacted, Relation,
};
use roost_client::{
    Calls as _, Client, ClientError, ClientOptions, Delivery, Items, Link as State,
};
use roost_storage::messages::NOTICE_TYPE;
use roost_storage::model::DeviceId;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;

use super::connect::{connect, was_replaced};
use super::exit::{Cause, Failure};
use super::output::{json, name, note, text, time};
use super::reader::Reader;
use super::target::{Actor, dashed};

const FINAL_ACK_TIMEOUT: Duration = Duration::from_secs(2);

/// Follow a user's queue
///
/// Prints one item per line, with its sequence number, time, conversation, sender and text, and acknowledges the
/// items it has read.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost tail --as bob
  roost tail --as bob --last 10 --once            the newest ten, which stay unread
  roost tail --as bob --after 0 --once --json     everything that the queue holds
  roost tail --as bob --device phone --websocket")]
pub struct Tail {
    /// Start after this sequence number [default: the device's cursor]
    #[arg(long, value_name = "SEQUENCE", conflicts_with = "last")]
    after: Option<u64>,
    /// Start with the newest N items, and acknowledge nothing
    #[arg(long, value_name = "N")]
    last: Option<u64>,
    /// Acknowledge nothing, so that the device's cursor does not move
    #[arg(long)]
    peek: bool,
    /// Exit after printing the items that were in the queue at the start
    #[arg(long)]
    once: bool,
    /// Print each item as one line of JSON
    #[arg(long)]
    json: bool,
    /// The device ID to connect as; a device has one connection at a time. With --last, the default is cli-view,
    /// which does not count for `until-delivered` retention
    #[arg(
        long,
        value_name = "ID",
        default_value = "cli",
        default_value_if("last", clap::builder::ArgPredicate::IsPresent, DeviceId::VIEWER),
        allow_hyphen_values = true,
        value_parser = dashed::<DeviceId>
    )]
    device: DeviceId,
    /// The kind of device
    #[arg(long, value_enum, default_value = "app")]
    kind: Kind,
    #[command(flatten)]
    actor: Actor,
}

/// The kinds of devices, as the protocol names them.
#[derive(Debug, Clone, Copy, ValueEnum)]
#[value(rename_all = "snake_case")]
enum Kind {
    App,
    Web,
    OfficialAccount,
    MiniProgram,
}

impl From<Kind> for DeviceKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::App => Self::App,
            Kind::Web => Self::Web,
            Kind::OfficialAccount => Self::OfficialAccount,
            Kind::MiniProgram => Self::MiniProgram,
        }
    }
}

/// An external reason to stop.
enum StopReason {
    /// The output has no reader.
    OutputClosed,
    /// A signal, by its number.
    Signal(u8),
}

/// Listens for the reasons to stop.
struct StopSignals {
    reader: Reader,
    interrupt: Signal,
    terminate: Signal,
}

impl StopSignals {
    fn new() -> std::io::Result<Self> {
        let (interrupt, terminate) = (SignalKind::interrupt(), SignalKind::terminate());
        let reader = Reader::new();
        Ok(Self { reader, interrupt: signal(interrupt)?, terminate: signal(terminate)? })
    }

    /// Runs `work`, unless a reason to stop occurs first.
    async fn or<T>(&mut self, work: impl AsyncFnOnce(&Reader) -> T) -> Result<T, StopReason> {
        tokio::select! {
            done = work(&self.reader) => Ok(done),
            () = self.reader.closed() => Err(StopReason::OutputClosed),
            _ = self.interrupt.recv() => Err(StopReason::Signal(2)),
            _ = self.terminate.recv() => Err(StopReason::Signal(15)),
        }
    }
}

/// The read position and the stop condition.
#[derive(Default)]
struct Progress {
    after: Option<u64>,
    mark: Option<CompactString>,
    /// The last sequence to print, once known.
    end: Option<u64>,
    /// Whether what was read is acknowledged.
    acknowledges: bool,
    /// The last item that is known to have been read.
    read: Option<u64>,
}

/// The outcome of reading over one connection.
enum Step {
    /// The push window is full and nothing will be acknowledged, so reconnect.
    WindowFull,
    Done,
}

impl Tail {
    /// Follows the queue until a signal, or with `--once` until its end.
    pub async fn run(self) -> anyhow::Result<()> {
        let mut options = self.actor.client_options(&self.device)?;
        options.device.kind = self.kind.into();
        let mut stop_signals = StopSignals::new()?;
        let mut progress =
            match stop_signals.or(async |_| self.start_position(&options).await).await {
                Ok(progress) => progress?,
                Err(end) => return self.ended(&end, false),
            };
        if !progress.acknowledges {
            (options.auto_ack, options.window) = (None, Some(MAX_WINDOW));
        }
        loop {
            (options.after, options.mark) = (progress.after, progress.mark.take());
            let (client, items) =
                match stop_signals.or(async |_| connect(options.clone()).await).await {
                    Ok(connected) => connected.map_err(|error| self.explain_error(error))?,
                    Err(end) => return self.ended(&end, false),
                };
            let read =
                async |reader: &Reader| self.read(&client, items, reader, &mut progress).await;
            let step = stop_signals.or(read).await;
            // The reader may have closed the pipe right after consuming the last line.
            if let Ok(Some(read)) =
                timeout(FINAL_ACK_TIMEOUT, stop_signals.reader.last_read()).await
            {
                progress.read = Some(read);
            }
            let result = timeout(FINAL_ACK_TIMEOUT, ack_and_close(&client, &progress)).await;
            match step {
                Ok(Ok(Step::WindowFull)) => {}
                Ok(Ok(Step::Done)) => return Ok(result.unwrap_or(Ok(()))?),
                Ok(Err(error)) => return Err(self.explain_error(error)),
                Err(end) => return self.ended(&end, true),
            }
        }
    }

    /// The result of an interruption, which is the normal way to end a following tail.
    fn ended(&self, end: &StopReason, follows: bool) -> anyhow::Result<()> {
        match end {
            StopReason::Signal(number) if self.once || !follows => {
                Err(Failure::new(Cause::Signal(*number), "stopped before the end").into())
            }
            _ => Ok(()),
        }
    }

    fn explain_error(&self, error: anyhow::Error) -> anyhow::Error {
        if !was_replaced(&error) {
            return error;
        }
        let device = name(self.device.as_str());
        let message = format!(
            "another connection of the device {device} replaced this one; to run several at a \
             time, give each its own --device"
        );
        Failure::new(Cause::Other, message).into()
    }

    /// Chooses the start position. An explicit one must be compared with the device's cursor.
    async fn start_position(&self, options: &ClientOptions) -> anyhow::Result<Progress> {
        if self.after.is_none() && self.last.is_none() {
            return Ok(Progress { acknowledges: !self.peek, ..Progress::default() });
        }
        let probe = ClientOptions { window: Some(0), auto_ack: None, ..options.clone() };
        let (client, _items) = connect(probe).await?;
        let now = connected(&client).await?;
        client.close().await;
        if let Some(last) = self.last {
            let after = now.tail.saturating_sub(last).max(now.head.saturating_sub(1));
            return Ok(Progress {
                after: Some(after),
                mark: now.mark.clone(),
                ..Progress::default()
            });
        }
        let skips_unread = self.after.is_some_and(|after| after > now.cursor);
        if skips_unread && !self.peek {
            note!(
                "nothing is acknowledged: the device has read only up to {}, and --after skips \
                 the items that follow",
                now.cursor
            );
        }
        let acknowledges = !self.peek && !skips_unread;
        Ok(Progress { after: self.after, acknowledges, ..Progress::default() })
    }

    async fn read(
        &self,
        client: &Client,
        mut items: Items,
        reader: &Reader,
        progress: &mut Progress,
    ) -> anyhow::Result<Step> {
        let mut link = client.link();
        let now = connected(client).await?;
        let start = progress.after.unwrap_or(now.cursor);
        let mut position = start;
        if self.once {
            progress.end.get_or_insert(now.tail);
        }
        let mut lost = false;
        while progress.end.is_none_or(|end| position < end) {
            if !progress.acknowledges && position.saturating_sub(start) >= u64::from(MAX_WINDOW) {
                (progress.after, progress.mark) = (Some(position), items.mark().cloned());
                return Ok(Step::WindowFull);
            }
            let delivery = tokio::select! {
                delivery = items.next() => delivery,
                Ok(()) = link.changed() => {
                    report_link(&link.borrow_and_update(), &mut lost);
                    continue;
                }
            };
            match delivery {
                Some(Delivery::Item(item)) => {
                    let line = if self.json { json(&item)? } else { format_item(&item) };
                    if !reader
                        .write_item(item.seq, line)
                        .await
                        .context("cannot write the output")?
                    {
                        return Ok(Step::Done);
                    }
                    if !reader.wait_consumed().await {
                        return Ok(Step::Done);
                    }
                    position = item.seq;
                    progress.read = Some(position);
                }
                Some(Delivery::Skipped { after, head }) => {
                    position = head.saturating_sub(1);
                    let now = connected(client).await?;
                    if now.restored {
                        progress.end = progress.end.map(|_| now.tail);
                        note!(
                            "the cluster was restored from a backup; reading the queue again \
                             from {head}"
                        );
                    } else {
                        note!(
                            "the queue no longer holds the items after {after}; continuing at \
                             {head}"
                        );
                    }
                }
                None => return Err(close_error(client).into()),
            }
        }
        Ok(Step::Done)
    }
}

/// Acknowledges the last item explicitly, since the client only does so when the next is requested.
async fn ack_and_close(client: &Client, progress: &Progress) -> Result<(), ClientError> {
    // Acknowledging needs a connection.
    if !matches!(*client.link().borrow(), State::Up(_)) {
        return Ok(());
    }
    let result = match progress.read {
        Some(read) if progress.acknowledges => client.ack(read).await.map(drop),
        _ => Ok(()),
    };
    client.close().await;
    result
}

/// Reports disconnects and reconnects.
fn report_link(link: &State, lost: &mut bool) {
    match link {
        State::Connecting(Some(error)) if !*lost => {
            note!("lost the connection ({}); looking for a node", text(&error.to_string()));
            *lost = true;
        }
        State::Up(connected) if *lost => {
            note!("connected again, to node {}", connected.node);
            *lost = false;
        }
        _ => {}
    }
}

/// Waits until the client is connected, and returns the node's `connect` response.
async fn connected(client: &Client) -> Result<Arc<Connected>, ClientError> {
    let mut link = client.link();
    let settled = link.wait_for(|link| !matches!(link, State::Connecting(_))).await;
    match settled.as_deref() {
        Ok(State::Up(connected)) => Ok(connected.clone()),
        _ => {
            drop(settled);
            Err(close_error(client))
        }
    }
}

/// Why the client has ended.
fn close_error(client: &Client) -> ClientError {
    match &*client.link().borrow() {
        State::Down(error) => error.clone(),
        _ => ClientError::DeadlineExceeded,
    }
}

/// Formats an item as one human-readable line.
fn format_item(item: &Item) -> String {
    let what = match &item.content {
        ItemContent::Message { conversation, message } => {
            let at = written_at(message);
            return format!("{} {at} {} {}", item.seq, name(conversation), message_text(message));
        }
        ItemContent::Member { conversation, user, change } => {
            format!("{} {} {change}", name(conversation), name(user))
        }
        ItemContent::Edit { conversation, message } => {
            let sender = name(&message.sender);
            format!("{} {sender} edited {}: {}", name(conversation), message.seq, body(message))
        }
        ItemContent::Recall { conversation, message } => {
            let sender = name(&message.sender);
            format!("{} message {} of {sender} recalled", name(conversation), message.seq)
        }
        ItemContent::Read { conversation, read } => {
            format!("{} {} read up to {}", name(conversation), name(&read.user), read.seq)
        }
        ItemContent::Reaction { conversation, reaction } => {
            let Reacted { seq, user, text, on, .. } = reaction;
            let change = if *on { "reacts" } else { "no longer reacts" };
            format!("{} {} {change} to {seq}: {}", name(conversation), name(user), name(text))
        }
        ItemContent::Conversation { conversation } => format!("{} was changed", name(conversation)),
        ItemContent::Relation { relation } => format_relation(relation),
        ItemContent::Expired => "expired".to_owned(),
        _ => name(item.kind()).into_owned(),
    };
    format!("{} - {what}", item.seq)
}

/// Describes a relation.
fn format_relation(relation: &Relation) -> String {
    let Relation { user, contact, text, remark, blocked, .. } = relation;
    let user = name(user);
    let mut words = match contact {
        None => format!("{user} is not a contact"),
        Some(Contact::Asked) => format!("{user} was asked to be a contact"),
        Some(Contact::Asks) => format!("{user} asks to be a contact"),
        Some(Contact::Yes) => format!("{user} is a contact"),
    };
    if *blocked {
        words += ", blocked";
    }
    if let Some(remark) = remark {
        words = format!("{words}, called {}", name(remark));
    }
    match text {
        Some(message) => format!("{words}: {}", self::text(message)),
        None => words,
    }
}

/// Formats a message with its sender.
pub(crate) fn message_text(message: &Message) -> String {
    format!("{}: {}", name(&message.sender), body(message))
}

/// When a message was written. One from another place may have arrived much later.
pub(crate) fn written_at(message: &Message) -> String {
    time(message.origin.as_ref().map_or(message.at_ms, |origin| origin.written_at_ms))
}

/// Formats a message body on one line.
fn body(message: &Message) -> String {
    let body = match message.body.text() {
        Some(body) => text(body).into_owned(),
        None => format!("({} bytes)", message.body.len()),
    };
    if message.system && message.content_type.as_deref() == Some(NOTICE_TYPE) {
        let change = message.data.get("change").map(|it| text(it));
        let words = change.into_iter().chain(message.mentions.iter().map(|it| name(it)));
        return format!("[{}] {body}", Vec::from_iter(words).join(" ")).trim_end().to_owned();
    }
    let files = message
        .files
        .iter()
        .map(|it| format!("[file {} {}, {} bytes]", name(&it.id), name(&it.name), it.size));
    let marks = [
        message.thread.map(|root| format!("[in thread {root}]")),
        (message.reply_count > 0).then(|| format!("[replies: {}]", message.reply_count)),
        message.streaming.then(|| "[streaming]".to_owned()),
        message.interrupted.then(|| "[interrupted]".to_owned()),
    ];
    Some(body)
        .filter(|body| !body.is_empty())
        .into_iter()
        .chain(files)
        .chain(marks.into_iter().flatten())
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use roost_client::protocol::build;

    fn item(body: impl Into<roost_client::protocol::Body>) -> Item {
        let message = build!(Message {
            seq: 7,
            sender: "alice".into(),
            at_ms: 1_760_000_000_000,
            body: body.into(),
            client_id: "x".into()
        });
        build!(Item {
            seq: 41,
            content: ItemContent::Message { conversation: "d-1".into(), message }
        })
    }

    #[test]
    fn an_item_is_one_line_whatever_its_body_holds() {
        assert_eq!(format_item(&item("hi")), "41 2025-10-09T08:53:20.000Z d-1 alice: hi");
        assert!(format_item(&item("a\n\u{1b}[2Jb")).ends_with(r"alice: a\n\u{1b}[2Jb"));
        assert!(format_item(&item(vec![0xff, 0xfe])).ends_with("alice: (2 bytes)"));
    }

    #[test]
    fn an_item_of_an_unknown_kind_is_shown_whatever_its_fields_are() {
        let json =
            r#"{"seq": 5, "kind": "poll", "message": 7, "reaction": [], "change": "closed"}"#;
        assert_eq!(format_item(&serde_json::from_str(json).unwrap()), "5 - poll");
    }
}
