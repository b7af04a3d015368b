//! A naive reference model of the store: plain maps and vectors, without tiers.
//!
//! It is written from the commands' specifications, and shares only types with the store. It is deliberately simple:
//! each queue holds every reference, and expiry is only a time comparison.

mod batches;
mod bucket;
mod causes;
mod channels;
mod clocks;
mod compliance;
mod conditions;
mod consent;
mod creating;
mod deleting;
mod describe;
mod devices;
mod directory;
mod cleanup;
mod erasing;
mod feed;
mod files;
mod file_lifecycle;
mod governance;
mod import_corrections;
mod imports;
mod links;
mod members;
mod messages;
mod metadata;
mod people;
mod queries;
mod reach;
mod rejections;
mod releasing;
mod reports;
mod retries;
mod rights;
mod safeguards;
mod sign_in;
mod stops;
mod threads;
mod webhooks;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::causes::DeletionLimits;
use self::clocks::Clocks;
use self::creating::NewConversation;
use self::erasing::Deletions;
use self::feed::Feed;
use self::messages::Outgoing;
use self::metadata::Metadata;
pub(crate) use self::rejections::kind;
use self::rejections::{bad_request, forbidden, no_conversation, too_large, unsupported_version};
use self::retries::DedupRecord;
use roost_storage::command::{Batch, Command, Outcome, Rejection, Reply, Retired};
use roost_storage::conversations::{Card, ConversationKind, Terms};
use roost_storage::devices::DeviceKind;
use roost_storage::members::{MemberChange, Role};
use roost_storage::messages::{
    Extras, Message, PostRequest, Revision, StreamingEnd, VersionedEdit,
};
use roost_storage::model::{ClientId, ConversationId, DeviceId, UserId};
use roost_storage::notifications::Preferences;
use roost_storage::relations::Relation;
use roost_storage::retention::{Retention, TRIM_STEP};
use roost_storage::store::Thresholds;
use roost_storage::version;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Reference {
    Message(ConversationId, usize),
    Member(ConversationId, UserId, MemberChange),
    Revision(ConversationId, usize),
    Read(ConversationId, UserId, u64),
    Changed(ConversationId),
    Imported(ConversationId),
    /// A reaction: the conversation, message, user, reaction index, and whether it is added.
    Reaction(ConversationId, usize, UserId, usize, bool),
    Relation(UserId, UserId),
}

#[derive(Debug, Default)]
struct User {
    queue: Vec<Reference>,
    /// Each item's timestamp.
    times: Vec<u64>,
    /// The number of trimmed items.
    trimmed: usize,
    devices: BTreeMap<DeviceId, (DeviceKind, u64)>,
    /// Each device's last recorded use.
    used_ms: BTreeMap<DeviceId, u64>,
    registered_ms: BTreeMap<DeviceId, u64>,
    /// Whether the command that created the user has finished.
    has_appeared: bool,
}

