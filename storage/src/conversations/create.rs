//! Command handlers that create direct conversations, groups and channels.

use xxhash_rust::xxh3::xxh3_64;

use super::delete::delete;
use super::direct::Direct as _;
use super::keys::Names;
use super::limits::{MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use super::model::{
    Card, ConversationKind, ConversationRecord, Creation, Details, Existence, Terms,
};
use super::update::{check_data, check_direct_terms};
use super::{index, keys};
use crate::command::{Attempt, Rejection, Reply};
use crate::files::{FileId, holders};
use crate::governance::{self, Controls, Governance};
use crate::imports::record::check_not_held;
use crate::members::query::MemberLookup;
use crate::members::rights::permit_terms;
use crate::members::{MAX_MEMBERS_PER_COMMAND, Member, MemberChange, Members, Role, consent};
use crate::messages::send::check_ttl;
use crate::model::{ClientId, ConversationId, UserId};
use crate::relations::{check_not_blocked, with_blocks};
use crate::retention::default;
use crate::retention::release::check_member_count;
use crate::retention::{Released, Retention};
use crate::sites::Place;
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::apply::restored::next_number;
use crate::store::dedup::{DedupKeyRef, DedupOutcome};
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Admission, Refusal, Tx};
use crate::store::{dedup, metadata};
use crate::users::delete::check_not_deleted;
use crate::users::kind::check_no_guest;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, Gather as _, codec, files, version};

/// A conversation request that has passed stateless validation.
pub(crate) struct NewConversation {
    kind: ConversationKind,
    /// The initial members and their roles.
    pub(crate) members: Members,
    name: Option<String>,
    retention: Retention,
    terms: Terms,
    /// The user who brings the members in; `None` for a backend.
    initiator: Option<UserId>,
}

impl NewConversation {
    /// Checks a request.
    pub(crate) fn new(
        owner: &UserId,
        kind: ConversationKind,
        others: Vec<UserId>,
        name: Option<String>,
        retention: Retention,
    ) -> Result<Self, Rejection> {
        check_size("members", others.len(), MAX_MEMBERS_PER_COMMAND)?;
        check_len("bytes of the name", name.as_ref(), MAX_NAME_BYTES)?;
        check_ttl(retention.ttl_ms())?;
        check_member_count(retention, others.len() + 1)?;
        let role = match kind {
            ConversationKind::Direct => Role::Member,
            ConversationKind::Group | ConversationKind::Channel => Role::Owner,
        };
        let member = |role| Member { role, joined_at_ms: 0 };
        let names_owner = others.contains(owner);
        let mut members: Members =
            others.into_iter().map(|other| (other, member(Role::Member))).collect();
        members.insert(owner.clone(), member(role));
        let is_self_chat = members.len() == 1 && names_owner;
        if kind == ConversationKind::Direct && members.len() != 2 && !is_self_chat {
            let reason = "a direct conversation has exactly one other member";
            return Err(Rejection::BadRequest(reason.to_owned()));
        }
        let initiator = Some(owner.clone());
        Ok(Self { kind, members, name, retention, terms: Terms::default(), initiator })
    }

    /// The retention that it begins with. An import, which has no members yet, sets that later.
    fn initial_retention(&self, tx: &mut Tx<'_>, id: &ConversationId) -> Result<Retention, Fault> {
        if self.members.is_empty() {
            return Ok(self.retention);
        }
        default::for_new(tx, id, self.retention, self.initiator.is_none() || tx.ledger.by_backend)
    }

    /// A request without members.
    pub(crate) fn empty(kind: ConversationKind) -> Self {
        let (members, name, retention, terms) = Default::default();
        Self { kind, members, name, retention, terms, initiator: None }
    }

    /// The direct conversation that a first send to a user creates implicitly.
    pub(crate) fn direct(sender: &UserId, peer: &UserId) -> Self {
        let member = Member { role: Role::Member, joined_at_ms: 0 };
        let members =
            [sender, peer].into_iter().map(|user| (user.clone(), member.clone())).gather();
        let (kind, retention) = (ConversationKind::Direct, Retention::Forever);
        let initiator = Some(sender.clone());
        Self { kind, members, name: None, retention, terms: Terms::default(), initiator }
    }
}

