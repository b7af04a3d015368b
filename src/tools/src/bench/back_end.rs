//! Sends and pulls over HTTP on behalf of users, like an application's backend (`--http`).
//!
//! HTTP/1.1 takes one request at a time on a connection. Each request in flight has one, which is kept open for the
//! next.

use std::time::Duration;

use anyhow::Context as _;
use roost_api::ErrorResponse;
use roost_api::conversations::{MESSAGES_PATH, SendRequest};
use roost_api::queues::QUEUE_PATH;
use roost_api::search::{SEARCH_PATH, SearchRequest};
use roost_client::protocol::{
    CompactString, Pull, QueuePage, Request, Response, SearchPage, SendMessage, Target,
};
use roost_client::{ClientError, Endpoint};
use serde::de::DeserializeOwned;

/// Handle to the HTTP API of all nodes.
#[derive(Debug)]
pub(crate) struct Backend {
    http: reqwest::Client,
    token: String,
}

impl Backend {
    /// Creates a client that authenticates with an administrator's token.
    ///
    /// # Errors
    /// The HTTP client cannot be set up.
    pub(crate) fn new(token: String, call_timeout: Duration) -> anyhow::Result<Self> {
        let http = roost_outbound::builder()
            .tls_certs_merge(roost_outbound::public_roots())
            .no_proxy()
            .tcp_nodelay(true)
            .timeout(call_timeout)
            .build()
            .context("cannot create the HTTP client")?;
        Ok(Self { http, token })
    }

    /// Makes a request on a user's behalf; `None` if the operation is not sent over HTTP.
    pub(crate) async fn ask(
        &self,
        node: &Endpoint,
        user: &CompactString,
        operation: &Request,
    ) -> Option<Result<Response, ClientError>> {
        match operation {
            Request::Send(SendMessage {
                target: Target::Conversation(conversation),
                client_id,
                body,
                content_type: None,
                ttl_ms: None,
                ..
            }) => {
                let body = Some(body.text()?.to_owned());
                let message = SendRequest {
                    sender: Some(user.clone()),
                    client_id: client_id.clone(),
                    body,
                    ..SendRequest::default()
                };
                let url = format!("http://{node}{}", MESSAGES_PATH.fill([conversation]));
                Some(self.call(self.http.post(url).json(&message)).await.map(Response::Sent))
            }
            Request::Pull(Pull { after, limit, linearizable, applied: None, .. }) => {
                let limit = limit.map_or_else(String::new, |limit| format!("&limit={limit}"));
                let (path, local) = (QUEUE_PATH.fill([&user]), !linearizable);
                let url = format!("http://{node}{path}?after={after}&local={local}{limit}");
                let page = self.call::<QueuePage>(self.http.get(url)).await;
                Some(page.map(Response::QueuePage))
            }
            _ => None,
        }
    }

    /// Asks a node for a page of hits.
    pub(crate) async fn search(
        &self,
        node: &Endpoint,
        request: &SearchRequest,
    ) -> Result<SearchPage, ClientError> {
        self.call(self.http.post(format!("http://{node}{SEARCH_PATH}")).json(request)).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        request: reqwest::RequestBuilder,
    ) -> Result<T, ClientError> {
        let exchange = async {
            let response = request.bearer_auth(&self.token).send().await?;
            Ok::<_, reqwest::Error>((response.status(), response.bytes().await?))
        };
        let (status, bytes) = exchange.await.map_err(|error| match error.is_timeout() {
            true => ClientError::DeadlineExceeded,
            false => ClientError::Protocol(error.without_url().to_string()),
        })?;
        let unexpected = |why: serde_json::Error| ClientError::Protocol(format!("{status}: {why}"));
        if status.is_success() {
            serde_json::from_slice(&bytes).map_err(unexpected)
        } else {
            let refusal: ErrorResponse = serde_json::from_slice(&bytes).map_err(unexpected)?;
            Err(ClientError::Refused(refusal.error))
        }
    }
}
