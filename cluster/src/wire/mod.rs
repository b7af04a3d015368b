//! The peer protocol's messages: versioned by the store's codec, and limited in size.

mod bucket;
mod forward;
mod handshake;
mod health;
mod membership;
mod read_point;
mod soft_state;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use roost_raft::history::Elected;
use roost_raft::{MemberNode, NodeId};
use roost_storage::command::{Command, Outcome};
use roost_storage::files::Part;
use roost_storage::model::{ConversationId, ShardId, UserId};
use roost_storage::parts::PartName;
use roost_storage::store::Thresholds;
use roost_storage::{Fault, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(crate) use self::bucket::{BucketAnswer, BucketCall};
pub(crate) use self::forward::{Origin, Predecessor};
pub(crate) use self::handshake::{Greeting, Hello, Run};
pub(crate) use self::health::{Health, HistorySample, Report};
pub use self::membership::{
    CertificateRequest, MAX_NODES, NodeChange, NodeChangeError, NodeChanged,
};
pub(crate) use self::membership::{Granted, NodeHistory, RejoinRequest};
pub use self::read_point::{ClaimTime, ReadPoint};
pub(crate) use self::soft_state::Claim;
pub use self::soft_state::{
    Gap, LiveContent, LiveEvent, OnlineDevice, OnlineUser, TextRequest, Traced,
};

/// Largest call or answer, in bytes: a Raft message with its envelope.
pub(crate) const MAX_FRAME_BYTES: usize = roost_raft::wire::MAX_MESSAGE_BYTES + 64 * 1024;

/// A chunk of a snapshot file. An empty chunk marks the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotChunk {
    pub(crate) bytes: Bytes,
    /// The newest elected leader that the peer knows.
    pub(crate) elected: Option<Elected>,
}

/// A request to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    /// The handshake, which is the first call on a connection.
    Hello(Hello),
    /// A message between replicas.
    Raft { shard: ShardId, message: Bytes },
    /// Commands for the leader.
    Forward { shard: ShardId, origin: Origin, ttl_ms: u64, commands: Vec<Command> },
    /// Requests a read index.
    ReadIndex { shard: ShardId, ttl_ms: u64 },
    /// No node sends it. It keeps the later calls at their numbers.
    Unused,
    /// Requests these users' connected devices, and subscribes to changes for a while.
    AskOnline { users: Vec<UserId> },
    /// These devices of these users are connected to the calling node now, and no others.
    Online { users: Vec<OnlineUser> },
    /// A user is typing at the calling node. The user is a member as of the index `applied`.
    Typing { shard: ShardId, applied: u64, conversation: ConversationId, user: UserId },
    /// Asks the leader to execute a membership change.
    ChangeNodes { shard: ShardId, ttl_ms: u64, change: NodeChange },
    /// Requests the peer's clock, supported version and state.
    Health { shard: ShardId },
    /// The called node does not belong to the cluster any more, for this reason.
    Removed { reason: String },
    /// Requests the peer's state from `offset` on, to repair the caller's. The state must include the log index `min_index`.
    State { shard: ShardId, min_index: u64, offset: u64 },
    /// The caller lost its log, and asks to rejoin under a new ID.
    Rejoin { shard: ShardId, request: RejoinRequest },
    /// Asks the peer to report its spans for these traced requests.
    Traced { shard: ShardId, requests: Vec<Traced> },
    /// Requests the membership history of a joining node that already has Raft state.
    NodeHistory { shard: ShardId },
    /// [`Call::Hello`] of a node whose replica runs.
    Greeting(Greeting),
    /// The called node runs on an older copy of its data folder.
    Outdated { reason: String },
    /// Requests the member list. A node without data sends this instead of a handshake.
    Members,
    /// Requests the private key of this certificate authority.
    AuthorityKey { fingerprint: String },
    /// These devices are connected at the calling node now.
    Claims(Vec<Claim>),
    /// Requests the peer's latency report.
    Latency,
    /// Sync this part of a file.
    StorePart { shard: ShardId, name: PartName, part: Part, bytes: Bytes },
    /// Requests a file part, if the peer has an intact copy.
    FetchPart { shard: ShardId, name: PartName, part: Part },
    /// Asks whether the peer has every file part committed up to `index`, waiting up to `ttl_ms`.
    Filled { shard: ShardId, index: u64, ttl_ms: u64 },
    /// Ephemeral events to deliver once the peer has applied this index.
    Live { shard: ShardId, applied: u64, events: Vec<LiveEvent> },
    /// Wraps the handshake of a node with non-default store thresholds, as in some tests.
    WithThresholds { thresholds: Thresholds, greeting: Bytes },
    /// [`Call::StorePart`] with only the bytes that follow a shorter version.
    ExtendPart { shard: ShardId, name: PartName, part: Part, shorter: Part, rest: Bytes },
    /// A request about streamed text, handled once `applied` is reached.
    Text { shard: ShardId, applied: u64, message: (ConversationId, u64), request: TextRequest },
    /// An object storage request.
    Bucket { shard: ShardId, call: Box<BucketCall> },
    /// [`Call::Forward`] behind another batch.
    ForwardAfter {
        shard: ShardId,
        origin: Origin,
        after: Predecessor,
        ttl_ms: u64,
        commands: Vec<Command>,
    },
    /// Requests the users who cost the peer most.
    Usage,
    /// A forwarded batch of [lazy](crate::lazy) commands, which may wait at most `wait_ms` for others.
    ForwardDeferred {
        shard: ShardId,
        origin: Origin,
        after: Option<Predecessor>,
        ttl_ms: u64,
        wait_ms: u64,
        commands: Vec<Command>,
    },
    /// Asks which of these users have, or just had, a foreground connection.
    AskForeground { users: Vec<UserId> },
    /// Asks whether the peer has or wants its turn to [rebuild](crate::rebuilds) its engine.
    Rebuilding,
    /// Uses up a link to a page, which the called node has created.
    RedeemLink { secret: String },
}

