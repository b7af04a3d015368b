//! The record of an episode. Its people and conversations are its own, so it is judged alone.
//!
//! Times are in microseconds from any one start. A *message* is the number that its text has.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Stage;

/// What happened at a hub and its sites.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Episode {
    /// Each site's people.
    pub people: BTreeMap<String, Vec<String>>,
    pub stays: Vec<Stay>,
    pub writes: Vec<Write>,
    /// While a site's link certainly carried nothing.
    pub outages: Vec<Period>,
    /// From the start of a place's backup until the place was restored from it.
    pub restores: Vec<Period>,
    pub endings: Vec<Ending>,
    pub admissions: Vec<Admission>,
    /// The texts among the bytes that each site was sent.
    pub carried: BTreeMap<String, BTreeSet<Text>>,
    /// Why the links did not become idle, although the faults had ended and each site's status was acted on.
    pub stall: Option<String>,
    /// The conversation and sequence of each `message` event in the hub's feed.
    pub feed: Vec<(String, u64)>,
    /// What each place showed in the end.
    pub places: BTreeMap<String, Holdings>,
}

/// From a call's invocation to its completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub from_us: u64,
    pub to_us: u64,
}

/// A time during which something was true of a place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    pub place: String,
    pub span: Span,
}

/// A user who was made a member of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stay {
    pub conversation: String,
    pub user: String,
    /// When the hub acknowledged a ban.
    pub banned_us: Option<u64>,
}

/// A message's body. Each edit has a version of its own, and a send has 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Text {
    pub message: u64,
    pub version: u64,
}

impl fmt::Display for Text {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "<message {} version {}>", self.message, self.version)
    }
}

impl Text {
    /// All texts within these bytes.
    pub fn find_in(bytes: &[u8]) -> impl Iterator<Item = Self> {
        bytes.split(|byte| *byte == b'<').filter_map(|after| {
            let inside = after.strip_prefix(b"message ")?.split(|byte| *byte == b'>').next()?;
            let (message, version) = str::from_utf8(inside).ok()?.split_once(" version ")?;
            Some(Self { message: message.parse().ok()?, version: version.parse().ok()? })
        })
    }
}

/// A user's write, with all its retries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    pub place: String,
    pub user: String,
    pub conversation: String,
    pub message: u64,
    pub act: Act,
    pub span: Span,
    pub outcome: Stage,
}

/// What a write does to its message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Act {
    Send {
        /// The newest message that its author had seen there.
        follows: Option<u64>,
    },
    Edit {
        version: u64,
    },
    Recall,
    /// Only one user gives each reaction.
    React {
        reaction: String,
        on: bool,
    },
}

/// A suspension, a sign-out or a deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ending {
    pub user: String,
    /// When the hub acknowledged it.
    pub at_us: u64,
}

/// A site's node has accepted a token that a user had from the start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    pub site: String,
    pub user: String,
    /// A message from the hub that the node had shown before; `None` once the link was idle.
    pub after: Option<u64>,
}

/// What a place has of an episode.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holdings {
    /// Those with a member or a message, by ID.
    pub conversations: BTreeMap<String, Conversation>,
    /// The messages that it lists as refused sends.
    pub refused: BTreeSet<u64>,
}

/// A conversation at one place.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversation {
    pub members: BTreeSet<String>,
    /// In that place's order.
    pub messages: Vec<Shown>,
}

/// A message at one place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    /// Its sequence here.
    pub seq: u64,
    /// The place where it was written, a dot, and its sequence there.
    pub id: String,
    pub sender: String,
    pub text: Text,
    pub reactions: BTreeSet<String>,
    /// The root of its thread, if this place shows that.
    pub thread: Option<u64>,
}
