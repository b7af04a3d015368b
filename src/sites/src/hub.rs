//! A hub's side of the link: it admits a site, and answers its calls. Any node does that.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use roost_api::sites::{AuthorityQuery, HubAuthority, SiteJoin, SiteJoined};
use roost_exchange::hub::{self, Profiles};
use roost_exchange::{Answer, Call, Mode, RECORD_INTERVAL_MS, wire};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::model::{SiteId, UserId};
use roost_storage::sites::{Contact, Item, Position, Secret, Site, SiteChange};
use roost_storage::store::View;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use crate::needs::errors::{bad_request, error};
use crate::needs::{ProfileReaders, Requester};
use crate::secrets::{from_text, hash, proof, site_id};
use crate::{Sites, wait_of};

/// The least time between two looks for one site, which also rests as long as it has worked. So no site takes a whole core.
const MIN_PACE: Duration = Duration::from_millis(20);
/// The least time between two reads of a busy feed.
const SCAN_INTERVAL: Duration = Duration::from_millis(50);
/// Without events, a call looks for other changes once in this time for each call that waits, and at most twice a second.
const LOOK_INTERVAL: Duration = Duration::from_millis(25);
const MIN_LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// What the calls of one site share at a node.
#[derive(Default)]
pub(crate) struct Line {
    /// Held while the node works for the site. It has the time of the next look.
    turn: tokio::sync::Mutex<Option<Instant>>,
    news: Notify,
}

/// A site that has shown its credential.
#[derive(Debug, Clone)]
pub struct Caller {
    pub(crate) name: SiteId,
    /// The hash of its credential.
    pub(crate) key: Secret,
}

impl Caller {
    /// The name under which it takes shares of the node's memory and reads.
    pub fn holder(&self) -> UserId {
        UserId::new(format!("site:{}", self.name)).expect("a site's name is short")
    }

    fn admit(&self, site: Option<Site>) -> Result<Site, ErrorBody> {
        site.filter(|site| site.key == Some(self.key)).ok_or_else(unknown)
    }
}

fn unknown() -> ErrorBody {
    error(ErrorCode::Unauthorized, "the hub does not accept this site's credential")
}

pub(crate) struct Policy(pub(crate) ProfileReaders);

impl Profiles for Policy {
    fn are_public(&self) -> bool {
        self.0.are_everybody()
    }

    fn may_read(&self, view: &View<'_>, reader: &UserId, owner: &UserId) -> Result<bool, Fault> {
        self.0.admit(view, reader, owner)
    }
}

