//! Every bound of the store, by name, in one place.
//!
//! A bound that depends on another is proven at compile time at the end of this file.

/// Longest user, device, conversation or client id, in bytes.
pub const MAX_ID_BYTES: usize = 64;
/// Longest message body, in bytes.
pub const MAX_BODY_BYTES: usize = 64 * 1024;
/// Longest content type, in bytes.
pub const MAX_CONTENT_TYPE_BYTES: usize = 128;
/// Longest conversation name, in bytes.
pub const MAX_NAME_BYTES: usize = 256;
/// Most members that one command may name.
pub const MAX_MEMBERS_PER_COMMAND: usize = 1_000;
/// Most members that a group or channel may have.
pub const MAX_MEMBERS: usize = 200_000;
/// The same before the eighth rules, which have no streams.
pub const MAX_MEMBERS_WITHOUT_STREAMS: usize = 100_000;
/// A conversation with more members gets a stream.
pub const STREAM_MEMBERS: usize = 5_000;
/// Most streams that a user subscribes to. In further large conversations it gets references of its own.
pub const MAX_SUBSCRIPTIONS: usize = 64;
/// Events in one stored block of a new stream.
pub const STREAM_BLOCK_EVENTS: u64 = 64;
/// Blocks that a stream removes at a time.
pub const TRIMMED_BLOCKS: usize = 256;
/// Most members, or notes about them, that one step of a conversion or of a conversation's deletion takes.
pub const MEMBERS_PER_STEP: u32 = 250;
/// In conversations of up to this many members, all learn who comes and goes. Before the fourth rules there were none
/// with more.
pub const MAX_MEMBERS_TOLD_OF_CHANGES: usize = 5_000;
/// Members up to which a conversation keeps one list of them; with more, each has a record of its own.
pub const MAX_LISTED_MEMBERS: usize = 1_024;
/// Most references that one command may append, over all queues.
pub const MAX_FAN_OUT: usize = 100_000;
/// In conversations of up to this many members, all learn how far the others have read. Each reads each message, so
/// that what it costs grows with the square.
pub const MAX_MEMBERS_TOLD_OF_READS: usize = 20;
/// Most devices that one user may have: for another one, the one that was unused for longest makes room.
pub const MAX_DEVICES_PER_USER: usize = 64;
/// The use of a device is noted once in so many milliseconds (a day).
pub const DEVICE_USE_MS: u64 = 24 * 60 * 60 * 1_000;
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
/// Longest message lifetime that a sender may ask for, in milliseconds (ten years).
pub const MAX_TTL_MS: u64 = 10 * 365 * 24 * 60 * 60 * 1_000;
/// How long a message's content stays after its lifetime, in milliseconds (a minute): a reader who began before
/// must not find it half gone.
pub const EXPIRED_KEPT_MS: u64 = 60 * 1_000;
/// Most messages that one command looks at for expired ones: more than a segment has.
pub const MAX_EXPIRED_PER_COMMAND: u64 = 1_024;
/// Stored segments that one step of the search for expired messages reads, of some 32 KiB each.
pub const EXPIRY_STEP_SEGMENTS: usize = 64;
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
pub const MAX_LIVES: usize = 1_024;
/// Most nodes that may leave a cluster in its life.
pub const MAX_RETIRED_NODES: usize = 4_096;
/// Most webhooks.
pub const MAX_WEBHOOKS: usize = 32;
/// Longest address of a webhook, in bytes.
pub const MAX_URL_BYTES: usize = 2_048;
/// Most secrets that a webhook's calls are signed with at a time.
pub const MAX_WEBHOOK_SECRETS: usize = 4;
/// Most kinds of events that a webhook names.
pub const MAX_WEBHOOK_KINDS: usize = 32;
/// Longest address of a conversation's picture, in bytes.
pub const MAX_PICTURE_BYTES: usize = 1_024;
/// Longest text with which one user asks another to be a contact, in bytes.
pub const MAX_GREETING_BYTES: usize = 1_024;
/// Most users that are banned from a conversation.
pub const MAX_BANNED: usize = 1_000;
/// Most pinned messages of a conversation.
pub const MAX_PINNED: usize = 32;
/// Most users that a message mentions.
pub const MAX_MENTIONS: usize = 50;
/// Most bytes of the application's own data that a message has, names included.
pub const MAX_DATA_BYTES: usize = 2 * 1024;
/// Longest reaction, in bytes: emoji are made of many characters.
pub const MAX_REACTION_BYTES: usize = 64;
/// Most different reactions to one message.
pub const MAX_REACTIONS: usize = 32;
/// Most of them that one member may be the first to use. Taking one back does not free its place: queues refer to it.
pub const MAX_REACTIONS_INTRODUCED: usize = MAX_REACTIONS / 2;
/// Members up to which all are told of a reaction.
pub const MAX_MEMBERS_TOLD_OF_REACTIONS: usize = 1_000;
/// Mentions that are remembered of each member.
pub const MAX_MENTIONS_KEPT: usize = 100;
/// Most files of one message.
pub const MAX_FILES_PER_MESSAGE: usize = 10;
/// Longest name of a file, in bytes.
pub const MAX_FILE_NAME_BYTES: usize = 255;
/// Longest part of a file, in bytes.
pub const MAX_PART_BYTES: u32 = 1024 * 1024;
/// Most parts of a file, which makes 4 GiB.
pub const MAX_PARTS: u32 = 4_096;
/// Most parts that one command commits.
pub const MAX_PARTS_PER_COMMAND: usize = 8;
/// What each file counts in a quota besides its length, in bytes.
pub const FILE_OVERHEAD_BYTES: u64 = 4_096;
/// How long a file that was never sent is kept after its last progress, in milliseconds (a day).
pub const UNSENT_FILE_MS: u64 = 24 * 60 * 60 * 1_000;
/// The same for an incomplete upload that cannot be resumed (an hour).
pub const STALLED_UPLOAD_MS: u64 = 60 * 60 * 1_000;
/// How long a message's files are kept after all devices have the message, with `until_delivered` (seven days).
pub const DELIVERED_FILE_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// Files, or delivered messages, at which one step of the search for unheld files looks.
pub const FILES_PER_STEP: usize = 500;
/// Parts after which a command deletes no further file.
pub const DROPPED_PARTS: u32 = 2_048;
/// Longest key of a conversation, in bytes.
pub const MAX_CONVERSATION_KEY_BYTES: usize = 256;
/// Users or conversations at which one page of a list looks, deleted ones included.
pub const LISTED_PER_PAGE: usize = 4 * MAX_PAGE;
/// Names from before the tenth rules that one command indexes.
pub const NAMES_PER_STEP: usize = 500;
/// Longest reason of a report, in bytes.
pub const MAX_REASON_BYTES: usize = 1_024;
/// Most open reports that one user has made.
pub const MAX_OPEN_REPORTS: usize = 100;
/// How long a report stays open at most, in milliseconds (90 days).
pub const REPORT_KEPT_MS: u64 = 90 * 24 * 60 * 60 * 1_000;
/// Reports at which one step of their expiry, or of a user's deletion, looks.
pub const REPORTS_PER_STEP: usize = 16;
/// Longest state of a linked device.
pub const MAX_LINK_BYTES: usize = 1024;
/// Longest note.
pub const MAX_NOTE_BYTES: usize = 4 * 1024;
/// Most settings that a cluster's nodes share.
pub const MAX_SETTINGS: usize = 64;
/// Most messages that a webhook's receiver answers a call with.
pub const MAX_ANSWERS: usize = 16;
/// Separate ranges of events that a bot is remembered to have replied to; beyond that the two oldest are joined.
pub const MAX_ANSWERED_RANGES: usize = 128;
/// References that a queue, or the feed, lets go of at a time.
pub const TRIM_STEP: u64 = 4_096;
/// Commands at which one step of the search for long queues, or for messages to release, ends.
pub const STEP_COMMANDS: usize = 1_000;
/// Records read at which such a step ends.
pub const STEP_RECORDS: u64 = 100_000;
/// Most commands that such a step finds for one conversation, and that a step of another search finds in all.
pub const MAX_TRIMS: usize = 64;
/// Users at whose queues one such step looks.
pub const TRIM_STEP_USERS: usize = 1_000;
/// Messages that a conversation lets go of at a time: all that is read for it holds sends up.
pub const RELEASED_PER_COMMAND: u64 = 512;
/// Conversations at which one step of the search for needless messages looks.
pub const RELEASE_STEP: usize = 4_000;
/// Messages at which one step of a user's deletion looks.
pub const ERASED_PER_COMMAND: u64 = 512;
/// Relations of each kind that one such step ends, and bans and remarks that it removes.
pub const ERASED_RELATIONS: usize = 64;
/// Work after which a command takes no further step of a deletion: messages read, and references written or removed.
pub const ERASE_WORK: u32 = 8_192;
/// Bytes of a rewritten message that count as one in that work, since the eleventh rules.
pub const ERASE_WORK_BYTES: usize = 128;
/// What a step, or a relation that it ends, counts in that work besides.
pub const ERASE_STEP_WORK: usize = 8;
/// Most traces of users that one command records.
pub const MAX_TRACES: usize = 1_000;
/// Steps in which it lets go of what is too old.
pub const FEED_MARKS: usize = 32;
/// Most records that one entry removes because what they belonged to is gone. The rest is left to later entries.
pub const GARBAGE_PER_ENTRY: usize = 2_048;
/// Processes whose newest batch the state remembers: four for each node of the largest cluster.
pub const MAX_ORIGINS: usize = 64;
/// Most IDs that a restore skips. Reports' numbers stay exact in JavaScript through 500 restores in a row.
pub const MAX_SKIPPED_IDS: u64 = 1 << 44;
/// Most commands in one log entry.
pub const MAX_BATCH_COMMANDS: usize = 1_024;
/// Largest log entry payload, in bytes.
pub const MAX_ENTRY_BYTES: usize = 4 * 1024 * 1024;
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
/// Messages whose ends one stored record tells.
pub const ENDINGS_BLOCK: u64 = 1_024;
/// A conversation list passes over this many messages that ended without a note of it, from before there were any,
/// to find the newest one that is still shown.
pub const LAST_MESSAGE_LOOKBACK: u64 = 1_024;
/// Largest value that the codec decodes, whatever its caller allows, in bytes.
pub const MAX_DECODE_BYTES: usize = 16 * 1024 * 1024;
/// Longest key of the cold tier, without the shard in front, in bytes.
pub const MAX_KEY_BYTES: usize = 512;
/// Largest value of the cold tier, in bytes: the one bound of its writer and of all its readers. Stores of layouts 6 and 7
/// have message segments of up to 1 MiB, and a message in them may get longer when it is emptied.
pub const MAX_VALUE_BYTES: usize = 1024 * 1024 + MESSAGE_SEGMENT_MESSAGES * EMPTIED_GROWTH_BYTES;
/// What emptying adds to a message at most: a deleted sender's successor, an end, and when it changed.
const EMPTIED_GROWTH_BYTES: usize = 64;
/// Most keys in one write batch of an engine: sled's memory explodes with large ones.
pub const MAX_ENGINE_BATCH_KEYS: usize = 32;
/// Bytes of keys and values at which an engine's write batch is closed.
pub const TARGET_ENGINE_BATCH_BYTES: usize = 1024 * 1024;
/// Memory that an engine may use for its block cache, in bytes.
pub const ENGINE_CACHE_BYTES: usize = 64 * 1024 * 1024;
/// A store gives back room on the disk once it let go of one byte in so many there.
pub const RECLAIM_SHARE: u64 = 8;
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
const _: () = assert!(MAX_ENTRY_BYTES <= MAX_DECODE_BYTES);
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
    (2 * MAX_LIVES + MAX_CAME_BACK) * 18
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
