//! ID types for users, devices, conversations and so on: short strings that are cheap to clone.

use std::fmt;

use compact_str::CompactString;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use sha2::{Digest as _, Sha256};
use smol_str::SmolStr;

use super::ShardId;
use crate::conversations::ConversationKind;
use crate::limits::MAX_ID_BYTES;

/// An id that is empty or longer than [`MAX_ID_BYTES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an id has 1 to {MAX_ID_BYTES} bytes")]
pub struct InvalidId;

fn check_id(text: &str) -> Result<(), InvalidId> {
    if text.is_empty() || text.len() > MAX_ID_BYTES { Err(InvalidId) } else { Ok(()) }
}

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(transparent)]
        pub struct $name(SmolStr);

        impl $name {
            /// Takes a string of 1 to [`MAX_ID_BYTES`] bytes.
            ///
            /// # Errors
            /// [`InvalidId`] for any other length.
            pub fn new(text: impl AsRef<str>) -> Result<Self, InvalidId> {
                let text = text.as_ref();
                check_id(text)?;
                Ok(Self(SmolStr::new(text)))
            }

            /// The id's text.
            #[inline]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<CompactString> for $name {
            type Error = InvalidId;
            fn try_from(text: CompactString) -> Result<Self, InvalidId> {
                Self::new(text)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = SmolStr::deserialize(from)?;
                check_id(&text).map_err(D::Error::custom)?;
                Ok(Self(text))
            }
        }

        impl From<$name> for CompactString {
            fn from(id: $name) -> Self {
                id.as_str().into()
            }
        }

        impl std::str::FromStr for $name {
            type Err = InvalidId;
            fn from_str(text: &str) -> Result<Self, InvalidId> {
                Self::new(text)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.0.as_str())
            }
        }
    };
}

id!(
    /// A user account of the application, created implicitly on first use.
    UserId
);

id!(
    /// A user's device, unique among that user's devices.
    DeviceId
);

id!(
    /// A conversation: derived for a pair's direct one, assigned by the store for the others.
    ConversationId
);

id!(
    /// An administrator's name for a webhook.
    WebhookId
);

id!(
    /// The name of a setting that all nodes of a cluster share.
    SettingId
);

id!(
    /// An administrator's name for a site.
    SiteId
);

id!(
    /// A sender's idempotency key for one send, used by the dedup window.
    ClientId
);

impl UserId {
    /// The pseudo-user that owns the event feed. External callers must never use this ID.
    pub fn feed() -> Self {
        Self(SmolStr::new_static("\0feed"))
    }

    /// The placeholder for the `n`th deleted user.
    pub(crate) fn successor(n: u64) -> Self {
        Self(SmolStr::new(format!("deleted-{n:x}")))
    }

    /// Whether it has the form of a [successor](UserId::successor).
    pub(crate) fn may_be_successor(&self) -> bool {
        self.0.starts_with("deleted-")
    }

    /// Whether this is [`UserId::feed`].
    pub fn is_feed(&self) -> bool {
        self.0 == "\0feed"
    }
}

impl SiteId {
    /// The name of the hub, which no site has.
    pub fn hub() -> Self {
        Self(SmolStr::new_static("hub"))
    }
}

impl DeviceId {
    /// The device of command-line calls that do not read the queue.
    pub const CALLER: &str = "cli-send";
    /// The device of command-line calls that read the queue and never acknowledge.
    pub const VIEWER: &str = "cli-view";

    /// Whether it is one of these two. No message waits for such a device, unless it has acknowledged something.
    pub fn is_passive(&self) -> bool {
        [Self::CALLER, Self::VIEWER].contains(&self.as_str())
    }
}

impl ConversationId {
    /// The direct conversation of two users, the same for either order.
    pub fn direct(a: &UserId, b: &UserId) -> Self {
        let (low, high) = if a <= b { (a, b) } else { (b, a) };
        let mut hash = Sha256::new();
        // The length separates ("ab", "c") from ("a", "bc").
        hash.update([low.as_str().len() as u8]);
        hash.update(low.as_str());
        hash.update(high.as_str());
        Self::hashed(hash)
    }

    /// The direct conversation that follows this one after a deletion. Each of the two comes with the successor of its
    /// name's last owner, if it had one; their order does not matter.
    #[must_use]
    pub fn after_deletion(&self, mut successors: [Option<&UserId>; 2]) -> Self {
        successors.sort();
        let mut hash = Sha256::new();
        // No user's id has the length 0, so this is never the input of a first conversation.
        hash.update([0]);
        hash.update(self.as_str());
        for successor in successors.into_iter().flatten() {
            hash.update(successor.as_str());
        }
        Self::hashed(hash)
    }

    /// Whether it is that of a direct conversation.
    pub fn is_direct(&self) -> bool {
        self.0.starts_with("d-")
    }

    /// Whether it is that of a direct conversation with a key, of which a pair may have many.
    pub(crate) fn is_keyed_direct(&self) -> bool {
        self.0.strip_prefix("d-").is_some_and(|rest| rest.contains('-'))
    }

    /// Whether it derives from two users' names.
    pub fn is_derived(&self) -> bool {
        self.is_direct() && !self.is_keyed_direct()
    }

    fn hashed(hash: Sha256) -> Self {
        let mut text = *b"d-00000000000000000000000000000000";
        for (digits, byte) in text[2..].as_chunks_mut().0.iter_mut().zip(hash.finalize()) {
            *digits =
                [byte >> 4, byte & 0xf].map(|nibble| b"0123456789abcdef"[usize::from(nibble)]);
        }
        Self(SmolStr::new(str::from_utf8(&text).expect("hexadecimal digits are ASCII")))
    }

    /// The `n`th conversation that the store made in `shard`.
    pub fn assigned(kind: ConversationKind, shard: ShardId, n: u64) -> Self {
        let letter = match kind {
            ConversationKind::Channel => 'c',
            ConversationKind::Group => 'g',
            ConversationKind::Direct => 'd',
        };
        Self(SmolStr::new(format!("{letter}-{:x}-{n:x}", shard.0)))
    }

    /// The ID of a conversation that a site creates. Its number has the top bit, which no counter reaches.
    pub(crate) fn of_site(kind: ConversationKind, shard: ShardId, hash: u64) -> Self {
        Self::assigned(kind, shard, hash | 1 << 63)
    }

    pub(crate) fn is_of_site(&self, kind: ConversationKind, shard: ShardId) -> bool {
        self.number().is_some_and(|number| *self == Self::of_site(kind, shard, number))
    }

    /// The [number](Self::number) of an ID, unless a site has made it.
    pub(crate) fn hub_number(&self) -> Option<u64> {
        self.number().filter(|number| number >> 63 == 0)
    }

    /// The `n` of an [assigned](Self::assigned) ID.
    pub(crate) fn number(&self) -> Option<u64> {
        u64::from_str_radix(self.0.split('-').nth(2)?, 16).ok()
    }
}
