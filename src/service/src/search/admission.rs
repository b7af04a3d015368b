//! Rate and concurrency limits for searches. They have their own permits, so they never delay other reads.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::limits::{MAX_RUNNING_SEARCHES, MAX_WAITING_SEARCHES, SEARCHES_PER_MINUTE};

const MINUTE: Duration = Duration::from_secs(60);

pub(super) struct Admission {
    /// When each user's searches of the last minute began, the oldest first.
    users: Mutex<HashMap<UserId, VecDeque<Instant>>>,
    /// Each user's single slot among the admitted searches.
    slots: Mutex<HashMap<UserId, Arc<Semaphore>>>,
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

impl Default for Admission {
    fn default() -> Self {
        Self {
            users: Mutex::default(),
            slots: Mutex::default(),
            admitted: Arc::new(Semaphore::new(MAX_RUNNING_SEARCHES + MAX_WAITING_SEARCHES)),
            running: Arc::new(Semaphore::new(MAX_RUNNING_SEARCHES)),
        }
    }
}

impl Admission {
    /// Counts a user's search. A whole minute's searches may come at once, as typing and paging make them.
    pub(super) fn count(&self, user: &UserId, now: Instant) -> Result<(), ErrorBody> {
        let (mut users, counts) = (self.users.lock(), |started: &Instant| *started + MINUTE > now);
        if users.len() == users.capacity() {
            users.retain(|_, searches| searches.back().is_some_and(counts));
        }
        let searches = users.entry(user.clone()).or_default();
        searches.retain(counts);
        if searches.len() >= SEARCHES_PER_MINUTE as usize {
            let message = format!("more than {SEARCHES_PER_MINUTE} searches a minute");
            let wait_ms = (searches[0] + MINUTE - now).as_millis() as u64 + 1;
            return Err(error(ErrorCode::RateLimited, message).after_ms(wait_ms));
        }
        searches.push_back(now);
        Ok(())
    }

    /// Waits for a user's earlier searches, so that each user occupies at most one of the node's slots.
    pub(super) async fn acquire_slot(
        &self,
        user: &UserId,
        deadline: Instant,
    ) -> Result<OwnedSemaphorePermit, ErrorBody> {
        let slot = {
            let mut slots = self.slots.lock();
            if slots.len() == slots.capacity() {
                slots.retain(|_, slot| Arc::strong_count(slot) > 1);
            }
            Arc::clone(slots.entry(user.clone()).or_insert_with(|| Arc::new(Semaphore::new(1))))
        };
        timeout_at(deadline, slot.acquire_owned()).await.ok().and_then(Result::ok).ok_or_else(
            || {
                let message = "too many concurrent searches of this user";
                error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
            },
        )
    }

    /// Admits a search for the lifetime of the permit.
    pub(super) fn admit(&self) -> Result<OwnedSemaphorePermit, ErrorBody> {
        Arc::clone(&self.admitted).try_acquire_owned().map_err(|_| {
            let message = "too many concurrent searches on this node";
            error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
        })
    }

    /// Waits for an admitted search's turn.
    pub(super) async fn run_permit(&self) -> OwnedSemaphorePermit {
        Arc::clone(&self.running).acquire_owned().await.expect("the semaphore is never closed")
    }
}
