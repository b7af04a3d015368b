//! Generates import steps. Most continue an unfinished import, interleaved with other commands.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use roost_storage::command::{Command, Reply};
use roost_storage::conversations::{MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED};
use roost_storage::files::Files;
use roost_storage::imports::{
    Description, Details, FormerMember, Import, ImportRecord, ImportedMember, ImportedMessage,
    ImportedRelation, MAX_STEP_MEMBERS, MAX_STEP_MESSAGES, MAX_STEP_REACTIONS, Position,
    Restriction, Source, Stage, Step,
};
use roost_storage::members::{MAX_BANNED, Role};
use roost_storage::messages::{MAX_MENTIONS_KEPT, MAX_OWN_UNREAD, Progress, Target};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use roost_storage::relations::MAX_GREETING_BYTES;
use roost_storage::retention::Retention;
use roost_storage::store::Store;
use roost_storage::{Fault, version};

use crate::Generator;
use crate::known::KnownState;

/// The unfinished imports.
pub(crate) type KnownImports = BTreeMap<ConversationId, (Source, ImportRecord)>;

impl KnownState {
    pub(crate) fn observe_imports(&mut self, store: &Store) -> Result<(), Fault> {
        for (id, (source, _)) in std::mem::take(&mut self.imports) {
            let record = store.view(|view| view.import(&id))?.filter(|it| it.stage != Stage::Done);
            self.imports.extend(record.map(|record| (id, (source, record))));
        }
        Ok(())
    }

    pub(crate) fn learn_import(&mut self, import: &Import, reply: &Reply) {
        if let (
            Import::Begin(source) | Import::Adopt(source) | Import::AdoptUnchanged { source, .. },
            Reply::Created { conversation, .. },
        ) = (import, reply)
        {
            self.add_conversation(conversation, source.users().is_some());
            self.imports.insert(conversation.clone(), (source.clone(), ImportRecord::default()));
        }
        let (Import::Continue { source, step, .. }
        | Import::ContinueWith { source, step, .. }
        | Import::ContinueGoverned { source, step, .. }) = import
        else {
            return;
        };
        let known = self.imports.iter().find(|(_, (known, _))| known == source);
        let Some(chat) = known.and_then(|(id, _)| self.chats.get_mut(id)) else { return };
        if let Step::Messages { messages, .. } = step {
            chat.senders.extend((chat.tail + 1..).zip(messages.iter().map(|it| it.sender.clone())));
            chat.tail += messages.len() as u64;
        } else if let Step::Open { members, .. } | Step::Members { members, .. } = step {
            chat.members.extend(members.iter().map(|it| it.user.clone()));
            chat.owner = chat.members.first().filter(|_| !chat.is_direct).cloned();
        }
    }
}

