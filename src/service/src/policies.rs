//! What the cluster leaves to its users: whom they may write to, add and see, and how often they may change something.
//!
//! One setting for all nodes, kept as a note; an administrator changes it while people talk. What a back end does is
//! never judged by it.

mod blocks;

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
pub(crate) use roost_api::policies::{Blocks, Edits, Policies, PushTokens, Whom};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::command::{Actor, Command, Ground, Revision, Target, Wanted};
use roost_storage::model::{Contact, ConversationId, ConversationKind, SettingId, UserId};
use roost_storage::note::About;
use roost_storage::store::View;
use tokio::time::Instant;

pub(crate) use self::blocks::{adapt, are_blocks_strict, hide_read_marks, typing_audience};
use super::errors::{error, submit_error};
use super::{Service, filter};

/// Of what a minute allows, so much may come at once.
const BURST: u32 = 6;
/// And so many requests at least.
const MIN_BURST: u32 = 5;
/// Read marks have an allowance of their own, this many times the rate.
const READ_RATE_FACTOR: u32 = 10;
/// And at least this many a minute: marking a long list of conversations as read is one tap.
const MIN_READ_RATE: u32 = 1_800;
/// Users whose pace is remembered before those are forgotten who are slow enough.
const FEW_USERS: usize = 1_024;

/// Where the cluster keeps the policies.
pub(crate) fn about() -> About {
    About::Setting(SettingId::new("policies").expect("a short name"))
}

/// Their rate limits.
pub(crate) fn rates(policies: &Policies) -> Rates {
    Rates { user: policies.user_rate, connection: policies.connection_rate }
}

/// How many changes a minute a user and a connection may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rates {
    user: Option<u32>,
    connection: Option<u32>,
}

/// The pace of this node's users.
#[derive(Debug, Default)]
pub(crate) struct Paces {
    users: Mutex<HashMap<UserId, Allowances>>,
}

/// The paces of a user or a connection: reading never uses up the allowance for other changes.
#[derive(Debug, Default)]
pub(crate) struct Allowances {
    changes: Pace,
    reads: Pace,
}

impl Allowances {
    fn take(&mut self, is_read: bool, rate: u32, now: Instant) -> Result<(), Duration> {
        match is_read {
            true => self.reads.take(rate.saturating_mul(READ_RATE_FACTOR).max(MIN_READ_RATE), now),
            false => self.changes.take(rate, now),
        }
    }

    fn is_idle(&self, now: Instant) -> bool {
        self.changes.is_idle(now) && self.reads.is_idle(now)
    }
}

/// How soon somebody may go on, and at which rate that was counted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Pace(Option<(Instant, u32)>);

impl Pace {
    /// Takes one request in; else how long until there is room for it. Another rate counts from nothing.
    pub(crate) fn take(&mut self, rate: u32, now: Instant) -> Result<(), Duration> {
        let each = Duration::from_secs(60) / rate;
        let latest = now + each * (rate / BURST).max(MIN_BURST);
        let counted = self.0.filter(|(_, counted_at)| *counted_at == rate);
        let next = counted.map_or(now, |(next, _)| next.max(now)) + each;
        if next > latest {
            return Err(next - latest);
        }
        self.0 = Some((next, rate));
        Ok(())
    }

    /// Whether it is as if nothing had been taken.
    pub(crate) fn is_idle(&self, now: Instant) -> bool {
        self.0.is_none_or(|(next, _)| next <= now)
    }
}

impl Paces {
    /// Takes in a request that changes something, of a connection with this pace.
    ///
    /// # Errors
    /// `rate_limited`, with when to come back.
    pub(crate) fn take(
        &self,
        rates: Rates,
        user: &UserId,
        connection: &Mutex<Allowances>,
        command: &Command,
        now: Instant,
    ) -> Result<(), ErrorBody> {
        let is_read = matches!(command, Command::Read { .. });
        let wait = |left: Duration| {
            let message = "per-user rate limit exceeded";
            error(ErrorCode::RateLimited, message).after_ms(left.as_millis() as u64 + 1)
        };
        if let Some(rate) = rates.connection {
            connection.lock().take(is_read, rate, now).map_err(wait)?;
        }
        let Some(rate) = rates.user else { return Ok(()) };
        let mut users = self.users.lock();
        if users.len() >= FEW_USERS && users.len() == users.capacity() {
            users.retain(|_, pace| !pace.is_idle(now));
        }
        users.entry(user.clone()).or_default().take(is_read, rate, now).map_err(wait)
    }
}

