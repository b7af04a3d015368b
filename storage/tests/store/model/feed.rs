//! Reference model: event feed. It specifies a command's events, but not their order.

use std::collections::BTreeMap;

use roost_storage::command::{Outcome, Reply};
use roost_storage::conversations::ConversationChange;
use roost_storage::members::MemberChange;
use roost_storage::model::{ConversationId, UserId, WebhookId};
use roost_storage::queues::ItemContent;
use roost_storage::retention::TRIM_STEP;
use roost_storage::users::UserChange;
use roost_storage::webhooks::{FEED_MARKS, FeedLimits, Webhook};

use super::{Model, Reference, bad_request, unsupported_version};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Event {
    Queued(Reference),
    Conversation(ConversationId, ConversationChange),
    User(UserId, UserChange),
    /// The revision with which a message stops streaming.
    Finished(Reference),
    Report(u64),
}

impl Event {
    /// The reference that members' queues may also contain.
    pub(super) fn reference(&self) -> Option<&Reference> {
        if let Self::Queued(reference) | Self::Finished(reference) = self {
            Some(reference)
        } else {
            None
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Feed {
    /// The feed's retention, if there is a feed.
    pub(super) retention: Option<FeedLimits>,
    /// Whether the active version has a feed.
    pub(super) is_supported: bool,
    was_ever_enabled: bool,
    pub(super) events: Vec<Event>,
    /// How many of them were trimmed.
    pub(super) trimmed: usize,
    /// The event count after each command that added any.
    command_ends: Vec<usize>,
    /// Event counts with their timestamps.
    time_marks: Vec<(usize, u64)>,
    pub(super) webhooks: BTreeMap<WebhookId, Webhook>,
    /// The number of users after the previous command.
    user_count: usize,
}

impl Model {
    /// The next event's global position, if positions are recorded.
    pub(super) fn next_event_position(&mut self) -> Option<u64> {
        self.events += 1;
        self.clocks.ok_if_supported().is_ok().then_some(self.events)
    }

    pub(super) fn set_feed_retention(&mut self, retention: Option<FeedLimits>) -> Outcome {
        if !self.feed.is_supported {
            return Err(unsupported_version());
        }
        let has_feed_webhook = self.feed.webhooks.values().any(|hook| hook.settings.user.is_none());
        if retention
            .map_or(has_feed_webhook, |retention| retention.ms == 0 || retention.events == 0)
        {
            return Err(bad_request());
        }
        let (now_ms, feed) = (self.settled_ms(), &mut self.feed);
        if retention.is_some() && feed.retention.is_none() {
            feed.was_ever_enabled = true;
            if feed.time_marks.is_empty() && self.metadata.settings_version.is_some() {
                feed.time_marks.push((feed.events.len(), now_ms));
            }
        }
        feed.retention = retention;
        Ok(Reply::Done)
    }

    /// Whether the owner of the feed's queue counts as a user, as it does once a feed has ended before version 6.
    pub(super) fn counts_feed_as_user(&self) -> bool {
        self.feed.was_ever_enabled
            && self.feed.retention.is_none()
            && self.feed.time_marks.is_empty()
    }

    pub(super) fn emit_event(&mut self, event: Event) {
        if self.feed.retention.is_some() {
            self.feed.events.push(event);
        }
    }

    pub(super) fn report_members<'a>(
        &mut self,
        id: &ConversationId,
        users: impl IntoIterator<Item = &'a UserId>,
        change: MemberChange,
    ) {
        for user in users {
            self.emit_event(Event::Queued(Reference::Member(id.clone(), user.clone(), change)));
        }
    }

    /// Finishes a command's events. Those for newly created users come first.
    pub(super) fn finish_command_events(&mut self) {
        let Self { feed, users, .. } = self;
        let first = feed.command_ends.last().copied().unwrap_or(0);
        if std::mem::replace(&mut feed.user_count, users.len()) != users.len() {
            for (id, user) in users.iter_mut().filter(|(_, user)| !user.has_appeared) {
                user.has_appeared = true;
                if feed.retention.is_some() {
                    feed.events.insert(first, Event::User(id.clone(), UserChange::Appeared));
                }
            }
        }
        if feed.events.len() > first {
            feed.command_ends.push(feed.events.len());
        }
    }

    /// After each entry, trims one full step beyond the feed's limits, or the remainder of a disabled feed.
    pub(super) fn trim_feed(&mut self) {
        let now_ms = self.settled_ms();
        let Feed { retention, events, trimmed, time_marks, .. } = &mut self.feed;
        let step = *trimmed + TRIM_STEP as usize;
        let Some(retention) = retention else {
            if *trimmed == events.len() && self.metadata.settings_version.is_none() {
                time_marks.clear();
            } else if !time_marks.is_empty() {
                *trimmed = step.min(events.len());
            }
            return;
        };
        let old =
            time_marks.iter().take_while(|(_, at_ms)| at_ms.saturating_add(retention.ms) <= now_ms);
        let by_time = old.last().map_or(0, |(count, _)| *count);
        if by_time.max(events.len().saturating_sub(retention.events as usize)) >= step {
            *trimmed = step;
        }
        if time_marks
            .last()
            .is_none_or(|(_, at_ms)| at_ms + retention.ms / FEED_MARKS as u64 <= now_ms)
        {
            time_marks.drain(..time_marks.len().saturating_sub(FEED_MARKS));
            time_marks.push((events.len(), now_ms));
        }
    }

    pub(crate) fn feed_retention(&self) -> Option<FeedLimits> {
        self.feed.retention
    }

    pub(crate) fn feed_head(&self) -> u64 {
        self.feed.trimmed as u64 + 1
    }

    pub(crate) fn feed_tail(&self) -> u64 {
        self.feed.events.len() as u64
    }

    /// The last sequence and the contents of each command's events, skipping commands that are entirely trimmed or
    /// within the first `after` events.
    pub(crate) fn feed_after(&self, after: u64, now_ms: u64) -> Vec<(u64, Vec<ItemContent>)> {
        let Feed { events, command_ends, trimmed, .. } = &self.feed;
        let content = |event: &Event| match event.clone() {
            Event::Queued(reference) => self.resolve(None, &reference, now_ms),
            Event::Conversation(conversation, change) => {
                ItemContent::Conversation { conversation, change }
            }
            Event::User(user, change) => ItemContent::User { user, change },
            Event::Finished(reference) => match self.resolve(None, &reference, now_ms) {
                ItemContent::Edited { conversation, message } => {
                    ItemContent::Finished { conversation, message }
                }
                gone => gone,
            },
            Event::Report(id) => ItemContent::Report { id },
        };
        let ranges = [&0].into_iter().chain(command_ends).zip(command_ends);
        let later = ranges.filter(|(_, end)| **end > (after as usize).max(*trimmed));
        later
            .map(|(first, end)| (*end as u64, events[*first..*end].iter().map(content).collect()))
            .collect()
    }
}
