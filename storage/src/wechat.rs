//! Linked devices, which represent an account on another service, such as a follower of a WeChat official account.

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::command::{Attempt, Effect, Rejection, Reply, copied};
use crate::devices::DeviceKind;
use crate::files::{FileId, FileRef, Files, holders};
use crate::messages::revise::require_visible_message;
use crate::messages::send::{Content, send};
use crate::messages::{Change, Extras, Message, Target};
use crate::model::{ClientId, ConversationId, DeviceId, UserId};
use crate::store::apply::check_size;
use crate::store::keys::{Parts, last_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::users::delete::check_not_deleted;
use crate::{Fault, devices};

/// Longest state of a linked device.
pub const MAX_LINK_BYTES: usize = 1024;

/// A linked device's owner. The device ID is unique in the cluster, whichever user has it.
///
/// A link is removed with its device. If its user is deleted, it becomes the [default](Link::default): unowned and
/// empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The user whose queue the device reads.
    pub user: Option<UserId>,
    /// The bridge's state, at most [`MAX_LINK_BYTES`].
    #[serde(deserialize_with = "copied")]
    pub state: Bytes,
}

/// An atomic compare-and-swap of a link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Linking {
    /// The device. It is registered for the new link's user, and removed from another user that had it.
    pub device: DeviceId,
    /// The link that was read.
    pub expected: Option<Link>,
    /// The link from now on.
    pub link: Option<Link>,
    /// The device's minimum cursor from now on, capped at the queue's tail.
    pub cursor: u64,
    /// A message to send first. If it is a duplicate, nothing changes.
    pub message: Option<Relayed>,
}

/// A direct message that came from the other service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relayed {
    /// The user on whose behalf it is sent.
    pub sender: UserId,
    pub recipient: UserId,
    /// Its idempotency key, which alone identifies a duplicate.
    pub client_id: ClientId,
    pub attempt: Attempt,
    #[serde(deserialize_with = "copied")]
    pub body: Bytes,
    pub content_type: Option<CompactString>,
    /// Its files and notification mode.
    pub extras: Extras,
}

/// Reads links, for handlers and queries.
fn link_of(store: &impl Metadata, device: &DeviceId) -> Result<Option<Link>, Fault> {
    store.decoded("a link", &keys::link(device))
}

pub(crate) fn link(tx: &mut Tx<'_>, linking: Linking) -> Result<Reply, Refusal> {
    let Linking { device, expected, link, cursor, message } = linking;
    check_size("bytes of a link", link.as_ref().map_or(0, |it| it.state.len()), MAX_LINK_BYTES)?;
    if link_of(tx, &device)? != expected {
        return Err(Rejection::Changed.into());
    }
    let owner = link.as_ref().and_then(|link| link.user.as_ref());
    check_not_deleted(tx, owner)?;
    let reply = message.map_or(Ok(Reply::Done), |message| relay(tx, message))?;
    if matches!(reply, Reply::Sent { duplicate: true, .. }) {
        return Ok(reply);
    }
    // Nothing below can be rejected: the old owner has the device, and the new owner is not deleted.
    if let Some(former) = expected.and_then(|link| link.user).filter(|it| Some(it) != owner) {
        devices::remove(tx, &former, &device)?;
    }
    if let Some(owner) = owner {
        devices::register(tx, owner, &device, DeviceKind::OfficialAccount)?;
        let tail = tx.user(owner)?.map_or(0, |record| record.tail);
        devices::acknowledge(tx, owner, &device, cursor.min(tail))?;
    }
    put(tx, &device, link.as_ref())?;
    Ok(reply)
}

fn relay(tx: &mut Tx<'_>, message: Relayed) -> Result<Reply, Refusal> {
    let Relayed { sender, recipient, client_id, attempt, body, content_type, extras } = message;
    // Each attempt uploads the file under a new ID, so the content cannot identify a duplicate.
    let original_fingerprint = Some([0; 16]);
    let content =
        Content { body, content_type, extras, original_fingerprint, ..Content::default() };
    send(tx, &sender, Target::User(recipient), &client_id, attempt, content)
}

pub(crate) fn link_with_media(
    tx: &mut Tx<'_>,
    linking: Linking,
    source: &str,
) -> Result<Reply, Refusal> {
    check_size("bytes of a source", source.len(), MAX_LINK_BYTES)?;
    let reply = link(tx, linking)?;
    if let Reply::Sent { conversation, seq, duplicate: false, .. } = &reply {
        metadata::put_value(tx, keys::awaited(conversation, *seq), Some(&source))?;
    }
    Ok(reply)
}

