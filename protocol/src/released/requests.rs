//! Request types of earlier releases, frozen for API compatibility.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::convert::frozen;
pub use super::messages::{Edit, SendMessage};
use super::model::{ConversationKind, ConversationOrder, Device, Retention, Role, Terms};
use crate::current;
pub use crate::current::{Target, Token};

frozen! {
    Connect = Connect {
        token: Token, device: Device, after: Option<u64>, window: Option<u32>, applied: Option<u64>,
        mark: Option<CompactString>,
    }
    #[derive(Default)] Pull = Pull { after: u64, limit: Option<u32>, linearizable: bool, applied: Option<u64> }
    Ack = Ack { seq: u64 }
    History = History {
        conversation: CompactString, before: Option<u64>, after: Option<u64>, limit: Option<u32>, applied: Option<u64>,
    }
    MarkRead = MarkRead { conversation: CompactString, seq: u64 }
    Typing = Typing { conversation: CompactString }
    #[derive(Default)] SetPush = SetPush { token: Option<CompactString>, service: Option<CompactString> }
    SetNotifications = SetNotifications { conversation: CompactString, on: bool }
    #[derive(Default)] Conversations = Conversations {
        order: Option<ConversationOrder>, after: Option<CompactString>, limit: Option<u32>, applied: Option<u64>,
    }
    Members = Members {
        conversation: CompactString, after: Option<CompactString>, limit: Option<u32>, applied: Option<u64>,
    }
    CreateConversation = CreateConversation {
        kind: ConversationKind, members: Vec<CompactString>, name: Option<CompactString>, retention: Option<Retention>,
        client_id: CompactString,
    }
    ChangeMembers = AddMembers { conversation: CompactString, members: Vec<CompactString> }
    Leave = Leave { conversation: CompactString }
    QueryPresence = QueryPresence { users: Vec<CompactString> }
    #[derive(Copy, Default)] Ping = Ping { }
    #[derive(Default)] OneConversation = OneConversation { conversation: CompactString, applied: Option<u64> }
    #[derive(Copy, Default)] Unread = Unread { applied: Option<u64> }
    Mute = Mute { conversation: CompactString, user: CompactString, until_ms: Option<u64>, on: bool }
    Ban = Ban { conversation: CompactString, user: CompactString, on: bool }
    SetRetention = SetRetention { conversation: CompactString, retention: Retention }
    Pin = Pin { conversation: CompactString, seq: u64, on: bool }
    #[derive(Default)] Arrange = Arrange {
        conversation: CompactString, pinned: Option<bool>, hidden: Option<bool>, unread: Option<bool>,
        cleared_to: Option<u64>,
    }
    #[derive(Default)] Reactions = Reactions {
        conversation: CompactString, seq: u64, after: Option<CompactString>, limit: Option<u32>, applied: Option<u64>,
    }
    Recall = Recall { conversation: CompactString, seq: u64, client_id: CompactString }
    React = React { conversation: CompactString, seq: u64, reaction: CompactString, on: bool }
    #[derive(Default)] ChangeConversation = ChangeConversation {
        conversation: CompactString, version: Option<u64>, name: Option<CompactString>, picture: Option<CompactString>,
        data: Option<BTreeMap<CompactString, CompactString>>, terms: Terms,
    }
    SetRole = SetRole { conversation: CompactString, user: CompactString, role: Role }
    #[derive(Default)] Profile = Profile + Deserialize {
        name: Option<CompactString>, picture: Option<CompactString>, data: BTreeMap<CompactString, CompactString>,
    }
    QueryProfiles = QueryProfiles { users: Vec<CompactString> }
    #[derive(Default)] SetRelation = SetRelation {
        user: CompactString, contact: Option<bool>, text: Option<CompactString>, remark: Option<CompactString>,
        blocked: Option<bool>,
    }
    #[derive(Default)] Relations = Relations { after: Option<CompactString>, limit: Option<u32>, applied: Option<u64> }
}

impl From<ChangeMembers> for current::RemoveMembers {
    fn from(ChangeMembers { conversation, members }: ChangeMembers) -> Self {
        crate::build!(Self { conversation, members })
    }
}
