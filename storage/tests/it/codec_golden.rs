//! Golden vectors: the bytes of everything that is stored or sent, pinned.
//!
//! Logs and data folders outlive builds, so these bytes may only change together with the codec's
//! version. Each list below is checked by the compiler to name every variant of its enum: a new one
//! does not build without a vector.

mod files;
mod governance;
mod imports;
mod records;

use std::fmt::Debug;

use bytes::Bytes;
use roost_storage::codec::{decode, encode};
use roost_storage::command::{
    Actor, Attempt, Batch, Command, Condition, Forwarded, Ground, Pipelined, Retired,
};
use roost_storage::conversations::{ConversationKind, ConversationUpdate, Who};
use roost_storage::devices::DeviceKind;
use roost_storage::engine::Change;
use roost_storage::members::{MemberChange, MuteOrBan, Role};
use roost_storage::messages::{Extras, PostRequest, Revision, Target, Tone};
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::relations::{Contact, RelationUpdate};
use roost_storage::retention::{EvictStep, Eviction, Retention, Shortage};
use roost_storage::store::MetadataKey;
use roost_storage::users::{Erasing, Trace};
use roost_storage::webhooks::FeedLimits;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::samples::{answer, client_id, device, group, members, settings, terms, user, webhook};

const GOLDEN: &str = include_str!("../golden/codec.hex");

/// The generated vectors, one `name hex` line each.
#[derive(Default)]
struct Vectors(String);

impl Vectors {
    fn add<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, name: &str, value: &T) {
        let bytes = encode(value);
        assert_eq!(decode::<T>(name, &bytes, 10_000).unwrap(), *value, "{name}");
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        self.0 += &format!("{name} {hex}\n");
    }
}

/// Adds a vector for each variant of an enum; leaving one out does not compile.
macro_rules! variants {
    (@pattern $enum:ident $variant:ident) => { $enum::$variant { .. } };
    (@pattern $enum:ident $variant:ident $table:ident) => { $enum::$table($table::$variant { .. }) };
    ($vectors:ident, $enum:ident { $($variant:ident $(in $table:ident)?: $value:expr),* $(,)? }) => {{
        fn name(value: &$enum) -> &'static str {
            match value { $(variants!(@pattern $enum $variant $($table)?) => stringify!($variant)),* }
        }
        for (variant, value) in [$((stringify!($variant), $value)),*] {
            assert_eq!(name(&value), variant);
            $vectors.add(&format!("{}::{variant}", stringify!($enum)), &value);
        }
    }};
}

mod application;
mod outcomes;
mod sites;
mod teams;

