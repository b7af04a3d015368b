//! A random number generator that is stable across builds, and the test run's seed.

/// SplitMix64. A library's generator may change with its version, and a recorded seed would lose its meaning.
#[derive(Debug, Clone)]
pub struct Rng(u64);

impl Rng {
    /// Starts from a seed.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Any number.
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`; 0 if `end` is 0.
    pub fn below(&mut self, end: u64) -> u64 {
        self.number() % end.max(1)
    }

    /// A random index below `end`.
    pub fn index(&mut self, end: usize) -> usize {
        self.below(end as u64) as usize
    }

    /// `true` in `percent` of 100 cases.
    pub fn chance(&mut self, percent: u32) -> bool {
        self.below(100) < u64::from(percent)
    }

    /// A uniformly random element.
    ///
    /// # Panics
    /// If there is none.
    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.index(all.len())].clone()
    }

    /// One of these, if there is any.
    pub fn any<T>(&mut self, mut all: impl ExactSizeIterator<Item = T>) -> Option<T> {
        let index = self.index(all.len());
        all.nth(index)
    }

    /// A weighted random element.
    ///
    /// # Panics
    /// If the weights add up to 0.
    pub fn weighted<T: Clone>(&mut self, all: &[(u32, T)]) -> T {
        let drawn = self.below(all.iter().map(|(weight, _)| u64::from(*weight)).sum());
        let mut sum = 0;
        let found = all.iter().find(|(weight, _)| {
            sum += u64::from(*weight);
            drawn < sum
        });
        found.expect("something has a weight").1.clone()
    }
}

/// The seed in `ROOST_TEST_SEED`, or else `default`.
///
/// # Panics
/// If the variable is set to anything but a number.
pub fn seed_from_env(default: u64) -> u64 {
    let set = std::env::var("ROOST_TEST_SEED");
    set.map_or(default, |text| text.parse().expect("ROOST_TEST_SEED is an unsigned 64-bit number"))
}
