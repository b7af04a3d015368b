//! Indexes the calls that change group membership.

/// A change of a group's members that may have had an effect.
#[derive(Debug)]
pub(super) struct Change<'h> {
    pub(super) user: &'h str,
    pub(super) joins: bool,
    pub(super) begin: usize,
    /// The event index of its response; `None` if the outcome is unknown.
    pub(super) end: Option<usize>,
}

/// A group's initial members, and its changes in invocation order.
#[derive(Debug, Default)]
pub(crate) struct Group<'h> {
    pub(super) initial: &'h [String],
    pub(super) changes: Vec<Change<'h>>,
}

impl Group<'_> {
    /// Whether it was created with this member.
    pub(crate) fn began_with(&self, user: &str) -> bool {
        self.initial.iter().any(|name| name == user)
    }

    /// The first and last events of the calls that add, or remove, a user. An unknown outcome ends at `usize::MAX`.
    pub(crate) fn changes_of(
        &self,
        user: &str,
        joins: bool,
    ) -> impl Iterator<Item = (usize, usize)> {
        let own = self.changes.iter().filter(move |it| it.user == user && it.joins == joins);
        own.map(|change| (change.begin, change.end.unwrap_or(usize::MAX)))
    }

    /// The earliest possible start of a membership that overlaps this interval; `None` if there was none.
    pub(crate) fn earliest_join(&self, user: &str, (from, until): (usize, usize)) -> Option<usize> {
        let removals = self.changes_of(user, false).filter(|(_, end)| *end < from);
        let removed = removals.map(|(begin, _)| begin).max().unwrap_or(0);
        let joins = self.changes_of(user, true).chain(self.began_with(user).then_some((0, 0)));
        joins.filter(|(begin, end)| *begin < until && *end >= removed).map(|(begin, _)| begin).min()
    }
}
