//! Exports spans by OTLP over HTTP, in batches, from an SDK thread. The queue is bounded, so a slow or unreachable
//! collector only loses spans.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use opentelemetry::KeyValue;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use parking_lot::Mutex;
use roost_outbound::{Backoff, Client, Health, Monitor, Network, Problem, Profile, Reach, Scope};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use url::Url;

use crate::outbound::{STALL_TIMEOUT, TRACES};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

/// Builds this node's tracer provider.
pub(super) fn provider(
    url: &Url,
    node: u64,
    network: &Network,
    health: &Health,
) -> Result<SdkTracerProvider, String> {
    let collector = Collector {
        http: Arc::new(Client::new(network, Profile::own(Reach::Any, STALL_TIMEOUT))?),
        runtime: Handle::current(),
        monitor: health.of(TRACES, ""),
        pause: Mutex::new((0, Instant::now())),
    };
    let exporter = SpanExporter::builder()
        .with_http()
        .with_protocol(Protocol::HttpBinary)
        .with_endpoint(url.as_str())
        .with_http_client(collector)
        .build()
        .map_err(|why| why.to_string())?;
    let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
    let resource = Resource::builder()
        .with_service_name(name.unwrap_or_else(|| "roost".to_owned()))
        .with_attribute(KeyValue::new("service.instance.id", node.to_string()))
        .with_attribute(KeyValue::new("service.version", roost_config::BUILD_VERSION));
    Ok(SdkTracerProvider::builder()
        // Sampling happens before a span is started.
        .with_sampler(Sampler::AlwaysOn)
        .with_resource(resource.build())
        .with_batch_exporter(exporter)
        .build())
}

/// Calls the collector on the node's runtime.
#[derive(Debug)]
struct Collector {
    http: Arc<Client>,
    runtime: Handle,
    monitor: Arc<Monitor>,
    /// The failures in a row, and when the next request may be made.
    pause: Mutex<(u32, Instant)>,
}

#[async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (http, (failures, at)) = (Arc::clone(&self.http), *self.pause.lock());
        let call = self.runtime.spawn(async move {
            sleep_until(at).await;
            http.forward(request.map(reqwest::Body::from)).await
        });
        let answer = call.await?;
        let problem = match answer.as_ref().map(|it| it.head.status()) {
            Ok(status) if status.is_success() => None,
            Ok(status) => Some(Problem::of_status(
                Scope::Request,
                format!("the collector returned {status}"),
                status,
            )),
            Err(why) => Some(why.clone().into()),
        };
        if let (0, Some(why)) = (failures, &problem) {
            tracing::warn!("cannot export traces to otlp_endpoint: {why}");
        }
        let min = answer.as_ref().ok().and_then(|it| it.retry_after()).unwrap_or_default();
        let paused = (failures + 1, Instant::now() + BACKOFF.pause(failures, min));
        *self.pause.lock() = if problem.is_some() { paused } else { (0, at) };
        self.monitor.request("", problem);
        Ok(Response::from(answer?.head).map(|_| Bytes::new()))
    }
}