/// What a command does to others.
struct Deed<'a> {
    user: &'a UserId,
    others: &'a [UserId],
    kind: DeedKind<'a>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeedKind<'a> {
    WriteTo,
    MakeGroup,
    Add,
    ShowItself,
    EditIn(&'a ConversationId),
}

fn deed(command: &Command) -> Option<Deed<'_>> {
    let (user, others, kind) = match command {
        Command::Send { sender: user, target: Target::User(peer), .. }
        | Command::Post {
            user, wanted: Wanted::Message { target: Target::User(peer), .. }, ..
        } => (user, std::slice::from_ref(peer), DeedKind::WriteTo),
        Command::CreateConversation { owner, kind, members, .. } => {
            let is_direct = *kind == ConversationKind::Direct;
            (owner, &members[..], if is_direct { DeedKind::WriteTo } else { DeedKind::MakeGroup })
        }
        Command::Create(creation) => (&creation.owner, &creation.members[..], DeedKind::MakeGroup),
        Command::Amend(amendment) => match &amendment.actor {
            Actor::User(user) => (user, &[][..], DeedKind::EditIn(&amendment.conversation)),
            Actor::Admin => return None,
        },
        Command::AddMembers { actor: Actor::User(user), members, .. } => {
            (user, &members[..], DeedKind::Add)
        }
        Command::Note { about: About::User(user), .. } | Command::SetProfile { user, .. } => {
            (user, &[][..], DeedKind::ShowItself)
        }
        Command::Revise { user, conversation, revision: Revision::Edit { .. }, .. }
        | Command::Post { user, wanted: Wanted::Edit { conversation, .. }, .. } => {
            (user, &[][..], DeedKind::EditIn(conversation))
        }
        _ => return None,
    };
    Some(Deed { user, others, kind })
}

/// Whether the policies have a word in a user's command.
pub(crate) fn concern(set: &Policies, command: &Command) -> bool {
    let Some(Deed { kind, .. }) = deed(command) else { return false };
    match kind {
        DeedKind::WriteTo => set.direct != Whom::Anyone,
        DeedKind::MakeGroup => (set.groups, set.add) != (Whom::Anyone, Whom::Anyone),
        DeedKind::Add => set.add != Whom::Anyone,
        DeedKind::ShowItself => set.profiles != Whom::Anyone,
        DeedKind::EditIn(_) => set.edits == Edits::Writers,
    }
}

/// Judges a command that the policies [`concern`] by this node's store. Returns the facts that allow it, which must still
/// be true when it is applied.
///
/// # Errors
/// `forbidden`, with what it may not do; for an edit, what a `send` would be refused with.
pub(crate) async fn judge(
    service: &Service,
    set: &Policies,
    command: &Command,
) -> Result<Vec<Ground>, ErrorBody> {
    let judged = judge_new(service, set, command).await;
    // What was done already is answered as before, whatever has changed since.
    if judged.is_err() && filter::is_repetition(service, command).await? {
        return Ok(Vec::new());
    }
    judged
}