impl Generator {
    pub(crate) fn import(&mut self, now_ms: u64) -> Command {
        let known = self.rng.any(self.known.imports.clone().into_iter());
        let corrects = self
            .rng
            .chance(if self.known.state_version >= version::IMPORT_CORRECTIONS { 50 } else { 0 })
            || self.invalid_chance(4);
        Command::Import(Box::new(match (self.rng.below(25), known) {
            (0, _) if corrects => {
                let user = self.user();
                let picture = self.maybe(25, |this| this.own_file(&user));
                Import::ReplaceProfile { user, profile: self.maybe(80, Self::profile), picture }
            }
            (2 | 3, _) if corrects => self.restriction(now_ms),
            (7, Some((_, (source, _)))) if self.channel_chance(50) => {
                Import::Hold { source, note: self.hold_note() }
            }
            (4, _) if corrects => Import::Discard(self.conversation()),
            // Not a random draw, which would change the runs of the regression seeds.
            (5, Some((id, _))) if corrects => match self.known.id_counter {
                id_counter if id_counter % 3 == 0 => Import::DiscardIf { id, id_counter },
                current if current % 6 == 1 => Import::DiscardIf { id, id_counter: current - 1 },
                _ => Import::Discard(id),
            },
            (20.., None) if corrects => Import::AdoptUnchanged {
                source: self.source(),
                restrictions: self.invalid_chance(10).into(),
            },
            (6, _) | (7.., None) if corrects => Import::Adopt(self.source()),
            (0 | 1, _) => {
                let user = self.user();
                let picture = self.maybe(25, |this| this.own_file(&user));
                Import::User { user, profile: self.maybe(80, Self::profile), picture }
            }
            (2..5, _) => {
                let relation = match self.rng.below(7) {
                    0 | 1 => ImportedRelation::Contact,
                    2 | 3 => ImportedRelation::Request(self.text(MAX_GREETING_BYTES).into()),
                    4 | 5 => ImportedRelation::Remark(self.text(MAX_NAME_BYTES).into()),
                    _ => ImportedRelation::Block,
                };
                Import::Relation { user: self.user(), other: self.user(), relation }
            }
            (5, known) => Import::Cancel(known.map_or_else(|| self.conversation(), |(id, _)| id)),
            (6, _) | (_, None) => Import::Begin(self.source()),
            (_, Some((id, (source, record)))) => {
                let mut step = self.import_step(&id, (&source, &record), now_ms);
                let at = if self.invalid_chance(4) {
                    Position::new(self.number(3), 0)
                } else {
                    record.position
                };
                let source = if self.invalid_chance(2) { self.source() } else { source };
                if let Step::Open { members, .. } | Step::Members { members, .. } = &step
                    && self.rng.chance(30)
                {
                    let users: Vec<_> = members.iter().map(|it| it.user.clone()).collect();
                    let details = self.import_details(&source, record.position.messages, &mut step);
                    let governance = self.governance(&users);
                    Import::ContinueGoverned { source, at, step, details, governance }
                } else if corrects {
                    Import::ContinueWith {
                        details: self.import_details(&source, record.position.messages, &mut step),
                        source,
                        at,
                        step,
                    }
                } else {
                    Import::Continue { source, at, step }
                }
            }
        }))
    }

    fn restriction(&mut self, now_ms: u64) -> Import {
        let (mut user, at_ms) = (self.user(), self.past_ms(0, now_ms).min(now_ms));
        let restriction = match self.rng.below(6) {
            _ if self.channel_chance(12) => Restriction::Kind(self.user_kind(now_ms)),
            _ if self.channel_chance(12) => Restriction::Hold(self.hold_note()),
            0 => Restriction::Suspension,
            1 => Restriction::FileQuota(self.number(100_000)),
            2 => Restriction::SignOut { device: self.maybe(50, |this| this.fresh("d")), at_ms },
            3 => Restriction::Deletion { at_ms },
            4 => Restriction::StandIn { at_ms },
            _ => Restriction::Binding(self.account()),
        };
        if matches!(restriction, Restriction::Deletion { .. } | Restriction::StandIn { .. })
            && !self.invalid_chance(40)
        {
            user = format!("deleted-ffff{}", self.rng.below(9)).parse().unwrap_or(user);
        }
        Import::Restrict { user, restriction }
    }

    fn import_details(&mut self, source: &Source, before: u64, step: &mut Step) -> Details {
        let mut it = Details::default();
        (it.outline, it.unread) = (self.rng.number().into(), [self.user()].into());
        if let Step::Messages { messages, .. } = step {
            if let Some(first) = messages.first_mut().filter(|_| self.rng.chance(30)) {
                let at_ms = first.at_ms;
                first.extras.progress =
                    self.rng.pick(&[Progress::Finished { at_ms }, Progress::Interrupted { at_ms }]);
                it.stopped.extend(self.rng.chance(50).then_some(before + 1));
            }
        } else if source.users().is_none() || self.invalid_chance(5) {
            let cleared_to = self.rng.below(before + 1) + u64::from(self.invalid_chance(4));
            it.former.push(FormerMember::new(
                self.user(),
                self.rng.pick(&[0, u64::MAX]),
                cleared_to,
            ));
            let count = self.length(1, MAX_STEP_MEMBERS);
            it.former.resize_with(count, || FormerMember::new(self.user(), u64::MAX, before));
        }
        it
    }

