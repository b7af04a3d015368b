//! Tracks which values the generator has produced for every field of every command, and which are still missing.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use compact_str::CompactString;
use roost_generator::Kind;
use roost_storage::command::{
    Actor, Attempt, Command, Condition, Ground, Outcome, Rejection, Retired,
};
use roost_storage::conversations::MAX_NAME_BYTES;
use roost_storage::devices::DeviceKind;
use roost_storage::files::{FILES_PER_STEP, MAX_PARTS_PER_COMMAND};
use roost_storage::limits::*;
use roost_storage::members::{MAX_MEMBERS_PER_COMMAND, MuteOrBan, Role};
use roost_storage::messages::{
    Extras, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS, MAX_TTL_MS, PostRequest,
    Revision, Target,
};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::reactions::MAX_REACTION_BYTES;
use roost_storage::relations::{MAX_GREETING_BYTES, RelationUpdate};
use roost_storage::replay::MAX_TRACES;
use roost_storage::retention::EvictStep;
use roost_storage::store::NEWEST_VERSION;
use roost_storage::streams::MEMBERS_PER_STEP;
use roost_storage::users::{ERASE_WORK, Trace};
use roost_storage::webhooks::FeedLimits;

const CONTENT: [&str; 3] = ["body", "content_type", "ttl_ms"];

#[derive(Debug, Default)]
struct Field {
    required: BTreeSet<&'static str>,
    seen: BTreeSet<&'static str>,
}

#[derive(Debug, Default)]
pub(crate) struct Seen {
    fields: BTreeMap<(Kind, &'static str), Field>,
    /// The current command, and whether it was accepted.
    current: Option<(Kind, bool)>,
}

/// Records which variant a value has. The match is exhaustive, and each of its arms must be taken.
macro_rules! variant {
    ($seen:ident, $name:expr, $value:expr, $($pattern:pat $(=> $then:expr)?),+ $(,)?) => {{
        let all = [$(stringify!($pattern)),+];
        match $value {
            $($pattern => {
                $seen.value($name, stringify!($pattern), &all);
                $($then;)?
            })+
        }
    }};
}

mod application;
mod files;
mod governance;
mod imports;
mod deliveries;
mod settings;

impl Seen {
    pub(crate) fn missing(&self) -> Vec<String> {
        let missing = self.fields.iter().flat_map(|((kind, name), field)| {
            let unseen = field.required.difference(&field.seen);
            unseen.map(move |value| format!("{kind:?}.{name}: {value}"))
        });
        missing.collect()
    }

