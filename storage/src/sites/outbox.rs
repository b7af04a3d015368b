//! Decides which commands a site runs, and records those that its hub must repeat.
//!
//! This happens in `apply`, so no caller can write past the outbox. A record refers to its message and has no text, so a
//! recall erases it. Confirmed records stay for [`CONFIRMED_KEPT_MS`], for a hub that is restored from a backup.
//! Such a hub gets no [change](super::changes) again, since that could bring back a member whom it has removed since.

mod requests;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub(super) use self::requests::peer;
use super::link::{self, Link};
use super::{
    Action, DAY_MS, Lost, MAX_LISTED, NewGroup, Position, Want, changes, export, keys, mirror,
    require, require_users, roster, unsent_files, wants,
};
use crate::Fault;
use crate::command::{Actor, Command, Rejection, Reply};
use crate::conversations::ConversationKind;
use crate::conversations::direct::Direct as _;
use crate::files::FileCommand;
use crate::members::MAX_MEMBERS_PER_COMMAND;
use crate::members::query::MemberLookup as _;
use crate::messages::{Amendment, PostRequest, Revision, Target, Tone};
use crate::model::{ConversationId, SiteId, UserId};
use crate::retention::{self, Retention};
use crate::store::keys::{last_number, with_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View};
use crate::users::AccessChange;

const CONFIRMED_KEPT_MS: u64 = 35 * DAY_MS;

/// A write that goes up.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) user: UserId,
    pub(super) conversation: ConversationId,
    /// Its message; 0 for a creation or a change.
    pub(super) seq: u64,
    pub(super) at_ms: u64,
    pub(super) kind: Kind,
    /// The hash of the position after it.
    hash: u64,
    /// A creation or a change as it was made. Like `lost`, it is removed once it is confirmed.
    pub(super) whole: Option<Box<Action>>,
    pub(super) lost: Option<Box<Lost>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    Send,
    Edit,
    Recall,
    React(CompactString, bool),
    Create,
    Change,
}

/// A write that is to go up, before it has run.
struct Write {
    user: UserId,
    /// `None` for a conversation that only the reply names.
    at: Option<(ConversationId, u64)>,
    kind: Kind,
}

/// Runs a command at a site.
pub(super) fn apply(tx: &mut Tx<'_>, command: Command) -> Result<Reply, Refusal> {
    if let Command::ReadPrivately { user, conversation, .. } = command.unguarded() {
        let (user, id, before) = (user.clone(), conversation.clone(), tx.ledger.state.digest);
        let reply = command.apply(tx)?;
        if let Reply::Read { seq } = reply
            && tx.ledger.state.digest != before
            && roster::is_person(tx, &user)?
        {
            wants::put(tx, &Want::Read(id, user, seq))?;
        }
        return Ok(reply);
    }
    if let Some(author) = changes::author(tx, command.unguarded())? {
        return changes::apply(tx, author, command);
    }
    let Some(Write { user, at, kind }) = classify(tx, command.unguarded())? else {
        return command.apply(tx);
    };
    roster::check_person(tx, &user)?;
    at.as_ref().map_or(Ok(()), |(id, _)| mirror::check_writable(tx, id))?;
    let before = tx.ledger.state.digest;
    let reply = command.apply(tx)?;
    // A retry changes nothing.
    let (conversation, seq) = match (&reply, at) {
        _ if tx.ledger.state.digest == before => return Ok(reply),
        (Reply::Sent { conversation, seq, .. }, _) => (conversation.clone(), *seq),
        (Reply::Created { conversation, duplicate: false }, _) => (conversation.clone(), 0),
        (Reply::Created { .. }, _) | (_, None) => return Ok(reply),
        (_, Some(at)) => at,
    };
    mirror::hold_own(tx, &conversation)?;
    let whole = match kind {
        Kind::Create => creation_of(tx, (&conversation, &link::load(tx)?.name))?,
        _ => None,
    };
    let is_send = kind == Kind::Send;
    let number = append(tx, (user, conversation.clone(), seq), kind, whole)?;
    if is_send {
        unsent_files::record(tx, (&conversation, seq), number)?;
    }
    metadata::put_value(tx, keys::unconfirmed(&conversation, seq), Some(&number))?;
    Ok(reply)
}

