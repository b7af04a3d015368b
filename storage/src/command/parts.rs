//! What commands are made of.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use compact_str::CompactString;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize};

use crate::model::{ConversationId, Extras, Terms, UserId};
use crate::store::{extras_fingerprint, revision_fingerprint, send_fingerprint};

/// Who asks for a change of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// A user, with a user's rights.
    User(UserId),
    /// The application's back end, which may do all.
    Admin,
}

impl Actor {
    /// The user who acts; `None` for a back end.
    pub fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(user) => Some(user),
            Self::Admin => None,
        }
    }
}

/// Takes bytes over by one copy. They must not share what they are read from: a message in memory would
/// keep the whole entry there that it came with.
pub(crate) fn copied<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
    struct Copied;

    impl Visitor<'_> for Copied {
        type Value = Bytes;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("bytes")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
            Ok(Bytes::copy_from_slice(bytes))
        }

        fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
            Ok(bytes.into())
        }
    }

    from.deserialize_bytes(Copied)
}

pub(super) fn maybe_copied<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Bytes>, D::Error> {
    #[derive(Deserialize)]
    struct Held(#[serde(deserialize_with = "copied")] Bytes);

    Ok(Option::deserialize(from)?.map(|Held(bytes)| bytes))
}

/// What tells one request from another of the same name: the first half of a SHA-256.
pub type Fingerprint = [u8; 16];

/// Names one attempt of a command, so that a node's own retry is told from a client's.
///
/// The node that takes a request draws it at random; its retries keep it. A reply out of the dedup
/// window is marked as a duplicate only when the attempt differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attempt(pub u64);

/// Where a send goes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// A conversation that exists.
    Conversation(ConversationId),
    /// The direct conversation with a user, made if there is none.
    User(UserId),
    /// A conversation that exists, of which the sender need not be a member: a back end's. Since the tenth rules.
    Announcement(ConversationId),
}

/// How a message changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revision {
    /// It has another body.
    Edit {
        /// The new body.
        #[serde(deserialize_with = "copied")]
        body: Bytes,
    },
    /// It is taken back: its body goes, its place stays.
    Recall,
    /// A back end recalls it in a member's name, whether or not that member could. Since the seventh rules.
    TakeDown,
}

/// What a conversation is to show of itself. An empty text takes away what was there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// Its display name.
    pub name: Option<CompactString>,
    /// Where its picture is.
    pub picture: Option<CompactString>,
    /// The application's own data, all of it.
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// What it lets its members do; only who runs it changes that.
    pub terms: Terms,
}

/// What one user wants to be to another. What is not named stays; an empty text takes away what was there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relating {
    /// To be a contact: asks, or says yes to who asked. Not to be one: takes that back, says no, or ends it.
    pub contact: Option<bool>,
    /// What is said with the question.
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    pub remark: Option<CompactString>,
    /// To take nothing from the other.
    pub blocks: Option<bool>,
}

/// What a member, or somebody else, may no longer do in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restraint {
    /// To write, until then, in milliseconds since the Unix epoch; a time that has passed ends it.
    Muted {
        /// Until when.
        until_ms: u64,
    },
    /// To be there.
    Banned {
        /// Whether it is so from now on, or no longer.
        on: bool,
    },
}

/// How a member wants a conversation from now on. What is not named stays.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanting {
    /// To be notified of messages.
    pub notifications: Option<bool>,
    /// At the top of the list.
    pub pinned: Option<bool>,
    /// Out of the list until the next message.
    pub hidden: Option<bool>,
    /// Marked as unread.
    pub unread: Option<bool>,
    /// Without what was said up to this message, for this member alone; it never comes back.
    pub cleared_to: Option<u64>,
}

/// What a `Command::Post` does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wanted {
    /// A message.
    Message {
        /// Where it goes.
        target: Target,
        /// The body.
        #[serde(deserialize_with = "copied")]
        body: Bytes,
        /// The body's media type.
        content_type: Option<CompactString>,
        /// How long it is shown, in milliseconds.
        ttl_ms: Option<u64>,
        /// What else the sender says of it.
        extras: Extras,
    },
    /// Another body for a message.
    Edit {
        /// Its conversation.
        conversation: ConversationId,
        /// Its sequence.
        seq: u64,
        /// The body.
        #[serde(deserialize_with = "copied")]
        body: Bytes,
    },
}

impl Wanted {
    /// What tells it from another request of the same name.
    pub(crate) fn fingerprint(&self, user: &UserId) -> Fingerprint {
        match self {
            Self::Message { target, body, content_type, ttl_ms, extras } => {
                let conversation = target.conversation(user);
                let plain = send_fingerprint(&conversation, body, content_type.as_deref(), *ttl_ms);
                if *extras == Extras::default() { plain } else { extras_fingerprint(plain, extras) }
            }
            Self::Edit { conversation, seq, body } => {
                revision_fingerprint(conversation, *seq, Some(body))
            }
        }
    }
}

impl Target {
    /// The conversation that it leads this sender to.
    pub fn conversation(&self, sender: &UserId) -> ConversationId {
        match self {
            Self::Conversation(conversation) | Self::Announcement(conversation) => {
                conversation.clone()
            }
            Self::User(peer) => ConversationId::direct(sender, peer),
        }
    }
}
