//! Deliberate bugs, which prove that the simulation finds such bugs.
//!
//! They exist only with the `planted` feature, which the simulation enables in workspace builds. It changes nothing
//! else, and a bug is dormant until a test selects it for its process, which `roost` never does. Without the feature,
//! [`is`] is a constant `false`. Each call site is the line that upholds the guarantee in question.

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident = $name:literal,)*) => {
        /// A bug.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All planted bugs.
            pub const ALL: &[Self] = &[$(Self::$bug,)*];

            /// Its name.
            pub fn name(self) -> &'static str {
                match self { $(Self::$bug => $name,)* }
            }
        }
    };
}

bugs! {
    /// The log does not sync what it reports as durable.
    SkipFsync = "skip-fsync",
    /// An append is reported as durable before it is written.
    AckBeforeFsync = "ack-before-fsync",
    /// An acknowledgement is answered before it is committed.
    AckBeforeCommit = "ack-before-commit",
    /// Dedup lookups never find a client ID.
    NoDedup = "no-dedup",
    /// After a restart, earlier requests are treated as new.
    NothingLearned = "nothing-learned",
    /// Each node applies a batch with its own clock.
    ClockInApply = "clock-in-apply",
    /// A fresh read does not ask the leader.
    StaleRead = "stale-read",
    /// A read does not wait for the applied index that its client carries.
    AppliedIgnored = "applied-ignored",
    /// A checkpoint claims one more entry than it contains.
    AppliedAhead = "applied-ahead",
    /// A vote is not saved.
    VoteNotSaved = "vote-not-saved",
    /// Every fifth message misses one of its recipients.
    PartialFanOut = "partial-fan-out",
    /// Sessions get no wake-up hints, and do not poll.
    HintLost = "hint-lost",
    /// Connecting moves the cursor to what will be pushed.
    CursorByPush = "cursor-by-push",
    /// A cached record is not refreshed when it leaves the hot tier again.
    RecentNotRenewed = "recent-not-renewed",
    /// Cached messages are not invalidated by edits and recalls.
    StaleSegment = "stale-segment",
    /// A snapshot leaves the dedup window out.
    SnapshotWithoutDedup = "snapshot-without-dedup",
    /// Recovery replays only half of an interrupted checkpoint.
    HalfJournal = "half-journal",
    /// The log is purged a few entries too far.
    PurgeTooFar = "purge-too-far",
    /// A command is reported as not executed because its node stopped.
    UndoneWhenStopped = "undone-when-stopped",
    /// A busy node executes a command that it rejected.
    RefusedYetDone = "refused-yet-done",
    /// Lifetimes end by the reading node's clock alone.
    ClockInTtl = "clock-in-ttl",
    /// A message loses its content before it expires.
    EmptiedEarly = "emptied-early",
    /// The dedup window ends at once.
    WindowEndsEarly = "window-ends-early",
    /// A removed member is notified, but stays in the group.
    RemovedStays = "removed-stays",
    /// A trimmed queue is shown from its second item on.
    HeadOffByOne = "head-off-by-one",
    /// A trimmed edit item stays counted.
    EditStaysCounted = "edit-stays-counted",
    /// A conversation that keeps messages until they are delivered waits for one device of each member.
    DeliveredToOne = "delivered-to-one",
    /// Pushes ignore the flow control window.
    WindowIgnored = "window-ignored",
    /// A disk that fails while a snapshot arrives does not stop the node.
    SnapshotFaultIgnored = "snapshot-fault-ignored",
    /// A wiped node is accepted under its old ID.
    WipedTakenBack = "wiped-taken-back",
    /// A removed node keeps serving.
    RemovedServesOn = "removed-serves-on",
    /// Message segments are cut, and their reader's bound is set, as if no message had `data`, mentions or reactions.
    SegmentsWithoutData = "segments-without-data",
    /// Messages that are newer than the evidence of their delivery are released, and nothing checks that again.
    StaleRelease = "stale-release",
    /// Messages are evicted when other programs' files fill a disk, whether or not that helps.
    EvictsForForeignFiles = "evicts-for-foreign-files",
    /// Heartbeats and elections keep the timers of a local network, whatever latency is expected.
    TimersNotScaled = "timers-not-scaled",
    /// A message is written into a subscriber's queue before the events of its streams that came earlier.
    MessageDoesNotSeal = "message-does-not-seal",
    /// A read takes the tails of a user's streams at different moments.
    TailsOfTwoMoments = "tails-of-two-moments",
    /// After a start, the subscribers of a stream get written references too.
    WrittenAndSubscribed = "written-and-subscribed",
    /// A stream without subscribers drops its events, though former members' queues refer to them.
    FloorIgnoresFormerMembers = "floor-ignores-former-members",
    /// A part of a file is reported as stored before it is synced.
    PartNotSynced = "part-not-synced",
    /// A part of a file counts as stored once one node has it.
    PartOnOneNode = "part-on-one-node",
    /// The deletion of a file does not check again that nothing holds it.
    HeldFileDropped = "held-file-dropped",
    /// A failed attempt of an upload ends the file, also if another attempt has completed it.
    FailedAttemptEndsFile = "failed-attempt-ends-file",
    /// Only the leader keeps the parts of deleted files that a backup needs.
    OnlyLeaderKeepsParts = "only-leader-keeps-parts",
    /// A node that is cut off from the leader keeps its clients.
    CutOffServesOn = "cut-off-serves-on",
    /// A batch that a node forwards again is applied again.
    BatchAppliedTwice = "batch-applied-twice",
    /// A restored cluster assigns the IDs that the lost history has used.
    RestoreReusesIds = "restore-reuses-ids",
    /// Nodes drop their parts of a file while it is still being copied to the bucket.
    PartsDroppedEarly = "parts-dropped-early",
    /// A file counts as moved without being read back from the bucket.
    ObjectNotVerified = "object-not-verified",
    /// A pipelined batch is applied before its predecessor, if that comes late.
    BatchOvertakes = "batch-overtakes",
    /// A node that resumes an earlier copy of itself is accepted, since it names a known start.
    ResumedTakenBack = "resumed-taken-back",
    /// A hub advances a site's position without its write.
    PositionWithoutWrite = "position-without-write",
    /// A site applies its hub's state over an unconfirmed change.
    StateOverUnconfirmed = "state-over-unconfirmed",
    /// A hub sends a site the changes of conversations that its people may not read.
    UnfilteredEvent = "unfiltered-event",
    /// A message's ID has no hash, so a restored place gives one ID to two messages.
    IdWithoutHash = "id-without-hash",
}

#[cfg(feature = "planted")]
mod chosen {
    use std::sync::OnceLock;

    use super::Bug;

    static CHOSEN: OnceLock<Bug> = OnceLock::new();

    /// Chooses the process's bug, once.
    pub fn choose(bug: Bug) {
        // A second choice would be the tests' own mistake; the first one stays.
        let _ = CHOSEN.set(bug);
    }

    /// Whether this bug was chosen.
    pub fn is(bug: Bug) -> bool {
        CHOSEN.get() == Some(&bug)
    }
}

#[cfg(feature = "planted")]
pub use chosen::{choose, is};

/// Always `false` without the `planted` feature.
#[cfg(not(feature = "planted"))]
#[inline(always)]
pub const fn is(_bug: Bug) -> bool {
    false
}
