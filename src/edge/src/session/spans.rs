//! Request spans, derived from the state machine's actions and events.

use std::time::SystemTime;

use opentelemetry::KeyValue;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status};
use opentelemetry_sdk::trace::Span;
use roost_service::errors::submit_error;
use tokio::time::Instant;

use crate::Context;
use crate::session::event::{Action, Event, Job};

/// Open spans, by request ID. They end with the session at the latest.
#[derive(Default)]
pub(crate) struct Spans(Vec<(u64, Span)>);

impl Spans {
    /// Starts a span if the action belongs to a sampled request, which arrived at `arrived_at`.
    pub(crate) fn begin(&mut self, context: &Context, action: &Action, arrived_at: Instant) {
        let Some(traces) = &context.traces else { return };
        let (id, operation) = match action {
            Action::Submit { id, request, .. } | Action::Read { id, request, .. } => {
                (*id, request.kind())
            }
            _ => return,
        };
        if traces.samples(arrived_at) {
            let span = SpanBuilder::from_name(operation.as_str())
                .with_kind(SpanKind::Server)
                .with_start_time(SystemTime::now() - arrived_at.elapsed());
            self.0.push((id, span.start(&traces.tracer)));
        }
    }

    /// Ends the span of the request that this answers.
    pub(crate) fn end(&mut self, context: &Context, event: &Event) {
        if self.0.is_empty() {
            return;
        }
        let (id, outcome) = match event {
            Event::Committed { job: Job::Request { id, .. }, result } => (
                id,
                result.as_ref().map(|done| Some(done.index)).map_err(|why| submit_error(why).code),
            ),
            Event::Answered { id, result: Ok(_), .. } => (id, Ok(None)),
            Event::Answered { id, result: Err(error), .. } | Event::Denied { id, error, .. } => {
                (id, Err(error.code))
            }
            _ => return,
        };
        let Some(position) = self.0.iter().position(|(traced, _)| traced == id) else { return };
        let (_, mut span) = self.0.swap_remove(position);
        if self.0.is_empty() {
            // An idle connection holds no buffer.
            self.0 = Vec::new();
        }
        match outcome {
            Ok(Some(index)) => context.trace_entry(span.span_context(), index),
            Ok(None) => {}
            Err(code) => {
                span.set_attribute(KeyValue::new("error.type", code.as_str()));
                span.set_status(Status::error(code.as_str()));
            }
        }
        span.end();
    }
}
