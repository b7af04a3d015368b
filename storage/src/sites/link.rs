//! A site's record of its hub, and the command that applies what comes from there.

use serde::{Deserialize, Serialize};

use super::{
    Cutoff, Erasure, Item, Place, Position, Secret, gap, keys, listed, mirror, outbox, positions,
    refusals, rejection_of, require, roster, set_place, unsent_files, wants,
};
use crate::Fault;
use crate::command::{Actor, Effect, Rejection, Reply};
use crate::files::{awaited, removal};
use crate::model::{SettingId, SiteId};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::store::{Mark, MetadataKey, View};

/// A site's link to its hub. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    pub name: SiteId,
    /// The hub's address.
    pub url: String,
    pub key: Secret,
    /// How long the link may be down without a warning, in milliseconds.
    pub warn_after_ms: u64,
    /// A [hash](Item::step_after) of the applied items, so that all of an outdated answer are rejected.
    pub step: u64,
    /// The position before the oldest record of the outbox.
    pub trimmed: Position,
    pub confirmed: Position,
    pub written: Position,
    /// The most requests that the hub has ever confirmed. A restored hub gets these again before its state counts.
    pub replays_to: u64,
    /// The point of the hub's history that the copies are from.
    pub history: Option<Mark>,
    /// The newest event of the hub's feed that was applied; `None` before the first fill.
    pub cursor: Option<u64>,
    /// The hash of the applied roster.
    pub roster: u64,
    /// The newest applied erasure; `None` lets the hub choose.
    pub erasures: Option<u64>,
    /// When the hub last answered. On a quiet link, that is recorded only now and then.
    pub contact_ms: u64,
    pub trouble: Option<Trouble>,
    /// How many of the hub's messages a conversation has missed, since the hub no longer had them.
    pub skipped: u64,
}

/// Why a link has stopped although the hub answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trouble {
    /// The site's requests do not continue those that the hub has: it was restored or cloned.
    Diverged,
    /// The hub does not know this credential.
    Revoked,
    /// The hub was restored. With its backup's end, it wants to know what it has [lost](super::Gap).
    Paused(Option<Cutoff>),
    /// One side does not understand the other's format.
    Outdated,
}

pub(super) fn stored(store: &impl Lookup) -> Result<Option<Link>, Fault> {
    store.decoded("a site's link", &keys::link())
}

pub(super) fn load(tx: &Tx<'_>) -> Result<Link, Refusal> {
    Ok(stored(tx)?.ok_or_else(|| Rejection::NotFound("hub".to_owned()))?)
}

pub(super) fn put(tx: &mut Tx<'_>, link: &Link) -> Result<(), Fault> {
    metadata::put_value(tx, keys::link(), Some(link))
}

impl Link {
    /// The link of a site that joins for the first time.
    pub fn new(name: SiteId, url: String, key: Secret, warn_after_ms: u64) -> Self {
        let (trimmed, confirmed, written, history, cursor, erasures, trouble) = Default::default();
        Self {
            name,
            url,
            key,
            warn_after_ms,
            step: 0,
            trimmed,
            confirmed,
            written,
            replays_to: 0,
            history,
            cursor,
            roster: 0,
            erasures,
            contact_ms: 0,
            trouble,
            skipped: 0,
        }
    }
}

/// Makes an empty cluster a site, or gives a site a new address and credential. Either way it then fills.
pub(crate) fn join(tx: &mut Tx<'_>, new: Link) -> Result<Reply, Refusal> {
    let mut link = match stored(tx)? {
        Some(old) => {
            require(old.name == new.name, &format!("this cluster is the site {}", old.name))?;
            let Link { url, key, warn_after_ms, .. } = new;
            let (step, replays_to) = (old.step.wrapping_add(1), old.confirmed.count);
            Link { url, key, warn_after_ms, step, replays_to, cursor: None, trouble: None, ..old }
        }
        None => {
            let is_empty = tx.ledger.state.counts.conversations == 0;
            require(
                is_empty && tx.ledger.place != Some(Place::Hub),
                "only an empty cluster becomes a site",
            )?;
            new
        }
    };
    link.contact_ms = tx.now_ms();
    set_place(tx, Place::Site(link.name.clone()))?;
    put(tx, &link)?;
    // The nodes look for a link whenever a setting changes.
    let about = MetadataKey::Setting(SettingId::new("site").expect("a short name"));
    tx.write(|to| to.emit(Effect::Noted { about }));
    Ok(Reply::Done)
}

