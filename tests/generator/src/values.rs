//! Generates command fields: IDs of existing objects, and values of every size.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::str::FromStr;

use bytes::Bytes;
use compact_str::CompactString;
use roost_storage::command::{Actor, Attempt};
use roost_storage::limits::{DEDUP_WINDOW_MS, MAX_ID_BYTES};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::messages::{
    Extras, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_MENTIONS, MAX_TTL_MS,
    Target,
};
use roost_storage::model::{ClientId, ConversationId, DeviceId, UserId, WebhookId};
use roost_storage::retention::Retention;
use roost_storage::streams::MEMBERS_PER_STEP;

use crate::{Generator, Options};

/// The size class of a generated field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Size {
    Empty,
    Ordinary,
    Limit,
    /// One more than the limit.
    OverLimit,
}

/// An id with this text.
pub(crate) fn id<T: FromStr<Err: Debug>>(text: &str) -> T {
    text.parse().expect("generated ids have a valid length")
}

/// The text, padded to `bytes` bytes.
pub(crate) fn padded(text: &str, bytes: usize) -> String {
    text.to_owned() + &"_".repeat(bytes.saturating_sub(text.len()))
}

/// The active users. One name is a prefix of another, one is not ASCII, and one has the maximum length.
pub(crate) fn active_users(Options { prefix, users, .. }: &Options) -> Vec<UserId> {
    let name = |n| match n {
        0 => format!("{prefix}a"),
        1 => padded(&format!("{prefix}long"), MAX_ID_BYTES),
        2 => format!("{prefix}ab"),
        3 => format!("{prefix}zoë"),
        _ => format!("{prefix}u{n}"),
    };
    (0..*users).map(|n| id(&name(n))).collect()
}

impl Generator {
    /// `true` in `percent` of 100 cases, if invalid commands are enabled.
    pub(crate) fn invalid_chance(&mut self, percent: u32) -> bool {
        self.options.invalid && self.rng.chance(percent)
    }

    pub(crate) fn size(&mut self) -> Size {
        if self.invalid_chance(2) {
            Size::OverLimit
        } else if self.rng.chance(self.options.large) {
            Size::Limit
        } else if self.rng.chance(10) {
            Size::Empty
        } else {
            Size::Ordinary
        }
    }

    /// A length; an ordinary one is at most `usual`.
    pub(crate) fn length(&mut self, usual: usize, limit: usize) -> usize {
        match self.size() {
            Size::Empty => 0,
            Size::Ordinary => 1 + self.rng.index(usual),
            Size::Limit => limit,
            Size::OverLimit => limit + 1,
        }
    }

    /// Text of `bytes` bytes. It varies throughout between draws, so that misplaced bytes are detected.
    pub(crate) fn letters(&mut self, bytes: usize) -> String {
        let mut text = format!("{:011x}", self.rng.number() >> 20).repeat(bytes.div_ceil(11));
        text.truncate(bytes);
        text
    }

    pub(crate) fn text(&mut self, limit: usize) -> String {
        let bytes = self.length(12, limit);
        self.letters(bytes)
    }

    pub(crate) fn maybe<T>(
        &mut self,
        percent: u32,
        draw: impl FnOnce(&mut Self) -> T,
    ) -> Option<T> {
        self.rng.chance(percent).then(|| draw(self))
    }

    pub(crate) fn maybe_text(&mut self, limit: usize) -> Option<CompactString> {
        self.maybe(50, |this| this.text(limit).into())
    }

    pub(crate) fn flag(&mut self) -> Option<bool> {
        self.rng.pick(&[None, None, Some(true), Some(false)])
    }

    /// A number without a limit of its own; an ordinary one is at most `usual`.
    pub(crate) fn number(&mut self, usual: u64) -> u64 {
        match self.size() {
            Size::Empty => 0,
            Size::Ordinary => 1 + self.rng.below(usual),
            Size::Limit | Size::OverLimit => u64::MAX,
        }
    }

    /// A position in a sequence that ends at `tail`, often near its end.
    pub(crate) fn position(&mut self, tail: u64) -> u64 {
        if self.invalid_chance(6) {
            return self.rng.pick(&[0, tail + 1, u64::MAX]);
        }
        let reach = self.rng.pick(&[1, 4, tail, tail]);
        tail - self.rng.below(reach.min(tail))
    }

    pub(crate) fn body(&mut self) -> Bytes {
        let usual = self.rng.weighted(&[(12, 20), (2, 1_000), (1, 20_000)]);
        let bytes = self.length(usual, MAX_BODY_BYTES);
        self.letters(bytes).into()
    }

    pub(crate) fn content_type(&mut self) -> Option<CompactString> {
        self.maybe(30, |this| this.text(MAX_CONTENT_TYPE_BYTES).into())
    }

    pub(crate) fn lifetime_ms(&mut self) -> u64 {
        match self.size() {
            Size::Empty if self.invalid_chance(30) => 0,
            Size::Empty => 1,
            Size::Ordinary => self.rng.pick(&[50, 1_000, 5_000, 20_000, 100 * DEDUP_WINDOW_MS]),
            Size::Limit => MAX_TTL_MS,
            Size::OverLimit => MAX_TTL_MS + 1,
        }
    }

