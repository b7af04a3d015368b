//! Command handlers for sending: each stores the message once, and appends a reference to every member's queue.

use std::collections::BTreeMap;

use bytes::Bytes;
use compact_str::CompactString;

use super::endings::never_counted;
use super::extras::{Extras, MessageDetails};
use super::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_MENTIONS, MAX_SOURCES_BYTES,
    MAX_TTL_MS, SOURCES_KEY,
};
use super::mentions;
use super::model::{Change, Message, Target};
use super::revise::{MessageRef, revise};
use super::{PostRequest, Revision, own_unread};
use crate::command::{Attempt, Fingerprint, Rejection, Reply};
use crate::conversations::ConversationRecord;
use crate::conversations::create;
use crate::conversations::create::NewConversation;
use crate::conversations::update::check_data;
use crate::files::{holders, removal};
use crate::governance::{self, GovernanceLookup as _};
use crate::governance::{Controls, Switch};
use crate::imports::record::check_not_held;
use crate::members::rights::check_not_archived;
use crate::members::rights::{
    Action, Rights as _, decision_context, forbids_recall, permit_content,
};
use crate::members::{Role, consent};
use crate::messages::Tone;
use crate::model::{ClientId, ConversationId, UserId};
use crate::relations::with_blocks;
use crate::retention::Retention;
use crate::retention::expiry;
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::dedup::{DedupKeyRef, DedupOutcome};
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Admission, Head, Refusal, SenderSlot, Tx};
use crate::store::{dedup, metadata};
use crate::{Fault, threads, users, version};

/// The content of a send.
#[derive(Default)]
pub(crate) struct Content {
    pub(crate) body: Bytes,
    pub(crate) content_type: Option<CompactString>,
    pub(crate) ttl_ms: Option<u64>,
    pub(crate) extras: Extras,
    /// The original request's fingerprint, if it was rewritten.
    pub(crate) original_fingerprint: Option<Fingerprint>,
    /// Whether earlier messages stay unread for the sender, as they always do since version 22.
    pub(crate) keeps_unread: bool,
}

/// The earlier messages that a send refers to: its reply target and thread root.
#[derive(Clone, Copy)]
pub(crate) struct ReplyTargets {
    quoted: Option<u64>,
    thread: Option<u64>,
}

impl From<&Extras> for ReplyTargets {
    fn from(extras: &Extras) -> Self {
        Self { quoted: extras.reply_to, thread: extras.thread }
    }
}

impl Content {
    pub(crate) fn plain(
        body: Bytes,
        content_type: Option<CompactString>,
        ttl_ms: Option<u64>,
    ) -> Self {
        Self { body, content_type, ttl_ms, ..Self::default() }
    }

    /// Looks the send up in the dedup window.
    fn admit(
        &self,
        tx: &mut Tx<'_>,
        key: DedupKeyRef<'_>,
        conversation: &ConversationId,
        attempt: Attempt,
    ) -> Result<Admission, Refusal> {
        let (body, content_type, ttl_ms) = (&self.body, self.content_type.as_deref(), self.ttl_ms);
        let sha256 = || dedup::send_fingerprint(conversation, body, content_type, ttl_ms);
        let fingerprint = match self.original_fingerprint {
            Some(original_fingerprint) => original_fingerprint,
            None if self.extras != Extras::default() => {
                dedup::extras_fingerprint(sha256(), &self.extras)
            }
            None if !tx.before(version::BLAKE3_FINGERPRINTS) => {
                // The first attempt has the other kind of fingerprint if it preceded the upgrade, or if the filter
                // rewrote it.
                let blake3 =
                    dedup::blake3_send_fingerprint(conversation, body, content_type, ttl_ms);
                return tx.admit_either(key, blake3, &sha256, attempt);
            }
            None => sha256(),
        };
        tx.admit(key, fingerprint, attempt)
    }

    /// When the message's lifetime ends: the shorter of the sender's and the conversation's.
    fn expires_at_ms(&self, retention: Retention, at_ms: u64) -> Option<u64> {
        let lifetime_ms = [self.ttl_ms, retention.ttl_ms()].into_iter().flatten().min()?;
        Some(at_ms.saturating_add(lifetime_ms))
    }
}

/// Checks the size of a message's data.
pub(crate) fn check_message_data(
    tx: &Tx<'_>,
    data: &BTreeMap<CompactString, CompactString>,
) -> Result<(), Rejection> {
    let sources = data.get(SOURCES_KEY).filter(|_| !tx.before(version::MESSAGE_VERSIONS));
    let Some(sources) = sources else { return check_data(data) };
    check_size("bytes of the sources", sources.len(), MAX_SOURCES_BYTES)?;
    let others = data.iter().filter(|(name, _)| **name != SOURCES_KEY);
    let bytes = others.map(|(name, text)| name.len() + text.len()).sum();
    check_size("bytes of `data`", bytes, MAX_DATA_BYTES)
}