    fn source(&mut self) -> Source {
        match self.rng.below(6) {
            5 => Source::KeyedDirect(self.key().into(), [self.user(), self.user()]),
            0 | 1 => Source::Direct([self.user(), self.user()]),
            2 | 3 => Source::Group(self.key().into()),
            _ => Source::Channel(self.key().into()),
        }
    }

    fn import_step(
        &mut self,
        id: &ConversationId,
        (source, record): (&Source, &ImportRecord),
        now_ms: u64,
    ) -> Step {
        let (is_held, count) =
            ((record.stage == Stage::Held) != self.invalid_chance(4), record.position.messages);
        if is_held && self.rng.chance(70) {
            let messages = self.imported_messages(id, record, now_ms);
            return Step::Messages { messages, hash: u128::from(self.rng.number()) << 40 };
        }
        let (users, is_direct) = match source.users() {
            Some(users) if !self.invalid_chance(10) => (users.to_vec(), true),
            _ => ((0..self.length(4, MAX_STEP_MEMBERS)).map(|_| self.user()).collect(), false),
        };
        let member = |(n, user)| match n {
            0..4 => self.imported_member(user, count, now_ms),
            _ => ImportedMember::new(user, 0),
        };
        let members = users.into_iter().enumerate().map(member).collect();
        let is_last = is_direct || self.rng.chance(50);
        match is_held {
            true => Step::Open {
                description: self.imported_description(is_direct, count, now_ms),
                members,
                is_last,
            },
            false => Step::Members { members, is_last },
        }
    }

    /// A timestamp, usually between `earliest_ms` and now.
    fn past_ms(&mut self, earliest_ms: u64, now_ms: u64) -> u64 {
        if self.invalid_chance(2) {
            return self.rng.pick(&[0, now_ms + 1_000, u64::MAX]);
        }
        earliest_ms.max(now_ms.saturating_sub(self.rng.pick(&[0, 900, 4_000, 500_000, u64::MAX])))
    }

    /// Only the first two have optional fields, so that a long list is valid as often as a short one.
    fn imported_messages(
        &mut self,
        id: &ConversationId,
        record: &ImportRecord,
        now_ms: u64,
    ) -> Vec<ImportedMessage> {
        let (mut at_ms, first) = (record.newest_ms, record.position.messages);
        // Extend long imports until a member's own unread messages can exceed `MAX_OWN_UNREAD`.
        let is_long =
            (MAX_STEP_MESSAGES..=MAX_OWN_UNREAD).contains(&(first as usize)) && self.rng.chance(30);
        let count = if is_long { MAX_STEP_MESSAGES } else { self.length(5, MAX_STEP_MESSAGES) };
        let mut sender = self.user();
        let message = |before: u64| {
            if before >= first + 2 {
                return ImportedMessage::new(sender.clone(), self.fresh("i"), at_ms, "old".into());
            }
            (sender, at_ms) = (self.user(), self.past_ms(at_ms, now_ms));
            let mut it = ImportedMessage::new(sender.clone(), self.fresh("i"), at_ms, self.body());
            (it.content_type, it.ttl_ms) = (self.content_type(), self.ttl_ms());
            it.extras = self.extras(&sender, &Target::Conversation(id.clone()));
            let share = if before > 0 { 35 } else { 0 };
            it.extras.reply_to = self.maybe(share, |this| this.position(before));
            it.extras.thread = self.maybe(share, |this| this.position(before));
            if !self.invalid_chance(20) {
                it.extras.progress = Progress::Whole;
            }
            if self.rng.chance(50) {
                it.extras.files = Files::None;
            }
            it.edited_at_ms = self.maybe(20, |this| this.past_ms(at_ms, now_ms));
            it.reactions = self.maybe(40, Self::imported_reactions).unwrap_or_default();
            it
        };
        let mut messages: Vec<_> = (first..first + count as u64).map(message).collect();
        if count == MAX_STEP_MESSAGES && self.rng.chance(15) {
            let (each, extra) = (MAX_STEP_REACTIONS / count, usize::from(self.invalid_chance(40)));
            for (n, it) in messages.iter_mut().enumerate() {
                let texts = 0..each + if n == 0 { extra } else { 0 };
                it.reactions =
                    texts.map(|n| (n.to_string().into(), [it.sender.clone()].into())).collect();
            }
        }
        messages
    }

