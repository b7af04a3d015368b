//! What requests and replies speak of: devices, conversations, members.
//!
//! Their serde forms are the wire forms, in JSON and MessagePack. Fields that a later version adds
//! are skipped when reading.

use std::collections::BTreeMap;
use std::fmt;

use compact_str::CompactString;
use serde::de::Error as _;
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::message::Message;

macro_rules! text_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name {
            $($(#[$variant_doc])* #[serde(rename = $text)] $variant,)*
        }

        impl $name {
            /// All values.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The value's text on the wire.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// The value with this text.
            pub fn from_text(text: &str) -> Option<Self> {
                match text { $($text => Some(Self::$variant),)* _ => None }
            }
        }

        // Not derived: utoipa does not see a `rename` that comes from a macro's argument.
        #[cfg(feature = "schema")]
        crate::impl_schema!($name, stringify!($name), crate::schema::one_of([$($text),*]));

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

text_enum! {
    /// What a device is, which decides how it is reached.
    DeviceKind {
        /// A mobile or desktop app; online while connected.
        App = "app",
        /// A browser; online while connected.
        Web = "web",
        /// Never online or offline: it pulls, or is reached by webhook.
        OfficialAccount = "official_account",
        /// Never online or offline: it pulls, or is reached by webhook.
        MiniProgram = "mini_program",
    }
}

text_enum! {
    /// What a conversation is.
    ConversationKind {
        /// Two users; its id derives from theirs.
        Direct = "direct",
        /// Members who all read and write.
        Group = "group",
        /// Many readers; its owner and admins write.
        Channel = "channel",
    }
}

text_enum! {
    /// In which order a user's conversations are listed.
    ConversationOrder {
        /// By id.
        Id = "id",
        /// By the newest message, the latest first.
        Activity = "activity",
    }
}

text_enum! {
    /// A member's rights in a conversation.
    Role {
        /// Made the conversation; may do all.
        Owner = "owner",
        /// May add and remove members.
        Admin = "admin",
        /// May read, and write unless the conversation is a channel.
        Member = "member",
    }
}

text_enum! {
    /// Who may do something in a conversation.
    Who {
        /// All members.
        Members = "members",
        /// Its owner and admins.
        Admins = "admins",
    }
}

text_enum! {
    /// What of a conversation a newcomer sees.
    Past {
        /// All of it.
        All = "all",
        /// What is said from then on.
        Joined = "joined",
    }
}

text_enum! {
    /// How far two users have come to be contacts.
    Contact {
        /// The user asked the other.
        Asked = "asked",
        /// The other one asks.
        Asks = "asks",
        /// They are contacts.
        Yes = "yes",
    }
}

text_enum! {
    /// How a conversation's membership changed.
    MemberChange {
        /// The user became a member.
        Joined = "joined",
        /// The user left by its own will.
        Left = "left",
        /// Somebody else removed the user.
        Removed = "removed",
    }
}

/// One terminal of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = ConnectedDevice))]
pub struct Device {
    /// Its id, unique among the user's devices.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub id: CompactString,
    /// What it is.
    pub kind: DeviceKind,
}

/// How long a conversation keeps its messages: `"forever"`, `"until_delivered"` or
/// `{"ttl_ms": N}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Retention {
    /// For ever.
    Forever,
    /// Until each recipient has acknowledged it.
    UntilDelivered,
    /// Each message for this long after it was sent.
    Ttl {
        /// Lifetime in milliseconds.
        ttl_ms: u64,
    },
}

impl Retention {
    /// The value that is written as a text.
    pub(crate) fn from_text(text: &str) -> Option<Self> {
        match text {
            "forever" => Some(Self::Forever),
            "until_delivered" => Some(Self::UntilDelivered),
            _ => None,
        }
    }
}

impl<'de> Deserialize<'de> for Retention {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "`\"forever\"`, `\"until_delivered\"` or `{\"ttl_ms\": N}`")]
        enum Written {
            Text(CompactString),
            Ttl { ttl_ms: u64 },
        }

        match Written::deserialize(from)? {
            Written::Text(text) => Self::from_text(&text)
                .ok_or_else(|| D::Error::custom("a retention that this version does not know")),
            Written::Ttl { ttl_ms } => Ok(Self::Ttl { ttl_ms }),
        }
    }
}