/// Validation that depends only on the active version.
pub(crate) fn check_content(
    tx: &Tx<'_>,
    body: &[u8],
    content_type: Option<&str>,
    ttl_ms: Option<u64>,
    extras: &Extras,
) -> Result<(), Rejection> {
    check_size("bytes of the body", body.len(), MAX_BODY_BYTES)?;
    check_len("bytes of the content type", content_type, MAX_CONTENT_TYPE_BYTES)?;
    holders::check_requested(&extras.files)?;
    threads::check_requested(extras)?;
    check_size("mentions", extras.mentions.len(), MAX_MENTIONS)?;
    check_message_data(tx, &extras.data)?;
    check_ttl(ttl_ms)
}

pub(crate) fn send(
    tx: &mut Tx<'_>,
    sender: &UserId,
    target: Target,
    client_id: &ClientId,
    attempt: Attempt,
    mut content: Content,
) -> Result<Reply, Refusal> {
    check_content(
        tx,
        &content.body,
        content.content_type.as_deref(),
        content.ttl_ms,
        &content.extras,
    )?;
    let is_announcement = matches!(target, Target::Announcement(_));
    let (conversation, peer) = match target {
        Target::Conversation(conversation) | Target::Announcement(conversation) => {
            (conversation, None)
        }
        Target::User(peer) => (tx.ledger.direct_ids.get(sender, &peer), Some(peer)),
    };
    let key = DedupKeyRef { sender, client_id };
    let ticket = match content.admit(tx, key, &conversation, attempt)? {
        Admission::Duplicate(reply) => return Ok(reply),
        Admission::New(ticket) => ticket,
    };
    let conversation = match &peer {
        Some(peer) => create::direct_id(tx, conversation, [sender, peer])?,
        None => conversation,
    };
    if !tx.before(version::FULL_DELETION) {
        users::delete::check_sender(tx, sender, &conversation)?;
    }
    let files = holders::resolve_attachments(tx, sender, &content.extras.files)?;
    let reply_targets = ReplyTargets::from(&content.extras);
    let controls = tx.controls(&conversation)?;
    let cached_sender = tx.known_sender(sender, &conversation);
    // A muted sender's recipient may have been deleted, and the name reused.
    let cached_sender = cached_sender.filter(|(_, role, _)| *role != Role::Muted || peer.is_none());
    let was_cached = cached_sender.is_some();
    let (slot, member) = match cached_sender {
        Some((head, role, slot)) => {
            tx.permit_member(
                (sender, role),
                (&conversation, &head, &controls),
                Action::Write,
                decision_context(tx),
            )?;
            check_reply_targets(tx, sender, (&conversation, &head), reply_targets)?;
            (slot.conversation, Some(slot))
        }
        None if is_announcement && tx.membership(sender, &conversation)?.is_none() => {
            check_not_archived(&controls)?;
            (load_for_outsider(tx, sender, &conversation, reply_targets)?, None)
        }
        None => {
            let slot = load_for_member(tx, sender, &conversation, peer, reply_targets)?;
            (slot.conversation, Some(slot))
        }
    };
    let at_ms = tx.now_ms();
    let sending = (sender, &conversation, &controls);
    if member.is_some() && permit_content(tx, sending, &content.extras, content.ttl_ms.is_some())? {
        metadata::put_value(tx, governance::keys::last_send(&conversation, sender), Some(&at_ms))?;
    }
    if member.is_some() && !was_cached {
        consent::give(tx, &conversation, sender)?;
    }
    let ConversationRecord { new_ttl_ms, retention, .. } = tx.hot.active.conversations[slot].record;
    content.ttl_ms = content.ttl_ms.into_iter().chain(new_ttl_ms).min();
    let expires_at_ms = if tx.before(version::RETENTION) {
        content.expires_at_ms(retention, at_ms)
    } else {
        // The conversation's retention is applied on reading.
        content.ttl_ms.map(|ttl_ms| at_ms.saturating_add(ttl_ms))
    };
    let seq = tx.hot.active.conversations[slot].record.tail + 1;
    // A sender's lifetime that equals the conversation's must stay in force if the retention changes.
    let ttl_matching_retention_ms = content
        .ttl_ms
        .filter(|ttl_ms| Some(*ttl_ms) == retention.ttl_ms() && !tx.before(version::EVICTION));
    holders::hold_all(tx, &conversation, seq, &files)?;
    if !files.attached().is_empty()
        && tx.before(version::SAFE_DEFAULTS)
        && forbids_recall(tx, sending)?
    {
        removal::protect(tx, sender, files.attached())?;
    }
    let Content { body, content_type, mut extras, .. } = content;
    extras.files = files;
    if let Some(root) = quiet_root(&controls, &extras) {
        extras.alerts =
            mentions::participants(tx, (sender, &conversation), root, &extras.mentions)?;
        extras.tone = Tone::Silent;
    }
    let more = (extras != Extras::default())
        .then(|| Box::new(MessageDetails { extras, edited_at_ms: None, reactions: Vec::new() }));
    let message = Message {
        seq,
        sender: sender.clone(),
        at_ms,
        body,
        content_type,
        client_id: client_id.clone(),
        expires_at_ms,
        changed: None,
        more,
    };
    let retention_ttl_ms = retention.ttl_ms().filter(|_| tx.before(version::RETENTION));
    let is_recorded = |ends_ms: &u64| {
        !tx.before(version::SETTLED_TIME)
            && retention_ttl_ms
                .is_none_or(|retention_ttl_ms| *ends_ms < at_ms.saturating_add(retention_ttl_ms))
    };
    let ends_ms = expires_at_ms.filter(is_recorded);
    let ends_ms = match message.counts() {
        true => ends_ms,
        false => Some(never_counted(ends_ms.filter(|_| !tx.before(version::STREAMS)))),
    };
    if ends_ms.is_some() {
        tx.load_endings(&conversation, seq)?;
    }
    expiry::index(tx, &conversation, &message)?;
    mentions::record(tx, &conversation, &message)?;
    let keeps_unread = content.keeps_unread || !tx.before(version::SAFE_DEFAULTS);
    let keeps_read_position = match member.filter(|_| keeps_unread) {
        Some(member) => own_unread::record(tx, (sender, &conversation), member.membership, seq)?,
        None => false,
    };
    if let Some(index_entries) = threads::IndexEntries::of(&message) {
        index_entries.set(tx, &conversation, true)?;
    }
    Ok(tx.write(|to| {
        if let Some(ends_ms) = ends_ms {
            to.set_ending(slot, seq, ends_ms);
        }
        if let Some(ttl_ms) = ttl_matching_retention_ms {
            to.change_conversation(slot, |record| {
                record.released.former.get_or_insert((seq - 1, ttl_ms));
            });
        }
        to.send(slot, message);
        if let Some(member) = member.filter(|_| !keeps_read_position) {
            to.read(member, seq);
        }
        to.record_request(ticket, DedupOutcome::Sent { conversation: conversation.clone(), seq });
        Reply::Sent { conversation, seq, at_ms, duplicate: false }
    }))
}

