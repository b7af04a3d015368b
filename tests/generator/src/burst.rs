//! Generates bursts: runs of similar commands that exceed a limit, or the batch size of a background job.

use bytes::Bytes;
use roost_storage::command::{Actor, Attempt, Command, Retired};
use roost_storage::conversations::{ConversationKind, MAX_PINNED};
use roost_storage::devices::{DeviceKind, MAX_DEVICES_PER_USER};
use roost_storage::limits::{MAX_PAGE, MAX_TRIMS, SEGMENT_CACHE_BYTES};
use roost_storage::members::{MAX_BANNED, MAX_MEMBERS_PER_COMMAND, MuteOrBan};
use roost_storage::messages::{
    Extras, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_MENTIONS,
    MAX_MENTIONS_KEPT, MAX_TTL_MS, PostRequest, Progress, Target,
};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use roost_storage::relations::RelationUpdate;
use roost_storage::reports::{MAX_OPEN_REPORTS, Reported};
use roost_storage::retention::{RELEASE_STEP, Retention, TRIM_STEP, TRIM_STEP_USERS};
use roost_storage::settings::MAX_SETTINGS;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::{MAX_WEBHOOKS, WebhookSettings};

use crate::{Generator, Kind};

/// A sequence of similar commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Burst {
    /// Messages in one conversation with `data` and mentions at their limits, and some with body and reactions too.
    FullMessages,
    /// Messages in one conversation with body, `data` and mentions all at their limits.
    LongMessages,
    /// Ordinary messages in one conversation, some with a lifetime.
    Messages,
    /// New users as members of one group, of whom some are then removed at once.
    Members,
    /// Groups of all active users, with messages to the known groups in turn. With small test thresholds, these groups
    /// have streams.
    LargeGroups,
    /// Devices of one user.
    Devices,
    /// Direct conversations of one user with new users, with a message each, most of them kept until it is delivered.
    Conversations,
    /// Different reactions to one message.
    Reactions,
    /// Pinned messages of one conversation.
    Pins,
    /// Users banned from one group.
    Bans,
    /// Relations of one user.
    Relations,
    /// Webhooks.
    Webhooks,
    /// Settings of the cluster.
    Settings,
    /// Replies in one thread. Many have a lifetime, and some are streaming.
    Replies,
    /// Reports by one user about another.
    Reports,
    /// Registers a device for every active user, and makes all devices and webhooks acknowledge everything. Ignores the
    /// count.
    CatchUp,
}

impl Burst {
    /// All bursts.
    pub const ALL: &[Self] = &[
        Self::FullMessages,
        Self::LongMessages,
        Self::Messages,
        Self::Members,
        Self::LargeGroups,
        Self::Devices,
        Self::Conversations,
        Self::Reactions,
        Self::Pins,
        Self::Bans,
        Self::Relations,
        Self::Webhooks,
        Self::Settings,
        Self::Replies,
        Self::Reports,
        Self::CatchUp,
    ];

    /// A count beyond the limit, beyond what a cache holds, or beyond the longest step of a background job.
    pub fn past_step(self) -> usize {
        8 + match self {
            Self::FullMessages => MAX_MENTIONS_KEPT,
            Self::LongMessages => SEGMENT_CACHE_BYTES / MAX_BODY_BYTES,
            Self::Messages => TRIM_STEP as usize,
            Self::Members => TRIM_STEP_USERS + 200,
            Self::Devices => MAX_DEVICES_PER_USER,
            Self::Conversations => RELEASE_STEP,
            Self::Reactions => MAX_REACTIONS,
            Self::Pins => MAX_PINNED,
            Self::Bans => MAX_BANNED,
            Self::Relations => MAX_TRIMS,
            Self::Webhooks => MAX_WEBHOOKS,
            Self::Settings => MAX_SETTINGS,
            Self::Replies => MAX_PAGE,
            Self::Reports => MAX_OPEN_REPORTS,
            Self::LargeGroups | Self::CatchUp => 0,
        }
    }
}

