//! The lookups that commands will make, for a [dry run](super::prefetch).
//!
//! The list is complete for sends, acknowledgements and read marks, which the model test checks. For other commands it has
//! what grows with the number of members. Results are ignored, so that one missing record does not hide the independent ones.

use super::dedup::DedupKeyRef;
use super::keys;
use super::lookup::Lookup as _;
use super::tx::{Head, Tx};
use crate::command::{Actor, Batch, Command, Condition, Forwarded, Reach, Sending};
use crate::conversations::ConversationKind;
use crate::conversations::create::direct_id;
use crate::conversations::direct::Direct as _;
use crate::governance::{Controls, GovernanceLookup as _};
use crate::imports::record::ImportLookup as _;
use crate::limits::DEDUP_EXPIRE_PER_COMMAND;
use crate::members::query::MemberLookup;
use crate::members::rights::Rights as _;
use crate::members::set::MemberSet;
use crate::members::{MAX_MEMBERS_TOLD_OF_CHANGES, Role, consent};
use crate::messages::{Extras, Target, endings, send};
use crate::model::{ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::receipts::MAX_MEMBERS_TOLD_OF_READS;
use crate::relations::RelationLookup as _;
use crate::streams::model::Stage;
use crate::streams::read::StreamLookup as _;
use crate::users::access::AccessLookup as _;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, files, messages, retention, signals, threads, users, version};

/// Looks up what a batch needs. It changes only the ledger's memos.
///
/// `select` gets each command's index and its lookups, which it may leave out.
pub(super) fn look_up(
    tx: &mut Tx<'_>,
    batch: &Batch,
    select: &mut dyn FnMut(usize, &mut dyn FnMut()),
) {
    tx.ledger.dedup_hashes.clear();
    let at_ms = batch.at_ms.max(tx.now_ms());
    if tx.ledger.state.feed.retention_limits.is_some() && tx.hot.active.feed.is_none() {
        let _ = tx.stored_user(&UserId::feed());
    }
    let _ = crate::sites::load_place(tx);
    let _ = tx.look_up_expiring(batch.commands.len() * DEDUP_EXPIRE_PER_COMMAND, at_ms);
    let mut sent_to = Vec::new();
    for (index, command) in batch.commands.iter().enumerate() {
        let send = command.unguarded().sending().map(|sending| {
            let id = match sending.target {
                Target::Conversation(id) | Target::Announcement(id) => id.clone(),
                Target::User(peer) => tx.ledger.direct_ids.get(sending.sender, peer),
            };
            (sending, id)
        });
        select(index, &mut || {
            conditions(tx, command, at_ms);
            let Some((sending, id)) = &send else {
                return drop(other_command(tx, command.unguarded()));
            };
            let Sending { sender, client_id, .. } = *sending;
            tx.look_up_request(DedupKeyRef { sender, client_id });
            let _ = message(tx, sending, id, (at_ms, &sent_to));
        });
        sent_to.extend(send.map(|(_, id)| id));
    }
}

fn conditions(tx: &Tx<'_>, mut command: &Command, at_ms: u64) {
    while let Command::If { condition, then } = command {
        match condition {
            Condition::Grounds { user, grounds } => {
                grounds.iter().for_each(|ground| drop(tx.holds(user, ground, at_ms)));
            }
            Condition::Metadata { about, .. } => drop(tx.metadata_at(&keys::metadata(about))),
            Condition::Settings(_) | Condition::Webhook { .. } | Condition::Feed(_) => {}
        }
        command = then.as_ref();
    }
}