/// The thread of a new message, if it is to alert only those who take part there.
pub(crate) fn quiet_root(controls: &Controls, extras: &Extras) -> Option<u64> {
    let is_quiet = controls.is_on(Switch::QuietThreads) && extras.tone == Tone::Normal;
    extras.thread.filter(|_| is_quiet && !extras.mention_all)
}

/// Checks and loads what a sender's first send in a generation touches; creates a missing direct conversation.
fn load_for_member(
    tx: &mut Tx<'_>,
    sender: &UserId,
    conversation: &ConversationId,
    peer: Option<UserId>,
    reply_targets: ReplyTargets,
) -> Result<SenderSlot, Refusal> {
    let (slot, found) = match (tx.head(conversation)?, peer) {
        (None, Some(peer)) => {
            check_no_reply_targets(reply_targets)?;
            let requested = with_blocks(tx, sender, &peer, NewConversation::direct(sender, &peer))?;
            (create::insert_conversation(tx, conversation, requested)?, None)
        }
        (Some(head), Some(peer)) if restarts_direct(tx, &head, conversation, sender, &peer)? => {
            check_no_reply_targets(reply_targets)?;
            let requested = with_blocks(tx, sender, &peer, NewConversation::direct(sender, &peer))?;
            (create::recreate(tx, conversation, requested)?, None)
        }
        _ => {
            let head = tx.require_conversation(conversation)?;
            let membership = tx.require_membership(sender, conversation)?;
            let member = (sender, membership.role);
            let target = (conversation, &head, &tx.controls(conversation)?);
            tx.permit_member(member, target, Action::Write, decision_context(tx))?;
            check_reply_targets(tx, sender, (conversation, &head), reply_targets)?;
            (tx.conversation_slot(conversation)?, Some(membership))
        }
    };
    if consent::is_missing(tx, conversation, sender)? {
        // Not cached, since the send may yet be refused.
        tx.load_members(slot)?;
        return Ok(tx.load_reader(slot, sender, conversation, found)?);
    }
    Ok(tx.load_sender(slot, sender, conversation, found)?)
}

