//! Metadata records, and what they are about.

use bytes::Bytes;
use roost_storage::limits::MAX_NOTE_BYTES;
use roost_storage::note::{About, Kept, Oldest};

use crate::Generator;

impl Generator {
    pub(crate) fn about(&mut self) -> About {
        if self.known.rules >= 7 && self.rng.chance(25) || self.errs(2) {
            let ((user, device), id) = (self.device(), self.webhook());
            return match self.rng.below(5) {
                0 => About::Webhook(id),
                2 => About::WebhookBacklog(id),
                1 => About::WebhookDrops(id),
                _ => About::Badge(user, device, id),
            };
        }
        match self.rng.below(if self.options.shared { 7 } else { 4 }) {
            0 | 1 => {
                let (user, device) = self.device();
                About::Device(user, device)
            }
            2 => About::User(self.user()),
            3 => About::Queue(self.user()),
            4 => About::Queues,
            5 => About::Oldest,
            _ => {
                let n = self.rng.below(3);
                About::Setting(self.name("s", n))
            }
        }
    }

    /// What a note says: mostly what its readers understand.
    pub(crate) fn note(&mut self, about: &About, now_ms: u64) -> Option<Bytes> {
        if self.rng.chance(25) {
            return None;
        }
        Some(match about {
            About::Queue(_) | About::Queues if !self.errs(15) => {
                let items = self.maybe(60, |this| this.number(40));
                Kept { items, ms: self.maybe(50, |this| this.number(20_000)) }.note()
            }
            About::Oldest if !self.errs(15) => {
                let before_ms = self.maybe(40, |this| now_ms.saturating_sub(this.number(5_000)));
                Oldest { goes: self.rng.chance(70), before_ms: before_ms.unwrap_or(0) }.note()
            }
            About::User(_) => self.profile(),
            // Several devices register the same push token.
            About::Device(..) if self.rng.chance(40) => Bytes::from_static(b"token"),
            About::Setting(_)
            | About::Webhook(_)
            | About::WebhookDrops(_)
            | About::WebhookBacklog(_)
            | About::Badge(..)
            | About::Device(..)
            | About::Queues
            | About::Queue(_)
            | About::Oldest => self.text(MAX_NOTE_BYTES).into(),
        })
    }
}
