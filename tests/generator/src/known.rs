//! The generator's approximate view of the store. It only guides generation: an error just causes a rejection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use roost_storage::Fault;
use roost_storage::command::{Command, Outcome, Rejection, Reply, Retired};
use roost_storage::conversations::ConversationKind;
use roost_storage::limits::MAX_SKIPPED_IDS;
use roost_storage::members::{MuteOrBan, Role};
use roost_storage::messages::{PostRequest, Progress, Target};
use roost_storage::model::{ClientId, ConversationId, DeviceId, UserId, WebhookId};
use roost_storage::store::{MetadataKey, Store};
use roost_storage::webhooks::{FeedLimits, WebhookSettings};
use roost_storage::wechat::Link;

use crate::bucket::KnownBucket;
use crate::files::KnownFiles;
use crate::imports::KnownImports;

/// Conversations that get most of the commands.
const HOT_CONVERSATIONS: usize = 6;

/// A conversation.
#[derive(Debug, Clone, Default)]
pub(crate) struct KnownConversation {
    pub(crate) is_direct: bool,
    pub(crate) owner: Option<UserId>,
    /// Empty once it was deleted.
    pub(crate) members: BTreeSet<UserId>,
    pub(crate) tail: u64,
    /// Who sent which message.
    pub(crate) senders: BTreeMap<u64, UserId>,
    /// The version of its description.
    pub(crate) version: u64,
    pub(crate) is_open: bool,
    /// The messages that start threads.
    pub(crate) roots: BTreeSet<u64>,
    /// The messages that were sent as streaming.
    pub(crate) streamed: BTreeSet<u64>,
    /// Known versions of messages, each with the edit that gave it.
    pub(crate) versions: BTreeMap<u64, (u64, ClientId)>,
}

/// A webhook.
#[derive(Debug, Clone)]
pub(crate) struct KnownWebhook {
    pub(crate) settings: WebhookSettings,
    pub(crate) taken: u64,
    pub(crate) next: u64,
}

#[derive(Debug, Default)]
pub(crate) struct KnownState {
    /// An upper bound of the active state machine version.
    pub(crate) state_version: u32,
    pub(crate) chats: BTreeMap<ConversationId, KnownConversation>,
    /// Their ids, oldest first.
    pub(crate) all: Vec<ConversationId>,
    /// Those that get most of the commands.
    pub(crate) hot: VecDeque<ConversationId>,
    pub(crate) devices: BTreeSet<(UserId, DeviceId)>,
    pub(crate) links: BTreeMap<DeviceId, Link>,
    /// The messages that have waited for a file, with their senders.
    pub(crate) awaited: Vec<(ConversationId, u64, UserId)>,
    /// Lower bounds of the queue tails.
    pub(crate) tails: BTreeMap<UserId, u64>,
    pub(crate) webhooks: BTreeMap<WebhookId, KnownWebhook>,
    pub(crate) feed: Option<FeedLimits>,
    pub(crate) files: KnownFiles,
    pub(crate) imports: KnownImports,
    pub(crate) bucket: KnownBucket,
    pub(crate) metadata: BTreeMap<MetadataKey, Bytes>,
    pub(crate) settings_version: u64,
    pub(crate) id_counter: u64,
    pub(crate) eviction_version: u64,
    /// The number of the newest report, at most.
    pub(crate) reports: u64,
    /// Deleted users, and whether the deletion has ended.
    pub(crate) deleted: BTreeMap<UserId, bool>,
}

impl KnownState {
    pub(crate) fn new(state_version: u32) -> Self {
        Self { state_version, ..Self::default() }
    }

    pub(crate) fn tail(&self, user: &UserId) -> u64 {
        self.tails.get(user).copied().unwrap_or(0)
    }

