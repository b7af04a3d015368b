//! Public items of earlier releases, which Roost itself does not use.

pub use self::WaitBackoff as Patience;

/// Maximum waits skipped after unproductive ones.
const MAX_SKIPPED: u32 = 256;

/// Decides whether to wait for more work: always while that pays off, and less often after each unproductive wait.
#[derive(Debug, Default)]
pub struct WaitBackoff {
    /// Waits still to be skipped.
    skip: u32,
    /// Grows with each unproductive wait.
    penalty: u32,
}

impl WaitBackoff {
    /// Whether to wait this time. If so, the caller must report the result.
    pub fn waits(&mut self) -> bool {
        match self.skip.checked_sub(1) {
            Some(left) => self.skip = left,
            None => return true,
        }
        false
    }

    /// Records whether a wait paid off.
    pub fn waited(&mut self, paid: bool) {
        self.penalty = if paid { 0 } else { (2 * self.penalty + 1).min(2 * MAX_SKIPPED) };
        self.skip = self.penalty / 2;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits_of(chances: u32, backoff: &mut WaitBackoff, paid: bool) -> u32 {
        let mut waits = 0;
        for _ in 0..chances {
            if backoff.waits() {
                waits += 1;
                backoff.waited(paid);
            }
        }
        waits
    }

    #[test]
    fn where_it_pays_it_always_waits() {
        assert_eq!(waits_of(100, &mut WaitBackoff::default(), true), 100);
    }

    #[test]
    fn in_vain_it_waits_ever_more_rarely_and_never_gives_up() {
        let mut backoff = WaitBackoff::default();
        assert!((5..=15).contains(&waits_of(1_000, &mut backoff, false)));
        assert!((3..=5).contains(&waits_of(1_000, &mut backoff, false)));
    }

    #[test]
    fn one_wait_that_pays_makes_up_for_all_in_vain() {
        let mut backoff = WaitBackoff::default();
        waits_of(1_000, &mut backoff, false);
        while !backoff.waits() {}
        backoff.waited(true);
        assert!(backoff.waits());
    }
}
