//! A collector receives every node's spans for a request.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::post;
use bytes::Bytes;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message as _;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::harness::{Cluster, Sender, eventually};

/// A mock OTLP collector, which records each span with its node ID.
struct Collector {
    address: SocketAddr,
    spans: Arc<Mutex<Vec<(String, Span)>>>,
    _runtime: Runtime,
}

fn attribute(all: &[KeyValue], key: &str) -> Option<Value> {
    all.iter().find(|one| one.key == key)?.value.clone()?.value
}

impl Collector {
    fn with_status(status: StatusCode) -> Self {
        let spans = Arc::new(Mutex::new(Vec::new()));
        let received = Arc::clone(&spans);
        let take = move |body: Bytes| async move {
            for of_node in ExportTraceServiceRequest::decode(body).unwrap().resource_spans {
                let node = attribute(&of_node.resource.unwrap().attributes, "service.instance.id");
                let Some(Value::StringValue(node)) = node else { panic!("spans of nobody") };
                let spans = of_node.scope_spans.into_iter().flat_map(|scope| scope.spans);
                received.lock().extend(spans.map(|span| (node.clone(), span)));
            }
            status
        };
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(
            axum::serve(listener, Router::new().route("/v1/traces", post(take))).into_future(),
        );
        Self { address, spans, _runtime: runtime }
    }

    fn setting(&self) -> String {
        format!("--otlp-endpoint=http://{}", self.address)
    }

    fn named(&self, name: &str) -> Vec<Span> {
        self.spans
            .lock()
            .iter()
            .map(|(_, span)| span)
            .filter(|span| span.name == name)
            .cloned()
            .collect()
    }

    /// Waits for a request's span below which each of three nodes has written and applied an entry.
    fn await_complete_trace(&self, name: &str) -> Span {
        let (request, mut steps) = eventually("a whole trace", || {
            self.named(name).into_iter().find_map(|request| {
                let mut steps = self.spans.lock().clone();
                steps.retain(|(_, step)| step.parent_span_id == request.span_id);
                (steps.len() >= 6).then_some((request, steps))
            })
        });
        steps.sort_by_key(|(node, step)| (node.clone(), step.start_time_unix_nano));
        let names = steps.iter().map(|(node, step)| format!("{node} {}", step.name));
        let expected =
            ["1 write log", "1 apply", "2 write log", "2 apply", "3 write log", "3 apply"];
        assert_eq!(Vec::from_iter(names), expected);
        let steps = || steps.iter().map(|(_, step)| step);
        assert!(steps().all(|step| step.trace_id == request.trace_id));
        assert!(steps().all(|step| step.start_time_unix_nano >= request.start_time_unix_nano));
        let in_time = steps().filter(|step| step.end_time_unix_nano <= request.end_time_unix_nano);
        let durable = in_time.filter(|step| step.name == "write log").count();
        assert!(durable >= 2, "a majority has it before it is acknowledged");
        request
    }
}

#[test]
fn a_send_is_one_trace_across_all_nodes() {
    let collector = Collector::with_status(StatusCode::OK);
    let cluster = Cluster::start(3, &[&collector.setting()]);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "a secret");

    // Two backend traces, of which only the second is sampled.
    let follower = cluster.address((cluster.leader() + 1) % 3);
    for (trace, flags) in [("22", "00"), ("11", "01")] {
        let call = roost_outbound::builder()
            .build()
            .unwrap()
            .post(format!("http://{follower}/v1/users/alice/requests"))
            .bearer_auth(cluster.token(&["shop", "--backend"]))
            .header("traceparent", format!("00-{}-{}-{flags}", trace.repeat(16), "33".repeat(8)))
            .json(&json!({ "send": { "to": "bob", "client_id": trace, "body": "a secret" } }));
        assert_eq!(cluster.run(async { call.send().await }).unwrap().status(), 200);
    }

    assert!(collector.await_complete_trace("send").parent_span_id.is_empty());
    let request = collector.await_complete_trace("POST /v1/users/{user}/requests");
    assert_eq!(collector.named(&request.name).len(), 1);
    assert_eq!((request.trace_id, request.parent_span_id), (vec![0x11; 16], vec![0x33; 8]));
    let all = format!("{:?}", collector.spans.lock());
    assert!(!all.contains("secret") && !all.contains("alice"), "{all}");
}

#[test]
fn traces_keep_to_their_rate_and_a_collector_that_refuses_them_is_named() {
    let collector = Collector::with_status(StatusCode::UNAUTHORIZED);
    let cluster = Cluster::start(1, &[&collector.setting(), "--otlp-rate=1"]);
    let mut alice = Sender::new(&cluster, "alice");
    eventually("the log says it", || {
        alice.send(&cluster, "bob", "hello");
        cluster.log_output(0).contains("to otlp_endpoint: the collector returned 401").then_some(())
    });
    assert!((1..=5).contains(&collector.named("send").len()), "those that may come at once");
}