impl Generator {
    /// Makes the next draws a burst of this size, in place of what is left of another. If no group is known, the first
    /// draws make one, and the burst starts once their outcome is [learned](Self::learn).
    pub fn begin(&mut self, burst: Burst, count: usize) {
        self.planned.clear();
        self.waiting = Some((burst, count, 8));
    }

    /// Whether the next draw belongs to a burst.
    pub fn in_burst(&self) -> bool {
        self.waiting.is_some() || !self.planned.is_empty()
    }

    pub(crate) fn next_of_burst(&mut self) -> Option<Command> {
        if let Some((burst, count, tries)) = self.waiting.take() {
            let groups = self.known.groups().map(|(id, owner)| (id.clone(), owner.clone()));
            let groups: Vec<_> = groups.collect();
            let mut planned = match self.rng.any(groups.into_iter()) {
                Some((group, owner)) => self.plan(burst, count, &group, &owner),
                None => {
                    self.waiting = tries.checked_sub(1).map(|tries| (burst, count, tries));
                    let (owner, member) = (self.user(), self.user());
                    vec![self.create(&owner, ConversationKind::Group, member, Retention::Forever)]
                }
            };
            planned.retain(|command| self.options.kinds.contains(&Kind::of(command)));
            self.planned = planned.into();
        }
        self.planned.pop_front()
    }

    fn large_groups(&mut self, owner: &UserId, count: usize) -> Vec<Command> {
        let mut everybody = self.active_users.clone();
        everybody.retain(|user| !self.known.deleted.contains_key(user));
        everybody.extend([self.fresh("g"), self.fresh("g")]);
        let known = self.known.groups().map(|(id, owner)| (id.clone(), owner.clone()));
        let (known, mut all): (Vec<_>, _) = (known.collect(), Vec::new());
        for (id, _) in &known {
            let (actor, members) = (Actor::Admin, everybody.clone());
            all.push(Command::AddMembers { actor, conversation: id.clone(), members });
            if self.known.state_version >= 8 {
                all.push(Command::Convert { conversation: id.clone(), members: self.step() });
            }
        }
        for _ in 0..count {
            let mut create =
                self.create(owner, ConversationKind::Group, owner.clone(), Retention::Forever);
            if let Command::CreateConversation { members, .. } = &mut create {
                members.clone_from(&everybody);
            }
            all.push(create);
            for _ in 0..6 {
                let (id, sender) = self.rng.pick(&known);
                all.push(self.send(&sender, Target::Conversation(id), 10, None));
            }
        }
        all
    }

