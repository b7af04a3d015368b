//! A session's ephemeral pushes: typing, presence, signals, streamed pieces and profiles.
//!
//! They are stored nowhere else, so they wait here for the session. The mailbox is allocated lazily, since most sessions
//! get none. A slow session loses best-effort pushes, and is closed rather than lose a reliable one.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use roost_protocol::Push;
use roost_storage::model::UserId;

use crate::memory::{Claim, Exhausted};

/// Maximum pending pushes per session. Updates about watched users get two more slots per user.
const MAX_WAITING: usize = 64;
/// Pushes that a session takes at once.
const DRAIN_BATCH: usize = 64;
/// Memory for one watch, in all tables.
pub(crate) const WATCH_BYTES: usize = 256;

/// One session's pending pushes.
#[derive(Debug, Default)]
pub(crate) struct Mailbox(Mutex<Option<Box<Mail>>>);

#[derive(Debug, Default)]
struct Mail {
    waiting: VecDeque<Arc<Push>>,
    /// Users whose presence the session watches.
    watched: HashSet<UserId>,
    /// The session's own user, once it watches somebody.
    watcher: Option<UserId>,
    /// How many profiles it watches.
    profiles: usize,
    /// How many of its watches wait to be allowed.
    withheld: usize,
    /// The memory of all these watches.
    memory: Option<Claim>,
}

impl Mail {
    fn watches(&self) -> usize {
        self.watched.len() + self.profiles + self.withheld
    }

    /// Returns the memory that its watches do not use.
    fn fit_memory(&mut self) {
        let bytes = self.watches() * WATCH_BYTES;
        // Any growth was reserved, and an eviction ends the session by itself.
        let _ = self.memory.as_mut().map(|memory| memory.resize(bytes));
    }
}

/// The mailbox or its watch list is at capacity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Full;

impl Mailbox {
    /// Enqueues a best-effort push.
    ///
    /// # Errors
    /// [`Full`] if it was dropped.
    pub(crate) fn put_best_effort(&self, push: &Arc<Push>) -> Result<(), Full> {
        self.put_within(push, |_| MAX_WAITING)
    }

    /// Enqueues a reliable push.
    ///
    /// # Errors
    /// [`Full`] if the session is not reading; it must then be closed.
    pub(crate) fn put(&self, push: &Arc<Push>) -> Result<(), Full> {
        self.put_within(push, |mail| MAX_WAITING + 2 * (mail.watched.len() + mail.profiles))
    }

    fn put_within(
        &self,
        push: &Arc<Push>,
        capacity: impl FnOnce(&Mail) -> usize,
    ) -> Result<(), Full> {
        let mut slot = self.0.lock();
        let mail = slot.get_or_insert_default();
        if mail.waiting.len() >= capacity(mail) {
            return Err(Full);
        }
        mail.waiting.push_back(Arc::clone(push));
        Ok(())
    }

    /// Takes the oldest pushes, and whether there are more.
    pub(crate) fn take(&self) -> (Vec<Arc<Push>>, bool) {
        let mut slot = self.0.lock();
        let Some(mail) = slot.as_mut() else { return (Vec::new(), false) };
        let count = mail.waiting.len().min(DRAIN_BATCH);
        let batch = mail.waiting.drain(..count).collect();
        let more = !mail.waiting.is_empty();
        if !more {
            mail.waiting = VecDeque::new();
            if mail.watches() == 0 && mail.memory.is_none() {
                *slot = None;
            }
        }
        (batch, more)
    }

    /// Claims memory for `count` more watches, until their number is next set.
    pub(super) fn reserve_watches(
        &self,
        claim: impl FnOnce() -> Claim,
        count: usize,
    ) -> Result<(), Exhausted> {
        let mut slot = self.0.lock();
        let mail = slot.get_or_insert_default();
        let bytes = (mail.watches() + count) * WATCH_BYTES;
        mail.memory.get_or_insert_with(claim).resize(bytes)
    }

    /// How many of these users it does not watch.
    pub(crate) fn count_unwatched(&self, users: &[UserId]) -> usize {
        let slot = self.0.lock();
        let is_watched = |user| slot.as_ref().is_some_and(|mail| mail.watched.contains(user));
        users.iter().filter(|user| !is_watched(*user)).count()
    }