/// Applies the link's next item. It checks no permission.
pub(crate) fn apply(tx: &mut Tx<'_>, step: u64, item: Item) -> Result<Reply, Refusal> {
    let mut link = load(tx)?;
    let (place, next_step) = (link.name.clone(), item.step_after(step));
    match item {
        // A download asks at any node, and must not outdate the answer that is on its way.
        Item::Fetch(file, holder) => {
            return Ok(awaited::request(tx, file, &holder).map(|()| Reply::Done)?);
        }
        Item::PassOver(file, holder) => {
            return Ok(awaited::pass_over(tx, file, &holder).map(|()| Reply::Done)?);
        }
        _ if link.step != step => return Err(Rejection::Changed.into()),
        Item::Message(id, copy, arrival) => mirror::message(tx, (&id, &place), copy, arrival)?,
        Item::Reactions { conversation, id, users, is_complete } => {
            mirror::reactions(tx, (&conversation, &place), &id, users, is_complete)?;
        }
        Item::Member(id, user, state) => mirror::members::set_one(tx, &id, user, state)?,
        Item::Members { conversation, after, members, is_last } => {
            mirror::members::set_range(tx, &conversation, after.as_ref(), members, is_last)?;
        }
        Item::Begin(id, header) => mirror::begin(tx, (&id, &place), *header)?,
        Item::Header(id, header) => mirror::describe(tx, (&id, &place), *header)?,
        Item::Skip(id, to) => link.skipped += mirror::skip(tx, &id, to)?,
        Item::Withheld(id, range) => mirror::withhold(tx, &id, range)?,
        Item::Offer(id, to) => {
            wants::fill(tx, &id, to, Some(u64::MAX))?;
            // The hub supplies no file while none of the site's people may read its message.
            awaited::fetch_all(tx, &id)?;
        }
        Item::Drop { conversation, is_deleted } => {
            mirror::begin_drop(tx, &conversation)?;
            if is_deleted {
                refusals::erase(tx, |it| it.conversation == conversation)?;
            }
        }
        Item::Unknown(id) => mirror::orphan(tx, &id)?,
        Item::Purge(id) => mirror::purge(tx, &id)?,
        Item::Dismiss(id) => mirror::dismiss(tx, &id)?,
        Item::Read(id, user, to) => positions::advance(tx, &id, &user, to)?,
        Item::Quiet(id, user, has_mentions) => {
            mirror::members::quiet(tx, &id, &user, has_mentions)?;
        }
        Item::Listed { after, conversations, is_last } => {
            listed::replace(tx, after.as_ref(), conversations, is_last)?;
        }
        Item::User { user, profile, kind, picture_file } => {
            roster::user(tx, &user, (profile, picture_file.as_deref()), kind)?;
        }
        Item::Relation { user, other, relation } => roster::relation(tx, &user, &other, &relation)?,
        Item::Relations { user, after, relations, is_last } => {
            roster::relations(tx, &user, after.as_ref(), relations, is_last)?;
        }
        Item::Roster(new) => {
            link.roster = new.hash();
            roster::replace(tx, new)?;
        }
        Item::Erasure(number, erasure) => {
            match erasure {
                Erasure::User(user, deletion) => roster::account(tx, &user, deletion)?,
                Erasure::File(id) => drop(rejection_of(removal::remove(tx, &Actor::Admin, id))?),
            }
            link.erasures = Some(number);
        }
        Item::ErasuresAfter(number) => link.erasures = Some(number),
        Item::Progress(progress) => wants::advance(tx, *progress)?,
        Item::Reset { cursor, are_reused } => {
            wants::everything(tx, are_reused)?;
            link.cursor = Some(cursor);
        }
        Item::Cursor(event) => link.cursor = Some(event),
        Item::History(mark) => link.history = Some(mark),
        Item::Outcome(_, number, outcome) => refusals::record(tx, &link, number, outcome)?,
        Item::Confirm(count) => outbox::confirm(tx, &mut link, count)?,
        Item::Uploaded(count) => unsent_files::confirm(tx, count)?,
        Item::Discard(id, seq) => gap::discard(tx, &id, seq)?,
        Item::Contact(trouble) => {
            (link.contact_ms, link.trouble) = (tx.now_ms(), trouble);
            outbox::trim(tx, &mut link)?;
            refusals::trim(tx)?;
        }
    }
    link.step = next_step;
    put(tx, &link)?;
    Ok(Reply::Done)
}

impl View<'_> {
    /// This cluster's link to its hub, if it is a site.
    pub fn link_to_hub(&self) -> Result<Option<Link>, Fault> {
        if self.is_site()? { stored(self) } else { Ok(None) }
    }
}
