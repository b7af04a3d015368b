//! The bounds of the store's shared machinery. Each feature has its own beside its code.
//!
//! A bound that depends on another is proven at compile time at the end of this file.

pub use roost_storage_base::limits::{
    ENGINE_CACHE_BYTES, MAX_DECODE_BYTES, MAX_ENGINE_BATCH_KEYS, MAX_ENTRY_BYTES,
    TARGET_ENGINE_BATCH_BYTES,
};

use crate::bots::MAX_ANSWERS;
use crate::conversations::{MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES};
use crate::members::{
    MAX_BANNED, MAX_LISTED_MEMBERS, MAX_MEMBERS_PER_COMMAND, MAX_MEMBERS_TOLD_OF_CHANGES,
};
use crate::messages::{ENDINGS_BLOCK, MAX_BODY_BYTES};
use crate::replay::MAX_MEMBERS_WITHOUT_STREAMS;
use crate::retention::{EXPIRED_KEPT_MS, MAX_EXPIRED_PER_COMMAND};
use crate::streams::{MAX_SUBSCRIPTIONS, STREAM_MEMBERS};
use crate::webhooks::{MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS};

/// Longest user, device, conversation or client id, in bytes.
pub const MAX_ID_BYTES: usize = 64;
/// Most references that one command may append, over all queues.
pub const MAX_FAN_OUT: usize = 100_000;
/// Most items, messages or conversations in one page of a query.
pub const MAX_PAGE: usize = 500;
/// How long a client id names the same send, in milliseconds (24 h).
pub const DEDUP_WINDOW_MS: u64 = 24 * 60 * 60 * 1_000;
/// Records of the dedup window that a filter in memory knows, so that new requests need not be looked
/// up; with more in the window, all are. 60 MiB at most.
pub const MAX_SEEN_RECORDS: usize = 40 * 1024 * 1024;
/// Records that the filter takes in from the store behind one checkpoint, after a start.
pub const LEARN_STEP_RECORDS: usize = 1024 * 1024;
/// Most expired dedup records that one command removes; more than one, so that the backlog shrinks.
pub const DEDUP_EXPIRE_PER_COMMAND: usize = 4;
/// How far two clocks may be apart and still count as the same, in milliseconds (a minute).
pub const CLOCK_SKEW_MS: u64 = 60 * 1_000;
/// How long a clock has to run on at the most until a jump of it is believed, in milliseconds (a day).
pub const CLOCK_STAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// How far stamps may be ahead of the settled time and still end lifetimes for readers, in milliseconds (a week).
/// Readers only lose sight of what expired; clients that are told so may take it for the last word.
pub const TIME_JUMP_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// How often stamps may come back within one dedup window and be told apart.
pub const MAX_CAME_BACK: usize = 256;
/// Jumps of the stamps that the state remembers, to come back to where they began.
pub const MAX_JUMPS: usize = 16;
/// Lives of the cluster that the state remembers: processes that led, one after the other.
pub const MAX_EPOCHS: usize = 1_024;
/// Most nodes that may leave a cluster in its life.
pub const MAX_RETIRED_NODES: usize = 4_096;
/// Longest note.
pub const MAX_METADATA_BYTES: usize = 4 * 1024;
/// Commands at which one step of the search for long queues, or for messages to release, ends.
pub const STEP_COMMANDS: usize = 1_000;
/// Records read at which such a step ends.
pub const STEP_RECORDS: u64 = 100_000;
/// Most commands that such a step finds for one conversation, and that a step of another search finds in all.
pub const MAX_TRIMS: usize = 64;
/// Most records that one entry removes because what they belonged to is gone. The rest is left to later entries.
pub const GARBAGE_PER_ENTRY: usize = 2_048;
/// Processes whose newest batch the state remembers: four for each node of the largest cluster.
pub const MAX_ORIGINS: usize = 64;
/// Batches that one process may have in flight. The state keeps their replies.
pub const MAX_BATCHES_IN_FLIGHT: usize = 32;
/// Most IDs that a restore skips. Reports' numbers stay exact in JavaScript through 500 restores in a row.
pub const MAX_SKIPPED_IDS: u64 = 1 << 44;
/// Most commands in one log entry.
pub const MAX_BATCH_COMMANDS: usize = 1_024;
/// Commands are gathered into one entry up to this many bytes of bodies.
pub const TARGET_BATCH_BYTES: usize = 1024 * 1024;
/// Commands are gathered into one entry up to about this many references, over all queues.
pub const TARGET_BATCH_REFERENCES: usize = 2 * MAX_FAN_OUT;
/// Dirty state that the hot tier may hold before proposals wait, in bytes.
pub const DEFAULT_DIRTY_BYTES: usize = 256 * 1024 * 1024;
/// A stored queue segment is closed once it has this many spans; a stretch counts as one for each of its streams.
pub const QUEUE_SEGMENT_SPANS: usize = 256;
/// A stored queue segment below this many bytes takes in the references that follow it.
pub const QUEUE_SEGMENT_MERGE_BYTES: usize = 2 * 1024;
/// A stored message segment is closed once it has this many bytes.
pub const MESSAGE_SEGMENT_BYTES: usize = 32 * 1024;
/// Most messages in a stored segment, however short they are.
pub const MESSAGE_SEGMENT_MESSAGES: usize = 1_000;
/// Most records in one stored segment of the dedup window: a retry of an old send reads one.
pub const DEDUP_SEGMENT_RECORDS: usize = 128;
/// Decoded message segments that queries keep for each other, in bytes.
pub const SEGMENT_CACHE_BYTES: usize = 16 * 1024 * 1024;
/// Longest key of the cold tier, without the shard in front, in bytes.
pub const MAX_KEY_BYTES: usize = 512;
/// Largest value of the cold tier, in bytes: the one bound of its writer and of all its readers. Stores of layouts 6 and 7
/// have message segments of up to 1 MiB, and a message in them may get longer when it is emptied.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024 + MESSAGE_SEGMENT_MESSAGES * EMPTIED_GROWTH_BYTES;
/// What emptying adds to a message at most: a deleted sender's successor, an end, and when it changed.
const EMPTIED_GROWTH_BYTES: usize = 64;
/// A store gives back room on the disk once it let go of one byte in so many there.
pub const RECLAIM_SHARE: u64 = 16;
/// Nor does it for less than this, in bytes.
pub const RECLAIM_MIN_BYTES: u64 = 1024 * 1024;
/// Bytes of keys and values at which a frame of a journal or snapshot file is closed.
pub const TARGET_FRAME_BYTES: usize = 256 * 1024;
/// Largest frame of a journal or snapshot file, in bytes: one largest change on top of a full frame.
pub const MAX_FRAME_BYTES: usize = 1536 * 1024;

