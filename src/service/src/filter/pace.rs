//! Paces a user's filter calls for streaming messages, so that one user cannot starve the others.

use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{ConversationId, UserId};
use tokio::time::Instant;

use crate::errors::error;
use crate::policies::rates::{Allowance, Demand, RateLimiters};

/// How long after its latest piece a message counts as streaming.
const STREAMING_FOR: Duration = Duration::from_secs(2);
/// Users whose streaming messages are remembered.
const MAX_STREAMING_USERS: usize = 4_096;
/// With more messages streaming at once, a user's pieces do not wait: a connection's requests would queue up behind them.
const MAX_PACED_MESSAGES: usize = 8;

type Message = (ConversationId, u64);

#[derive(Debug)]
pub(crate) struct Pace {
    rates: RateLimiters,
    /// Each user's last few streaming messages, with the times of their latest pieces.
    streaming: Mutex<Cache<UserId, Vec<(Message, Instant)>>>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { rates: RateLimiters::default(), streaming: Cache::new(MAX_STREAMING_USERS).into() }
    }
}

pub(super) fn exceeded() -> ErrorBody {
    error(ErrorCode::RateLimited, "this user's share of the message filter is used up")
        .after_ms(500)
}

impl Pace {
    /// Reserves a filter call for a streaming message, and returns when it may start. Only a piece of the message
    /// `waiting` may be delayed.
    pub(crate) fn reserve(
        &self,
        user: &UserId,
        waiting: Option<&Message>,
    ) -> Result<Instant, ErrorBody> {
        let now = Instant::now();
        let may_overdraw =
            waiting.is_some_and(|key| self.count_streaming(user, key, now) <= MAX_PACED_MESSAGES);
        let demand = Demand { may_overdraw, ..Allowance::FilteredPieces.times(1) };
        self.rates.reserve(user, demand, now).map_err(|_| exceeded())
    }

    /// Records a piece, and returns how many messages its sender is streaming.
    fn count_streaming(&self, user: &UserId, key: &Message, now: Instant) -> usize {
        let mut streaming = self.streaming.lock();
        let mut messages = streaming.remove(user).map(|(_, all)| all).unwrap_or_default();
        messages.retain(|(other, at)| other != key && now < *at + STREAMING_FOR);
        messages.truncate(MAX_PACED_MESSAGES);
        messages.insert(0, (key.clone(), now));
        let count = messages.len();
        streaming.insert(user.clone(), messages);
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_user_who_exceeds_its_share_takes_nothing_from_another() {
        let (pace, now) = (Pace::default(), Instant::now());
        let [eve, bot, ann] = ["eve", "bot", "ann"].map(|name| UserId::new(name).unwrap());
        let chunk = |user, seq| pace.reserve(user, Some(&("g".parse().unwrap(), seq))).ok();
        let times: Vec<_> = (0..1_000).filter_map(|_| chunk(&eve, 1)).collect();
        assert_eq!((times.len(), times[9], times[19]), (20, now, now + Duration::from_secs(1)));
        assert_eq!((0..1_000).filter_map(|seq| chunk(&bot, seq)).collect::<Vec<_>>(), [now; 10]);
        assert_eq!(chunk(&ann, 2), Some(now));
    }
}
