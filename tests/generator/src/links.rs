//! Generates the commands that WeChat bridges and push notification senders issue.

use roost_storage::command::Command;
use roost_storage::messages::{Extras, Target};
use roost_storage::model::ClientId;
use roost_storage::wechat::{Link, Linking, MAX_LINK_BYTES, Relayed};

use crate::Generator;

impl Generator {
    /// Generates a change to a device's link with an external account. Users also register and remove these devices. The
    /// owner usually stays the same.
    pub(crate) fn linking(&mut self) -> Box<Linking> {
        let (user, device) = self.any_device();
        let known = self.known.links.get(&device).cloned();
        let owner = known.as_ref().and_then(|link| link.user.clone());
        let owner = owner.filter(|_| self.rng.chance(60)).unwrap_or(user);
        let link = |this: &mut Self| Link {
            user: this.maybe(85, |_| owner.clone()),
            state: this.text(MAX_LINK_BYTES).into(),
        };
        let expected = if self.invalid_chance(10) { self.maybe(60, link) } else { known };
        let link = self.maybe(85, link);
        let message = self.maybe(50, |this| {
            let sender = if this.rng.chance(80) { owner.clone() } else { this.user() };
            let recipient = this.user();
            let extras = this.extras(&sender, &Target::User(recipient.clone()));
            Relayed {
                extras: if this.rng.chance(50) { extras } else { Extras::default() },
                sender,
                recipient,
                client_id: this.relayed_id(),
                attempt: this.attempt(),
                body: this.body(),
                content_type: this.content_type(),
            }
        });
        let cursor = self.number(self.known.tail(&owner) + 2);
        Box::new(Linking { device, expected, link, cursor, message })
    }

    pub(crate) fn link_with_media(&mut self) -> Command {
        Command::LinkWithMedia { linking: self.linking(), source: self.text(MAX_LINK_BYTES) }
    }

    /// Generates a late attachment, usually for a recent message that awaited its file.
    pub(crate) fn attach_media(&mut self) -> Command {
        let awaited = self.rng.any(self.known.awaited.iter().rev().take(3)).cloned();
        let (conversation, seq, sender) =
            awaited.filter(|_| !self.invalid_chance(15)).unwrap_or_else(|| self.message());
        Command::AttachMedia {
            conversation,
            seq,
            file: self.maybe(85, |this| this.own_file(&sender)),
        }
    }

    pub(crate) fn expire_push_token(&mut self, now_ms: u64) -> Command {
        let (user, device) = self.device();
        Command::ExpirePushToken { user, device, at_ms: self.number(2 * now_ms + 1) }
    }

    /// Picks a relayed message's client ID, often from a small set to simulate retries.
    fn relayed_id(&mut self) -> ClientId {
        let n = self.rng.below(3);
        if self.rng.chance(30) { self.name("relayed", n) } else { self.client_id() }
    }
}
