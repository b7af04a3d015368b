//! Command results: a deterministic reply or rejection, and local effects.

use serde::{Deserialize, Serialize};

use crate::files::FileId;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::store::MetadataKey;

/// The reply to an accepted command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// To `Command::Send`.
    Sent {
        /// The conversation that the message was stored in.
        conversation: ConversationId,
        /// The message's sequence in it.
        seq: u64,
        /// The message's time, in milliseconds since the Unix epoch.
        at_ms: u64,
        /// Whether an earlier attempt had stored it.
        duplicate: bool,
    },
    /// To `Command::CreateConversation`.
    Created {
        /// The conversation.
        conversation: ConversationId,
        /// Whether it already existed, from an earlier attempt or as the users' direct conversation.
        duplicate: bool,
    },
    /// To the membership commands.
    Members {
        /// How many members the conversation has now.
        count: u32,
    },
    /// To `Command::DeleteConversation`, `Command::RemoveDevice`, `Command::Expire` and
    /// `Command::RemoveWebhook`.
    Deleted,
    /// To `Command::RegisterDevice` and `Command::Acknowledge`.
    Cursor {
        /// The device's cursor now.
        cursor: u64,
    },
    /// To `Command::Revise`.
    Revised {
        /// The sequence, in the user's own queue, of the reference to the change.
        seq: u64,
        /// The change's time, in milliseconds since the Unix epoch.
        at_ms: u64,
    },
    /// To `Command::ReadPrivately`.
    Read {
        /// The newest message that the user has read.
        seq: u64,
    },
    /// To internal commands from `Command::Activate` on, to `Command::SetMetadata`, and to metadata changes of users, members and
    /// conversations.
    Done,
    /// To `Command::DeliverFull`: the reasons why some bot replies could not be sent.
    Refused(Vec<Rejection>),
    /// To `Command::Govern`.
    Described {
        /// The current version of the conversation's description.
        version: u64,
        /// Whether it was changed. A version mismatch leaves it unchanged.
        done: bool,
    },
    /// To `Command::File` and `Command::AddParts`.
    File {
        /// The file's ID; that of the existing upload if the client ID is a duplicate.
        id: FileId,
        /// How many of its bytes are stored.
        received: u64,
    },
    /// To `Command::EditVersion`.
    Edited {
        /// As in [`Self::Revised`].
        seq: u64,
        /// The edit's time, in milliseconds since the Unix epoch.
        at_ms: u64,
        /// The version that the edit gave the message.
        version: u64,
    },
}

/// Why a command was refused: deterministic, and without any change to the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The command is invalid, or conflicts with the state.
    #[error("{0}")]
    BadRequest(String),
    /// The user may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// The user is not a member of the conversation.
    #[error("not a member of this conversation")]
    NotAMember,
    /// There is no such conversation, message or device.
    #[error("{0} not found")]
    NotFound(String),
    /// The client ID was used for a different request within the dedup window.
    #[error("this client id was used for another request")]
    ClientIdReused,
    /// A store limit would be exceeded.
    #[error("{0}")]
    TooLarge(String),
    /// The command needs this state machine version, which is activated once all nodes support it.
    #[error("not all nodes of this cluster have taken up this version yet")]
    NotYet(u32),
    /// This user has blocked the requester.
    #[error("{0} does not want it")]
    Blocked(UserId),
    /// The condition of a `Command::If` does not hold.
    #[error("a setting was changed at the same time")]
    Changed,
    /// An edit depends on a version that the message no longer has.
    #[error("this message has a newer version")]
    Outdated,
    /// In slow mode, the member must wait for this many milliseconds.
    #[error("slow mode: wait {} s before the next message", .0.div_ceil(1_000))]
    TooSoon(u64),
}

/// The outcome of one command.
pub type Outcome = Result<Reply, Rejection>;

/// A local notification from applying an entry. It is only a hint; the queues are authoritative.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// A user's queue has grown up to this sequence.
    QueueGrew {
        /// Whose queue.
        user: UserId,
        /// Its tail now.
        seq: u64,
    },
    /// The queues of all who subscribe to a large conversation's stream have grown.
    StreamGrew {
        /// The stream's conversation.
        conversation: ConversationId,
    },
    /// A user subscribes to [other streams](crate::store::View::streams_of) than before.
    SubscriptionsChanged {
        /// The subscriber.
        user: UserId,
    },
    /// A device's cursor moved. It returns to 0 only when the device is evicted for a new one.
    CursorMoved {
        /// Whose device.
        user: UserId,
        /// The device.
        device: DeviceId,
        /// The cursor now.
        cursor: u64,
    },
    /// A device was removed.
    DeviceRemoved {
        /// The device's user.
        user: UserId,
        /// The device.
        device: DeviceId,
    },
    /// A user was signed out on all devices, or suspended.
    SignedOut {
        /// The affected user.
        user: UserId,
    },
    /// A user has blocked another.
    Barred {
        /// The blocked user.
        user: UserId,
        /// The blocking user.
        by: UserId,
    },
    /// A user lost a contact or a membership, which policies may rely on.
    Parted {
        /// The affected user.
        user: UserId,
    },
    /// A large conversation was deleted. All its memberships have ended, and [`Effect::Parted`] follows for each only later.
    AllParted,
    /// A file's parts changed, or the file was deleted.
    FileChanged {
        /// The file.
        id: FileId,
    },
    /// Messages were sent or are gone, or their content or sender changed. Reported only
    /// [on request](crate::store::Store::report_message_changes).
    MessagesChanged {
        /// Their conversation.
        conversation: ConversationId,
        /// The first one.
        first: u64,
        /// The last one.
        last: u64,
        /// Whether anything was removed or replaced, rather than only sent.
        removes: bool,
    },
    /// A device's link was set or removed.
    Linked {
        /// Which device.
        device: DeviceId,
    },
    /// A conversation that is or was listed has changed.
    Listed {
        /// Which one.
        conversation: ConversationId,
    },
    /// A metadata record was set or removed.
    Noted {
        /// The record's key.
        about: MetadataKey,
    },
}
