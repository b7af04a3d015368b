//! The lines that changes leave in a conversation with [`Switch::Notices`].
//!
//! A line is a system message, so it is ordered, paged, retained and exported like any other. It names users only as its sender
//! and its mentions, where a user's deletion finds them. Clients word it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use compact_str::{ToCompactString as _, format_compact};

use super::endings::never_counted;
use super::send::record_outsider;
use super::{Extras, MAX_MENTIONS, Message, MessageDetails, Tone};
use crate::Fault;
use crate::governance::{GovernanceLookup as _, Switch};
use crate::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use crate::model::{ClientId, ConversationId, UserId};
use crate::store::lookup::Lookup as _;
use crate::store::tx::Tx;

/// The content type of a line.
pub const NOTICE_TYPE: &str = "application/vnd.roost.change";
/// The sender of a backend's system messages, unless it names one.
pub const SYSTEM_SENDER: &str = "system";

/// What a line reports.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Notice {
    Added,
    Removed,
    Joined,
    Left,
    Owner,
    Renamed,
    Archived,
    Unarchived,
}

impl Notice {
    fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Removed => "removed",
            Self::Joined => "joined",
            Self::Left => "left",
            Self::Owner => "owner",
            Self::Renamed => "renamed",
            Self::Archived => "archived",
            Self::Unarchived => "unarchived",
        }
    }
}

/// Reports a change of members, except in a large conversation, where such lines would drown out the messages.
pub(crate) fn of_members(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    actor: Option<&UserId>,
    notice: Notice,
    users: &BTreeSet<UserId>,
) -> Result<(), Fault> {
    if users.is_empty() || tx.member_set(id)?.len() > MAX_MEMBERS_TOLD_OF_CHANGES {
        return Ok(());
    }
    write(tx, id, (actor, notice), users, "")
}

/// Reports a change of the conversation itself.
pub(crate) fn of_conversation(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    actor: Option<&UserId>,
    notice: Notice,
    text: &str,
) -> Result<(), Fault> {
    write(tx, id, (actor, notice), &BTreeSet::new(), text)
}

fn write(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    (actor, notice): (Option<&UserId>, Notice),
    users: &BTreeSet<UserId>,
    text: &str,
) -> Result<(), Fault> {
    // A site gets the hub's line.
    if !tx.controls(id)?.is_on(Switch::Notices) || crate::sites::is_site(tx)? {
        return Ok(());
    }
    let sender =
        actor.cloned().unwrap_or_else(|| UserId::new(SYSTEM_SENDER).expect("a short name"));
    let slot = tx.conversation_slot(id)?;
    if tx.membership(&sender, id)?.is_none() {
        record_outsider(tx, &sender, (id, slot))?;
    }
    let mut data = BTreeMap::from([("change".into(), notice.as_str().into())]);
    if users.len() > MAX_MENTIONS {
        data.insert("count".into(), users.len().to_compact_string());
    }
    let mentions = users.iter().take(MAX_MENTIONS).cloned().collect();
    let extras = Extras { mentions, data, tone: Tone::System, ..Extras::default() };
    let seq = tx.hot.active.conversations[slot].record.tail + 1;
    let message = Message {
        seq,
        sender,
        at_ms: tx.now_ms(),
        body: Bytes::copy_from_slice(text.as_bytes()),
        content_type: Some(NOTICE_TYPE.into()),
        client_id: ClientId::new(format_compact!("change-{seq}")).expect("a short ID"),
        expires_at_ms: None,
        changed: None,
        more: Some(Box::new(MessageDetails { extras, ..MessageDetails::default() })),
    };
    tx.load_members(slot)?;
    tx.load_endings(id, seq)?;
    tx.write(|to| {
        to.set_ending(slot, seq, never_counted(None));
        to.send(slot, message);
    });
    Ok(())
}
