//! Reference model: webhooks: their cursors, and their receivers' replies.

use roost_storage::command::{Attempt, Outcome, Rejection, Reply};
use roost_storage::feed::{Answer, FeedKept, FullAnswer, Webhook, WebhookSettings};
use roost_storage::limits::{
    MAX_ANSWERS, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS,
};
use roost_storage::model::{UserId, WebhookId};

use super::feed::Event;
use super::messages::Outgoing;
use super::{Model, Reference, bad_request, forbidden, too_large, unsupported_version};

fn no_webhook() -> Rejection {
    Rejection::NotFound("webhook".to_owned())
}

impl Model {
    fn require_webhooks(&self) -> Result<(), Rejection> {
        if self.feed.is_supported { Ok(()) } else { Err(unsupported_version()) }
    }

    fn end_of(&self, settings: &WebhookSettings) -> u64 {
        settings.user.as_ref().map_or(self.feed_tail(), |user| self.tail(user))
    }

    pub(super) fn set_webhook(
        &mut self,
        id: WebhookId,
        settings: WebhookSettings,
        after: Option<u64>,
    ) -> Outcome {
        self.require_webhooks()?;
        let WebhookSettings { user, url, secrets, kinds, paused } = &settings;
        let known = self.feed.webhooks.get(&id);
        if url.len() > MAX_URL_BYTES
            || secrets.len() > MAX_WEBHOOK_SECRETS
            || kinds.len() > MAX_WEBHOOK_KINDS
            || secrets.iter().chain(kinds).chain(paused).any(|text| text.len() > 256)
        {
            return Err(too_large());
        }
        self.check_exist_since_v6(user)?;
        if known.is_none() && self.feed.webhooks.len() == MAX_WEBHOOKS {
            return Err(too_large());
        }
        let tail = self.end_of(&settings);
        let (taken, next) = match (after, known) {
            (Some(after), _) if after > tail => return Err(bad_request()),
            (Some(after), _) => (after, after),
            (None, Some(known)) if known.settings.user == *user => (known.taken, known.next),
            (None, _) => (tail, tail),
        };
        if user.is_none() && self.feed.kept.is_none() {
            self.set_feed_retention(Some(FeedKept::default()))?;
        }
        self.feed.webhooks.insert(id, Webhook { settings, created_at_ms: 0, taken, next, life: 0 });
        Ok(Reply::Done)
    }

    pub(super) fn remove_webhook(&mut self, id: &WebhookId) -> Outcome {
        self.require_webhooks()?;
        self.feed.webhooks.remove(id).map(|_| Reply::Deleted).ok_or_else(no_webhook)
    }

    pub(super) fn deliver(
        &mut self,
        id: &WebhookId,
        (taken, next): (u64, u64),
        answers: Vec<FullAnswer>,
    ) -> Outcome {
        if answers.len() > MAX_ANSWERS {
            return Err(too_large());
        }
        self.require_webhooks()?;
        let known = self.feed.webhooks.get(id).ok_or_else(no_webhook)?.clone();
        let follows = taken == known.next || (taken, next) == (known.taken, known.next);
        if !follows || !(taken..=self.end_of(&known.settings)).contains(&next) {
            return Err(bad_request());
        }
        self.feed.webhooks.insert(id.clone(), Webhook { taken, next, ..known.clone() });
        // Replies are applied once, with their call.
        let Some(user) = known.settings.user.filter(|_| taken > known.taken) else {
            return Ok(Reply::Done);
        };
        let answered = self.reach.answered.get(&(user.clone(), id.clone()));
        if answered.is_some_and(|all| all.range(known.taken + 1..=taken).next().is_some()) {
            return Ok(Reply::Done);
        }
        let (mut refused, count) = (Vec::new(), answers.len());
        for FullAnswer { answer, extras } in answers {
            if self.reach.is_suspended(&user) {
                refused.push(forbidden());
                continue;
            }
            let Answer { target, client_id, body, content_type, ttl_ms } = answer;
            let message = Outgoing { target, body, content_type, ttl_ms, extras };
            refused.extend(self.send(user.clone(), client_id, Attempt(0), message, None).err());
            self.end_events();
        }
        if self.reach.is_supported && refused.len() < count {
            self.reach.record_answered(&user, id, known.taken, taken);
        }
        Ok(if refused.is_empty() { Reply::Done } else { Reply::Refused(refused) })
    }

    pub(super) fn shorten_call(&mut self, id: &WebhookId, next: u64, to: u64) -> Outcome {
        self.reach.require_supported()?;
        let hook = self.feed.webhooks.get_mut(id).ok_or_else(no_webhook)?;
        if hook.next != next || !(hook.taken + 1..next).contains(&to) {
            return Err(bad_request());
        }
        hook.next = to;
        Ok(Reply::Done)
    }

    /// The cursors of the webhooks that read a user's queue.
    pub(super) fn bot_cursors(&self, user: &UserId) -> Vec<u64> {
        let all = self.feed.webhooks.values();
        all.filter(|hook| hook.settings.user.as_ref() == Some(user))
            .map(|hook| hook.taken)
            .collect()
    }

    /// The feed events that some active webhook has not acknowledged.
    pub(super) fn feed_backlog(&self) -> Vec<Option<&Reference>> {
        let all = self.feed.webhooks.values();
        let active = all.filter(|hook| self.awaits_feed(&hook.settings));
        let taken = active.map(|hook| hook.taken).min().unwrap_or(self.feed_tail());
        let unacknowledged = self.feed.events[self.feed.trimmed.max(taken as usize)..].iter();
        unacknowledged.map(Event::reference).collect()
    }

    /// Each webhook with its acknowledged cursor and the last event of its next call.
    pub(crate) fn webhooks(&self) -> Vec<(WebhookId, WebhookSettings, u64, u64)> {
        let all = self.feed.webhooks.iter();
        all.map(|(id, hook)| (id.clone(), hook.settings.clone(), hook.taken, hook.next)).collect()
    }
}
