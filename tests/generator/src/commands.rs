//! Generates a command of each kind. Every field is named, so a new one does not compile until it is generated.

use roost_storage::command::{Actor, Command, Condition, Ground, Retired};
use roost_storage::conversations::{
    ConversationKind, ConversationUpdate, MAX_NAME_BYTES, MAX_PICTURE_BYTES,
};
use roost_storage::devices::DeviceKind;
use roost_storage::limits::{DEDUP_WINDOW_MS, MAX_METADATA_BYTES};
use roost_storage::members::{MuteOrBan, Role};
use roost_storage::messages::{PostRequest, Revision};
use roost_storage::model::UserId;
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::reactions::MAX_REACTION_BYTES;
use roost_storage::relations::{MAX_GREETING_BYTES, RelationUpdate};
use roost_storage::replay::MAX_TRACES;
use roost_storage::retention::{EvictStep, MAX_EXPIRED_PER_COMMAND};
use roost_storage::users::{ERASE_WORK, Trace};
use roost_storage::webhooks::{
    FeedLimits, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, PAUSED_BY_RESTORE,
    WebhookSettings,
};

use crate::values::{Size, padded};
use crate::{Generator, Kind};

/// Longest secret, kind of event or reason for a pause of a webhook, in bytes.
const MAX_WEBHOOK_TEXT_BYTES: usize = 256;

impl Generator {
    /// Occasionally retries a recent request: as its node, with the same attempt ID, or as its client, with a new one.
    pub(crate) fn retry(&mut self, kind: Kind) -> Option<Command> {
        if !self.rng.chance(12) {
            return None;
        }
        let same_kind: Vec<_> =
            self.requests.iter().filter(|known| Kind::of(known) == kind).collect();
        let mut command = self.rng.any(same_kind.into_iter())?.clone();
        let attempt = match &mut command {
            Command::Send { attempt, .. }
            | Command::Post { attempt, .. }
            | Command::PostKeepingUnread { attempt, .. }
            | Command::Revise { attempt, .. }
            | Command::CreateConversation { attempt, .. } => Some(attempt),
            Command::EditVersion(versioned) => Some(&mut versioned.end.edit.attempt),
            Command::Retired(Retired::Create(creation))
            | Command::CreateGoverned { creation, .. } => Some(&mut creation.attempt),
            Command::Retired(Retired::Amend(amendment)) => Some(&mut amendment.attempt),
            Command::EndStreaming(end) => Some(&mut end.edit.attempt),
            _ => None,
        };
        if let Some(attempt) = attempt.filter(|_| self.rng.chance(60)) {
            *attempt = self.attempt();
        }
        // A filter may answer differently the second time.
        if let Command::Post { asked: Some(_), payload, .. } = &mut command {
            let (PostRequest::Message { body, .. } | PostRequest::Edit { body, .. }) = payload;
            *body = self.body();
        }
        Some(command)
    }

