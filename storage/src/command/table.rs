//! The table of commands. [`facts`](super::facts) explains its columns.
//!
//! A row's number and the order of its fields are the log's format. The missing numbers are [`Retired`], and a new command takes
//! the next one after the last row. Only the nodes propose internal commands.

use bytes::Bytes;
use compact_str::CompactString;

use super::facts::Reach::{self, Changes, FullAnswers, Members, Users};
use super::facts::{DELETION_STEPS, check_extended, commands};
use super::names::*;
use super::{
    Actor, Attempt, Condition, Fingerprint, Forwarded, Guarded, Pipelined, Privileged, Rejection,
    Reply, Retired, copied, maybe_copied,
};

commands! {
    /// A request to change the store.
    pub enum Command or Retired;
    |tx|
    /// Stores a message and puts a reference into every member's queue.
    0 Send {
        sender: UserId, target: Target, client_id: ClientId, attempt: Attempt,
        #[serde(deserialize_with = "copied")] body: Bytes, content_type: Option<CompactString>, ttl_ms: Option<u64>,
    } => {
        version: INITIAL, values: target.version(), precheck: check_extended(tx, target.version()),
        reach: target.reach(), adds: true,
        fingerprint: Some(send_fingerprint(&target.conversation(sender), body, content_type.as_deref(), *ttl_ms)),
        apply: send::send(tx, &sender, target, &client_id, attempt, send::Content::plain(body, content_type, ttl_ms)),
    }
    /// Creates a conversation. The owner and duplicates among `members` count once.
    1 CreateConversation {
        owner: UserId, kind: ConversationKind, members: Vec<UserId>, name: Option<String>, retention: Retention,
        client_id: ClientId, attempt: Attempt,
    } => {
        version: INITIAL, values: retention.version(), reach: Users(members.len() + 1), adds: true,
        apply: {
            let new = create::NewConversation::new(&owner, kind, members, name, retention)?;
            create::create(tx, &owner, new, &client_id, attempt)
        },
    }
    /// Adds members. Existing members are unchanged.
    2 AddMembers { actor: Actor, conversation: ConversationId, members: Vec<UserId> } => {
        version: INITIAL, reach: Changes(conversation, members.len()), adds: true,
        apply: members::apply::add(tx, &actor, &conversation, members),
    }
    /// Removes members, and skips other users.
    3 RemoveMembers { actor: Actor, conversation: ConversationId, members: Vec<UserId> } => {
        version: INITIAL, reach: Changes(conversation, members.len()), adds: false,
        apply: members::apply::remove(tx, &actor, &conversation, members),
    }
    /// Ends the user's own membership.
    4 Leave { user: UserId, conversation: ConversationId } => {
        version: INITIAL, reach: Changes(conversation, 1), adds: false,
        apply: members::apply::leave(tx, &user, &conversation),
    }
    /// Deletes a conversation: its memberships end, and its messages are hidden.
    5 DeleteConversation { conversation: ConversationId } => {
        version: INITIAL, reach: Members(conversation), adds: false,
        apply: conversations::delete::on_request(tx, &conversation),
    }
    /// Registers a device, with its cursor before the first item.
    6 RegisterDevice { user: UserId, device: DeviceId, kind: DeviceKind } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: devices::register(tx, &user, &device, kind),
    }
    /// Moves a registered device's cursor forward.
    7 Acknowledge { user: UserId, device: DeviceId, seq: u64 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: devices::acknowledge(tx, &user, &device, seq),
    }
    /// Edits or recalls a message, and puts a reference to the change into every member's queue.
    8 Revise {
        user: UserId, conversation: ConversationId, seq: u64, client_id: ClientId, attempt: Attempt,
        revision: Revision,
    } => {
        version: INITIAL, values: revision.version(), reach: Members(conversation), adds: revision.body().is_some(),
        fingerprint: Some(revision_fingerprint(conversation, *seq, revision.body())),
        apply: revise::revise(tx, &user, MessageRef { conversation, seq }, &client_id, attempt, revision, None),
    }
    /// Forgets a device and its cursor, and ends its connection. It may come back as a new one.
    10 RemoveDevice { user: UserId, device: DeviceId } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: devices::remove(tx, &user, &device),
    }
    /// Internal: removes the content of those messages in `first..=last` that have expired, or whose conversation was deleted.
    11 Expire { conversation: ConversationId, first: u64, last: u64 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: expiry::expire(tx, &conversation, first, last),
    }
    /// Internal: activates a state machine [version] for all later entries.
    12 Activate { version: u32 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: apply::activate(tx, version),
    }
    // The handlers of the next three check for `EPOCHS` themselves.
    /// Internal: whether a majority shares the leader's time, and the monotonic time since its last such command.
    13 Clock { shared: bool, ran_ms: u64 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: Ok(tx.ledger.state.apply_clock_report(tx.ledger.batch_times.at_ms, shared, ran_ms)?),
    }
    /// Internal: begins an epoch, with a random ID, when a process leads for the first time.
    14 BeginEpoch { id: u64 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: apply::begin_epoch(tx, id),
    }
    /// Internal: records that a removed node's ID is never used again.
    15 RetireNode { node: u64 } => {
        version: INITIAL, reach: Users(0), adds: false,
        apply: Ok(tx.ledger.state.retire_node(node)?),
    }
    /// Starts the event feed or changes its limits; `None` ends it.
    16 Feed { retention_limits: Option<FeedLimits> } => {
        version: WEBHOOKS, reach: Users(0), adds: false,
        apply: feed::set_retention(tx, retention_limits),
    }
    /// Creates or changes a webhook. It continues `after` an event: by default where it is, or with new events.
    17 SetWebhook { id: WebhookId, settings: WebhookSettings, after: Option<u64> } => {
        version: WEBHOOKS, reach: Users(0), adds: false,
        apply: feed::set_webhook(tx, id, settings, after),
    }
    /// Removes a webhook.
    18 RemoveWebhook { id: WebhookId } => {
        version: WEBHOOKS, reach: Users(0), adds: false,
        apply: feed::remove_webhook(tx, id),
    }
    /// Sets or removes a metadata record.
    20 SetMetadata { about: MetadataKey, #[serde(deserialize_with = "maybe_copied")] value: Option<Bytes> } => {
        version: METADATA, values: about.version(), reach: Users(0), adds: false,
        apply: metadata::set(tx, about, value),
    }
    /// Sends or edits a message, with fields that [`Command::Send`] and [`Command::Revise`] lack. If the request was rewritten
    /// on its way, `asked` is the original's [fingerprint](Command::fingerprint).
    21 Post { user: UserId, client_id: ClientId, attempt: Attempt, asked: Option<Fingerprint>, payload: PostRequest } => {
        version: METADATA, values: payload.version(), precheck: check_extended(tx, payload.version()),
        reach: payload.reach(), adds: true, fingerprint: Some(asked.unwrap_or_else(|| payload.fingerprint(user))),
        apply: send::post(tx, &user, &client_id, attempt, asked, payload, false),
    }
    /// Adds or removes a reaction.
    22 React { user: UserId, conversation: ConversationId, seq: u64, reaction: CompactString, on: bool } => {
        version: METADATA, reach: Members(conversation), adds: *on,
        apply: reactions::react(tx, &user, MessageRef { conversation, seq }, reaction, on),
    }
    /// Changes a member's role. A new owner replaces the old one, who becomes an admin.
    24 SetRole { actor: Actor, conversation: ConversationId, user: UserId, role: Role } => {
        version: METADATA, reach: Members(conversation), adds: false,
        apply: moderation::set_role(tx, &actor, &conversation, &user, role),
    }
    /// Changes a user's relation to another.
    25 Relate { user: UserId, other: UserId, payload: RelationUpdate } => {
        version: METADATA, reach: Users(2), adds: false,
        apply: relations::update(tx, &user, &other, payload),
    }
    /// Mutes or bans a user, or lifts that.
    26 Restrain { actor: Actor, conversation: ConversationId, user: UserId, payload: MuteOrBan } => {
        version: METADATA, reach: Changes(conversation, 1), adds: false,
        apply: moderation::mute_or_ban(tx, &actor, &conversation, &user, payload),
    }
    /// Pins or unpins a message for all members.
    27 Pin { actor: Actor, conversation: ConversationId, seq: u64, on: bool } => {
        version: METADATA, reach: Members(conversation), adds: false,
        apply: conversations::update::pin(tx, &actor, &conversation, seq, on),
    }
    /// Changes a member's preferences for a conversation.
    28 SetPreferences { user: UserId, conversation: ConversationId, payload: PreferencesUpdate } => {
        version: METADATA, reach: Users(receipts::MAX_MEMBERS_TOLD_OF_READS), adds: false,
        apply: preferences::update(tx, &user, &conversation, payload),
    }
    /// Changes a conversation's retention, also for existing messages.
    30 Retain { actor: Actor, conversation: ConversationId, retention: Retention } => {
        version: RETENTION, reach: Members(conversation), adds: false,
        apply: release::retain(tx, &actor, &conversation, retention),
    }
    /// Allows a deleted user's name to be used again.
    33 RestoreUser { user: UserId } => {
        version: USER_DELETION, reach: Users(0), adds: false,
        apply: users::delete::restore(tx, &user),
    }
    /// Applies a command only if a condition holds; built by [`Command::only_if`].
    35 If { condition: Condition, then: Guarded } => {
        version: CONDITIONS, values: condition.version().max(then.version()), reach: then.as_ref().reach(),
        adds: then.as_ref().adds(), fingerprint: then.as_ref().fingerprint(),
        apply: settings::apply_if(tx, &condition, then.into_command()),
    }
    /// Internal: releases the messages up to and including `to`, [one step](crate::retention::RELEASED_PER_COMMAND) at a time, as far as
    /// retention or the running eviction round allows it when it is applied.
    36 ReleaseDue { conversation: ConversationId, to: u64 } => {
        version: EVICTION, reach: Members(conversation), adds: false,
        apply: release::release_due(tx, &conversation, to),
    }
    /// Internal: removes a queue's items before `head`, [one step](crate::retention::TRIM_STEP) at a time, as far as
    /// the queue's limits or the running eviction round allow it when it is applied.
    /// Items are removed for their age only if the one before `head` is a message.
    37 TrimDue { user: UserId, head: u64 } => {
        version: EVICTION, reach: Users(0), adds: false,
        apply: trim::trim_due(tx, &user, head),
    }
    /// Changes the given settings of eviction. A change ends the running round.
    38 SetEviction { enabled: Option<bool>, min_age_ms: Option<u64> } => {
        version: EVICTION, reach: Users(0), adds: false,
        apply: eviction::set(tx, enabled, min_age_ms),
    }
    /// Internal: takes a step of eviction that was decided on this [version](crate::retention::Eviction::version) of its state.
    39 Evict { version: u64, step: EvictStep } => {
        version: EVICTION, reach: Users(0), adds: false,
        apply: eviction::step(tx, version, step),
    }
    /// Internal: takes at least one step of a user's deletion, and stops after so much [work](users::ERASE_WORK).
    40 EraseSteps { user: UserId, work: u32 } => {
        version: FULL_DELETION, reach: DELETION_STEPS, adds: false,
        apply: users::delete::steps(tx, &user, work),
    }
    /// Turns a member's notifications off, except for mentions, until a [`Command::SetPreferences`] sets them again.
    44 NotifyOfMentions { user: UserId, conversation: ConversationId } => {
        version: NOTIFICATIONS, reach: Users(1), adds: false,
        apply: preferences::notify_of_mentions(tx, &user, &conversation),
    }
    /// Records that a webhook's receiver took the events up to `taken`, and sends its answers once. The next call ends at
    /// `next`, which equals `taken` if there is none yet.
    45 DeliverFull { id: WebhookId, taken: u64, next: u64, answers: Vec<FullAnswer> } => {
        version: BOT_REPLIES, values: bots::version_of_full(answers),
        precheck: check_extended(tx, bots::version_of_full(&answers)), reach: FullAnswers(answers), adds: false,
        apply: bots::deliver(tx, &id, (taken, next), answers),
    }
    /// Ends a webhook's pending call at `to` instead of `next`, because it was too large for the receiver.
    46 ShortenCall { id: WebhookId, next: u64, to: u64 } => {
        version: BOT_REPLIES, reach: Users(0), adds: false,
        apply: feed::shorten_call(tx, &id, next, to),
    }
    /// Moves a member's read position forward. In a small conversation, it notifies the members whom the reader does not block.
    47 ReadPrivately { user: UserId, conversation: ConversationId, seq: u64 } => {
        version: PERMISSIONS, reach: Users(receipts::MAX_MEMBERS_TOLD_OF_READS), adds: false,
        apply: read::read(tx, &user, &conversation, seq, read::Audience::NotBlocked),
    }
    /// Internal: gives a large conversation a stream, and subscribes its next members. No reader can tell.
    48 Convert { conversation: ConversationId, members: u32 } => {
        version: STREAMS, reach: Users(streams::MEMBERS_PER_STEP as usize), adds: false,
        apply: streams::apply::convert(tx, &conversation, members),
    }
    /// Internal: removes the next memberships, or their metadata, of a large conversation that was deleted.
    49 ClearDeleted { conversation: ConversationId, members: u32 } => {
        version: STREAMS, reach: Users(streams::MEMBERS_PER_STEP as usize), adds: false,
        apply: conversations::delete::clear(tx, &conversation, members),
    }
    /// Internal: removes a stream's oldest events, as far as no queue refers to them.
    50 TrimStream { conversation: ConversationId } => {
        version: STREAMS, reach: Users(0), adds: false,
        apply: streams::apply::trim(tx, &conversation),
    }
    /// Commits parts that a majority has synced, if `offset` bytes are stored so far. A short last part is replaced. `first` is
    /// the number of the part at that offset, which a backup of the log needs.
    52 AddParts { id: FileId, offset: u64, first: u32, parts: Vec<Part> } => {
        version: FILES, reach: Users(0), adds: false,
        apply: uploads::add_parts(tx, id, (offset, first), &parts),
    }
    /// Ends an upload, or a file that was never sent.
    53 CancelFile { owner: UserId, id: FileId } => {
        version: FILES, reach: Users(0), adds: false,
        apply: uploads::cancel(tx, &owner, id),
    }
    /// Sets a [profile](MetadataKey::User) with a file as its picture, which is held until the profile is set again.
    54 SetProfile { user: UserId, #[serde(deserialize_with = "copied")] profile: Bytes, picture: FileId } => {
        version: FILES, reach: Users(0), adds: false,
        apply: profiles::set_with_picture(tx, &user, profile, picture),
    }
    /// Internal: releases the files of delivered messages whose time is up.
    55 EndDelivered { messages: Vec<(ConversationId, u64)> } => {
        version: FILES, reach: Users(users::ERASE_WORK as usize), adds: false,
        apply: holders::end_delivered(tx, &messages),
    }
    /// Internal: deletes those files that nothing holds and whose time is up.
    56 DropFiles { files: Vec<FileId> } => {
        version: FILES, reach: Users(users::ERASE_WORK as usize), adds: false,
        apply: uploads::drop_files(tx, &files),
    }
    /// Makes a user a member of an [open](crate::conversations::Terms::is_open) conversation, never its owner.
    59 Join { user: UserId, conversation: ConversationId } => {
        version: DIRECTORY, reach: Changes(conversation, 1), adds: true,
        apply: members::apply::join_open(tx, &user, &conversation),
    }
    /// Opens a report, unless the reporter has an open one with the same subject and reason.
    60 Report { reporter: UserId, subject: Reported, reason: CompactString } => {
        version: REPORTS, reach: Users(0), adds: true,
        apply: reports::report(tx, reporter, subject, reason),
    }
    /// Deletes a report.
    61 CloseReport(id: u64) => {
        version: REPORTS, reach: Users(0), adds: false,
        apply: reports::close(tx, id),
    }
    /// Internal: deletes the oldest reports that have expired.
    62 ExpireReports => {
        version: REPORTS, reach: Users(0), adds: false,
        apply: reports::expire(tx),
    }
    /// Internal: records that these users were just connected. Unknown and deleted users are skipped.
    63 Seen(users: Vec<UserId>) => {
        version: DIRECTORY, reach: Users(users.len()), adds: false,
        apply: presence::seen(tx, &users),
    }
    /// Changes which user a linked device belongs to, and sends what came from it.
    65 Link(linking: Box<Linking>) => {
        version: LINKS, reach: Users(2), adds: linking.message.is_some(),
        apply: wechat::link(tx, *linking),
    }
    /// Internal: names the batch of the commands that follow it in its entry. Only a nested one reaches this handler.
    66 Forwarded(batch: Forwarded) => {
        version: FORWARDED_BATCHES, reach: Users(0), adds: false,
        apply: Err(Rejection::BadRequest("a batch inside another command or batch".to_owned()).into()),
    }
    /// Internal: begins a restored history, in which assigned IDs are higher by this distance.
    67 Restored(skip: u64) => {
        version: RESTORES, reach: Users(0), adds: false,
        apply: restored::begin(tx, skip),
    }
    /// Internal: removes the next records that a deletion has left for later.
    68 CollectGarbage => {
        version: GARBAGE_COLLECTION, reach: Users(GARBAGE_PER_ENTRY), adds: false,
        apply: garbage::collect(tx),
    }
    /// [`Command::Link`] for a message whose file is still to be fetched from `source`.
    69 LinkWithMedia { linking: Box<Linking>, source: String } => {
        version: LATE_MEDIA, reach: Users(2), adds: true,
        apply: wechat::link_with_media(tx, *linking, &source),
    }
    /// Internal: ends a message's wait for its file, and attaches that if there is one.
    70 AttachMedia { conversation: ConversationId, seq: u64, file: Option<FileId> } => {
        version: LATE_MEDIA, reach: Users(2), adds: false,
        apply: wechat::attach_media(tx, &conversation, seq, file),
    }
    /// Internal: removes a device's push token, unless it was registered after this time.
    71 ExpirePushToken { user: UserId, device: DeviceId, at_ms: u64 } => {
        version: TOKEN_TIMES, reach: Users(0), adds: false,
        apply: tokens::expire(tx, user, device, at_ms),
    }
    /// Changes a file, a quota, or what backups hold.
    72 File(command: FileCommand) => {
        version: FILE_LIFECYCLE, reach: Users(command.work()), adds: matches!(command, FileCommand::Begin { .. }),
        apply: command.apply(tx),
    }
    /// Edits a message's body or data, or ends one that is streaming, with what the nodes know of its shown text.
    73 EndStreaming(end: Box<StreamingEnd>) => {
        version: STOPS, reach: Members(&end.edit.conversation), adds: !end.only_interrupts(),
        fingerprint: Some(end.edit.fingerprint()),
        apply: edit::amend(tx, *end),
    }
    /// Reports a message, unless the reporter has an open report of the same content with the same reason.
    74 ReportMessage(report: Box<MessageReport>) => {
        version: LASTING_REPORTS, reach: Users(0), adds: true,
        apply: reports::report_message(tx, *report),
    }
    /// [`Command::Post`] that does not mark earlier messages as read. Since version 22, none does.
    75 PostKeepingUnread { user: UserId, client_id: ClientId, attempt: Attempt, asked: Option<Fingerprint>, payload: PostRequest } => {
        version: THREAD_REPLIES, values: payload.version(), precheck: check_extended(tx, payload.version().max(version::THREAD_REPLIES)),
        reach: payload.reach(), adds: true, fingerprint: Some(asked.unwrap_or_else(|| payload.fingerprint(user))),
        apply: send::post(tx, &user, &client_id, attempt, asked, payload, true),
    }
    /// Takes a step of an import. The feed has no event for it.
    76 Import(import: Box<Import>) => {
        version: IMPORTS, values: import.version(), precheck: check_extended(tx, import.version()),
        reach: Users(import.work()), adds: !matches!(**import, Import::Cancel(_) | Import::Discard(_) | Import::DiscardIf { .. }),
        apply: imports::apply::import(tx, *import),
    }
    /// Changes the bucket for files, or which files are in it.
    77 Bucket(command: BucketCommand) => {
        version: FILE_BUCKETS, values: command.version(), precheck: check_extended(tx, command.version()),
        reach: Users(command.work()), adds: false,
        apply: command.apply(tx),
    }
    /// Internal: like [`Command::Forwarded`]. If it is out of order, it and its commands are rejected as `Changed`.
    79 Pipelined(batch: Pipelined) => {
        version: PIPELINING, reach: Users(0), adds: false,
        apply: Err(Rejection::BadRequest("a batch inside another command or batch".to_owned()).into()),
    }
    /// Signs out, suspends, deletes or restores a user. Only an administrator's change reaches administrators' tokens.
    80 ChangeAccess { user: UserId, change: AccessChange, by_admin: bool } => {
        version: ADMIN_ACCESS, reach: Users(0), adds: false,
        apply: admin_access::change(tx, &user, change, by_admin),
    }
    /// Sets or removes a user's own limits.
    81 SetLimits { user: UserId, #[serde(deserialize_with = "maybe_copied")] limits: Option<Bytes> } => {
        version: USER_LIMITS, reach: Users(0), adds: false,
        apply: users::own_limits::set(tx, &user, limits),
    }
    /// Erases the text of the reactions to these messages that nobody uses.
    82 EraseReactions { messages: Vec<(ConversationId, u64)>, completes_index: bool } => {
        version: REACTION_ERASURE, reach: Users(messages.len()), adds: false,
        apply: reactions::unused::erase(tx, messages, completes_index),
    }
    /// Applies a user's command with a backend's permissions; built by [`Command::by_backend`].
    83 ByBackend(inner: Privileged) => {
        version: GOVERNANCE, values: inner.as_ref().required_version(), reach: inner.as_ref().reach(),
        adds: inner.as_ref().adds(), fingerprint: inner.as_ref().fingerprint(),
        apply: members::rights::as_backend(tx, |tx| inner.into_command().apply(tx)),
    }
    /// Creates a conversation with a key, picture, data, permissions or labels.
    84 CreateGoverned { creation: Box<Creation>, governance: Box<Governance> } => {
        version: GOVERNANCE, values: governance.version(), precheck: check_extended(tx, governance.version()),
        reach: Users(creation.members.len() + 1), adds: true,
        apply: create::create_with_details(tx, *creation, &governance),
    }
    /// Updates a conversation's description, controls and labels, unless `version` is given and is not the current one.
    85 Govern { actor: Actor, conversation: ConversationId, version: Option<u64>, update: Box<ConversationUpdate>, governance: Box<Governance> } => {
        version: GOVERNANCE, values: governance.version(), precheck: check_extended(tx, governance.version()),
        reach: Members(conversation), adds: false,
        apply: conversations::update::describe(tx, &actor, &conversation, version, *update, &governance),
    }
    /// [`Command::EndStreaming`] that depends on the message's version, or streams it again.
    86 EditVersion(versioned: Box<VersionedEdit>) => {
        version: MESSAGE_VERSIONS, values: versioned.required_version(), precheck: check_extended(tx, versioned.required_version()),
        reach: Members(&versioned.end.edit.conversation), adds: !versioned.end.only_interrupts(),
        fingerprint: Some(versioned.fingerprint()),
        apply: edit::amend_version(tx, *versioned),
    }
    /// Binds a provider's account to a user, changes the user's invitations, or registers a push token with its access.
    87 SignIn { user: UserId, change: users::SignInChange } => {
        version: SIGN_IN, values: change.version(), reach: Users(0), adds: false,
        apply: users::sign_in::change(tx, &user, change),
    }
    /// Makes a user a guest or a bot, or with `None` an ordinary user.
    88 SetKind { user: UserId, kind: Option<UserKind> } => {
        version: USER_KINDS, reach: Users(0), adds: false,
        apply: users::kind::set(tx, &user, kind),
    }
    /// Internal: ends the connections of the next guests whose time is up.
    89 EndGuests => {
        version: USER_KINDS, reach: Users(0), adds: false,
        apply: users::kind::end_guests(tx),
    }
    /// Sets the retention of all conversations that have none of their own.
    90 SetDefaultRetention(default: DefaultRetention) => {
        version: COMPLIANCE, reach: Users(0), adds: false,
        apply: retention::default::set(tx, default),
    }
    /// Internal: gives a conversation the default retention, if it is to have that.
    91 FollowDefault { conversation: ConversationId } => {
        version: COMPLIANCE, reach: Members(conversation), adds: false,
        apply: retention::default::follow(tx, &conversation),
    }
    /// Places a legal hold with this note, or with `None` lifts it.
    92 SetLegalHold { subject: HoldSubject, note: Option<CompactString> } => {
        version: COMPLIANCE, reach: Users(0), adds: false,
        apply: legal_holds::set(tx, subject, note),
    }
    /// Internal: deletes the next copies that only a lifted legal hold has kept.
    93 SweepPreserved => {
        version: COMPLIANCE, reach: Users(GARBAGE_PER_ENTRY), adds: false,
        apply: legal_holds::copies::sweep(tx),
    }
    /// Changes one of a hub's sites.
    94 Site { site: SiteId, change: Box<SiteChange> } => {
        version: SITES, reach: Users(0), adds: false,
        apply: sites::registry::change(tx, &site, *change),
    }
    /// Internal: decides a site's next request at its hub.
    95 FromSite(relayed: Box<sites::Relayed>) => {
        version: SITES, reach: relayed.reach(), adds: true,
        apply: sites::relayed::apply(tx, *relayed),
    }
    /// Makes this cluster a site, or gives it a new credential.
    96 JoinHub(link: Box<sites::Link>) => {
        version: SITES, reach: Users(0), adds: false,
        apply: sites::link::join(tx, *link),
    }
    /// Internal: applies an item at a site. It is rejected as `Changed` unless the link is at this step.
    97 FromHub { step: u64, item: Box<sites::Item> } => {
        version: SITES, reach: item.reach(), adds: item.adds(),
        apply: sites::link::apply(tx, step, *item),
    }
}