/// Attaches a late file to its message, or gives up if `file` is `None`. The file must be the sender's, and the message
/// still visible. Nothing else removes the pending-media record.
pub(crate) fn attach_media(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    seq: u64,
    file: Option<FileId>,
) -> Result<Reply, Refusal> {
    let key = keys::awaited(conversation, seq);
    tx.metadata_at(&key)?.ok_or(Rejection::Changed)?;
    if let Some(id) = file {
        let old = require_visible_message(
            tx,
            conversation,
            &tx.require_conversation(conversation)?,
            seq,
        )?;
        if !old.files().is_empty() {
            return Err(Rejection::Changed.into());
        }
        let files = holders::resolve_attachments(
            tx,
            &old.sender,
            &Files::Asked(vec![FileRef { id, from: None }]),
        )?;
        // The file is part of what was sent, so this change comes before every departure.
        let mut new = Message { changed: old.changed.or(Some(Change::FIRST)), ..old.clone() };
        holders::hold_all(tx, conversation, seq, &files)?;
        new.more.get_or_insert_default().extras.files = files;
        let slot = tx.conversation_slot(conversation)?;
        tx.load_members(slot)?;
        tx.write(|to| to.revise(slot, &old, new));
    }
    metadata::put(tx, key, None)?;
    Ok(Reply::Done)
}

/// The first message of a conversation after this one that waits for its file.
pub(crate) fn next_awaiting(
    store: &impl Lookup,
    id: &ConversationId,
    after: u64,
) -> Result<Option<u64>, Fault> {
    let mut found = store.metadata_after(keys::awaited_in(id), &keys::awaited(id, after), 1)?;
    found.pop().map(|(key, _)| last_number(&key)).transpose()
}

/// Whether a user's device is linked.
pub(crate) fn is_linked(tx: &Tx<'_>, user: &UserId, device: &DeviceId) -> Result<bool, Fault> {
    Ok(link_of(tx, device)?.is_some_and(|link| link.user.as_ref() == Some(user)))
}

pub(crate) fn put(tx: &mut Tx<'_>, device: &DeviceId, link: Option<&Link>) -> Result<(), Fault> {
    metadata::put_value(tx, keys::link(device), link)?;
    tx.write(|to| to.emit(Effect::Linked { device: device.clone() }));
    Ok(())
}

impl View<'_> {
    /// A page of messages above `after` that wait for their files, each with its source.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn awaited_media(
        &self,
        after: Option<&(ConversationId, u64)>,
        limit: usize,
    ) -> Result<Vec<(ConversationId, u64, String)>, Fault> {
        let after = after.map(|(id, seq)| keys::awaited(id, *seq)).unwrap_or_default();
        let awaited = |(key, value): (Vec<u8>, Bytes)| {
            Ok((
                Parts::of_metadata(&key)?.id()?,
                last_number(&key)?,
                metadata::read("a source", &value)?,
            ))
        };
        self.metadata_after(keys::all_awaited(), &after, limit)?.into_iter().map(awaited).collect()
    }

    /// A device's link.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn link(&self, device: &DeviceId) -> Result<Option<Link>, Fault> {
        link_of(self, device)
    }

    /// A page of links of devices whose IDs begin with `prefix`, above `after`, in the order of those IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn links(
        &self,
        prefix: &str,
        after: Option<&DeviceId>,
        limit: usize,
    ) -> Result<Vec<(DeviceId, Link)>, Fault> {
        let after = after.map(keys::link).unwrap_or_default();
        let entries = self.metadata_after(keys::links_from(prefix), &after, limit)?;
        let link = |value| {
            metadata::with_trailing_id(value)
                .and_then(|(id, value)| Ok((id, metadata::read("a link", &value)?)))
        };
        entries.into_iter().map(link).collect()
    }
}

mod keys {

    use crate::catalogue::Kind;
    use crate::model::{ConversationId, DeviceId};
    use crate::store::keys::{all_of, key_for, with_number};

    /// Records that a message waits for its file.
    pub(super) fn awaited(id: &ConversationId, seq: u64) -> Vec<u8> {
        with_number(awaited_in(id), seq)
    }

    pub(super) fn awaited_in(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::AwaitedMedia, id.as_str(), "")
    }

    pub(super) fn all_awaited() -> Vec<u8> {
        all_of(Kind::AwaitedMedia)
    }

    /// A device's link.
    pub(super) fn link(device: &DeviceId) -> Vec<u8> {
        links_from(device.as_str())
    }

    /// The prefix of the links of all devices whose IDs start with `prefix`.
    pub(super) fn links_from(prefix: &str) -> Vec<u8> {
        key_for(Kind::Link, "", prefix)
    }
}
