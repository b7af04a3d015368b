//! Decides which commands a site runs, and records those that its hub must repeat.
//!
//! This happens in `apply`, so no caller can write past the outbox. A record refers to its message and has no text, so a
//! recall erases it. Confirmed records stay for [`CONFIRMED_KEPT_MS`], for a hub that is restored from a backup.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::link::{self, Link};
use super::registry::numbered;
use super::{
    Action, DAY_MS, MAX_LISTED, MessageId, NewGroup, Position, Request, copies, export, keys,
    mirror, require, roster,
};
use crate::Fault;
use crate::command::{Actor, Command, Rejection, Reply};
use crate::conversations::ConversationKind;
use crate::conversations::direct::Direct as _;
use crate::files::{FileCommand, Files};
use crate::members::MAX_MEMBERS_PER_COMMAND;
use crate::members::query::MemberLookup;
use crate::messages::{Amendment, PostRequest, Revision, Target, Tone};
use crate::model::{ConversationId, SiteId, UserId};
use crate::retention::retained::Retained as _;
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
    /// Its message; 0 for a creation.
    pub(super) seq: u64,
    pub(super) at_ms: u64,
    pub(super) kind: Kind,
    /// The hash of the position after it.
    hash: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    Send,
    Edit,
    Recall,
    React(CompactString, bool),
    Create,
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
    let (mut link, at_ms) = (link::load(tx)?, tx.now_ms());
    link.written = link.written.after(&user, &conversation, at_ms);
    let Position { count, hash } = link.written;
    metadata::put_value(tx, keys::unconfirmed(&conversation, seq), Some(&count))?;
    let record = Record { user, conversation, seq, at_ms, kind, hash };
    metadata::put_value(tx, with_number(keys::outbox(), count), Some(&record))?;
    link::put(tx, &link)?;
    Ok(reply)
}

/// `None` for a command that only concerns this cluster. A new command does not compile until it is listed here.
fn classify(tx: &Tx<'_>, command: &Command) -> Result<Option<Write>, Refusal> {
    use Command::*;
    let write = |user: &UserId, id: &ConversationId, seq, kind| {
        Ok(Some(Write { user: user.clone(), at: Some((id.clone(), seq)), kind }))
    };
    let is_local = match command {
        Send { sender: user, target, .. } => return send(tx, user, target),
        Post { user, payload, .. } | PostKeepingUnread { user, payload, .. } => match payload {
            PostRequest::Message { target, extras, .. }
                if extras.files == Files::None
                    && matches!(extras.tone, Tone::Normal | Tone::Silent) =>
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
        SignIn { user, .. } => return roster::check_person(tx, user).map(|()| None),
        SetMetadata { about, .. } => {
            !matches!(about, MetadataKey::User(_) | MetadataKey::IncomingWebhook(_))
                && *about != MetadataKey::policies()
        }
        ChangeAccess { change, .. } => matches!(change, AccessChange::SignOut { .. }),
        SetWebhook { settings, .. } => settings.user.is_none(),
        DeliverFull { answers, .. } => answers.is_empty(),
        File(command) => !matches!(command, FileCommand::Begin { .. }),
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
        | ReadPrivately { .. }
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

/// A site creates no users.
fn creation(
    tx: &Tx<'_>,
    owner: &UserId,
    kind: ConversationKind,
    members: &[UserId],
) -> Result<Option<Write>, Refusal> {
    let peer = (kind == ConversationKind::Direct)
        .then(|| members.iter().find(|it| *it != owner).unwrap_or(owner));
    for user in members.iter().take(MAX_MEMBERS_PER_COMMAND) {
        if tx.user(user)?.is_none() {
            return Err(Rejection::NotFound(format!("user {user}")).into());
        }
    }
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

/// Whether a request about this message, or with 0 the conversation's creation, is unconfirmed.
pub(super) fn is_unconfirmed(
    store: &impl Lookup,
    id: &ConversationId,
    seq: u64,
) -> Result<bool, Fault> {
    Ok(store.metadata_at(&keys::unconfirmed(id, seq))?.is_some())
}

/// The first message of a conversation with an unconfirmed request; 0 for its creation.
pub(crate) fn first_unconfirmed(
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
        let key = keys::unconfirmed(&record.conversation, record.seq);
        if tx.decoded("an unconfirmed request", &key)? == Some(number) {
            metadata::put(tx, key, None)?;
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

    /// The next unconfirmed requests, with their messages as they are now. They end once they have `max_bytes`.
    pub fn outbox(
        &self,
        link: &Link,
        max_bytes: usize,
        now_ms: u64,
    ) -> Result<Vec<Request>, Fault> {
        let (mut requests, mut bytes) = (Vec::new(), 0);
        for (_, record) in numbered::<Record>(self, keys::outbox(), link.confirmed.count)? {
            let action = self.action(&link.name, &record, now_ms)?.unwrap_or(Action::Nothing);
            let Record { user, conversation, at_ms, .. } = record;
            let request = Request { user, conversation, at_ms, action };
            bytes += crate::codec::encoded_len(&request);
            requests.push(request);
            if bytes >= max_bytes {
                break;
            }
        }
        Ok(requests)
    }

    fn action(
        &self,
        place: &SiteId,
        record: &Record,
        now_ms: u64,
    ) -> Result<Option<Action>, Fault> {
        let Record { user, conversation: id, seq, kind, .. } = record;
        let Some(conversation) = self.conversation(id)? else { return Ok(None) };
        let members = || MemberLookup::members_after(self, id, None, MAX_MEMBERS_PER_COMMAND + 1);
        if *kind == Kind::Create {
            let header = export::header(self, (id, place), &conversation)?;
            let members: Vec<_> = members()?.into_iter().map(|(user, _)| user).collect();
            return Ok((!members.is_empty())
                .then(|| Action::Create(Box::new(NewGroup { header, members }))));
        }
        let stored = self.remaining_messages(id, *seq, *seq)?.pop();
        let Some(message) = stored.filter(|_| *seq > conversation.gone_to()) else {
            return Ok(None);
        };
        let message_id = MessageId::of(&message, place);
        let is_shown =
            conversation.lifetimes().with_effective_expiry(message.clone()).is_shown(now_ms);
        Ok(match kind {
            Kind::Recall => Some(Action::Recall(message_id)),
            // Its tombstone keeps the thread that it has started.
            Kind::Send if is_shown || message.is_recalled() && message.origin().is_none() => {
                let peer = match id.is_derived() {
                    true => members()?
                        .into_iter()
                        .map(|it| it.0)
                        .find(|it| it != user)
                        .or(Some(user.clone())),
                    false => None,
                };
                let content = copies::content_of(self, (id, place), &message, now_ms)?;
                Some(Action::Send { seq: message_id.seq, hash: message_id.hash, peer, content })
            }
            Kind::Edit if is_shown => Some(Action::Edit(message_id, copies::text_of(&message))),
            Kind::React(reaction, on) if is_shown => {
                Some(Action::React { id: message_id, reaction: reaction.clone(), on: *on })
            }
            Kind::Edit | Kind::React(..) if message.is_recalled() => {
                Some(Action::Erased(message_id))
            }
            _ => None,
        })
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
        ];
        for (kind, bytes) in kinds {
            let (user, conversation) = ("u".parse().unwrap(), "g".parse().unwrap());
            let record = Record { user, conversation, seq: 2, at_ms: 3, kind, hash: 4 };
            assert_eq!(encode(&record), [&[1, 1, b'u', 1, b'g', 2, 3], bytes, &[4]].concat());
        }
    }
}
