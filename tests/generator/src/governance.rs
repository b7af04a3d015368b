//! Generates commands for controls, labels, direct conversations with a key, and edits that depend on a version.

use compact_str::CompactString;
use roost_storage::command::{Actor, Command, Retired};
use roost_storage::conversations::{ConversationKind, Terms};
use roost_storage::governance::{Allowed, Governance, MAX_LABEL_BYTES, MAX_SLOW_MS, Permission};
use roost_storage::messages::{
    MAX_MENTIONS, MAX_SOURCES_BYTES, Mentioned, SOURCES_KEY, VersionedEdit,
};
use roost_storage::model::UserId;

use crate::{Generator, Kind};

impl Generator {
    pub(crate) fn by_backend(&mut self, now_ms: u64) -> Command {
        use Kind::{Leave, Post, PostKeepingUnread, React, Send, SetPreferences};
        let kind = self.rng.pick(&[
            Send,
            Send,
            Post,
            Post,
            PostKeepingUnread,
            React,
            Leave,
            SetPreferences,
        ]);
        self.command(kind, now_ms).by_backend()
    }

    /// Usually one of two, so that lists have several conversations with it.
    fn label(&mut self) -> CompactString {
        match self.rng.chance(70) {
            true => self.rng.pick(&["a", "b"]).into(),
            false => self.text(MAX_LABEL_BYTES).into(),
        }
    }

    /// `members` may get labels.
    pub(crate) fn governance(&mut self, members: &[UserId]) -> Governance {
        let mut it = Governance::default();
        if self.rng.chance(65) {
            for _ in 0..self.rng.below(4) {
                let who = self.rng.pick(&[Allowed::Members, Allowed::Admins, Allowed::Backend]);
                it.controls.set(self.rng.pick(&Permission::ALL), Some(who));
            }
            it.controls.slow_ms = self.maybe(25, |this| match this.invalid_chance(10) {
                true => MAX_SLOW_MS + 1,
                false => this.rng.pick(&[0, 0, 1, 200, 3_000, MAX_SLOW_MS]),
            });
            it.controls.managed = self.maybe(35, |this| this.rng.chance(70));
            self.switches(&mut it.controls);
        }
        if self.rng.chance(60) {
            it.label = self.maybe(70, Self::label);
            for member in members.iter().take(3) {
                it.labels.extend(self.maybe(40, |this| (member.clone(), this.label())));
            }
        }
        if self.invalid_chance(3) {
            it.labels.insert(self.user(), self.label());
        }
        it
    }

    pub(crate) fn governed_creation(&mut self) -> Command {
        let Command::Retired(Retired::Create(mut creation)) = self.detailed_creation() else {
            unreachable!("a creation was drawn");
        };
        creation.by_back_end |= self.rng.chance(70);
        if self.rng.chance(40) {
            (creation.kind, creation.members) = (ConversationKind::Direct, vec![self.user()]);
            creation.details.terms.is_open.take_if(|_| !self.invalid_chance(10));
        }
        let governance = Box::new(self.governance(&creation.members));
        Command::CreateGoverned { creation, governance }
    }

    pub(crate) fn govern(&mut self) -> Command {
        let Command::Retired(Retired::Describe {
            mut actor,
            mut conversation,
            version,
            payload: mut update,
        }) = self.description()
        else {
            unreachable!("a description was drawn");
        };
        if self.rng.chance(60) {
            (actor, conversation) = (Actor::Admin, self.conversation());
        }
        if self.rng.chance(50) {
            (update.name, update.picture, update.data, update.terms) =
                (None, None, None, Terms::default());
        }
        let members = [self.member(&conversation), self.member(&conversation)];
        let (update, governance) = (Box::new(update), Box::new(self.governance(&members)));
        Command::Govern { actor, conversation, version, update, governance }
    }

    pub(crate) fn versioned_edit(&mut self) -> Command {
        let Command::EndStreaming(end) = self.streaming_end() else {
            unreachable!("the end of a streaming message was drawn");
        };
        let mut it = VersionedEdit::new(*end);
        it.restarts = self.rng.chance(35);
        if (it.restarts || self.rng.chance(50)) && !self.invalid_chance(10) {
            it.end.edit = self.amendment();
            it.end.edit.body = Some(self.text(40).into());
            (it.end.edit.interrupts, it.end.is_final) = (false, false);
        }
        if self.rng.chance(20) {
            let sources = self.text(MAX_SOURCES_BYTES).into();
            it.end.edit.data.get_or_insert_default().insert(SOURCES_KEY.into(), sources);
        }
        let chat = self.known.chats.get(&it.end.edit.conversation);
        let (known, edit) =
            chat.and_then(|chat| chat.versions.get(&it.end.edit.seq).cloned()).unzip();
        it.version = self.rng.pick(&[None, Some(0), Some(0), known, known, Some(u64::MAX)]);
        it.follows = self.maybe(40, |this| edit.unwrap_or_else(|| this.client_id()));
        if self.channel_chance(25) {
            let count = self.length(3, MAX_MENTIONS);
            it.mentioned =
                Some(Mentioned { users: self.mentions_of(count), all: self.rng.chance(30) });
        }
        Command::EditVersion(Box::new(it))
    }
}
