//! The registry of features: their versions, their record kinds, and their handling in deletions and restores.

use crate::model::UserId;
use crate::store::tx::Tx;
use crate::users::Deletion;
use crate::{Fault, files, reports};

/// The state machine versions, named for what each introduced.
///
/// The meaning of a log entry never changes: one node replays today what another applied before an upgrade. New behaviour
/// in `apply` therefore depends on the active version, which [`Command::Activate`](crate::command::Command::Activate) raises once
/// all nodes support it. A version that introduced unrelated features has a name for each that the code checks.
pub mod version {

    /// The version of a new store.
    pub const INITIAL: u32 = 1;

    /// The log records epochs and removed nodes.
    pub const EPOCHS: u32 = 2;
    /// Expiry follows a clock jump only once it is confirmed, and ended messages are recorded.
    pub const SETTLED_TIME: u32 = EPOCHS;
    /// At the device limit, a new device replaces the least recently used one.
    pub const DEVICE_REPLACEMENT: u32 = EPOCHS;
    /// A deleted direct conversation can restart.
    pub const DIRECT_RESTART: u32 = EPOCHS;

    /// The event feed and webhooks.
    pub const WEBHOOKS: u32 = 3;

    /// Metadata records, and what they hold: settings, profiles, reactions, mentions, relations, bans and preferences.
    pub const METADATA: u32 = 4;
    /// Queues drop their oldest items.
    pub const QUEUE_TRIMMING: u32 = METADATA;

    /// Conversations purge their oldest messages, and their retention can change.
    pub const RETENTION: u32 = 5;
    /// Users can be deleted.
    pub const USER_DELETION: u32 = RETENTION;

    /// Conditional commands, and the settings version.
    ///
    /// Also from this version: a node can resume a join that a change of leader interrupted.
    pub const CONDITIONS: u32 = 6;
    /// Eviction runs in rounds, and purges and trims are revalidated when applied.
    pub const EVICTION: u32 = CONDITIONS;
    /// A deletion finds every record that names its user, and a reused name starts afresh.
    pub const FULL_DELETION: u32 = CONDITIONS;

    /// One table of permissions holds for every command.
    ///
    /// Also from this version: members can be replicas, which never vote.
    pub const PERMISSIONS: u32 = 7;
    /// Devices can be signed out, and users suspended.
    pub const SIGN_OUT: u32 = PERMISSIONS;
    /// Mentions-only notifications, badges, and one device for each push token.
    pub const NOTIFICATIONS: u32 = PERMISSIONS;
    /// Bots reply with all fields of a send, and only once. Webhooks have metadata, and their calls can be shortened.
    pub const BOT_REPLIES: u32 = PERMISSIONS;

    /// Large conversations have streams, and are deleted in steps.
    pub const STREAMS: u32 = 8;

    /// Messages, profiles and conversations hold files.
    pub const FILES: u32 = 9;

    /// Threads, streaming messages, announcements, and edits of a message's data.
    pub const THREADS: u32 = 10;
    /// Reports to moderators.
    pub const REPORTS: u32 = THREADS;
    /// Conversation keys, open conversations, the index of names, last-seen times and profile events.
    pub const DIRECTORY: u32 = THREADS;

    /// Devices can be linked to accounts of another service.
    pub const LINKS: u32 = 11;
    /// A step of a user's deletion counts the bytes that it rewrites.
    pub const METERED_DELETION: u32 = LINKS;

    /// A forwarded batch is applied once.
    pub const FORWARDED_BATCHES: u32 = 12;
    /// Garbage is collected in steps.
    pub const GARBAGE_COLLECTION: u32 = FORWARDED_BATCHES;
    /// A restore skips IDs, and messages are retained for the webhooks that it pauses.
    pub const RESTORES: u32 = FORWARDED_BATCHES;

    /// The fingerprint of a plain send is a BLAKE3 hash.
    pub const BLAKE3_FINGERPRINTS: u32 = 13;
    /// A relayed message's file can be attached later.
    pub const LATE_MEDIA: u32 = 13;
    /// A push token has the time of its registration.
    pub const TOKEN_TIMES: u32 = 13;
    /// Numbered upload attempts, file removal, an expiry index for files, and retention of deleted files for backups.
    pub const FILE_LIFECYCLE: u32 = 13;

    /// A streaming message can be stopped, and a final body that does not extend the streamed text counts as an edit.
    pub const STOPS: u32 = 14;
    /// A report has the text that was shown, and outlasts a removal and the reported user.
    pub const LASTING_REPORTS: u32 = STOPS;
    /// A send can leave earlier messages unread, and whoever sees a reply in a thread can answer there.
    pub const THREAD_REPLIES: u32 = STOPS;

    /// History can be imported.
    pub const IMPORTS: u32 = 15;
    /// Files can move to a bucket.
    pub const FILE_BUCKETS: u32 = IMPORTS;

