//! Peer messages outside the log: device claims, presence, signals and traces.

use std::collections::BTreeMap;

use compact_str::CompactString;
use roost_storage::devices::DeviceKind;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use serde::{Deserialize, Serialize};

use super::read_point::ClaimTime;

/// A device is connected at the calling node since this time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) user: UserId,
    pub(crate) device: DeviceId,
    pub(crate) time: ClaimTime,
}

/// A device that is connected to a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnlineDevice {
    pub device: DeviceId,
    pub kind: DeviceKind,
    /// Since when, in milliseconds since the Unix epoch, by its node's clock.
    pub since_ms: u64,
}

/// All devices of a user that are connected to a node; perhaps none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnlineUser {
    pub user: UserId,
    pub devices: Vec<OnlineDevice>,
}

/// An ephemeral event for a conversation's connected members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveEvent {
    pub conversation: ConversationId,
    pub user: UserId,
    /// The sending device, which is not notified; `None` for a backend.
    pub device: Option<DeviceId>,
    pub content: LiveContent,
}

/// The payload of a [`LiveEvent`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LiveContent {
    Signal {
        /// The only member who gets it.
        to: Option<UserId>,
        /// The application's own name for it.
        kind: CompactString,
        /// The application's own data.
        data: BTreeMap<CompactString, CompactString>,
    },
    /// A text chunk of a streaming message. An empty chunk is a keepalive.
    Piece {
        /// The message.
        seq: u64,
        /// The byte offset in the whole text.
        offset: u64,
        text: String,
    },
}

/// A request about a streaming message's text to the leader, which orders its chunks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TextRequest {
    /// Returns the text.
    Read,
    /// Returns the text, and briefly rejects further chunks because the message is about to end.
    Hold,
    /// Appends a chunk if it continues the text, and returns the text from this offset on.
    Extend { offset: u64, piece: String },
    /// Returns the text of the node that is asked, which need not lead.
    Shown,
}

/// Streamed text that a node is missing before a chunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The message's conversation.
    pub conversation: ConversationId,
    /// The message.
    pub seq: u64,
    /// How many bytes of its text the node has.
    pub offset: u64,
}

/// A request that is traced, and the entry that has its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    /// The W3C Trace Context trace ID.
    pub trace: [u8; 16],
    /// The id of the request's span.
    pub span: [u8; 8],
    /// The entry's index.
    pub index: u64,
}
