//! The exhaustive operation enums of earlier releases, frozen for API compatibility.

use super::messages::Post;
use super::reply::*;
use super::requests::*;
use crate::current;

/// An operation's side effects, which determine its retry semantics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Effect {
    /// No persistent effect: the receiving node responds by itself.
    Nothing,
    /// Committed to the log. A retry changes nothing more, and gets an equivalent response.
    Logged,
    /// Committed to the log under its `client_id`. A retry gets the first response, even a rejection.
    Named,
}

/// A request with a typed response.
pub trait Ask: Send {
    /// The response type.
    type Ok;
    /// The request as the protocol carries it.
    fn into_operation(self) -> Operation;
    /// Extracts the response; `None` if it belongs to another operation.
    fn from_ok(ok: OkBody) -> Option<Self::Ok>;
}

macro_rules! released_operations {
    ($(
        $(#[$doc:meta])*
        $variant:ident($body:ident) = $name:literal, $effect:ident $(at $seq:ident)? => $answer:ident($ok:ty)
            $(as $asked:ident)?;
    )*) => {
        /// An operation with its fields.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Operation {
            $($(#[$doc])* $variant($body),)*
        }

        /// An operation without its fields.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum OperationKind {
            $($(#[$doc])* $variant,)*
        }

        impl Operation {
            /// The operation's kind.
            pub fn kind(&self) -> OperationKind {
                match self { $(Self::$variant(_) => OperationKind::$variant,)* }
            }
        }

        impl From<Operation> for current::Request {
            fn from(operation: Operation) -> Self {
                match operation { $(Operation::$variant(fields) => current_variant!(Request::$variant)(fields.into()),)* }
            }
        }

        impl From<OperationKind> for current::RequestKind {
            fn from(kind: OperationKind) -> Self {
                match kind { $(OperationKind::$variant => current_variant!(RequestKind::$variant),)* }
            }
        }

        impl OperationKind {
            /// All operations of this version, in the order of the protocol's page.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The operation's key in the envelope.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// The operation with this key; the first one, where two have the same.
            #[expect(unreachable_patterns, reason = "`Post` is a `send` too")]
            pub fn from_text(text: &str) -> Option<Self> {
                match text { $($name => Some(Self::$variant),)* _ => None }
            }

            /// Its side effects.
            pub fn effect(self) -> Effect {
                match self { $(Self::$variant => Effect::$effect,)* }
            }

            /// Whether it changes something identified by a sequence (`at seq`), which a restore may invalidate.
            pub fn names_sequence(self) -> bool {
                match self { $(Self::$variant => given!($($seq)?),)* }
            }
        }

        $(ask! { $variant($body) => $answer($ok) $(as $asked)? })*
    };
}

macro_rules! current_variant {
    ($enum:ident::Post) => {
        current::$enum::Send
    };
    ($enum:ident::$variant:ident) => {
        current::$enum::$variant
    };
}

macro_rules! given {
    () => {
        false
    };
    ($some:ident) => {
        true
    };
}

/// Implements `Ask` for a request type, or for a newtype if two operations share that type.
macro_rules! ask {
    ($variant:ident($body:ident) => $answer:ident($ok:ty)) => {
        ask! { @impl $body, request => $variant(request), $answer($ok) }
    };
    ($variant:ident($body:ident) => $answer:ident($ok:ty) as $asked:ident) => {
        #[doc = concat!("[`Operation::", stringify!($variant), "`] as a type of its own.")]
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $asked(pub $body);
        ask! { @impl $asked, request => $variant(request.0), $answer($ok) }
    };
    (@impl $asked:ident, $request:ident => $variant:ident($body:expr), $answer:ident($ok:ty)) => {
        impl Ask for $asked {
            type Ok = $ok;

            fn into_operation(self) -> Operation {
                let $request = self;
                Operation::$variant($body)
            }

            fn from_ok(ok: OkBody) -> Option<$ok> {
                match ok {
                    OkBody::$answer(ok) => Some(ok),
                    _ => None,
                }
            }
        }
    };
}

released_operations! {
    /// Names the user and the device, and starts the pushes.
    Connect(Connect) = "connect", Nothing => Connected(Box<Connected>);
    /// Sends a message.
    Send(SendMessage) = "send", Named => Sent(Sent);
    /// Sends a message with a quote, mentions, data or the silent flag.
    Post(Post) = "send", Named => Sent(Sent);
    /// Reads the queue.
    Pull(Pull) = "pull", Nothing => Page(Page);
    /// Acknowledges the queue up to a sequence.
    Ack(Ack) = "ack", Logged at seq => Acked(Acked);
    /// Reads a conversation's messages.
    History(History) = "history", Nothing => History(HistoryPage);
    /// Lists the user's conversations.
    Conversations(Conversations) = "conversations", Nothing => Conversations(ConversationsPage);
    /// Lists a conversation's members.
    Members(Members) = "members", Nothing => MembersPage(MembersPage);
    /// Creates a conversation.
    CreateConversation(CreateConversation) = "create_conversation", Named => Created(Created);
    /// Adds members.
    AddMembers(ChangeMembers) = "add_members", Logged => Members(MembersCount) as AddMembers;
    /// Removes members.
    RemoveMembers(ChangeMembers) = "remove_members", Logged => Members(MembersCount) as RemoveMembers;
    /// Ends the user's own membership.
    Leave(Leave) = "leave", Logged => Members(MembersCount);
    /// Checks liveness, and returns the node's time.
    Ping(Ping) = "ping", Nothing => Pong(Pong);
    /// Moves the user's read marker in a conversation.
    Read(MarkRead) = "read", Logged at seq => Read(ReadDone);
    /// Replaces a message's body.
    Edit(Edit) = "edit", Named at seq => Changed(Changed);
    /// Recalls a message.
    Recall(Recall) = "recall", Named at seq => Changed(Changed);
    /// Shows online members that the user is typing.
    Typing(Typing) = "typing", Nothing => Typing(Nothing);
    /// Asks which devices of users are connected.
    Presence(QueryPresence) = "presence", Nothing => Presence(Presence);
    /// Adds or removes a reaction.
    React(React) = "react", Logged at seq => Noted(Noted);
    /// Updates a conversation's details.
    ChangeConversation(ChangeConversation) = "change_conversation", Logged => Described(Described);
    /// Changes how long a conversation keeps its messages.
    SetRetention(SetRetention) = "set_retention", Logged => Noted(Noted);
    /// Sets a member's role.
    SetRole(SetRole) = "set_role", Logged => Noted(Noted);
    /// Sets the user's profile.
    SetProfile(Profile) = "set_profile", Logged => Noted(Noted);
    /// Reads users' profiles.
    Profiles(QueryProfiles) = "profiles", Nothing => Profiles(Profiles);
    /// Registers the device for push notifications.
    SetPush(SetPush) = "set_push", Logged => Noted(Noted);
    /// Turns the notifications of a conversation off or on, for all devices of the user.
    SetNotifications(SetNotifications) = "set_notifications", Logged => Noted(Noted);
    /// Updates the relation to another user.
    SetRelation(SetRelation) = "set_relation", Logged => Noted(Noted);
    /// Lists the user's contacts, blocks, and names for others.
    Relations(Relations) = "relations", Nothing => Relations(RelationsPage);
    /// Reads one conversation.
    Conversation(OneConversation) = "conversation", Nothing => Conversation(Box<ConversationShown>);
    /// Reads the user's unread count.
    Unread(Unread) = "unread", Nothing => Unread(UnreadCount);
    /// Pins, hides, clears or marks a conversation as unread, on all of the user's devices.
    Arrange(Arrange) = "arrange", Logged at seq => Noted(Noted);
    /// Keeps a member from writing for a while.
    Mute(Mute) = "mute", Logged => Noted(Noted);
    /// Keeps a user out of a conversation.
    Ban(Ban) = "ban", Logged => Noted(Noted);
    /// Pins a message for all members.
    Pin(Pin) = "pin", Logged at seq => Noted(Noted);
    /// Lists who reacts to a message.
    Reactions(Reactions) = "reactions", Nothing => Reactions(ReactionsPage);
}
