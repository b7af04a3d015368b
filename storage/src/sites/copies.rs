//! Stores and changes messages that were written at another place. The caller has checked all permissions.
//!
//! A message has one ID everywhere. Where it was written, that follows from its fields. A copy stores it as its [`Origin`],
//! and an index leads back to the copy's own sequence.

use std::fmt;

use compact_str::format_compact;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{Content, Text, advance_logical_time, keys};
use crate::files::{FileCopy, awaited};
use crate::governance::GovernanceLookup as _;
use crate::legal_holds::{Loss, copies};
use crate::messages::endings::never_counted;
use crate::messages::send::{quiet_root, record_outsider};
use crate::messages::{Extras, Message, MessageDetails, Tone, conflicts, mentions, own_unread};
use crate::model::{ClientId, ConversationId, SiteId, UserId};
use crate::planted::Bug;
use crate::retention::expiry;
use crate::retention::retained::Retained as _;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::Tx;
use crate::threads::IndexEntries;
use crate::{Fault, codec, planted};

/// Identifies a message of a conversation at every place.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MessageId {
    /// Where it was written.
    pub place: SiteId,
    /// Its sequence there.
    pub seq: u64,
    /// Tells apart the messages that got one sequence before and after a restore.
    pub hash: u32,
}

impl MessageId {
    /// The ID of a message that is stored at `place`.
    pub fn of(message: &Message, place: &SiteId) -> Self {
        if let Some(origin) = message.origin() {
            return origin.id.clone();
        }
        let hash = xxh3_64(&codec::encode(&(message.at_ms, &message.client_id))) as u32;
        let hash = if planted::is(Bug::IdWithoutHash) { 0 } else { hash };
        Self { place: place.clone(), seq: message.seq, hash }
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}.{}.{:08x}", self.place, self.seq, self.hash)
    }
}

/// Where a message comes from. Its tombstone keeps this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub id: MessageId,
    /// In milliseconds since the Unix epoch.
    pub written_at_ms: u64,
    /// Whether a site has recalled its own message because the hub refused it.
    pub is_refused: bool,
}

/// The stored message with this ID, which may be a tombstone.
pub(super) fn find(
    store: &impl Lookup,
    (conversation, place): (&ConversationId, &SiteId),
    id: &MessageId,
) -> Result<Option<Message>, Fault> {
    let Some(record) = store.conversation(conversation)? else { return Ok(None) };
    let copied = store.decoded("a copy's sequence", &keys::copy(conversation, id))?;
    let seq = copied.or((id.place == *place).then_some(id.seq));
    let Some(seq) = seq.filter(|seq| (record.gone_to() + 1..=record.tail).contains(seq)) else {
        return Ok(None);
    };
    let message = store.remaining_messages(conversation, seq, seq)?.pop();
    Ok(message.filter(|message| MessageId::of(message, place) == *id))
}

/// The ID of the message with this sequence, unless it was purged.
pub(super) fn id_at(
    store: &impl Lookup,
    (conversation, place): (&ConversationId, &SiteId),
    seq: u64,
) -> Result<Option<MessageId>, Fault> {
    let record = store.conversation(conversation)?;
    if !record.is_some_and(|record| (record.gone_to() + 1..=record.tail).contains(&seq)) {
        return Ok(None);
    }
    Ok(store.remaining_messages(conversation, seq, seq)?.pop().map(|it| MessageId::of(&it, place)))
}

/// Removes a purged message from the index.
pub(crate) fn forget(tx: &mut Tx<'_>, id: &ConversationId, message: &Message) -> Result<(), Fault> {
    let Some(origin) = message.origin() else { return Ok(()) };
    let key = keys::copy(id, &origin.id);
    // A later copy may have taken its place.
    if tx.decoded("a copy's sequence", &key)? == Some(message.seq) {
        metadata::put(tx, key, None)?;
    }
    Ok(())
}

pub(super) fn text_of(message: &Message) -> Text {
    let body = message.body.clone();
    let Some(more) = &message.more else { return Text { body, ..Text::default() } };
    let Extras { mentions, mention_all, data, .. } = &more.extras;
    let (mentions, data) = (mentions.clone(), data.clone());
    let is_edited = more.edited_at_ms.is_some();
    Text { body, mentions, mention_all: *mention_all, data, is_edited }
}

/// What travels of a message, unless it has ended.
pub(super) fn content_of(
    store: &impl Lookup,
    at: (&ConversationId, &SiteId),
    message: &Message,
    now_ms: u64,
) -> Result<Option<Box<Content>>, Fault> {
    if !message.is_shown(now_ms) {
        return Ok(None);
    }
    let extras = message.more.as_ref().map(|more| &more.extras);
    let id_of = |seq: Option<u64>| seq.map_or(Ok(None), |seq| id_at(store, at, seq));
    let files = message.files().iter().filter_map(|it| FileCopy::of(store, it.id).transpose());
    Ok(Some(Box::new(Content {
        files: files.collect::<Result<_, _>>()?,
        text: text_of(message),
        content_type: message.content_type.clone(),
        // Each place decides whom a reply in a quiet thread alerts.
        tone: extras.filter(|it| it.alerts.is_empty()).map_or(Tone::Normal, |it| it.tone),
        reply_to: id_of(extras.and_then(|it| it.reply_to))?,
        thread: id_of(message.thread())?,
        ttl_ms: message.expires_at_ms.map(|ends_ms| ends_ms - now_ms),
    })))
}