#[derive(Debug)]
struct Conversation {
    kind: ConversationKind,
    retention: Retention,
    /// The last message that may carry an earlier retention, and that retention's duration.
    former_retention: Option<(u64, u64)>,
    members: BTreeMap<UserId, (Role, u64)>,
    messages: Vec<Message>,
    deleted: bool,
    /// Messages up to this sequence are logically deleted. Those up to `purged_seq` are also physically removed.
    soft_deleted_seq: usize,
    purged_seq: usize,
    /// The indexes of messages whose content was erased, which a deletion's step need not rewrite.
    erased_content: BTreeSet<usize>,
    /// The global event position of each message's last change, if recorded.
    changes: BTreeMap<usize, u64>,
    /// Each member's last departure, if recorded.
    departures: BTreeMap<UserId, u64>,
    /// Messages whose expiry time is not recorded.
    untracked_expiries: BTreeSet<usize>,
    /// Active reactions: message index, user and reaction index.
    reacted: BTreeSet<(usize, UserId, usize)>,
    name: Option<String>,
    card: Card,
    terms: Terms,
    /// When each mute expires.
    muted: BTreeMap<UserId, u64>,
    banned: BTreeSet<UserId>,
    preferences: BTreeMap<UserId, Preferences>,
    /// The newest sequence at each member's join.
    joined: BTreeMap<UserId, u64>,
    /// Former members, until their user deletion has visited this conversation.
    former_members: BTreeSet<UserId>,
    /// The newest sequence at each user's last departure, if recorded.
    left_after: BTreeMap<UserId, u64>,
    /// Former members' cleared positions.
    cleared: BTreeMap<UserId, u64>,
    /// How many different reactions to a message each member was the first to use.
    first_reaction_counts: BTreeMap<(usize, UserId), usize>,
    /// The newest sequence when the conversation was last deleted.
    tail_at_deletion: usize,
    /// The value of `soft_deleted_seq` when the retention last changed from `UntilDelivered`.
    delivered_to: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Model {
    pub(crate) now_ms: u64,
    thresholds: Thresholds,
    clocks: Clocks,
    feed: Feed,
    metadata: Metadata,
    pub(crate) sign_ins: sign_in::SignIns,
    /// Whether the active version purges old messages.
    supports_purging: bool,
    /// Whether version 7's permissions apply.
    has_v7_permissions: bool,
    pub(crate) id_counter: u64,
    /// The distance by which restores have advanced new IDs.
    skipped_ids: u64,
    /// A global counter that orders message changes and departures.
    events: u64,
    users: BTreeMap<UserId, User>,
    conversations: BTreeMap<ConversationId, Conversation>,
    dedup: BTreeMap<(UserId, ClientId), DedupRecord>,
    relations: BTreeMap<(UserId, UserId), Relation>,
    deletions: Deletions,
    cleanup: cleanup::CleanupState,
    access_state: reach::AccessState,
    large_deletions: deleting::LargeDeletions,
    uploads: files::Uploads,
    pub(crate) lifecycle: file_lifecycle::Lifecycle,
    threads: threads::Threads,
    reports: reports::Reports,
    directory: directory::Directory,
    links: links::Links,
    pub(crate) imports: imports::Imports,
    corrections: import_corrections::Corrections,
    batches: batches::Batches,
    governed: governance::Governed,
    safeguards: safeguards::Safeguards,
    pub(crate) compliance: compliance::Compliance,
}

/// One conversation in a list, as the model knows it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ListEntry {
    pub(crate) id: ConversationId,
    pub(crate) role: Role,
    pub(crate) read: u64,
    pub(crate) tail: u64,
    pub(crate) unread: u64,
    pub(crate) last: Option<Message>,
}

impl Model {
    pub(crate) fn new(thresholds: Thresholds) -> Self {
        Self { thresholds, ..Self::default() }
    }

    pub(crate) fn apply(&mut self, batch: Batch) -> Vec<Outcome> {
        self.set_batch_time(batch.at_ms);
        let (mut outcomes, mut commands) = (Vec::new(), batch.commands.into_iter());
        while let Some(command) = commands.next() {
            match command {
                Command::Forwarded(run) if self.batches.is_supported => {
                    let forwarded = commands.by_ref().take(run.count as usize).collect();
                    outcomes.push(Ok(Reply::Done));
                    outcomes.extend(self.forwarded(run, u64::MAX, forwarded));
                }
                Command::Pipelined(header) if self.batches.supports_pipelining => {
                    outcomes.extend(self.pipelined(header, &mut commands));
                }
                command => outcomes.push(self.execute(command)),
            }
        }
        self.trim_feed();
        outcomes
    }

    /// Applies a command and its side effects.
    fn execute(&mut self, command: Command) -> Outcome {
        let used = import_corrections::modified_conversation(&command);
        let outcome = self.command(command);
        self.corrections.unchanged.retain(|id| outcome.is_err() || used.as_ref() != Some(id));
        self.finish_command_events();
        self.prune_metadata();
        self.prune_access();
        self.prune_labels();
        self.recount_file_references();
        self.reconcile_bucket();
        self.recount_replies();
        self.clocks.command_applied(self.now_ms);
        outcome
    }

