//! Sites: clusters that serve their people alone, and exchange with one *hub*. Requests go up, and state comes down.
//!
//! | module | place | |
//! | --- | --- | --- |
//! | `items` | both | what travels, which is also what the commands carry |
//! | `copies` | both | messages that were written elsewhere, and their IDs |
//! | `registry` | hub | its sites, their people, and the deletions that they must hear of |
//! | `relayed` | hub | applies a site's requests |
//! | `export` | hub | reads the state that goes down |
//! | `link` | site | its record of the hub |
//! | `outbox` | site | decides which commands run, and records those that go up |
//! | `unsent_files` | site | the messages whose files have yet to go up |
//! | `changes` | site | applies the writes other than messages, until the hub has decided them |
//! | `holds` | site | keeps for the hub what a legal hold covers |
//! | `refusals` | site | what the hub has refused |
//! | `wants` | site | what it has yet to ask the hub for |
//! | `mirror`, `roster` | site | apply the hub's conversations, and its users |
//! | `positions` | site | translates read positions between the two orders |
//! | `listed` | site | the open conversations that it lacks |
//! | `gap` | both | the hub's own messages that it has lost in a restore |

mod items;
pub(crate) mod copies;
pub(crate) mod registry;
pub(crate) mod relayed;
mod export;
pub(crate) mod link;
mod outbox;
mod unsent_files;
mod changes;
mod holds;
mod refusals;
mod wants;
mod mirror;
mod roster;
mod positions;
mod listed;
mod gap;
mod keys;

use serde::{Deserialize, Serialize};

pub use self::copies::{MessageId, Origin};
pub use self::export::Event;
pub use self::gap::{Choice, Cutoff, Gap, LostMessage};
pub(crate) use self::holds::keep_lost;
pub use self::items::{
    Action, Arrival, Change, Content, Erasure, Header, Item, Listed, Lost, MemberState,
    MessageCopy, MessageState, NewGroup, Outcome, Person, Position, Progress, Recovered, Request,
    Roster, Text,
};
pub use self::link::{Link, Trouble};
pub(crate) use self::listed::is_only_listed;
pub use self::mirror::Holding;
pub(crate) use self::mirror::forget_stay;
pub use self::refusals::{Refused, RefusedAction};
pub use self::registry::{Contact, Moment, Secret, Site, SiteChange, SiteState};
pub use self::relayed::Relayed;
pub use self::wants::{Fill, Stage, Subject, Want};
use crate::command::{Attempt, Command, Rejection, Reply};
use crate::model::{ClientId, ConversationId, SiteId, UserId};
use crate::retention::Retention;
use crate::store::View;
use crate::store::dedup::{DedupKeyRef, DedupOutcome};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Ticket, Tx};
use crate::{Fault, version};

/// Maximum sites of a hub.
pub const MAX_SITES: usize = 1_000;
/// Maximum people of a site.
pub const MAX_SITE_PEOPLE: usize = 1_000;
/// The most entries of a list in one item or command.
pub const MAX_LISTED: usize = 1_000;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// How long a hub's feed keeps events at least, and how long both sides keep refusals.
pub const KEPT_MS: u64 = 90 * DAY_MS;

/// A cluster's part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    #[default]
    Alone,
    Hub,
    Site(SiteId),
}

impl Place {
    /// The name in the IDs of the messages that are written here.
    pub(crate) fn name(&self) -> SiteId {
        if let Self::Site(name) = self { name.clone() } else { SiteId::hub() }
    }
}

fn stored_place(store: &impl Lookup) -> Result<Place, Fault> {
    store.decoded_or_default("a cluster's part in its sites", &keys::place())
}

pub(crate) fn is_site(store: &impl Lookup) -> Result<bool, Fault> {
    Ok(matches!(place(store)?, Place::Site(_)))
}

fn place(store: &impl Lookup) -> Result<Place, Fault> {
    store.in_hot(|hot| hot.place.clone()).map_or_else(|| stored_place(store), Ok)
}

