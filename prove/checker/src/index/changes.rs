//! Indexes the calls that may change or remove messages, by their target.
//!
//! Failed calls are omitted. A call with an unknown outcome may take effect at any later time.

use std::collections::{BTreeSet, HashMap};

use roost_protocol::Retention;

use super::{Call, Position};
use crate::history::{Answer, Op, Stage};

/// How far a clock may be ahead of the newest stamp, in milliseconds, where the history does not record clocks.
const UNRECORDED_SKEW_MS: u64 = 24 * 3_600_000;

/// When a call may have taken effect.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Effect {
    /// The history index of its first event.
    pub(crate) begin: usize,
    /// The history index of its `ok`; none if the outcome is unknown.
    pub(crate) end: Option<usize>,
    /// The applied index at which the effect becomes visible, if known.
    applied: Option<u64>,
}

impl Effect {
    pub(crate) fn of(call: &Call<'_>) -> Self {
        let applied = match call.answer {
            Some(Answer::Done { applied }) if *applied > 0 => Some(*applied),
            _ => None,
        };
        Self { begin: call.begin, end: call.end.filter(|_| call.stage == Stage::Ok), applied }
    }

    /// Whether it surely took effect before this event.
    pub(crate) fn is_before(&self, event: usize) -> bool {
        self.end.is_some_and(|end| end < event)
    }

    /// Whether it may have taken effect between two events.
    pub(crate) fn may_be_within(&self, (from, until): (usize, usize)) -> bool {
        self.begin < until && !self.is_before(from)
    }

    /// Whether the effect is certainly visible at this applied index.
    pub(crate) fn is_visible_at(&self, applied: u64) -> bool {
        self.applied.is_some_and(|visible_from| visible_from <= applied)
    }
}

/// An attempt to edit a message.
#[derive(Debug)]
pub(crate) struct Edit<'h> {
    pub(crate) client_id: &'h str,
    pub(crate) body: &'h str,
    pub(crate) effect: Effect,
}

/// A user's reaction: who, and its text.
pub(crate) type Reaction<'h> = (&'h str, &'h str);

/// Changes to one message.
#[derive(Debug, Default)]
pub(crate) struct MessageChanges<'h> {
    pub(crate) edits: Vec<Edit<'h>>,
    pub(crate) recalls: Vec<Effect>,
    /// Each reaction's calls, and whether they add it.
    pub(crate) reactions: HashMap<Reaction<'h>, Vec<(bool, Effect)>>,
}

/// Changes to one conversation.
#[derive(Debug, Default)]
pub(crate) struct ConversationChanges<'h> {
    /// Its initial retention, and later settings.
    pub(crate) created: Vec<(Retention, Effect)>,
    pub(crate) retention_changes: Vec<(Retention, Effect)>,
    pub(crate) deletions: Vec<Effect>,
    /// The first request to hide earlier history from new members.
    pub(crate) history_hidden_at: Option<usize>,
    /// Who cleared it, up to which message, and when that began.
    pub(crate) cleared: Vec<(&'h str, u64, usize)>,
}

/// A limit of one queue, or of all.
#[derive(Debug)]
pub(crate) struct QueueLimit<'h> {
    user: Option<&'h str>,
    pub(crate) items: Option<u64>,
    pub(crate) ms: Option<u64>,
    begin: usize,
}

/// All changes in a history.
#[derive(Debug, Default)]
pub(crate) struct Changes<'h> {
    pub(crate) messages: HashMap<Position<'h>, MessageChanges<'h>>,
    pub(crate) conversations: HashMap<&'h str, ConversationChanges<'h>>,
    /// The retention of conversations whose creation was not answered.
    pub(crate) unconfirmed_retentions: Vec<(Retention, Effect)>,
    /// The start of the first send with a TTL and an unknown outcome, by conversation (`None` for direct sends).
    pub(crate) unconfirmed_ttl_sends: HashMap<Option<&'h str>, usize>,
    /// Each deleted user's deletions, and whether they keep its messages.
    pub(crate) users: HashMap<&'h str, Vec<(bool, Effect)>>,
    pub(crate) evictions: Vec<Effect>,
    /// Users' devices that were removed.
    removed_devices: BTreeSet<(&'h str, &'h str)>,
    limits: Vec<QueueLimit<'h>>,
    /// When the first call began that may make any message disappear.
    pub(crate) first_removal: Option<usize>,
    /// Clock readings, by event index.
    clocks: Vec<(usize, u64)>,
    newest_stamp_ms: u64,
}

