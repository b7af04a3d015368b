//! The common operations as methods, the same on a [`Connection`](crate::Connection) and a [`Client`](crate::Client).

use std::collections::BTreeMap;

use futures_util::TryFutureExt as _;
use roost_protocol::{
    Ack, Acked, AddMembers, Append, Changed, CompactString, Conversations, ConversationsPage,
    CreateConversation, Created, Edit, Empty, History, HistoryPage, Join, Leave, MarkRead,
    MembersCount, Partial, PartialText, Ping, Pong, Pull, QueryPresence, QueuePage, ReadMark,
    Recall, RemoveMembers, Report, Search, SearchPage, SendMessage, Sent, Signal, Typing, build,
};

use crate::error::ClientError;
use crate::notices::Presence;
use crate::requests::Requests;

/// The future of an operation's result.
pub trait Call<T>: Future<Output = Result<T, ClientError>> + Send {}

impl<T, F: Future<Output = Result<T, ClientError>> + Send> Call<T> for F {}

/// Shorthands for [`Requests::request`].
pub trait Calls: Requests {
    /// Sends a message. Repeat it with the same `client_id` if the outcome is unknown.
    fn send(&self, message: SendMessage) -> impl Call<Sent> {
        self.request(message)
    }

    /// Reads the queue above `after`.
    fn pull(&self, after: u64, limit: Option<u32>) -> impl Call<QueuePage> {
        self.request(build!(Pull { after, limit }))
    }

    /// Acknowledges the queue up to `seq`, for this device.
    fn ack(&self, seq: u64) -> impl Call<Acked> {
        self.request(build!(Ack { seq }))
    }

    /// Reads a conversation's messages.
    fn history(&self, request: History) -> impl Call<HistoryPage> {
        self.request(request)
    }

    /// Reads the replies in the thread that starts at `root`.
    fn thread(&self, mut request: History, root: u64) -> impl Call<HistoryPage> {
        request.thread = Some(root);
        self.request(request)
    }

    /// Moves the user's read marker in a conversation up to `seq`.
    fn read(&self, conversation: CompactString, seq: u64) -> impl Call<ReadMark> {
        self.request(build!(MarkRead { conversation, seq }))
    }

    /// Changes a message. Repeat it with the same `client_id` if the outcome is unknown.
    fn edit(&self, request: Edit) -> impl Call<Changed> {
        self.request(request)
    }

    /// Replaces a message's data, and leaves its body. Repeat it with the same `client_id` if the outcome is unknown.
    fn edit_data(
        &self,
        conversation: CompactString,
        seq: u64,
        client_id: CompactString,
        data: BTreeMap<CompactString, CompactString>,
    ) -> impl Call<Changed> {
        self.request(build!(Edit { conversation, seq, client_id, data: Some(data) }))
    }

    /// Recalls a message. Repeat it with the same `client_id` if the outcome is unknown.
    fn recall(&self, request: Recall) -> impl Call<Changed> {
        self.request(request)
    }

    /// Appends a chunk at `offset` to a streaming message; returns the offset from which the node needs the text next.
    fn append(
        &self,
        conversation: CompactString,
        seq: u64,
        offset: u64,
        body: String,
    ) -> impl Call<u64> {
        self.request(build!(Append { conversation, seq, offset, body })).map_ok(|it| it.offset)
    }

    /// Reads the text that a streaming message has so far.
    fn partial(&self, conversation: CompactString, seq: u64) -> impl Call<PartialText> {
        self.request(build!(Partial { conversation, seq }))
    }

    /// Reads a page of the messages that match, the newest first. The ranges of a hit are offsets in bytes, so they slice
    /// its text directly.
    fn search(&self, search: Search) -> impl Call<SearchPage> {
        self.request(search)
    }

    /// Lists the user's conversations.
    fn conversations(&self, request: Conversations) -> impl Call<ConversationsPage> {
        self.request(request)
    }

    /// Creates a conversation.
    fn create_conversation(&self, request: CreateConversation) -> impl Call<Created> {
        self.request(request)
    }

    /// Adds members to a conversation.
    fn add_members(
        &self,
        conversation: CompactString,
        members: Vec<CompactString>,
    ) -> impl Call<MembersCount> {
        self.request(build!(AddMembers { conversation, members }))
    }

    /// Removes members from a conversation.
    fn remove_members(
        &self,
        conversation: CompactString,
        members: Vec<CompactString>,
    ) -> impl Call<MembersCount> {
        self.request(build!(RemoveMembers { conversation, members }))
    }

    /// Joins an open group or channel.
    fn join(&self, conversation: CompactString) -> impl Call<MembersCount> {
        self.request(build!(Join { conversation }))
    }

    /// Ends the user's own membership.
    fn leave(&self, conversation: CompactString) -> impl Call<MembersCount> {
        self.request(build!(Leave { conversation }))
    }

    /// Reports a message or a user.
    fn report(&self, report: Report) -> impl Call<()> {
        self.request(report).map_ok(drop)
    }

    /// Sends a typing indicator to the conversation's online members.
    fn typing(&self, conversation: CompactString) -> impl Call<Empty> {
        self.request(build!(Typing { conversation }))
    }

    /// Sends an ephemeral signal to connected members. A [`Client`](crate::Client) may send it twice.
    fn signal(&self, signal: Signal) -> impl Call<()> {
        self.request(signal).map_ok(drop)
    }

    /// Returns these users' online devices, and subscribes to changes. An empty list unsubscribes.
    fn presence(&self, users: Vec<CompactString>) -> impl Call<Presence> {
        self.request(build!(QueryPresence { users })).map_ok(|it| it.users)
    }

    /// Asks for the node's time.
    fn ping(&self) -> impl Call<Pong> {
        self.request(Ping::default())
    }
}

impl<R: Requests> Calls for R {}
