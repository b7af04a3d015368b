//! Applies import commands to the state machine, and begins, continues or cancels a conversation's
//! import.

use compact_str::CompactString;

use super::model::{Details, Import, Position, Source, Step};
use super::record::{ImportLookup as _, ImportRecord, Stage, keys};
use super::{corrections, members, messages, record, restrictions, users};
use crate::command::{Rejection, Reply};
use crate::conversations::create::{self, NewConversation};
use crate::conversations::delete::delete;
use crate::conversations::direct::Direct as _;
use crate::conversations::update::check_direct_terms;
use crate::conversations::{MAX_CONVERSATION_KEY_BYTES, Terms, index};
use crate::governance::{self, Controls, Governance};
use crate::legal_holds::{self, HoldSubject};
use crate::members::query::MemberLookup as _;
use crate::model::{ConversationId, UserId};
use crate::store::apply::check_size;
use crate::store::garbage::{self, Garbage};
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Refusal, Tx};
use crate::streams::read::StreamLookup as _;
use crate::users::query::DeletionLookup as _;

pub(crate) fn import(tx: &mut Tx<'_>, import: Import) -> Result<Reply, Refusal> {
    // Detach the webhook feed so that the shared handlers emit no events.
    let feed = tx.write(|to| to.active.feed.take());
    let outcome = match import {
        Import::User { user, profile, picture } => users::user(tx, &user, profile, picture),
        Import::ReplaceProfile { user, profile, picture } => {
            users::replace_profile(tx, &user, profile, picture)
        }
        Import::Restrict { user, restriction } => restrictions::restrict(tx, &user, restriction),
        Import::Relation { user, other, relation } => users::relation(tx, &user, &other, relation),
        Import::Begin(source) => begin(tx, &source),
        Import::Continue { source, at, step } => take_step(tx, &source, at, step, None),
        Import::ContinueWith { source, at, step, details } => {
            take_step(tx, &source, at, step, Some(&details))
        }
        Import::ContinueGoverned { source, at, step, details, governance } => {
            take_governed_step(tx, &source, at, (step, &details), &governance)
        }
        Import::DiscardIf { id_counter, .. } if id_counter != tx.ledger.state.assigned => {
            Err(Rejection::Changed.into())
        }
        Import::Discard(id) | Import::DiscardIf { id, .. } => corrections::discard(tx, &id),
        Import::Adopt(source) => adopt(tx, &source, None),
        Import::AdoptUnchanged { source, restrictions } => adopt(tx, &source, Some(restrictions)),
        Import::Cancel(id) => cancel(tx, &id),
        Import::Hold { source, note } => place_hold(tx, &source, note),
    };
    tx.write(|to| to.active.feed = feed);
    outcome
}

fn find_target(tx: &Tx<'_>, source: &Source) -> Result<Option<ConversationId>, Refusal> {
    if let Some(key) = source.key() {
        check_size("bytes of `key`", key.len(), MAX_CONVERSATION_KEY_BYTES)?;
        require(!key.is_empty(), "`key` is empty")?;
    }
    Ok(tx.source_conversation(source)?)
}

fn begin(tx: &mut Tx<'_>, source: &Source) -> Result<Reply, Refusal> {
    if let Some(id) = find_target(tx, source)? {
        require(tx.import_record(&id)?.is_some(), "this conversation exists already")?;
        return Ok(Reply::Created { conversation: id, duplicate: true });
    }
    let (new, began_ms) = (NewConversation::empty(source.kind()), tx.now_ms());
    let id = match source {
        Source::Direct([a, b]) => {
            check_users(tx, [a, b], u64::MAX)?;
            let id = create::direct_id(tx, ConversationId::direct(a, b), [a, b])?;
            if tx.head(&id)?.is_some() {
                create::recreate(tx, &id, new)?;
                metadata::put_value(tx, keys::restart(&id), Some(&began_ms))?;
            } else {
                create::insert_conversation(tx, &id, new)?;
            }
            id
        }
        Source::Group(key) | Source::Channel(key) | Source::KeyedDirect(key, _) => {
            check_users(tx, source.users().into_iter().flatten(), u64::MAX)?;
            let id = create::create_with_next_id(tx, new)?;
            index::set_key(tx, &id, key)?;
            id
        }
    };
    begin_staging(tx, id)
}

fn adopt(tx: &mut Tx<'_>, source: &Source, expected: Option<u128>) -> Result<Reply, Refusal> {
    let Some(id) = find_target(tx, source)? else { return begin(tx, source) };
    if tx.is_held(&id)? {
        return begin(tx, source);
    }
    let record =
        tx.conversation(&id)?.filter(|it| it.tail == it.deleted_to()).ok_or(Rejection::Changed)?;
    if expected.is_some() && expected != Some(restrictions::hash(tx, &id, &record)?) {
        return Err(Rejection::Changed.into());
    }
    if let Some(users) = source.users() {
        check_users(tx, users, u64::MAX)?;
    }
    // The ID can be kept only if this one step can delete all of the old records.
    let max = tx.thresholds().stream_members;
    let keeps_id = record.kind == source.kind()
        && tx.stage(&id).is_none()
        && tx.members_after(&id, None, max + 1)?.len() <= max
        && tx.metadata_after(crate::members::keys::stays_in(&id), &[], max + 1)?.len() <= max;
    record::forget(tx, &id)?;
    let Some(key) = source.key().filter(|_| keeps_id) else {
        delete(tx, &id)?;
        return begin(tx, source);
    };
    // Queued garbage would later remove the new members' records.
    let budget = std::mem::replace(&mut tx.ledger.garbage_budget, max + 1);
    garbage::remove_at_once(tx, &Garbage::FormerMembers(id.clone()))?;
    create::recreate(tx, &id, NewConversation::empty(source.kind()))?;
    tx.ledger.garbage_budget = budget;
    index::set_key(tx, &id, key)?;
    begin_staging(tx, id)
}

