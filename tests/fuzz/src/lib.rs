//! A mutation fuzzer for Roost's decoders, on the stable toolchain.
//!
//! Each target has a corpus of real inputs. The [`fuzzer`] mutates them and keeps inputs with a new outcome as further
//! seeds: the outcome substitutes for branch coverage. [`Target::seal`] repairs checksums, so that mutations get past
//! them.
//!
//! A finding is a panic, in the decoder or in the target's invariant checks (a rejected snapshot that changed the state,
//! a value that does not round-trip). It is shrunk and saved as a regression test.

pub mod fuzzer;

pub mod mutate;

mod seal;

pub mod targets;

pub use fuzzer::{Budget, Finding, Summary, fuzz, run_once};

/// A fuzz target, which accepts arbitrary bytes.
pub trait Target: Send + Sync {
    /// Its name on the command line.
    fn name(&self) -> &'static str;
    /// Real inputs.
    fn corpus(&self) -> Vec<Vec<u8>>;
    /// Runs an input. Returns an outcome that is equal for inputs that took the same path.
    ///
    /// # Panics
    /// If the decoder panics, or a promise does not hold.
    fn run(&self, input: &[u8]) -> String;
    /// Recomputes an input's checksums.
    fn seal(&self, _input: &mut Vec<u8>) {}
}
