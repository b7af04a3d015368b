//! Applies a person's [`Change`] at a site at once, and records it for the hub.
//!
//! The site ignores the hub's state of what was changed until the request is confirmed, and then asks for it. That undoes a
//! refused change, and lets the last one to reach the hub win.

use super::outbox::{self, Kind};
use super::{
    Action, Change, Subject, Want, copies, holds, link, mirror, require_users, roster, wants,
};
use crate::Fault;
use crate::command::{Actor, Command, Rejection, Reply};
use crate::conversations::direct::Direct as _;
use crate::conversations::{ConversationUpdate, Terms};
use crate::files::query::FileLookup as _;
use crate::files::{FileCommand, FileCopy, FileId, Keeping};
use crate::governance::Governance;
use crate::members::query::MemberLookup as _;
use crate::members::rights::{Action as Right, permit};
use crate::members::{self, MAX_MEMBERS_PER_COMMAND};
use crate::messages::revise::visible_message;
use crate::model::{ConversationId, UserId};
use crate::relations::{self, Relation};
use crate::reports::Reported;
use crate::store::MetadataKey;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};

/// Who makes a change, and in which conversation.
pub(super) type Author = (UserId, Option<ConversationId>);

/// `None` unless the command is a change that goes up.
pub(super) fn author(tx: &Tx<'_>, command: &Command) -> Result<Option<Author>, Fault> {
    use Command::*;
    let (user, id) = match command {
        AddMembers { actor: Actor::User(user), conversation, .. }
        | RemoveMembers { actor: Actor::User(user), conversation, .. }
        | Pin { actor: Actor::User(user), conversation, .. }
        | Leave { user, conversation }
        | Join { user, conversation }
        | Report { reporter: user, subject: Reported::Message(conversation, _), .. } => {
            (user, Some(conversation))
        }
        Govern { actor: Actor::User(user), conversation, update, governance, .. }
            if update.terms == Terms::default() && **governance == Governance::default() =>
        {
            (user, Some(conversation))
        }
        ReportMessage(report) => (&report.reporter, Some(&report.conversation)),
        SetMetadata { about: MetadataKey::User(user), .. }
        | SetProfile { user, .. }
        | Relate { user, .. }
        | Report { reporter: user, .. } => (user, None),
        // The hub has not heard of a file that was never sent.
        File(FileCommand::Remove { actor: Actor::User(user), id })
            if tx.live_file(*id)?.is_some_and(|it| matches!(it.keeping, Keeping::Held(_))) =>
        {
            (user, None)
        }
        _ => return Ok(None),
    };
    Ok(Some((user.clone(), id.cloned())))
}

pub(super) fn apply(
    tx: &mut Tx<'_>,
    (user, id): Author,
    command: Command,
) -> Result<Reply, Refusal> {
    roster::check_person(tx, &user)?;
    id.as_ref().map_or(Ok(()), |id| mirror::check_writable(tx, id))?;
    let id = id.unwrap_or_else(|| ConversationId::direct(&user, &user));
    let change = describe(tx, &id, command.unguarded())?;
    let (reply, subjects) = match &change {
        Some(change @ (Change::Add(_) | Change::Join)) if must_wait(tx, &id, change)? => {
            (check_admission(tx, (&user, &id), change)?, Vec::new())
        }
        _ => {
            let before = tx.ledger.state.digest;
            let reply = command.apply(tx)?;
            // A retry changes nothing.
            let Some(change) = change.as_ref().filter(|_| tx.ledger.state.digest != before) else {
                return Ok(reply);
            };
            (reply, finish(tx, (&user, &id), change)?)
        }
    };
    let whole = change.map(|it| Action::Change(Box::new(it)));
    let number = outbox::append(tx, (user, id, 0), Kind::Change, whole)?;
    subjects.into_iter().try_for_each(|subject| wants::put(tx, &Want::State(subject, number)))?;
    Ok(reply)
}

