//! Generates webhook deliveries and sign-outs.

use roost_storage::bots::{Answer, FullAnswer, MAX_ANSWERS};
use roost_storage::command::{Command, Retired};
use roost_storage::messages::Target;
use roost_storage::model::{UserId, WebhookId};
use roost_storage::users::AccessChange;

use crate::Generator;

impl Generator {
    pub(crate) fn delivery(&mut self) -> Command {
        let (id, taken, next, answers) = self.delivery_fields();
        Command::Retired(Retired::Deliver { id, taken, next, answers })
    }

    pub(crate) fn full_delivery(&mut self) -> Command {
        let (id, taken, next, answers) = self.delivery_fields();
        let bot = self.known.webhooks.get(&id).and_then(|hook| hook.settings.user.clone());
        let bot = bot.unwrap_or_else(|| self.user());
        let full = answers
            .into_iter()
            .map(|answer| FullAnswer { extras: self.extras(&bot, &answer.target), answer });
        Command::DeliverFull { id, taken, next, answers: full.collect() }
    }

    fn delivery_fields(&mut self) -> (WebhookId, u64, u64, Vec<Answer>) {
        let id = self.webhook();
        let hook = self.known.webhooks.get(&id).cloned();
        let (queue, was_taken, was_next) = hook
            .map_or((UserId::feed(), 0, 0), |hook| (hook.settings.queue(), hook.taken, hook.next));
        let tail = self.known.tail(&queue);
        let (taken, next) = match self.rng.below(10) {
            0 => (was_taken, was_next),
            1 => (self.position(tail), self.position(tail)),
            _ => (was_next, self.position(tail).max(was_next)),
        };
        let count = self.maybe(70, |this| this.length(2, MAX_ANSWERS)).unwrap_or(0);
        let answer = |_| Answer {
            target: match self.rng.chance(40) {
                true => Target::User(self.user()),
                false => {
                    let conversation = self.conversation();
                    self.target(conversation)
                }
            },
            client_id: self.client_id(),
            body: self.body(),
            content_type: self.content_type(),
            ttl_ms: self.ttl_ms(),
        };
        (id, taken, next, (0..count).map(answer).collect())
    }

    pub(crate) fn shorten_call(&mut self) -> Command {
        let id = self.webhook();
        let known = self.known.webhooks.get(&id).map_or(0, |hook| hook.next);
        let next = if self.invalid_chance(15) { self.position(known) } else { known };
        let to = if self.rng.chance(50) { known.saturating_sub(1) } else { self.position(known) };
        Command::ShortenCall { id, next, to }
    }

    pub(crate) fn sign_out(&mut self, now_ms: u64) -> Command {
        let (user, device) = self.device();
        let at_ms = if self.rng.chance(70) { now_ms } else { self.number(9) };
        Command::Retired(Retired::SignOut { user, device: self.maybe(60, |_| device), at_ms })
    }

    pub(crate) fn change_access(&mut self, now_ms: u64) -> Command {
        let (user, change) = match (self.rng.below(10), self.sign_out(now_ms)) {
            (0, _) => (self.user(), AccessChange::Delete { keeps_messages: self.rng.chance(50) }),
            (1 | 2, _) => (self.deleted(true), AccessChange::Restore),
            (3, _) => (self.deleted(true), AccessChange::SignOut { device: None, at_ms: now_ms }),
            (4..7, Command::Retired(Retired::SignOut { user, device, at_ms })) => {
                (user, AccessChange::SignOut { device, at_ms })
            }
            _ => (self.user(), AccessChange::Suspend(self.rng.chance(35))),
        };
        Command::ChangeAccess { user, change, by_admin: self.rng.chance(50) }
    }
}
