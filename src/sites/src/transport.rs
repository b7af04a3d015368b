//! Carries a site's calls to its hub.
//!
//! The hub's certificate may come from its cluster's own CA, which can change while a site is away. So each connection begins
//! with a request for that CA. It carries no secret, and its response proves itself with the hash of the site's secret.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use reqwest::{Certificate, RequestBuilder};
use roost_api::ErrorResponse;
use roost_api::sites::{AUTHORITY_PATH, EXCHANGE_PATH, HubAuthority};
use roost_config::quote::remote_error;
use roost_exchange::wire::MAX_ANSWER_BYTES;
use roost_outbound::{Client, Network, Profile, Reach, Response, get, post};
use roost_protocol::ErrorCode;
use roost_storage::model::SiteId;
use roost_storage::sites::{Link, Secret};
use serde::de::DeserializeOwned;

use crate::secrets::{hash, proof, to_text};

/// A call fails once no byte has moved for this long, beyond its own extra time.
const STALL: Duration = Duration::from_secs(15);
/// The longest response in JSON, in bytes.
const MAX_JSON_BYTES: usize = 64 * 1024;

/// Why a call has no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The hub does not accept the site's secret.
    Unknown,
    /// The hub refuses the request for this reason.
    Refused(String),
    /// No byte has moved for too long.
    Stall,
    /// The reason, in words.
    Other(String),
}

impl std::fmt::Display for Failure {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.write_str(match self {
            Self::Unknown => "the hub does not accept this site's credential",
            Self::Stall => "the hub did not respond in time",
            Self::Refused(why) | Self::Other(why) => why,
        })
    }
}

impl From<roost_outbound::Error> for Failure {
    fn from(why: roost_outbound::Error) -> Self {
        match why {
            roost_outbound::Error::Stall(_) => Self::Stall,
            why => Self::Other(why.to_string()),
        }
    }
}

/// The way from a site to its hub.
pub trait Transport: Send + Sync {
    /// Makes one call. The hub may be silent for `extra_time`, beyond the usual time.
    fn call<'a>(
        &'a self,
        link: &'a Link,
        body: Vec<u8>,
        extra_time: Duration,
    ) -> BoxFuture<'a, Result<Bytes, Failure>>;
}

/// A client that trusts the hub at this address.
pub(crate) struct Connection {
    url: String,
    client: Client,
}

fn client(network: &Network, trust: Trust) -> Result<Client, Failure> {
    let mut profile = Profile::own(Reach::Any, STALL);
    let is_probe = matches!(trust, Trust::Anybody);
    profile.pinned = match trust {
        Trust::Anybody => Some(Vec::new()),
        Trust::Cluster(authorities) => Some(authorities),
        Trust::Public => None,
    };
    // A quiet link is in use once a minute anyway, and each byte may cost money.
    profile.adapt = Box::new(move |builder| {
        builder.tcp_keepalive(None).tls_danger_accept_invalid_certs(is_probe)
    });
    Client::new(network, profile).map_err(Failure::Other)
}

/// Whose certificates a client accepts.
enum Trust {
    Anybody,
    /// The hub's own CA issues only its nodes' certificates, which may lack the name that a site uses.
    Cluster(Vec<Certificate>),
    /// The system's authorities, and those of `webhook_authorities`.
    Public,
}

async fn body_of(response: &mut Response, max_bytes: usize) -> Result<Bytes, Failure> {
    let status = response.head.status();
    if status.is_success() {
        return Ok(response.read(max_bytes).await?);
    }
    Err(match serde_json::from_slice(&response.read(MAX_JSON_BYTES).await?) {
        Ok(ErrorResponse { error }) if error.code == ErrorCode::Unauthorized => Failure::Unknown,
        Ok(ErrorResponse { error }) if error.code == ErrorCode::BadRequest => {
            Failure::Refused(remote_error(&error.message))
        }
        Ok(ErrorResponse { error }) => Failure::Other(remote_error(&error.message)),
        // Such as a proxy's page.
        Err(_) => Failure::Other(format!("HTTP {status}")),
    })
}

impl Connection {
    /// Learns the hub's CA, and whether the hub's certificate at this address is from that.
    pub(crate) async fn open(
        network: &Network,
        url: &str,
        (site, secret): (&SiteId, &Secret),
    ) -> Result<Self, Failure> {
        let nonce = rand::random();
        let request = || get(format!("{url}{}?nonce={nonce}", AUTHORITY_PATH.fill([site])));
        let with =
            |trust| Ok::<_, Failure>(Self { url: url.to_owned(), client: client(network, trust)? });
        let HubAuthority { pem, proofs } = with(Trust::Anybody)?.ask(request()).await?;
        if !proofs.contains(&proof(&hash(secret), nonce, &pem)) {
            return Err(Failure::Unknown);
        }
        let authorities = Certificate::from_pem_bundle(pem.as_bytes()).unwrap_or_default();
        let pinned = with(Trust::Cluster(authorities))?;
        match pinned.ask::<HubAuthority>(request()).await {
            Err(Failure::Other(_)) => with(Trust::Public),
            result => result.map(|_| pinned),
        }
    }

    /// Makes a request whose response is JSON.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
    ) -> Result<T, Failure> {
        let body = body_of(&mut self.client.send(request).await?, MAX_JSON_BYTES).await?;
        serde_json::from_slice(&body)
            .map_err(|_| Failure::Other("something other than a hub has responded".to_owned()))
    }
}

/// HTTPS, through the node's proxy if it has one. After a failure it connects again, to the hub's next address.
pub(crate) struct Https {
    network: Network,
    /// With the credential for which it was opened.
    connection: Mutex<Option<(Secret, Arc<Connection>)>>,
    attempts: AtomicUsize,
}

impl Https {
    pub(crate) fn new(network: Network) -> Self {
        Self { network, connection: Mutex::default(), attempts: 0.into() }
    }

    async fn connection(&self, link: &Link) -> Result<Arc<Connection>, Failure> {
        if let Some((_, open)) = self.connection.lock().clone().filter(|(key, _)| *key == link.key)
        {
            return Ok(open);
        }
        let urls: Vec<_> = link.url.split(',').collect();
        let url = urls[self.attempts.fetch_add(1, Relaxed) % urls.len()];
        let open = Arc::new(Connection::open(&self.network, url, (&link.name, &link.key)).await?);
        *self.connection.lock() = Some((link.key, Arc::clone(&open)));
        Ok(open)
    }
}

impl Transport for Https {
    fn call<'a>(
        &'a self,
        link: &'a Link,
        body: Vec<u8>,
        extra_time: Duration,
    ) -> BoxFuture<'a, Result<Bytes, Failure>> {
        async move {
            let Connection { url, client } = &*self.connection(link).await?;
            let request = post(format!("{url}{}", EXCHANGE_PATH.fill([&link.name])));
            let request = request.bearer_auth(to_text(&link.key)).body(body);
            let answer = async {
                body_of(&mut client.send_waiting(request, extra_time).await?, MAX_ANSWER_BYTES)
                    .await
            };
            answer.await.inspect_err(|_| *self.connection.lock() = None)
        }
        .boxed()
    }
}