/// What goes up if the command succeeds. `None` if it names a message that is gone.
fn describe(
    tx: &Tx<'_>,
    id: &ConversationId,
    command: &Command,
) -> Result<Option<Change>, Refusal> {
    let place = link::load(tx)?.name;
    let message_id = |seq: u64| copies::id_at(tx, (id, &place), seq);
    let file = |id: Option<FileId>| id.map_or(Ok(None), |id| FileCopy::of(tx, id));
    let among = |users: &[UserId], are_members: bool| {
        check_size("members in one command", users.len(), MAX_MEMBERS_PER_COMMAND)?;
        let mut found = Vec::new();
        for user in users {
            if tx.membership(user, id)?.is_some() == are_members {
                found.push(user.clone());
            }
        }
        Ok::<_, Refusal>(found)
    };
    let report = |seq, reason: &_, text: Option<_>| {
        let shown = tx.head(id)?.map(|head| visible_message(tx, id, &head, seq)).transpose()?;
        let shown = shown.flatten().and_then(|it| Some(str::from_utf8(&it.body).ok()?.into()));
        let (reason, text) = (Clone::clone(reason), text.or(shown));
        Ok::<_, Fault>(message_id(seq)?.map(|id| Change::ReportMessage { id, reason, text }))
    };
    Ok(Some(match command {
        Command::AddMembers { members, .. } => {
            require_users(tx, members)?;
            Change::Add(among(members, false)?)
        }
        Command::RemoveMembers { members, .. } => Change::Remove(among(members, true)?),
        Command::Leave { .. } => Change::Leave,
        Command::Join { user, .. } if tx.membership(user, id)?.is_none() => Change::Join,
        Command::Govern { update, .. } => {
            let ConversationUpdate { name, picture, data, .. } = (**update).clone();
            let picture_file = file(picture.as_deref().and_then(FileId::of_picture))?;
            Change::Describe { name, picture, picture_file, data }
        }
        Command::Pin { seq, on, .. } => return Ok(message_id(*seq)?.map(|id| Change::Pin(id, *on))),
        Command::SetMetadata { value, .. } => Change::Profile(value.clone(), None),
        Command::SetProfile { profile, picture, .. } => {
            Change::Profile(Some(profile.clone()), file(Some(*picture))?)
        }
        Command::Relate { other, payload, .. } => {
            require_users(tx, [other])?;
            Change::Relate(other.clone(), payload.clone())
        }
        Command::Report { subject: Reported::User(user), reason, .. } => {
            Change::ReportUser { user: user.clone(), reason: reason.clone() }
        }
        Command::Report { subject: Reported::Message(_, seq), reason, .. } => {
            return Ok(report(*seq, reason, None)?);
        }
        Command::ReportMessage(it) => return Ok(report(it.seq, &it.reason, it.text.clone())?),
        Command::File(FileCommand::Remove { id, .. }) => {
            holds::check_removal(tx, *id)?;
            Change::RemoveFile(*id)
        }
        _ => return Ok(None),
    }))
}

/// Whether new members join only when the hub says so: the site lacks the conversation, or could not hide its past from them.
fn must_wait(tx: &Tx<'_>, id: &ConversationId, change: &Change) -> Result<bool, Fault> {
    let is_here = mirror::holding(tx, id)?.is_some_and(|it| !it.is_new);
    let hides_past = tx.head(id)?.is_some_and(|head| head.terms.hides_past == Some(true));
    Ok((hides_past || !is_here) && *change != Change::Add(Vec::new()))
}

/// Refuses what the site knows that the hub would refuse.
fn check_admission(
    tx: &Tx<'_>,
    (user, id): (&UserId, &ConversationId),
    change: &Change,
) -> Result<Reply, Refusal> {
    let new = if let Change::Add(users) = change {
        permit(tx, Some(user), id, Right::Add)?;
        members::apply::check_added(tx, Some(user), users)?;
        &users[..]
    } else {
        members::apply::check_open(tx, user, (id, &tx.require_conversation(id)?))?;
        std::slice::from_ref(user)
    };
    let banned = tx.banned(id)?;
    match new.iter().find(|user| banned.contains(user)) {
        Some(user) => Err(Rejection::banned(user).into()),
        None => Ok(members::apply::members_reply(tx.member_set(id)?.len())),
    }
}

/// Completes a change that was applied, and returns what it has replaced.
fn finish(
    tx: &mut Tx<'_>,
    (user, id): (&UserId, &ConversationId),
    change: &Change,
) -> Result<Vec<Subject>, Fault> {
    let member = |user: &UserId| Subject::Member(id.clone(), user.clone());
    Ok(match change {
        Change::Add(users) => {
            users.iter().try_for_each(|user| mirror::members::mark_early(tx, id, user))?;
            users.iter().map(member).collect()
        }
        Change::Join => {
            mirror::members::mark_early(tx, id, user)?;
            vec![member(user)]
        }
        Change::Remove(users) => users.iter().map(member).collect(),
        Change::Leave => vec![member(user)],
        Change::Describe { .. } | Change::Pin(..) => vec![Subject::Header(id.clone())],
        Change::Profile(..) => vec![Subject::Profile(user.clone())],
        Change::Relate(other, update) => {
            let mut subjects = vec![Subject::Relation(user.clone(), other.clone())];
            if roster::is_person(tx, other)? {
                subjects.push(Subject::Relation(other.clone(), user.clone()));
            } else {
                // Nothing would keep that side current.
                relations::replace(tx, other, user, &Relation::default())?;
            }
            // A block shows as a mute.
            let pair = tx.current_direct(ConversationId::direct(user, other), [user, other])?;
            if update.blocks.is_some() && mirror::holding(tx, &pair)?.is_some() {
                subjects.push(Subject::Member(pair, other.clone()));
            }
            subjects
        }
        Change::ReportUser { .. } | Change::ReportMessage { .. } | Change::RemoveFile(_) => {
            Vec::new()
        }
    })
}
