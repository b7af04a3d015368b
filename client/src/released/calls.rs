//! The operations as methods, the same on a [`Connection`](crate::Connection) and a
//! [`Client`](crate::Client).

use std::future::Future;

pub use roost_protocol::operation::{AddMembers, Ask, RemoveMembers};
use roost_protocol::reply::{
    Acked, Changed, ConversationsPage, Created, HistoryPage, MembersCount, Nothing, Page, Pong,
    ReadDone, Sent,
};
use roost_protocol::request::{
    Ack, ChangeMembers, Conversations, CreateConversation, Edit, History, Leave, MarkRead, Ping,
    Pull, QueryPresence, Recall, SendMessage, Typing,
};
use roost_protocol::{CompactString, OkBody, Operation};

use crate::error::ClientError;
use crate::notices::Presence;

/// The operations of a node.
pub trait Calls: Sync {
    /// Executes any operation.
    fn call(
        &self,
        operation: Operation,
    ) -> impl Future<Output = Result<OkBody, ClientError>> + Send;

    /// Executes an operation with a typed response.
    fn ask<A: Ask>(&self, ask: A) -> impl Future<Output = Result<A::Ok, ClientError>> + Send {
        let call = self.call(ask.into_operation());
        async move {
            A::from_ok(call.await?)
                .ok_or_else(|| ClientError::Protocol("a response to a different operation".into()))
        }
    }

    /// Sends a message. Repeat it with the same `client_id` if the outcome is unknown.
    fn send(&self, message: SendMessage) -> impl Future<Output = Result<Sent, ClientError>> + Send {
        self.ask(message)
    }

    /// Reads the queue above `after`.
    fn pull(
        &self,
        after: u64,
        limit: Option<u32>,
    ) -> impl Future<Output = Result<Page, ClientError>> + Send {
        self.ask(Pull { after, limit, ..Pull::default() })
    }

    /// Acknowledges the queue up to `seq`, for this device.
    fn ack(&self, seq: u64) -> impl Future<Output = Result<Acked, ClientError>> + Send {
        self.ask(Ack { seq })
    }

    /// Reads a conversation's messages.
    fn history(
        &self,
        request: History,
    ) -> impl Future<Output = Result<HistoryPage, ClientError>> + Send {
        self.ask(request)
    }

    /// Moves the user's read marker in a conversation up to `seq`.
    fn read(
        &self,
        conversation: CompactString,
        seq: u64,
    ) -> impl Future<Output = Result<ReadDone, ClientError>> + Send {
        self.ask(MarkRead { conversation, seq })
    }

    /// Replaces a message's body. Repeat it with the same `client_id` if the outcome is unknown.
    fn edit(&self, request: Edit) -> impl Future<Output = Result<Changed, ClientError>> + Send {
        self.ask(request)
    }

    /// Recalls a message. Retry with the same `client_id` if the outcome is unknown.
    fn recall(&self, request: Recall) -> impl Future<Output = Result<Changed, ClientError>> + Send {
        self.ask(request)
    }

    /// Lists the user's conversations.
    fn conversations(
        &self,
        request: Conversations,
    ) -> impl Future<Output = Result<ConversationsPage, ClientError>> + Send {
        self.ask(request)
    }

    /// Creates a conversation.
    fn create_conversation(
        &self,
        request: CreateConversation,
    ) -> impl Future<Output = Result<Created, ClientError>> + Send {
        self.ask(request)
    }

    /// Adds members to a conversation.
    fn add_members(
        &self,
        conversation: CompactString,
        members: Vec<CompactString>,
    ) -> impl Future<Output = Result<MembersCount, ClientError>> + Send {
        self.ask(AddMembers(ChangeMembers { conversation, members }))
    }

    /// Removes members from a conversation.
    fn remove_members(
        &self,
        conversation: CompactString,
        members: Vec<CompactString>,
    ) -> impl Future<Output = Result<MembersCount, ClientError>> + Send {
        self.ask(RemoveMembers(ChangeMembers { conversation, members }))
    }

    /// Ends the user's own membership.
    fn leave(
        &self,
        conversation: CompactString,
    ) -> impl Future<Output = Result<MembersCount, ClientError>> + Send {
        self.ask(Leave { conversation })
    }

    /// Sends a typing indicator to the conversation's online members.
    fn typing(
        &self,
        conversation: CompactString,
    ) -> impl Future<Output = Result<Nothing, ClientError>> + Send {
        self.ask(Typing { conversation })
    }

    /// Returns these users' online devices, and subscribes to changes. An empty list unsubscribes.
    fn presence(
        &self,
        users: Vec<CompactString>,
    ) -> impl Future<Output = Result<Presence, ClientError>> + Send {
        self.ask(QueryPresence { users })
    }

    /// Asks for the node's time.
    fn ping(&self) -> impl Future<Output = Result<Pong, ClientError>> + Send {
        self.ask(Ping {})
    }
}
