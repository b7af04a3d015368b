//! What an export does with each kind of stored record. A new kind or table does not compile until it is listed here.

use crate::catalogue::Kind;
use crate::store::keys::Table;

enum Fate {
    Exported,
    /// An index that an import rebuilds, or this cluster's own bookkeeping.
    Derived,
    LeftOut(&'static str),
}

macro_rules! fates {
    ($($fate:expr => [$($kind:ident),*; $($table:ident),*])*) => {
        const FATES: &[Fate] = &[$($fate),*];
        const _: fn(Kind, Table) = |($($(| Kind::$kind)*)*), ($($(| Table::$table)*)*)| ();
    };
}

fates! {
    Fate::Exported => [
        Preferences, Reaction, Card, Profile, Relation, Bans, Mute, Stay, Member, Deletion, ReusedName,
        ClearedHistory, Access, SignOut, MentionsOnly, File, FilePart, Picture, StreamingMessage,
        ConversationKey, FileQuota, StoppedMessage;
        Messages, Membership, Members, Conversation, User, Revision, Metadata
    ]
    Fate::Derived => [
        Mentions, BlockedBy, DeletionStep, Trace, TraceMigration, Eviction, ReleaseTimes,
        IntroducedReactions, BlockHolders, WrittenMember, StreamOwner, StreamAdmin, FileByOwner, FileUsage,
        DeliveredBySender, ThreadReply, ThreadReplyEnd, ConversationByKey, ConversationName, UserName,
        NameMigration, ForwardedBatch, SkippedIds, GarbageQueue, Garbage, FileDetails, UnsentByTime,
        EndedFile, DeliveredByTime, DeliveredInDeleted, MessageWithFiles, BackupHolds, KeptByHold,
        ErasedFiles, FileMigration, OwnUnread, FilePlacement, PlacementByStage, ObjectDeletion, Expiry,
        ExpiryMigration, UnsettledBatch, DeliveredTo; Ending, Departure
    ]
    Fate::LeftOut("the cluster's settings, with its policies, filter and queue limits") => [
        Setting, DefaultQueueLimits, QueueLimits, EvictionSettings, FileBucket, BucketRelocation;
    ]
    Fate::LeftOut("devices and their queues, push tokens and WeChat links") => [
        PushToken, PushTokenOwner, PushTokenTime, Badge, Link, AwaitedMedia, Stream, StreamBlock; Queue, Device
    ]
    Fate::LeftOut("webhooks and bots") => [
        BotReplies, WebhookOptions, WebhookDrops, WebhookBacklog;
    ]
    Fate::LeftOut("reports") => [
        Report, LastReport, ReportByReporter, ReportBySubject;
    ]
    Fate::LeftOut("last-seen times") => [
        LastSeen;
    ]
    Fate::LeftOut("files that no message or picture has") => [
        UnheldFile, DeliveredFiles, RemovedFile, KeptFile;
    ]
    Fate::LeftOut("the client IDs that recognize retries") => [
        UploadByClientId; Dedup, DedupRecords
    ]
    Fate::LeftOut("the records of earlier imports") => [
        UnfinishedImport, FinishedImport, ImportRestart, ImportedFact, OpenedImport, ErasedImport,
        DiscardedImport;
    ]
}

/// Descriptions of the data that exports always omit.
pub fn never_exported() -> impl Iterator<Item = &'static str> {
    FATES.iter().filter_map(|fate| if let Fate::LeftOut(what) = fate { Some(*what) } else { None })
}