/// The cluster's part, which every command needs, so the ledger keeps it.
pub(crate) fn load_place(tx: &mut Tx<'_>) -> Result<(), Fault> {
    if tx.ledger.place.is_none() && !tx.before(version::SITES) {
        let place = stored_place(tx)?;
        tx.publish_place(place);
    }
    Ok(())
}

fn set_place(tx: &mut Tx<'_>, place: Place) -> Result<(), Fault> {
    metadata::put_value(tx, keys::place(), Some(&place).filter(|it| **it != Place::Alone))?;
    tx.publish_place(place);
    Ok(())
}

/// Applies a command as this cluster's part requires.
pub(crate) fn apply(tx: &mut Tx<'_>, command: Command) -> Result<Reply, Refusal> {
    load_place(tx)?;
    match tx.ledger.place {
        None | Some(Place::Alone) => command.apply(tx),
        Some(Place::Hub) => {
            check_retention(&command)?;
            registry::check_command(tx, command.unguarded())?;
            command.apply(tx)
        }
        Some(Place::Site(_)) => {
            check_retention(&command)?;
            outbox::apply(tx, command)
        }
    }
}

/// No place knows whether the devices at the others have a message.
fn check_retention(command: &Command) -> Result<(), Rejection> {
    let retention = match command.unguarded() {
        Command::CreateConversation { retention, .. } | Command::Retain { retention, .. } => {
            retention
        }
        Command::CreateGoverned { creation, .. } => &creation.retention,
        _ => return Ok(()),
    };
    require(
        !matches!(retention, Retention::UntilDelivered { .. }),
        "a cluster with sites has no `until_delivered` retention",
    )
}

/// The first message of a conversation of which a site has yet to send something to its hub.
pub(crate) fn first_unsent(store: &impl Lookup, id: &ConversationId) -> Result<Option<u64>, Fault> {
    let firsts = [outbox::first_unconfirmed(store, id)?, unsent_files::first(store, id)?];
    Ok(firsts.into_iter().flatten().min())
}

/// Lets a hub tell a site that has heard of the departures just recorded from one that has not.
pub(crate) fn record_departures(tx: &mut Tx<'_>) {
    if tx.ledger.place == Some(Place::Hub) {
        advance_logical_time(tx);
    }
}

/// Only a recorded request advances the logical time, so this records one that nobody repeats.
fn advance_logical_time(tx: &mut Tx<'_>) {
    let name = format!("site-{}", tx.ledger.state.dedup_next);
    let (sender, client_id) = (UserId::feed(), ClientId::new(name).expect("a short ID"));
    let key = DedupKeyRef { sender: &sender, client_id: &client_id };
    let ticket =
        Ticket { key: key.to_key(), hash: key.hash(), fingerprint: [0; 16], attempt: Attempt(0) };
    tx.write(|to| to.record_request(ticket, DedupOutcome::Revised { seq: 0 }));
}

/// A site creates no users.
fn require_users<'a>(
    tx: &Tx<'_>,
    users: impl IntoIterator<Item = &'a UserId>,
) -> Result<(), Refusal> {
    for user in users.into_iter().take(crate::members::MAX_MEMBERS_PER_COMMAND) {
        if user.is_feed() || tx.user(user)?.is_none() {
            return Err(Rejection::NotFound(format!("user {user}")).into());
        }
    }
    Ok(())
}

fn require(condition: bool, reason: &str) -> Result<(), Rejection> {
    if condition { Ok(()) } else { Err(Rejection::BadRequest(reason.to_owned())) }
}

/// Separates a fault, which stops the node, from a rejection.
fn rejection_of<T>(result: Result<T, Refusal>) -> Result<Result<T, Rejection>, Fault> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(Refusal::Rejected(rejection)) => Ok(Err(rejection)),
        Err(Refusal::Fault(fault)) => Err(fault),
    }
}

impl View<'_> {
    /// This cluster's part.
    pub fn place(&self) -> Result<Place, Fault> {
        place(self)
    }

    pub fn is_site(&self) -> Result<bool, Fault> {
        is_site(self)
    }
}
