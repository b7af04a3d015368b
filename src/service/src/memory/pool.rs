//! One share of the memory budget, divided among its holders.
//!
//! - A user may hold half of it, and so may all strangers together.
//! - When it is used up, a user's claim evicts those of strangers, and then those of whoever holds most, if that is more
//!   than twice what the user would hold. Otherwise it is refused, so equals do not evict each other in turn.
//! - A stranger's claim evicts only the oldest of other strangers, so that whoever is about to authenticate gets in.
//!   For the same reason, a pool can keep a small reserve that users never take.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use roost_storage::model::UserId;

/// Whom memory counts against.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// All connections that have not authenticated.
    Strangers,
    /// A user or a backend, with all its connections.
    Named(UserId),
}

/// The owner of a claim that may be evicted.
pub trait Evict: Send + Sync {
    /// Its memory belongs to another now, so it must free that at once.
    fn evict(&self);
}

/// A claim was refused or evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exhausted;

/// A share of memory.
#[derive(Debug)]
pub struct Pool {
    limit: usize,
    /// The part of the limit that is only for strangers.
    reserve: usize,
    /// The sum of all accounts. It changes only under their lock.
    used: AtomicUsize,
    accounts: Mutex<BTreeMap<Holder, Account>>,
    next_id: AtomicU64,
}

#[derive(Debug, Default)]
struct Account {
    bytes: usize,
    /// The claims that are not empty, oldest first.
    claims: BTreeMap<u64, Entry>,
}

#[derive(Debug)]
struct Entry {
    bytes: usize,
    owner: Option<Weak<dyn Evict>>,
}

/// Memory of a pool, until it is dropped.
#[derive(Debug)]
pub struct Claim {
    pool: Arc<Pool>,
    holder: Holder,
    id: u64,
    bytes: usize,
    owner: Option<Weak<dyn Evict>>,
}

impl Pool {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Self::with_reserve(limit, 0)
    }

    pub(crate) fn with_reserve(limit: usize, reserve: usize) -> Arc<Self> {
        let (used, accounts, next_id) = Default::default();
        Arc::new(Self { limit, reserve, used, accounts, next_id })
    }

    /// An empty claim. Without an owner, it is never evicted.
    pub fn claim(self: &Arc<Self>, holder: Holder, owner: Option<Weak<dyn Evict>>) -> Claim {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        Claim { pool: Arc::clone(self), holder, id, bytes: 0, owner }
    }

    /// The bytes of all claims.
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Whether those who can wait should take no more than they must.
    pub fn is_scarce(&self) -> bool {
        self.used() > self.limit / 4
    }

    /// Evicts claims until this one can grow, and collects their owners.
    fn make_space(
        &self,
        accounts: &mut BTreeMap<Holder, Account>,
        claim: &Claim,
        growth: usize,
        evicted: &mut Vec<Weak<dyn Evict>>,
    ) -> Result<(), Exhausted> {
        loop {
            let wanted = accounts.get(&claim.holder).map_or(0, |own| own.bytes) + growth;
            let is_within_half = wanted <= self.limit / 2;
            let strangers = accounts.get(&Holder::Strangers).map_or(0, |account| account.bytes);
            let reserved = match claim.holder {
                Holder::Strangers => 0,
                Holder::Named(_) => self.reserve.saturating_sub(strangers),
            };
            if is_within_half && self.used() + reserved + growth <= self.limit {
                return Ok(());
            }
            let oldest_stranger = || {
                let mut others = accounts.get(&Holder::Strangers)?.evictable();
                Some((Holder::Strangers, others.find(|(id, _)| *id != claim.id)?.0))
            };
            let largest_of_heaviest = || {
                let heavy = accounts.iter().filter(|(_, account)| {
                    account.bytes > 2 * wanted && account.evictable().next().is_some()
                });
                let (holder, account) = heavy.max_by_key(|(_, account)| account.bytes)?;
                Some((holder.clone(), account.evictable().max_by_key(|(_, bytes)| *bytes)?.0))
            };
            let victim = match claim.holder {
                Holder::Strangers => oldest_stranger(),
                Holder::Named(_) if is_within_half => oldest_stranger()
                    .filter(|_| strangers > self.reserve)
                    .or_else(largest_of_heaviest),
                Holder::Named(_) => None,
            };
            let (holder, id) = victim.ok_or(Exhausted)?;
            evicted.extend(self.remove(accounts, &holder, id).and_then(|entry| entry.owner));
        }
    }

    fn remove(
        &self,
        accounts: &mut BTreeMap<Holder, Account>,
        holder: &Holder,
        id: u64,
    ) -> Option<Entry> {
        let account = accounts.get_mut(holder)?;
        let entry = account.claims.remove(&id)?;
        account.bytes -= entry.bytes;
        self.used.fetch_sub(entry.bytes, Ordering::Relaxed);
        if account.claims.is_empty() {
            accounts.remove(holder);
        }
        Some(entry)
    }
}

impl Account {
    /// The IDs and sizes of the claims that may be evicted, oldest first.
    fn evictable(&self) -> impl Iterator<Item = (u64, usize)> {
        let owned = self.claims.iter().filter(|(_, entry)| entry.owner.is_some());
        owned.map(|(id, entry)| (*id, entry.bytes))
    }
}

