//! Records the generator's value coverage for webhook deliveries, sign-outs and linked devices.

use roost_storage::bots::{Answer, FullAnswer, MAX_ANSWERS};
use roost_storage::files::Files;
use roost_storage::messages::{
    Extras, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES, MAX_MENTIONS,
};
use roost_storage::model::{DeviceId, UserId, WebhookId};
use roost_storage::users::AccessChange;
use roost_storage::wechat::{Link, Linking, MAX_LINK_BYTES, Relayed};

use super::Seen;

impl Seen {
    pub(super) fn delivery<'a>(
        &mut self,
        id: &WebhookId,
        (taken, next): (u64, u64),
        answers: impl ExactSizeIterator<Item = &'a Answer>,
    ) {
        self.id("id", id.as_str());
        self.number("taken", taken);
        self.number("next", next);
        self.size("answers", answers.len(), MAX_ANSWERS);
        for Answer { target, client_id, body, content_type, ttl_ms } in answers {
            self.target(target);
            self.id("client_id", client_id.as_str());
            let names = ["answer.body", "answer.content_type", "answer.ttl_ms"];
            self.content(names, body, content_type.as_ref(), *ttl_ms);
        }
    }

    pub(super) fn linking(
        &mut self,
        Linking { device, expected, link, cursor, message }: &Linking,
    ) {
        self.id("device", device.as_str());
        self.flag("expected", expected.is_some());
        self.number("cursor", *cursor);
        variant!(self, "has a link", link, None, Some(Link { user, state }) => {
            self.flag("has a user", user.is_some());
            self.size("state", state.len(), MAX_LINK_BYTES);
        });
        variant!(self, "has a message", message, None, Some(message) => {
            let Relayed { sender, recipient, client_id, attempt, body, content_type, extras } = message;
            self.user("sender", sender);
            self.user("recipient", recipient);
            self.request(client_id.as_str(), *attempt);
            self.size("body", body.len(), MAX_BODY_BYTES);
            self.text("content_type", content_type.as_ref(), MAX_CONTENT_TYPE_BYTES);
            self.flag("has extras", *extras != Extras::default());
        });
    }

    pub(super) fn late_media(&mut self, linking: &Linking, source: &str) {
        self.linking(linking);
        self.size("source", source.len(), MAX_LINK_BYTES);
    }

    pub(super) fn media(&mut self, seq: u64, has_file: bool) {
        self.number("seq", seq);
        self.flag("has a file", has_file);
    }

    pub(super) fn expiry(&mut self, user: &UserId, device: &DeviceId, at_ms: u64) {
        self.user("user", user);
        self.id("device", device.as_str());
        self.number("at_ms", at_ms);
    }

    pub(super) fn full_delivery(&mut self, id: &WebhookId, ends: (u64, u64), all: &[FullAnswer]) {
        self.delivery(id, ends, all.iter().map(|full| &full.answer));
        for FullAnswer { answer: _, extras } in all {
            let Extras {
                reply_to,
                mentions,
                data,
                tone,
                files,
                thread,
                replies,
                progress,
                mention_all: _,
                alerts: _,
                origin: _,
            } = extras;
            variant!(self, "has files", files, Files::None, Files::Asked(_), Files::Attached(_));
            self.maybe_number("reply_to", *reply_to);
            self.size("answer.mentions", mentions.len(), MAX_MENTIONS);
            let bytes = data.iter().map(|(name, text)| name.len() + text.len()).sum();
            self.size("answer.data", bytes, MAX_DATA_BYTES);
            self.options(*tone, *thread, *replies, *progress);
        }
    }

    pub(super) fn shorten_call(&mut self, id: &WebhookId, next: u64, to: u64) {
        self.id("id", id.as_str());
        self.number("next", next);
        self.number("to", to);
    }

    pub(super) fn access(&mut self, user: &UserId, change: &AccessChange, by_admin: &bool) {
        self.user("user", user);
        self.flag("by_admin", *by_admin);
        variant!(
            self,
            "change",
            change,
            AccessChange::SignOut { device: None, .. },
            AccessChange::SignOut { .. },
            AccessChange::Suspend(_),
            AccessChange::Delete { .. },
            _
        );
    }

    pub(super) fn sign_out(&mut self, user: &UserId, device: &Option<DeviceId>, at_ms: u64) {
        self.user("user", user);
        variant!(self, "has a device", device, None, Some(device) => self.id("device", device.as_str()));
        self.number("at_ms", at_ms);
    }
}
