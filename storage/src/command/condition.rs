//! Compare-and-set: a command that takes effect only if the state that its proposer read is unchanged.

use std::cell::Cell;
use std::thread::LocalKey;

use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::Command;
use super::parts::maybe_copied;
use crate::model::{ConversationId, DeviceId, UserId, WebhookId};
use crate::store::MetadataKey;
use crate::version;
use crate::webhooks::{FeedLimits, WebhookSettings};

/// The precondition of a [`Command::If`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// No [setting](MetadataKey::Setting) has changed since this [version](crate::store::Store::settings_version). Before
    /// state machine version 21, also nobody was signed out or suspended, and no name was reused.
    Settings(u64),
    /// A metadata record has exactly this value.
    Metadata {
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
    Feed(Option<FeedLimits>),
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
            Self::Settings(..) | Self::Metadata { .. } | Self::Webhook { .. } | Self::Feed(..) => {
                version::CONDITIONS
            }
            Self::Grounds { grounds, .. } => {
                let versions = grounds.iter().map(|ground| match ground {
                    Ground::Unchanged { .. } => version::OWN_REVOCATIONS,
                    Ground::Registered(..) => version::CHECKED_REMOVALS,
                    _ => version::PERMISSIONS,
                });
                versions.max().unwrap_or(version::PERMISSIONS)
            }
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
    /// The settings have this version, and the user this many [revocations](crate::store::View::revocations). Since version 21.
    Unchanged { settings: u64, revocations: u64 },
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
        thread_local!(static DEPTH: Cell<u8> = const { Cell::new(0) });
        nested(from, &DEPTH, 2, "a command with more than two conditions").map(Self)
    }
}

/// The command inside a [`Command::ByBackend`]. It cannot contain another, so decoding cannot recurse without a bound.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Privileged(Box<Command>);

impl Privileged {
    /// Unwraps the command.
    pub fn into_command(self) -> Command {
        *self.0
    }
}

impl AsRef<Command> for Privileged {
    fn as_ref(&self) -> &Command {
        &self.0
    }
}

impl<'de> Deserialize<'de> for Privileged {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        thread_local!(static DEPTH: Cell<u8> = const { Cell::new(0) });
        nested(from, &DEPTH, 1, "a backend's command inside another").map(Self)
    }
}

/// Decodes an inner command. Serde passes no state down, and a check afterwards would come too late for the stack.
fn nested<'de, D: Deserializer<'de>>(
    from: D,
    counter: &'static LocalKey<Cell<u8>>,
    max_depth: u8,
    error: &str,
) -> Result<Box<Command>, D::Error> {
    let depth = counter.get();
    if depth == max_depth {
        return Err(D::Error::custom(error));
    }
    counter.set(depth + 1);
    let command = Box::deserialize(from);
    counter.set(depth);
    command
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
    pub fn only_if_both(self, first: Condition, second: Condition) -> Self {
        Self::If { condition: first, then: Guarded(Box::new(self.only_if(second))) }
    }

    /// Marks a command that a backend issues in a user's name. One for which that makes no difference is unchanged.
    #[must_use]
    pub fn by_backend(self) -> Self {
        match self {
            Self::Send { .. }
            | Self::CreateConversation { .. }
            | Self::Post { .. }
            | Self::PostKeepingUnread { .. }
            | Self::React { .. }
            | Self::Leave { .. }
            | Self::SetPreferences { .. } => Self::ByBackend(Privileged(Box::new(self))),
            other => other,
        }
    }

    /// This command without its conditions, and without a backend's mark.
    pub fn unguarded(&self) -> &Self {
        match self {
            Self::If { then, .. } => then.as_ref().unguarded(),
            Self::ByBackend(inner) => inner.as_ref().unguarded(),
            command => command,
        }
    }
}
