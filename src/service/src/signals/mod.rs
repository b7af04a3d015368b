//! Ephemeral events for connected members: signals, and the pieces of streaming messages.
//!
//! The sender's node checks a request, and its [`relay`] hands it to every node, itself included. Each looks up the
//! recipients in its own store. All nodes keep the [`texts`] of streaming messages in memory, so a reader catches up at
//! any of them, and the leader can store the text so far when a sender [falls silent](silence). The [`leader`]
//! orders the pieces, and a write that ends or reports a message gets its [`shown`] text from there.

mod relay;
mod streaming;
pub(crate) mod leader;
pub(crate) mod shown;
pub(crate) mod silence;
mod texts;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_cluster::{Gap, LiveContent, LiveEvent};
use roost_protocol as protocol;
use roost_protocol::{Append, CompactString, Empty, ErrorBody, ErrorCode, Push, SignalPush};
use roost_storage::Fault;
use roost_storage::command::Rejection;
use roost_storage::messages::{Message, Progress};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::store::View;

use self::relay::Relay;
use self::texts::{Key, Texts, offset_in};
use crate::convert::{conversation_id, user_id};
use crate::errors::{error, field, submit_error};
use crate::hub::registry::Hub;
use crate::limits::MAX_SIGNAL_MEMBERS;
use crate::memory::Pool;
use crate::policies::rates::Allowance;
use crate::requests::query::{Query, Reader};

/// How far [`Live::clock_ms`] may be behind. The last moments of a mute are left to the sender's node.
const CLOCK_LAG_MS: u64 = 2_000;

/// This node's state for signals and streaming messages.
#[derive(Debug)]
pub(crate) struct Live {
    relay: Relay,
    texts: Mutex<Texts>,
    /// The cluster's time at the last [poll](silence). Log time does not advance without writes.
    clock_ms: AtomicU64,
    /// The newest term that this node has noticed, and the cluster's time when it did.
    term: Mutex<Option<(u64, u64)>>,
}

impl Live {
    pub(crate) fn within(pool: &Arc<Pool>) -> Self {
        let texts = Texts::within(pool).into();
        Self { relay: Relay::default(), texts, clock_ms: 0.into(), term: None.into() }
    }
}

fn refused(why: Rejection) -> ErrorBody {
    submit_error(&why.into())
}

/// Whether a user whom the sender's node has admitted may still write. What `may_be_backends` passes where a backend's would.
fn may_still_write(
    hub: &Hub,
    view: &View<'_>,
    user: &UserId,
    id: &ConversationId,
    may_be_backends: bool,
) -> Result<bool, Fault> {
    let clock_ms = hub.live.clock_ms.load(Ordering::Relaxed) + CLOCK_LAG_MS;
    Ok(view.why_not_write_as(user, id, clock_ms, may_be_backends)?.is_none())
}

/// A message, if it is shown and streaming.
fn streaming_message(
    view: &View<'_>,
    (id, seq): &Key,
    now_ms: u64,
) -> Result<Option<Message>, Fault> {
    Ok(view.message(id, None, *seq, now_ms)?.filter(|it| it.progress() == Progress::Streaming))
}

impl Query for protocol::Signal {
    /// # Errors
    /// What a `send` there would be refused with; `rate_limited`; `too_large` in a large conversation.
    async fn answer(self, by: Reader<'_>) -> Result<Empty, ErrorBody> {
        by.catch_up(None).await?;
        let Reader { service, user, device, is_privileged, deadline, .. } = by;
        let conversation = conversation_id(&self.conversation)?;
        let to = field("to", self.to.as_deref().map(user_id).transpose())?;

        service.meter_fixed(&user, Allowance::Signals)?;
        // A mute or block may have been acknowledged at another node.
        service.cluster.read_barrier(deadline).await.map_err(|why| submit_error(&why))?;
        let content = LiveContent::Signal { to: to.clone(), kind: self.kind, data: self.data };
        let device = device.map(|session| session.device.clone());
        let event = LiveEvent { conversation, user, device, content };
        let now_ms = service.cluster.unix_ms();
        let checked = service.reads.view(move |view| {
            let LiveEvent { conversation, user, .. } = &event;
            if let Some(why) = view.why_not_write_as(user, conversation, now_ms, is_privileged)? {
                return Ok(Err(refused(why)));
            }
            Ok(match &to {
                Some(to) if view.role_of(to, conversation)?.is_none() => {
                    Err(error(ErrorCode::NotFound, "`to` is not a member of this conversation"))
                }
                None if view.member_count(conversation)? > MAX_SIGNAL_MEMBERS => {
                    let message =
                        format!("with more than {MAX_SIGNAL_MEMBERS} members, a signal needs `to`");
                    Err(error(ErrorCode::TooLarge, message))
                }
                _ => Ok(event),
            })
        });
        relay::signal(service, &checked.await??)?;
        Ok(Empty::default())
    }
}