/// `earlier` has the conversations of the batch's earlier sends, which give the message's sequence.
fn message(
    tx: &Tx<'_>,
    sending: &Sending<'_>,
    first_id: &ConversationId,
    (at_ms, earlier): (u64, &[ConversationId]),
) -> Result<(), Fault> {
    let Sending { sender, target, .. } = *sending;
    if tx.ledger.is_deleting.is_none() {
        let _ = users::delete::is_any_being_deleted(tx);
    }
    let peer = if let Target::User(peer) = target { Some(peer) } else { None };
    let loaded = tx
        .known_sender(sender, first_id)
        .filter(|(_, role, _)| *role != Role::Muted && tx.ledger.is_deleting == Some(false));
    let mut id = first_id.clone();
    if loaded.is_none() {
        first_send(tx, sender, &id, peer);
        if let Some(peer) = peer {
            id = direct_id(tx, id, [sender, peer])?;
        }
        if id != *first_id {
            first_send(tx, sender, &id, peer);
        }
    }
    if tx.controls(&id).is_ok_and(|controls| controls != Controls::default()) {
        let _ = (tx.head(&id), tx.membership(sender, &id), tx.last_send_ms(&id, sender));
    }
    if let Ok(true) = tx.is_blocked_in(&id, sender) {
        let _ = tx.mute_reason(&id, ConversationKind::Direct, sender, at_ms);
    }
    if sending.keeps_unread || !tx.before(version::SAFE_DEFAULTS) {
        messages::own_unread::look_up(tx, (sender, &id), loaded.map(|(.., slot)| slot.membership));
    }
    if sending.extras.is_none() && sending.ttl_ms.is_none() && !id.is_direct() {
        return Ok(());
    }
    let head = tx.head(&id)?;
    let ttl_ms = sending.ttl_ms.into_iter().chain(head.and_then(|it| it.new_ttl_ms)).min();
    if sending.extras.is_none() && ttl_ms.is_none() {
        return Ok(());
    }
    let tail = head.map_or(0, |head| head.tail);
    let seq = tail + 1 + earlier.iter().filter(|it| *it == first_id).count() as u64;
    let ends_ms = ttl_ms.map(|ttl_ms| at_ms.saturating_add(ttl_ms));
    if let Some(ends_ms) = ends_ms {
        let _ = tx.metadata_at(&retention::keys::expiry(ends_ms, &id, seq));
    }
    let _ = endings::block(tx, &id, endings::block_of(seq));
    if let Some(extras) = sending.extras {
        optional_fields(tx, (sender, extras), (&id, head), (seq, ends_ms));
        files::holders::look_up_attachments(tx, sender, &extras.files, (&id, seq, at_ms));
    }
    Ok(())
}

/// What a sender's first message in a generation loads, also if it creates a direct conversation.
fn first_send(tx: &Tx<'_>, sender: &UserId, id: &ConversationId, peer: Option<&UserId>) {
    let deletion = |user: &UserId| {
        if tx.ledger.is_deleting != Some(false) || user.may_be_successor() {
            let _ = tx.deletion(user);
        }
    };
    let _ = (tx.head(id), tx.stored_user(sender), recipients(tx, id));
    let _ = consent::stored(tx, id, sender);
    deletion(sender);
    if id.is_direct()
        && let Ok(MemberSet::Inline(members)) = tx.member_set(id)
    {
        members.keys().for_each(deletion);
    }
    let role = tx.membership(sender, id).map(|it| it.map(|membership| membership.role));
    if matches!(role, Ok(Some(Role::Member | Role::Admin | Role::Owner))) {
        return;
    }
    let _ = tx.deletion(sender);
    match peer {
        Some(peer) => {
            let _ = (tx.stored_user(peer), tx.deletion(peer), tx.membership(peer, id));
            let _ = (tx.is_blocked_by(sender, peer), tx.relation(sender, peer));
            let _ = (tx.reuse(sender), tx.reuse(peer), tx.is_held(id));
            let _ =
                (tx.access(sender), tx.access(peer), users::kind::check_reach(tx, sender, peer));
            let _ = retention::default::stored(tx);
        }
        None if role.is_ok() => {
            let _ = (tx.muted_until_ms(id, sender), tx.is_held(id), tx.departure(sender, id));
        }
        None => {}
    }
}

fn optional_fields(
    tx: &Tx<'_>,
    (sender, extras): (&UserId, &Extras),
    (id, head): (&ConversationId, Option<Head>),
    (seq, ends_ms): (u64, Option<u64>),
) {
    let root = tx.controls(id).ok().and_then(|controls| send::quiet_root(&controls, extras));
    let alerts =
        root.map(|root| messages::mentions::participants(tx, (sender, id), root, &extras.mentions));
    if extras.mention_all {
        let _ = (tx.metadata_at(&messages::keys::mentions_of_all(id)), tx.membership(sender, id));
    }
    for user in extras.mentions.iter().chain(alerts.iter().flatten().flatten()) {
        let _ = (tx.membership(user, id), tx.metadata_at(&messages::keys::mentions(user, id)));
    }
    if extras.progress == messages::Progress::Streaming {
        let _ = tx.metadata_at(&signals::keys::streaming(id, seq));
    }
    if let Some(root) = extras.thread {
        let _ = tx.metadata_at(&threads::keys::reply(id, root, seq));
        let _ = ends_ms.map(|ms| tx.metadata_at(&threads::keys::reply_end(id, root, ms, seq)));
        if head.is_some_and(|head| (head.first..=head.tail).contains(&root))
            && let Ok(roots) = tx.messages(id, root, root)
            && roots.iter().any(|it| it.expires_at_ms.is_some())
        {
            let _ = threads::newest_replies(tx, (id, root), 0..seq);
        }
    }
    if let Some(head) = head {
        let _ = send::check_reply_targets(tx, sender, (id, &head), extras.into());
    }
}

