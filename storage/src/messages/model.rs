//! Messages and their command payloads.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::encoding::StoredMessage;
use super::extras::{Extras, MessageDetails, Progress, Replies, Tone};
use crate::command::{Actor, Attempt, Fingerprint, Reach, copied, maybe_copied};
use crate::files::Attachment;
use crate::model::{ClientId, ConversationId, UserId};
use crate::sites::Origin;
use crate::store::dedup::{
    extras_fingerprint, fields_fingerprint, revision_fingerprint, send_fingerprint,
};
use crate::version;

/// A message: stored once, in its conversation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "StoredMessage")]
pub struct Message {
    /// Its sequence in the conversation.
    pub seq: u64,
    pub sender: UserId,
    /// When the leader stamped it, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The body, at most [`MAX_BODY_BYTES`](crate::messages::MAX_BODY_BYTES).
    pub body: Bytes,
    pub content_type: Option<CompactString>,
    /// The sender's idempotency key.
    pub client_id: ClientId,
    /// When it expires, in milliseconds since the Unix epoch; 0 once recalled ([`Message::recalled`]). Since version 5
    /// only the sender's lifetime is stored, and the conversation's is applied on reading.
    pub expires_at_ms: Option<u64>,
    /// The [logical time](Change) of its last edit or recall, if any.
    pub changed: Option<Change>,
    /// Rarely used fields.
    pub more: Option<Box<MessageDetails>>,
}

/// A logical timestamp that orders message changes and departures, identical on all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Change(NonZeroU64);

impl Change {
    /// Earlier than all recorded changes.
    pub(crate) const FIRST: Self = Self(NonZeroU64::MIN);

    /// Its numeric value.
    pub(crate) fn number(self) -> u64 {
        self.0.get()
    }

    /// The logical time after this many accepted requests.
    pub(crate) fn after(accepted: u64) -> Self {
        Self(Self::FIRST.0.saturating_add(accepted))
    }
}

impl Message {
    /// Returns a tombstone: a copy without content that keeps its sequence, sender, time and origin.
    #[must_use]
    pub fn emptied(&self) -> Self {
        let more = self.more.as_ref().and_then(|more| more.emptied());
        Self { body: Bytes::new(), content_type: None, more, ..self.clone() }
    }

    /// Whether it has content that [`Message::emptied`] would remove.
    pub fn has_content(&self) -> bool {
        !self.body.is_empty()
            || self.content_type.is_some()
            || self.more.as_ref().is_some_and(|more| more.emptied().as_ref() != Some(more))
    }

    /// Where it comes from, if it is a copy.
    pub fn origin(&self) -> Option<&Origin> {
        self.more.as_ref()?.extras.origin.as_deref()
    }

    /// Whether another version of it has the same sender, body and files.
    pub(crate) fn has_same_content(&self, other: &Self) -> bool {
        (&self.sender, &self.body, &self.content_type, self.files())
            == (&other.sender, &other.body, &other.content_type, other.files())
    }

    /// The message as it remains after a recall.
    #[must_use]
    pub fn recalled(&self) -> Self {
        Self { expires_at_ms: Some(0), ..self.emptied() }
    }

    /// Whether it was recalled. A lifetime is at least a millisecond, so no other message ends at 0.
    pub fn is_recalled(&self) -> bool {
        self.expires_at_ms == Some(0)
    }

    /// Whether its content has changed since it was sent.
    pub(crate) fn has_changed(&self) -> bool {
        let is_answered =
            |more: &MessageDetails| !more.reactions.is_empty() || more.extras.replies.last > 0;
        self.changed.is_some() || self.more.as_deref().is_some_and(is_answered)
    }

    /// The first message of the thread that it is a reply in.
    pub fn thread(&self) -> Option<u64> {
        self.more.as_ref()?.extras.thread
    }

    /// The replies in the thread that it starts.
    pub fn replies(&self) -> Replies {
        self.more.as_ref().map_or_else(Replies::default, |more| more.extras.replies)
    }

    /// Whether it is or was streaming.
    pub fn progress(&self) -> Progress {
        self.more.as_ref().map_or(Progress::Whole, |more| more.extras.progress)
    }

    /// A number that grows with each edit; 0 before the first.
    pub fn version(&self) -> u64 {
        self.changed.map_or(0, Change::number)
    }

    /// When it last began to stream again, if it is streaming and that was not its send. This tells its runs apart.
    pub fn restarted_at_ms(&self) -> Option<u64> {
        self.more.as_ref().filter(|_| self.progress() == Progress::Streaming)?.edited_at_ms
    }

    /// When its present run of streaming began.
    pub fn streaming_since_ms(&self) -> u64 {
        self.restarted_at_ms().unwrap_or(self.at_ms)
    }

    /// The files that it holds.
    pub fn files(&self) -> &[Attachment] {
        self.more.as_ref().map_or(&[], |more| more.extras.files.attached())
    }

