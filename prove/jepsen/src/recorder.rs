//! Records the history in memory for the checker, and in a file for later inspection.

use std::fs::File;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use roost_checker::history::write_event;
use roost_checker::{Answer, Event, History, Op, Stage};
use roost_client::ClientError;
use roost_client::protocol::{Body, Item, ItemContent, Message};

/// The longest body that the history holds in full, in bytes.
pub(crate) const MAX_RECORDED_BODY: usize = 64;
/// Interval between clock readings in the history.
const CLOCK_INTERVAL: Duration = Duration::from_millis(250);

/// Records events in arrival order. Shared by all clients.
pub(crate) struct Recorder {
    start: Instant,
    /// How far a node's clock may be ahead of this machine's, in milliseconds.
    max_clock_lead_ms: u64,
    state: Mutex<Recording>,
}

struct Recording {
    events: Vec<Event>,
    file: BufWriter<File>,
    calls: u64,
    /// When the clocks were last recorded, and the latest time that this machine's has shown.
    clock: (Instant, u64),
}

/// A call that was begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ticket {
    pub(crate) call: u64,
    process: u64,
    node: u64,
}

impl Recorder {
    pub(crate) fn new(path: &Path, max_clock_lead_ms: u64) -> anyhow::Result<Self> {
        let file = BufWriter::new(File::create(path)?);
        let recording =
            Recording { events: Vec::new(), file, calls: 0, clock: (Instant::now(), 0) };
        Ok(Self { start: Instant::now(), max_clock_lead_ms, state: Mutex::new(recording) })
    }

    /// Records a call's invocation.
    pub(crate) fn invoke(&self, process: u64, node: u64, op: Op) -> Ticket {
        self.write(Event { op: Some(op), ..empty_event(process, node, Stage::Invoke) })
    }

    /// Records a success.
    pub(crate) fn ok(&self, ticket: Ticket, answer: Answer) {
        self.end(ticket, Stage::Ok, Some(answer), None);
    }

    /// Records a failure or an unknown outcome.
    pub(crate) fn error(&self, ticket: Ticket, error: &ClientError) {
        let stage = if error.outcome_unknown() { Stage::Unknown } else { Stage::Fail };
        let text = error.code().map_or_else(|| error.to_string(), |code| code.to_string());
        self.end(ticket, stage, None, Some(text));
    }

    /// Records a definite failure.
    pub(crate) fn refused(&self, ticket: Ticket, why: &str) {
        self.end(ticket, Stage::Fail, None, Some(why.to_owned()));
    }

    /// Records an unknown outcome, with a reason.
    pub(crate) fn no_answer(&self, ticket: Ticket, why: &str) {
        self.end(ticket, Stage::Unknown, None, Some(why.to_owned()));
    }

    /// Records an unsolicited event.
    pub(crate) fn event(&self, process: u64, node: u64, op: Op, answer: Answer) {
        let empty_event = empty_event(process, node, Stage::Ok);
        self.write(Event { op: Some(op), answer: Some(answer), ..empty_event });
    }

    /// Flushes the file, and returns the history so far.
    pub(crate) fn history(&self) -> anyhow::Result<History> {
        let mut recording = self.state.lock();
        self.write_clock(&mut recording);
        recording.file.flush()?;
        Ok(History { events: recording.events.clone() })
    }

    /// Converts an instant to a history timestamp.
    pub(crate) fn at(&self, moment: tokio::time::Instant) -> u64 {
        let since = moment.into_std().saturating_duration_since(self.start);
        u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
    }

    fn end(&self, ticket: Ticket, stage: Stage, answer: Option<Answer>, error: Option<String>) {
        let empty_event = empty_event(ticket.process, ticket.node, stage);
        self.write(Event { call: ticket.call, answer, error, ..empty_event });
    }

    fn write(&self, mut event: Event) -> Ticket {
        abbreviate_event(&mut event);
        let mut recording = self.state.lock();
        if recording.clock.0.elapsed() >= CLOCK_INTERVAL {
            self.write_clock(&mut recording);
        }
        self.append(&mut recording, event)
    }

    /// The clock is read under the lock, so it is no earlier than at any event before.
    fn write_clock(&self, recording: &mut Recording) {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        // The machine's clock may have been set back since the last record.
        let since = recording.clock.0.elapsed();
        let monotonic_estimate = Duration::from_millis(recording.clock.1) + since;
        let latest_ms = u64::try_from(now.max(monotonic_estimate).as_millis()).unwrap_or(u64::MAX);
        recording.clock = (Instant::now(), latest_ms);
        let op = Some(Op::Clock { latest_ms: latest_ms.saturating_add(self.max_clock_lead_ms) });
        let answer = Some(Answer::Done { applied: 0 });
        self.append(recording, Event { op, answer, ..empty_event(0, 0, Stage::Ok) });
    }

    /// Gives the event its time, and a number if it has none.
    fn append(&self, recording: &mut Recording, mut event: Event) -> Ticket {
        if event.call == 0 {
            recording.calls += 1;
            event.call = recording.calls;
        }
        // Read under the lock, so that times ascend in event order.
        event.time_ns = u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let ticket = Ticket { call: event.call, process: event.process, node: event.node };
        // Ignore write errors: the in-memory history is checked, and the runner's full disk is no server fault.
        let _ = write_event(&event, &mut recording.file);
        recording.events.push(event);
        ticket
    }
}

/// Abbreviates a long body to its prefix, length and hash, identically for sends and reads.
fn abbreviate(body: &str) -> String {
    if body.len() <= MAX_RECORDED_BODY {
        return body.to_owned();
    }
    let mut hasher = DefaultHasher::new();
    body.hash(&mut hasher);
    let prefix: String = body.chars().take(MAX_RECORDED_BODY / 2).collect();
    format!("{prefix}… {} bytes, {:016x}", body.len(), hasher.finish())
}

/// Abbreviates bodies and data. A binary body is kept as it is, since no client sends one.
fn abbreviate_event(event: &mut Event) {
    if let Some(Op::Send { body, .. } | Op::Edit { body, .. }) = &mut event.op {
        *body = abbreviate(body);
    }
    if let Some(Op::Send { extras: Some(extras), .. }) = &mut event.op {
        extras.data.values_mut().for_each(|value| *value = abbreviate(value));
    }
    let messages: Vec<&mut Message> = match &mut event.answer {
        Some(Answer::Messages { messages, .. }) => messages.iter_mut().collect(),
        Some(Answer::Items { items, .. }) => items.iter_mut().filter_map(message_of).collect(),
        Some(Answer::Hits { hits, .. }) => hits.iter_mut().map(|(_, message)| message).collect(),
        _ => return,
    };
    for message in messages {
        if let Some(text) = message.body.text() {
            message.body = Body::from(abbreviate(text));
        }
        message.data.values_mut().for_each(|value| *value = abbreviate(value).into());
    }
}

fn message_of(item: &mut Item) -> Option<&mut Message> {
    match &mut item.content {
        ItemContent::Message { message, .. } | ItemContent::Edit { message, .. } => Some(message),
        _ => None,
    }
}

fn empty_event(process: u64, node: u64, stage: Stage) -> Event {
    Event { time_ns: 0, process, node, call: 0, stage, op: None, answer: None, error: None }
}
