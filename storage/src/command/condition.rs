//! Compare-and-set: a command that takes effect only if the state that its proposer read is unchanged.

use std::cell::Cell;

use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::Command;
use super::parts::maybe_copied;
use crate::model::{ConversationId, DeviceId, UserId, WebhookId};
use crate::store::MetadataKey;
use crate::version;
use crate::webhooks::{FeedKept, WebhookSettings};

/// The precondition of a [`Command::If`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// No [setting](MetadataKey::Setting) has changed, nobody was signed out or suspended, and no name was reused, since this
    /// [version](crate::store::Store::settings_version).
    Settings(u64),
    /// A metadata record has exactly this value.
    Note {
        /// The record's key.
        about: MetadataKey,
        /// Its value; `None` if there is no such record.
        #[serde(deserialize_with = "maybe_copied")]
        value: Option<Bytes>,
    },
    /// A webhook has exactly these settings, wherever its cursor is.
    Webhook {
        /// Its name.
        id: WebhookId,
        /// Its settings; `None` if there is no such webhook.
        settings: Option<Box<WebhookSettings>>,
    },
    /// The feed has exactly these bounds; `None` if there is no feed.
    Feed(Option<FeedKept>),
    /// The facts on which a policy allowed a user's command still hold. Since version 7.
    Grounds {
        /// The user who issued the command.
        user: UserId,
        /// At most [`MAX_MEMBERS_PER_COMMAND`](crate::members::MAX_MEMBERS_PER_COMMAND).
        grounds: Vec<Ground>,
    },
}

impl Condition {
    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Settings(..) | Self::Note { .. } | Self::Webhook { .. } | Self::Feed(..) => {
                version::CONDITIONS
            }
            Self::Grounds { grounds, .. }
                if grounds.iter().any(|it| matches!(it, Ground::Registered(..))) =>
            {
                version::CHECKED_REMOVALS
            }
            Self::Grounds { .. } => version::PERMISSIONS,
        }
    }
}

/// A fact on which a policy allowed a user's command. The proposer finds it, so `apply` only has to recheck it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ground {
    /// This other user is a contact.
    Contact(UserId),
    /// This other user and the user are both members of this conversation.
    Shared(UserId, ConversationId),
    /// The user may send messages to this conversation.
    Writer(ConversationId),
    /// The user's name was not reused after a deletion at or after this time, when the user's token was issued.
    IssuedAt(u64),
    /// This device of the user was first registered at this time. Since version 19.
    Registered(DeviceId, u64),
}

/// The command inside a [`Command::If`]. At most two are nested, so decoding cannot recurse without a bound.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Guarded(Box<Command>);

impl Guarded {
    /// Unwraps the command.
    pub fn into_command(self) -> Command {
        *self.0
    }

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match &*self.0 {
            nested @ Command::If { .. } => {
                nested.required_version().max(version::SECOND_CONDITIONS)
            }
            command => command.required_version(),
        }
    }
}

impl AsRef<Command> for Guarded {
    fn as_ref(&self) -> &Command {
        &self.0
    }
}

impl<'de> Deserialize<'de> for Guarded {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // Serde passes no state down, and a check afterwards would come too late for the stack.
        thread_local!(static DEPTH: Cell<u8> = const { Cell::new(0) });
        let depth = DEPTH.get();
        if depth == 2 {
            return Err(D::Error::custom("a command with more than two conditions"));
        }
        DEPTH.set(depth + 1);
        let command = Box::deserialize(from);
        DEPTH.set(depth);
        command.map(Self)
    }
}

impl Command {
    /// Makes this command conditional: it is rejected with [`Rejection::Changed`](crate::command::Rejection::Changed)
    /// unless the condition holds when it is applied. The condition replaces any earlier ones.
    pub fn only_if(mut self, condition: Condition) -> Self {
        while let Self::If { then, .. } = self {
            self = then.into_command();
        }
        Self::If { condition, then: Guarded(Box::new(self)) }
    }

    /// Like [`Self::only_if`], with a second condition. If only that one fails, the rejection is `Forbidden`, so that
    /// the proposer can tell.
    #[doc(hidden)]
    pub fn only_if_both(self, first: Condition, second: Condition) -> Self {
        Self::If { condition: first, then: Guarded(Box::new(self.only_if(second))) }
    }

    /// This command without its conditions.
    pub fn unguarded(&self) -> &Self {
        match self {
            Self::If { then, .. } => then.as_ref().unguarded(),
            command => command,
        }
    }
}