/// Appends a record, and returns its number.
pub(super) fn append(
    tx: &mut Tx<'_>,
    (user, conversation, seq): (UserId, ConversationId, u64),
    kind: Kind,
    whole: Option<Action>,
) -> Result<u64, Refusal> {
    let (mut link, at_ms, whole) = (link::load(tx)?, tx.now_ms(), whole.map(Box::new));
    link.written = link.written.after(&user, &conversation, at_ms);
    let Position { count, hash } = link.written;
    put(tx, count, &Record { user, conversation, seq, at_ms, kind, hash, whole, lost: None })?;
    link::put(tx, &link)?;
    Ok(count)
}

pub(super) fn put(tx: &mut Tx<'_>, number: u64, record: &Record) -> Result<(), Fault> {
    metadata::put_value(tx, with_number(keys::outbox(), number), Some(record))
}

/// The request that creates a conversation as it is now.
fn creation_of(
    store: &impl Lookup,
    at @ (id, _): (&ConversationId, &SiteId),
) -> Result<Option<Action>, Fault> {
    let Some(conversation) = store.conversation(id)? else { return Ok(None) };
    let mut header = export::header(store, at, &conversation)?;
    // The default is no choice, and the hub's may have changed.
    if retention::default::stored(store)?.is_some_and(|it| it.retention == header.retention) {
        header.retention = Retention::Forever;
    }
    let members = store.members_after(id, None, MAX_MEMBERS_PER_COMMAND + 1)?;
    let members: Vec<_> = members.into_iter().map(|(user, _)| user).collect();
    Ok((!members.is_empty()).then(|| Action::Create(Box::new(NewGroup { header, members }))))
}

/// For a command that is no [change](changes). `None` if it only concerns this cluster. A new command does not compile until it is listed here.
fn classify(tx: &Tx<'_>, command: &Command) -> Result<Option<Write>, Refusal> {
    use Command::*;
    let write = |user: &UserId, id: &ConversationId, seq, kind| {
        Ok(Some(Write { user: user.clone(), at: Some((id.clone(), seq)), kind }))
    };
    let is_local = match command {
        Send { sender: user, target, .. } => return send(tx, user, target),
        Post { user, payload, .. } | PostKeepingUnread { user, payload, .. } => match payload {
            PostRequest::Message { target, extras, .. }
                if matches!(extras.tone, Tone::Normal | Tone::Silent) =>
            {
                return send(tx, user, target);
            }
            PostRequest::Message { .. } => false,
            PostRequest::Edit { conversation, seq, .. } => {
                return write(user, conversation, *seq, Kind::Edit);
            }
        },
        Revise { user, conversation, seq, revision, .. } => {
            let kind =
                if matches!(revision, Revision::Edit { .. }) { Kind::Edit } else { Kind::Recall };
            return write(user, conversation, *seq, kind);
        }
        EndStreaming(end) => return amendment(tx, &end.edit),
        EditVersion(edit) => return amendment(tx, &edit.end.edit),
        React { user, conversation, seq, reaction, on } => {
            return write(user, conversation, *seq, Kind::React(reaction.clone(), *on));
        }
        CreateConversation { owner, kind, members, .. } => {
            return creation(tx, owner, *kind, members);
        }
        CreateGoverned { creation: new, governance }
            if new.details.key.is_none() && !new.by_back_end && !governance.has_labels() =>
        {
            return creation(tx, &new.owner, new.kind, &new.members);
        }
        // `apply` has taken it.
        ReadPrivately { .. } => true,
        SignIn { user, .. } => return roster::check_person(tx, user).map(|()| None),
        SetMetadata { about, .. } => *about != MetadataKey::policies(),
        ChangeAccess { change, .. } => matches!(change, AccessChange::SignOut { .. }),
        SetWebhook { settings, .. } => settings.user.is_none(),
        DeliverFull { answers, .. } => answers.is_empty(),
        File(FileCommand::Begin { owner, .. }) => {
            return roster::check_person(tx, owner).map(|()| None);
        }
        CreateGoverned { .. }
        | AddMembers { .. }
        | RemoveMembers { .. }
        | Leave { .. }
        | Join { .. }
        | DeleteConversation { .. }
        | SetRole { .. }
        | Restrain { .. }
        | Pin { .. }
        | Retain { .. }
        | Govern { .. }
        | Relate { .. }
        | SetProfile { .. }
        | RestoreUser { .. }
        | SetLimits { .. }
        | SetKind { .. }
        | Report { .. }
        | ReportMessage(_)
        | Link(_)
        | LinkWithMedia { .. }
        | Import(_)
        | SetDefaultRetention(_)
        | SetLegalHold { .. }
        | Site { .. }
        | FromSite(_)
        | Retired(_) => false,
        RegisterDevice { .. }
        | RemoveDevice { .. }
        | Acknowledge { .. }
        | File(_)
        | SetPreferences { .. }
        | NotifyOfMentions { .. }
        | Seen(_)
        | ExpirePushToken { .. }
        | Feed { .. }
        | RemoveWebhook { .. }
        | ShortenCall { .. }
        | Expire { .. }
        | ReleaseDue { .. }
        | TrimDue { .. }
        | SetEviction { .. }
        | Evict { .. }
        | FollowDefault { .. }
        | EraseSteps { .. }
        | EraseReactions { .. }
        | CollectGarbage
        | SweepPreserved
        | EndGuests
        | Convert { .. }
        | ClearDeleted { .. }
        | TrimStream { .. }
        | AddParts { .. }
        | CancelFile { .. }
        | EndDelivered { .. }
        | DropFiles { .. }
        | AttachMedia { .. }
        | Bucket(_)
        | CloseReport(_)
        | ExpireReports
        | Activate { .. }
        | Clock { .. }
        | BeginEpoch { .. }
        | RetireNode { .. }
        | Restored(_)
        | Forwarded(_)
        | Pipelined(_)
        | If { .. }
        | ByBackend(_)
        | JoinHub(_)
        | FromHub { .. } => true,
    };
    if is_local { Ok(None) } else { Err(Rejection::needs_hub().into()) }
}

