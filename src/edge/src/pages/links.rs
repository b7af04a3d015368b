//! Links that sign a page in: a secret behind the `#` of an address, good for once and for a few minutes.
//!
//! A browser sends nothing of what stands behind the `#`, so neither proxies nor logs see it. The page exchanges it
//! for the tokens of its session at the node that made the link; that node alone remembers it.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::{Extension, Json};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use qrcode::QrCode;
use qrcode::render::svg;
use roost_cluster::host::unix_ms;
use roost_config::auth::{Grant, Identity, LEEWAY_MS, Rights};
use roost_protocol::ErrorCode;
use roost_storage::model::UserId;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use super::people;
use crate::Context;
use crate::http::{ApiError, JsonBody, NoBody};
use crate::listeners::origin;

/// How long a link is good.
const LINK_TTL: Duration = Duration::from_secs(15 * 60);
/// How long a page stays signed in.
const SESSION_TTL: Duration = Duration::from_secs(12 * 60 * 60);
/// Most links at a time; past that, the oldest is forgotten.
const MAX_LINKS: usize = 256;

/// Whom a link signs in.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Guest {
    /// Two new demo users, side by side.
    People,
    /// A demo user who is signed in elsewhere, until that session ends.
    Person(UserId, u64),
    /// An administrator, by the name that asked for the link.
    Administrator(UserId),
}

struct Link {
    /// The secret's hash, so that no comparison tells anything of the secret.
    secret: [u8; 32],
    guest: Guest,
    until: Instant,
}

/// The links of this node that nobody has opened yet.
#[derive(Default)]
pub(crate) struct Links(Mutex<VecDeque<Link>>);

impl Links {
    /// A new secret for a guest.
    fn add(&self, guest: Guest) -> String {
        let secret = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>());
        let mut links = self.0.lock();
        let now = Instant::now();
        links.retain(|link| link.until > now);
        if links.len() == MAX_LINKS {
            links.pop_front();
        }
        links.push_back(Link { secret: hash(&secret), guest, until: now + LINK_TTL });
        secret
    }

    /// Whom a secret signs in, the first time.
    fn take(&self, secret: &str) -> Option<Guest> {
        let secret = hash(secret);
        let mut links = self.0.lock();
        let place = links.iter().position(|link| link.secret == secret)?;
        links.remove(place).filter(|link| link.until > Instant::now()).map(|link| link.guest)
    }
}

fn hash(secret: &str) -> [u8; 32] {
    Sha256::digest(secret.as_bytes()).into()
}