fn commands(vectors: &mut Vectors) {
    variants!(
            vectors,
            Command {
                Send: application::send(),
                CreateConversation: Command::CreateConversation {
                    owner: user("alice"),
                    kind: ConversationKind::Channel,
                    members: members(),
                    name: Some("News".into()),
                    retention: Retention::Ttl { ttl_ms: 1_000 },
                    client_id: client_id(),
                    attempt: Attempt(1),
                },
                AddMembers: Command::AddMembers {
                    actor: Actor::User(user("alice")),
                    conversation: group(),
                    members: members(),
                },
                RemoveMembers: Command::RemoveMembers {
                    actor: Actor::Admin,
                    conversation: group(),
                    members: members(),
                },
                Leave: Command::Leave { user: user("bob"), conversation: group() },
                DeleteConversation: Command::DeleteConversation { conversation: group() },
                RegisterDevice: Command::RegisterDevice {
                    user: user("bob"),
                    device: device(),
                    kind: DeviceKind::MiniProgram,
                },
                Acknowledge: Command::Acknowledge { user: user("bob"), device: device(), seq: 41 },
                Revise: Command::Revise {
                    user: user("alice"),
                    conversation: group(),
                    seq: 7,
                    client_id: client_id(),
                    attempt: Attempt(1),
                    revision: Revision::Recall,
                },
                Read in Retired: Command::Retired(Retired::Read { user: user("bob"), conversation: group(), seq: 41 }),
                RemoveDevice: Command::RemoveDevice { user: user("bob"), device: device() },
                Expire: Command::Expire { conversation: group(), first: 7, last: 300 },
                Activate: Command::Activate { version: 2 },
                Clock: Command::Clock { shared: true, ran_ms: 60_000 },
                BeginEpoch: Command::BeginEpoch { id: 0x0102_0304_0506_0708 },
                RetireNode: Command::RetireNode { node: 3 },
                Feed: Command::Feed { retention_limits: Some(FeedLimits { ms: 60_000, events: 300 }) },
                SetWebhook: Command::SetWebhook { id: webhook(), settings: settings(), after: Some(7) },
                RemoveWebhook: Command::RemoveWebhook { id: webhook() },
                Deliver in Retired: Command::Retired(Retired::Deliver {
                    id: webhook(),
                    taken: 7,
                    next: 300,
                    answers: vec![answer()]
                }),
                SetMetadata: Command::SetMetadata {
                    about: MetadataKey::Device(user("bob"), device()),
                    value: Some(Bytes::from_static(b"ho")),
                },
                Post: Command::Post {
                    user: user("alice"),
                    client_id: client_id(),
                    attempt: Attempt(1),
                    asked: Some([0xee; 16]),
                    payload: PostRequest::Edit {
                        conversation: group(),
                        seq: 7,
                        body: Bytes::from_static(b"ho"),
                    },
                },
                React: Command::React {
                    user: user("bob"),
                    conversation: group(),
                    seq: 7,
                    reaction: "+1".into(),
                    on: true,
                },
                Describe in Retired: Command::Retired(Retired::Describe {
                    actor: Actor::Admin,
                    conversation: group(),
                    version: Some(3),
                    payload: ConversationUpdate {
                        name: Some("Lunch".into()),
                        picture: Some("https://a/b".into()),
                        data: Some([("color".into(), "red".into())].into()),
                        terms: terms(),
                    },
                }),
                SetRole: Command::SetRole {
                    actor: Actor::User(user("alice")),
                    conversation: group(),
                    user: user("bob"),
                    role: Role::Admin,
                },
                Relate: Command::Relate {
                    user: user("alice"),
                    other: user("bob"),
                    payload: RelationUpdate {
                        contact: Some(true),
                        text: Some("hi".into()),
                        remark: None,
                        blocks: Some(false),
                    },
                },
                Restrain: Command::Restrain {
                    actor: Actor::Admin,
                    conversation: group(),
                    user: user("bob"),
                    payload: MuteOrBan::Muted { until_ms: 1_760_000_000_000 },
                },
                Pin: Command::Pin { actor: Actor::Admin, conversation: group(), seq: 7, on: true },
                Trim in Retired: Command::Retired(Retired::Trim { user: user("bob"), head: 300 }),
                Retain: Command::Retain {
                    actor: Actor::Admin,
                    conversation: group(),
                    retention: Retention::UntilDelivered { ttl_ms: 60_000 },
                },
                Release in Retired: Command::Retired(Retired::Release { conversation: group(), to: 300 }),
                DeleteUser in Retired: Command::Retired(Retired::DeleteUser { user: user("bob"), keeps_messages: true }),
                RestoreUser: Command::RestoreUser { user: user("bob") },
                Erase in Retired: Command::Retired(Retired::Erase { user: user("bob") }),
                ReleaseDue: Command::ReleaseDue { conversation: group(), to: 300 },
                TrimDue: Command::TrimDue { user: user("bob"), head: 300 },
                SetEviction: Command::SetEviction { enabled: Some(true), min_age_ms: Some(60_000) },
                Evict: Command::Evict { version: 7, step: EvictStep::Finish },
                EraseSteps: Command::EraseSteps { user: user("bob"), work: 300 },
                IndexUsers in Retired: Command::Retired(Retired::IndexUsers {
                    found: [
                        Trace::Wrote(group()),
                        Trace::Banned(group()),
                        Trace::Remarked(user("alice"))
                    ]
                    .map(|trace| (user("bob"), trace))
                    .into(),
                    done: true,
                }),
                SetPreferences: Command::SetPreferences {
                    user: user("bob"),
                    conversation: group(),
                    payload: PreferencesUpdate {
                        notifications: Some(false),
                        pinned: Some(true),
                        hidden: None,
                        unread: None,
                        cleared_to: Some(7),
                    },
                },
                If: application::send().only_if(Condition::Settings(300)),
                SignOut in Retired: Command::Retired(Retired::SignOut { user: user("bob"), device: Some(device()), at_ms: 300 }),
                Suspend in Retired: Command::Retired(Retired::Suspend { user: user("bob"), on: true }),
                NotifyOfMentions: Command::NotifyOfMentions {
                    user: user("bob"),
                    conversation: group()
                },
                DeliverFull: Command::DeliverFull {
                    id: webhook(),
                    taken: 7,
                    next: 300,
                    answers: vec![answer().into()]
                },
                Convert: Command::Convert { conversation: group(), members: 250 },
                ClearDeleted: Command::ClearDeleted { conversation: group(), members: 250 },
                TrimStream: Command::TrimStream { conversation: group() },
                ShortenCall: Command::ShortenCall { id: webhook(), next: 300, to: 7 },
                ReadPrivately: Command::ReadPrivately {
                    user: user("bob"),
                    conversation: group(),
                    seq: 41
                },
                BeginFile in Retired: Command::Retired(Retired::BeginFile {
                    owner: user("bob"),
                    upload: Box::new(files::upload()),
                    quota: 1 << 30
                }),
                AddParts: files::add_parts(),
                CancelFile: Command::CancelFile { owner: user("bob"), id: files::ID },
                SetProfile: Command::SetProfile {
                    user: user("bob"),
                    profile: Bytes::from_static(b"ho"),
                    picture: files::ID
                },
                EndDelivered: Command::EndDelivered { messages: vec![(group(), 300)] },
                DropFiles: Command::DropFiles { files: vec![files::ID] },
                Create in Retired: application::create(),
                Amend in Retired: application::amend(),
                Join: Command::Join { user: user("bob"), conversation: group() },
                Report: application::report(),
                CloseReport: Command::CloseReport(300),
                ExpireReports: Command::ExpireReports,
                Seen: Command::Seen(members()),
                IndexNames in Retired: Command::Retired(Retired::IndexNames),
                Link: application::link(),
                Forwarded: Command::Forwarded(Forwarded::new(u64::MAX, 300, 2..7)),
                Restored: Command::Restored(1 << 40),
                CollectGarbage: Command::CollectGarbage,
                LinkWithMedia: application::link_with_media(),
                AttachMedia: application::attach_media(),
                ExpirePushToken: application::expire_push_token(),
                File: Command::File(roost_storage::files::FileCommand::Index),
                EndStreaming: application::end_streaming(),
                ReportMessage: application::report_message(),
                PostKeepingUnread: application::post_keeping_unread(),
                Import: Command::Import(imports::cancel()),
                Bucket: Command::Bucket(roost_storage::files::bucket::BucketCommand::Index),
                IndexExpiry in Retired: Command::Retired(Retired::IndexExpiry),
                Pipelined: Command::Pipelined(Pipelined::new(Forwarded::new(9, 8, 2..7), 4, 3)),
                ChangeAccess: records::change_access(),
                SetLimits: Command::SetLimits { user: user("bob"), limits: Some("{}".into()) },
                EraseReactions: records::erase_reactions(),
                ByBackend: Command::Leave { user: user("bob"), conversation: group() }.by_backend(),
                CreateGoverned: governance::create(),
                Govern: governance::govern(),
                EditVersion: governance::edit(),
                SignIn: records::sign_in(),
    SetKind: Command::SetKind { user: user("bob"), kind: Some(teams::GUEST) },
    EndGuests: Command::EndGuests,
    SetDefaultRetention: teams::default_retention(),
    FollowDefault: Command::FollowDefault { conversation: group() },
    SetLegalHold: teams::hold(),
    SweepPreserved: Command::SweepPreserved,
    Site: sites::change(),
    FromSite: sites::relayed(),
    JoinHub: sites::join(),
    FromHub: sites::item(),
            }
        );
    variants!(
        vectors,
        Condition {
            Settings: Condition::Settings(300),
            Metadata: Condition::Metadata {
                about: MetadataKey::Queues,
                value: Some(Bytes::from_static(b"ho"))
            },
            Webhook: Condition::Webhook { id: webhook(), settings: Some(Box::new(settings())) },
            Feed: Condition::Feed(Some(FeedLimits { ms: 60_000, events: 300 })),
            Grounds: records::grounds(),
        }
    );
    variants!(
        vectors,
        Ground {
            Contact: Ground::Contact(user("bob")),
            Shared: Ground::Shared(user("bob"), group()),
            Writer: Ground::Writer(group()),
            IssuedAt: Ground::IssuedAt(7),
            Registered: Ground::Registered("d".parse().unwrap(), 7),
            Unchanged: Ground::Unchanged { settings: 300, revocations: 7 },
        }
    );
    variants!(
        vectors,
        MuteOrBan {
            Muted: MuteOrBan::Muted { until_ms: 300 },
            Banned: MuteOrBan::Banned { on: true },
        }
    );
    variants!(
        vectors,
        PostRequest {
            Message: PostRequest::Message {
                target: Target::User(user("bob")),
                body: Bytes::from_static(b"ho"),
                content_type: None,
                ttl_ms: Some(60_000),
                extras: Extras {
                    reply_to: Some(7),
                    mentions: members(),
                    data: [("color".into(), "red".into())].into(),
                    tone: Tone::Silent,
                    ..Extras::default()
                },
            },
            Edit: PostRequest::Edit { conversation: group(), seq: 7, body: Bytes::new() },
        }
    );
    variants!(
        vectors,
        MetadataKey {
            Setting: MetadataKey::Setting("filter".parse().unwrap()),
            Device: MetadataKey::Device(user("bob"), device()),
            User: MetadataKey::User(user("bob")),
            Queues: MetadataKey::Queues,
            Queue: MetadataKey::Queue(user("bob")),
            Oldest: MetadataKey::Oldest,
            Webhook: MetadataKey::Webhook(webhook()),
            WebhookDrops: MetadataKey::WebhookDrops(webhook()),
            WebhookBacklog: MetadataKey::WebhookBacklog(webhook()),
            Badge: MetadataKey::Badge(user("bob"), device(), webhook()),
            QuietHours: MetadataKey::QuietHours(user("bob")),
            IncomingWebhook: MetadataKey::IncomingWebhook(webhook()),
        }
    );
    variants!(
        vectors,
        Revision {
            Edit: Revision::Edit { body: Bytes::from_static(b"ho") },
            Recall: Revision::Recall,
            TakeDown: Revision::TakeDown,
        }
    );
    variants!(
        vectors,
        EvictStep {
            Begin: EvictStep::Begin { before_ms: 1_760_000_000_000, node: 2, held: 300 },
            Finish: EvictStep::Finish,
            Recovered: EvictStep::Recovered,
        }
    );
    let waiting = Some(Shortage { node: 2, held: 300 });
    vectors
        .add("Eviction", &Eviction { version: 7, rounds: 3, min_age_ms: 9, cutoff_ms: 8, waiting });
    variants!(vectors, Actor { User: Actor::User(user("alice")), Admin: Actor::Admin });
    variants!(
        vectors,
        Target {
            Conversation: Target::Conversation(group()),
            User: Target::User(user("bob")),
            Announcement: Target::Announcement(group()),
        }
    );
    let batch = Batch {
        at_ms: 1_760_000_000_000,
        commands: vec![application::send(), application::send()],
    };
    vectors.add("Batch", &batch);
}

