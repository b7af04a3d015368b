//! Peer messages as bytes: versioned by the store's codec, capped, and opaque to the transport that carries them.

use std::io;
use std::slice;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use roost_storage::model::LogPosition;
use roost_storage::{Fault, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::types::{Entry, LogId, Membership, Proposal, StoredMembership, TypeConfig, Vote};

/// Largest peer message, in bytes: a read for replication, or one entry of the largest size, with
/// space for the envelope.
pub const MAX_MESSAGE_BYTES: usize = 8 * 1024 * 1024;

const _: () = assert!(roost_storage::limits::MAX_ENTRY_BYTES * 3 / 2 <= MAX_MESSAGE_BYTES);

/// Entries that one message may carry: far more than a leader sends, and few enough for memory.
pub(crate) const MAX_APPEND_ENTRIES: u64 = 4_096;

/// Bytes of a snapshot that one message carries.
pub const SNAPSHOT_CHUNK_BYTES: usize = 1024 * 1024;

/// A Raft request to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Entries, or a heartbeat without any.
    Append(AppendEntriesRequest<TypeConfig>),
    /// A candidate asks for a vote.
    Vote(#[serde(with = "vote_request")] VoteRequest<TypeConfig>),
    /// A pre-vote request.
    PreVote(#[serde(with = "vote_request")] VoteRequest<TypeConfig>),
    /// The leader hands over.
    TransferLeader(TransferLeaderRequest<TypeConfig>),
    /// A chunk of a snapshot file.
    SnapshotChunk {
        /// The transfer's ID, chosen by the sender.
        transfer: u64,
        /// The chunk's offset. A transfer is contiguous from 0.
        offset: u64,
        /// The chunk's data.
        bytes: Bytes,
    },
    /// The file is complete: install it.
    SnapshotInstall {
        /// The transfer.
        transfer: u64,
        /// The file's length in bytes.
        len: u64,
        /// The leader's vote.
        vote: Vote,
        /// The last entry that the snapshot includes.
        last: Option<LogPosition>,
        /// The membership at that point.
        membership: StoredMembership,
    },
}

/// A Raft response.
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// To [`Request::Append`].
    Append(AppendReply),
    /// To [`Request::Vote`] and [`Request::PreVote`].
    Vote(VoteResponse<TypeConfig>),
    /// To [`Request::TransferLeader`].
    TransferLeader(openraft::raft::TransferLeaderResponse<TypeConfig>),
    /// To [`Request::SnapshotChunk`].
    SnapshotChunk,
    /// To [`Request::SnapshotInstall`].
    SnapshotInstall(SnapshotResponse<TypeConfig>),
    /// The request failed, for this reason.
    Failed(String),
    /// To a snapshot chunk: the disk is full, and the transfer is aborted.
    NoDiskSpace,
}

/// A follower's answer to an append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendReply {
    /// All entries are durable.
    Success,
    /// The entries up to this one are durable.
    PartialSuccess(Option<LogId>),
    /// Its log lacks the preceding entry.
    Conflict,
    /// It knows a later term.
    HigherVote(Vote),
}

impl AppendReply {
    /// Whether all entries are durable.
    pub fn is_success(&self) -> bool {
        *self == Self::Success
    }

    pub(crate) fn of(result: AppendResult<TypeConfig>) -> Self {
        result.map_or_else(
            |error| match error {
                AppendError::Conflict { .. } => Self::Conflict,
                AppendError::HigherVote(vote) => Self::HigherVote(vote),
            },
            |_| Self::Success,
        )
    }
}

/// The released format says whether a candidate takes over from a leader, but not from which. The voter fills that in.
mod vote_request {
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use super::{LogId, TypeConfig, Vote, VoteRequest};

    pub(super) fn serialize<S: Serializer>(
        it: &VoteRequest<TypeConfig>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        (it.vote, it.last_log_id, it.leadership_transfer_from.is_some()).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<VoteRequest<TypeConfig>, D::Error> {
        let (vote, last_log_id, is_transfer) = <(Vote, Option<LogId>, bool)>::deserialize(from)?;
        Ok(VoteRequest { vote, last_log_id, leadership_transfer_from: is_transfer.then_some(vote) })
    }
}

/// The `serde` variant indexes of an append request and of the entry payloads.
const APPEND: u32 = 0;
const BLANK: u32 = 0;
const BATCH: u32 = 1;
const MEMBERSHIP: u32 = 2;
/// An append that was sent before the previous one was answered. Older builds do not know it.
const PIPELINED_APPEND: u32 = 16;

/// Encodes a request in pieces, which share the entries' batches.
pub fn encode_request(request: &Request) -> Vec<Bytes> {
    let Request::Append(append) = request else { return vec![codec::encode(request).into()] };
    encode_append(append, false)
}

pub(crate) fn encode_append(
    append: &AppendEntriesRequest<TypeConfig>,
    is_pipelined: bool,
) -> Vec<Bytes> {
    let mut to = codec::Writer::default();
    let kind = if is_pipelined { PIPELINED_APPEND } else { APPEND };
    to.put(&(kind, &append.vote, &append.prev_log_id, append.entries.len() as u64));
    for entry in &append.entries {
        match &entry.payload {
            EntryPayload::Normal(Proposal(batch)) => {
                to.put(&(&entry.log_id, BATCH));
                to.put_bytes(slice::from_ref(batch));
            }
            _ => to.put(entry),
        }
    }
    to.put(&append.leader_commit);
    to.finish()
}

/// Decodes a request, whose entries' batches are parts of `bytes`.
///
/// # Errors
/// What is wrong with it.
pub fn decode_request(bytes: &Bytes) -> io::Result<Request> {
    const WHAT: &str = "peer request";
    let mut from = codec::Reader::new(WHAT, bytes, MAX_MESSAGE_BYTES)?;
    if !matches!(from.take::<u32>()?, APPEND | PIPELINED_APPEND) {
        return decode(WHAT, bytes);
    }
    let (vote, prev_log_id, count) = from.take::<(Vote, Option<LogId>, u64)>()?;
    if count > MAX_APPEND_ENTRIES {
        return Err(Fault::corrupt(format!("an append of {count} entries")).into());
    }
    let mut entries = Vec::new();
    for _ in 0..count {
        let (log_id, kind) = from.take::<(LogId, u32)>()?;
        let payload = match kind {
            BATCH => EntryPayload::Normal(Proposal(from.take_bytes()?)),
            BLANK => EntryPayload::Blank,
            MEMBERSHIP => EntryPayload::Membership(from.take::<Membership>()?),
            _ => return Err(Fault::corrupt("an entry of an unknown kind").into()),
        };
        entries.push(Entry::new(log_id, payload));
    }
    let leader_commit = from.take()?;
    from.finish()?;
    Ok(Request::Append(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }))
}

/// Whether a request is an append that may have overtaken the one before it.
pub(crate) fn is_pipelined(bytes: &Bytes) -> bool {
    let kind = codec::Reader::new("peer request", bytes, MAX_MESSAGE_BYTES)
        .and_then(|mut from| from.take::<u32>());
    matches!(kind, Ok(PIPELINED_APPEND))
}

/// Decodes what [`codec::encode`] made of a message; `what` names it in errors.
pub(crate) fn decode<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> io::Result<T> {
    Ok(codec::decode(what, bytes, MAX_MESSAGE_BYTES)?)
}