async fn judge_new(
    service: &Service,
    set: &Policies,
    command: &Command,
) -> Result<Vec<Ground>, ErrorBody> {
    let Some(Deed { user, others, kind }) = deed(command) else { return Ok(Vec::new()) };
    let refused = |message: &str| error(ErrorCode::Forbidden, message);
    let (user, others) = (user.clone(), others.to_vec());
    let (whom, what) = match kind {
        DeedKind::MakeGroup if set.groups != Whom::Anyone => {
            return Err(refused("only the backend may create groups in this cluster"));
        }
        DeedKind::ShowItself => {
            return Err(refused("only the backend may set profiles in this cluster"));
        }
        DeedKind::EditIn(conversation) => {
            let (id, now_ms) = (conversation.clone(), service.cluster.unix_ms());
            let why = service.reads.view(move |view| view.why_not_write(&user, &id, now_ms));
            return match why.await? {
                Some(why) => Err(submit_error(&why.into())),
                None => Ok(vec![Ground::Writer(conversation.clone())]),
            };
        }
        DeedKind::WriteTo => (set.direct, "write to"),
        DeedKind::MakeGroup | DeedKind::Add => (set.add, "add"),
    };
    let is_direct = kind == DeedKind::WriteTo;
    let judged = service.reads.view(move |view| {
        let mut grounds = Vec::new();
        for other in others.into_iter().filter(|other| *other != user && whom != Whom::Anyone) {
            // Who talks already goes on.
            let talk = if is_direct { view.direct(&user, &other)? } else { None };
            let ground = match talk {
                Some(id) => Some(Ground::Shared(other, id)),
                None => ground(view, &user, whom, &other)?,
            };
            let Some(ground) = ground else { return Ok(None) };
            grounds.push(ground);
        }
        Ok(Some(grounds))
    });
    judged.await?.ok_or_else(|| refused(&format!("this cluster does not let you {what} this user")))
}

/// The fact that makes another user one of `whom`. [`Whom::Anyone`] needs none, and has none.
fn ground(
    view: &View<'_>,
    user: &UserId,
    whom: Whom,
    other: &UserId,
) -> Result<Option<Ground>, Fault> {
    Ok(match whom {
        Whom::Contacts | Whom::Shared if view.relation(user, other)?.contact == Contact::Yes => {
            Some(Ground::Contact(other.clone()))
        }
        Whom::Shared => view.shared(user, other)?.map(|id| Ground::Shared(other.clone(), id)),
        Whom::Anyone | Whom::Contacts | Whom::BackEnd => None,
    })
}

/// Those of others whom a user may see come and go under this `presence` policy, in the same order.
pub(crate) async fn visible(
    service: &Service,
    whom: Whom,
    user: &UserId,
    others: Vec<UserId>,
) -> Result<Vec<UserId>, ErrorBody> {
    let user = user.clone();
    let seen = service.reads.view(move |view| {
        let mut seen = Vec::with_capacity(others.len());
        for other in others {
            if view.relation(&other, &user)?.blocks {
                continue;
            }
            if whom == Whom::Anyone || other == user || ground(view, &user, whom, &other)?.is_some()
            {
                seen.push(other);
            }
        }
        Ok(seen)
    });
    seen.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_passes_then_so_many_in_a_minute() {
        let (mut pace, begun) = (Pace::default(), Instant::now());
        let taken =
            |pace: &mut Pace, now| (0..1_000).filter(|_| pace.take(60, now).is_ok()).count();
        assert_eq!(taken(&mut pace, begun), 10);
        let left = pace.take(60, begun).unwrap_err();
        assert_eq!(left, Duration::from_secs(1));
        assert_eq!(taken(&mut pace, begun + left), 1, "who waits as told is let in");
        assert_eq!(taken(&mut pace, begun + Duration::from_secs(600)), 10);
    }

    #[test]
    fn a_higher_rate_holds_at_once() {
        let (mut pace, now) = (Pace::default(), Instant::now());
        while pace.take(1, now).is_ok() {}
        assert_eq!(pace.take(600, now), Ok(()));
    }

    #[test]
    fn read_marks_have_a_larger_allowance_of_their_own() {
        let (mut allowances, now) = (Allowances::default(), Instant::now());
        let mut taken =
            |is_read| (0..1_000).filter(|_| allowances.take(is_read, 12, now).is_ok()).count();
        assert_eq!((taken(true), taken(false)), (300, 5));
    }

    #[test]
    fn who_is_slow_is_forgotten() {
        let (standing, rates) = (Paces::default(), Rates { user: Some(60), connection: None });
        let (mut now, group) = (Instant::now(), ConversationId::new("g").unwrap());
        for n in 0..100_000 {
            now += Duration::from_millis(10);
            let user = UserId::new(format!("u{n}")).unwrap();
            let read = Command::Read { user: user.clone(), conversation: group.clone(), seq: 1 };
            standing.take(rates, &user, &Mutex::default(), &read, now).unwrap();
        }
        assert!(standing.users.lock().len() <= 4 * FEW_USERS);
    }
}
