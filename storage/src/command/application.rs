//! The larger commands of the tenth rules.

use std::collections::BTreeMap;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::parts::maybe_copied;
use super::{Actor, Attempt, Fingerprint};
use crate::model::{ClientId, ConversationId, ConversationKind, Retention, Terms, UserId};
use crate::store::fields_fingerprint;

/// A group or channel to create, with what [`Command::CreateConversation`](super::Command::CreateConversation) has no place
/// for. The fields that both have mean the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creation {
    /// Who owns it.
    pub owner: UserId,
    /// A group or a channel.
    pub kind: ConversationKind,
    /// The other members.
    pub members: Vec<UserId>,
    /// Its display name.
    pub name: Option<String>,
    /// How long it keeps messages.
    pub retention: Retention,
    /// The owner's own name for this request.
    pub client_id: ClientId,
    /// The attempt.
    pub attempt: Attempt,
    /// Whether a back end asks, which may use any file as the picture.
    pub by_back_end: bool,
    /// The rest.
    pub details: Details,
}

/// What a conversation has from its start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// The application's own name for it. If a conversation has this key, that one is the result, and nothing changes.
    pub key: Option<CompactString>,
    /// Where its picture is.
    pub picture: Option<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// What it lets its members do.
    pub terms: Terms,
}

/// An edit of a message. What is not named stays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amendment {
    /// The message's sender; or a back end or the leader, which change any message.
    pub actor: Actor,
    /// Where.
    pub conversation: ConversationId,
    /// The message's sequence.
    pub seq: u64,
    /// The actor's own name for this change.
    pub client_id: ClientId,
    /// The attempt.
    pub attempt: Attempt,
    /// The fingerprint of what was asked for, where that was changed on its way here.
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
    /// Whose client IDs it is among. All that is done in no user's name shares those of the feed's owner.
    pub fn requester(&self) -> UserId {
        match &self.actor {
            Actor::User(user) => user.clone(),
            Actor::Admin => UserId::feed(),
        }
    }

    /// What tells it from another request of the same name.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let Self { conversation, seq, body, data, interrupts, .. } = self;
        let own = || fields_fingerprint(b"amend", &(conversation, seq, body, data, interrupts));
        self.asked.unwrap_or_else(own)
    }
}