    pub(crate) fn ttl_ms(&mut self) -> Option<u64> {
        self.maybe(25, Self::lifetime_ms)
    }

    pub(crate) fn retention(&mut self) -> Retention {
        match self.rng.below(5) {
            0 => Retention::Ttl { ttl_ms: self.lifetime_ms() },
            1 if self.known.state_version >= 5 => {
                Retention::UntilDelivered { ttl_ms: self.lifetime_ms() }
            }
            2 if self.known.state_version >= 5 => Retention::UntilDelivered { ttl_ms: MAX_TTL_MS },
            _ => Retention::Forever,
        }
    }

    /// Application data of `bytes` bytes: in one entry, a few, or as many as fit, which has the largest encoding.
    pub(crate) fn data_of(&mut self, bytes: usize) -> BTreeMap<CompactString, CompactString> {
        let each = self.rng.weighted(&[(6, bytes.max(1)), (3, 100), (1, 2)]);
        let letter = |n: usize| char::from(b'0' + (n % 64) as u8);
        let entry = |(n, at): (usize, usize)| {
            let size = each.min(bytes - at);
            let name: CompactString = [letter(n / 64), letter(n)].into_iter().take(size).collect();
            let text = self.letters(size - name.len());
            (name, text.into())
        };
        (0..bytes).step_by(each).enumerate().map(entry).collect()
    }

    pub(crate) fn data(&mut self) -> BTreeMap<CompactString, CompactString> {
        let bytes = self.length(30, MAX_DATA_BYTES);
        self.data_of(bytes)
    }

    /// Generates `count` mentions. In a long list, all but the first few have maximum-length IDs.
    pub(crate) fn mentions_of(&mut self, count: usize) -> Vec<UserId> {
        let mention = |n| match n {
            0..3 => self.user(),
            _ => id(&padded(&format!("{}m{n}", self.options.prefix), MAX_ID_BYTES)),
        };
        (0..count).map(mention).collect()
    }

    pub(crate) fn extras(&mut self, sender: &UserId, target: &Target) -> Extras {
        let conversation = target.conversation(sender);
        let tail = self.tail_of(&conversation);
        let mentions = self.maybe(50, |this| this.length(3, MAX_MENTIONS));
        Extras {
            reply_to: self.maybe(if tail > 0 { 25 } else { 2 }, |this| this.position(tail)),
            mentions: self.mentions_of(mentions.unwrap_or(0)),
            data: self.maybe(60, Self::data).unwrap_or_default(),
            tone: self.tone(),
            files: self.files(sender),
            thread: self.thread(&conversation),
            replies: self.replies(),
            progress: self.progress(),
            mention_all: self.channel_chance(8),
            alerts: Vec::from_iter(
                (self.channel_chance(20) && self.invalid_chance(3)).then(|| self.user()),
            ),
            origin: None,
        }
    }

    /// A name with this generator's prefix, occasionally of the maximum length.
    pub(crate) fn name<T: FromStr<Err: Debug>>(&self, stem: &str, n: u64) -> T {
        let name = format!("{}{stem}{n}", self.options.prefix);
        id(&padded(&name, if n % 8 == 2 { MAX_ID_BYTES } else { 0 }))
    }

    pub(crate) fn fresh<T: FromStr<Err: Debug>>(&mut self, stem: &str) -> T {
        self.serial += 1;
        self.name(stem, self.serial)
    }

    /// Usually a new client ID, otherwise one that may have been used.
    pub(crate) fn client_id(&mut self) -> ClientId {
        if self.invalid_chance(8) {
            let n = self.serial.saturating_sub(self.rng.below(8));
            return self.name("c", n);
        }
        self.fresh("c")
    }

    pub(crate) fn attempt(&mut self) -> Attempt {
        Attempt(self.number(1_000))
    }

    /// Picks an active user, or rarely a deleted one.
    pub(crate) fn user(&mut self) -> UserId {
        let user = self.rng.pick(&self.active_users);
        if self.known.deleted.contains_key(&user) {
            self.rng.pick(&self.active_users)
        } else {
            user
        }
    }

    /// Members for a command. A long list repeats a few users; [`crate::Burst::Members`] has many different ones.
    pub(crate) fn members(&mut self) -> Vec<UserId> {
        let count = self.length(4, MAX_MEMBERS_PER_COMMAND);
        let few: Vec<_> = (0..count.min(4)).map(|_| self.user()).collect();
        few.into_iter().cycle().take(count).collect()
    }

    pub(crate) fn conversation(&mut self) -> ConversationId {
        if self.known.all.is_empty() || self.invalid_chance(2) {
            return self.name("nowhere", 2);
        }
        let hot = self.rng.any(self.known.hot.iter()).cloned();
        hot.filter(|_| self.rng.chance(80)).unwrap_or_else(|| self.rng.pick(&self.known.all))
    }