impl Claim {
    /// Sets its size in bytes.
    ///
    /// # Errors
    /// [`Exhausted`] if it may not grow so far, or was evicted. It keeps its size then.
    #[inline]
    pub fn resize(&mut self, bytes: usize) -> Result<(), Exhausted> {
        if bytes == self.bytes { Ok(()) } else { self.record(bytes) }
    }

    /// Protects it from eviction, for memory that its owner cannot free at will.
    ///
    /// # Errors
    /// [`Exhausted`] if it was evicted before.
    pub fn pin(&mut self) -> Result<(), Exhausted> {
        self.owner = None;
        self.record(self.bytes)
    }

    fn record(&mut self, bytes: usize) -> Result<(), Exhausted> {
        let mut evicted = Vec::new();
        let result = self.record_evicting(bytes, &mut evicted);
        // Without the lock, since an owner may be dropped here with its claims.
        evicted.iter().filter_map(Weak::upgrade).for_each(|owner| owner.evict());
        result.inspect(|()| self.bytes = bytes)
    }

    fn record_evicting(
        &self,
        bytes: usize,
        evicted: &mut Vec<Weak<dyn Evict>>,
    ) -> Result<(), Exhausted> {
        let accounts = &mut *self.pool.accounts.lock();
        if bytes == 0 {
            self.pool.remove(accounts, &self.holder, self.id);
            return Ok(());
        }
        let is_recorded = |account: &Account| account.claims.contains_key(&self.id);
        if self.bytes > 0 && !accounts.get(&self.holder).is_some_and(is_recorded) {
            return Err(Exhausted);
        }
        if bytes > self.bytes {
            self.pool.make_space(accounts, self, bytes - self.bytes, evicted)?;
        }
        let account = accounts.entry(self.holder.clone()).or_default();
        account.claims.insert(self.id, Entry { bytes, owner: self.owner.clone() });
        account.bytes = account.bytes - self.bytes + bytes;
        self.pool.used.store(self.pool.used() - self.bytes + bytes, Ordering::Relaxed);
        Ok(())
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // Shrinking to nothing always succeeds.
        let _ = self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use super::*;

    impl Evict for AtomicBool {
        fn evict(&self) {
            self.store(true, Ordering::Relaxed);
        }
    }

    struct Held(Claim, Arc<AtomicBool>);

    impl Held {
        fn is_evicted(&self) -> bool {
            self.1.load(Ordering::Relaxed)
        }
    }

    /// A claim of a user, or without a name of a stranger.
    fn hold(pool: &Arc<Pool>, name: &str, bytes: usize) -> Option<Held> {
        let holder = name.parse().map_or(Holder::Strangers, Holder::Named);
        let owner = Arc::new(AtomicBool::new(false));
        let mut claim = pool.claim(holder, Some(Arc::<AtomicBool>::downgrade(&owner)));
        claim.resize(bytes).ok().map(|()| Held(claim, owner))
    }

    #[test]
    fn a_user_holds_at_most_half_and_gets_it_back() {
        let pool = Pool::new(100);
        let mut first = hold(&pool, "eve", 30).unwrap();
        assert!(hold(&pool, "eve", 21).is_none());
        assert_eq!((first.0.resize(51), pool.used()), (Err(Exhausted), 30));
        first.0.resize(10).unwrap();
        let second = hold(&pool, "eve", 40).unwrap();
        drop((first, second));
        assert_eq!((pool.used(), pool.accounts.lock().len()), (0, 0));
    }

    #[test]
    fn strangers_lose_their_memory_first_and_then_whoever_holds_most() {
        let pool = Pool::new(100);
        let held = [("", 10), ("eve", 15), ("eve", 35), ("fay", 40)];
        let mut held = held.map(|(name, bytes)| hold(&pool, name, bytes).unwrap());
        let _ann = hold(&pool, "ann", 10).unwrap();
        assert_eq!(held.each_ref().map(Held::is_evicted), [true, false, false, false]);
        assert!(hold(&pool, "", 1).is_none(), "a stranger evicts no user");
        assert!(hold(&pool, "bob", 25).is_none(), "nobody holds more than twice as much");
        let _bob = hold(&pool, "bob", 10).unwrap();
        assert_eq!(held.each_ref().map(Held::is_evicted), [true, false, true, false]);
        assert_eq!((held[2].0.resize(1), pool.used()), (Err(Exhausted), 75));
    }

    #[test]
    fn a_new_stranger_replaces_the_oldest() {
        let pool = Pool::new(100);
        let held = [20; 3].map(|bytes| hold(&pool, "", bytes).unwrap());
        assert_eq!(held.each_ref().map(Held::is_evicted), [true, false, false]);
    }

    #[test]
    fn users_leave_the_reserve_to_strangers() {
        let pool = Pool::with_reserve(100, 10);
        let _held = ["eve", "fay"].map(|name| hold(&pool, name, 45).unwrap());
        assert!(hold(&pool, "eve", 1).is_none());
        let stranger = hold(&pool, "", 10).unwrap();
        assert!(hold(&pool, "eve", 1).is_none() && !stranger.is_evicted());
    }

    #[test]
    fn a_pinned_claim_is_not_evicted() {
        let pool = Pool::new(100);
        let mut held = ["eve", "fay"].map(|name| hold(&pool, name, 50).unwrap());
        held.iter_mut().for_each(|held| held.0.pin().unwrap());
        assert!(hold(&pool, "ann", 1).is_none());
    }
}