pub(crate) fn create(
    tx: &mut Tx<'_>,
    owner: &UserId,
    request: NewConversation,
    client_id: &ClientId,
    attempt: Attempt,
) -> Result<Reply, Refusal> {
    let NewConversation { kind, members, name, retention, .. } = &request;
    let pair: Vec<UserId> =
        members.keys().filter(|_| *kind == ConversationKind::Direct).cloned().collect();
    let fingerprint = dedup::create_fingerprint(*kind, members, name.as_deref(), *retention);
    let key = DedupKeyRef { sender: owner, client_id };
    let ticket = match tx.admit(key, fingerprint, attempt)? {
        Admission::Duplicate(reply) => return Ok(reply),
        Admission::New(ticket) => ticket,
    };
    default::check_requested(tx, *retention, tx.ledger.by_backend)?;
    let (conversation, existed) = match kind {
        ConversationKind::Direct => find_or_create_direct(tx, owner, request)?,
        ConversationKind::Group | ConversationKind::Channel => {
            check_no_guest(tx, [owner])?;
            check_not_deleted(tx, request.members.keys())?;
            check_no_guest(tx, request.members.keys())?;
            check_not_blocked(tx, owner, request.members.keys())?;
            (create_with_next_id(tx, request)?, false)
        }
    };
    tx.write(|to| {
        for user in pair.into_iter().filter(|_| !existed) {
            to.journals.silent_joins.push((user, conversation.clone()), to.thresholds);
        }
        let outcome = DedupOutcome::Created { conversation: conversation.clone(), existed };
        to.record_request(ticket, outcome);
    });
    Ok(Reply::Created { conversation, duplicate: existed })
}

/// Creates a conversation with its details, or finds the one that has its key.
pub(crate) fn create_with_details(
    tx: &mut Tx<'_>,
    creation: Creation,
    governance: &Governance,
) -> Result<Reply, Refusal> {
    let Creation {
        owner,
        kind,
        members,
        name,
        retention,
        client_id,
        attempt,
        by_back_end: by_backend,
        details,
    } = creation;
    let mut params = NewConversation::new(&owner, kind, members, name, retention)?;
    check_details(tx, kind, &details)?;
    check_governance(&params, &details, governance, by_backend)?;
    let base_fingerprint =
        dedup::create_fingerprint(kind, &params.members, params.name.as_deref(), retention);
    let mut fingerprint = dedup::fields_fingerprint(b"details", &(base_fingerprint, &details));
    if *governance != Governance::default() {
        fingerprint = dedup::fields_fingerprint(b"governance", &(fingerprint, governance));
    }
    let request = DedupKeyRef { sender: &owner, client_id: &client_id };
    let ticket = match tx.admit(request, fingerprint, attempt)? {
        Admission::Duplicate(reply) => return Ok(reply),
        Admission::New(ticket) => ticket,
    };
    let Details { key, picture, data, terms } = details;
    let existing = key.as_ref().map(|key| tx.decoded("a keyed conversation", &keys::keyed(key)));
    let mut existing: Option<ConversationId> = existing.transpose()?.flatten();
    existing.as_ref().map_or(Ok(()), |id| check_not_held(tx, id))?;
    let is_direct = kind == ConversationKind::Direct;
    let new_key = existing.as_ref().filter(|_| is_direct).map(|id| key_after_deletion(tx, id));
    let replaced = new_key.transpose()?.flatten().and_then(|key| Some((existing.take()?, key)));
    let (conversation, existed) = match existing {
        Some(conversation) => {
            check_same_pair(tx, &conversation, &params)?;
            (conversation, true)
        }
        None => {
            check_no_guest(tx, (!by_backend).then_some(&owner))?;
            check_not_deleted(tx, params.members.keys())?;
            check_no_guest(tx, params.members.keys().filter(|_| !by_backend))?;
            default::check_requested(tx, retention, by_backend)?;
            check_not_blocked(tx, &owner, params.members.keys())?;
            for user in params.members.keys().filter(|_| is_direct) {
                check_not_blocked(tx, user, [&owner])?;
            }
            let (id, file) = (next_id(tx, kind)?, picture.as_deref().and_then(FileId::of_picture));
            let holder = files::keys::conversation_picture(&id);
            holders::check_picture(tx, (!by_backend).then_some(&owner), &holder, file)?;
            holders::set_picture(tx, holder, file)?;
            // Write the details first, so that no reader sees the conversation without them.
            let card =
                Card { picture: picture.filter(|it| !it.is_empty()), data, ..Card::default() };
            metadata::put_value(
                tx,
                keys::card(&id),
                Some(&card).filter(|it| **it != Card::default()),
            )?;
            replaced.map_or(Ok(()), |(old, key)| index::set_key(tx, &old, &key))?;
            key.map_or(Ok(()), |key| index::set_key(tx, &id, &key))?;
            governance::set_shared(tx, &id, governance, terms)?;
            for (user, label) in &governance.labels {
                governance::set_label(tx, &id, user, label)?;
            }
            if governance.controls.is_managed() {
                params.members.values_mut().for_each(|member| member.role = Role::Member);
            }
            params.initiator.take_if(|_| by_backend);
            create_with_next_id(tx, NewConversation { terms, ..params })?;
            super::listing::update(tx, &id)?;
            (id, false)
        }
    };
    let outcome = DedupOutcome::Created { conversation: conversation.clone(), existed };
    tx.write(|to| to.record_request(ticket, outcome));
    Ok(Reply::Created { conversation, duplicate: existed })
}