    fn plan(
        &mut self,
        burst: Burst,
        count: usize,
        group: &ConversationId,
        owner: &UserId,
    ) -> Vec<Command> {
        let (first, here) = (self.tail_of(group) + 1, Target::Conversation(group.clone()));
        let (user, conversation) = (|| owner.clone(), || group.clone());
        let mut all = Vec::new();
        // One member may introduce only some of a message's reactions.
        let mut reactors = vec![user()];
        if matches!(burst, Burst::FullMessages | Burst::Reactions) {
            let members = vec![self.fresh("r"), self.fresh("r")];
            reactors.extend(members.clone());
            all.push(Command::AddMembers {
                actor: Actor::Admin,
                conversation: conversation(),
                members,
            });
        }
        match burst {
            Burst::FullMessages => {
                for n in 0..count {
                    // Short bodies first: there, `data` and mentions are most of a message.
                    let is_long = n >= count * 2 / 3 && self.rng.chance(30);
                    all.push(self.full_message(owner, group, is_long));
                    if n % 40 == 7 || is_long && self.rng.chance(20) {
                        all.extend(self.reactions(
                            &reactors,
                            group,
                            first + n as u64,
                            MAX_REACTIONS,
                        ));
                    }
                }
            }
            Burst::LongMessages => {
                all.extend((0..count).map(|_| self.full_message(owner, group, true)));
            }
            Burst::Messages => {
                for _ in 0..count {
                    let (bytes, ttl_ms) = (self.rng.index(1_100), self.maybe(10, |_| 1_000));
                    let sender = self.user();
                    let is_in = self.known.chats[group].members.contains(&sender);
                    let sender = if is_in && self.rng.chance(50) { sender } else { user() };
                    all.push(self.send(&sender, here.clone(), bytes, ttl_ms));
                }
            }
            Burst::Members => {
                let new: Vec<UserId> = (0..count).map(|_| self.fresh("n")).collect();
                all.extend(new.chunks(MAX_MEMBERS_PER_COMMAND).map(|members| {
                    Command::AddMembers {
                        actor: Actor::Admin,
                        conversation: conversation(),
                        members: members.to_vec(),
                    }
                }));
                all.push(self.send(owner, here, 10, None));
                let members = new[..(count / 11).min(MAX_MEMBERS_PER_COMMAND)].to_vec();
                all.push(Command::RemoveMembers {
                    actor: Actor::Admin,
                    conversation: conversation(),
                    members,
                });
            }
            Burst::LargeGroups => all.extend(self.large_groups(owner, count)),
            Burst::Devices => all.extend((0..count).map(|_| Command::RegisterDevice {
                user: user(),
                device: self.fresh("e"),
                kind: DeviceKind::App,
            })),
            Burst::Conversations => {
                for _ in 0..count {
                    let retention = match self.known.state_version >= 5 && self.rng.chance(70) {
                        true => Retention::UntilDelivered { ttl_ms: MAX_TTL_MS },
                        false => Retention::Ttl { ttl_ms: 1_000 },
                    };
                    let peer: UserId = self.fresh("p");
                    all.push(self.create(owner, ConversationKind::Direct, peer.clone(), retention));
                    all.push(self.send(owner, Target::User(peer), 10, None));
                }
            }
            Burst::Reactions => {
                all.push(self.send(owner, here, 10, None));
                all.extend(self.reactions(&reactors, group, first, count));
            }
            Burst::Pins => {
                for seq in first..first + count as u64 {
                    all.push(self.send(owner, here.clone(), 10, None));
                    let (actor, conversation) = (Actor::Admin, conversation());
                    all.push(Command::Pin { actor, conversation, seq, on: true });
                }
            }
            Burst::Bans => all.extend((0..count).map(|_| Command::Restrain {
                actor: Actor::Admin,
                conversation: conversation(),
                user: self.fresh("b"),
                payload: MuteOrBan::Banned { on: true },
            })),
            Burst::Relations => {
                for _ in 0..count {
                    let asks = RelationUpdate { contact: Some(true), ..RelationUpdate::default() };
                    all.push(Command::Relate {
                        user: user(),
                        other: self.fresh("r"),
                        payload: asks,
                    });
                    let payload =
                        RelationUpdate { blocks: Some(true), ..RelationUpdate::default() };
                    all.push(Command::Relate { user: self.fresh("r"), other: user(), payload });
                }
            }
            Burst::Webhooks => {
                for _ in 0..count {
                    let settings =
                        WebhookSettings { user: Some(user()), ..self.webhook_settings() };
                    all.push(Command::SetWebhook { id: self.fresh("x"), settings, after: None });
                }
            }
            Burst::Settings => {
                all.extend((0..if self.options.shared { count } else { 0 }).map(|_| {
                    Command::SetMetadata {
                        about: MetadataKey::Setting(self.fresh("t")),
                        value: Some(Bytes::from_static(b"on")),
                    }
                }));
            }
            Burst::Replies => {
                all.push(self.send(owner, here, 10, None));
                all.extend((0..count).map(|_| self.reply(owner, group, first)));
            }
            Burst::Reports => {
                let other: UserId = self.fresh("r");
                all.push(self.send(owner, Target::User(other.clone()), 10, None));
                all.extend((0..count).map(|_| Command::Report {
                    reporter: user(),
                    subject: Reported::User(other.clone()),
                    reason: self.letters(11).into(),
                }));
            }
            Burst::CatchUp => return self.catch_up(),
        }
        all
    }

