//! Pools of connection slots, with a limit per client address.
//!
//! One address may be a whole office or a proxy, so it may take three quarters of the slots while nobody else needs
//! them. The last quarter is reserved for addresses that hold less than an eighth.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::futures::OwnedNotified;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// Interval at which idle holders are asked to release a slot.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// The key of the per-address limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Origin {
    /// Exempt from the limit.
    Exempt,
    /// An IPv4 address, or the first half of an IPv6 one, which is what a single subscriber gets.
    Address(IpAddr),
}

impl Origin {
    /// A client's origin. With `spare_loopback`, local addresses are exempt.
    pub(crate) fn of(address: IpAddr, spare_loopback: bool) -> Self {
        match address.to_canonical() {
            local if local.is_loopback() && spare_loopback => Self::Exempt,
            IpAddr::V6(address) => {
                let network = u128::from(address) & !u128::from(u64::MAX);
                Self::Address(Ipv6Addr::from(network).into())
            }
            address => Self::Address(address),
        }
    }
}

/// A pool of slots. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct SlotPool(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    free: Arc<Semaphore>,
    all: usize,
    taken: Mutex<HashMap<IpAddr, usize>>,
    /// Wakes one idle holder.
    requested: Arc<Notify>,
}

/// A slot, released on drop.
#[derive(Debug)]
pub(crate) struct Slot {
    pool: SlotPool,
    origin: Origin,
    _permit: OwnedSemaphorePermit,
}

impl SlotPool {
    pub(crate) fn new(count: usize) -> Self {
        // Capped at what one call can acquire.
        let all = count.min(Semaphore::MAX_PERMITS).min(u32::MAX as usize);
        Self(Arc::new(Inner {
            free: Arc::new(Semaphore::new(all)),
            all,
            taken: Mutex::default(),
            requested: Arc::default(),
        }))
    }

    /// Takes a slot, if one is available to this origin now.
    pub(crate) fn try_take(&self, origin: Origin) -> Option<Slot> {
        self.assign(Arc::clone(&self.0.free).try_acquire_owned().ok()?, origin)
    }

    /// Waits for a slot, with a timeout.
    pub(crate) async fn take(&self, origin: Origin, max_wait: Duration) -> Option<Slot> {
        let permit = timeout(max_wait, self.free_slot()).await.ok()?;
        self.assign(permit, origin)
    }

    /// Waits for a free slot, before the client's origin is known.
    pub(crate) async fn free_slot(&self) -> OwnedSemaphorePermit {
        let mut acquire = pin!(Arc::clone(&self.0.free).acquire_owned());
        loop {
            if self.is_full() {
                self.0.requested.notify_one();
            }
            if let Ok(permit) = timeout(RETRY_INTERVAL, acquire.as_mut()).await {
                return permit.expect("the semaphore is never closed");
            }
        }
    }

    /// Assigns a free slot, unless the origin has reached its limit.
    pub(crate) fn assign(&self, permit: OwnedSemaphorePermit, origin: Origin) -> Option<Slot> {
        if let Origin::Address(address) = origin {
            let scarce = self.0.free.available_permits() < self.0.all / 4;
            let mut taken = self.0.taken.lock();
            let own = taken.get(&address).copied().unwrap_or_default();
            if scarce && own >= (self.0.all / 8).max(1) {
                return None;
            }
            taken.insert(address, own + 1);
        }
        Some(Slot { pool: self.clone(), origin, _permit: permit })
    }

    fn is_full(&self) -> bool {
        self.0.free.available_permits() == 0
    }

    /// How many slots are taken.
    pub(crate) fn in_use(&self) -> usize {
        self.0.all.saturating_sub(self.0.free.available_permits())
    }

    /// Whether more than half of the slots are taken.
    pub(crate) fn is_over_half_full(&self) -> bool {
        self.0.free.available_permits() * 2 < self.0.all
    }

    /// Waits until all slots are free, and takes them.
    pub(crate) async fn all_gone(&self) {
        let all = u32::try_from(self.0.all).expect("as many as can be asked for at once");
        let _all = self.0.free.acquire_many(all).await;
    }
}

impl Slot {
    /// Ready when a slot is requested and this holder has been idle the longest. The requester may have found another
    /// since: check [`Slot::is_exhausted`].
    pub(crate) fn requested(&self) -> OwnedNotified {
        Arc::clone(&self.pool.0.requested).notified_owned()
    }

    /// Whether no other slot is free.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.pool.is_full()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let Origin::Address(address) = self.origin else { return };
        let mut taken = self.pool.0.taken.lock();
        match taken.get_mut(&address) {
            Some(own) if *own > 1 => *own -= 1,
            _ => drop(taken.remove(&address)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(address: &str) -> Origin {
        Origin::of(address.parse().unwrap(), true)
    }

    #[test]
    fn one_address_leaves_slots_for_others() {
        let slots = SlotPool::new(16);
        let take = |origin| slots.try_take(from(origin));
        let mut greedy: Vec<_> = std::iter::from_fn(|| take("192.0.2.1")).collect();
        assert_eq!(greedy.len(), 12);
        let others: Vec<_> = std::iter::from_fn(|| take("192.0.2.2")).collect();
        assert_eq!(others.len(), 2);
        assert!(take("192.0.2.3").is_some());
        greedy.clear();
        assert!(take("192.0.2.1").is_some());
        drop(others);
        assert!(slots.0.taken.lock().is_empty(), "nothing is kept of who has gone");
    }

    #[test]
    fn loopback_clients_may_take_all_slots() {
        let slots = SlotPool::new(16);
        let all: Vec<_> = std::iter::from_fn(|| slots.try_take(from("127.0.0.1"))).collect();
        assert_eq!(all.len(), 16);
    }

    #[test]
    fn a_subscriber_is_one_origin_whichever_of_its_addresses_it_uses() {
        assert_eq!(from("2001:db8:1:2:3::4"), from("2001:db8:1:2:ffff::"));
        assert_ne!(from("2001:db8:1:2::1"), from("2001:db8:1:3::1"));
        assert_eq!(from("::ffff:192.0.2.1"), from("192.0.2.1"));
        assert_eq!(from("::1"), Origin::Exempt);
        assert_ne!(Origin::of("127.0.0.1".parse().unwrap(), false), Origin::Exempt);
    }

    #[tokio::test]
    async fn a_waiting_client_gets_the_slot_of_an_idle_one() {
        let slots = SlotPool::new(1);
        let idle = slots.try_take(Origin::Exempt).unwrap();
        assert!(slots.take(Origin::Exempt, Duration::from_millis(1)).await.is_none());
        let leaving = async {
            idle.requested().await;
            drop(idle);
        };
        let (taken, ()) = tokio::join!(slots.take(Origin::Exempt, Duration::from_secs(9)), leaving);
        assert!(taken.is_some());
    }
}