    pub(crate) fn command(&mut self, kind: Kind, now_ms: u64) -> Command {
        match kind {
            Kind::Send => {
                let (sender, target) = self.route();
                Command::Send {
                    sender,
                    target,
                    client_id: self.client_id(),
                    attempt: self.attempt(),
                    body: self.body(),
                    content_type: self.content_type(),
                    ttl_ms: self.ttl_ms(),
                }
            }
            Kind::Post => self.post(),
            Kind::BeginFile => self.begin_file(),
            Kind::AddParts => self.add_parts(),
            Kind::CancelFile => self.cancel_file(),
            Kind::SetProfile => self.set_profile(),
            Kind::EndDelivered => self.end_delivered(),
            Kind::File => self.file_command(),
            Kind::DropFiles => self.drop_files(),
            Kind::Revise => {
                let (conversation, seq, user) = self.message();
                let body = self.maybe(70, Self::body);
                let recall = self.rng.weighted(&[(4, Revision::Recall), (1, Revision::TakeDown)]);
                let revision = body.map_or(recall, |body| Revision::Edit { body });
                let (client_id, attempt) = (self.client_id(), self.attempt());
                Command::Revise { user, conversation, seq, client_id, attempt, revision }
            }
            Kind::React => {
                let (conversation, seq, _) = self.message();
                let reaction = match self.rng.chance(60) {
                    true => self.rng.pick(&["+1", "+1", "❤"]).into(),
                    false => self.text(MAX_REACTION_BYTES).into(),
                };
                let (user, on) = (self.member(&conversation), self.rng.chance(70));
                Command::React { user, conversation, seq, reaction, on }
            }
            Kind::Read => {
                let (conversation, seq, _) = self.message();
                Command::Retired(Retired::Read {
                    user: self.member(&conversation),
                    conversation,
                    seq,
                })
            }
            Kind::ReadPrivately => {
                let (conversation, seq, _) = self.message();
                Command::ReadPrivately { user: self.member(&conversation), conversation, seq }
            }
            Kind::Pin => {
                let (conversation, seq, _) = self.message();
                let (actor, on) = (self.actor(&conversation), self.rng.chance(70));
                Command::Pin { actor, conversation, seq, on }
            }
            Kind::CreateConversation => self.creation(),
            Kind::Create => self.detailed_creation(),
            Kind::Amend => Command::Retired(Retired::Amend(Box::new(self.amendment()))),
            Kind::EndStreaming => self.streaming_end(),
            Kind::ReportMessage => self.message_report(),
            Kind::PostKeepingUnread => self.post_keeping_unread(),
            Kind::ByBackend => self.by_backend(now_ms),
            Kind::CreateGoverned => self.governed_creation(),
            Kind::Govern => self.govern(),
            Kind::EditVersion => self.versioned_edit(),
            Kind::Bucket => Command::Bucket(self.bucket_command()),
            Kind::Import => self.import(now_ms),
            Kind::Join => self.joining(),
            Kind::Report => self.report(),
            Kind::CloseReport => Command::CloseReport(self.position(self.known.reports)),
            Kind::ExpireReports => Command::ExpireReports,
            Kind::Seen => self.last_seen_update(),
            Kind::Link => Command::Link(self.linking()),
            Kind::LinkWithMedia => self.link_with_media(),
            Kind::AttachMedia => self.attach_media(),
            Kind::ExpirePushToken => self.expire_push_token(now_ms),
            Kind::Forwarded => Command::Forwarded(self.forwarded()),
            Kind::Pipelined => self.pipelined(),
            Kind::Restored => Command::Restored(self.number(1 << 40)),
            Kind::CollectGarbage => Command::CollectGarbage,
            Kind::IndexExpiry => Command::Retired(Retired::IndexExpiry),
            Kind::IndexNames => Command::Retired(Retired::IndexNames),
            Kind::AddMembers => {
                let conversation = self.group();
                let (actor, members) = (self.actor(&conversation), self.members());
                Command::AddMembers { actor, conversation, members }
            }
            Kind::RemoveMembers => {
                let conversation = self.group();
                let (actor, members) = (self.actor(&conversation), self.members());
                Command::RemoveMembers { actor, conversation, members }
            }
            Kind::Leave => {
                let conversation = self.group();
                Command::Leave { user: self.member(&conversation), conversation }
            }
            Kind::DeleteConversation => {
                Command::DeleteConversation { conversation: self.conversation() }
            }
            Kind::Convert => Command::Convert { conversation: self.group(), members: self.step() },
            Kind::ClearDeleted => {
                Command::ClearDeleted { conversation: self.former_group(), members: self.step() }
            }
            Kind::TrimStream => Command::TrimStream { conversation: self.former_group() },
            Kind::Describe => self.description(),
            Kind::SetRole => {
                let conversation = self.group();
                let (actor, user) = (self.actor(&conversation), self.member(&conversation));
                let roles =
                    [(3, Role::Owner), (4, Role::Admin), (4, Role::Member), (1, Role::Muted)];
                Command::SetRole { actor, conversation, user, role: self.rng.weighted(&roles) }
            }
            Kind::Restrain => {
                let conversation = self.group();
                let (actor, user) = (self.actor(&conversation), self.member(&conversation));
                let payload = match self.rng.chance(60) {
                    true => {
                        let ends = [0, now_ms, now_ms + 300, now_ms + 3_000, u64::MAX];
                        MuteOrBan::Muted { until_ms: self.rng.pick(&ends) }
                    }
                    false => MuteOrBan::Banned { on: self.rng.chance(50) },
                };
                Command::Restrain { actor, conversation, user, payload }
            }
            Kind::Retain => {
                let conversation = self.conversation();
                let (actor, retention) = (self.actor(&conversation), self.retention());
                Command::Retain { actor, conversation, retention }
            }
            Kind::SetPreferences => {
                let (conversation, seq, _) = self.message();
                let payload = PreferencesUpdate {
                    notifications: self.flag(),
                    pinned: self.flag(),
                    hidden: self.flag(),
                    unread: self.flag(),
                    cleared_to: self.maybe(40, |_| seq),
                };
                Command::SetPreferences { user: self.member(&conversation), conversation, payload }
            }
            Kind::Relate => {
                let payload = RelationUpdate {
                    contact: self.flag(),
                    text: self.maybe_text(MAX_GREETING_BYTES),
                    remark: self.maybe_text(MAX_NAME_BYTES),
                    blocks: self.flag(),
                };
                Command::Relate { user: self.user(), other: self.user(), payload }
            }
            Kind::RegisterDevice => {
                let (user, device) = self.any_device();
                let kind = self.rng.pick(&[
                    DeviceKind::App,
                    DeviceKind::Web,
                    DeviceKind::OfficialAccount,
                    DeviceKind::MiniProgram,
                ]);
                Command::RegisterDevice { user, device, kind }
            }
            Kind::Acknowledge => {
                let (user, device) = self.device();
                Command::Acknowledge { seq: self.position(self.known.tail(&user)), user, device }
            }
            Kind::RemoveDevice => {
                let (user, device) = self.device();
                Command::RemoveDevice { user, device }
            }
            Kind::Feed => Command::Feed { retention_limits: self.feed_limits() },
            Kind::SetWebhook => {
                let settings = self.webhook_settings();
                let tail = self.known.tail(&settings.queue());
                let after = self.maybe(50, |this| this.position(tail));
                Command::SetWebhook { id: self.any_webhook(), settings, after }
            }
            Kind::RemoveWebhook => Command::RemoveWebhook { id: self.webhook() },
            Kind::Deliver => self.delivery(),
            Kind::DeliverFull => self.full_delivery(),
            Kind::ShortenCall => self.shorten_call(),
            Kind::SignOut => self.sign_out(now_ms),
            Kind::ChangeAccess => self.change_access(now_ms),
            Kind::EraseReactions => {
                let count = self.length(8, roost_storage::reactions::MAX_ERASED_REACTIONS);
                let messages = (0..count).map(|_| self.message()).map(|it| (it.0, it.1)).collect();
                Command::EraseReactions { messages, completes_index: self.rng.chance(10) }
            }
            Kind::SignIn => self.sign_in(),
            Kind::SetKind => Command::SetKind {
                user: self.user(),
                kind: self.maybe(50, |this| this.user_kind(now_ms)),
            },
            Kind::EndGuests => Command::EndGuests,
            Kind::SetDefaultRetention => self.default_retention(),
            Kind::FollowDefault => Command::FollowDefault { conversation: self.conversation() },
            Kind::SetLegalHold => self.legal_hold(),
            Kind::SweepPreserved => Command::SweepPreserved,
            Kind::Site | Kind::FromSite | Kind::JoinHub | Kind::FromHub => {
                panic!("`{}` is not among `Kind::ALL`", kind.name())
            }
            Kind::SetLimits => {
                let limits = self.maybe(75, |this| this.text(MAX_METADATA_BYTES).into());
                Command::SetLimits { user: self.user(), limits }
            }
            Kind::Suspend => {
                Command::Retired(Retired::Suspend { user: self.user(), on: self.rng.chance(35) })
            }
            Kind::NotifyOfMentions => {
                let conversation = self.conversation();
                Command::NotifyOfMentions { user: self.member(&conversation), conversation }
            }
            Kind::SetMetadata => {
                let about = self.metadata_key();
                Command::SetMetadata { value: self.metadata_value(&about, now_ms), about }
            }
            Kind::DeleteUser => Command::Retired(Retired::DeleteUser {
                user: self.user(),
                keeps_messages: self.rng.chance(50),
            }),
            Kind::RestoreUser => Command::RestoreUser { user: self.deleted(true) },
            Kind::Erase => Command::Retired(Retired::Erase { user: self.deleted(false) }),
            Kind::EraseSteps => {
                let work = self.length(60, ERASE_WORK as usize) as u32;
                Command::EraseSteps { user: self.deleted(false), work }
            }
            Kind::IndexUsers => {
                let found = (0..self.length(6, MAX_TRACES)).map(|_| self.trace()).collect();
                Command::Retired(Retired::IndexUsers { found, done: self.rng.chance(40) })
            }
            Kind::If => {
                let kinds = self.options.kinds.iter().map(|kind| (kind.weight(), *kind));
                let kind = self.rng.weighted(&kinds.collect::<Vec<_>>());
                let kind = if kind == Kind::If { Kind::SetMetadata } else { kind };
                let (command, first) = (self.draw_kind(kind, now_ms), self.condition(now_ms));
                match self.rng.chance(15) {
                    true => command.only_if_both(first, self.condition(now_ms)),
                    false => command.only_if(first),
                }
            }
            Kind::Expire => {
                let (conversation, last, _) = self.message();
                let max = MAX_EXPIRED_PER_COMMAND as usize;
                let count = self.length(12, max) as u64;
                let first = last.saturating_add(1).saturating_sub(count);
                let first = if self.invalid_chance(10) {
                    self.position(last.min(99))
                } else {
                    first.max(1)
                };
                Command::Expire { conversation, first, last }
            }
            Kind::Release => {
                let conversation = self.conversation();
                let to = self.early_position(self.tail_of(&conversation));
                Command::Retired(Retired::Release { conversation, to })
            }
            Kind::Trim => {
                let user = self.user();
                Command::Retired(Retired::Trim {
                    head: self.early_position(self.known.tail(&user) + 1),
                    user,
                })
            }
            Kind::ReleaseDue => {
                let conversation = self.conversation();
                Command::ReleaseDue { to: self.position(self.tail_of(&conversation)), conversation }
            }
            Kind::TrimDue => {
                let user = self.user();
                Command::TrimDue { head: self.position(self.known.tail(&user) + 1), user }
            }
            Kind::SetEviction => Command::SetEviction {
                enabled: self.rng.pick(&[None, Some(false), Some(true), Some(true)]),
                min_age_ms: if self.rng.chance(50) { Some(0) } else { self.ttl_ms() },
            },
            Kind::Evict => {
                let before_ms = now_ms.saturating_sub(self.rng.pick(&[0, 1_000, DEDUP_WINDOW_MS]));
                let before_ms = if self.rng.chance(20) { self.number(9) } else { before_ms };
                let begin =
                    EvictStep::Begin { before_ms, node: self.number(3), held: self.number(999) };
                let step = self.rng.pick(&[begin, begin, EvictStep::Finish, EvictStep::Recovered]);
                let version = if self.invalid_chance(10) {
                    self.number(9)
                } else {
                    self.known.eviction_version
                };
                Command::Evict { version, step }
            }
            Kind::Activate => {
                let newest = self.options.state_version;
                let (next, any) =
                    (self.known.state_version + 1, self.rng.below(newest.into()) as u32);
                Command::Activate { version: self.rng.pick(&[next, next, any, newest]).min(newest) }
            }
            Kind::Clock => Command::Clock {
                shared: self.rng.chance(60),
                ran_ms: self.rng.pick(&[0, 100, 100, DEDUP_WINDOW_MS / 3, u64::MAX]),
            },
            Kind::BeginEpoch => Command::BeginEpoch { id: self.number(8) },
            Kind::RetireNode => Command::RetireNode { node: self.number(8) },
        }
    }

