//! Finds the outstanding recipients of a message under `until_delivered` retention.
//!
//! An acknowledgement counts from its invocation. A device or webhook counts only if it definitely existed before the
//! send.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use super::causes::{Location, Miss};
use super::changes::Effect;
use super::{Call, Index, Position, Stored};
use crate::history::{Answer, Op, Stage};

/// Devices that a user may have; with more, the least recently used one is removed.
const MAX_DEVICES: usize = 64;

/// A recipient that had not received the message.
#[derive(Debug)]
pub(crate) enum PendingRecipient<'h> {
    /// A user's device, which had not acknowledged this item.
    Device(&'h str, &'h str, u64),
    /// A user with no device that had acknowledged this item.
    User(&'h str, u64),
    /// A webhook.
    Webhook(&'h str),
}

impl fmt::Display for PendingRecipient<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Device(user, device, seq) => {
                write!(f, "{user}'s {device} had not acknowledged item {seq}")
            }
            Self::User(user, seq) => write!(f, "no device of {user} had acknowledged item {seq}"),
            Self::Webhook(name) => write!(f, "the webhook {name} had not been told of it"),
        }
    }
}

#[derive(Debug, Default)]
struct Device {
    /// The event that confirmed the device's registration.
    registered: Option<usize>,
    /// The start and sequence of each acknowledgement that set a new maximum.
    acks: Vec<(usize, u64)>,
}

impl Device {
    fn may_have_acked(&self, seq: u64, event: usize) -> bool {
        let first = self.acks.partition_point(|(_, acknowledged)| *acknowledged < seq);
        self.acks.get(first).is_some_and(|(begin, _)| *begin < event)
    }
}

#[derive(Debug, Default)]
struct Webhook<'h> {
    /// Each time that it was set up, with the user whose queue it reads.
    registrations: Vec<(Option<&'h str>, Effect)>,
    removals: Vec<Effect>,
    /// When each message was first delivered to it.
    delivered_at: HashMap<Position<'h>, usize>,
}

/// The devices and webhooks of a history.
#[derive(Debug, Default)]
pub(crate) struct Receivers<'h> {
    devices: HashMap<&'h str, BTreeMap<&'h str, Device>>,
    webhooks: BTreeMap<&'h str, Webhook<'h>>,
}

impl<'h> Receivers<'h> {
    /// Records a call. Calls arrive in invocation order.
    pub(crate) fn record(&mut self, call: &Call<'h>) {
        if call.stage == Stage::Fail {
            return;
        }
        let effect = Effect::of(call);
        match (call.op, call.answer) {
            (Op::Connect { user, device, .. }, _) => {
                let device = self.devices.entry(user).or_default().entry(device).or_default();
                device.registered = device.registered.or(effect.end);
            }
            (Op::Ack { user, device, seq }, _) => {
                let device = self.devices.entry(user).or_default().entry(device).or_default();
                if device.acks.last().is_none_or(|(_, before)| before < seq) {
                    device.acks.push((call.begin, *seq));
                }
            }
            (Op::SetWebhook { name, user }, _) => {
                self.webhooks
                    .entry(name)
                    .or_default()
                    .registrations
                    .push((user.as_deref(), effect));
            }
            (Op::RemoveWebhook { name }, _) => {
                self.webhooks.entry(name).or_default().removals.push(effect);
            }
            (Op::Webhook { name }, Some(Answer::Heard { messages, .. })) => {
                let delivered_at = &mut self.webhooks.entry(name).or_default().delivered_at;
                for (conversation, seq) in messages {
                    delivered_at.entry((conversation, *seq)).or_insert(call.begin);
                }
            }
            _ => {}
        }
    }
}

impl<'h> Index<'h> {
    /// Whether a device may have lost its cursor at some time.
    pub(crate) fn may_lose_cursor(&self, user: &str, device: &str) -> bool {
        self.changes.may_be_removed(user, device)
            || self.receivers.devices.get(user).is_some_and(|all| all.len() > MAX_DEVICES)
    }

    /// A recipient who certainly had not received a message when it went missing.
    pub(super) fn pending_recipient(
        &self,
        position: Position<'h>,
        stored: &Stored<'h>,
        miss: Miss<'h>,
    ) -> Option<PendingRecipient<'h>> {
        let span = (stored.begin, miss.event);
        let mut members = Vec::new();
        for user in self.recipients(stored.op, span) {
            let known = self.queue_seqs.get(&(user, position)).map(|(seq, _)| *seq);
            let seq = match (known, miss.location) {
                (Some(seq), _) => seq,
                (None, Location::Item(seq)) if miss.reader == Some(user) => seq,
                _ => self.min_queue_seq(user, position),
            };
            if self.may_be_trimmed(user, seq, miss.event) {
                continue;
            }
            if let Some(pending_recipient) = self.pending_device(user, seq, span) {
                return Some(pending_recipient);
            }
            members.push(user);
        }
        // A user's webhook is not called for the user's own messages.
        members.retain(|user| *user != stored.key.0);
        let is_pending = |webhook: &Webhook<'h>| {
            let Some((user, registration)) =
                webhook.registrations.iter().rfind(|(_, registration)| registration.begin < span.1)
            else {
                return false;
            };
            registration.is_before(span.0)
                && user.is_none_or(|user| members.contains(&user))
                && !webhook
                    .removals
                    .iter()
                    .any(|removal| removal.may_be_within((registration.begin, span.1)))
                && webhook
                    .delivered_at
                    .get(&position)
                    .is_none_or(|delivered_at| *delivered_at > span.1)
        };
        let mut webhooks = self.receivers.webhooks.iter();
        webhooks
            .find(|(_, webhook)| is_pending(webhook))
            .map(|(name, _)| PendingRecipient::Webhook(name))
    }

    /// Which of a user's devices had not acknowledged an item by the end of the span.
    fn pending_device(
        &self,
        user: &'h str,
        seq: u64,
        (from, until): (usize, usize),
    ) -> Option<PendingRecipient<'h>> {
        let mut devices = self.receivers.devices.get(user).into_iter().flatten();
        let unacked_device = devices.clone().find(|(name, device)| {
            device.registered.is_some_and(|registered| registered < from)
                && !self.may_lose_cursor(user, name)
                && !device.may_have_acked(seq, until)
        });
        if let Some((name, _)) = unacked_device {
            return Some(PendingRecipient::Device(user, name, seq));
        }
        // A user without devices has acknowledged nothing, unless a webhook reads the queue.
        let mut webhooks =
            self.receivers.webhooks.values().flat_map(|webhook| &webhook.registrations);
        let is_read = devices.any(|(_, device)| device.may_have_acked(seq, until))
            || webhooks
                .any(|(owner, registration)| *owner == Some(user) && registration.begin < until);
        (!is_read).then_some(PendingRecipient::User(user, seq))
    }

    /// Whether a user's queue may have dropped an item by this event.
    fn may_be_trimmed(&self, user: &str, seq: u64, event: usize) -> bool {
        let final_reads = self.final_reads.get(user).into_iter().flat_map(BTreeMap::values);
        let later = final_reads.filter(|final_read| final_read.event >= event);
        (self.changes.limits(user, event).next().is_some() || self.changes.may_evict(event))
            && later.map(|final_read| final_read.head).max().is_none_or(|head| head > seq)
    }
}
