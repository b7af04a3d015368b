//! Sign-in links: a short-lived, single-use secret in a URL fragment.
//!
//! Browsers do not send the fragment, so neither proxies nor logs see it. The page exchanges it for session tokens at
//! the node that created the link; no other node knows it.

use std::collections::VecDeque;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use roost_api::pages::{
    ChatSession, ConsoleSession, DemoUser, Link, NewLink, NewSession, Session, WebPage,
};
use roost_config::auth::{Grant, LEEWAY_MS, Rights};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use super::demo_users;
use crate::errors::{bad_request, error};
use crate::{Admin, Authenticated, Service};

const LINK_TTL: Duration = Duration::from_secs(15 * 60);
/// How long a page stays signed in.
const SESSION_TTL: Duration = Duration::from_secs(12 * 60 * 60);
/// Maximum unopened links; beyond it, the oldest is evicted.
const MAX_LINKS: usize = 256;

/// The identity that a link signs in.
#[derive(Debug, Clone, PartialEq, Eq)]
enum LinkIdentity {
    /// Two new demo users, side by side.
    DemoPair,
    /// A demo user who is signed in elsewhere, until that session ends.
    Person(UserId, u64),
    /// An administrator, by the name that asked for the link.
    Administrator(UserId),
}

struct PendingLink {
    /// The secret's hash, so that comparisons leak nothing about the secret.
    secret: [u8; 32],
    identity: LinkIdentity,
    until: Instant,
}

/// This node's unredeemed links.
#[derive(Default)]
pub(crate) struct Links(Mutex<VecDeque<PendingLink>>);

impl Links {
    /// Creates a link for `identity`, and returns its secret.
    fn add(&self, identity: LinkIdentity) -> String {
        let secret = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>());
        let mut links = self.0.lock();
        let now = Instant::now();
        links.retain(|link| link.until > now);
        if links.len() == MAX_LINKS {
            links.pop_front();
        }
        links.push_back(PendingLink { secret: hash(&secret), identity, until: now + LINK_TTL });
        secret
    }

    /// Redeems a secret, at most once.
    fn redeem(&self, secret: &str) -> Option<LinkIdentity> {
        let secret = hash(secret);
        let mut links = self.0.lock();
        let index = links.iter().position(|link| link.secret == secret)?;
        links.remove(index).filter(|link| link.until > Instant::now()).map(|link| link.identity)
    }
}

fn hash(secret: &str) -> [u8; 32] {
    Sha256::digest(secret.as_bytes()).into()
}

impl Service {
    /// A link to a page of this node. `origin` is the URL without a path by which the caller reached it, if known.
    pub fn create_link(
        &self,
        by: &Admin,
        request: NewLink,
        origin: Option<&str>,
    ) -> Result<Link, ErrorBody> {
        let (path, identity) = match request.page {
            WebPage::Chat => ("/", LinkIdentity::DemoPair),
            WebPage::Console => ("/console", LinkIdentity::Administrator(by.user.clone())),
        };
        let origin = origin.ok_or_else(|| bad_request("the request has no Host header"))?;
        Ok(self.link(origin, path, identity))
    }

    /// A link for a demo user to continue on a phone. `origin` is the URL without a path by which a phone reaches this
    /// node, if it can.
    pub fn create_phone_link(
        &self,
        by: &Authenticated,
        origin: Option<&str>,
    ) -> Result<Link, ErrorBody> {
        if demo_users::name(&by.user).is_none() {
            let message = "phone links are only available to the chat page's demo users";
            return Err(error(ErrorCode::Forbidden, message));
        }
        let message = "this node is only reachable from its own machine; see the `listen` setting";
        let origin = origin.ok_or_else(|| error(ErrorCode::NotFound, message))?;
        Ok(self.link(
            origin,
            "/",
            LinkIdentity::Person(by.user.clone(), by.expires_at_ms - LEEWAY_MS),
        ))
    }

    fn link(&self, origin: &str, path: &str, identity: LinkIdentity) -> Link {
        let secret = self.links.add(identity);
        Link { url: format!("{origin}{path}#k={secret}"), expires_in_s: LINK_TTL.as_secs() }
    }

    /// The tokens of a page, for the secret of its link, which is the caller's only credential. `nodes` are the addresses
    /// that the page is to connect to.
    pub fn begin_session(
        &self,
        request: &NewSession,
        nodes: Vec<String>,
    ) -> Result<Session, ErrorBody> {
        let identity = self.links.redeem(&request.secret).ok_or_else(|| {
            let message =
                "this link was already used or has expired; run `roost open` for a new one";
            error(ErrorCode::Unauthorized, message)
        })?;
        let now = self.cluster.unix_ms();
        let session_end_ms = now + u64::try_from(SESSION_TTL.as_millis()).unwrap_or(u64::MAX);
        let sign = |user: &UserId, rights, until: u64| {
            let ttl_s = until.saturating_sub(now) / 1_000;
            let grant = Grant { user: user.clone(), device: None, rights, ttl_s };
            self.auth.signer().mint_at(&grant, now).map_err(|why| {
                tracing::error!(%why, "cannot sign a token");
                error(ErrorCode::Internal, "cannot sign a token")
            })
        };
        let (people, expires_at_ms) = match identity {
            LinkIdentity::Administrator(user) => {
                let token = sign(&user, Rights::Admin, session_end_ms)?;
                let user = user.as_str().to_owned();
                return Ok(Session::Console(ConsoleSession {
                    user,
                    token,
                    nodes,
                    expires_at_ms: session_end_ms,
                }));
            }
            LinkIdentity::DemoPair => (demo_users::generate(), session_end_ms),
            LinkIdentity::Person(user, until) => {
                let name = demo_users::name(&user).unwrap_or_default();
                (vec![(user, name)], until.min(session_end_ms))
            }
        };
        let people = people.into_iter().map(|(user, name)| {
            let token = sign(&user, Rights::User, expires_at_ms)?;
            Ok(DemoUser { user: user.as_str().to_owned(), name, token })
        });
        let people = people.collect::<Result<_, ErrorBody>>()?;
        let dev = self.options.supervisor.is_some();
        Ok(Session::Chat(ChatSession { people, nodes, expires_at_ms, dev }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_link_is_single_use_and_expires() {
        let links = Links::default();
        let (one, other) = (links.add(LinkIdentity::DemoPair), links.add(LinkIdentity::DemoPair));
        assert_eq!(links.redeem("guessed"), None);
        assert_eq!(links.redeem(&one), Some(LinkIdentity::DemoPair));
        assert_eq!(links.redeem(&one), None);
        tokio::time::advance(LINK_TTL).await;
        assert_eq!(links.redeem(&other), None);
    }

    #[tokio::test]
    async fn the_oldest_link_is_evicted() {
        let links = Links::default();
        let secrets: Vec<_> = (0..=MAX_LINKS).map(|_| links.add(LinkIdentity::DemoPair)).collect();
        assert_eq!(links.redeem(&secrets[0]), None);
        assert!(links.redeem(&secrets[1]).is_some());
    }
}
