//! Bugs on purpose, to prove that the simulation finds such bugs.
//!
//! They exist only with the feature `planted`, which the simulation brings into a build of the whole workspace. It changes
//! nothing else, and a bug is dormant until a test chooses it for its process, which `roost` never does. Without the feature,
//! [`is`] is a constant `false`. Each place that asks is the one line in which the promise is kept.

macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident = $name:literal,)*) => {
        /// A bug.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        impl Bug {
            /// All of them.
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
    /// A client id is never found again.
    NoDedup = "no-dedup",
    /// After a start, requests of before are taken for new ones.
    NothingLearned = "nothing-learned",
    /// Each node applies a batch with its own clock.
    ClockInApply = "clock-in-apply",
    /// A fresh read does not ask the leader.
    StaleRead = "stale-read",
    /// A read does not wait for the applied index that its client carries.
    AppliedIgnored = "applied-ignored",
    /// A checkpoint says that it holds one entry more than it does.
    AppliedAhead = "applied-ahead",
    /// A vote is not saved.
    VoteNotSaved = "vote-not-saved",
    /// Every fifth message misses one of its recipients.
    PartialFanOut = "partial-fan-out",
    /// Sessions get no hints, and do not look by themselves.
    HintLost = "hint-lost",
    /// Connecting moves the cursor to what will be pushed.
    CursorByPush = "cursor-by-push",
    /// What is known of a record that left the hot tier once is not renewed when it leaves it again.
    RecentNotRenewed = "recent-not-renewed",
    /// Messages that readers keep in memory stay as they are when they are edited or taken back.
    StaleSegment = "stale-segment",
    /// A snapshot leaves the dedup window out.
    SnapshotWithoutDedup = "snapshot-without-dedup",
    /// Of an interrupted checkpoint, only half of the changes are put again.
    HalfJournal = "half-journal",
    /// The log is purged a few entries too far.
    PurgeTooFar = "purge-too-far",
    /// A command is called undone because its node stopped.
    UndoneWhenStopped = "undone-when-stopped",
    /// A command that a busy node refuses is carried out all the same.
    RefusedYetDone = "refused-yet-done",
    /// Lifetimes end by the reading node's clock alone.
    ClockInTtl = "clock-in-ttl",
    /// What has a lifetime loses its content before that has ended.
    EmptiedEarly = "emptied-early",
    /// The dedup window ends at once.
    WindowEndsEarly = "window-ends-early",
    /// Who is removed from a group is told so, and stays in it.
    RemovedStays = "removed-stays",
    /// A queue that let go of items is shown from its second one on.
    HeadOffByOne = "head-off-by-one",
    /// What a queue lets go of stays counted, where it told of an edit.
    EditStaysCounted = "edit-stays-counted",
    /// A conversation that keeps messages until they are delivered waits for one device of each member.
    DeliveredToOne = "delivered-to-one",
    /// Pushes go on past the window.
    WindowIgnored = "window-ignored",
    /// A disk that fails while a snapshot arrives does not stop the node.
    SnapshotFaultIgnored = "snapshot-fault-ignored",
    /// A node that lost its disk is taken for the one that it was.
    WipedTakenBack = "wiped-taken-back",
    /// A node that was removed goes on as if it had not been.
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
    /// A pipelined batch is applied before its predecessor, if that comes late.
    BatchOvertakes = "batch-overtakes",
    /// A restored cluster assigns the IDs that the lost history has used.
    RestoreReusesIds = "restore-reuses-ids",
    /// Nodes drop their parts of a file while it is still being copied to the bucket.
    PartsDroppedEarly = "parts-dropped-early",
    /// A file counts as moved without being read back from the bucket.
    ObjectNotVerified = "object-not-verified",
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

/// Whether this bug was chosen: it is not here.
#[cfg(not(feature = "planted"))]
#[inline(always)]
pub const fn is(_bug: Bug) -> bool {
    false
}