    fn imported_reactions(&mut self) -> Vec<(CompactString, BTreeSet<UserId>)> {
        let count = self.length(3, MAX_REACTIONS);
        let reaction = |n: usize| {
            let text = if n == 0 { self.text(MAX_REACTION_BYTES) } else { n.to_string() };
            let users = if n == 0 && self.invalid_chance(2) { 0 } else { 1 + self.rng.index(2) };
            (text.into(), (0..users).map(|_| self.user()).collect())
        };
        (0..count).map(reaction).collect()
    }

    fn imported_member(&mut self, user: UserId, messages: u64, now_ms: u64) -> ImportedMember {
        let mut it = ImportedMember::new(user, self.past_ms(0, now_ms));
        it.role =
            self.rng.pick(&[Role::Owner, Role::Admin, Role::Member, Role::Member, Role::Muted]);
        it.read = self.maybe(50, |this| this.position(messages)).unwrap_or(0);
        let read = it.read.min(messages);
        it.joined_after = self.maybe(30, |this| this.position(read)).unwrap_or(0);
        it.cleared_to = self.maybe(20, |this| this.position(read)).unwrap_or(0);
        let unread = read + 1..=messages + u64::from(self.invalid_chance(2));
        let mut some = |max: usize| {
            let is_full = (messages - read) as usize >= max && self.rng.chance(50);
            let count = if is_full {
                max + usize::from(self.invalid_chance(20))
            } else {
                self.rng.index(3)
            };
            unread.clone().take(count).collect()
        };
        (it.own, it.mentions) = (some(MAX_OWN_UNREAD), some(MAX_MENTIONS_KEPT));
        it.muted_until_ms = self.rng.pick(&[0, 0, 0, now_ms + 2_000, u64::MAX]);
        [it.is_quiet, it.mentions_only, it.is_pinned, it.is_hidden] =
            [(); 4].map(|()| self.rng.chance(20));
        it
    }

    fn imported_description(&mut self, is_direct: bool, messages: u64, now_ms: u64) -> Description {
        let mut it = Description::default();
        (it.created_at_ms, it.name) = (self.past_ms(0, now_ms), self.maybe(60, Self::display_name));
        it.retention = match self.retention() {
            Retention::UntilDelivered { .. } if !self.invalid_chance(10) => Retention::Forever,
            retention => retention,
        };
        it.pinned = (1..=messages + u64::from(self.invalid_chance(4)))
            .rev()
            .take(self.length(2, MAX_PINNED))
            .collect();
        if !is_direct || self.invalid_chance(5) {
            let user = self.user();
            it.picture = self
                .picture_file(&user)
                .map(Into::into)
                .or_else(|| self.maybe_text(MAX_PICTURE_BYTES));
            (it.data, it.terms) = (self.data(), self.terms());
            let banned = self.maybe(30, |this| this.length(2, MAX_BANNED)).unwrap_or(0);
            it.banned = [user]
                .into_iter()
                .chain((0..).map(|n| self.name("banned", n)))
                .take(banned)
                .collect();
        }
        it
    }
}