/// Refuses a key that is another pair's, since the caller would go on to write to strangers.
fn check_same_pair(
    tx: &Tx<'_>,
    id: &ConversationId,
    requested: &NewConversation,
) -> Result<(), Refusal> {
    let is_direct = requested.kind == ConversationKind::Direct;
    if tx.before(version::SAFE_DEFAULTS) || !is_direct && !id.is_direct() {
        return Ok(());
    }
    if is_direct
        && id.is_direct()
        && MemberLookup::members(tx, id)?.keys().eq(requested.members.keys())
    {
        return Ok(());
    }
    let reason = "this `key` belongs to a conversation of other users, or of another kind";
    Err(Rejection::BadRequest(reason.to_owned()).into())
}

/// An unused key for a direct conversation with a deleted user, which gives its own key to a new one.
fn key_after_deletion(tx: &Tx<'_>, id: &ConversationId) -> Result<Option<String>, Fault> {
    if id.is_keyed_direct() {
        for member in MemberLookup::members(tx, id)?.keys() {
            if tx.deletion(member)?.is_some() {
                let key = format!("replaced:{id}@{}", tx.now_ms());
                return Ok(tx.metadata_at(&keys::keyed(&key))?.is_none().then_some(key));
            }
        }
    }
    Ok(None)
}

fn check_details(tx: &Tx<'_>, kind: ConversationKind, details: &Details) -> Result<(), Rejection> {
    let Details { key, picture, data, terms: _ } = details;
    let [key_bytes, picture_bytes] = [key, picture].map(|it| it.as_ref().map_or(0, |it| it.len()));
    check_size("bytes of `key`", key_bytes, MAX_CONVERSATION_KEY_BYTES)?;
    check_size("bytes of `picture`", picture_bytes, MAX_PICTURE_BYTES)?;
    check_data(data)?;
    let reason = match kind {
        ConversationKind::Direct if tx.before(version::GOVERNANCE) => {
            "a direct conversation has no `key`, `picture`, `data` or `terms`"
        }
        ConversationKind::Direct if key.is_none() => {
            "a new direct conversation needs a `key` for `picture`, `data`, `terms` or a label"
        }
        _ if key.is_some() && key_bytes == 0 => "`key` is empty",
        _ => return Ok(()),
    };
    Err(Rejection::BadRequest(reason.to_owned()))
}

fn check_governance(
    new: &NewConversation,
    details: &Details,
    governance: &Governance,
    by_backend: bool,
) -> Result<(), Refusal> {
    governance.check()?;
    let is_direct = new.kind == ConversationKind::Direct;
    if !by_backend {
        permit_terms(&Controls::default(), details.terms, &governance.controls)?;
        if is_direct || governance.has_labels() {
            let reason = "only the backend sets labels, and keys of direct conversations";
            return Err(Rejection::Forbidden(reason.to_owned()).into());
        }
    }
    if is_direct {
        check_direct_terms(details.terms, &governance.controls)?;
    }
    if governance.labels.keys().any(|user| !new.members.contains_key(user)) {
        return Err(governance::not_a_member().into());
    }
    Ok(())
}

/// Finds or creates a direct conversation, and reports whether it existed.
pub(crate) fn find_or_create_direct(
    tx: &mut Tx<'_>,
    owner: &UserId,
    request: NewConversation,
) -> Result<(ConversationId, bool), Refusal> {
    let peer = request.members.keys().find(|member| *member != owner).unwrap_or(owner).clone();
    let id = direct_id(tx, ConversationId::direct(owner, &peer), [owner, &peer])?;
    if let Some(head) = tx.head(&id)? {
        if head.deleted && !tx.before(version::DIRECT_RESTART)
            || has_deleted_member(tx, &id, owner, &peer)?
        {
            let request = with_blocks(tx, owner, &peer, request)?;
            recreate(tx, &id, request)?;
            return Ok((id, false));
        }
        tx.require_conversation(&id)?;
        if !tx.before(version::FULL_DELETION) {
            check_not_deleted(tx, [owner, &peer])?;
        }
        return Ok((id, true));
    }
    let request = with_blocks(tx, owner, &peer, request)?;
    insert_conversation(tx, &id, request)?;
    Ok((id, false))
}