#[derive(Deserialize)]
pub(crate) struct NewLink {
    #[serde(default)]
    page: Page,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Page {
    #[default]
    Chat,
    Console,
}

/// `POST /v1/links`: a link to this node, at the address by which it was asked.
pub(crate) async fn create(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    headers: HeaderMap,
    JsonBody(NewLink { page }): JsonBody<NewLink>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let (path, guest) = match page {
        Page::Chat => ("/", Guest::People),
        Page::Console => ("/console", Guest::Administrator(by.user)),
    };
    let address = origin::asked_for(&headers)
        .ok_or_else(|| ApiError::new(ErrorCode::BadRequest, "the request has no Host header"))?;
    let secret = context.links.add(guest);
    let url = format!("{}://{address}{path}#k={secret}", origin::scheme(&headers));
    Ok((StatusCode::CREATED, Json(json!({ "url": url, "expires_in_s": LINK_TTL.as_secs() }))))
}

/// `POST /v1/links/phone`: a link for a demo user who is signed in here, to go on with a phone.
pub(crate) async fn create_for_phone(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    headers: HeaderMap,
    _: NoBody,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    if people::name(&by.user).is_none() {
        let message = "phone links are only available to the chat page's demo users";
        return Err(ApiError::new(ErrorCode::Forbidden, message));
    }
    let address = on_the_network(&context, &headers).ok_or_else(|| {
        let message = "this node is only reachable from its own machine; see the `listen` setting";
        ApiError::new(ErrorCode::NotFound, message)
    })?;
    let secret = context.links.add(Guest::Person(by.user, by.expires_at_ms - LEEWAY_MS));
    let url = format!("{}://{address}/#k={secret}", origin::scheme(&headers));
    let code = QrCode::new(&url)
        .map_err(|_| ApiError::new(ErrorCode::Internal, "the link is too long for a QR code"))?;
    let qr = code.render::<svg::Color<'_>>().min_dimensions(240, 240).build();
    let answer = json!({ "url": url, "qr": qr, "expires_in_s": LINK_TTL.as_secs() });
    Ok((StatusCode::CREATED, Json(answer)))
}

#[derive(Deserialize)]
pub(crate) struct Secret {
    secret: String,
}

/// `POST /v1/session`: the tokens of a page, for the secret of its link.
pub(crate) async fn begin(
    State(context): State<Arc<Context>>,
    headers: HeaderMap,
    JsonBody(Secret { secret }): JsonBody<Secret>,
) -> Result<Json<Value>, ApiError> {
    let guest = context.links.take(&secret).ok_or_else(|| {
        let message = "this link was already used or has expired; run `roost open` for a new one";
        ApiError::new(ErrorCode::Unauthorized, message)
    })?;
    let now = unix_ms();
    let ends = now + u64::try_from(SESSION_TTL.as_millis()).unwrap_or(u64::MAX);
    let sign = |user: &UserId, rights, until: u64| {
        let ttl_s = until.saturating_sub(now) / 1_000;
        let grant = Grant { user: user.clone(), device: None, rights, ttl_s };
        context.auth.signer().mint(&grant).map_err(|why| {
            tracing::error!(%why, "cannot sign a token");
            ApiError::new(ErrorCode::Internal, "cannot sign a token")
        })
    };
    let nodes = nodes(&context, &headers);
    let (people, ends) = match guest {
        Guest::Administrator(user) => {
            let token = sign(&user, Rights::Admin, ends)?;
            return Ok(Json(json!({
                "page": "console", "user": user, "token": token, "nodes": nodes, "expires_at_ms": ends,
            })));
        }
        Guest::People => (people::draw(), ends),
        Guest::Person(user, until) => {
            let name = people::name(&user).unwrap_or_default();
            (vec![(user, name)], until.min(ends))
        }
    };
    let people: Result<Vec<_>, ApiError> = people
        .into_iter()
        .map(|(user, name)| {
            let token = sign(&user, Rights::User, ends)?;
            Ok(json!({ "user": user, "name": name, "token": token }))
        })
        .collect();
    Ok(Json(json!({
        "page": "chat", "people": people?, "nodes": nodes, "expires_at_ms": ends,
        "dev": context.options.supervisor.is_some(),
    })))
}

/// Where a page finds the cluster's nodes: this one as the browser knows it, then the others.
fn nodes(context: &Context, headers: &HeaderMap) -> Vec<String> {
    let own = origin::asked_for(headers).map(str::to_owned);
    own.into_iter().chain(origin::others(context)).collect()
}

/// Where a phone reaches this node: as the browser did or as the node is told to others, else at an address of this
/// machine's.
fn on_the_network(context: &Context, headers: &HeaderMap) -> Option<String> {
    let told = context.cluster.status().nodes.remove(&context.cluster.node_id());
    let known = origin::asked_for(headers).map(str::to_owned);
    let named = known.into_iter().chain(told.map(|node| node.client_addr));
    if let Some(address) = named.into_iter().find(|address| !origin::is_local(address)) {
        return Some(address);
    }
    let listen = context.options.listen;
    if listen.ip().is_loopback() {
        return None;
    }
    let addresses = if_addrs::get_if_addrs().unwrap_or_default();
    let mut addresses: Vec<_> = addresses
        .iter()
        .map(if_addrs::Interface::ip)
        .filter(|ip| match ip {
            IpAddr::V4(ip) => !ip.is_loopback() && !ip.is_link_local(),
            IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
        })
        .collect();
    // What a phone's camera reads is short.
    addresses.sort_by_key(IpAddr::is_ipv6);
    Some(SocketAddr::new(*addresses.first()?, listen.port()).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_link_is_good_for_once_and_for_a_while() {
        let links = Links::default();
        let (one, other) = (links.add(Guest::People), links.add(Guest::People));
        assert_eq!(links.take("guessed"), None);
        assert_eq!(links.take(&one), Some(Guest::People));
        assert_eq!(links.take(&one), None);
        tokio::time::advance(LINK_TTL).await;
        assert_eq!(links.take(&other), None);
    }

    #[tokio::test]
    async fn the_oldest_link_makes_room() {
        let links = Links::default();
        let secrets: Vec<_> = (0..=MAX_LINKS).map(|_| links.add(Guest::People)).collect();
        assert_eq!(links.take(&secrets[0]), None);
        assert!(links.take(&secrets[1]).is_some());
    }
}