/// A message to append.
pub(super) struct NewCopy<'a> {
    pub(super) sender: &'a UserId,
    pub(super) origin: Origin,
    /// `None` for a tombstone.
    pub(super) content: Option<Box<Content>>,
    /// The place that has the bytes of its files.
    pub(super) source: &'a SiteId,
    pub(super) at_ms: u64,
    /// The newest message that it may not refer to.
    pub(super) hidden_to: u64,
}

/// Appends a copy to a conversation that exists. Returns whether it has kept its quote, thread and files.
pub(super) fn append(
    tx: &mut Tx<'_>,
    at @ (id, place): (&ConversationId, &SiteId),
    NewCopy { sender, origin, content, source, at_ms, hidden_to }: NewCopy<'_>,
) -> Result<bool, Fault> {
    let is_recalled = content.is_none();
    let Content { text, content_type, tone, reply_to, thread, ttl_ms, files } =
        *content.unwrap_or_default();
    let named = |id: &Option<MessageId>| match id {
        Some(id) => Ok::<_, Fault>(find(tx, at, id)?.filter(|it| it.seq > hidden_to)),
        None => Ok(None),
    };
    // The hub decides what can start a thread. A site may not yet know that the root has lost a thread of its own.
    let is_root = |it: &Message| *place != SiteId::hub() || it.thread().is_none();
    let (quoted, root) = (named(&reply_to)?, named(&thread)?.filter(is_root));
    let slot = tx.conversation_slot(id)?;
    let seq = tx.hot.active.conversations[slot].record.tail + 1;
    // The hub charges its files to their sender.
    let owner = (*place == SiteId::hub()).then_some(sender);
    let attached = awaited::attach(tx, (id, seq), &files, (source, owner))?;
    let is_whole = (quoted.is_some(), root.is_some(), attached.attached().len())
        == (reply_to.is_some(), thread.is_some(), files.len());
    let (index_key, now_ms) = (keys::copy(id, &origin.id), tx.now_ms());
    let Text { body, mentions, mention_all, data, is_edited } = text;
    let mut extras = Extras {
        reply_to: quoted.map(|it| it.seq),
        thread: root.map(|it| it.seq),
        mentions,
        mention_all,
        data,
        tone,
        files: attached,
        origin: Some(Box::new(origin)),
        ..Extras::default()
    };
    if let Some(root) = quiet_root(&tx.controls(id)?, &extras) {
        extras.alerts = mentions::participants(tx, (sender, id), root, &extras.mentions)?;
        extras.tone = Tone::Silent;
    }
    let edited_at_ms = is_edited.then_some(at_ms);
    let message = Message {
        seq,
        sender: sender.clone(),
        at_ms,
        body,
        content_type,
        client_id: ClientId::new(format_compact!("copy-{seq}")).expect("a short ID"),
        expires_at_ms: if is_recalled {
            Some(0)
        } else {
            ttl_ms.map(|ms| now_ms.saturating_add(ms))
        },
        changed: None,
        more: Some(Box::new(MessageDetails { extras, edited_at_ms, reactions: Vec::new() })),
    };
    tx.load_members(slot)?;
    let mut reader = None;
    if let membership @ Some(_) = tx.membership(sender, id)? {
        let member = tx.load_reader(slot, sender, id, membership)?;
        let is_listed = own_unread::record(tx, (sender, id), member.membership, seq)?;
        reader = (!is_listed).then_some(member);
    } else {
        record_outsider(tx, sender, (id, slot))?;
    }
    let ends_ms = message.expires_at_ms;
    let ending = if message.counts() { ends_ms } else { Some(never_counted(ends_ms)) };
    if ending.is_some() {
        tx.load_endings(id, seq)?;
    }
    if !is_recalled {
        expiry::index(tx, id, &message)?;
    }
    mentions::record(tx, id, &message)?;
    IndexEntries::of(&message).map_or(Ok(()), |entries| entries.set(tx, id, true))?;
    metadata::put_value(tx, index_key, Some(&seq))?;
    tx.write(|to| {
        if let Some(ending) = ending {
            to.set_ending(slot, seq, ending);
        }
        to.send(slot, message);
        if let Some(reader) = reader {
            to.read(reader, seq);
        }
    });
    Ok(is_whole)
}

/// Replaces the text of a message that is shown, if it differs.
pub(super) fn edit(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    old: &Message,
    text: Text,
) -> Result<(), Fault> {
    if text_of(old) == text {
        return Ok(());
    }
    let Text { body, mentions, mention_all, data, is_edited } = text;
    let mut new = Message { body, ..old.clone() };
    let more = new.more.get_or_insert_default();
    (more.extras.mentions, more.extras.mention_all) = (mentions, mention_all);
    (more.extras.data, more.edited_at_ms) = (data, is_edited.then(|| tx.now_ms()));
    revise(tx, id, old, new)
}

/// Stores a new version of a message that is shown, and notifies the members.
pub(super) fn revise(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    old: &Message,
    mut new: Message,
) -> Result<(), Fault> {
    new.changed = tx.logical_time();
    conflicts::record(tx, id, old, &new)?;
    mentions::record(tx, id, &new)?;
    copies::keep(tx, id, [old], Loss::Edited)?;
    let slot = tx.conversation_slot(id)?;
    tx.load_members(slot)?;
    tx.write(|to| to.revise(slot, old, new));
    // The next edit gets a higher version.
    advance_logical_time(tx);
    Ok(())
}