/// Why a request to the leader failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LeaderError {
    /// The callee is not the leader, and did nothing. Carries a leader hint.
    NotLeader(Option<NodeId>),
    /// It may or may not take effect.
    Unknown,
    /// A newer batch of the same sender came first. Nothing was done by this call.
    Stale,
    /// The batch is over the bounds of an entry. Nothing was done.
    TooLarge,
}

/// A peer's response.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// To [`Call::Hello`].
    Hello(Hello),
    /// To [`Call::Raft`].
    Raft(Bytes),
    /// To [`Call::Forward`]: the entry's index and each command's outcome.
    Forward(Result<(u64, Vec<Outcome>), LeaderError>),
    /// To [`Call::ReadIndex`].
    ReadIndex(Result<ReadPoint, LeaderError>),
    /// To [`Call::Claims`].
    Claimed,
    /// The call is not taken at all.
    Refused(String),
    /// To [`Call::AskOnline`]: those users who have any device there.
    Online(Vec<OnlineUser>),
    /// To [`Call::Online`], [`Call::Typing`], [`Call::Traced`] and [`Call::StorePart`].
    Ack,
    /// To [`Call::ChangeNodes`].
    NodesChanged(Result<NodeChanged, NodeChangeError>),
    /// To [`Call::Health`].
    Health(Health),
    /// To any call of a node that does not belong to the cluster any more: why not.
    Removed(String),
    /// To [`Call::State`]: a part, or why there is none.
    State(Result<SnapshotChunk, String>),
    /// To [`Call::Rejoin`].
    Granted(Granted),
    /// To [`Call::NodeHistory`].
    NodeHistory(NodeHistory),
    /// To [`Call::Greeting`].
    Greeting(Greeting),
    /// To [`Call::Greeting`] of a node that runs on an older copy of its data folder.
    Outdated(String),
    /// To [`Call::Members`].
    Members(BTreeMap<NodeId, MemberNode>),
    /// To [`Call::AuthorityKey`]: the key in PEM, if the called node has it.
    AuthorityKey(Option<String>),
    /// To [`Call::Latency`].
    Latency(Report),
    /// To [`Call::FetchPart`].
    Part(Option<Bytes>),
    /// To [`Call::Filled`].
    Filled(bool),
    /// To [`Call::Live`].
    Gaps(Vec<Gap>),
    /// To [`Call::Text`].
    Text(Option<String>),
    /// To [`Call::Bucket`].
    Bucket(BucketAnswer),
    /// To [`Call::Usage`], in the service's encoding.
    Usage(Bytes),
    /// To [`Call::AskForeground`].
    Foreground(Vec<UserId>),
    /// To [`Call::Rebuilding`].
    Rebuilding(bool),
    /// To [`Call::RedeemLink`], in the service's encoding.
    Link(Option<String>),
}

/// The `serde` variant index of [`Call::Raft`].
const RAFT: u32 = 1;

/// Encodes a [`Call::Raft`] as a header followed by the message's buffers.
pub(crate) fn raft_call(shard: ShardId, message: &[Bytes]) -> Vec<Bytes> {
    let mut to = codec::Writer::default();
    to.put(&(RAFT, shard));
    to.put_bytes(message);
    to.finish()
}

/// Decodes a call; a message between replicas is a part of its bytes.
pub(crate) fn decode_call(bytes: &Bytes) -> Result<Call, Fault> {
    const WHAT: &str = "peer call";
    let mut from = codec::Reader::new(WHAT, bytes, MAX_FRAME_BYTES)?;
    if from.take::<u32>()? != RAFT {
        return decode(WHAT, bytes);
    }
    let call = Call::Raft { shard: from.take()?, message: from.take_bytes()? };
    from.finish()?;
    Ok(call)
}

/// A duration in its wire format: whole milliseconds.
pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Decodes what [`codec::encode`] made of a message; `what` names it in errors.
pub(crate) fn decode<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> Result<T, Fault> {
    codec::decode(what, bytes, MAX_FRAME_BYTES)
}

#[cfg(test)]
mod tests;
