//! Per-user limits on filter calls for streaming messages, so that one user cannot starve the others.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{ConversationId, UserId};
use tokio::time::Instant;

use crate::errors::error;
use crate::limits::FILTERED_PIECES_PER_SECOND;

const SECOND: Duration = Duration::from_secs(1);
/// Users whose share is remembered before the idle ones are forgotten.
const EVICT_ABOVE_USERS: usize = 1_024;
/// With more messages streaming at once, a user's pieces do not wait: a connection's requests would queue up behind them.
const MAX_PACED_MESSAGES: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct Shares(Mutex<HashMap<UserId, Share>>);

#[derive(Debug)]
struct Share {
    /// Leaky bucket state: when the user's calls for streaming messages will have drained.
    busy_until: Instant,
    /// The last few messages that had a piece in the past two seconds, and when.
    messages: Vec<((ConversationId, u64), Instant)>,
}

pub(super) fn exceeded() -> ErrorBody {
    error(ErrorCode::RateLimited, "this user's share of the message filter is used up")
        .after_ms(500)
}

impl Shares {
    fn of(&self, user: &UserId) -> MappedMutexGuard<'_, Share> {
        let (mut all, now) = (self.0.lock(), Instant::now());
        if all.len() >= EVICT_ABOVE_USERS && all.len() == all.capacity() {
            all.retain(|_, share| share.busy_until > now);
        }
        let new = || Share { busy_until: now, messages: Vec::new() };
        MutexGuard::map(all, |all| all.entry(user.clone()).or_insert_with(new))
    }

    /// Reserves a filter call for a streaming message, and returns when it may start. Only a piece of the message
    /// `waiting` may be delayed.
    pub(crate) fn pace(
        &self,
        user: &UserId,
        waiting: Option<&(ConversationId, u64)>,
    ) -> Result<Instant, ErrorBody> {
        let (mut share, now) = (self.of(user), Instant::now());
        if let Some(key) = waiting {
            share.messages.retain(|(other, at)| other != key && now < *at + 2 * SECOND);
            share.messages.truncate(MAX_PACED_MESSAGES);
            share.messages.insert(0, (key.clone(), now));
        }
        let busy_until = share.busy_until.max(now) + SECOND / FILTERED_PIECES_PER_SECOND;
        let wait = busy_until.saturating_duration_since(now + SECOND);
        let may_wait = waiting.is_some() && share.messages.len() <= MAX_PACED_MESSAGES;
        if wait > if may_wait { SECOND } else { Duration::ZERO } {
            return Err(exceeded());
        }
        share.busy_until = busy_until;
        Ok(now + wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_user_who_exceeds_its_share_takes_nothing_from_another() {
        let (shares, now) = (Shares::default(), Instant::now());
        let [eve, bot, ann] = ["eve", "bot", "ann"].map(|name| UserId::new(name).unwrap());
        let chunk = |user, seq| shares.pace(user, Some(&("g".parse().unwrap(), seq))).ok();
        let times: Vec<_> = (0..1_000).filter_map(|_| chunk(&eve, 1)).collect();
        assert_eq!((times.len(), times[9], times[19]), (20, now, now + SECOND));
        assert_eq!((0..1_000).filter_map(|seq| chunk(&bot, seq)).collect::<Vec<_>>(), [now; 10]);
        assert_eq!(chunk(&ann, 2), Some(now));
    }
}
