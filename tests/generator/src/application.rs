//! Generates commands for conversation keys, names, threads, streaming messages, open conversations and reports (state
//! machine version 10).

use std::collections::BTreeSet;

use bytes::Bytes;
use roost_storage::command::{Actor, Command, Retired};
use roost_storage::conversations::{
    Creation, Details, MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, Terms, Who,
};
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::messages::{
    Amendment, MAX_BODY_BYTES, Progress, Replies, StreamingEnd, Target, Tone,
};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reports::{MAX_REASON_BYTES, MessageReport, Reported};

use crate::Generator;
use crate::known::KnownConversation;

/// Names that are equal but for case, or of which one is the start of another.
const NAMES: [&str; 7] = ["An", "Ann", "ann", "ANNA", "Änne", "änne", "Bob \"B\""];

impl Generator {
    /// `true` in `percent` of cases from state machine version 10, and rarely before: older versions reject the whole
    /// command.
    fn v10_chance(&mut self, percent: u32) -> bool {
        self.rng.chance(percent) && (self.known.state_version >= 10 || self.invalid_chance(5))
    }

    /// Picks a message from the set that `which` selects.
    fn known_message(
        &mut self,
        id: &ConversationId,
        which: fn(&KnownConversation) -> &BTreeSet<u64>,
    ) -> Option<u64> {
        self.rng.any(which(self.known.chats.get(id)?).iter()).copied()
    }

    /// Targets a conversation, occasionally as an announcement.
    pub(crate) fn target(&mut self, id: ConversationId) -> Target {
        if self.v10_chance(12) { Target::Announcement(id) } else { Target::Conversation(id) }
    }

    pub(crate) fn tone(&mut self) -> Tone {
        let older = self.rng.weighted(&[(4, Tone::Normal), (1, Tone::Silent), (1, Tone::System)]);
        if self.v10_chance(10) { Tone::Notice } else { older }
    }

    /// Occasionally picks a thread root, often one that already has replies.
    pub(crate) fn thread(&mut self, id: &ConversationId) -> Option<u64> {
        let tail = self.tail_of(id);
        if !self.v10_chance(if tail > 0 { 35 } else { 2 }) {
            return None;
        }
        let known = self.known_message(id, |chat| &chat.roots).filter(|_| self.rng.chance(60));
        Some(known.unwrap_or_else(|| self.position(tail)))
    }

    /// Generates a reply count: zero, unless the command is meant to be invalid.
    pub(crate) fn replies(&mut self) -> Replies {
        if self.invalid_chance(1) {
            Replies { count: self.number(3), last: 1 }
        } else {
            Replies::default()
        }
    }

    pub(crate) fn progress(&mut self) -> Progress {
        if self.invalid_chance(1) {
            return self
                .rng
                .pick(&[Progress::Finished { at_ms: 1 }, Progress::Interrupted { at_ms: 1 }]);
        }
        if self.v10_chance(20) { Progress::Streaming } else { Progress::Whole }
    }

    pub(crate) fn terms(&mut self) -> Terms {
        let mut who =
            || self.rng.weighted(&[(6, None), (2, Some(Who::Members)), (1, Some(Who::Admins))]);
        let (write, add, change) = (who(), who(), who());
        let is_open = self.v10_chance(50).then(|| self.rng.chance(80));
        Terms { write, add, change, hides_past: self.flag(), is_open }
    }

    /// The name of a user or a conversation.
    pub(crate) fn display_name(&mut self) -> String {
        if self.rng.chance(50) {
            self.rng.pick(&NAMES).to_owned()
        } else {
            self.text(MAX_NAME_BYTES)
        }
    }

