//! Records clients' observations as a history for the checker.

use std::sync::Arc;

use parking_lot::Mutex;
use roost_checker::history::{Answer, Event, History, Op, Stage};

use crate::coverage::Coverage;
use crate::trace::Trace;

/// The history. Clones share it.
#[derive(Clone)]
pub(crate) struct Record {
    state: Arc<Mutex<State>>,
    trace: Trace,
    /// The run's coverage.
    pub(crate) coverage: Coverage,
}

struct State {
    now_ms: u64,
    next_call: u64,
    history: History,
}

/// The client and node of a call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Caller {
    /// The client.
    pub(crate) process: u64,
    /// The node; 0 for none.
    pub(crate) node: u64,
}

impl Record {
    /// An empty history.
    pub(crate) fn new(trace: Trace) -> Self {
        let state = State { now_ms: 0, next_call: 1, history: History::default() };
        Self { state: Arc::new(Mutex::new(state)), trace, coverage: Coverage::default() }
    }

    /// Sets the timestamp of subsequent events.
    pub(crate) fn set_time(&self, now_ms: u64) {
        self.state.lock().now_ms = now_ms;
    }

    /// The time of the run, in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        self.state.lock().now_ms
    }

    /// Records an invocation and returns its call ID.
    pub(crate) fn begin(&self, who: Caller, op: Op) -> u64 {
        let call = self.number();
        self.push(who, call, Stage::Invoke, Some(op), None, None);
        call
    }

    /// Records a success.
    pub(crate) fn ok(&self, who: Caller, call: u64, answer: Answer) {
        self.push(who, call, Stage::Ok, None, Some(answer), None);
    }

    /// Records a definite failure.
    pub(crate) fn fail(&self, who: Caller, call: u64, error: &str) {
        self.push(who, call, Stage::Fail, None, None, Some(error.to_owned()));
    }

    /// Records an unknown outcome.
    pub(crate) fn unknown(&self, who: Caller, call: u64, error: &str) {
        self.push(who, call, Stage::Unknown, None, None, Some(error.to_owned()));
    }

    /// Records an unsolicited event.
    pub(crate) fn record_event(&self, who: Caller, op: Op, answer: Answer) {
        let call = self.number();
        self.push(who, call, Stage::Ok, Some(op), Some(answer), None);
    }

    /// Records a violation that the history cannot show.
    pub(crate) fn violate(&self, rule: &'static str, what: String) {
        self.trace.violate(rule, what);
    }

    /// Traces what the history does not include.
    pub(crate) fn trace(&self, line: &str) {
        self.trace.line(line);
    }

    /// The history so far.
    pub(crate) fn take(&self) -> History {
        std::mem::take(&mut self.state.lock().history)
    }

    fn number(&self) -> u64 {
        let mut state = self.state.lock();
        state.next_call += 1;
        state.next_call
    }

    fn push(
        &self,
        who: Caller,
        call: u64,
        stage: Stage,
        op: Option<Op>,
        answer: Option<Answer>,
        error: Option<String>,
    ) {
        let Caller { process, node } = who;
        let mut state = self.state.lock();
        let time_ns = state.now_ms * 1_000_000;
        let event = Event { time_ns, process, node, call, stage, op, answer, error };
        self.trace.line(&line(&event));
        state.history.events.push(event);
    }
}

/// A short trace line that distinguishes events.
fn line(event: &Event) -> String {
    let Event { process, node, call, stage, op, answer, error, .. } = event;
    let mut text = format!("client {process} node {node} call {call} {stage:?}");
    let shorten = |text: String| match text.char_indices().nth(160) {
        Some((at, _)) => {
            let hash = xxhash_rust::xxh3::xxh3_64(text.as_bytes());
            format!("{}… #{hash:016x}", &text[..at])
        }
        None => text,
    };
    if let Some(op) = op {
        text += &shorten(format!(" {op:?}"));
    }
    if let Some(answer) = answer {
        text += &shorten(format!(" {answer:?}"));
    }
    if let Some(error) = error {
        text += &format!(" {error}");
    }
    text
}
