//! OpenTelemetry traces: a span for each request, with child spans for each node's work on its log entry
//! ([`Cluster::trace`]).
//!
//! The edge starts and ends the spans, and [`export`] sends them to the collector. They contain kinds, codes and
//! numbers, but no bodies, tokens or user names.

mod export;

use std::time::Duration;

use opentelemetry::trace::{
    Span as _, SpanBuilder, SpanContext, TraceContextExt as _, TraceFlags, TraceState,
    TracerProvider as _,
};
use opentelemetry::{KeyValue, SpanId, TraceId};
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider};
use parking_lot::Mutex;
use roost_cluster::{Cluster, Step, Traced, TracedStep, host};
use roost_config::Otlp;
use roost_outbound::{Health, Network};
use tokio::time::Instant;

use crate::policies::rates::{Rate, RateLimiter};

/// Timeout for exporting the last spans at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's tracer and sampler.
pub struct Traces {
    provider: SdkTracerProvider,
    pub tracer: SdkTracer,
    /// Maximum traces started per minute.
    rate: u32,
    pace: Mutex<RateLimiter>,
}

impl Traces {
    /// Begins to send traces.
    pub(crate) fn start(
        otlp: &Otlp,
        cluster: &Cluster,
        network: &Network,
        health: &Health,
    ) -> Result<Self, String> {
        let provider = export::provider(&otlp.url, cluster.node_id(), network, health)?;
        let tracer = provider.tracer("roost");
        let step_tracer = tracer.clone();
        cluster.report_steps(Box::new(move |step| report(&step_tracer, &step)));
        Ok(Self { provider, tracer, rate: otlp.rate, pace: Mutex::default() })
    }

    /// Whether another request may be traced: all are while there are few, and the cost stays the same under load.
    pub fn samples(&self, now: Instant) -> bool {
        self.rate > 0 && self.pace.lock().take(Rate::per_minute(self.rate.into()), now).is_ok()
    }

    /// Flushes the remaining spans.
    pub(crate) async fn stop(&self) {
        let provider = self.provider.clone();
        let flush =
            move || provider.shutdown_with_timeout(SHUTDOWN_TIMEOUT).map_err(std::io::Error::other);
        if let Err(why) = host::blocking(flush).await {
            tracing::debug!(%why, "the last spans were not sent");
        }
    }
}

tokio::task_local! {
    /// The span of the request that is being answered.
    static REQUEST: SpanContext;
}

/// Runs `work` so that the log entries that it writes become a part of this span.
pub async fn in_request<T>(span: SpanContext, work: impl Future<Output = T>) -> T {
    REQUEST.scope(span, work).await
}

/// Adds an entry to the trace of the request that is being answered, if that is traced.
pub(crate) fn follow_request(cluster: &Cluster, index: u64) {
    let _ = REQUEST.try_with(|span| follow(cluster, span, index));
}

/// Asks all nodes to add their steps for an entry to a request's span.
pub(crate) fn follow(cluster: &Cluster, request: &SpanContext, index: u64) {
    let (trace, span) = (request.trace_id().to_bytes(), request.span_id().to_bytes());
    cluster.trace(Traced { trace, span, index });
}

fn report(tracer: &SdkTracer, TracedStep { of, step, time, leads }: &TracedStep) {
    let (trace, span) = (TraceId::from_bytes(of.trace), SpanId::from_bytes(of.span));
    let request = SpanContext::new(trace, span, TraceFlags::SAMPLED, true, TraceState::NONE);
    let name = match step {
        Step::Write => "write log",
        Step::Apply => "apply",
    };
    SpanBuilder::from_name(name)
        .with_start_time(time.start)
        .with_attributes([
            KeyValue::new("roost.log.index", of.index.cast_signed()),
            KeyValue::new("roost.leader", *leads),
        ])
        .start_with_context(
            tracer,
            &opentelemetry::Context::new().with_remote_span_context(request),
        )
        .end_with_timestamp(time.end);
}
