//! An incremental scrub of the cold tier. The engine verifies checksums as it reads, so silent corruption is found while
//! other nodes still have intact copies.

use super::health::Diagnosis;
use super::query::View;
use super::records::State;
use super::{Store, keys, recount};
use crate::Divergence;
use crate::Fault;
use crate::cold::Cold;

/// Approximate bytes per part.
const STEP_BYTES: usize = 1024 * 1024;

/// A scrub's progress.
#[derive(Debug, Default)]
pub struct Scrub {
    /// The next key; empty at the start.
    next: Vec<u8>,
    ended: bool,
}

impl Scrub {
    /// Resumes a scrub at this [position](Self::position).
    pub fn resume(position: Vec<u8>) -> Self {
        Self { next: position, ended: false }
    }

    /// The scan position.
    pub fn position(&self) -> &[u8] {
        &self.next
    }

    /// Whether the scrub is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }

    fn step(&mut self, cold: &Cold) -> Result<(), Fault> {
        match cold.read_on(&self.next, STEP_BYTES)? {
            Some(last) => self.next = keys::after(last),
            None => self.ended = true,
        }
        Ok(())
    }
}

impl View<'_> {
    /// Reads the next part.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier: [`Fault::Corrupt`] for damaged data.
    pub fn scrub(&self, scrub: &mut Scrub) -> Result<(), Fault> {
        scrub.step(self.cold)
    }
}

impl Store {
    /// Describes the corruption that stopped the store, if any. A failed compaction gives no cause, so everything is
    /// then read. A broken invariant counts only if the stored records differ from what the latest checkpoint wrote.
    pub fn damage(&self) -> Option<String> {
        match self.health.diagnosis()? {
            Diagnosis::Damage | Diagnosis::Diverged(Divergence::State) => {
                return self.fault().map(str::to_owned);
            }
            Diagnosis::Engine => {}
            Diagnosis::Invariant => {
                if let Some(fault) = self.verify_checkpoint().err().filter(Fault::is_damage) {
                    return Some(fault.to_string());
                }
            }
            Diagnosis::Diverged(_) | Diagnosis::FullDisk | Diagnosis::Other => return None,
        }
        let mut scrub = Scrub::default();
        while !scrub.has_ended() {
            if let Err(fault) = scrub.step(&self.cold) {
                return fault.is_damage().then(|| fault.to_string());
            }
        }
        None
    }

    /// Verifies the cold tier against the digest and the counts of its newest checkpoint.
    fn verify_checkpoint(&self) -> Result<(), Fault> {
        let _no_checkpoint = self.maintenance.lock();
        let Some(meta) = self.cold.meta() else { return Ok(()) };
        recount::verify(&self.cold, &State::decode(&meta)?)
    }
}