    /// Watches these distinct users, up to a total limit. Returns the newly watched ones.
    ///
    /// # Errors
    /// [`Full`] if the limit would be exceeded; nothing is added then.
    pub(crate) fn watch(
        &self,
        watcher: &UserId,
        users: &[UserId],
        max: usize,
    ) -> Result<Vec<UserId>, Full> {
        let mut slot = self.0.lock();
        let mail = slot.get_or_insert_default();
        let new = users.iter().filter(|user| !mail.watched.contains(*user));
        let new: Vec<UserId> = new.cloned().collect();
        if mail.watched.len() + new.len() > max {
            mail.fit_memory();
            return Err(Full);
        }
        mail.watched.extend(new.iter().cloned());
        mail.fit_memory();
        mail.watcher = Some(watcher.clone());
        Ok(new)
    }

    /// Reserves capacity for updates of `count` profiles.
    pub(crate) fn watch_profiles(&self, count: usize) {
        if let Some(mail) = &mut *self.0.lock() {
            mail.profiles = count;
            mail.fit_memory();
        }
    }

    /// Records how many watches wait to be allowed.
    pub(crate) fn set_withheld(&self, count: usize) {
        if let Some(mail) = &mut *self.0.lock() {
            mail.withheld = count;
        }
    }

    /// The session's user, if it watches anybody.
    pub(crate) fn watcher(&self) -> Option<UserId> {
        self.0.lock().as_ref()?.watcher.clone()
    }

    /// The users that the session watches, in ID order.
    pub(crate) fn watched(&self) -> Vec<UserId> {
        let mut users: Vec<UserId> =
            self.0.lock().iter().flat_map(|mail| &mail.watched).cloned().collect();
        users.sort_unstable();
        users
    }

    /// Stops watching a user. Returns whether it was watched.
    pub(crate) fn unwatch_one(&self, user: &UserId) -> bool {
        self.0.lock().as_mut().is_some_and(|mail| mail.watched.remove(user))
    }

    /// Ends all watches, and returns their users.
    pub(crate) fn unwatch(&self) -> HashSet<UserId> {
        let mut slot = self.0.lock();
        let Some(mail) = slot.as_mut() else { return HashSet::new() };
        let watched = std::mem::take(&mut mail.watched);
        mail.fit_memory();
        watched
    }
}

#[cfg(test)]
mod tests {
    use roost_protocol::{Push, TypingPush, build};

    use super::*;

    fn push() -> Arc<Push> {
        Arc::new(Push::Typing(build!(TypingPush { conversation: "c".into(), user: "bob".into() })))
    }

    fn alice() -> UserId {
        UserId::new("alice").unwrap()
    }

    fn users(count: usize) -> Vec<UserId> {
        (0..count).map(|n| UserId::new(format!("u{n}")).unwrap()).collect()
    }

    #[test]
    fn a_full_mailbox_drops_transient_pushes_first_and_scales_with_watches() {
        let mailbox = Mailbox::default();
        while mailbox.put_best_effort(&push()).is_ok() {}
        assert_eq!(mailbox.put(&push()), Err(Full));
        assert_eq!(mailbox.watch(&alice(), &users(10), 10).unwrap().len(), 10);
        assert_eq!(mailbox.put_best_effort(&push()), Err(Full));
        let more = std::iter::from_fn(|| mailbox.put(&push()).ok()).count();
        assert_eq!(more, 20);
        let (first, left) = mailbox.take();
        assert_eq!((first.len(), left), (DRAIN_BATCH, true));
        let (rest, left) = mailbox.take();
        assert_eq!((rest.len(), left), (MAX_WAITING + 20 - DRAIN_BATCH, false));
    }

    #[test]
    fn an_empty_mailbox_is_deallocated() {
        let mailbox = Mailbox::default();
        mailbox.put(&push()).unwrap();
        mailbox.watch(&alice(), &users(3), 5).unwrap();
        mailbox.take();
        assert_eq!(mailbox.watch(&alice(), &users(5), 5).unwrap(), users(5)[3..]);
        assert_eq!(mailbox.watch(&alice(), &users(6), 5), Err(Full));
        assert_eq!(mailbox.unwatch().len(), 5);
        mailbox.take();
        assert!(mailbox.0.lock().is_none());
    }
}
