//! How long things become when they are encoded, before they are.
//!
//! A page must fit into a frame. So whoever gathers one adds up these bounds and stops in time;
//! the bounds hold for both encodings, and are close for ordinary text.

use std::collections::BTreeMap;

use compact_str::CompactString;

use crate::body::{Body, Status};
use crate::file::Attachment;
use crate::limits::MAX_FRAME_BYTES;
use crate::message::Message;
use crate::model::{ConversationSummary, Member, Relation};
use crate::reply::{OnlineDevice, Reacting};

/// Room for what is around a page's elements: envelope, counters, ids.
pub const PAGE_OVERHEAD_BYTES: usize = 1024;
/// What a page's elements may take together, by their bounds.
pub const MAX_PAGE_BYTES: usize = MAX_FRAME_BYTES - PAGE_OVERHEAD_BYTES;

/// Field names, punctuation and numbers of a message, in JSON.
pub(crate) const MESSAGE_FIELDS: usize = 200;
/// The same of an item, without its message.
pub(crate) const ITEM_FIELDS: usize = 160;
/// The same of a conversation, with its additions, without its last message.
const SUMMARY_FIELDS: usize = 680;
/// The same of a device that is online.
const ONLINE_FIELDS: usize = 80;
/// The same of a member, and of what it reacts with.
const MEMBER_FIELDS: usize = 120;
/// The same of a relation.
const RELATION_FIELDS: usize = 100;

/// A number in a list.
const LONGEST_NUMBER: usize = 21;

/// A text in JSON: quotes, and escapes of up to six bytes.
pub(crate) fn text(text: &str) -> usize {
    let escapes = text.bytes().filter(|byte| *byte < 0x20 || matches!(byte, b'"' | b'\\')).count();
    2 + text.len() + 5 * escapes
}

fn body(body: &Body) -> usize {
    match body.text() {
        Some(body) => text(body),
        None => 2 + body.len().div_ceil(3) * 4,
    }
}

/// A body's bytes in the longest form that any text or bytes have.
pub(crate) const LONGEST_BYTE: usize = 6;

impl Message {
    /// An upper bound of its encoded length, in bytes, by its parts' lengths alone: it is found
    /// without looking at them, and may be far off.
    pub fn encoded_most(&self) -> usize {
        let texts = self.sender.len()
            + self.client_id.len()
            + self.content_type.as_ref().map_or(0, |text| text.len());
        let more = self.more.as_ref().map_or(0, |more| more.encoded_most());
        MESSAGE_FIELDS + LONGEST_BYTE * (texts + self.body.len()) + 16 + more + self.added_bound()
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MESSAGE_FIELDS
            + text(&self.sender)
            + text(&self.client_id)
            + self.content_type.as_deref().map_or(0, text)
            + body(&self.body)
            + self.more.as_ref().map_or(0, |more| more.encoded_bound())
            + self.added_bound()
    }

    fn added_bound(&self) -> usize {
        let status = self.body.status().map_or(0, |_| Status::BOUND);
        status + self.files().iter().map(Attachment::encoded_bound).sum::<usize>()
    }
}

impl ConversationSummary {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        SUMMARY_FIELDS
            + text(&self.id)
            + self.name.as_deref().map_or(0, text)
            + self.last.as_ref().map_or(0, Message::encoded_bound)
            + self.with.as_deref().map_or(0, text)
            + self.picture.as_deref().map_or(0, text)
            + self.data.iter().map(|(name, value)| text(name) + text(value) + 2).sum::<usize>()
            + LONGEST_NUMBER * self.pins.len()
    }
}

impl Relation {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        RELATION_FIELDS
            + text(&self.user)
            + self.text.as_deref().map_or(0, text)
            + self.remark.as_deref().map_or(0, text)
    }
}

impl Reacting {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user) + self.texts.iter().map(|one| text(one) + 1).sum::<usize>()
    }
}

impl Member {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user)
    }
}

/// An upper bound of the length of an answer to `presence`, in bytes.
pub fn presence_bound(online: &BTreeMap<CompactString, Vec<OnlineDevice>>) -> usize {
    let device = |online: &OnlineDevice| ONLINE_FIELDS + text(&online.device);
    let user = |(user, devices): (&CompactString, &Vec<OnlineDevice>)| {
        8 + text(user) + devices.iter().map(device).sum::<usize>()
    };
    online.iter().map(user).sum()
}
