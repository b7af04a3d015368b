//! The messages of the link: a byte with the [`VERSION`], and then the store's encoding of the message, deflated.

use std::io::{Read as _, Write as _};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use roost_storage::codec;
use roost_storage::files::FileId;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::sites::{
    Gap, Holding, Item, MessageId, Moment, Outcome, Position, Request, Want,
};
use roost_storage::store::Mark;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The version of the format.
pub const VERSION: u8 = 1;
/// The longest call, also after inflation. A page ends with the request that fills it.
pub const MAX_CALL_BYTES: usize = 512 * 1024;
/// The longest answer, also after inflation.
pub const MAX_ANSWER_BYTES: usize = 8 * 1024 * 1024;

/// From a site to its hub.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub mode: Mode,
    /// The position that the requests continue.
    pub after: Position,
    pub requests: Vec<Request>,
    /// All unconfirmed requests, and the age of the oldest in milliseconds.
    pub backlog: (u64, u64),
    /// The site's clock, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// These four are as in the site's [`Link`](roost_storage::sites::Link).
    pub history: Option<Mark>,
    pub cursor: Option<u64>,
    pub roster: u64,
    pub erasures: Option<u64>,
    /// The moment of the last answer, if the site has applied all of it and has nothing to send.
    pub settled: Option<Moment>,
    /// With any of these other than read positions, the answer does not continue the feed.
    pub asks: Vec<Ask>,
    /// What the last answer has named as `awaited`. A call stops waiting once that is outdated.
    pub awaited: Option<FileOffset>,
    /// Its next bytes.
    pub upload: Option<Chunk>,
    pub download: Option<Download>,
    /// What the site has heard of the hub's gap, with the messages that it had left before this call.
    pub gap: Option<Gap>,
}

/// A file, and how many of its bytes the receiver has.
pub type FileOffset = (FileId, u64);

/// The next bytes of a file, or why there are none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Chunk {
    Bytes(Bytes),
    /// They are still on their way from another site.
    Later,
    Never,
}

/// Asks for the next bytes of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Download {
    pub at: FileOffset,
    pub max_bytes: u32,
    pub shown_by: ShownBy,
}

/// Where the site's people see a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShownBy {
    Message(ConversationId, MessageId),
    Conversation(ConversationId),
    Profile(UserId),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    #[default]
    Exchange,
    /// The site has nothing to say, so the hub answers once it has news.
    Wait,
    /// Only suspensions and deletions come down, since a restored hub is still getting the outbox, or the site's disk is full.
    Replay,
    /// Likewise, since the site's requests do not continue the hub's.
    Stopped,
}

/// A want, with what the hub needs to know for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    pub want: Want,
    /// For a fill.
    pub holding: Option<Holding>,
    /// For a message.
    pub id: Option<MessageId>,
    /// For a read position: the hub's messages that it covers, which are those after the first up to the second.
    pub covered: Option<(u64, u64)>,
}

/// From a hub to a site. It travels as a `Result`, whose error is a [`Trouble`](roost_storage::sites::Trouble).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The requests that the hub has decided. The items are at least as new.
    pub position: Position,
    /// The next outcomes after the call's position, by number.
    pub outcomes: Vec<(u64, Outcome)>,
    pub items: Vec<Item>,
    /// Set if the site has all that happened before it, once it has applied the items.
    pub moment: Option<Moment>,
    /// The smallest file whose bytes the site has yet to send.
    pub awaited: Option<FileOffset>,
    /// For the call's download, unless text is still waiting.
    pub download: Option<Chunk>,
    pub gap: Option<Gap>,
    /// Whether the hub has decided all requests of the call that continue its position.
    pub has_taken_all: bool,
}

impl Answer {
    /// Whether it has more than the feed's progress over events of no concern.
    pub fn has_news(&self) -> bool {
        self.items.iter().any(|item| !matches!(item, Item::Cursor(_) | Item::History(_)))
    }
}

/// The bytes of a message.
pub fn encode(message: &impl Serialize) -> Vec<u8> {
    let mut deflater = DeflateEncoder::new(vec![VERSION], Compression::default());
    deflater.write_all(&codec::encode(message)).expect("a vector takes any write");
    deflater.finish().expect("a vector takes any write")
}

/// `None` for another version, and for anything that this one does not have. Nothing is ever skipped.
pub fn decode<T: DeserializeOwned>(bytes: &[u8], max_bytes: usize) -> Option<T> {
    let deflated = bytes.strip_prefix(&[VERSION])?;
    let mut plain = Vec::new();
    DeflateDecoder::new(deflated).take(max_bytes as u64 + 1).read_to_end(&mut plain).ok()?;
    codec::decode("a message of a site's link", &plain, max_bytes).ok()
}