fn send(tx: &Tx<'_>, user: &UserId, target: &Target) -> Result<Option<Write>, Refusal> {
    let id = match target {
        Target::Conversation(id) => id.clone(),
        Target::User(peer) => {
            let id = tx.current_direct(ConversationId::direct(user, peer), [user, peer])?;
            if !tx.are_members(&id, [user, peer])? {
                creation(tx, user, ConversationKind::Direct, std::slice::from_ref(peer))?;
            }
            id
        }
        Target::Announcement(_) => return Err(Rejection::needs_hub().into()),
    };
    Ok(Some(Write { user: user.clone(), at: Some((id, 0)), kind: Kind::Send }))
}

fn creation(
    tx: &Tx<'_>,
    owner: &UserId,
    kind: ConversationKind,
    members: &[UserId],
) -> Result<Option<Write>, Refusal> {
    let peer = (kind == ConversationKind::Direct)
        .then(|| members.iter().find(|it| *it != owner).unwrap_or(owner));
    require_users(tx, members)?;
    let at = peer.map(|peer| (ConversationId::direct(owner, peer), 0));
    Ok(Some(Write { user: owner.clone(), at, kind: Kind::Create }))
}

/// A backend's edit, and the end of a stream that has stalled, go up in the sender's name.
fn amendment(tx: &Tx<'_>, edit: &Amendment) -> Result<Option<Write>, Refusal> {
    let Amendment { actor, conversation, seq, .. } = edit;
    let head = tx.require_conversation(conversation)?;
    let user = match actor {
        Actor::User(user) => user.clone(),
        Actor::Admin => {
            crate::messages::revise::require_visible_message(tx, conversation, &head, *seq)?.sender
        }
    };
    Ok(Some(Write { user, at: Some((conversation.clone(), *seq)), kind: Kind::Edit }))
}

pub(super) fn record(store: &impl Lookup, number: u64) -> Result<Option<Record>, Fault> {
    store.decoded("a record of the outbox", &with_number(keys::outbox(), number))
}

/// The position after this many requests, if the outbox still has it.
fn position(store: &impl Lookup, link: &Link, count: u64) -> Result<Option<Position>, Fault> {
    if count == link.trimmed.count {
        return Ok(Some(link.trimmed));
    }
    Ok(record(store, count)?.map(|record| Position { count, hash: record.hash }))
}

