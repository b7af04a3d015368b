//! What an export does with each kind of stored record. A new kind or table does not compile until it is listed here.

use crate::catalogue::Kind;
use crate::store::keys::Table;

enum ExportStatus {
    Exported,
    /// An index that an import rebuilds, or this cluster's own bookkeeping.
    Derived,
    Omitted(&'static str),
}

macro_rules! statuses {
    ($($status:expr => [$($kind:ident),*; $($table:ident),*])*) => {
        const STATUSES: &[ExportStatus] = &[$($status),*];
        const _: fn(Kind, Table) = |($($(| Kind::$kind)*)*), ($($(| Table::$table)*)*)| ();
    };
}

statuses! {
    ExportStatus::Exported => [
        Preferences, Reaction, Card, Profile, Relation, Bans, Mute, Stay, Member, Deletion, ReusedName,
        ClearedHistory, Access, SignOut, MentionsOnly, File, FilePart, Picture, StreamingMessage,
        ConversationKey, FileQuota, StoppedMessage, Controls, MemberLabel, Binding, LegalHolds, Preserved;
        Messages, Membership, Members, Conversation, User, Revision, Metadata
    ]
    ExportStatus::Derived => [
        Mentions, BlockedBy, DeletionStep, Trace, TraceMigration, Eviction, ReleaseTimes,
        IntroducedReactions, BlockHolders, WrittenMember, StreamOwner, StreamAdmin, FileByOwner, FileUsage,
        DeliveredBySender, ThreadReply, ThreadReplyEnd, ConversationByKey, ConversationName, UserName,
        NameMigration, ForwardedBatch, SkippedIds, GarbageQueue, Garbage, FileDetails, UnsentByTime,
        EndedFile, DeliveredByTime, DeliveredInDeleted, MessageWithFiles, BackupHolds, KeptByHold,
        ErasedFiles, FileMigration, OwnUnread, FilePlacement, PlacementByStage, ObjectDeletion, Expiry,
        ExpiryMigration, UnsettledBatch, DeliveredTo, AdminAccess, Revocations, UnusedReactions, LastSend,
        BoundUser, Consent; Ending, Departure
    ]
    ExportStatus::Omitted("the cluster's settings, with its policies, filter and queue limits") => [
        Setting, DefaultQueueLimits, QueueLimits, EvictionSettings, FileBucket, BucketRelocation, UserLimits,
        DefaultRetention;
    ]
    ExportStatus::Omitted("devices and their queues, push tokens and WeChat links") => [
        PushToken, PushTokenOwner, PushTokenTime, PushAccess, Badge, Link, AwaitedMedia, Stream, StreamBlock; Queue, Device
    ]
    ExportStatus::Omitted("webhooks and bots") => [
        BotReplies, WebhookOptions, WebhookDrops, WebhookBacklog, IncomingWebhook;
    ]
    ExportStatus::Omitted("sites, and a site's link to its hub") => [
        Place, MessageCopy, Site, SitePerson, SiteOutcome, Erasure, HubLink, LocalPerson, Outbox, Unconfirmed,
        Refused, Holding, HubStay, Want, RefusedSend, ListedAtHub, ListingVersion, HubOrder, HubSettings, AwaitedFile, DueFile,
        UnsentFiles;
    ]
    ExportStatus::Omitted("invitations") => [
        Invitations, BindingsSince;
    ]
    ExportStatus::Omitted("reports") => [
        Report, LastReport, ReportByReporter, ReportBySubject;
    ]
    ExportStatus::Derived => [
        ProtectedFile, FileHolder, HolderMigration, FieldVersions, OlderOwnUnread, Listed, MentionsOfAll, GuestEnd,
        OwnRetention, PreservedFile, PreservedCount, PreservedSweep;
    ]
    ExportStatus::Omitted("the former text of an answer that is being regenerated") => [
        FormerAnswer;
    ]
    ExportStatus::Omitted("the lifetime of new messages that a user has set in a direct conversation") => [;]
    ExportStatus::Omitted("last-seen times and quiet hours") => [
        LastSeen, QuietHours;
    ]
    ExportStatus::Omitted("files that no message or picture has") => [
        UnheldFile, DeliveredFiles, RemovedFile, KeptFile;
    ]
    ExportStatus::Omitted("the client IDs that recognize retries") => [
        UploadByClientId; Dedup, DedupRecords
    ]
    ExportStatus::Omitted("the records of earlier imports") => [
        UnfinishedImport, FinishedImport, ImportRestart, ImportedFact, OpenedImport, ErasedImport,
        DiscardedImport;
    ]
}

/// Descriptions of the data that exports always omit.
pub fn never_exported() -> impl Iterator<Item = &'static str> {
    STATUSES.iter().filter_map(|status| {
        if let ExportStatus::Omitted(what) = status { Some(*what) } else { None }
    })
}