    /// A position to delete up to, usually in the first half, so that data remains.
    fn early_position(&mut self, tail: u64) -> u64 {
        if self.rng.chance(60) { self.rng.below(tail / 2 + 1) } else { self.position(tail) }
    }

    fn trace(&mut self) -> (UserId, Trace) {
        let trace = match self.rng.below(3) {
            0 => Trace::Wrote(self.group()),
            1 => Trace::Banned(self.group()),
            _ => Trace::Remarked(self.user()),
        };
        (self.user(), trace)
    }

    pub(crate) fn post(&mut self) -> Command {
        let (user, payload) = if self.rng.chance(15) {
            let (conversation, seq, user) = self.message();
            (user, PostRequest::Edit { conversation, seq, body: self.body() })
        } else {
            let (user, target) = self.route();
            let (body, content_type, ttl_ms) = (self.body(), self.content_type(), self.ttl_ms());
            let extras = self.extras(&user, &target);
            (user, PostRequest::Message { target, body, content_type, ttl_ms, extras })
        };
        let asked = self.maybe(20, |this| u128::from(this.rng.number()).to_be_bytes());
        Command::Post { user, client_id: self.client_id(), attempt: self.attempt(), asked, payload }
    }

    pub(crate) fn creation(&mut self) -> Command {
        let kind = self.rng.weighted(&[
            (1, ConversationKind::Direct),
            (4, ConversationKind::Group),
            (1, ConversationKind::Channel),
        ]);
        let members = match kind {
            ConversationKind::Direct if !self.invalid_chance(15) => vec![self.user()],
            _ => self.members(),
        };
        Command::CreateConversation {
            owner: self.user(),
            kind,
            members,
            name: self.maybe(60, Self::display_name),
            retention: self.retention(),
            client_id: self.client_id(),
            attempt: self.attempt(),
        }
    }