    /// Messages with their own lifetime are indexed by its end.
    pub const EXPIRY_INDEX: u32 = 16;
    /// Nodes erase deleted text by a deadline, and a deleted conversation loses its name.
    pub const ERASURE: u32 = EXPIRY_INDEX;
    /// Files can move from one bucket to another.
    pub const RELOCATIONS: u32 = EXPIRY_INDEX;
    /// A command may have two conditions.
    pub const SECOND_CONDITIONS: u32 = EXPIRY_INDEX;

    /// A node may have several forwarded batches in flight, and a leader several appends.
    pub const PIPELINING: u32 = 17;

    /// An import can be replaced until it is used, and carries users' restrictions.
    pub const IMPORT_CORRECTIONS: u32 = 18;

    /// A conversation that leaves `until_delivered` retention records which messages only devices have.
    pub const DELIVERED_MESSAGES: u32 = 19;
    /// A logout, and an import into an empty conversation, recheck what they delete.
    pub const CHECKED_REMOVALS: u32 = DELIVERED_MESSAGES;

    /// The reload of an import rechecks that no user was deleted.
    pub const CHECKED_DISCARDS: u32 = 20;

    /// A backend's revocations do not reach the administrator of the same name.
    ///
    /// Also from this version: tokens and file URLs name their issuer, and all nodes enforce its revocation.
    /// A forwarded batch may wait at the leader for the next entry.
    /// Nodes tell each other which users have a foreground connection.
    pub const ADMIN_ACCESS: u32 = 21;
    /// A former member learns no member count, and all nodes enforce the policies that hide groups and profiles.
    pub const CONCEALMENT: u32 = ADMIN_ACCESS;
    /// A revocation makes only its user's writes stale.
    pub const OWN_REVOCATIONS: u32 = ADMIN_ACCESS;
    /// Users can have limits of their own, and all nodes enforce the policies for open sign-up.
    pub const USER_LIMITS: u32 = ADMIN_ACCESS;
    /// At the device limit, devices that can be notified are replaced last.
    pub const NOTIFIED_DEVICES: u32 = ADMIN_ACCESS;
    /// The text of a reaction that nobody uses any more can be erased.
    pub const REACTION_ERASURE: u32 = ADMIN_ACCESS;
    /// Managed conversations, a permission for every action, slow mode, labels, and direct conversations with a key.
    pub const GOVERNANCE: u32 = ADMIN_ACCESS;
    /// Users can be bound to a provider's accounts, and be invited.
    pub const SIGN_IN: u32 = ADMIN_ACCESS;
    /// An edit can depend on a message's version or stream it again, and a reply's sources have their own limit.
    pub const MESSAGE_VERSIONS: u32 = ADMIN_ACCESS;

    /// Nothing leaks or is lost under the default settings.
    pub const SAFE_DEFAULTS: u32 = 22;
    /// New members of a fast-growing conversation advance its conversion to a stream.
    pub const PACED_CONVERSION: u32 = SAFE_DEFAULTS;
    /// Peers ask each other before they rebuild their engines.
    pub const REBUILD_TURNS: u32 = SAFE_DEFAULTS;
    /// A device's first use after its user's sign-out is always recorded.
    pub const RETURNING_DEVICES: u32 = SAFE_DEFAULTS;
    /// A node redeems a link to a page at the peer that created it.
    pub const SHARED_LINKS: u32 = SAFE_DEFAULTS;
    /// Listed and archived conversations, lines for changes, mentions of all, quiet threads and quiet hours.
    pub const CHANNELS: u32 = SAFE_DEFAULTS;
    /// Guests, bots and incoming webhooks.
    pub const USER_KINDS: u32 = SAFE_DEFAULTS;
    /// A default retention, and legal holds.
    pub const COMPLIANCE: u32 = SAFE_DEFAULTS;
    /// A cluster can be a hub or a site.
    pub const SITES: u32 = SAFE_DEFAULTS;

    /// The previous release's version. Below it, a node replays, votes and replicates, but serves no client, and the leader
    /// proposes only an activation. So only `apply` needs to know older versions.
    pub const FLOOR: u32 = ADMIN_ACCESS;

    /// The newest version that this build supports.
    pub const NEWEST: u32 = SAFE_DEFAULTS;
}