/// Pushes events to local sessions. Returns the gaps that precede any out-of-order pieces.
pub(crate) fn deliver(
    hub: &Hub,
    view: &View<'_>,
    events: Vec<LiveEvent>,
) -> Result<Vec<Gap>, Fault> {
    let mut gaps = Vec::new();
    for LiveEvent { conversation, user, device, content } in events {
        // The sender may have lost the right while the event was on its way.
        if !may_still_write(hub, view, &user, &conversation, device.is_none())? {
            continue;
        }
        let from = (&user, device.as_ref());
        match content {
            LiveContent::Signal { to, kind, data } => {
                let recipients = signal_recipients(hub, view, &conversation, &user, to)?;
                let mut push = SignalPush::default();
                (push.conversation, push.user) = (conversation.into(), user.clone().into());
                (push.device, push.kind, push.data) = (device.clone().map(Into::into), kind, data);
                notify(hub, &recipients, from, Push::Signal(push));
            }
            LiveContent::Piece { seq, offset, text } => {
                let gap = deliver_piece(hub, view, (&conversation, seq), from, (offset, &text))?;
                gaps.extend(gap.map(|offset| Gap { conversation, seq, offset }));
            }
        }
    }
    Ok(gaps)
}

/// A signal's connected recipients. Excludes members who block the sender and, under strict blocks, those whom the
/// sender blocks.
fn signal_recipients(
    hub: &Hub,
    view: &View<'_>,
    conversation: &ConversationId,
    sender: &UserId,
    to: Option<UserId>,
) -> Result<Vec<UserId>, Fault> {
    let mut members = match to {
        Some(to) => Vec::from_iter(view.role_of(&to, conversation)?.map(|_| to)),
        None => view.company(conversation)?.keys().cloned().collect(),
    };
    hub.retain_connected(&mut members);
    let mut recipients = Vec::with_capacity(members.len());
    for member in members {
        if !(view.relation(&member, sender)?.blocks || view.relation(sender, &member)?.blocks) {
            recipients.push(member);
        }
    }
    Ok(recipients)
}

/// Appends a piece, and pushes undelivered text to local sessions. Returns the text's length if the piece follows a gap.
fn deliver_piece(
    hub: &Hub,
    view: &View<'_>,
    (conversation, seq): (&ConversationId, u64),
    from: (&UserId, Option<&DeviceId>),
    (position, piece): (u64, &str),
) -> Result<Option<u64>, Fault> {
    let key = (conversation.clone(), seq);
    let message = streaming_message(view, &key, view.shown_ms())?;
    let (Some(message), Some(record)) = (message, view.conversation(conversation)?) else {
        return Ok(None);
    };
    let Some(offset) = offset_in(&message, position) else { return Ok(None) };
    let (gap, is_notified) = {
        let mut texts = hub.live.texts.lock();
        let Ok(text_len) = texts.append(conversation, &message, (offset, piece)) else {
            return Ok(None);
        };
        (Some(text_len).filter(|len| *len < offset), texts.is_delivered(&key))
    };
    if is_notified {
        return Ok(gap);
    }
    let mut members = view.company(conversation)?.keys().cloned().collect();
    hub.retain_connected(&mut members);
    let mut recipients = Vec::with_capacity(members.len());
    for member in members {
        if view.first_for(conversation, &record, &member)? <= seq {
            recipients.push(member);
        }
    }
    // Under the lock, so that pieces from several nodes are pushed in order.
    let mut texts = hub.live.texts.lock();
    let Some((offset, body)) = texts.take_undelivered(&key, &message) else { return Ok(gap) };
    let mut push = Append::default();
    push.conversation = CompactString::from(conversation.clone());
    (push.seq, push.offset, push.body) = (seq, offset, body);
    push.edited_at_ms = message.restarted_at_ms();
    notify(hub, &recipients, from, Push::Piece(push));
    Ok(gap)
}

fn notify(hub: &Hub, recipients: &[UserId], from: (&UserId, Option<&DeviceId>), push: Push) {
    let push = Arc::new(push);
    hub.notifiers_except(recipients, from)
        .iter()
        .for_each(|notifier| notifier.put_best_effort(&push));
}
