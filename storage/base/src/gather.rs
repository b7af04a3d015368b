//! Builds small ordered maps and sets from iterators.
//!
//! `collect` sorts first, which compiles a sort for every call site. That pays off for large or long-lived trees, since
//! it fills their nodes. Otherwise use [`Gather::gather`].

/// An iterator whose items can be inserted one by one.
pub trait Gather: Iterator + Sized {
    /// Equivalent to `collect`: for duplicate keys, the last value wins.
    fn gather<C: Default + Extend<Self::Item>>(self) -> C {
        let mut all = C::default();
        all.extend(self);
        all
    }
}

impl<I: Iterator> Gather for I {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_later_pair_replaces_an_earlier_one() {
        let all: BTreeMap<_, _> = [(2, "old"), (1, "only"), (2, "new")].into_iter().gather();
        assert_eq!(Vec::from_iter(all), [(1, "only"), (2, "new")]);
    }
}
