//! Typing indicators: pushed to online members on all nodes, and never stored.
//!
//! Clients may send one per keystroke. They are throttled per user and conversation, limited to a few users per
//! conversation, and pushed to a bounded number of sessions per node. So a busy group causes no storm, and a user who
//! keeps typing is seen shortly afterwards.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roost_cluster::host;
use roost_protocol::{Empty, ErrorBody, Push, Typing, TypingPush, build};
use roost_storage::command::Rejection;
use roost_storage::members::Members;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::RecentSet;
use crate::convert::conversation_id;
use crate::errors::submit_error;
use crate::hub::registry::Hub;
use crate::requests::query::{Query, Reader};
use crate::{Service, policies};

/// The throttle period. A user's indicator is forwarded again after one to two periods.
const THROTTLE_PERIOD: Duration = Duration::from_millis(500);
/// Maximum typists forwarded per conversation and period.
const MAX_TYPISTS: u8 = 4;
/// Maximum typists forwarded per period in total.
const MAX_FORWARDED: usize = 16 * 1024;
/// Maximum sessions per node that get one indicator.
const MAX_RECIPIENTS: usize = 256;
/// Members looked up per acquisition of the shared lock.
const MEMBERS_PER_LOCK: usize = 256;
/// Maximum indicators in flight to peers.
const MAX_IN_FLIGHT: usize = 256;

/// Recently forwarded typing indicators, for throttling.
#[derive(Debug)]
pub(crate) struct TypingThrottle {
    state: Mutex<Forwarded>,
    in_flight: Arc<Semaphore>,
}

#[derive(Debug)]
struct Forwarded {
    users: RecentSet<(ConversationId, UserId)>,
    /// Each conversation has a few slots for typing users.
    slots: RecentSet<(ConversationId, u8)>,
}

impl Default for TypingThrottle {
    fn default() -> Self {
        let forwarded = Forwarded {
            users: RecentSet::new(THROTTLE_PERIOD, MAX_FORWARDED),
            slots: RecentSet::new(THROTTLE_PERIOD, MAX_FORWARDED),
        };
        Self { state: Mutex::new(forwarded), in_flight: Arc::new(Semaphore::new(MAX_IN_FLIGHT)) }
    }
}

impl TypingThrottle {
    fn was_forwarded(&self, typist: &(ConversationId, UserId), now: Instant) -> bool {
        self.state.lock().users.has(typist, now)
    }

    /// Whether to forward this indicator; if so, records it.
    fn try_forward(&self, typist: (ConversationId, UserId), now: Instant) -> bool {
        let Forwarded { users, slots } = &mut *self.state.lock();
        let mut claim_slot = |slot| {
            let slot = (typist.0.clone(), slot);
            !slots.has(&slot, now) && slots.put(slot, now)
        };
        !users.has(&typist, now) && (0..MAX_TYPISTS).any(&mut claim_slot) && users.put(typist, now)
    }
}

impl Query for Typing {
    /// # Errors
    /// What a `send` there would be refused with, and what keeps this node from reading its store.
    async fn answer(self, by: Reader<'_>) -> Result<Empty, ErrorBody> {
        let Reader { service, user, is_privileged, seen, deadline, .. } = by;
        let ok = Ok(Empty::default());
        let typist = (conversation_id(&self.conversation)?, user);
        service.reads.wait(seen, deadline).await?;
        let ((conversation, user), now_ms) = (typist.clone(), service.cluster.unix_ms());
        let refused = |why: Rejection| submit_error(&why.into());
        // Throttled: no indicator is sent, and the records that decide the response were just read.
        if service.typing_throttle.was_forwarded(&typist, Instant::now()) {
            let why = service.reads.read_inline(|view| {
                view.why_not_write_as(&user, &conversation, now_ms, is_privileged)
            })?;
            return why.map_or(ok, |why| Err(refused(why)));
        }
        let read = move |view: &View<'_>| match view.why_not_write_as(
            &user,
            &conversation,
            now_ms,
            is_privileged,
        )? {
            Some(why) => Ok(Err(why)),
            None => policies::typing_audience(view, &conversation, &user).map(Ok),
        };
        let cached = service.cluster.store().view_if_cached(|view| {
            view.has_few_members(&typist.0)?.then(|| read(view)).transpose()
        });
        let members = match cached {
            Some(members) => members,
            None => service.reads.view(read).await?,
        };
        let members = members.map_err(refused)?;
        if service.typing_throttle.try_forward(typist.clone(), Instant::now()) {
            let (conversation, user) = typist;
            show(&service.hub, &conversation, &user, &members);
            notify_peers(service, conversation, user);
        }
        ok
    }
}

/// Notifies the other nodes, unless too many indicators are in flight.
fn notify_peers(service: &Service, conversation: ConversationId, user: UserId) {
    let peers = service.cluster.peers();
    if peers.is_empty() {
        return;
    }
    let Ok(permit) = Arc::clone(&service.typing_throttle.in_flight).try_acquire_owned() else {
        return;
    };
    let cluster = service.cluster.clone();
    host::spawn(async move {
        let notify = |peer| cluster.tell_typing(peer, conversation.clone(), user.clone());
        // Best effort: an indicator quickly becomes stale.
        join_all(peers.into_iter().map(notify)).await;
        drop(permit);
    });
}

/// Pushes it to the members' sessions at this node, but not to the user's own.
pub(crate) fn show(hub: &Hub, conversation: &ConversationId, typist: &UserId, members: &Members) {
    let push = Arc::new(Push::Typing(build!(TypingPush {
        conversation: conversation.clone().into(),
        user: typist.clone().into(),
    })));
    let others: Vec<&UserId> = members.keys().filter(|member| *member != typist).collect();
    let mut left = MAX_RECIPIENTS;
    for batch in others.chunks(MEMBERS_PER_LOCK) {
        for notifier in hub.notifiers(batch).into_iter().take(left) {
            notifier.put_best_effort(&push);
            left -= 1;
        }
        if left == 0 {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_forwards_one_indicator_per_user_for_a_few_users() {
        let (typing_throttle, now) = (TypingThrottle::default(), Instant::now());
        let typist = |conversation: &str, user: u8| {
            let user = UserId::new(format!("u{user}")).unwrap();
            (ConversationId::new(conversation).unwrap(), user)
        };
        let forwarded = |conversation, now| {
            (0..100)
                .filter(|n| typing_throttle.try_forward(typist(conversation, n / 2), now))
                .count()
        };
        assert_eq!(forwarded("a", now), usize::from(MAX_TYPISTS));
        assert_eq!(forwarded("b", now), usize::from(MAX_TYPISTS));
        assert!(typing_throttle.was_forwarded(&typist("a", 0), now));
        assert_eq!(forwarded("a", now + THROTTLE_PERIOD * 2), usize::from(MAX_TYPISTS));
    }
}