/// The members whose queues a conversation's events are written to.
fn recipients(tx: &Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    if let Some(entry) = tx.hot.active.conversations.get(id)
        && entry.members.as_ref().map(MemberSet::len)
            == Some(entry.fan_out.len() + tx.hot.streams.subscribers(id))
    {
        return Ok(());
    }
    let _ = tx.stored_member_set(id);
    // `written_members` would stop at the first of these that is missing.
    if let Some(Stage::Converting(after)) = tx.stage(id) {
        for (user, _) in tx.members_after(id, after.as_ref(), usize::MAX)? {
            let _ = tx.subscriptions(&user);
        }
    }
    tx.written_members(id)?.iter().for_each(|member| drop(tx.stored_user(member)));
    Ok(())
}

/// The [`recipients`] of a change of `count` members, of which a large conversation is not told.
fn told_of_changes(tx: &Tx<'_>, id: &ConversationId, count: usize) -> Result<(), Fault> {
    if tx.member_set(id)?.len() > MAX_MEMBERS_TOLD_OF_CHANGES + count {
        return Ok(());
    }
    recipients(tx, id)
}

fn other_command(tx: &Tx<'_>, command: &Command) -> Result<(), Fault> {
    match command {
        Command::Forwarded(run) => forwarded(tx, run),
        Command::Pipelined(header) => forwarded(tx, &header.run),
        Command::Acknowledge { user, device, .. } => drop((tx.device(user, device), tx.user(user))),
        Command::RegisterDevice { user, device, .. } => {
            let _ = (tx.device(user, device), tx.user(user), tx.deletion(user), tx.access(user));
        }
        Command::ReadPrivately { user, conversation, .. } => {
            read_mark(tx, user, conversation, true)?;
        }
        Command::CreateConversation { owner, members, .. } => named(tx, Some(owner), members),
        Command::CreateGoverned { creation, .. } => {
            named(tx, Some(&creation.owner), &creation.members);
        }
        Command::AddMembers { actor, conversation, members }
        | Command::RemoveMembers { actor, conversation, members } => {
            named(tx, Actor::user(actor), members);
            for user in members.iter().take(crate::members::MAX_MEMBERS_PER_COMMAND) {
                let _ = (tx.membership(user, conversation), tx.stay(conversation, user));
            }
            told_of_changes(tx, conversation, members.len())?;
        }
        command => match command.reach() {
            Reach::Members(id) => drop((tx.head(id), tx.controls(id), recipients(tx, id))),
            Reach::Changes(id, count) => {
                let _ = (tx.head(id), tx.controls(id), told_of_changes(tx, id, count));
            }
            _ => {}
        },
    }
    Ok(())
}

fn forwarded(tx: &Tx<'_>, run: &Forwarded) {
    let _ = tx.metadata_at(&keys::origin(run.origin));
}

fn named(tx: &Tx<'_>, actor: Option<&UserId>, users: &[UserId]) {
    for user in users.iter().take(crate::members::MAX_MEMBERS_PER_COMMAND) {
        let _ = (tx.stored_user(user), tx.deletion(user));
        let _ = actor.map(|actor| (tx.is_blocked_by(actor, user), tx.access(user)));
    }
}

fn read_mark(
    tx: &Tx<'_>,
    user: &UserId,
    id: &ConversationId,
    is_private: bool,
) -> Result<(), Fault> {
    let _ = (tx.head(id), tx.membership(user, id), tx.stored_user(user), tx.preferences(id, user));
    if tx.member_set(id)?.len() > MAX_MEMBERS_TOLD_OF_READS {
        return Ok(());
    }
    if is_private {
        for member in MemberLookup::members(tx, id)?.keys() {
            let _ = (tx.is_blocked_by(member, user), tx.stored_user(member));
        }
    }
    recipients(tx, id)
}
