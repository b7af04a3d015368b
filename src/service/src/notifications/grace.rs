//! Decides when a user is notified.
//!
//! A user who has, or just had, a foreground connection may be reading on another device, or reconnecting. Such a user's
//! notifications are held until the message is [`ACK_GRACE`](super::push::ACK_GRACE) old, and then read again. The others
//! go at once. An open connection proves nothing more: a sleeping phone keeps its socket.
//!
//! What is held is only in the leader's memory, so its owner stores a position from which the next leader finds it again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use roost_cluster::MAX_USERS_PER_CALL;
use roost_protocol::ErrorBody;
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::push::Notice;
use super::scan::{Origin, Scanner};
use crate::Service;

/// How long a peer may take to name its users. Without its response, everybody counts as present.
const PEER_TIMEOUT: Duration = Duration::from_millis(200);
/// The feed is not read further while so many are held.
const MAX_HELD: usize = 100_000;
/// Maximum users' events that one step reads again.
const MAX_DUE: usize = 200;

/// The held notifications of one webhook or push sender.
#[derive(Debug, Default)]
pub struct Grace {
    /// By user and event, with the time at which each is due, in milliseconds since the Unix epoch.
    held: BTreeMap<(UserId, u64), (u64, Origin)>,
    /// The same by that time.
    schedule: BTreeSet<(u64, u64, UserId)>,
}

impl Grace {
    pub fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.held.len() >= MAX_HELD
    }

    pub fn held(&self) -> impl Iterator<Item = (&UserId, &Origin)> {
        self.held.iter().map(|((user, _), (_, origin))| (user, origin))
    }

    /// When the next one is due, in milliseconds since the Unix epoch.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.schedule.first().map(|(due_ms, ..)| *due_ms)
    }

    /// Holds a user's notifications of an event until `due_ms`.
    pub fn hold(&mut self, user: UserId, origin: Origin, due_ms: u64) {
        let seq = origin.position.seq;
        self.remove(&user, seq);
        self.held.insert((user.clone(), seq), (due_ms, origin));
        self.schedule.insert((due_ms, seq, user));
    }

    fn remove(&mut self, user: &UserId, seq: u64) -> Option<Origin> {
        let (due_ms, origin) = self.held.remove(&(user.clone(), seq))?;
        self.schedule.remove(&(due_ms, seq, user.clone()));
        Some(origin)
    }

    /// Takes new notifications, and returns those that are to be sent now.
    pub async fn admit(
        &mut self,
        service: &Service,
        notices: Vec<(Origin, Notice)>,
    ) -> Vec<(Origin, Notice)> {
        let now_ms = service.cluster.unix_ms();
        let recent = notices.iter().filter(|(_, notice)| notice.due_ms > now_ms);
        let present = present(service, recent.map(|(_, it)| it.user.clone()).collect()).await;
        self.sort(notices, &present, now_ms)
    }

    fn sort(
        &mut self,
        notices: Vec<(Origin, Notice)>,
        present: &BTreeSet<UserId>,
        now_ms: u64,
    ) -> Vec<(Origin, Notice)> {
        let mut ready = Vec::new();
        for (origin, notice) in notices {
            let user = &notice.user;
            if notice.due_ms > now_ms && present.contains(user) {
                self.hold(notice.user, origin, notice.due_ms);
                continue;
            }
            let earlier = self.held.range((user.clone(), 0)..=(user.clone(), origin.position.seq));
            let earlier: Vec<Origin> = earlier.map(|(_, (_, it))| it.clone()).collect();
            if earlier.is_empty() {
                ready.push((origin, notice));
                continue;
            }
            // The user has left since. All are due, and keep their order.
            for origin in earlier.into_iter().chain([origin]) {
                self.hold(user.clone(), origin, 0);
            }
        }
        ready
    }

    /// Releases some that are due at `now_ms`, and returns those that are still wanted.
    pub async fn take_due(
        &mut self,
        service: &Service,
        scanner: Scanner,
        now_ms: u64,
    ) -> Result<Vec<(Origin, Notice)>, ErrorBody> {
        let due = self.schedule.iter().take_while(|(due_ms, ..)| *due_ms <= now_ms);
        let due: Vec<_> = due.take(MAX_DUE).map(|(_, seq, user)| (*seq, user.clone())).collect();
        if due.is_empty() {
            return Ok(Vec::new());
        }
        let read = service.reads.view(move |view| {
            let reread = |(seq, user)| Ok((scanner.reread(view, seq, &user)?, seq, user));
            due.into_iter().map(reread).collect::<Result<Vec<_>, _>>()
        });
        let mut ready = Vec::new();
        for (notices, seq, user) in read.await? {
            if let Some(origin) = self.remove(&user, seq) {
                ready.extend(notices.into_iter().map(|notice| (origin.clone(), notice)));
            }
        }
        Ok(ready)
    }
}

