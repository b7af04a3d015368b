//! What the cluster leaves to its users: whom they may write to, add and see, and how often they may change something.
//!
//! One setting for all nodes, kept as a note; an administrator changes it while people talk. What a back end does is
//! never judged by it.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::command::{Actor, Command, Target, Wanted};
use roost_storage::model::{Contact, ConversationKind, SettingId, UserId};
use roost_storage::note::About;
use roost_storage::store::View;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::Context;
use super::errors::error;

/// Of what a minute allows, so much may come at once.
const BURST: u32 = 6;
/// And so many requests at least.
const MIN_BURST: u32 = 5;
/// Users whose pace is remembered before those are forgotten who are slow enough.
const FEW_USERS: usize = 1_024;

/// What holds; by default nothing keeps users from anything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Policies {
    /// With whom a user may begin a direct conversation.
    pub(crate) direct: Whom,
    /// Who may make groups and channels.
    pub(crate) groups: Whom,
    /// Whom a user may add to them.
    pub(crate) add: Whom,
    /// Whom a user sees come and go.
    pub(crate) presence: Whom,
    /// Who says what a user shows of itself.
    pub(crate) profiles: Whom,
    /// How often a user may change something in a minute, at each node; as often as it likes by default.
    pub(crate) user_rate: Option<u32>,
    /// The same for each connection.
    pub(crate) connection_rate: Option<u32>,
    /// Who may edit their own messages.
    pub(crate) edits: Edits,
    /// How far a block reaches.
    pub(crate) blocks: Blocks,
    /// Whether several users may have the same push token.
    pub(crate) push_tokens: PushTokens,
}

/// Who may edit their own messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Edits {
    /// Every sender who is neither muted nor blocked.
    #[default]
    Senders,
    /// Only those who may also send a new message there.
    Writers,
}

/// How far a block reaches.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Blocks {
    /// The blocked user cannot write to the blocker, add them or see their presence.
    #[default]
    Basic,
    /// Nor do they see the blocker's typing and read marks, or cause them a notification.
    Strict,
}

/// Whether several users may have the same push token.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PushTokens {
    /// They may: an app can have several accounts on one phone.
    #[default]
    Shared,
    /// A token belongs to the user who registered it last.
    Exclusive,
}

/// Whom something may be done to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Whom {
    /// Anyone.
    #[default]
    Anyone,
    /// Who is in a conversation with the user, and contacts.
    Shared,
    /// Contacts.
    Contacts,
    /// Nobody: that is the back end's.
    BackEnd,
}

impl Policies {
    /// Where the cluster keeps them.
    pub(crate) fn about() -> About {
        About::Setting(SettingId::new("policies").expect("a short name"))
    }

    /// Their rate limits.
    pub(crate) fn rates(&self) -> Rates {
        Rates { user: self.user_rate, connection: self.connection_rate }
    }

    /// What is wrong with them.
    pub(crate) fn check(&self) -> Result<(), String> {
        for (name, whom) in [("groups", self.groups), ("profiles", self.profiles)] {
            if matches!(whom, Whom::Shared | Whom::Contacts) {
                return Err(format!("`{name}` is `anyone` or `back_end`"));
            }
        }
        if [self.user_rate, self.connection_rate].contains(&Some(0)) {
            return Err("a rate is at least 1".to_owned());
        }
        Ok(())
    }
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
    users: Mutex<HashMap<UserId, Pace>>,
}

/// How soon somebody may go on, and at which rate that was counted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Pace(Option<(Instant, u32)>);