fn small_enums(vectors: &mut Vectors) {
    variants!(
        vectors,
        DeviceKind {
            App: DeviceKind::App,
            Web: DeviceKind::Web,
            OfficialAccount: DeviceKind::OfficialAccount,
            MiniProgram: DeviceKind::MiniProgram,
        }
    );
    variants!(
        vectors,
        ConversationKind {
            Direct: ConversationKind::Direct,
            Group: ConversationKind::Group,
            Channel: ConversationKind::Channel,
        }
    );
    variants!(
        vectors,
        Role { Owner: Role::Owner, Admin: Role::Admin, Member: Role::Member, Muted: Role::Muted }
    );
    variants!(vectors, Who { Members: Who::Members, Admins: Who::Admins });
    variants!(
        vectors,
        Contact {
            No: Contact::No,
            Asked: Contact::Asked,
            Wanted: Contact::Wanted,
            Yes: Contact::Yes
        }
    );
    variants!(
        vectors,
        Retention {
            Forever: Retention::Forever,
            Ttl: Retention::Ttl { ttl_ms: 86_400_000 },
            UntilDelivered: Retention::UntilDelivered { ttl_ms: 86_400_000 },
        }
    );
    variants!(
        vectors,
        Erasing {
            Conversations: Erasing::Conversations,
            Messages: Erasing::Messages(group(), 300),
            Relations: Erasing::Relations,
            Queue: Erasing::Queue,
            Leaving: Erasing::Leaving(group()),
        }
    );
    variants!(
        vectors,
        MemberChange {
            Joined: MemberChange::Joined,
            Left: MemberChange::Left,
            Removed: MemberChange::Removed,
            Role: MemberChange::Role,
        }
    );
    variants!(
        vectors,
        Change {
            Put: Change::Put(b"key".to_vec(), b"value".to_vec()),
            Delete: Change::Delete(b"key".to_vec()),
        }
    );
}

#[test]
fn every_stored_or_sent_type_keeps_its_bytes() {
    let mut vectors = Vectors::default();
    commands(&mut vectors);
    outcomes::outcomes(&mut vectors);
    small_enums(&mut vectors);
    records::records(&mut vectors);
    files::files(&mut vectors);
    application::records(&mut vectors);
    imports::imports(&mut vectors);
    files::bucket(&mut vectors);
    vectors.add("Import::ContinueGoverned", &governance::import());
    teams::values(&mut vectors);
    sites::values(&mut vectors);
    let found = concat!(env!("CARGO_TARGET_TMPDIR"), "/codec.hex");
    std::fs::write(found, &vectors.0).unwrap();
    for (found, golden) in vectors.0.lines().zip(GOLDEN.lines()) {
        assert_eq!(found, golden, "bytes changed: old data would not be read");
    }
    assert_eq!(
        vectors.0.lines().count(),
        GOLDEN.lines().count(),
        "vectors were added or removed; {found} has the new list"
    );
}
