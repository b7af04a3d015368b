//! Records which variants and field values of import commands the generator has covered.

use roost_storage::conversations::{
    MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED,
};
use roost_storage::files::Files;
use roost_storage::imports::{
    Description, Import, ImportedMember, ImportedMessage, ImportedRelation, MAX_STEP_MEMBERS,
    MAX_STEP_MESSAGES, MAX_STEP_REACTIONS, Source, Step,
};
use roost_storage::limits::*;
use roost_storage::members::{MAX_BANNED, Role};
use roost_storage::messages::{MAX_MENTIONS, MAX_MENTIONS_KEPT, MAX_OWN_UNREAD};
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use roost_storage::relations::MAX_GREETING_BYTES;
use roost_storage::retention::Retention;

use super::{CONTENT, Seen};

impl Seen {
    pub(super) fn import(&mut self, import: &Import) {
        let variant = match import {
            Import::User { user, profile, picture } => {
                self.user("user", user);
                self.text("profile", profile.as_ref(), MAX_METADATA_BYTES);
                self.flag("has a picture", picture.is_some());
                "user"
            }
            Import::Relation { relation: ImportedRelation::Contact, .. } => "contact",
            Import::Relation { relation: ImportedRelation::Block, .. } => "block",
            Import::Relation { relation: ImportedRelation::Request(text), .. } => {
                self.size("text", text.len(), MAX_GREETING_BYTES);
                "request"
            }
            Import::Relation { relation: ImportedRelation::Remark(text), .. } => {
                self.size("remark", text.len(), MAX_NAME_BYTES);
                "remark"
            }
            Import::Begin(Source::Direct(_)) => "direct",
            Import::Begin(Source::Group(key) | Source::Channel(key)) => {
                self.size("key", key.len(), MAX_CONVERSATION_KEY_BYTES);
                "keyed"
            }
            Import::Continue { step: Step::Messages { messages, .. }, at, .. } => {
                self.number("at", at.messages);
                self.imported_messages(messages);
                "messages"
            }
            Import::Continue { step: Step::Open { description, members, is_last }, .. } => {
                self.imported_description(description);
                self.imported_members(members, *is_last);
                "open"
            }
            Import::Continue { step: Step::Members { members, is_last }, .. } => {
                self.imported_members(members, *is_last);
                "members"
            }
            Import::Cancel(_) => "cancel",
            Import::ContinueWith { source, at, step, details } => {
                self.import(&Import::Continue {
                    source: source.clone(),
                    at: *at,
                    step: step.clone(),
                });
                self.flag("has former members", !details.former.is_empty());
                self.size("former members", details.former.len(), MAX_STEP_MEMBERS);
                self.flag("has stopped messages", !details.stopped.is_empty());
                "details"
            }
            Import::Begin(Source::KeyedDirect(..)) => "pair",
            Import::ContinueGoverned { .. } => "governed",
            Import::Discard(_) => "discard",
            Import::DiscardIf { .. } => "conditional",
            Import::Adopt(_) => "adopt",
            Import::AdoptUnchanged { .. } => "unchanged",
            Import::ReplaceProfile { .. } => "profile",
            Import::Restrict { .. } => "restrict",
            Import::Hold { .. } => "hold",
        };
        if self.current.is_some_and(|(_, is_accepted)| is_accepted) {
            let all = "user contact block request remark direct keyed messages open members cancel details discard conditional adopt unchanged profile restrict governed pair hold";
            self.value("accepted", variant, &Vec::from_iter(all.split(' ')));
        }
    }

    fn imported_messages(&mut self, messages: &[ImportedMessage]) {
        self.size("messages", messages.len(), MAX_STEP_MESSAGES);
        let reacting = messages.iter().flat_map(|it| &it.reactions).map(|(_, users)| users.len());
        self.size("reacting", reacting.sum(), MAX_STEP_REACTIONS);
        for it in messages.iter().take(2) {
            self.user("sender", &it.sender);
            self.id("client_id", it.client_id.as_str());
            self.number("at_ms", it.at_ms);
            self.content(CONTENT, &it.body, it.content_type.as_ref(), it.ttl_ms);
            self.flag("has files", it.extras.files != Files::None);
            self.maybe_number("reply_to", it.extras.reply_to);
            self.size("mentions", it.extras.mentions.len(), MAX_MENTIONS);
            self.data(&it.extras.data);
            self.options(it.extras.tone, it.extras.thread, it.extras.replies, it.extras.progress);
            self.maybe_number("edited_at_ms", it.edited_at_ms);
            self.size("reactions", it.reactions.len(), MAX_REACTIONS);
            self.text("reaction", it.reactions.first().map(|(text, _)| text), MAX_REACTION_BYTES);
        }
    }

    fn imported_description(&mut self, it: &Description) {
        self.number("created_at_ms", it.created_at_ms);
        self.text("name", it.name.as_ref(), MAX_NAME_BYTES);
        self.text("picture", it.picture.as_ref(), MAX_PICTURE_BYTES);
        self.data(&it.data);
        self.terms(it.terms);
        variant!(self, "retention", it.retention,
            Retention::Forever,
            Retention::Ttl { ttl_ms } => self.lifetime("retention.ttl", ttl_ms),
            Retention::UntilDelivered { .. },
        );
        self.size("pinned", it.pinned.len(), MAX_PINNED);
        self.size("banned", it.banned.len(), MAX_BANNED);
    }

    fn imported_members(&mut self, members: &[ImportedMember], is_last: bool) {
        self.size("members", members.len(), MAX_STEP_MEMBERS);
        self.flag("is_last", is_last);
        for it in members.iter().take(4) {
            self.user("member", &it.user);
            variant!(self, "role", it.role, Role::Owner, Role::Admin, Role::Member, Role::Muted);
            self.number("joined_at_ms", it.joined_at_ms);
            self.number("joined_after", it.joined_after);
            self.number("read", it.read);
            self.number("cleared_to", it.cleared_to);
            self.size("own", it.own.len(), MAX_OWN_UNREAD);
            self.size("unread mentions", it.mentions.len(), MAX_MENTIONS_KEPT);
            self.number("muted_until_ms", it.muted_until_ms);
            self.flag("is_quiet", it.is_quiet);
            self.flag("mentions_only", it.mentions_only);
            self.flag("is_pinned", it.is_pinned);
            self.flag("is_hidden", it.is_hidden);
        }
    }
}
