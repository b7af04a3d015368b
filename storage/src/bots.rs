//! Bot replies. A webhook's receiver may respond to a call with messages ([`Answer`]), which are sent as the bot's user.
//!
//! The store records which events a bot has replied to, so that a replayed event gets no second reply.

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::command::{Attempt, Rejection, Reply, check_extended, copied};
use crate::limits::MAX_FAN_OUT;
use crate::members::rights::as_backend;
use crate::messages::send::{Content, send};
use crate::messages::{Extras, Target};
use crate::model::{ClientId, UserId, WebhookId};
use crate::store::apply::check_size;
use crate::store::metadata::Metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::streams::read::StreamLookup as _;
use crate::users::access::AccessLookup as _;
use crate::webhooks::feed;
use crate::{Fault, codec, version};

/// Maximum messages in a bot's response to one webhook call.
pub const MAX_ANSWERS: usize = 16;
/// Maximum stored ranges of events that a bot has replied to. Beyond it, the two oldest are merged.
pub const MAX_ANSWERED_RANGES: usize = 128;

/// A bot's reply, returned in a webhook response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    pub target: Target,
    /// Derived from the call's end position, so that it is stable across retries.
    pub client_id: ClientId,
    #[serde(deserialize_with = "copied")]
    pub body: Bytes,
    pub content_type: Option<CompactString>,
    /// Its lifetime in milliseconds.
    pub ttl_ms: Option<u64>,
}

/// An [`Answer`] with the other fields of a send.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FullAnswer {
    pub answer: Answer,
    /// Its reply target, mentions, data and notification mode.
    pub extras: Extras,
}

impl From<Answer> for FullAnswer {
    fn from(answer: Answer) -> Self {
        Self { answer, extras: Extras::default() }
    }
}

/// Reads what bots have replied to, for handlers and queries.
fn answered(
    store: &impl Metadata,
    user: &UserId,
    id: &WebhookId,
) -> Result<Vec<(u64, u64)>, Fault> {
    store.decoded_or_default("what a bot replied to", &keys::answered(user, id))
}

pub(crate) fn deliver(
    tx: &mut Tx<'_>,
    id: &WebhookId,
    (acknowledged, next): (u64, u64),
    answers: Vec<FullAnswer>,
) -> Result<Reply, Refusal> {
    check_count(answers.len())?;
    let replying_bot = feed::deliver(tx, id, acknowledged, next)?;
    let Some((user, after)) = replying_bot.filter(|_| !answers.is_empty()) else {
        return Ok(Reply::Done);
    };
    let count = answers.len();
    let answered = answered(tx, &user, id)?;
    if answered.iter().any(|&(from, to)| from < acknowledged && after < to) {
        return Ok(Reply::Done);
    }
    let rejections = if tx.access(&user)?.suspended_at_ms.is_some() {
        vec![Rejection::Forbidden("this user is suspended".to_owned()); count]
    } else {
        send_all(tx, &user, answers)?
    };
    if !tx.before(version::BOT_REPLIES) && rejections.len() < count {
        put_answered(tx, &user, id, &insert_range(answered, (after, acknowledged)))?;
    }
    Ok(if rejections.is_empty() { Reply::Done } else { Reply::Refused(rejections) })
}

/// Sends replies; returns why some could not be sent.
fn send_all(
    tx: &mut Tx<'_>,
    user: &UserId,
    answers: Vec<FullAnswer>,
) -> Result<Vec<Rejection>, Fault> {
    let mut rejections = Vec::new();
    let mut references = 0;
    for FullAnswer { answer, extras } in answers {
        let Answer { target, client_id, body, content_type, ttl_ms } = answer;
        if let Target::Conversation(conversation) | Target::Announcement(conversation) = &target {
            references += tx.fan_out_count(conversation)?;
        }
        if let Err(why) = check_size("references", references, MAX_FAN_OUT) {
            rejections.push(why);
            continue;
        }
        let content = Content { body, content_type, ttl_ms, extras, ..Content::default() };
        match as_backend(tx, |tx| send(tx, user, target, &client_id, Attempt(0), content)) {
            Ok(_) => tx.expire_dedup()?,
            Err(Refusal::Rejected(why)) => rejections.push(why),
            Err(Refusal::Fault(fault)) => return Err(fault),
        }
    }
    Ok(rejections)
}

/// Inserts a range that overlaps none of the others.
fn insert_range(mut ranges: Vec<(u64, u64)>, new: (u64, u64)) -> Vec<(u64, u64)> {
    ranges.insert(ranges.partition_point(|range| *range < new), new);
    ranges.dedup_by(|later, earlier| {
        let is_adjacent = earlier.1 == later.0;
        if is_adjacent {
            earlier.1 = later.1;
        }
        is_adjacent
    });
    if ranges.len() > MAX_ANSWERED_RANGES {
        let (from, _) = ranges.remove(0);
        ranges[0].0 = from;
    }
    ranges
}

pub(crate) fn put_answered(
    tx: &mut Tx<'_>,
    user: &UserId,
    id: &WebhookId,
    ranges: &[(u64, u64)],
) -> Result<(), Fault> {
    metadata::put(tx, keys::answered(user, id), Some(codec::encode(&ranges).into()))
}

fn check_count(answers: usize) -> Result<(), Rejection> {
    check_size("answers", answers, MAX_ANSWERS)
}

/// Validation that runs before the command's version check.
pub(crate) fn precheck(tx: &Tx<'_>, answers: &[Answer]) -> Result<(), Rejection> {
    check_extended(tx, version_of(answers))?;
    check_count(answers.len())
}

/// The state machine version that these answers need.
pub(crate) fn version_of(answers: &[Answer]) -> u32 {
    answers.iter().map(|answer| answer.target.version()).fold(version::INITIAL, u32::max)
}

/// The state machine version that these answers and their optional fields need.
pub(crate) fn version_of_full(answers: &[FullAnswer]) -> u32 {
    let needed = |full: &FullAnswer| full.answer.target.version().max(full.extras.version());
    answers.iter().map(needed).fold(version::INITIAL, u32::max)
}

impl View<'_> {
    /// The events of a user's queue that a webhook has replied to, as ascending ranges: above the first number, up to
    /// and including the second.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn answered(&self, user: &UserId, id: &WebhookId) -> Result<Vec<(u64, u64)>, Fault> {
        answered(self, user, id)
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::{UserId, WebhookId};
    use crate::store::keys::key_for;

    /// The events of a user's queue that a webhook has replied to.
    pub(super) fn answered(user: &UserId, id: &WebhookId) -> Vec<u8> {
        key_for(Kind::BotReplies, user.as_str(), id.as_str())
    }

    /// The prefix of the `answered` keys for a user.
    pub(crate) fn answered_by(user: &UserId) -> Vec<u8> {
        key_for(Kind::BotReplies, user.as_str(), "")
    }
}
