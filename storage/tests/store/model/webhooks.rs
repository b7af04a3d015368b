//! Reference model: webhook cursors, and the replies of webhook receivers.
//!
//! A webhook delivers events in batches, one per HTTP call. The stored `Webhook::taken` is the last acknowledged event,
//! and `Webhook::next` is the last event of the pending batch.

use roost_storage::bots::{Answer, FullAnswer, MAX_ANSWERS};
use roost_storage::command::{Attempt, Outcome, Rejection, Reply};
use roost_storage::model::{UserId, WebhookId};
use roost_storage::webhooks::{
    FeedLimits, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS, Webhook,
    WebhookSettings,
};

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

    /// The newest sequence in the webhook's source: its bot's queue, or else the event feed.
    fn source_tail(&self, settings: &WebhookSettings) -> u64 {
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
        let existing = self.feed.webhooks.get(&id);
        if url.len() > MAX_URL_BYTES
            || secrets.len() > MAX_WEBHOOK_SECRETS
            || kinds.len() > MAX_WEBHOOK_KINDS
            || secrets.iter().chain(kinds).chain(paused).any(|text| text.len() > 256)
        {
            return Err(too_large());
        }
        self.check_exist_since_v6(user)?;
        if existing.is_none() && self.feed.webhooks.len() == MAX_WEBHOOKS {
            return Err(too_large());
        }
        let tail = self.source_tail(&settings);
        let (acked_seq, batch_end) = match (after, existing) {
            (Some(after), _) if after > tail => return Err(bad_request()),
            (Some(after), _) => (after, after),
            (None, Some(existing)) if existing.settings.user == *user => {
                (existing.taken, existing.next)
            }
            (None, _) => (tail, tail),
        };
        if user.is_none() && self.feed.retention.is_none() {
            self.set_feed_retention(Some(FeedLimits::default()))?;
        }
        let hook =
            Webhook { settings, created_at_ms: 0, taken: acked_seq, next: batch_end, epoch: 0 };
        self.feed.webhooks.insert(id, hook);
        Ok(Reply::Done)
    }

    pub(super) fn remove_webhook(&mut self, id: &WebhookId) -> Outcome {
        self.require_webhooks()?;
        self.feed.webhooks.remove(id).map(|_| Reply::Deleted).ok_or_else(no_webhook)
    }

    /// Acknowledges a batch, sets the end of the next one, and sends the bot's replies.
    pub(super) fn deliver(
        &mut self,
        id: &WebhookId,
        (acked_seq, batch_end): (u64, u64),
        answers: Vec<FullAnswer>,
    ) -> Outcome {
        if answers.len() > MAX_ANSWERS {
            return Err(too_large());
        }
        self.require_webhooks()?;
        let existing = self.feed.webhooks.get(id).ok_or_else(no_webhook)?.clone();
        let is_next_or_retry =
            acked_seq == existing.next || (acked_seq, batch_end) == (existing.taken, existing.next);
        if !is_next_or_retry
            || !(acked_seq..=self.source_tail(&existing.settings)).contains(&batch_end)
        {
            return Err(bad_request());
        }
        let advanced = Webhook { taken: acked_seq, next: batch_end, ..existing.clone() };
        self.feed.webhooks.insert(id.clone(), advanced);
        // Replies are applied once, when their batch is first acknowledged.
        let Some(user) = existing.settings.user.filter(|_| acked_seq > existing.taken) else {
            return Ok(Reply::Done);
        };
        let answered = self.access_state.answered.get(&(user.clone(), id.clone()));
        if answered.is_some_and(|all| all.range(existing.taken + 1..=acked_seq).next().is_some()) {
            return Ok(Reply::Done);
        }
        let (mut refused, count) = (Vec::new(), answers.len());
        for FullAnswer { answer, extras } in answers {
            if self.access_state.is_suspended(&user) {
                refused.push(forbidden());
                continue;
            }
            let Answer { target, client_id, body, content_type, ttl_ms } = answer;
            let message = Outgoing { target, body, content_type, ttl_ms, extras };
            self.governed.by_backend = true;
            refused.extend(self.send(user.clone(), client_id, Attempt(0), message, None).err());
            self.governed.by_backend = false;
            self.finish_command_events();
        }
        if self.access_state.is_supported && refused.len() < count {
            self.access_state.record_answered(&user, id, existing.taken, acked_seq);
        }
        Ok(if refused.is_empty() { Reply::Done } else { Reply::Refused(refused) })
    }

    pub(super) fn shrink_pending_batch(
        &mut self,
        id: &WebhookId,
        batch_end: u64,
        new_end: u64,
    ) -> Outcome {
        self.access_state.require_supported()?;
        let hook = self.feed.webhooks.get_mut(id).ok_or_else(no_webhook)?;
        if hook.next != batch_end || !(hook.taken + 1..batch_end).contains(&new_end) {
            return Err(bad_request());
        }
        hook.next = new_end;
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
        let acked_seq = active.map(|hook| hook.taken).min().unwrap_or(self.feed_tail());
        let unacknowledged = self.feed.events[self.feed.trimmed.max(acked_seq as usize)..].iter();
        unacknowledged.map(Event::reference).collect()
    }

    /// Each webhook with its acknowledged cursor and the last event of its pending batch.
    pub(crate) fn webhooks(&self) -> Vec<(WebhookId, WebhookSettings, u64, u64)> {
        let all = self.feed.webhooks.iter();
        all.map(|(id, hook)| (id.clone(), hook.settings.clone(), hook.taken, hook.next)).collect()
    }
}