    /// Picks a conversation, usually a group or channel.
    pub(crate) fn group(&mut self) -> ConversationId {
        let groups: Vec<_> = self.known.groups().map(|(id, _)| id.clone()).collect();
        let group = self.rng.any(groups.into_iter());
        group.filter(|_| self.rng.chance(85)).unwrap_or_else(|| self.conversation())
    }

    /// Picks a conversation, usually an empty group or channel.
    pub(crate) fn former_group(&mut self) -> ConversationId {
        let empty = self.known.chats.iter().filter(|(_, chat)| chat.members.is_empty());
        let empty = self.rng.any(empty.map(|(id, _)| id.clone()).collect::<Vec<_>>().into_iter());
        empty.filter(|_| self.rng.chance(70)).unwrap_or_else(|| self.group())
    }

    /// How many members a step of conversion or deletion takes.
    pub(crate) fn step(&mut self) -> u32 {
        self.length(3, MEMBERS_PER_STEP as usize) as u32
    }

    pub(crate) fn tail_of(&self, conversation: &ConversationId) -> u64 {
        self.known.chats.get(conversation).map_or(0, |chat| chat.tail)
    }

    /// Picks a user, usually an active member.
    pub(crate) fn member(&mut self, conversation: &ConversationId) -> UserId {
        let chat = self.known.chats.get(conversation);
        let is_in = |user: &&UserId| chat.is_some_and(|chat| chat.members.contains(*user));
        let members: Vec<_> = self.active_users.iter().filter(is_in).cloned().collect();
        let member = self.rng.any(members.into_iter());
        member.filter(|_| self.rng.chance(93)).unwrap_or_else(|| self.user())
    }

    /// Picks an actor, usually one allowed to change the conversation.
    pub(crate) fn actor(&mut self, conversation: &ConversationId) -> Actor {
        let owner = self.known.chats.get(conversation).and_then(|chat| chat.owner.clone());
        match (self.rng.below(4), owner) {
            (0, _) => Actor::Admin,
            (1 | 2, Some(owner)) => Actor::User(owner),
            _ => Actor::User(self.member(conversation)),
        }
    }

    /// A sender, and where it sends.
    pub(crate) fn route(&mut self) -> (UserId, Target) {
        if self.known.all.is_empty() || self.rng.chance(20) {
            return (self.user(), Target::User(self.user()));
        }
        let conversation = self.conversation();
        let (member, target) = (self.member(&conversation), self.target(conversation));
        let is_anybody = matches!(target, Target::Announcement(_)) && self.rng.chance(70);
        (if is_anybody { self.user() } else { member }, target)
    }

    /// Picks a message and a user, usually an existing message and its sender.
    pub(crate) fn message(&mut self) -> (ConversationId, u64, UserId) {
        let mut conversation = self.conversation();
        if self.tail_of(&conversation) == 0 {
            conversation = self.conversation();
        }
        let seq = self.position(self.tail_of(&conversation));
        let chat = self.known.chats.get(&conversation);
        let sender = chat.and_then(|chat| chat.senders.get(&seq)).cloned();
        let user = sender.filter(|_| self.rng.chance(80));
        let user = user.unwrap_or_else(|| self.member(&conversation));
        (conversation, seq, user)
    }

    /// A device that may be registered or not.
    pub(crate) fn any_device(&mut self) -> (UserId, DeviceId) {
        let n = self.rng.below(3);
        // The command line's device is not waited for until it acknowledges something.
        let is_passive = self.options.prefix.is_empty() && self.rng.chance(10);
        (self.user(), if is_passive { id("cli-send") } else { self.name("d", n) })
    }

    /// Picks a device, usually a registered one.
    pub(crate) fn device(&mut self) -> (UserId, DeviceId) {
        let known = self.rng.any(self.known.devices.iter()).cloned();
        known.filter(|_| !self.invalid_chance(8)).unwrap_or_else(|| self.any_device())
    }

    /// A webhook that may exist or not.
    pub(crate) fn any_webhook(&mut self) -> WebhookId {
        let n = self.rng.below(3);
        self.name("w", n)
    }

    /// Picks a webhook, usually an existing one.
    pub(crate) fn webhook(&mut self) -> WebhookId {
        let known = self.rng.any(self.known.webhooks.keys()).cloned();
        known.filter(|_| !self.invalid_chance(8)).unwrap_or_else(|| self.any_webhook())
    }

    /// Picks a user, usually a deleted one whose deletion status matches `has_ended`.
    pub(crate) fn deleted(&mut self, has_ended: bool) -> UserId {
        let deleted = self.known.deleted.iter().filter(|(_, is_done)| **is_done == has_ended);
        let deleted: Vec<_> = deleted.map(|(user, _)| user.clone()).collect();
        let deleted = self.rng.any(deleted.into_iter());
        deleted.filter(|_| self.rng.chance(90)).unwrap_or_else(|| self.rng.pick(&self.active_users))
    }
}