/// Two users' direct conversation under the active version. `derived_id` is the ID derived from their names.
pub(crate) fn direct_id(
    tx: &Tx<'_>,
    derived_id: ConversationId,
    users: [&UserId; 2],
) -> Result<ConversationId, Fault> {
    if tx.before(version::FULL_DELETION) {
        Ok(derived_id)
    } else {
        tx.current_direct(derived_id, users)
    }
}

fn next_id(tx: &Tx<'_>, kind: ConversationKind) -> Result<ConversationId, Fault> {
    let number = next_number(tx)?;
    Ok(match (&tx.ledger.relayed_id, &tx.ledger.place) {
        (Some(id), _) => id.clone(),
        // No two sites, and no copies of one, must assign the same.
        (None, Some(Place::Site(name))) => {
            let epoch = tx.ledger.state.mark().map(|mark| mark.epoch);
            let hash = xxh3_64(&codec::encode(&(name, epoch, number, tx.now_ms())));
            ConversationId::of_site(kind, tx.shard, hash)
        }
        _ => ConversationId::assigned(kind, tx.shard, number),
    })
}

/// Creates a conversation with the next ID, and notifies its members.
pub(crate) fn create_with_next_id(
    tx: &mut Tx<'_>,
    request: NewConversation,
) -> Result<ConversationId, Fault> {
    let id = next_id(tx, request.kind)?;
    index::rename(tx, (Names::Conversations, id.as_str()), None, request.name.as_deref())?;
    let slot = insert_conversation(tx, &id, request)?;
    tx.load_members(slot)?;
    tx.write(|to| {
        to.ledger.state.assigned += 1;
        for member in to.active.conversations[slot].fan_out.clone() {
            let user = member.user as usize;
            to.notify_membership(user, slot, user, MemberChange::Joined);
        }
    });
    Ok(id)
}

/// Whether either user was deleted since they talked. A user recreated under the same ID is a different person.
pub(crate) fn has_deleted_member(
    tx: &Tx<'_>,
    id: &ConversationId,
    sender: &UserId,
    peer: &UserId,
) -> Result<bool, Fault> {
    let role = if tx.before(version::USER_DELETION) {
        return Ok(false);
    } else {
        tx.membership(sender, id)?.map(|membership| membership.role)
    };
    // The remaining member is muted.
    Ok(role.is_none() || role == Some(Role::Muted) && tx.membership(peer, id)?.is_none())
}

/// Restarts a direct conversation that was deleted or left, and returns its slot. It keeps its ID and sequence numbers,
/// since older references use them.
pub(crate) fn recreate(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    request: NewConversation,
) -> Result<usize, Refusal> {
    if !tx.head(id)?.is_none_or(|head| head.deleted) {
        check_not_held(tx, id)?;
        delete(tx, id)?;
    }
    let slot = tx.conversation_slot(id)?;
    tx.load_member_set(slot)?;
    let retention = request.initial_retention(tx, id)?;
    let NewConversation { members, name, initiator, .. } = request;
    let mut joining = Vec::with_capacity(members.len());
    for (user, member) in &members {
        joining.push((user, tx.load_membership(user, id)?, member.role));
    }
    consent::record_new(tx, id, initiator.as_ref(), members.keys());
    tx.write(|to| {
        to.recreate_conversation(slot, name, retention);
        for (id, user, role) in joining {
            to.join(slot, (id, user), role);
        }
    });
    Ok(slot)
}

/// Makes a conversation whose id is free, with its members; returns its slot.
pub(crate) fn insert_conversation(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    request: NewConversation,
) -> Result<usize, Fault> {
    let retention = request.initial_retention(tx, id)?;
    let NewConversation { kind, members, name, terms, initiator, .. } = request;
    let mut joining = Vec::with_capacity(members.len());
    for (user, member) in &members {
        joining.push((user, tx.user_slot(user)?, member.role));
    }
    consent::record_new(tx, id, initiator.as_ref(), members.keys());
    let record = ConversationRecord {
        kind,
        name,
        retention,
        created_at_ms: tx.now_ms(),
        tail: 0,
        existence: Existence::Lasting,
        terms,
        released: Released::default(),
        new_ttl_ms: None,
    };
    Ok(tx.write(|to| {
        let slot = to.create_conversation(id, record);
        for (id, user, role) in joining {
            to.join(slot, (id, user), role);
        }
        slot
    }))
}
