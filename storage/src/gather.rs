//! Small ordered maps and sets out of iterators.
//!
//! `collect` sorts first, and each place that calls it gets a sorting algorithm of its own compiled. That pays for what is
//! large or is kept for long, since it fills the tree's nodes; for all else there is [`Gather::gather`].

/// An iterator whose items can be inserted one by one.
pub trait Gather: Iterator + Sized {
    /// Gives what `collect` gives: of pairs with equal keys the last one's value stays.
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
