//! Each node's index of names: a cache of the stored profiles or listed conversations, in pages of consecutive IDs.
//!
//! A search reads the pages that are missing or have changed, so the first one after a start takes longer. Pages beyond
//! the index's share of memory are read again by every search.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Bound::{Excluded, Unbounded};

use parking_lot::Mutex;
use roost_protocol::CompactString;
use roost_search::{NameMatch, NamePage, NameQuery};
use roost_storage::Fault;
use roost_storage::store::View;

/// Names in a page. A change of one makes the next search read them all.
const PAGE_NAMES: usize = 256;
/// Beyond this many changes between two searches, all pages are dropped.
const MAX_CHANGES: usize = 4_096;

/// IDs in ascending order, each with its name if it has one.
pub(crate) type Named = Vec<(CompactString, Option<CompactString>)>;

/// What an index holds.
#[derive(Debug)]
pub(crate) struct Source {
    /// Reads so many after an ID.
    pub(crate) read: fn(&View<'_>, Option<&str>, usize) -> Result<Named, Fault>,
    pub(crate) has_id_words: bool,
}

#[derive(Debug)]
pub(crate) struct Index {
    source: Source,
    max_bytes: usize,
    /// Locked during a search.
    pages: Mutex<Pages>,
    /// The IDs whose names have changed since the last search began; `None` for all.
    changed: Mutex<Option<BTreeSet<CompactString>>>,
}

#[derive(Debug, Default)]
struct Pages {
    /// By the ID after which each begins. It ends with the next one's.
    all: BTreeMap<Option<CompactString>, Option<NamePage>>,
    bytes: usize,
}

impl Index {
    pub(crate) fn new(source: Source, max_bytes: usize) -> Self {
        Self { source, max_bytes, pages: Mutex::default(), changed: Mutex::default() }
    }

    /// A name may have changed in the store.
    pub(crate) fn changed(&self, id: &str) {
        let mut changed = self.changed.lock();
        if let Some(ids) = changed.as_mut().filter(|ids| ids.len() < MAX_CHANGES) {
            ids.insert(id.into());
        } else {
            *changed = None;
        }
    }

    pub(crate) fn all_changed(&self) {
        *self.changed.lock() = None;
    }

    /// Visits all pages. It blocks.
    pub(super) fn visit(
        &self,
        view: &View<'_>,
        mut visit: impl FnMut(&NamePage) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let pages = &mut *self.pages.lock();
        // Before any read, so that a change during one is seen by the next search.
        let changed = self.changed.lock().replace(BTreeSet::new());
        match changed {
            Some(ids) => ids.into_iter().for_each(|id| pages.forget(id)),
            None => *pages = Pages::default(),
        }
        let mut after = None;
        loop {
            if let Some(Some(page)) = pages.all.get(&after) {
                visit(page)?;
            } else {
                let page = pages.read((&self.source, view), after.as_ref())?;
                visit(&page)?;
                if pages.bytes + page.bytes() <= self.max_bytes {
                    pages.bytes += page.bytes();
                    pages.all.insert(after.clone(), Some(page));
                }
            }
            let Some(last) = pages.last_of(after) else { return Ok(()) };
            after = Some(last);
        }
    }
}

impl Pages {
    /// The last ID of the page that begins after this one; `None` for the last page.
    fn last_of(&self, after: Option<CompactString>) -> Option<CompactString> {
        self.all.range((Excluded(after), Unbounded)).next().and_then(|(last, _)| last.clone())
    }

    /// Drops the page that has this ID.
    fn forget(&mut self, id: CompactString) {
        let page = self.all.range_mut(..Some(id)).next_back().and_then(|(_, page)| page.take());
        self.bytes -= page.map_or(0, |page| page.bytes());
    }

    /// Reads a page. If it has grown, its second half becomes another.
    fn read(
        &mut self,
        (source, view): (&Source, &View<'_>),
        after: Option<&CompactString>,
    ) -> Result<NamePage, Fault> {
        let mut all = (source.read)(view, after.map(CompactString::as_str), 2 * PAGE_NAMES)?;
        if let Some(last) = self.last_of(after.cloned()) {
            all.retain(|(id, _)| *id <= last);
        }
        if all.len() == 2 * PAGE_NAMES {
            all.truncate(PAGE_NAMES);
            self.all.insert(all.last().map(|(id, _)| id.clone()), None);
        }
        let named = all.iter().filter_map(|(id, name)| Some((id.as_str(), name.as_deref()?)));
        Ok(if source.has_id_words { NamePage::of(named) } else { NamePage::of_names(named) })
    }
}

/// Keeps the best matches after a position, without holding the others.
pub(super) struct Best<'a> {
    pub(super) query: &'a NameQuery,
    pub(super) after: Option<&'a NameMatch<String>>,
    pub(super) count: usize,
    pub(super) found: BinaryHeap<NameMatch<String>>,
}

fn borrowed(found: &NameMatch<String>) -> NameMatch<&str> {
    NameMatch { rank: found.rank, text: &found.text, id: &found.id }
}

impl Best<'_> {
    /// Adds a page's matches. `admits` is asked only about those that would be kept.
    pub(super) fn add(
        &mut self,
        page: &NamePage,
        admits: impl Fn(&str) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        let mut outcome = Ok(());
        page.find(self.query, |found| {
            let worst = self.found.peek().filter(|_| self.found.len() == self.count);
            if worst.is_some_and(|worst| borrowed(worst) < found) {
                return false;
            }
            if self.after.is_some_and(|after| found <= borrowed(after)) {
                return true;
            }
            match admits(found.id) {
                Ok(true) => {
                    let NameMatch { rank, text, id } = found;
                    self.found.push(NameMatch { rank, text: text.to_owned(), id: id.to_owned() });
                    if self.found.len() > self.count {
                        self.found.pop();
                    }
                }
                Ok(false) => {}
                Err(why) => outcome = Err(why),
            }
            true
        });
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_are_kept_although_a_page_is_left_early() {
        let mut people: Vec<_> =
            (0..50).map(|n| (format!("u{n}"), format!("Al {}", 99 - n))).collect();
        people
            .extend([("AL", "Zoe"), ("x", "Abe Alder")].map(|(id, name)| (id.into(), name.into())));
        let page = NamePage::of(people.iter().map(|(id, name)| (id.as_str(), name.as_str())));
        let query = NameQuery::new("al");
        let mut best = Best { query: &query, after: None, count: 3, found: BinaryHeap::new() };
        best.add(&page, |_| Ok(true)).unwrap();
        let found: Vec<_> = best.found.into_sorted_vec().into_iter().map(|it| it.id).collect();
        assert_eq!(found, ["AL", "u49", "u48"]);
    }
}
