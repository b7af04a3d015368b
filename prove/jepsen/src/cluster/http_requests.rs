//! HTTP API requests for callers that need to inspect error responses.

use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::Value;

use super::Cluster;
use crate::network::{self, CLIENT_PORT};

impl Cluster {
    /// Begins a request that has no token yet.
    pub(crate) fn raw_request(&self, node: u64, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("http://{}:{CLIENT_PORT}{path}", network::address(node)))
    }

    /// Makes a request as the administrator; gives the answer's status and body.
    pub(crate) async fn request(
        &self,
        node: u64,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<(StatusCode, Value)> {
        let mut request = self.raw_request(node, method, path).bearer_auth(&self.admin);
        if let Some(body) = &body {
            request = request.json(body);
        }
        let answer = request.send().await?;
        let status = answer.status();
        let body = answer.bytes().await?;
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    }
}