impl Pace {
    /// Takes one request in; else how long until there is room for it. Another rate counts from nothing.
    pub(super) fn take(&mut self, rate: u32, now: Instant) -> Result<(), Duration> {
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

    fn is_idle(&self, now: Instant) -> bool {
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
        connection: &Mutex<Pace>,
        now: Instant,
    ) -> Result<(), ErrorBody> {
        let wait = |left: Duration| {
            let message = "more requests than this cluster takes of one user";
            error(ErrorCode::RateLimited, message).after_ms(left.as_millis() as u64 + 1)
        };
        if let Some(rate) = rates.connection {
            connection.lock().take(rate, now).map_err(wait)?;
        }
        let Some(rate) = rates.user else { return Ok(()) };
        let mut users = self.users.lock();
        if users.len() >= FEW_USERS && users.len() == users.capacity() {
            users.retain(|_, pace| !pace.is_idle(now));
        }
        users.entry(user.clone()).or_default().take(rate, now).map_err(wait)
    }
}

/// What a command does to others.
struct Deed<'a> {
    user: &'a UserId,
    others: &'a [UserId],
    kind: DeedKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DeedKind {
    WriteTo,
    MakeGroup,
    Add,
    ShowItself,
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
        Command::AddMembers { actor: Actor::User(user), members, .. } => {
            (user, &members[..], DeedKind::Add)
        }
        Command::Note { about: About::User(user), .. } => (user, &[][..], DeedKind::ShowItself),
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
    }
}

/// Judges a command that the policies [`concern`].
///
/// # Errors
/// `forbidden`, with what it may not do.
pub(crate) async fn judge(
    context: &Context,
    set: &Policies,
    command: &Command,
) -> Result<(), ErrorBody> {
    let Some(Deed { user, others, kind }) = deed(command) else { return Ok(()) };
    let refused = |message: &str| Err(error(ErrorCode::Forbidden, message));
    let (whom, what) = match kind {
        DeedKind::MakeGroup if set.groups != Whom::Anyone => {
            return refused("this cluster's back end alone makes groups");
        }
        DeedKind::ShowItself => return refused("this cluster's back end alone sets profiles"),
        DeedKind::WriteTo => (set.direct, "write to"),
        DeedKind::MakeGroup | DeedKind::Add => (set.add, "add"),
    };
    let (user, others) = (user.clone(), others.to_vec());
    let judged = context.reads.view(move |view| {
        // Who talks already goes on.
        if kind == DeedKind::WriteTo
            && let [other] = &others[..]
            && view.direct(&user, other)?.is_some()
        {
            return Ok(true);
        }
        Ok(allowed(view, &user, whom, &others)?.len() == others.len())
    });
    if judged.await? {
        return Ok(());
    }
    refused(&format!("this cluster does not let you {what} this user"))
}

/// Those of others to whom a user may do what is left to `whom`.
fn allowed(
    view: &View<'_>,
    user: &UserId,
    whom: Whom,
    others: &[UserId],
) -> Result<Vec<UserId>, Fault> {
    let mut allowed = Vec::with_capacity(others.len());
    for other in others {
        let is_allowed = user == other
            || match whom {
                Whom::Anyone => true,
                Whom::BackEnd => false,
                Whom::Contacts => view.relation(user, other)?.contact == Contact::Yes,
                Whom::Shared => {
                    view.relation(user, other)?.contact == Contact::Yes || view.meet(user, other)?
                }
            };
        if is_allowed {
            allowed.push(other.clone());
        }
    }
    Ok(allowed)
}

/// Those of others whom a user may see come and go.
pub(crate) async fn visible(
    context: &Context,
    set: &Policies,
    user: &UserId,
    others: Vec<UserId>,
) -> Result<Vec<UserId>, ErrorBody> {
    let (whom, user) = (set.presence, user.clone());
    let seen = context.reads.view(move |view| {
        let barred = view.barred_by(&user)?;
        let others: Vec<_> = others.into_iter().filter(|other| !barred.contains(other)).collect();
        if whom == Whom::Anyone { Ok(others) } else { allowed(view, &user, whom, &others) }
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
    fn who_is_slow_is_forgotten() {
        let (standing, rates) = (Paces::default(), Rates { user: Some(60), connection: None });
        let mut now = Instant::now();
        for n in 0..100_000 {
            now += Duration::from_millis(10);
            let user = UserId::new(format!("u{n}")).unwrap();
            standing.take(rates, &user, &Mutex::default(), now).unwrap();
        }
        assert!(standing.users.lock().len() <= 4 * FEW_USERS);
    }
}