/// Validates a non-member's send and loads the records that it changes. Returns the conversation's slot.
fn load_for_outsider(
    tx: &mut Tx<'_>,
    sender: &UserId,
    conversation: &ConversationId,
    reply_targets: ReplyTargets,
) -> Result<usize, Refusal> {
    let head = tx.require_conversation(conversation)?;
    check_not_held(tx, conversation)?;
    users::delete::check_not_deleted(tx, [sender])?;
    check_reply_targets(tx, sender, (conversation, &head), reply_targets)?;
    let slot = tx.conversation_slot(conversation)?;
    record_outsider(tx, sender, (conversation, slot))?;
    tx.load_members(slot)?;
    Ok(slot)
}

/// Records a departure for a non-member sender, since deletion and export find a user's messages by departures.
/// Its time is the default that readers assume, so visibility does not change.
pub(crate) fn record_outsider(
    tx: &mut Tx<'_>,
    user: &UserId,
    (conversation, slot): (&ConversationId, usize),
) -> Result<(), Fault> {
    if tx.departure(user, conversation)?.is_none() {
        let user = tx.user_slot(user)?;
        tx.write(|to| to.record_departure(slot, user, None, Change::FIRST));
    }
    Ok(())
}

/// Whether this send restarts an existing direct conversation.
fn restarts_direct(
    tx: &Tx<'_>,
    head: &Head,
    conversation: &ConversationId,
    sender: &UserId,
    peer: &UserId,
) -> Result<bool, Fault> {
    let was_deleted = head.deleted && !tx.before(version::DIRECT_RESTART);
    Ok(was_deleted || !head.deleted && create::has_deleted_member(tx, conversation, sender, peer)?)
}

/// A new conversation has no message to reply to.
fn check_no_reply_targets(reply_targets: ReplyTargets) -> Result<(), Rejection> {
    match reply_targets {
        ReplyTargets { thread: Some(_), .. } => Err(threads::no_root()),
        ReplyTargets { quoted: Some(_), .. } => Err(reply_target_not_found()),
        _ => Ok(()),
    }
}

/// A reply names a message that its sender may have seen. Devices keep what retention has removed here.
pub(crate) fn check_reply_targets(
    tx: &Tx<'_>,
    sender: &UserId,
    (conversation, head): (&ConversationId, &Head),
    ReplyTargets { quoted, thread }: ReplyTargets,
) -> Result<(), Refusal> {
    thread.map_or(Ok(()), |root| threads::check_root(tx, sender, (conversation, head), root))?;
    let Some(quoted_seq) = quoted else { return Ok(()) };
    let hidden_to = if tx.before(version::PERMISSIONS) {
        head.gone_to
    } else {
        tx.hidden_to(conversation, head.terms, sender)?.max(head.recreated_after)
    };
    if quoted_seq <= hidden_to || quoted_seq > head.tail {
        return Err(reply_target_not_found().into());
    }
    Ok(())
}

fn reply_target_not_found() -> Rejection {
    Rejection::NotFound("the message that this one answers".to_owned())
}

pub(crate) fn check_ttl(ttl_ms: Option<u64>) -> Result<(), Rejection> {
    match ttl_ms {
        Some(0) => Err(Rejection::BadRequest("a lifetime is at least one millisecond".to_owned())),
        Some(ttl_ms) if ttl_ms > MAX_TTL_MS => {
            Err(Rejection::BadRequest(format!("a lifetime is at most {MAX_TTL_MS} ms")))
        }
        _ => Ok(()),
    }
}

/// Sends or edits a message whose request may have been rewritten.
pub(crate) fn post(
    tx: &mut Tx<'_>,
    user: &UserId,
    client_id: &ClientId,
    attempt: Attempt,
    original_fingerprint: Option<Fingerprint>,
    request: PostRequest,
    keeps_unread: bool,
) -> Result<Reply, Refusal> {
    match request {
        PostRequest::Message { target, body, content_type, ttl_ms, extras } => {
            let content =
                Content { body, content_type, ttl_ms, extras, original_fingerprint, keeps_unread };
            send(tx, user, target, client_id, attempt, content)
        }
        PostRequest::Edit { conversation, seq, body } => {
            let message = MessageRef { conversation, seq };
            revise(
                tx,
                user,
                message,
                client_id,
                attempt,
                Revision::Edit { body },
                original_fingerprint,
            )
        }
    }
}