/// The number of the last unconfirmed request about a message.
pub(super) fn last_unconfirmed(
    store: &impl Lookup,
    id: &ConversationId,
    seq: u64,
) -> Result<Option<u64>, Fault> {
    store.decoded("an unconfirmed request", &keys::unconfirmed(id, seq))
}

/// Whether a request about this message, or with 0 the conversation's creation, is unconfirmed.
pub(super) fn is_unconfirmed(
    store: &impl Lookup,
    id: &ConversationId,
    seq: u64,
) -> Result<bool, Fault> {
    Ok(last_unconfirmed(store, id, seq)?.is_some())
}

/// The first message of a conversation with an unconfirmed request; 0 for its creation.
pub(super) fn first_unconfirmed(
    store: &impl Lookup,
    id: &ConversationId,
) -> Result<Option<u64>, Fault> {
    let first = store.metadata_after(keys::unconfirmed_in(id), &[], 1)?.pop();
    first.map(|(key, _)| last_number(&key)).transpose()
}

pub(super) fn confirm(tx: &mut Tx<'_>, link: &mut Link, count: u64) -> Result<(), Refusal> {
    let from = link.confirmed.count;
    require(count <= from + MAX_LISTED as u64, "too many requests are confirmed at once")?;
    link.confirmed = position(tx, link, count)?.ok_or(Rejection::Changed)?;
    link.replays_to = link.replays_to.max(count);
    for number in from + 1..=count {
        let Some(record) = record(tx, number)? else { continue };
        if last_unconfirmed(tx, &record.conversation, record.seq)? == Some(number) {
            metadata::put(tx, keys::unconfirmed(&record.conversation, record.seq), None)?;
        }
        if record.whole.is_some() || record.lost.is_some() {
            put(tx, number, &Record { whole: None, lost: None, ..record })?;
        }
    }
    Ok(trim(tx, link)?)
}

/// Removes the oldest confirmed records.
pub(super) fn trim(tx: &mut Tx<'_>, link: &mut Link) -> Result<(), Fault> {
    for count in (link.trimmed.count + 1..=link.confirmed.count).take(2 * MAX_LISTED) {
        let is_old = |it: &Record| it.at_ms + CONFIRMED_KEPT_MS < tx.ledger.state.settled_ms();
        let Some(record) = record(tx, count)?.filter(is_old) else { break };
        metadata::put(tx, with_number(keys::outbox(), count), None)?;
        link.trimmed = Position { count, hash: record.hash };
    }
    Ok(())
}

impl View<'_> {
    /// Whether a position is one of this site's, as far as its outbox reaches back.
    pub fn has_position(&self, link: &Link, other: Position) -> Result<bool, Fault> {
        Ok(position(self, link, other.count)? == Some(other))
    }

    /// The time up to which the hub has all of this site's writes, given the present; `None` unless this is a site.
    pub fn relayed_to_ms(&self, now_ms: u64) -> Result<Option<(SiteId, u64)>, Fault> {
        let Some(link) = self.link_to_hub()? else { return Ok(None) };
        let oldest = record(self, link.confirmed.count + 1)?;
        Ok(Some((link.name, oldest.map_or(now_ms, |it| it.at_ms).saturating_sub(1))))
    }

    /// The conversation and time of the request with this number.
    pub fn request_at(&self, number: u64) -> Result<Option<(ConversationId, u64)>, Fault> {
        Ok(record(self, number)?.map(|record| (record.conversation, record.at_ms)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::encode;

    #[test]
    fn records_keep_their_bytes() {
        let kinds: [(_, &[u8]); _] = [
            (Kind::Send, &[0]),
            (Kind::Edit, &[1]),
            (Kind::Recall, &[2]),
            (Kind::React("a".into(), true), &[3, 1, b'a', 1]),
            (Kind::Create, &[4]),
            (Kind::Change, &[5]),
        ];
        for (kind, bytes) in kinds {
            let (user, conversation) = ("u".parse().unwrap(), "g".parse().unwrap());
            let record = Record {
                user,
                conversation,
                seq: 2,
                at_ms: 3,
                kind,
                hash: 4,
                whole: None,
                lost: None,
            };
            assert_eq!(encode(&record), [&[1, 1, b'u', 1, b'g', 2, 3], bytes, &[4, 0, 0]].concat());
        }
    }
}