impl<'h> Changes<'h> {
    /// Records a call. Calls arrive in invocation order.
    pub(crate) fn record(&mut self, call: &Call<'h>) {
        if call.stage == Stage::Fail {
            return;
        }
        if let Some(Answer::Sent { at_ms, .. }) = call.answer {
            self.newest_stamp_ms = self.newest_stamp_ms.max(*at_ms);
        }
        if may_remove(call.op) {
            self.first_removal.get_or_insert(call.begin);
        }
        let effect = Effect::of(call);
        match call.op {
            Op::Send { ttl_ms: Some(_), conversation, .. } if effect.end.is_none() => {
                self.unconfirmed_ttl_sends.entry(conversation.as_deref()).or_insert(call.begin);
            }
            Op::Create { until_delivered, ttl_ms, .. } => {
                let retention = match (*until_delivered, *ttl_ms) {
                    (true, _) => Retention::UntilDelivered,
                    (false, Some(ttl_ms)) => Retention::Ttl { ttl_ms },
                    (false, None) => Retention::Forever,
                };
                match call.answer {
                    Some(Answer::Created { conversation }) => {
                        self.conversation(conversation).created.push((retention, effect));
                    }
                    _ => self.unconfirmed_retentions.push((retention, effect)),
                }
            }
            Op::Edit { conversation, seq, client_id, body, .. } => {
                self.message(conversation, *seq).edits.push(Edit { client_id, body, effect });
            }
            Op::Recall { conversation, seq, .. } => {
                self.message(conversation, *seq).recalls.push(effect);
            }
            Op::React { user, conversation, seq, reaction, on } => {
                let reactions = &mut self.message(conversation, *seq).reactions;
                reactions.entry((user, reaction)).or_default().push((*on, effect));
            }
            Op::SetRetention { conversation, retention } => {
                self.conversation(conversation).retention_changes.push((*retention, effect));
            }
            Op::Clear { user, conversation, to } => {
                self.conversation(conversation).cleared.push((user, *to, call.begin));
            }
            Op::HidePast { conversation } => {
                self.conversation(conversation).history_hidden_at.get_or_insert(call.begin);
            }
            Op::DeleteConversation { conversation } => {
                self.conversation(conversation).deletions.push(effect);
            }
            Op::DeleteUser { user, keeps_messages } => {
                self.users.entry(user).or_default().push((*keeps_messages, effect));
            }
            Op::RemoveDevice { user, device } => {
                self.removed_devices.insert((user, device));
            }
            Op::LimitQueue { user, items, ms } => {
                let (user, begin) = (user.as_deref(), call.begin);
                self.limits.push(QueueLimit { user, items: *items, ms: *ms, begin });
            }
            Op::Evict {} => self.evictions.push(effect),
            Op::Clock { latest_ms } => self.clocks.push((call.begin, *latest_ms)),
            _ => {}
        }
    }

    fn message(&mut self, conversation: &'h str, seq: u64) -> &mut MessageChanges<'h> {
        self.messages.entry((conversation, seq)).or_default()
    }

    fn conversation(&mut self, conversation: &'h str) -> &mut ConversationChanges<'h> {
        self.conversations.entry(conversation).or_default()
    }

    /// Whether a user's deletion may have begun before this event.
    pub(crate) fn may_be_deleted(&self, user: &str, event: usize) -> bool {
        self.users
            .get(user)
            .is_some_and(|all| all.iter().any(|(_, deletion)| deletion.begin < event))
    }

    /// Whether a reaction to a message may have lost a user at some time, so that its text may be erased.
    pub(crate) fn may_be_unused(&self, message: (&str, u64), text: &str) -> bool {
        let mut reactions = self.messages.get(&message).into_iter().flat_map(|it| &it.reactions);
        reactions.any(|((user, other), calls)| {
            *other == text && (self.users.contains_key(user) || calls.iter().any(|(on, _)| !on))
        })
    }

    /// Whether a device may have lost its cursor at some time.
    pub(crate) fn may_be_removed(&self, user: &str, device: &str) -> bool {
        self.users.contains_key(user) || self.removed_devices.contains(&(user, device))
    }

    /// The limits that may have held for a user's queue before this event.
    pub(crate) fn limits(&self, user: &str, event: usize) -> impl Iterator<Item = &QueueLimit<'h>> {
        let earlier = self.limits.iter().filter(move |limit| limit.begin < event);
        earlier.filter(move |limit| limit.user.is_none_or(|owner| owner == user))
    }

    /// Whether eviction may have begun before this event.
    pub(crate) fn may_evict(&self, event: usize) -> bool {
        self.evictions.iter().any(|eviction| eviction.begin < event)
    }

    /// Whether some node's clock may have reached this time by this event.
    pub(crate) fn may_have_reached(&self, time_ms: u64, event: usize) -> bool {
        let next = self.clocks.partition_point(|(at, _)| *at < event);
        let latest_ms = match self.clocks.get(next) {
            Some((_, latest_ms)) => *latest_ms,
            None => {
                let recorded_ms = self.clocks.last().map_or(0, |(_, latest_ms)| *latest_ms);
                self.newest_stamp_ms.max(recorded_ms).saturating_add(UNRECORDED_SKEW_MS)
            }
        };
        time_ms <= latest_ms
    }
}

/// Whether a call may make some message disappear from some queue.
fn may_remove(op: &Op) -> bool {
    match op {
        Op::Send { ttl_ms, .. } => ttl_ms.is_some(),
        Op::Create { until_delivered, ttl_ms, .. } => *until_delivered || ttl_ms.is_some(),
        Op::SetRetention { retention, .. } => *retention != Retention::Forever,
        // Former members do not see what was edited since they left, nor reactions.
        Op::Edit { .. }
        | Op::React { .. }
        | Op::Recall { .. }
        | Op::HidePast { .. }
        | Op::DeleteConversation { .. }
        | Op::DeleteUser { .. }
        | Op::Evict {} => true,
        _ => false,
    }
}