    pub(crate) fn description(&mut self) -> Command {
        let conversation = self.group();
        let known = self.known.chats.get(&conversation).map_or(0, |chat| chat.version);
        let terms = self.terms();
        let actor = self.actor(&conversation);
        let user = if let Actor::User(user) = &actor { user.clone() } else { self.user() };
        let payload = ConversationUpdate {
            name: self.maybe(50, |this| this.display_name().into()),
            picture: self
                .picture_file(&user)
                .map(Into::into)
                .or_else(|| self.maybe_text(MAX_PICTURE_BYTES)),
            data: self.maybe(40, Self::data),
            terms,
        };
        let version = self.maybe(40, |this| this.position(known));
        Command::Retired(Retired::Describe { actor, conversation, version, payload })
    }

    pub(crate) fn webhook_settings(&mut self) -> WebhookSettings {
        let url = match self.size() {
            Size::Empty if self.options.invalid => String::new(),
            Size::Empty | Size::Ordinary => self.options.url.clone(),
            Size::Limit => padded(&self.options.url, MAX_URL_BYTES),
            Size::OverLimit => padded(&self.options.url, MAX_URL_BYTES + 1),
        };
        let mut texts = |max| {
            let count = self.length(2, max);
            // A long list would hardly ever be valid if each of its texts drew a size.
            let bytes = self.length(12, MAX_WEBHOOK_TEXT_BYTES);
            (0..count).map(|_| self.letters(bytes)).collect()
        };
        let (secrets, kinds) = (texts(MAX_WEBHOOK_SECRETS), texts(MAX_WEBHOOK_KINDS));
        WebhookSettings {
            user: self.maybe(if self.options.shared { 60 } else { 100 }, Self::user),
            url,
            secrets,
            kinds: if self.rng.chance(50) { kinds } else { Vec::new() },
            paused: self.maybe(25, |this| match this.rng.chance(40) {
                true => PAUSED_BY_RESTORE.to_owned(),
                false => this.text(MAX_WEBHOOK_TEXT_BYTES),
            }),
        }
    }