    fn command(&mut self, command: Command) -> Outcome {
        self.threads.check_supported(&command)?;
        self.check_has_channels(&command)?;
        match command {
            Command::Send { sender, target, client_id, attempt, body, content_type, ttl_ms } => {
                let message =
                    Outgoing { target, body, content_type, ttl_ms, extras: Extras::default() };
                self.send(sender, client_id, attempt, message, None)
            }
            Command::Post { user, client_id, attempt, asked, payload } => {
                self.metadata.require_supported()?;
                match payload {
                    PostRequest::Message { target, body, content_type, ttl_ms, extras } => {
                        let message = Outgoing { target, body, content_type, ttl_ms, extras };
                        self.send(user, client_id, attempt, message, asked)
                    }
                    PostRequest::Edit { conversation, seq, body } => {
                        let edit = Revision::Edit { body };
                        self.revise(user, &conversation, seq, (client_id, attempt), edit, asked)
                    }
                }
            }
            Command::Retired(Retired::Describe { actor, conversation, version, payload }) => {
                self.metadata.require_supported()?;
                self.describe(&actor, &conversation, version, payload, &Default::default())
            }
            Command::SetRole { actor, conversation, user, role } => {
                self.metadata.require_supported()?;
                self.set_role(&actor, &conversation, &user, role)
            }
            Command::React { user, conversation, seq, reaction, on } => {
                self.metadata.require_supported()?;
                self.react(&user, &conversation, seq, &reaction, on)
            }
            Command::Relate { user, other, payload } => {
                self.metadata.require_supported()?;
                payload
                    .contact
                    .filter(|asks| *asks)
                    .map_or(Ok(()), |_| self.check_reach(&user, &other))?;
                self.check_exist([&user, &other])?;
                self.relate(&user, &other, payload)
            }
            Command::Restrain { actor, conversation, user, payload } => {
                self.metadata.require_supported()?;
                self.mute_or_ban(&actor, &conversation, &user, payload)
            }
            Command::Pin { actor, conversation, seq, on } => {
                self.metadata.require_supported()?;
                self.pin(&actor, &conversation, seq, on)
            }
            Command::SetPreferences { user, conversation, payload } => {
                self.metadata.require_supported()?;
                self.update_preferences(&user, &conversation, payload)
            }
            Command::CreateConversation {
                owner,
                kind,
                members,
                name,
                retention,
                client_id,
                attempt,
            } => self.create(
                NewConversation { owner, kind, members, name, retention },
                client_id,
                attempt,
            ),
            Command::Retired(Retired::Create(creation)) => {
                self.create_detailed(*creation, &Default::default())
            }
            Command::ByBackend(_)
            | Command::CreateGoverned { .. }
            | Command::Govern { .. }
            | Command::EditVersion(_) => self.governed_command(command),
            Command::Retired(Retired::Amend(amendment)) => {
                self.amend(VersionedEdit::new(StreamingEnd::new(*amendment)))
            }
            Command::EndStreaming(end) => self.amend(VersionedEdit::new(*end)),
            Command::ReportMessage(report) => self.report_message(&report),
            Command::PostKeepingUnread { user, client_id, attempt, asked, payload } => {
                self.post_keeping_unread(Command::Post { user, client_id, attempt, asked, payload })
            }
            Command::Join { user, conversation } => self.join(user, &conversation),
            Command::Report { reporter, subject, reason } => {
                self.open_report(reporter, subject, reason)
            }
            Command::Import(import) => self.import(*import),
            Command::CloseReport(id) => self.close_report(id),
            Command::ExpireReports => self.expire_reports(),
            Command::Seen(users) => self.record_seen(users),
            Command::Link(linking) => self.link(*linking),
            Command::LinkWithMedia { linking, source } => self.link_with_media(*linking, source),
            Command::AttachMedia { conversation, seq, file } => {
                self.attach(conversation, seq, file)
            }
            Command::ExpirePushToken { user, device, at_ms } => {
                self.expire_token(user, device, at_ms)
            }
            Command::Pipelined(_) if !self.batches.supports_pipelining => {
                Err(unsupported_version())
            }
            Command::Forwarded(_) | Command::Pipelined(_) => {
                self.batches.ok_if_supported().and(Err(bad_request()))
            }
            Command::Restored(skip) => self.restored(skip),
            Command::CollectGarbage => self.batches.ok_if_supported(),
            Command::Retired(Retired::IndexNames) | Command::Retired(Retired::IndexExpiry) => {
                Ok(Reply::Done)
            }
            Command::AddMembers { actor, conversation, members } => {
                self.add(&actor, &conversation, members)
            }
            Command::RemoveMembers { actor, conversation, members } => {
                self.remove(&actor, &conversation, members)
            }
            Command::Leave { user, conversation } => self.leave(&user, &conversation),
            Command::DeleteConversation { conversation } => {
                self.check_not_under_hold(&conversation)?;
                self.delete_conversation(&conversation)
            }
            Command::SetKind { user, kind } => self.set_kind(&user, kind),
            Command::EndGuests => self.end_guests(),
            Command::SetDefaultRetention(default) => self.set_default_retention(default),
            Command::FollowDefault { conversation } => self.follow_default(&conversation),
            Command::SetLegalHold { subject, note } => self.set_hold(subject, note),
            Command::SweepPreserved => self.sweep_preserved(),
            Command::Site { .. }
            | Command::FromSite(_)
            | Command::JoinHub(_)
            | Command::FromHub { .. } => {
                unreachable!("these need two stores: see `src/exchange/tests/model`")
            }
            Command::RegisterDevice { user, device, kind } => self.register(&user, &device, kind),
            Command::Acknowledge { user, device, seq } => self.acknowledge(&user, &device, seq),
            Command::Expire { conversation, first, last } => {
                self.expire(&conversation, first, last)
            }
            Command::RemoveDevice { user, device } => self.remove_device(&user, &device),
            Command::Revise { user, conversation, seq, client_id, attempt, revision } => {
                self.revise(user, &conversation, seq, (client_id, attempt), revision, None)
            }
            Command::Retired(Retired::Read { user, conversation, seq }) => {
                self.read(&user, &conversation, seq, false)
            }
            Command::ReadPrivately { .. } if !self.has_v7_permissions => Err(unsupported_version()),
            Command::ReadPrivately { user, conversation, seq } => {
                self.read(&user, &conversation, seq, true)
            }
            Command::Activate { version } => {
                self.feed.is_supported |= version >= version::WEBHOOKS;
                self.metadata.raise_version(version);
                self.supports_purging |= version >= version::RETENTION;
                self.has_v7_permissions |= version >= version::PERMISSIONS;
                self.cleanup.is_supported |= version >= version::EVICTION;
                self.large_deletions.is_supported |= version >= version::STREAMS;
                self.uploads.is_supported |= version >= version::FILES;
                self.threads.raise_version(version);
                self.links.is_supported |= version >= version::LINKS;
                self.links.supports_media |= version >= version::LATE_MEDIA;
                self.batches.is_supported |= version >= version::FORWARDED_BATCHES;
                self.batches.supports_pipelining |= version >= version::PIPELINING;
                self.imports.is_supported |= version >= version::IMPORTS;
                self.corrections.are_supported |= version >= version::IMPORT_CORRECTIONS;
                self.corrections.checks_removals |= version >= version::CHECKED_REMOVALS;
                self.corrections.checks_discards |= version >= version::CHECKED_DISCARDS;
                self.upgrade_deletions(version);
                self.upgrade_access(version);
                self.upgrade_files(version);
                self.upgrade_safeguards(version);
                if version >= version::EPOCHS { self.activate_version_2() } else { Ok(Reply::Done) }
            }
            Command::Clock { shared, ran_ms } => self.apply_clock_report(shared, ran_ms),
            Command::BeginEpoch { id: _ } | Command::RetireNode { node: _ } => {
                self.clocks.ok_if_supported()
            }
            Command::Feed { retention_limits } => self.set_feed_retention(retention_limits),
            Command::SetWebhook { id, settings, after } => self.set_webhook(id, settings, after),
            Command::RemoveWebhook { id } => self.remove_webhook(&id),
            Command::Retired(Retired::Deliver { id, taken, next, answers }) => {
                self.deliver(&id, (taken, next), answers.into_iter().map(Into::into).collect())
            }
            Command::DeliverFull { id, taken, next, answers } => {
                self.access_state.require_supported()?;
                self.deliver(&id, (taken, next), answers)
            }
            Command::ShortenCall { id, next, to } => self.shrink_pending_batch(&id, next, to),
            Command::Retired(Retired::SignOut { user, device, at_ms }) => {
                self.sign_out(&user, device, at_ms)
            }
            Command::Retired(Retired::Suspend { user, on }) => self.suspend(&user, on),
            Command::ChangeAccess { user, change, by_admin } => self.alter(user, &change, by_admin),
            Command::EraseReactions { messages, .. } => self.erase_reactions(messages),
            Command::SignIn { user, change } => self.sign_in(user, change),
            Command::SetLimits { user, limits } => self.set_limits(user, limits),
            Command::NotifyOfMentions { user, conversation } => {
                self.notify_of_mentions(&user, &conversation)
            }
            Command::Retired(Retired::Trim { user, head }) => {
                self.metadata.require_supported()?;
                let record = self.users.get_mut(&user);
                let record = record.ok_or_else(|| Rejection::NotFound("user".to_owned()))?;
                let max = record.queue.len().min(record.trimmed + TRIM_STEP as usize);
                record.trimmed = (head as usize).saturating_sub(1).min(max).max(record.trimmed);
                Ok(Reply::Done)
            }
            Command::If { condition, then } => self.only_if(condition, then.into_command()),
            Command::SetMetadata { about, value } => self.set_metadata(about, value),
            Command::Retain { actor, conversation, retention } => {
                self.retain(&actor, &conversation, retention)
            }
            Command::Retired(Retired::Release { conversation, to }) => {
                self.release(&conversation, to)
            }
            Command::ReleaseDue { conversation, to } => self.release_due(&conversation, to),
            Command::TrimDue { user, head } => self.trim_due(&user, head),
            Command::SetEviction { enabled, min_age_ms } => self.set_eviction(enabled, min_age_ms),
            Command::Evict { version, step } => self.evict(version, step),
            Command::Retired(Retired::DeleteUser { user, keeps_messages }) => {
                self.delete_user(user, keeps_messages)
            }
            Command::RestoreUser { user } => self.restore_user(&user),
            Command::Retired(Retired::Erase { user }) => self.erase(&user, 0),
            Command::EraseSteps { user, work } => self.erase_steps(&user, work),
            Command::TrimStream { .. } => self.large_deletions.ok_if_supported(),
            Command::Convert { conversation, .. } => {
                self.create_stream_if_large(&conversation);
                self.large_deletions.ok_if_supported()
            }
            Command::ClearDeleted { conversation, members } => {
                self.clear_deleted(&conversation, members)
            }
            Command::Retired(Retired::BeginFile { owner, upload, quota }) => {
                self.begin_file(owner, *upload, quota)
            }
            Command::AddParts { id, offset, first, parts } => {
                self.add_parts(id, (offset, first), &parts)
            }
            Command::CancelFile { owner, id } => self.cancel_file(&owner, id),
            Command::SetProfile { user, profile, picture } => {
                self.set_profile(user, profile, picture)
            }
            Command::EndDelivered { messages } => self.end_delivered(messages),
            Command::Bucket(command) => self.bucket_command(command),
            Command::File(command) => self.file_command(command),
            Command::DropFiles { files } => self.drop_files(&files),
            Command::Retired(Retired::IndexUsers { found, done }) => self.index_users(found, done),
        }
    }

    fn live(&mut self, id: &ConversationId) -> Result<&mut Conversation, Rejection> {
        let conversation = self.conversations.get_mut(id);
        conversation.filter(|conversation| !conversation.deleted).ok_or_else(no_conversation)
    }

    fn notify(&mut self, user: &UserId, reference: Reference) {
        let user = self.users.entry(user.clone()).or_default();
        user.queue.push(reference);
        user.times.push(self.now_ms);
    }

    fn notify_member(
        &mut self,
        recipient: &UserId,
        id: &ConversationId,
        user: &UserId,
        change: MemberChange,
    ) {
        self.notify(recipient, Reference::Member(id.clone(), user.clone(), change));
    }
}

fn is_visible(message: &Message, now_ms: u64) -> bool {
    message.expires_at_ms.is_none_or(|expires_at_ms| expires_at_ms > now_ms)
}