    /// The hot groups and channels, with their owners.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (&ConversationId, &UserId)> {
        self.hot.iter().filter_map(|id| Some((id, self.chats.get(id)?.owner.as_ref()?)))
    }

    pub(crate) fn observe(
        &mut self,
        store: &Store,
        active_users: &[UserId],
        prefix: &str,
    ) -> Result<(), Fault> {
        (self.state_version, self.feed) = (store.active_version(), store.feed().retention_limits);
        self.id_counter = store.id_counter();
        self.settings_version = store.settings_version().unwrap_or(0);
        self.eviction_version = store.view(|view| view.eviction())?.version;
        for user in active_users.iter().chain([&UserId::feed()]) {
            self.tails.insert(user.clone(), store.queue_bounds(user)?.tail);
        }
        let hooks = store.feed().webhooks.into_iter();
        let own = hooks.filter(|(id, _)| id.as_str().starts_with(prefix)).map(|(id, hook)| {
            (id, KnownWebhook { settings: hook.settings, taken: hook.taken, next: hook.next })
        });
        self.webhooks = own.collect();
        self.links = store.view(|view| view.links(prefix, None, usize::MAX))?.into_iter().collect();
        for (user, is_done) in &mut self.deleted {
            let deletion = store.view(|view| view.deletion(user))?;
            *is_done = deletion.is_none_or(|(_, step)| step.is_none());
        }
        self.bucket = store.view(KnownBucket::of)?;
        self.observe_imports(store)
    }

    pub(crate) fn learn(&mut self, command: &Command, outcome: &Outcome) {
        let reply = match outcome {
            Ok(reply) => reply,
            Err(Rejection::NotYet(version)) => {
                return self.state_version = version.saturating_sub(1);
            }
            Err(_) => return,
        };
        self.files.learn(command.unguarded(), reply);
        match (command.unguarded(), reply) {
            (Command::Send { sender, target, .. }, Reply::Sent { conversation, seq, .. }) => {
                self.sent(sender, target, conversation, *seq);
            }
            (
                Command::Post {
                    user, payload: PostRequest::Message { target, extras, .. }, ..
                }
                | Command::PostKeepingUnread {
                    user,
                    payload: PostRequest::Message { target, extras, .. },
                    ..
                },
                Reply::Sent { conversation, seq, .. },
            ) => {
                self.sent(user, target, conversation, *seq);
                self.change(conversation, |chat| {
                    chat.roots.extend(extras.thread);
                    chat.streamed.extend((extras.progress == Progress::Streaming).then_some(*seq));
                });
            }
            (
                Command::CreateConversation { owner, kind, members, .. },
                Reply::Created { conversation, .. },
            ) => self.created(conversation, *kind, owner, members),
            (
                Command::Retired(Retired::Create(new))
                | Command::CreateGoverned { creation: new, .. },
                Reply::Created { conversation, duplicate },
            ) => {
                self.created(conversation, new.kind, &new.owner, &new.members);
                let is_open = !duplicate && new.details.terms.is_open == Some(true);
                self.change(conversation, |chat| chat.is_open |= is_open);
            }
            (Command::Join { user, conversation }, _) => {
                self.change(conversation, |chat| chat.members.extend([user.clone()]));
            }
            (
                Command::Link(_) | Command::LinkWithMedia { .. },
                Reply::Sent { duplicate: true, .. },
            ) => {}
            (Command::Link(linking) | Command::LinkWithMedia { linking, .. }, reply) => {
                self.links.remove(&linking.device);
                self.links.extend(linking.link.clone().map(|link| (linking.device.clone(), link)));
                let owner = linking.link.as_ref().and_then(|link| link.user.clone());
                self.devices.extend(owner.map(|user| (user, linking.device.clone())));
                if let (Some(sent), Reply::Sent { conversation, seq, .. }) =
                    (&linking.message, reply)
                {
                    if matches!(command, Command::LinkWithMedia { .. }) {
                        self.awaited.push((conversation.clone(), *seq, sent.sender.clone()));
                    }
                    self.sent(
                        &sent.sender,
                        &Target::User(sent.recipient.clone()),
                        conversation,
                        *seq,
                    );
                }
            }
            (Command::Import(import), reply) => self.learn_import(import, reply),
            (Command::Restored(skip), _) => self.reports += MAX_SKIPPED_IDS.min(*skip),
            (Command::Report { .. } | Command::ReportMessage(_), _) => self.reports += 1,
            (Command::AddMembers { conversation, members, .. }, _) => {
                self.change(conversation, |chat| chat.members.extend(members.iter().cloned()));
            }
            (Command::RemoveMembers { conversation, members, .. }, _) => {
                self.change(conversation, |chat| {
                    members.iter().for_each(|user| chat.remove_member(user));
                });
            }
            (
                Command::Leave { user, conversation }
                | Command::Restrain {
                    user,
                    conversation,
                    payload: MuteOrBan::Banned { on: true },
                    ..
                },
                _,
            ) => self.change(conversation, |chat| chat.remove_member(user)),
            (Command::DeleteConversation { conversation }, _) => {
                self.change(conversation, |chat| (chat.members, chat.owner) = Default::default());
            }
            (Command::SetRole { conversation, user, role: Role::Owner, .. }, _) => {
                self.change(conversation, |chat| chat.owner = Some(user.clone()));
            }
            (
                Command::Retired(Retired::Describe { conversation, payload, .. }),
                Reply::Described { version, .. },
            ) => {
                self.change(conversation, |chat| {
                    chat.version = *version;
                    chat.is_open = payload.terms.is_open.unwrap_or(chat.is_open);
                });
            }
            (Command::Govern { conversation, .. }, Reply::Described { version, .. }) => {
                self.change(conversation, |chat| chat.version = *version);
            }
            (Command::EditVersion(versioned), Reply::Edited { version, .. }) => {
                let edit = &versioned.end.edit;
                self.change(&edit.conversation, |chat| {
                    chat.versions.insert(edit.seq, (*version, edit.client_id.clone()));
                    chat.streamed.extend(versioned.restarts.then_some(edit.seq));
                });
            }
            (Command::RegisterDevice { user, device, .. }, _) => {
                self.devices.insert((user.clone(), device.clone()));
            }
            (
                Command::RemoveDevice { user, device }
                | Command::Retired(Retired::SignOut { user, device: Some(device), .. }),
                _,
            ) => {
                self.devices.remove(&(user.clone(), device.clone()));
            }
            (Command::SetEviction { .. } | Command::Evict { .. }, _) => self.eviction_version += 1,
            (Command::Activate { version }, _) => {
                self.state_version = self.state_version.max(*version);
            }
            (Command::SetWebhook { id, settings, after }, _) => {
                let known =
                    self.webhooks.get(id).filter(|hook| hook.settings.user == settings.user);
                let start = after.unwrap_or(self.tail(&settings.queue()));
                let stays = known.filter(|_| after.is_none());
                let (taken, next) = stays.map_or((start, start), |hook| (hook.taken, hook.next));
                self.webhooks
                    .insert(id.clone(), KnownWebhook { settings: settings.clone(), taken, next });
            }
            (Command::Feed { retention_limits }, _) => self.feed = *retention_limits,
            (Command::SetMetadata { about, value }, _) => match value {
                Some(value) => drop(self.metadata.insert(about.clone(), value.clone())),
                None => drop(self.metadata.remove(about)),
            },
            (Command::RemoveWebhook { id }, _) => drop(self.webhooks.remove(id)),
            (
                Command::Retired(Retired::Deliver { id, taken, next, .. })
                | Command::DeliverFull { id, taken, next, .. },
                _,
            ) => {
                if let Some(hook) = self.webhooks.get_mut(id) {
                    (hook.taken, hook.next) = (*taken, *next);
                }
            }
            (Command::Retired(Retired::DeleteUser { user, .. }), _) => {
                self.deleted.entry(user.clone()).or_insert(false);
                self.devices.retain(|(owner, _)| owner != user);
                self.webhooks.retain(|_, hook| hook.settings.queue() != *user);
                self.chats.values_mut().for_each(|chat| chat.remove_member(user));
            }
            (
                Command::Retired(Retired::Erase { user }) | Command::EraseSteps { user, .. },
                Reply::Deleted,
            ) => {
                self.deleted.entry(user.clone()).and_modify(|is_done| *is_done = true);
            }
            (Command::ChangeAccess { user, change, .. }, _) => {
                self.learn(&crate::own_change(user, change), outcome);
            }
            (Command::RestoreUser { user }, _) => drop(self.deleted.remove(user)),
            _ => {}
        }
    }

    fn created(
        &mut self,
        id: &ConversationId,
        kind: ConversationKind,
        owner: &UserId,
        members: &[UserId],
    ) {
        let is_direct = kind == ConversationKind::Direct;
        if is_direct || !self.chats.contains_key(id) {
            let chat = self.add_conversation(id, is_direct);
            chat.members.extend(members.iter().chain([owner]).cloned());
            chat.owner = (!is_direct).then(|| owner.clone());
        }
    }

    fn sent(&mut self, sender: &UserId, target: &Target, id: &ConversationId, seq: u64) {
        if let Target::User(peer) = target {
            self.add_conversation(id, true).members.extend([sender.clone(), peer.clone()]);
        }
        let Some(chat) = self.chats.get_mut(id) else { return };
        chat.tail = chat.tail.max(seq);
        if chat.senders.insert(seq, sender.clone()).is_none() {
            // Only the few active users' queues are tracked.
            for member in chat.members.iter().take(64) {
                *self.tails.entry(member.clone()).or_default() += 1;
            }
        }
    }

    /// Gets or inserts a conversation. A new one replaces the newest hot one of its kind, so that the oldest grow long.
    pub(crate) fn add_conversation(
        &mut self,
        id: &ConversationId,
        is_direct: bool,
    ) -> &mut KnownConversation {
        if !self.chats.contains_key(id) {
            self.all.push(id.clone());
            let chats = &self.chats;
            self.hot.retain(|id| !chats[id].members.is_empty());
            let is_alike = |id: &ConversationId| chats[id].is_direct == is_direct;
            let max = if is_direct {
                HOT_CONVERSATIONS / 3
            } else {
                HOT_CONVERSATIONS - HOT_CONVERSATIONS / 3
            };
            if self.hot.iter().filter(|id| is_alike(id)).count() >= max {
                let newest = self.hot.iter().rposition(is_alike);
                newest.and_then(|index| self.hot.remove(index));
            }
            self.hot.push_back(id.clone());
        }
        self.chats
            .entry(id.clone())
            .or_insert_with(|| KnownConversation { is_direct, ..KnownConversation::default() })
    }

    fn change(&mut self, id: &ConversationId, change: impl FnOnce(&mut KnownConversation)) {
        if let Some(chat) = self.chats.get_mut(id) {
            change(chat);
        }
    }
}

impl KnownConversation {
    fn remove_member(&mut self, user: &UserId) {
        self.members.remove(user);
        if self.owner.as_ref() == Some(user) {
            self.owner = self.members.first().cloned();
        }
    }
}