const _: () = assert!(MAX_MEMBERS_PER_COMMAND <= MAX_MEMBERS_TOLD_OF_CHANGES);
const _: () = assert!(MAX_LISTED_MEMBERS <= MAX_MEMBERS_TOLD_OF_CHANGES);
const _: () = assert!(MAX_MEMBERS_WITHOUT_STREAMS <= MAX_FAN_OUT);
const _: () = assert!(MAX_LISTED_MEMBERS <= STREAM_MEMBERS);
const _: () = assert!(DEDUP_EXPIRE_PER_COMMAND > 1);
const _: () = assert!(TARGET_BATCH_BYTES + 2 * MAX_BODY_BYTES <= MAX_ENTRY_BYTES);
const _: () = assert!(TARGET_BATCH_BYTES + MAX_ANSWERS * 2 * MAX_BODY_BYTES <= MAX_ENTRY_BYTES);
const _: () = assert!(MAX_ENTRY_BYTES * 4 <= DEFAULT_DIRTY_BYTES);
const _: () =
    assert!(TARGET_FRAME_BYTES + MAX_KEY_BYTES + MAX_VALUE_BYTES + 64 * 1024 <= MAX_FRAME_BYTES);
const _: () = assert!(MAX_FRAME_BYTES <= MAX_DECODE_BYTES);
const _: () =
    assert!((QUEUE_SEGMENT_SPANS + MAX_SUBSCRIPTIONS) * (3 * MAX_ID_BYTES + 32) <= MAX_VALUE_BYTES);
const _: () = assert!(MESSAGE_SEGMENT_BYTES + 2 * MAX_BODY_BYTES <= MAX_VALUE_BYTES / 2);
const _: () = assert!(MESSAGE_SEGMENT_MESSAGES as u64 <= MAX_EXPIRED_PER_COMMAND);
const _: () = assert!(DEDUP_SEGMENT_RECORDS * (3 * MAX_ID_BYTES + 64) <= MAX_VALUE_BYTES);
const _: () = assert!(MAX_MEMBERS_TOLD_OF_CHANGES * (MAX_ID_BYTES + 16) <= MAX_VALUE_BYTES);
const _: () = assert!(ENDINGS_BLOCK as usize * 18 + 16 <= MAX_VALUE_BYTES);
// The state: both lists of lives, the nodes that left, the webhooks with texts of 256 bytes, and the membership.
const _: () = assert!(
    (2 * MAX_EPOCHS + MAX_CAME_BACK) * 18
        + MAX_RETIRED_NODES * 9
        + MAX_WEBHOOKS * (MAX_URL_BYTES + (MAX_WEBHOOK_SECRETS + MAX_WEBHOOK_KINDS + 2) * 260)
        + 64 * 1024
        <= MAX_VALUE_BYTES
);
const _: () = assert!(MAX_BATCH_COMMANDS * (MAX_ID_BYTES + 16 * MAX_ANSWERS) <= MAX_VALUE_BYTES);
const _: () = assert!(MAX_BANNED * (MAX_ID_BYTES + 2) <= MAX_VALUE_BYTES);
const _: () = assert!(MAX_NAME_BYTES + MAX_ID_BYTES + 5 <= MAX_KEY_BYTES);
const _: () = assert!(MAX_CONVERSATION_KEY_BYTES + 3 <= MAX_KEY_BYTES);
const _: () = assert!(CLOCK_SKEW_MS <= EXPIRED_KEPT_MS);
const _: () = assert!(CLOCK_SKEW_MS < TIME_JUMP_MS);