/// Counts a waiting call.
struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Sites {
    /// This cluster's CA, with proofs for a site. They look the same for a name that no site has.
    pub async fn authority(
        &self,
        name: &str,
        AuthorityQuery { nonce }: AuthorityQuery,
    ) -> Result<HubAuthority, ErrorBody> {
        let site = self.fresh(&site_id(name)?).await?.unwrap_or_default();
        let pem = self.core.ca_certificates().await?;
        let hashes = [site.invitation.map(|(hash, _)| hash), site.key];
        let proofs = hashes.map(|hash| proof(&hash.unwrap_or_else(rand::random), nonce, &pem));
        Ok(HubAuthority { pem, proofs: proofs.into() })
    }

    /// Exchanges a site's invitation for the credential that it has chosen. It may be repeated.
    pub async fn admit(&self, name: &str, request: SiteJoin) -> Result<SiteJoined, ErrorBody> {
        let [invitation, key] = [&request.secret, &request.key]
            .map(|text| from_text(text).map(|secret| hash(&secret)).ok_or_else(unknown));
        let (name, invitation, key) = (site_id(name)?, invitation?, key?);
        // A stranger causes no log entry.
        let is_invited = |site: &Site| {
            site.key == Some(key) || site.invitation.is_some_and(|(open, _)| open == invitation)
        };
        let site = self.fresh(&name).await?.filter(is_invited).ok_or_else(unknown)?;
        // A revocation has removed its people, so all of its unsent writes would be refused.
        if request.position.is_some()
            && self.core.reads.read_inline(|it| it.site_people(&name))?.is_empty()
        {
            return Err(bad_request(format!(
                "the hub lists no people for this site; first run `roost site add {name} USER…` there for all of them"
            )));
        }
        let position = request.position.map(|(count, hash)| Position { count, hash });
        self.change(&name, SiteChange::Join { invitation, key, position }).await?;
        tracing::info!(site = name.as_str(), "a site has joined");
        Ok(SiteJoined { warn_after_ms: site.warn_after_ms })
    }

    /// Checks a site's credential, in base64url.
    pub async fn authenticate(&self, name: &str, key: &str) -> Result<Caller, ErrorBody> {
        let key = hash(&from_text(key).ok_or_else(unknown)?);
        let caller = Caller { name: site_id(name)?, key };
        caller.admit(self.fresh(&caller.name).await?)?;
        Ok(caller)
    }

    /// Answers a call, in the link's format.
    pub async fn serve(&self, caller: &Caller, body: &[u8]) -> Result<Vec<u8>, ErrorBody> {
        let site = self.record_of(caller)?;
        self.record_contact(&caller.name);
        let Some(mut call) = wire::decode::<Call>(body, wire::MAX_CALL_BYTES) else {
            let version = body.first().copied().unwrap_or_default();
            if version != site.contact.version {
                let contact = Contact { version, ..site.contact };
                let change = SiteChange::Contact { key: caller.key, contact, settled: None };
                self.change(&caller.name, change).await?;
            }
            // No version reads this as an answer.
            return Ok(vec![wire::VERSION]);
        };
        self.commit_all(Vec::from_iter(hub::count((&caller.name, &site), &call))).await?;
        let answer = match hub::admit(&self.record_of(caller)?, &mut call) {
            Ok(keeps_requests) => {
                let answer = self.answer(caller, call, wait_of(site.warn_after_ms));
                let answer = Requester::User(caller.holder()).scope(answer).await?;
                Ok(Answer { has_taken_all: keeps_requests && answer.has_taken_all, ..answer })
            }
            Err(trouble) => Err(trouble),
        };
        Ok(wire::encode(&answer))
    }

    pub(crate) fn record_of(&self, caller: &Caller) -> Result<Site, ErrorBody> {
        caller.admit(self.core.reads.read_inline(|view| view.site(&caller.name))?)
    }

    async fn answer(
        &self,
        caller: &Caller,
        mut call: Call,
        wait: Duration,
    ) -> Result<Answer, ErrorBody> {
        let (called, called_ms) = (Instant::now(), self.now_ms());
        let line = Arc::clone(self.lines.lock().entry(caller.name.clone()).or_default());
        let has_taken_all = call.requests.is_empty() || {
            let _turn = line.turn.lock().await;
            self.relay(caller, &mut call).await?
        };
        if let Some((at, chunk)) = call.awaited.zip(call.upload.take()) {
            let _turn = line.turn.lock().await;
            self.take_upload(caller, at, chunk).await;
        }
        if call.asks.iter().any(|ask| ask.covered.is_some()) {
            let (_turn, name, told) = (line.turn.lock().await, caller.name.clone(), call.clone());
            let reads = self.core.reads.view(move |view| hub::reads(view, &name, &told, called_ms));
            self.commit_all(reads.await?).await?;
        }
        // The progress over events of no concern, so that they are read once.
        let (mut passed, mut cursor) = (Vec::new(), call.cursor);
        let recorded = called + Duration::from_millis(RECORD_INTERVAL_MS);
        loop {
            let (looked, applied) = (Instant::now(), self.core.cluster().applied());
            let news = line.news.notified();
            let mut answer = {
                let mut due = line.turn.lock().await;
                sleep_until(due.unwrap_or(looked)).await;
                let started = Instant::now();
                let answer = self.look(caller, (&call, called_ms), cursor).await;
                *due = Some(started + MIN_PACE.max(2 * started.elapsed()));
                answer?
            };
            let is_over = looked >= called + wait || self.core.is_stopping();
            if call.mode != Mode::Wait
                || is_over
                || answer.has_news()
                || answer.position != call.after
                || answer.awaited != call.awaited
            {
                if let Some(download) = call.download.filter(|_| answer.moment.is_some()) {
                    let _turn = line.turn.lock().await;
                    answer.download = Some(self.supply(caller, download).await?);
                }
                answer.items.splice(..0, passed);
                return Ok(Answer { has_taken_all, ..answer });
            }
            if let Some(Item::Cursor(event)) = answer.items.last() {
                (cursor, passed) = (Some(*event), answer.items);
            }
            if answer.moment.is_none() {
                continue;
            }
            let waiting = self.waiting.fetch_add(1, Relaxed) as u32 + 1;
            let _waiting = Waiting(&self.waiting);
            let end = if looked < recorded { recorded.min(called + wait) } else { called + wait };
            // A change of access leaves no event.
            let other_change = async {
                sleep_until(end.min(looked + (LOOK_INTERVAL * waiting).max(MIN_LOOK_INTERVAL)))
                    .await;
                self.core.cluster().wait_applied(applied + 1, end).await
            };
            tokio::select! {
                biased;
                () = self.core.stopping() => {}
                () = news => {}
                _ = other_change => {}
                why = self.watch_feed(end) => why?,
            }
            // A node that is cut off would hide the news.
            self.core.check_fit()?;
        }
    }

    /// Wakes the calls that new events concern, until `end`. One waiting call at a time does that for all.
    async fn watch_feed(&self, end: Instant) -> Result<(), ErrorBody> {
        let _watching = self.watching.lock().await;
        loop {
            let (started, applied) = (Instant::now(), self.core.cluster().applied());
            let (concerns, lines) = (Arc::clone(&self.concerns), Arc::clone(&self.lines));
            // It wakes them itself, since this call may have ended by then.
            let scan = self.core.reads.view(move |view| {
                let (names, lines) = (concerns.scan(view)?, lines.lock());
                names
                    .iter()
                    .filter_map(|name| lines.get(name))
                    .for_each(|it| it.news.notify_waiters());
                Ok(())
            });
            scan.await?;
            sleep_until(started + SCAN_INTERVAL).await;
            if self.core.cluster().wait_applied(applied + 1, end).await.is_err() {
                return Ok(());
            }
        }
    }

    /// Records the call if that is due, and reads what the site lacks after this event.
    async fn look(
        &self,
        caller: &Caller,
        (call, called_ms): (&Call, u64),
        cursor: Option<u64>,
    ) -> Result<Answer, ErrorBody> {
        let (name, site, now_ms) = (caller.name.clone(), self.record_of(caller)?, self.now_ms());
        let (mut call, concerns) = (call.clone(), Arc::clone(&self.concerns));
        let read = self.core.reads.view(move |view| {
            let contact = hub::contact(view, (&name, &site), (&call, called_ms), now_ms);
            call.cursor = cursor;
            let profiles = Policy(ProfileReaders::of(view)?);
            Ok((contact, hub::answer(view, (&name, &site), &call, (&profiles, &concerns), now_ms)?))
        });
        let (contact, answer) = read.await?;
        self.commit_all(Vec::from_iter(contact)).await?;
        // Nothing that was written after a revocation leaves.
        self.record_of(caller)?;
        Ok(answer)
    }
}