    fn catch_up(&self) -> Vec<Command> {
        let mut all = Vec::new();
        let mut devices = self.known.devices.clone();
        for user in &self.active_users {
            if !devices.iter().any(|(owner, _)| owner == user) {
                devices.insert((user.clone(), self.name("d", 0)));
                let (user, device) = (user.clone(), self.name("d", 0));
                all.push(Command::RegisterDevice { user, device, kind: DeviceKind::App });
            }
        }
        for (user, device) in devices {
            all.push(Command::Acknowledge { seq: self.known.tail(&user), user, device });
        }
        for (id, hook) in &self.known.webhooks {
            let next = self.known.tail(&hook.settings.queue());
            let deliver = |taken| {
                Command::Retired(Retired::Deliver {
                    id: id.clone(),
                    taken,
                    next,
                    answers: Vec::new(),
                })
            };
            all.extend([hook.next, next].map(deliver));
        }
        all
    }

    fn create(
        &mut self,
        owner: &UserId,
        kind: ConversationKind,
        member: UserId,
        retention: Retention,
    ) -> Command {
        Command::CreateConversation {
            owner: owner.clone(),
            kind,
            members: vec![member],
            name: None,
            retention,
            client_id: self.fresh("c"),
            attempt: Attempt(1),
        }
    }

    fn send(
        &mut self,
        sender: &UserId,
        target: Target,
        bytes: usize,
        ttl_ms: Option<u64>,
    ) -> Command {
        Command::Send {
            sender: sender.clone(),
            target,
            client_id: self.fresh("c"),
            attempt: Attempt(1),
            body: self.letters(bytes).into(),
            content_type: None,
            ttl_ms,
        }
    }

    fn full_message(&mut self, sender: &UserId, group: &ConversationId, is_long: bool) -> Command {
        let payload = PostRequest::Message {
            target: Target::Conversation(group.clone()),
            body: self.letters(if is_long { MAX_BODY_BYTES } else { 10 }).into(),
            content_type: Some(self.letters(MAX_CONTENT_TYPE_BYTES).into()),
            ttl_ms: is_long.then_some(MAX_TTL_MS),
            extras: Extras {
                reply_to: None,
                mentions: self.mentions_of(MAX_MENTIONS),
                data: self.data_of(MAX_DATA_BYTES),
                ..Extras::default()
            },
        };
        let (user, client_id) = (sender.clone(), self.fresh("c"));
        Command::Post { user, client_id, attempt: Attempt(1), asked: None, payload }
    }

    fn reply(&mut self, sender: &UserId, group: &ConversationId, root: u64) -> Command {
        let progress = if self.rng.chance(5) { Progress::Streaming } else { Progress::Whole };
        let payload = PostRequest::Message {
            target: Target::Conversation(group.clone()),
            body: self.letters(10).into(),
            content_type: None,
            ttl_ms: self.rng.pick(&[None, Some(50), Some(1_000), Some(5_000)]),
            extras: Extras { thread: Some(root), progress, ..Extras::default() },
        };
        let (user, client_id) = (sender.clone(), self.fresh("c"));
        Command::Post { user, client_id, attempt: Attempt(1), asked: None, payload }
    }

    fn reactions(
        &mut self,
        users: &[UserId],
        group: &ConversationId,
        seq: u64,
        count: usize,
    ) -> Vec<Command> {
        let react = |n: usize| Command::React {
            user: users[n % users.len()].clone(),
            conversation: group.clone(),
            seq,
            reaction: self.letters(MAX_REACTION_BYTES).into(),
            on: true,
        };
        (0..count).map(react).collect()
    }
}