fn begin_staging(tx: &mut Tx<'_>, id: ConversationId) -> Result<Reply, Refusal> {
    let (base, began_ms) = (tx.require_conversation(&id)?.tail, tx.now_ms());
    corrections::set_erased(tx, &id, false)?;
    record::put(tx, &id, ImportRecord { base, began_ms, ..ImportRecord::default() })?;
    Ok(Reply::Created { conversation: id, duplicate: false })
}

fn take_step(
    tx: &mut Tx<'_>,
    source: &Source,
    at: Position,
    step: Step,
    details: Option<&Details>,
) -> Result<Reply, Refusal> {
    let id = find_target(tx, source)?.ok_or(Rejection::Changed)?;
    // A key may name a conversation of another kind.
    if id.is_keyed_direct() != matches!(source, Source::KeyedDirect(..)) {
        return Err(Rejection::Changed.into());
    }
    let stage = if matches!(step, Step::Members { .. }) { Stage::Opening } else { Stage::Held };
    let record = tx.import_record(&id)?.filter(|it| (it.stage, it.position) == (stage, at));
    let mut record = record.ok_or(Rejection::Changed)?;
    let next_stage = |is_last| if is_last { Stage::Done } else { Stage::Opening };
    let no_details = Details::default();
    let extra = details.unwrap_or(&no_details);
    restrictions::check_former(tx, (&id, &record), &step, &extra.former)?;
    match step {
        Step::Messages { messages, hash } => {
            let position = Position::new(at.messages + messages.len() as u64, hash);
            record.newest_ms = messages::append(tx, (&id, &record), messages, details)?;
            if let (Some(users), Some(_), 0) = (source.users(), details, at.messages) {
                corrections::name_users(tx, &id, users)?;
            }
            record.position = position;
        }
        Step::Open { description, members, is_last } => {
            if let Some(users) = source.users() {
                members::check_direct((&id, users), &description, &members, is_last)?;
            }
            members::open(tx, (&id, &record), description, &members, &extra.unread)?;
            corrections::open(tx, &id, extra.outline)?;
            record.stage = next_stage(is_last);
        }
        Step::Members { members, is_last } => {
            members::add(tx, (&id, &record), &members, &extra.unread)?;
            record.stage = next_stage(is_last);
        }
    }
    restrictions::add_former(tx, (&id, &record), &extra.former)?;
    record::put(tx, &id, record)?;
    Ok(Reply::Done)
}

fn take_governed_step(
    tx: &mut Tx<'_>,
    source: &Source,
    at: Position,
    (step, details): (Step, &Details),
    governance: &Governance,
) -> Result<Reply, Refusal> {
    governance.check()?;
    require(!matches!(step, Step::Messages { .. }), "labels and controls go with members")?;
    let has_controls = governance.controls != Controls::default();
    require(!has_controls || source.key().is_some(), "a direct conversation has no `terms`")?;
    if source.users().is_some() {
        check_direct_terms(Terms::default(), &governance.controls)?;
    }
    // Nobody is notified, so nothing may change for those who joined in an earlier step.
    let mut governance = governance.clone();
    if let (Step::Members { .. }, Some(id)) = (&step, tx.source_conversation(source)?) {
        for (user, label) in std::mem::take(&mut governance).labels {
            if tx.membership(&user, &id)?.is_none() {
                governance.labels.insert(user, label);
            }
        }
    }
    let reply = take_step(tx, source, at, step, Some(details))?;
    if let Some(id) = tx.source_conversation(source)? {
        governance::set(tx, &id, &governance, Terms::default())?;
        crate::conversations::listing::update(tx, &id)?;
    }
    Ok(reply)
}

fn place_hold(tx: &mut Tx<'_>, source: &Source, note: CompactString) -> Result<Reply, Refusal> {
    match find_target(tx, source)? {
        Some(id) if tx.is_held(&id)? => {
            legal_holds::set(tx, HoldSubject::Conversation(id), Some(note))
        }
        _ => Err(Rejection::Changed.into()),
    }
}

fn cancel(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    tx.require_conversation(id)?;
    require(tx.is_held(id)?, "this conversation is in use; only a held import can be cancelled")?;
    record::forget(tx, id)?;
    delete(tx, id)
}

pub(super) fn require(condition: bool, reason: &str) -> Result<(), Rejection> {
    if condition { Ok(()) } else { Err(Rejection::BadRequest(reason.to_owned())) }
}

/// Refuses deleted users, and names that went to somebody new after the import began. A deleted user's stand-in is accepted,
/// since another cluster's export may have the same one.
pub(super) fn check_users<'a>(
    tx: &Tx<'_>,
    users: impl IntoIterator<Item = &'a UserId>,
    began_ms: u64,
) -> Result<(), Refusal> {
    for user in users {
        if tx.deletion(user)?.is_some_and(|it| it.successor != *user)
            || tx.reuse(user)?.is_some_and(|it| it.deleted_at_ms >= began_ms)
        {
            return Err(Rejection::BadRequest(format!("user {user} was deleted")).into());
        }
    }
    Ok(())
}
