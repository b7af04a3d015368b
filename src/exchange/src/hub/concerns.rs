//! Reads the feed once for all sites, and remembers which events may concern each.
//!
//! It is a node's own cache, and grants nothing: an answer still checks each event. A site that it does not cover reads the whole feed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parking_lot::Mutex;
use roost_storage::Fault;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::planted::{self, Bug};
use roost_storage::sites::{Event, MAX_LISTED, Roster};
use roost_storage::store::View;

/// The most events that are remembered for one site.
const MAX_EVENTS: usize = 4_096;
/// After so many events without a scan, no site has been waiting, and it starts again.
const MAX_SCAN: u64 = 50_000;

/// The events of concern to the sites that call this node.
#[derive(Debug, Default)]
pub struct Concerns(Mutex<Index>);

#[derive(Debug, Default)]
struct Index {
    /// The newest event that was read.
    scanned_to: u64,
    sites: BTreeMap<SiteId, Followed>,
    people: BTreeMap<UserId, Vec<SiteId>>,
    /// The sites that have got an event since they were last reported.
    news: BTreeSet<SiteId>,
}

#[derive(Debug)]
struct Followed {
    people: Vec<UserId>,
    /// `events` is complete after this one.
    since: u64,
    events: VecDeque<u64>,
}

impl Concerns {
    /// Reads the new events, and returns the sites that have news.
    pub fn scan(&self, view: &View<'_>) -> Result<BTreeSet<SiteId>, Fault> {
        let mut index = self.0.lock();
        index.scan(view)?;
        Ok(std::mem::take(&mut index.news))
    }

    /// The events after `cursor` that may concern a site, up to the feed's present end at least. `None` if they are not known.
    pub(super) fn after(
        &self,
        view: &View<'_>,
        (name, roster): (&SiteId, &Roster),
        cursor: u64,
    ) -> Result<Option<Vec<u64>>, Fault> {
        let mut index = self.0.lock();
        index.scan(view)?;
        let site = index.follow(name, roster);
        if cursor < site.since {
            return Ok(None);
        }
        site.events.drain(..site.events.partition_point(|number| *number <= cursor));
        site.since = cursor;
        Ok(Some(site.events.iter().copied().collect()))
    }
}

impl Index {
    /// A site's entry, which starts again when its people change.
    fn follow(&mut self, name: &SiteId, roster: &Roster) -> &mut Followed {
        let people = || roster.people.iter().map(|person| &person.user);
        if self.sites.get(name).is_none_or(|site| !site.people.iter().eq(people())) {
            let (people, since) = (Vec::from_iter(people().cloned()), self.scanned_to);
            for user in self.sites.get(name).iter().flat_map(|old| &old.people) {
                self.people.entry(user.clone()).or_default().retain(|site| site != name);
            }
            for user in &people {
                self.people.entry(user.clone()).or_default().push(name.clone());
            }
            self.sites.insert(name.clone(), Followed { people, since, events: VecDeque::new() });
        }
        self.sites.get_mut(name).expect("it was just inserted")
    }

    fn scan(&mut self, view: &View<'_>) -> Result<(), Fault> {
        let bounds = view.queue_bounds(&UserId::feed())?;
        let oldest = (bounds.head - 1).max(bounds.tail.saturating_sub(MAX_SCAN));
        if self.sites.is_empty() || !(oldest..=bounds.tail).contains(&self.scanned_to) {
            let mut news = std::mem::take(&mut self.news);
            news.extend(std::mem::take(&mut self.sites).into_keys());
            *self = Self { scanned_to: bounds.tail, news, ..Self::default() };
        }
        if self.scanned_to == bounds.tail {
            return Ok(());
        }
        let mut conversations = BTreeMap::new();
        for (number, event) in view.feed_events(self.scanned_to + 1, bounds.tail)? {
            for name in self.concerned(view, event, &mut conversations)? {
                let Some(site) = self.sites.get_mut(&name) else { continue };
                if site.events.len() == MAX_EVENTS {
                    site.since = site.since.max(site.events.pop_front().unwrap_or(number));
                }
                site.events.push_back(number);
                self.news.insert(name);
            }
        }
        self.scanned_to = bounds.tail;
        Ok(())
    }

    fn concerned(
        &self,
        view: &View<'_>,
        event: Event,
        conversations: &mut BTreeMap<ConversationId, BTreeSet<SiteId>>,
    ) -> Result<BTreeSet<SiteId>, Fault> {
        let (id, user) = match event {
            Event::User(_) => return Ok(self.all()),
            Event::Relation(one, other) => return Ok(self.sites_of([&one, &other])),
            Event::Read(_, user, _) => return Ok(self.sites_of([&user])),
            Event::Member(id, user, _) => (id, Some(user)),
            Event::Sent(id, _)
            | Event::Revised(id, _)
            | Event::Reacted(id, ..)
            | Event::Described(id) => (id, None),
        };
        let mut sites = match conversations.get(&id) {
            Some(known) => known.clone(),
            None => {
                // Each site finds its few people in a large conversation faster.
                let is_large = view.member_count(&id)? > MAX_LISTED;
                let found = match is_large || planted::is(Bug::UnfilteredEvent) {
                    true => self.all(),
                    false => self.sites_of(view.members(&id)?.keys()),
                };
                conversations.entry(id).or_insert(found).clone()
            }
        };
        sites.extend(self.sites_of(&user));
        Ok(sites)
    }

    fn all(&self) -> BTreeSet<SiteId> {
        self.sites.keys().cloned().collect()
    }

    fn sites_of<'a>(&self, users: impl IntoIterator<Item = &'a UserId>) -> BTreeSet<SiteId> {
        users.into_iter().filter_map(|user| self.people.get(user)).flatten().cloned().collect()
    }
}