    fn value(&mut self, name: &'static str, value: &'static str, all: &[&'static str]) {
        let (kind, _) = self.current.expect("a command is looked at");
        let field = self.fields.entry((kind, name)).or_default();
        field.required.extend(all);
        field.seen.insert(value);
    }

    /// A size with a limit: accepted at the limit, refused past it.
    fn size(&mut self, name: &'static str, size: usize, limit: usize) {
        let is_accepted = self.current.is_some_and(|(_, is_accepted)| is_accepted);
        let all = ["empty", "ordinary and accepted", "at the limit and accepted", "just past it"];
        let value = match size {
            0 => all[0],
            _ if size < limit && is_accepted => all[1],
            _ if size == limit && is_accepted => all[2],
            _ if size == limit + 1 => all[3],
            _ => "refused for another reason",
        };
        // A delivery is accepted also where some of its answers are not, and a step that is too long is shortened.
        let may_exceed = name.starts_with("answer.") || name == "step";
        assert!(size <= limit || !is_accepted || may_exceed, "{name} has {size}");
        self.value(name, value, &all);
    }

    fn text(&mut self, name: &'static str, text: Option<&impl AsRef<[u8]>>, limit: usize) {
        self.value(name, if text.is_some() { "present" } else { "absent" }, &["absent", "present"]);
        if let Some(text) = text {
            self.size(name, text.as_ref().len(), limit);
        }
    }

    fn number(&mut self, name: &'static str, number: u64) {
        variant!(self, name, number, 0, 1..u64::MAX, u64::MAX);
    }

    fn maybe_number(&mut self, name: &'static str, number: Option<u64>) {
        variant!(self, name, number, None, Some(0), Some(1..u64::MAX), Some(u64::MAX));
    }

    /// An id cannot be empty or too long: its type refuses that.
    fn id(&mut self, name: &'static str, id: &str) {
        variant!(self, name, id.len() == MAX_ID_BYTES, false, true);
    }

    fn user(&mut self, name: &'static str, user: &UserId) {
        self.id(name, user.as_str());
    }

    fn conversation(&mut self, conversation: &ConversationId) {
        self.id("conversation", conversation.as_str());
    }

    fn request(&mut self, client_id: &str, Attempt(attempt): Attempt) {
        self.id("client_id", client_id);
        self.number("attempt", attempt);
    }

    fn flag(&mut self, name: &'static str, flag: bool) {
        variant!(self, name, flag, false, true);
    }

    fn maybe_flag(&mut self, name: &'static str, flag: Option<bool>) {
        variant!(self, name, flag, None, Some(false), Some(true));
    }

    fn actor(&mut self, actor: &Actor, conversation: &ConversationId) {
        variant!(self, "actor", actor, Actor::Admin, Actor::User(user) => self.user("actor.user", user));
        self.conversation(conversation);
    }

    fn target(&mut self, target: &Target) {
        variant!(self, "target", target,
            Target::User(peer) => self.user("target.user", peer),
            Target::Conversation(conversation) => self.conversation(conversation),
            Target::Announcement(conversation) => self.conversation(conversation),
        );
    }

    fn lifetime(&mut self, name: &'static str, ttl_ms: u64) {
        self.size(name, ttl_ms as usize, MAX_TTL_MS as usize);
    }

    fn content(
        &mut self,
        names: [&'static str; 3],
        body: &Bytes,
        content_type: Option<&CompactString>,
        ttl_ms: Option<u64>,
    ) {
        self.size(names[0], body.len(), MAX_BODY_BYTES);
        self.text(names[1], content_type, MAX_CONTENT_TYPE_BYTES);
        variant!(self, "has a lifetime", ttl_ms, None, Some(ttl_ms) => self.lifetime(names[2], ttl_ms));
    }

    fn post(&mut self, request: &PostRequest) {
        variant!(self, "wanted", request,
            PostRequest::Message { target, body, content_type, ttl_ms, extras } => {
                self.target(target);
                self.content(CONTENT, body, content_type.as_ref(), *ttl_ms);
                let Extras { reply_to, mentions, data, tone, files, thread, replies, progress, mention_all, alerts, origin: _ } =
                    extras;
                self.flag("mention_all", *mention_all);
                self.flag("has alerts", !alerts.is_empty());
                self.files(files);
                self.maybe_number("reply_to", *reply_to);
                self.size("mentions", mentions.len(), MAX_MENTIONS);
                self.data(data);
                self.options(*tone, *thread, *replies, *progress);
            },
            PostRequest::Edit { conversation, seq, body } => {
                self.conversation(conversation);
                self.number("edit.seq", *seq);
                self.size("edit.body", body.len(), MAX_BODY_BYTES);
            },
        );
    }

    pub(crate) fn command(&mut self, command: &Command, outcome: &Outcome) {
        self.current = Some((Kind::of(command), outcome.is_ok()));
        match command {
            Command::Send { sender, target, client_id, attempt, body, content_type, ttl_ms } => {
                self.user("sender", sender);
                self.target(target);
                self.request(client_id.as_str(), *attempt);
                self.content(CONTENT, body, content_type.as_ref(), *ttl_ms);
            }
            Command::Post { user, client_id, attempt, asked, payload }
            | Command::PostKeepingUnread { user, client_id, attempt, asked, payload } => {
                self.user("user", user);
                self.request(client_id.as_str(), *attempt);
                self.flag("asked", asked.is_some());
                // Both draw and apply it alike, and some of its limits take very many runs.
                if matches!(command, Command::Post { .. }) {
                    self.post(payload);
                }
            }
            Command::CreateConversation {
                owner,
                kind,
                members,
                name,
                retention,
                client_id,
                attempt,
            } => {
                self.creation(
                    (owner, members),
                    (*kind, name.as_ref(), *retention),
                    (client_id, *attempt),
                );
            }
            Command::AddMembers { actor, conversation, members }
            | Command::RemoveMembers { actor, conversation, members } => {
                self.actor(actor, conversation);
                self.size("members", members.len(), MAX_MEMBERS_PER_COMMAND);
            }
            Command::Retired(Retired::Create(creation)) => self.detailed_creation(creation),
            Command::Retired(Retired::Amend(amendment)) => self.amendment(amendment),
            Command::Report { reporter, subject, reason } => self.report(reporter, subject, reason),
            Command::EndStreaming(end) => self.streaming_end(end),
            Command::ReportMessage(report) => self.message_report(report),
            Command::Bucket(command) => self.bucket_command(command),
            Command::Import(import) => self.import(import),
            Command::CloseReport(id) => self.number("id", *id),
            Command::Seen(users) => self.size("users", users.len(), MAX_MEMBERS_PER_COMMAND),
            Command::Link(linking) => self.linking(linking),
            Command::LinkWithMedia { linking, source } => self.late_media(linking, source),
            Command::AttachMedia { conversation: _, seq, file } => self.media(*seq, file.is_some()),
            Command::ExpirePushToken { user, device, at_ms } => self.expiry(user, device, *at_ms),
            Command::ExpireReports | Command::CollectGarbage => {}
            Command::Retired(Retired::IndexNames) | Command::Retired(Retired::IndexExpiry) => {}
            Command::Forwarded(run) => {
                const LIMIT: u32 = MAX_BATCH_COMMANDS as u32;
                self.number("origin", run.origin);
                self.number("batch", run.batch);
                variant!(self, "first", run.first, 0, 1..LIMIT, LIMIT, _);
                variant!(self, "count", run.count, 0, 1..LIMIT, LIMIT, _);
            }
            Command::Pipelined(heading) => self.number("settled", heading.settled),
            Command::Restored(skip) => self.number("skip", *skip),
            Command::Leave { user, conversation }
            | Command::Join { user, conversation }
            | Command::NotifyOfMentions { user, conversation } => {
                self.user("user", user);
                self.conversation(conversation);
            }
            Command::DeleteConversation { conversation } => self.conversation(conversation),
            Command::RegisterDevice { user, device, kind } => {
                self.user("user", user);
                self.id("device", device.as_str());
                variant!(
                    self,
                    "kind",
                    kind,
                    DeviceKind::App,
                    DeviceKind::Web,
                    DeviceKind::OfficialAccount,
                    DeviceKind::MiniProgram
                );
            }
            Command::Acknowledge { user, device, seq } => {
                self.user("user", user);
                self.id("device", device.as_str());
                self.number("seq", *seq);
            }
            Command::RemoveDevice { user, device } => {
                self.user("user", user);
                self.id("device", device.as_str());
            }
            Command::Revise { user, conversation, seq, client_id, attempt, revision } => {
                self.user("user", user);
                self.conversation(conversation);
                self.number("seq", *seq);
                self.request(client_id.as_str(), *attempt);
                variant!(self, "revision", revision,
                    Revision::Recall, Revision::TakeDown,
                    Revision::Edit { body } => self.size("body", body.len(), MAX_BODY_BYTES),
                );
            }
            Command::Retired(Retired::Read { user, conversation, seq })
            | Command::ReadPrivately { user, conversation, seq } => {
                self.user("user", user);
                self.conversation(conversation);
                self.number("seq", *seq);
            }
            Command::Expire { conversation, first, last } => {
                self.conversation(conversation);
                self.number("first", *first);
                self.number("last", *last);
            }
            // A version past the newest stops a node, as it must.
            Command::Activate { version } => {
                variant!(self, "version", *version, 0, 1..NEWEST_VERSION, NEWEST_VERSION..);
            }
            Command::Clock { shared, ran_ms } => {
                self.flag("shared", *shared);
                self.number("ran_ms", *ran_ms);
            }
            Command::BeginEpoch { id } => self.number("id", *id),
            Command::RetireNode { node } => self.number("node", *node),
            Command::Feed { retention_limits } => variant!(self, "kept", retention_limits,
                None,
                Some(FeedLimits { ms, events }) => {
                    self.number("ms", *ms);
                    self.number("events", *events);
                },
            ),
            Command::SetWebhook { id, settings, after } => {
                self.id("id", id.as_str());
                self.webhook(settings);
                self.maybe_number("after", *after);
            }
            Command::RemoveWebhook { id } => self.id("id", id.as_str()),
            Command::Retired(Retired::Deliver { id, taken, next, answers }) => {
                self.delivery(id, (*taken, *next), answers.iter());
            }
            Command::DeliverFull { id, taken, next, answers } => {
                self.full_delivery(id, (*taken, *next), answers);
            }
            Command::ShortenCall { id, next, to } => self.shorten_call(id, *next, *to),
            Command::Retired(Retired::SignOut { user, device, at_ms }) => {
                self.sign_out(user, device, *at_ms);
            }
            Command::ChangeAccess { user, change, by_admin } => self.access(user, change, by_admin),
            Command::EraseReactions { messages, completes_index } => {
                let max = roost_storage::reactions::MAX_ERASED_REACTIONS;
                self.size("messages", messages.len(), max);
                self.flag("completes_index", *completes_index);
            }
            Command::SignIn { user: _, change } => {
                self.flag("binds", matches!(change, roost_storage::users::SignInChange::Bind(_)));
            }
            Command::SetLimits { user: _, limits } => self.flag("has limits", limits.is_some()),
            Command::Retired(Retired::Suspend { user, on }) => {
                self.user("user", user);
                self.flag("on", *on);
            }
            Command::SetMetadata { about, value } => {
                self.metadata_key(about);
                self.text("value", value.as_ref(), MAX_METADATA_BYTES);
            }
            Command::React { user, conversation, seq, reaction, on } => {
                self.user("user", user);
                self.conversation(conversation);
                self.number("seq", *seq);
                self.size("reaction", reaction.len(), MAX_REACTION_BYTES);
                self.flag("on", *on);
            }
            Command::Retired(Retired::Describe { actor, conversation, version, payload }) => {
                self.actor(actor, conversation);
                self.maybe_number("version", *version);
                self.description(payload);
            }
            Command::SetRole { actor, conversation, user, role } => {
                self.actor(actor, conversation);
                self.user("user", user);
                variant!(self, "role", role, Role::Owner, Role::Admin, Role::Member, Role::Muted);
            }
            Command::Relate {
                user,
                other,
                payload: RelationUpdate { contact, text, remark, blocks },
            } => {
                self.user("user", user);
                self.user("other", other);
                self.maybe_flag("contact", *contact);
                self.text("text", text.as_ref(), MAX_GREETING_BYTES);
                self.text("remark", remark.as_ref(), MAX_NAME_BYTES);
                self.maybe_flag("blocks", *blocks);
            }
            Command::Restrain { actor, conversation, user, payload } => {
                self.actor(actor, conversation);
                self.user("user", user);
                variant!(self, "wanted", *payload,
                    MuteOrBan::Muted { until_ms } => self.number("until_ms", until_ms),
                    MuteOrBan::Banned { on } => self.flag("on", on),
                );
            }
            Command::Pin { actor, conversation, seq, on } => {
                self.actor(actor, conversation);
                self.number("seq", *seq);
                self.flag("on", *on);
            }
            Command::SetPreferences { user, conversation, payload } => {
                self.user("user", user);
                self.conversation(conversation);
                let PreferencesUpdate { notifications, pinned, hidden, unread, cleared_to } =
                    *payload;
                self.maybe_flag("notifications", notifications);
                self.maybe_flag("pinned", pinned);
                self.maybe_flag("hidden", hidden);
                self.maybe_flag("unread", unread);
                self.maybe_number("cleared_to", cleared_to);
            }
            Command::Retired(Retired::Trim { user, head }) | Command::TrimDue { user, head } => {
                self.user("user", user);
                self.number("head", *head);
            }
            Command::Retain { actor, conversation, retention } => {
                self.actor(actor, conversation);
                self.retention(*retention);
            }
            Command::Retired(Retired::Release { conversation, to })
            | Command::ReleaseDue { conversation, to } => {
                self.conversation(conversation);
                self.number("to", *to);
            }
            Command::SetEviction { enabled, min_age_ms } => {
                variant!(self, "enabled", enabled, None, Some(false), Some(true));
                variant!(
                    self,
                    "min_age_ms",
                    *min_age_ms,
                    None,
                    Some(0),
                    Some(1..MAX_TTL_MS),
                    Some(MAX_TTL_MS),
                    Some(_)
                );
            }
            Command::Evict { version, step } => {
                self.number("version", *version);
                variant!(self, "step", step,
                    EvictStep::Finish,
                    EvictStep::Recovered,
                    EvictStep::Begin { before_ms, node, held } => {
                        self.number("before_ms", *before_ms);
                        self.number("node", *node);
                        self.number("held", *held);
                    },
                );
            }
            Command::Retired(Retired::DeleteUser { user, keeps_messages }) => {
                self.user("user", user);
                self.flag("keeps_messages", *keeps_messages);
            }
            Command::If { condition, then } => {
                // What it compares with is drawn like the command that sets it, and has no limit of its own.
                variant!(self, "condition", condition,
                    Condition::Settings(version) => self.number("version", *version),
                    Condition::Grounds { user: _, grounds } => for ground in grounds {
                        variant!(self, "ground", ground, Ground::Contact(_), Ground::Shared(..), Ground::Writer(_), Ground::IssuedAt(_), Ground::Registered(..), Ground::Unchanged { .. });
                    },
                    Condition::Feed(retention_limits) => self.flag("has a feed", retention_limits.is_some()),
                    Condition::Metadata { about, value } => {
                        self.metadata_key(about);
                        self.flag("has a note", value.is_some());
                    },
                    Condition::Webhook { id, settings } => {
                        self.id("id", id.as_str());
                        self.flag("has a webhook", settings.is_some());
                    },
                );
                self.flag("holds", *outcome != Err(Rejection::Changed));
                self.command(then.as_ref().unguarded(), outcome);
            }
            Command::EraseSteps { user, work } => {
                self.user("user", user);
                variant!(self, "work", *work, 0, 1..ERASE_WORK, ERASE_WORK, _);
            }
            Command::Retired(Retired::IndexUsers { found, done }) => {
                self.size("found", found.len(), MAX_TRACES);
                self.flag("done", *done);
                for (user, trace) in found {
                    self.user("user", user);
                    variant!(
                        self,
                        "trace",
                        trace,
                        Trace::Wrote(_),
                        Trace::Banned(_),
                        Trace::Remarked(_)
                    );
                }
            }
            Command::Convert { conversation, members }
            | Command::ClearDeleted { conversation, members } => {
                self.conversation(conversation);
                self.size("step", *members as usize, MEMBERS_PER_STEP as usize);
            }
            Command::Retired(Retired::BeginFile { owner, upload, quota }) => {
                self.user("owner", owner);
                self.upload(upload);
                self.flag("has a quota", *quota < u64::MAX);
            }
            Command::AddParts { id: _, offset, first, parts } => {
                self.number("offset", *offset);
                self.flag("begins the file", *first == 0);
                self.size("parts", parts.len(), MAX_PARTS_PER_COMMAND);
            }
            Command::CancelFile { owner, id: _ } => self.user("owner", owner),
            Command::SetProfile { user, profile, picture: _ } => {
                self.user("user", user);
                self.size("profile", profile.len(), MAX_METADATA_BYTES);
            }
            Command::EndDelivered { messages } => {
                self.size("messages", messages.len(), FILES_PER_STEP);
            }
            Command::File(command) => self.file_command(command),
            Command::DropFiles { files } => self.size("files", files.len(), FILES_PER_STEP),
            Command::ByBackend(_)
            | Command::CreateGoverned { .. }
            | Command::Govern { .. }
            | Command::EditVersion(_) => self.governed(command),
            Command::SetKind { .. }
            | Command::SetDefaultRetention(_)
            | Command::SetLegalHold { .. } => self.administered(command),
            Command::EndGuests | Command::SweepPreserved => {}
            Command::Site { .. }
            | Command::FromSite(_)
            | Command::JoinHub(_)
            | Command::FromHub { .. } => unreachable!("only the exchange's model issues these"),
            Command::TrimStream { conversation } | Command::FollowDefault { conversation } => {
                self.conversation(conversation);
            }
            Command::RestoreUser { user } | Command::Retired(Retired::Erase { user }) => {
                self.user("user", user);
            }
        }
    }
}