/// The kinds of metadata records. The number is the second byte of the key, and is never changed or reused.
///
/// Checkpoints, snapshots, the digest and the recount treat all kinds alike, so a new one needs only its place in
/// `imports/coverage.rs`.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub(crate) enum Kind {
    Setting = 0,
    PushToken = 1,
    Preferences = 2,
    Reaction = 3,
    Mentions = 4,
    Card = 5,
    Profile = 6,
    Relation = 7,
    Bans = 8,
    Mute = 9,
    Stay = 10,
    BlockedBy = 11,
    Member = 12,
    DefaultQueueLimits = 13,
    QueueLimits = 14,
    EvictionSettings = 15,
    Deletion = 16,
    DeletionStep = 17,
    ReusedName = 20,
    Trace = 21,
    TraceMigration = 22,
    Eviction = 30,
    ReleaseTimes = 31,
    ClearedHistory = 32,
    IntroducedReactions = 33,
    Access = 40,
    SignOut = 41,
    PushTokenOwner = 42,
    MentionsOnly = 43,
    BotReplies = 44,
    WebhookOptions = 45,
    WebhookDrops = 46,
    Badge = 47,
    WebhookBacklog = 48,
    Stream = 50,
    StreamBlock = 51,
    BlockHolders = 52,
    WrittenMember = 53,
    StreamOwner = 54,
    StreamAdmin = 55,
    File = 60,
    FilePart = 61,
    UnheldFile = 62,
    FileByOwner = 63,
    UploadByClientId = 64,
    FileUsage = 65,
    DeliveredFiles = 66,
    DeliveredBySender = 67,
    Picture = 68,
    ThreadReply = 70,
    ThreadReplyEnd = 71,
    StreamingMessage = 72,
    Report = 73,
    LastReport = 74,
    ReportByReporter = 75,
    ReportBySubject = 76,
    ConversationByKey = 77,
    ConversationKey = 78,
    ConversationName = 79,
    UserName = 80,
    NameMigration = 81,
    LastSeen = 82,
    Link = 83,
    ForwardedBatch = 84,
    SkippedIds = 85,
    GarbageQueue = 86,
    Garbage = 87,
    AwaitedMedia = 95,
    PushTokenTime = 96,
    FileDetails = 100,
    UnsentByTime = 101,
    EndedFile = 102,
    DeliveredByTime = 103,
    DeliveredInDeleted = 104,
    MessageWithFiles = 105,
    RemovedFile = 106,
    FileQuota = 107,
    BackupHolds = 108,
    KeptFile = 109,
    KeptByHold = 110,
    ErasedFiles = 111,
    FileMigration = 112,
    StoppedMessage = 120,
    OwnUnread = 121,
    UnfinishedImport = 123,
    FinishedImport = 124,
    ImportRestart = 125,
    ImportedFact = 126,
    FileBucket = 127,
    FilePlacement = 128,
    PlacementByStage = 129,
    ObjectDeletion = 130,
    Expiry = 131,
    ExpiryMigration = 132,
    BucketRelocation = 133,
    UnsettledBatch = 134,
    OpenedImport = 135,
    ErasedImport = 136,
    DiscardedImport = 137,
    DeliveredTo = 138,
    AdminAccess = 139,
    Revocations = 140,
    UserLimits = 141,
    UnusedReactions = 142,
    Controls = 143,
    MemberLabel = 144,
    LastSend = 145,
    ProtectedFile = 146,
    Binding = 147,
    BoundUser = 148,
    Invitations = 149,
    PushAccess = 150,
    BindingsSince = 151,
    Consent = 160,
    FormerAnswer = 170,
    FieldVersions = 171,
    OlderOwnUnread = 172,
    FileHolder = 173,
    HolderMigration = 174,
    Listed = 175,
    MentionsOfAll = 176,
    QuietHours = 177,
    IncomingWebhook = 178,
    GuestEnd = 179,
    DefaultRetention = 180,
    OwnRetention = 181,
    LegalHolds = 182,
    Preserved = 183,
    PreservedFile = 184,
    PreservedCount = 185,
    PreservedSweep = 186,
    Place = 190,
    MessageCopy = 191,
    Site = 192,
    SitePerson = 193,
    SiteOutcome = 194,
    Erasure = 195,
    HubLink = 196,
    LocalPerson = 197,
    Outbox = 198,
    Unconfirmed = 199,
    Refused = 200,
    Holding = 201,
    HubStay = 202,
    Want = 203,
    RefusedSend = 204,
    ListedAtHub = 205,
    ListingVersion = 206,
    HubOrder = 207,
    HubSettings = 208,
    AwaitedFile = 209,
    DueFile = 210,
    UnsentFiles = 211,
}

/// Removes a bounded number of a deleted user's records, and returns how many.
type Cleanup = fn(&mut Tx<'_>, &UserId, &Deletion) -> Result<usize, Fault>;

/// A user's deletion repeats each of these until it returns 0. The order decides what a log entry does, so a new one goes last.
pub(crate) const USER_CLEANUPS: &[Cleanup] = &[
    |tx, user, deletion| files::holders::forget_user(tx, user, deletion.keeps_messages),
    reports::forget_user,
];

/// The counters of assigned IDs, each with the version that introduced it. A restore moves them ahead.
pub(crate) const ID_COUNTERS: &[(Kind, u32)] =
    &[(Kind::SkippedIds, version::RESTORES), (Kind::LastReport, version::REPORTS)];
