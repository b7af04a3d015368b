//! Each node's index of names: a cache of the stored profiles, in pages of consecutive user IDs.
//!
//! A search reads the pages that are missing or have changed, so the first one after a start takes longer. Pages beyond
//! the index's share of memory are read again by every search.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Bound::{Excluded, Unbounded};

use parking_lot::Mutex;
use roost_search::{NameMatch, NamePage, NameQuery, is_visible_name};
use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::store::View;

use crate::profiles::stored::decode_profile;

/// Profiles in a page. A change of one makes the next search read them all.
const PAGE_PROFILES: usize = 256;
/// Beyond this many changes between two searches, all pages are dropped.
const MAX_CHANGES: usize = 4_096;

#[derive(Debug)]
pub(crate) struct Index {
    max_bytes: usize,
    /// Locked during a search.
    pages: Mutex<Pages>,
    /// The users whose profiles have changed since the last search began; `None` for all.
    changed: Mutex<Option<BTreeSet<UserId>>>,
}

#[derive(Debug, Default)]
struct Pages {
    /// By the ID after which each begins. It ends with the next one's.
    all: BTreeMap<Option<UserId>, Option<NamePage>>,
    bytes: usize,
}

impl Index {
    pub(crate) fn within(max_bytes: usize) -> Self {
        Self { max_bytes, pages: Mutex::default(), changed: Mutex::default() }
    }

    /// A user's profile has changed in the store.
    pub(crate) fn changed(&self, user: &UserId) {
        let mut changed = self.changed.lock();
        if let Some(users) = changed.as_mut().filter(|users| users.len() < MAX_CHANGES) {
            users.insert(user.clone());
        } else {
            *changed = None;
        }
    }

    pub(crate) fn all_changed(&self) {
        *self.changed.lock() = None;
    }

    /// Visits the pages of all users who have a name. It blocks.
    pub(super) fn visit(
        &self,
        view: &View<'_>,
        mut visit: impl FnMut(&NamePage) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let pages = &mut *self.pages.lock();
        // Before any read, so that a change during one is seen by the next search.
        let changed = self.changed.lock().replace(BTreeSet::new());
        match changed {
            Some(users) => users.into_iter().for_each(|user| pages.forget(user)),
            None => *pages = Pages::default(),
        }
        let mut after = None;
        loop {
            if let Some(Some(page)) = pages.all.get(&after) {
                visit(page)?;
            } else {
                let page = pages.read(view, after.as_ref())?;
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
    fn last_of(&self, after: Option<UserId>) -> Option<UserId> {
        self.all.range((Excluded(after), Unbounded)).next().and_then(|(last, _)| last.clone())
    }

    /// Drops the page that has this user.
    fn forget(&mut self, user: UserId) {
        let page = self.all.range_mut(..Some(user)).next_back().and_then(|(_, page)| page.take());
        self.bytes -= page.map_or(0, |page| page.bytes());
    }

    /// Reads a page. If it has grown, its second half becomes another.
    fn read(&mut self, view: &View<'_>, after: Option<&UserId>) -> Result<NamePage, Fault> {
        let mut profiles = view.profiles_after(after, 2 * PAGE_PROFILES)?;
        if let Some(last) = self.last_of(after.cloned()) {
            profiles.retain(|(user, _)| *user <= last);
        }
        if profiles.len() == 2 * PAGE_PROFILES {
            profiles.truncate(PAGE_PROFILES);
            self.all.insert(profiles.last().map(|(user, _)| user.clone()), None);
        }
        let named = profiles.iter().filter_map(|(user, record)| {
            Some((user, decode_profile(record)?.name.filter(|name| is_visible_name(name))?))
        });
        let named: Vec<_> = named.collect();
        Ok(NamePage::of(named.iter().map(|(user, name)| (user.as_str(), name.as_str()))))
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
