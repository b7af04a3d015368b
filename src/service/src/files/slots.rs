//! How many uploads and downloads run at once, at a node and for a user.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;

use crate::errors::error;
use crate::limits::{MAX_TRANSFERS, MAX_TRANSFERS_PER_USER};

/// When to try again, for whoever got no slot.
const RETRY_AFTER_MS: u64 = 1_000;

/// The transfers that run, by user. Backends count as no user. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Slots(Arc<Mutex<HashMap<Option<UserId>, usize>>>);

/// One transfer's place, until it is dropped.
#[derive(Debug)]
pub(super) struct Slot {
    slots: Slots,
    user: Option<UserId>,
}

impl Slots {
    /// How many are taken.
    pub(crate) fn taken(&self) -> usize {
        self.0.lock().values().sum()
    }

    pub(super) fn take(&self, user: Option<&UserId>) -> Result<Slot, ErrorBody> {
        let (mut taken, user) = (self.0.lock(), user.cloned());
        let refusal = if user.is_some() && taken.get(&user) >= Some(&MAX_TRANSFERS_PER_USER) {
            let why =
                format!("a user has at most {MAX_TRANSFERS_PER_USER} transfers at a node at once");
            error(ErrorCode::RateLimited, why)
        } else if taken.values().sum::<usize>() >= MAX_TRANSFERS {
            error(ErrorCode::Overloaded, format!("this node has {MAX_TRANSFERS} transfers running"))
        } else {
            *taken.entry(user.clone()).or_default() += 1;
            return Ok(Slot { slots: self.clone(), user });
        };
        Err(refusal.after_ms(RETRY_AFTER_MS))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut taken = self.slots.0.lock();
        match taken.get_mut(&self.user) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(taken.remove(&self.user)),
        }
    }
}