    fn feed_limits(&mut self) -> Option<FeedLimits> {
        self.maybe(80, |this| match this.rng.chance(50) {
            true => FeedLimits::default(),
            false => FeedLimits { ms: this.number(60_000), events: this.number(100) },
        })
    }

    /// Generates a condition, usually one that holds.
    fn condition(&mut self, now_ms: u64) -> Condition {
        let holds = self.rng.chance(70);
        match self.rng.below(5) {
            4 if !holds => {
                let (user, device) = self.device();
                Condition::Grounds { user, grounds: vec![Ground::Registered(device, now_ms)] }
            }
            4 => {
                let id = self.conversation();
                let ground = |this: &mut Self| match this.rng.below(5) {
                    4 => {
                        let settings = this.known.settings_version + u64::from(this.rng.chance(20));
                        Ground::Unchanged { settings, revocations: this.rng.pick(&[0, 0, 1, 2]) }
                    }
                    3 => Ground::IssuedAt(this.rng.pick(&[0, now_ms, u64::MAX])),
                    0 => Ground::Contact(this.member(&id)),
                    1 => Ground::Shared(this.member(&id), id.clone()),
                    _ => Ground::Writer(id.clone()),
                };
                let grounds = (0..self.rng.below(3)).map(|_| ground(self)).collect();
                Condition::Grounds { user: self.member(&id), grounds }
            }
            0 if holds => Condition::Settings(self.known.settings_version),
            0 => Condition::Settings(self.number(4)),
            1 if holds => Condition::Feed(self.known.feed),
            1 => Condition::Feed(self.feed_limits()),
            2 => {
                let id = self.webhook();
                let known = self.known.webhooks.get(&id).map(|hook| hook.settings.clone());
                let settings = if holds { known } else { self.maybe(70, Self::webhook_settings) };
                Condition::Webhook { id, settings: settings.map(Box::new) }
            }
            _ => {
                let about = self.metadata_key();
                let known = self.known.metadata.get(&about).cloned();
                Condition::Metadata {
                    value: if holds { known } else { self.metadata_value(&about, now_ms) },
                    about,
                }
            }
        }
    }
}