    /// A profile: as JSON or packed, with a name or without; or text that is neither.
    pub(crate) fn profile(&mut self) -> Bytes {
        let name = self.display_name();
        let packed = |name: &str| {
            let length = char::from_u32(name.len() as u32 + 1).expect("a name is short");
            format!("\u{1}{length}{name}\0")
        };
        match self.rng.below(10) {
            0..3 => format!(r#"{{"name":"{}"}}"#, name.replace('"', "\\\"")).into(),
            3 => r#"{"data":{"name":"Ann"}}"#.into(),
            4 | 5 => packed(&name).into(),
            6 => "\u{1}\0\0".into(),
            _ => self.text(MAX_METADATA_BYTES).into(),
        }
    }

    /// Often a key that was used before.
    pub(crate) fn key(&mut self) -> String {
        let own = format!("{}{}", self.options.prefix, self.rng.pick(&["k", "k1", "k12", "K1"]));
        match self.text(MAX_CONVERSATION_KEY_BYTES) {
            key if self.rng.chance(50) && (self.options.invalid || !key.is_empty()) => key,
            _ => own,
        }
    }

    pub(crate) fn detailed_creation(&mut self) -> Command {
        let Command::CreateConversation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            attempt,
        } = self.creation()
        else {
            unreachable!("a creation was drawn");
        };
        let picture = self.picture_file(&owner).map(Into::into);
        let details = Details {
            key: self.maybe(70, |this| this.key().into()),
            picture: picture.or_else(|| self.maybe_text(MAX_PICTURE_BYTES)),
            data: self.maybe(50, Self::data).unwrap_or_default(),
            terms: self.terms(),
        };
        let by_backend = self.rng.chance(50);
        Command::Retired(Retired::Create(Box::new(Creation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            attempt,
            by_back_end: by_backend,
            details,
        })))
    }

    /// Generates an edit, often of a streaming message.
    pub(crate) fn amendment(&mut self) -> Amendment {
        let (conversation, seq, user) = self.message();
        let streamed = self.known_message(&conversation, |chat| &chat.streamed);
        let streamed = streamed.filter(|_| self.rng.chance(70));
        let sender = streamed.and_then(|seq| self.known.chats[&conversation].senders.get(&seq));
        let user = sender.cloned().unwrap_or(user);
        Amendment {
            actor: if self.rng.chance(30) { Actor::Admin } else { Actor::User(user) },
            conversation,
            seq: streamed.unwrap_or(seq),
            client_id: self.client_id(),
            attempt: self.attempt(),
            asked: self.maybe(20, |this| u128::from(this.rng.number()).to_be_bytes()),
            body: self.maybe(65, Self::body),
            data: self.maybe(50, Self::data),
            interrupts: self.rng.chance(if streamed.is_some() { 40 } else { 5 }),
        }
    }

    /// Generates the end of a streaming message, often a stop by an arbitrary member.
    pub(crate) fn streaming_end(&mut self) -> Command {
        let mut end = StreamingEnd::new(self.amendment());
        if self.rng.chance(40) {
            end.edit.actor = Actor::User(self.member(&end.edit.conversation));
            (end.edit.body, end.edit.data, end.edit.interrupts) = (None, None, true);
        }
        end.so_far = self.maybe(60, Self::body);
        (end.replaces_shown, end.is_final) = (self.rng.chance(30), self.rng.chance(65));
        Command::EndStreaming(Box::new(end))
    }

    /// Generates a message report, often by a non-member or former member.
    pub(crate) fn message_report(&mut self) -> Command {
        let (conversation, seq, _) = self.message();
        let reporter = if self.rng.chance(60) { self.member(&conversation) } else { self.user() };
        let reason =
            if self.rng.chance(40) { "spam".to_owned() } else { self.text(MAX_REASON_BYTES) };
        let mut report = MessageReport::new(reporter, conversation, seq, reason.into());
        (report.so_far, report.sender) =
            (self.maybe(40, Self::body), self.maybe(50, Self::any_user));
        report.text = self.maybe_text(MAX_BODY_BYTES);
        Command::ReportMessage(Box::new(report))
    }

    pub(crate) fn post_keeping_unread(&mut self) -> Command {
        let Command::Post { user, client_id, attempt, asked, payload } = self.post() else {
            unreachable!("a post was drawn");
        };
        Command::PostKeepingUnread { user, client_id, attempt, asked, payload }
    }

    /// Generates a join, usually to an open conversation.
    pub(crate) fn joining(&mut self) -> Command {
        let open = self.known.chats.iter().filter(|(_, chat)| chat.is_open);
        let open = self.rng.any(open.map(|(id, _)| id.clone()).collect::<Vec<_>>().into_iter());
        let conversation = open.filter(|_| self.rng.chance(80)).unwrap_or_else(|| self.group());
        Command::Join { user: self.user(), conversation }
    }

    pub(crate) fn report(&mut self) -> Command {
        let (conversation, seq, _) = self.message();
        let reporter = self.member(&conversation);
        let subject = match self.rng.chance(60) {
            true => Reported::Message(conversation, seq),
            false => Reported::User(self.any_user()),
        };
        let reason =
            if self.rng.chance(40) { "spam".to_owned() } else { self.text(MAX_REASON_BYTES) };
        Command::Report { reporter, subject, reason: reason.into() }
    }

    pub(crate) fn last_seen_update(&mut self) -> Command {
        let mut users = self.members();
        if let Some(last) = users.last_mut() {
            *last = self.any_user();
        }
        Command::Seen(users)
    }

    /// Picks an active user, or occasionally an unknown one.
    fn any_user(&mut self) -> UserId {
        if self.invalid_chance(10) { self.name("nobody", 1) } else { self.user() }
    }
}