/// Those of these users who have, or just had, a foreground connection at any node, or for whom that is unknown.
async fn present(service: &Service, users: BTreeSet<UserId>) -> BTreeSet<UserId> {
    if users.is_empty() {
        return users;
    }
    let cluster = &service.cluster;
    let local = service.hub.recently_in_foreground(users.iter().cloned().collect());
    let mut present = BTreeSet::from_iter(local);
    let others: Vec<UserId> = users.difference(&present).cloned().collect();
    for users in others.chunks(MAX_USERS_PER_CALL) {
        let deadline = Instant::now() + cluster.timing().scale(PEER_TIMEOUT);
        let ask = |peer| cluster.ask_foreground(peer, users.to_vec(), deadline);
        for answer in join_all(cluster.peers().into_iter().map(ask)).await {
            present.extend(answer.unwrap_or_else(|_| users.to_vec()));
        }
    }
    present
}

#[cfg(test)]
mod tests {
    use super::super::scan::ScanPosition;
    use super::*;

    fn notice(user: &str, seq: u64, due_ms: u64) -> (Origin, Notice) {
        let notice = Notice {
            user: user.parse().unwrap(),
            device: "phone".parse().unwrap(),
            conversation: "g".parse().unwrap(),
            seq,
            expires_at_ms: None,
            due_ms,
            event: serde_json::Value::Null,
        };
        (Origin { position: ScanPosition::at(seq), is_large: false }, notice)
    }

    fn scheduled(grace: &Grace) -> Vec<(u64, u64)> {
        assert_eq!(grace.held.len(), grace.schedule.len());
        grace.schedule.iter().map(|(due_ms, seq, _)| (*due_ms, *seq)).collect()
    }

    #[test]
    fn only_a_recent_message_to_a_present_user_waits() {
        let (mut grace, ann) = (Grace::default(), BTreeSet::from(["ann".parse().unwrap()]));
        let notices = vec![notice("ann", 1, 90), notice("ann", 2, 150), notice("bob", 2, 150)];
        let ready = grace.sort(notices, &ann, 100);
        let ready: Vec<_> = ready.iter().map(|(_, it)| (it.user.as_str(), it.seq)).collect();
        assert_eq!(ready, [("ann", 1), ("bob", 2)]);
        assert_eq!(scheduled(&grace), [(150, 2)]);
    }

    #[test]
    fn a_notification_does_not_overtake_one_that_is_held() {
        let (mut grace, ann) = (Grace::default(), BTreeSet::from(["ann".parse().unwrap()]));
        assert!(grace.sort(vec![notice("ann", 1, 150)], &ann, 100).is_empty());
        let two_devices = vec![notice("ann", 2, 160), notice("ann", 2, 160)];
        assert!(grace.sort(two_devices, &BTreeSet::new(), 110).is_empty());
        assert_eq!(scheduled(&grace), [(0, 1), (0, 2)]);
    }
}
