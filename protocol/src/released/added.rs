//! The operations and pushes that release 40f098e added. Later ones exist only in [`current`].

use compact_str::CompactString;
use serde::Serialize;

use super::convert::frozen;
use super::messages::Message;
use super::requests::Profile;
use crate::current;
pub use crate::current::{
    Append, Appended, FileHit, Join, Partial, PartialText, Report, Search, Signal, SignalPush,
};

macro_rules! added_operations {
    ($($(#[$doc:meta])* $variant:ident = $name:literal;)*) => {
        /// An operation with its fields.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize)]
        #[non_exhaustive]
        pub enum AddedOperation {
            $($(#[$doc])* #[serde(rename = $name)] $variant($variant),)*
        }

        /// An operation without its fields.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum AddedKind {
            $($(#[$doc])* $variant,)*
        }

        impl AddedOperation {
            /// The operation's kind.
            pub fn kind(&self) -> AddedKind {
                match self { $(Self::$variant(_) => AddedKind::$variant,)* }
            }
        }

        impl From<AddedOperation> for current::Request {
            fn from(operation: AddedOperation) -> Self {
                match operation { $(AddedOperation::$variant(fields) => Self::$variant(fields),)* }
            }
        }

        impl From<AddedKind> for current::RequestKind {
            fn from(kind: AddedKind) -> Self {
                match kind { $(AddedKind::$variant => Self::$variant,)* }
            }
        }

        impl AddedKind {
            /// All of this version.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The operation's key in the envelope.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }

        $(impl From<$variant> for AddedOperation {
            fn from(fields: $variant) -> Self {
                Self::$variant(fields)
            }
        })*
    };
}

added_operations! {
    /// Joins an open group or channel.
    Join = "join";
    /// Reports a message or a user to the moderators.
    Report = "report";
    /// Sends an ephemeral signal to connected members.
    Signal = "signal";
    /// Adds a piece to a message that is streaming.
    Append = "append";
    /// Reads the text that a streaming message has so far.
    Partial = "partial";
    /// Finds messages by their text.
    Search = "search";
}

/// The responses that `OkBody` has no variant for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
#[non_exhaustive]
pub enum AddedAnswer {
    /// To `append`.
    Appended(Appended),
    /// To `partial`.
    Partial(PartialText),
    /// To `search`.
    Search(SearchPage),
}

/// The pushes that [`Push`](crate::Push) has no variant for. None of them is stored or repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum AddedPush {
    /// A member sent a signal.
    Signal(SignalPush),
    /// A streaming message grew.
    Piece(Append),
    /// A watched user's profile changed.
    Profile(ProfilePush),
}

frozen! {
    #[derive(Default)] #[non_exhaustive] ProfilePush = ProfilePush + Deserialize { user: CompactString, profile: Profile }
    #[derive(Default)] #[non_exhaustive] SearchPage = SearchPage + Deserialize {
        hits: Vec<SearchHit>, more: bool, next: Option<CompactString>, complete: bool, applied: u64,
    }
    #[non_exhaustive] SearchHit = SearchHit + Deserialize {
        conversation: CompactString, message: Message, ranges: Vec<(u32, u32)>, files: Vec<FileHit>,
    }
}

impl SearchHit {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::SearchHit::from(self.clone()).encoded_bound()
    }

    /// A hit without ranges.
    pub fn new(conversation: CompactString, message: Message) -> Self {
        Self { conversation, message, ranges: Vec::new(), files: Vec::new() }
    }
}