impl Serialize for Retention {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Forever => serializer.serialize_str("forever"),
            Self::UntilDelivered => serializer.serialize_str("until_delivered"),
            Self::Ttl { ttl_ms } => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry("ttl_ms", ttl_ms)?;
                map.end()
            }
        }
    }
}

/// A conversation's permissions. An omitted one depends on its kind: in a channel only the owner and admins write, add
/// and change, elsewhere all members do; and new members see the whole history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Terms {
    /// Who writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub write: Option<Who>,
    /// Who adds members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub add: Option<Who>,
    /// Who changes its name, picture, data and pinned messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub change: Option<Who>,
    /// What new members see: all messages, or those sent after they joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub history: Option<Past>,
}

/// What another user is to the user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Relation {
    /// The other user.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// `asked`: the user sent a contact request. `asks`: the other user did. `yes`: they are contacts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub contact: Option<Contact>,
    /// The text of the contact request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Name))]
    pub remark: Option<CompactString>,
    /// Present, and true, if the user blocks the other.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocked: bool,
}

/// One conversation in its member's list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConversationSummary {
    /// Its id.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub id: CompactString,
    /// What it is.
    pub kind: ConversationKind,
    /// Its display name.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub name: Option<CompactString>,
    /// The user's role.
    pub role: Role,
    /// The newest message's sequence.
    pub tail: u64,
    /// The newest sequence that the user has read.
    pub read: u64,
    /// How many visible messages after `read` are not silent.
    pub unread: u64,
    /// The newest message that is still shown.
    #[cfg_attr(feature = "schema", schema(required))]
    pub last: Option<Message>,
    /// In a direct conversation: the other user, or the user itself in a note to self.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub with: Option<CompactString>,
    /// How many members it has.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub member_count: u64,
    /// Present, and false, if the user turned notifications off.
    #[serde(default = "yes", skip_serializing_if = "is_true")]
    pub notifications: bool,
    /// How many of the unread messages mention the user; absent if none does.
    #[serde(default, skip_serializing_if = "is_none")]
    pub mentions: u64,
    /// Where its picture is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Picture))]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Data))]
    pub data: BTreeMap<CompactString, CompactString>,
    /// How often name, picture or data were changed.
    #[serde(default, skip_serializing_if = "is_none")]
    pub version: u64,
    /// Messages that are pinned for all, by their sequences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<crate::schema::Seq>))]
    pub pins: Vec<u64>,
    /// The permissions that were set.
    #[serde(default, skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
    /// Until when the user may not write, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub muted_until_ms: Option<u64>,
    /// Present, and true, if the user pinned it to the top of the list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
    /// Present, and true, if the user hid it until the next message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
    /// Present, and true, if the user marked it as unread.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked_unread: bool,
    /// The newest message that is gone for this user alone.
    #[serde(default, skip_serializing_if = "is_none")]
    pub cleared_to: u64,
    /// How long it keeps its messages; forever by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retention: Option<Retention>,
}

impl Terms {
    pub(crate) fn are_none(&self) -> bool {
        *self == Self::default()
    }
}

fn yes() -> bool {
    true
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks like this")]
fn is_none(value: &u64) -> bool {
    *value == 0
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks like this")]
fn is_true(value: &bool) -> bool {
    *value
}

/// One member of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Member {
    /// Who.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// The member's role.
    pub role: Role,
    /// The newest message that it has read.
    pub read: u64,
    /// Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub muted_until_ms: Option<u64>,
}
