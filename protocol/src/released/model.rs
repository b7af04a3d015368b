//! Device, conversation and member types of earlier releases, frozen for API compatibility.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::convert::frozen;
use super::messages::Message;
use crate::current;
pub use crate::current::{
    Contact, ConversationKind, ConversationOrder, DeviceKind, MemberChange, Past, Retention, Role,
    Who,
};

frozen! {
    Device = Device + Deserialize { id: CompactString, kind: DeviceKind }
    #[derive(Copy, Default)] Terms = Terms + Deserialize {
        write: Option<Who>, add: Option<Who>, change: Option<Who>, history: Option<Past>,
    }
    #[derive(Default)] Relation = Relation + Deserialize {
        user: CompactString, contact: Option<Contact>, text: Option<CompactString>, remark: Option<CompactString>,
        blocked: bool,
    }
    ConversationSummary = ConversationSummary + Deserialize {
        id: CompactString, kind: ConversationKind, name: Option<CompactString>, role: Role, tail: u64, read: u64,
        unread: u64, last: Option<Message>, with: Option<CompactString>, member_count: u64, notifications: bool,
        mentions: u64, picture: Option<CompactString>, data: BTreeMap<CompactString, CompactString>, version: u64,
        pins: Vec<u64>, terms: Terms, muted_until_ms: Option<u64>, pinned: bool, hidden: bool, marked_unread: bool,
        cleared_to: u64, retention: Option<Retention>,
    }
    Member = Member + Deserialize { user: CompactString, role: Role, read: u64, muted_until_ms: Option<u64> }
}

impl Relation {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::Relation::from(self.clone()).encoded_bound()
    }
}

impl ConversationSummary {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::ConversationSummary::from(self.clone()).encoded_bound()
    }
}

impl Member {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::Member::from(self.clone()).encoded_bound()
    }
}