    /// Whether it counts as unread and triggers notifications.
    pub fn counts(&self) -> bool {
        self.more
            .as_ref()
            .is_none_or(|more| matches!(more.extras.tone, Tone::Normal | Tone::Notice))
    }

    /// Whether it may notify anybody.
    pub fn notifies(&self) -> bool {
        self.counts() || self.more.as_ref().is_some_and(|more| !more.extras.alerts.is_empty())
    }

    /// Whether it calls for a member's attention: by a mention, or as a reply in a quiet thread in which the member takes part.
    pub fn calls(&self, user: &UserId) -> bool {
        let Some(more) = self.more.as_ref().filter(|_| self.sender != *user) else { return false };
        let Extras { mentions, mention_all, alerts, .. } = &more.extras;
        alerts.contains(user) || self.counts() && (*mention_all || mentions.contains(user))
    }

    /// Whether it is from the application rather than its sender.
    pub fn is_system(&self) -> bool {
        self.more
            .as_ref()
            .is_some_and(|more| matches!(more.extras.tone, Tone::System | Tone::Notice))
    }

    /// Whether it is still visible at `now_ms`.
    pub fn is_shown(&self, now_ms: u64) -> bool {
        self.expires_at_ms.is_none_or(|expires_at_ms| now_ms < expires_at_ms)
    }
}

/// A send's destination.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// A conversation that exists.
    Conversation(ConversationId),
    /// The direct conversation with a user, made if there is none.
    User(UserId),
    /// A conversation that exists, of which the sender need not be a member: a backend's. Since version 10.
    Announcement(ConversationId),
}

/// How a message changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revision {
    /// Replaces the body.
    Edit {
        /// The new body.
        #[serde(deserialize_with = "copied")]
        body: Bytes,
    },
    /// Removes the body, and keeps the message's position.
    Recall,
    /// A backend recalls it in a member's name, whether or not that member could. Since version 7.
    TakeDown,
}

impl Revision {
    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Edit { .. } | Self::Recall => version::INITIAL,
            Self::TakeDown => version::PERMISSIONS,
        }
    }

    /// The new body, if it is an edit.
    pub(crate) fn body(&self) -> Option<&[u8]> {
        match self {
            Self::Edit { body } => Some(body),
            Self::Recall | Self::TakeDown => None,
        }
    }
}

/// The payload of a `Command::Post`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "nearly all are messages")]
pub enum PostRequest {
    /// A message.
    Message {
        target: Target,
        #[serde(deserialize_with = "copied")]
        body: Bytes,
        content_type: Option<CompactString>,
        /// Its lifetime in milliseconds.
        ttl_ms: Option<u64>,
        /// Its optional fields.
        extras: Extras,
    },
    /// Another body for a message.
    Edit {
        conversation: ConversationId,
        seq: u64,
        #[serde(deserialize_with = "copied")]
        body: Bytes,
    },
}

impl PostRequest {
    /// Distinguishes it from another request with the same client ID.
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

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Message { target, extras, .. } => target.version().max(extras.version()),
            Self::Edit { .. } => version::METADATA,
        }
    }

    pub(crate) fn reach(&self) -> Reach<'_> {
        match self {
            Self::Message { target, .. } => target.reach(),
            Self::Edit { conversation, .. } => Reach::Members(conversation),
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

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::User(_) | Self::Conversation(_) => version::INITIAL,
            Self::Announcement(_) => version::THREADS,
        }
    }

    pub(crate) fn reach(&self) -> Reach<'_> {
        match self {
            Self::User(_) => Reach::Users(2),
            Self::Conversation(id) | Self::Announcement(id) => Reach::Members(id),
        }
    }
}

/// An edit of a message. Unset fields are unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amendment {
    /// The message's sender; or a backend or the leader, which change any message.
    pub actor: Actor,
    pub conversation: ConversationId,
    pub seq: u64,
    /// The actor's idempotency key.
    pub client_id: ClientId,
    pub attempt: Attempt,
    /// The original request's fingerprint, if it was rewritten.
    pub asked: Option<Fingerprint>,
    /// Its new body, which finishes a message that is streaming or was interrupted.
    #[serde(deserialize_with = "maybe_copied")]
    pub body: Option<Bytes>,
    /// Its new data, all of it.
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Whether it is marked as interrupted. It must be streaming then.
    pub interrupts: bool,
}

impl Amendment {
    /// The user whose client ID namespace it uses. Requests without a user share that of the feed's owner.
    pub fn requester(&self) -> UserId {
        match &self.actor {
            Actor::User(user) => user.clone(),
            Actor::Admin => UserId::feed(),
        }
    }

    /// Distinguishes it from another request with the same client ID.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let Self { conversation, seq, body, data, interrupts, .. } = self;
        let own = || fields_fingerprint(b"amend", &(conversation, seq, body, data, interrupts));
        self.asked.unwrap_or_else(own)
    }
}
