//! Linearizability checking for one small register: Wing and Gong's search with Lowe's memoization (“Testing for
//! linearizability”, 2017).
//!
//! A call with an unknown outcome may take effect at any time after its invocation, or never. It is treated as
//! completing last, with any response.

use std::collections::HashSet;
use std::hash::Hash;

/// A register's sequential specification.
pub trait Register {
    /// The register's state.
    type State: Clone + Eq + Hash;
    /// A call, with its answer if that is known.
    type Call;

    /// The initial state.
    fn initial(&self) -> Self::State;
    /// The state after the call; `None` if the recorded response is inconsistent with it.
    fn step(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;
}

/// A call with its invocation and completion times.
#[derive(Debug, Clone, Copy)]
pub struct Timed<C> {
    /// The event index of its invocation.
    pub begin: usize,
    /// The event index of its completion; `None` if its outcome is unknown.
    pub end: Option<usize>,
    /// The call.
    pub call: C,
}

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Found {
    /// A linear order.
    Order,
    /// No linearization exists.
    None {
        /// The length of the longest partial linearization.
        longest: usize,
    },
    /// The search reached its limit.
    Undecided,
}

/// Searches for a linearization, visiting at most `max_configurations`.
pub fn search<R: Register>(
    register: &R,
    calls: &[Timed<R::Call>],
    max_configurations: usize,
) -> Found {
    let mut order: Vec<usize> = (0..calls.len()).collect();
    order.sort_by_key(|&at| calls[at].begin);
    let mut search = Search { register, calls, order, visited: HashSet::new(), longest: 0 };
    let completed_count = calls.iter().filter(|call| call.end.is_some()).count();
    // An explicit stack, so that a long history cannot overflow the thread's.
    let mut stack = vec![(Linearized::default(), register.initial(), 0)];
    while let Some((linearized, state, completed_linearized)) = stack.pop() {
        if completed_linearized == completed_count {
            return Found::Order;
        }
        if search.visited.len() >= max_configurations {
            return Found::Undecided;
        }
        search.longest = search.longest.max(linearized.len());
        search.expand(&linearized, &state, completed_linearized, &mut stack);
    }
    Found::None { longest: search.longest }
}

/// The calls linearized so far, by invocation index: all below `below`, plus those in `above`, which is small because
/// few calls overlap.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Linearized {
    below: usize,
    above: Vec<usize>,
}

impl Linearized {
    fn len(&self) -> usize {
        self.below + self.above.len()
    }

    fn with(&self, index: usize) -> Self {
        let mut linearized = self.clone();
        let at = linearized.above.partition_point(|&other| other < index);
        linearized.above.insert(at, index);
        while linearized.above.first() == Some(&linearized.below) {
            linearized.above.remove(0);
            linearized.below += 1;
        }
        linearized
    }

    fn contains(&self, index: usize) -> bool {
        index < self.below || self.above.binary_search(&index).is_ok()
    }
}

struct Search<'a, R: Register> {
    register: &'a R,
    calls: &'a [Timed<R::Call>],
    order: Vec<usize>,
    visited: HashSet<(Linearized, R::State)>,
    longest: usize,
}

impl<R: Register> Search<'_, R> {
    /// Pushes every configuration that one more call leads to.
    fn expand(
        &mut self,
        linearized: &Linearized,
        state: &R::State,
        completed_linearized: usize,
        stack: &mut Vec<(Linearized, R::State, usize)>,
    ) {
        // A call invoked after another has completed cannot precede it.
        let mut first_end = usize::MAX;
        let mut next = Vec::new();
        for index in linearized.below..self.order.len() {
            let call = &self.calls[self.order[index]];
            if call.begin > first_end {
                break;
            }
            if linearized.contains(index) {
                continue;
            }
            first_end = first_end.min(call.end.unwrap_or(usize::MAX));
            next.push(index);
        }
        // The first to begin is tried first: it is on top of the stack.
        for index in next.into_iter().rev() {
            let call = &self.calls[self.order[index]];
            let Some(state) = self.register.step(state, &call.call) else { continue };
            let linearized = linearized.with(index);
            if self.visited.insert((linearized.clone(), state.clone())) {
                stack.push((
                    linearized,
                    state,
                    completed_linearized + usize::from(call.end.is_some()),
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A register that is written and read.
    struct ReadWriteRegister;

    enum Access {
        Write(u8),
        Read(u8),
    }

    impl Register for ReadWriteRegister {
        type State = u8;
        type Call = Access;
        fn initial(&self) -> u8 {
            0
        }
        fn step(&self, state: &u8, call: &Access) -> Option<u8> {
            match call {
                Access::Write(value) => Some(*value),
                Access::Read(value) => (value == state).then_some(*state),
            }
        }
    }

    fn search_in(calls: Vec<(usize, Option<usize>, Access)>) -> Found {
        let calls: Vec<_> =
            calls.into_iter().map(|(begin, end, call)| Timed { begin, end, call }).collect();
        search(&ReadWriteRegister, &calls, 10_000)
    }

    #[test]
    fn a_read_may_see_an_overlapping_write_or_not() {
        for seen in [0, 1] {
            let calls = vec![(0, Some(3), Access::Write(1)), (1, Some(2), Access::Read(seen))];
            assert_eq!(search_in(calls), Found::Order);
        }
    }

    #[test]
    fn a_read_after_a_write_must_see_it() {
        let calls = vec![(0, Some(1), Access::Write(1)), (2, Some(3), Access::Read(0))];
        assert_eq!(search_in(calls), Found::None { longest: 1 });
    }

    #[test]
    fn an_unknown_write_may_show_late_but_not_go_away_again() {
        let calls = |last| {
            vec![
                (0, None, Access::Write(1)),
                (1, Some(2), Access::Read(0)),
                (3, Some(4), Access::Read(1)),
                (5, Some(6), Access::Read(last)),
            ]
        };
        assert_eq!(search_in(calls(1)), Found::Order);
        assert_eq!(search_in(calls(0)), Found::None { longest: 3 });
    }

    #[test]
    fn a_search_that_grows_too_large_reports_it() {
        let mut calls: Vec<_> = (0..12).map(|n| (n, None, Access::Write(n as u8))).collect();
        calls.push((20, Some(21), Access::Read(99)));
        let calls: Vec<_> =
            calls.into_iter().map(|(begin, end, call)| Timed { begin, end, call }).collect();
        assert_eq!(search(&ReadWriteRegister, &calls, 100), Found::Undecided);
    }
}
