//! Bounds how many tests of a program run nodes at once, whatever the number of test threads.

use std::cell::RefCell;
use std::thread::available_parallelism;

use parking_lot::{Condvar, Mutex};

/// Nodes mostly wait, so several tests share a core.
const SLOTS_PER_CORE: usize = 3;
/// With more cores, the disk is the limit.
const MAX_CORES: usize = 4;

static TAKEN: Mutex<usize> = Mutex::new(0);
static RELEASED: Condvar = Condvar::new();

thread_local! {
    static HELD: RefCell<Slots> = const { RefCell::new(Slots(0)) };
}

/// How much of the machine a test needs.
#[derive(Debug, Clone, Copy)]
pub enum Load {
    /// One node, or a cluster in the test's own process.
    Light,
    /// A cluster of processes.
    Heavy,
    /// The test starts so many nodes that it must run alone.
    Exclusive,
}

/// Blocks until the machine has capacity for this test, which keeps it until its thread ends.
///
/// Call it on the test's own thread. A test that starts a second cluster does not wait again, which could deadlock.
pub fn take_turn(load: Load) {
    let capacity = SLOTS_PER_CORE * available_parallelism().map_or(1, usize::from).min(MAX_CORES);
    let needed = match load {
        Load::Light => 1,
        Load::Heavy => 2,
        Load::Exclusive => capacity,
    };
    HELD.with_borrow_mut(|held| {
        if held.0 < needed {
            // Nobody holds slots while waiting for more.
            *held = Slots(0);
            let mut taken = TAKEN.lock();
            RELEASED.wait_while(&mut taken, |taken| *taken + needed > capacity);
            *taken += needed;
            held.0 = needed;
        }
    });
}

struct Slots(usize);

impl Drop for Slots {
    fn drop(&mut self) {
        *TAKEN.lock() -= self.0;
        RELEASED.notify_all();
    }
}
