//! Records the generator's value coverage for conversation creation, and for the commands of state machine version 10.

use roost_storage::command::Attempt;
use roost_storage::conversations::{
    ConversationKind, Creation, Details, MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES,
    MAX_PICTURE_BYTES,
};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::messages::{Amendment, MAX_BODY_BYTES, Progress, Replies, StreamingEnd, Tone};
use roost_storage::model::{ClientId, UserId};
use roost_storage::reports::{MAX_REASON_BYTES, MessageReport, Reported};
use roost_storage::retention::Retention;

use super::Seen;

impl Seen {
    pub(super) fn creation(
        &mut self,
        (owner, members): (&UserId, &[UserId]),
        (kind, name, retention): (ConversationKind, Option<&String>, Retention),
        (client_id, attempt): (&ClientId, Attempt),
    ) {
        self.user("owner", owner);
        variant!(
            self,
            "kind",
            kind,
            ConversationKind::Direct,
            ConversationKind::Group,
            ConversationKind::Channel
        );
        self.size("members", members.len(), MAX_MEMBERS_PER_COMMAND);
        self.text("name", name, MAX_NAME_BYTES);
        self.retention(retention);
        self.request(client_id.as_str(), attempt);
    }

    pub(super) fn detailed_creation(&mut self, creation: &Creation) {
        let Creation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            attempt,
            by_back_end: by_backend,
            details,
        } = creation;
        self.creation((owner, members), (*kind, name.as_ref(), *retention), (client_id, *attempt));
        self.flag("by_back_end", *by_backend);
        let Details { key, picture, data, terms } = details;
        self.text("key", key.as_ref(), MAX_CONVERSATION_KEY_BYTES);
        self.text("picture", picture.as_ref(), MAX_PICTURE_BYTES);
        self.data(data);
        self.terms(*terms);
    }

    pub(super) fn amendment(&mut self, amendment: &Amendment) {
        let Amendment {
            actor,
            conversation,
            seq,
            client_id,
            attempt,
            asked,
            body,
            data,
            interrupts,
        } = amendment;
        self.actor(actor, conversation);
        self.number("seq", *seq);
        self.request(client_id.as_str(), *attempt);
        self.flag("asked", asked.is_some());
        self.text("body", body.as_ref(), MAX_BODY_BYTES);
        variant!(self, "has data", data, None, Some(data) => self.data(data));
        self.flag("interrupts", *interrupts);
    }

    pub(super) fn streaming_end(&mut self, end: &StreamingEnd) {
        self.amendment(&end.edit);
        self.text("so_far", end.so_far.as_ref(), MAX_BODY_BYTES);
        self.flag("replaces_shown", end.replaces_shown);
        self.flag("is_final", end.is_final);
    }

    pub(super) fn message_report(&mut self, report: &MessageReport) {
        self.user("reporter", &report.reporter);
        self.conversation(&report.conversation);
        self.number("seq", report.seq);
        self.size("reason", report.reason.len(), MAX_REASON_BYTES);
        self.text("so_far", report.so_far.as_ref(), MAX_BODY_BYTES);
        self.flag("sender", report.sender.is_some());
        self.text("text", report.text.as_ref(), MAX_BODY_BYTES);
    }

    pub(super) fn report(&mut self, reporter: &UserId, subject: &Reported, reason: &str) {
        self.user("reporter", reporter);
        variant!(self, "subject", subject,
            Reported::User(user) => self.user("user", user),
            Reported::Message(conversation, seq) => {
                self.conversation(conversation);
                self.number("seq", *seq);
            },
        );
        self.size("reason", reason.len(), MAX_REASON_BYTES);
    }

    /// Those fields of a message's extras that have no limit.
    pub(super) fn options(
        &mut self,
        tone: Tone,
        thread: Option<u64>,
        replies: Replies,
        progress: Progress,
    ) {
        variant!(self, "tone", tone, Tone::Normal, Tone::Silent, Tone::System, Tone::Notice);
        self.maybe_number("thread", thread);
        self.flag("has replies", replies != Replies::default());
        variant!(
            self,
            "progress",
            progress,
            Progress::Whole,
            Progress::Streaming,
            Progress::Finished { .. },
            Progress::Interrupted { .. }
        );
    }
}
