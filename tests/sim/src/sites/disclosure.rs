//! Checks every answer that leaves the hub for a site, also one that is then lost.
//!
//! The hub's state changes while it works on a call. So this keeps what the site's people could read after each entry of
//! the hub's log, and an item must have been theirs to read at some entry between the call and its answer.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use parking_lot::Mutex;
use roost_exchange::{Answer, Call, wire};
use roost_storage::Fault;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::sites::{Item, Trouble};
use roost_storage::store::View;

use crate::reference::Observer;
use crate::trace::Trace;

/// What a site may have.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Rights {
    people: BTreeSet<UserId>,
    /// Those of them who are not suspended.
    readers: BTreeSet<UserId>,
    /// The readers' conversations.
    pub(super) conversations: BTreeSet<ConversationId>,
    /// The hash of its roster.
    roster: u64,
}

impl Rights {
    /// Reads them at the hub.
    pub(super) fn of(view: &View<'_>, site: &SiteId) -> Result<Self, Fault> {
        let mut rights = Self { roster: view.roster(site)?.hash(), ..Self::default() };
        for user in view.site_people(site)? {
            if view.access(&user)?.suspended_at_ms.is_none() {
                rights.conversations.extend(view.conversations_of(&user, None, 1_000)?);
                rights.readers.insert(user.clone());
            }
            rights.people.insert(user);
        }
        Ok(rights)
    }

    /// Under the default policy, everybody reads all profiles.
    fn include(&self, item: &Item) -> bool {
        match item {
            Item::Drop { .. } | Item::Unknown(_) => true,
            Item::Roster(roster) => roster.people.iter().all(|it| self.people.contains(&it.user)),
            Item::Relation { user, .. } | Item::Relations { user, .. } => {
                self.readers.contains(user)
            }
            _ => item.conversation().is_none_or(|id| self.conversations.contains(id)),
        }
    }
}

/// An answer, with the entries of the hub's log that it may be from.
struct Sent {
    entries: RangeInclusive<u64>,
    call: Call,
    answer: Answer,
}

#[derive(Default)]
struct State {
    /// Each change of the rights, with its entry.
    history: Vec<(u64, Rights)>,
    /// The newest batch that the hub's reference store has applied.
    applied: u64,
    unchecked: Vec<Sent>,
}

/// The check for one site. Clones share it.
#[derive(Clone)]
pub(super) struct Disclosure {
    site: SiteId,
    state: Arc<Mutex<State>>,
    trace: Trace,
}

impl Disclosure {
    pub(super) fn new(site: SiteId, trace: Trace) -> Self {
        Self { site, state: Arc::default(), trace }
    }

    pub(super) fn site(&self) -> &SiteId {
        &self.site
    }

    /// For the hub's reference store.
    pub(super) fn observer(&self) -> Observer {
        let Self { site, state, .. } = self.clone();
        Box::new(move |view, index, _| {
            let (rights, mut state) = (Rights::of(view, &site)?, state.lock());
            if state.history.last().is_none_or(|(_, last)| *last != rights) {
                state.history.push((index, rights));
            }
            state.applied = index;
            Ok(())
        })
    }

    /// Takes the bytes of a call and of its answer.
    pub(super) fn record(&self, entries: RangeInclusive<u64>, call: &[u8], answer: &[u8]) {
        let call: Option<Call> = wire::decode(call, wire::MAX_CALL_BYTES);
        let answer: Option<Result<Answer, Trouble>> = wire::decode(answer, wire::MAX_ANSWER_BYTES);
        let Some((call, answer)) = call.zip(answer.and_then(Result::ok)) else {
            return self.trace.violate("promise 8", "the hub has no answer for a call");
        };
        self.trace.line(&format!(
            "the hub answers {:?} with {} requests after {}, from event {:?}: position {}, {} items",
            call.mode,
            call.requests.len(),
            call.after.count,
            call.cursor,
            answer.position.count,
            answer.items.len(),
        ));
        self.state.lock().unchecked.push(Sent { entries, call, answer });
    }

    /// Checks the answers whose entries the reference store has reached.
    pub(super) fn check(&self) {
        let State { history, applied, unchecked } = &mut *self.state.lock();
        for Sent { entries, call, answer } in
            unchecked.extract_if(.., |sent| *sent.entries.end() <= *applied)
        {
            let changes_to = |entry: &u64| history.partition_point(|(index, _)| index <= entry);
            let during = &history[changes_to(entries.start()) - 1..changes_to(entries.end())];
            let is_allowed = |item: &Item| during.iter().any(|(_, rights)| rights.include(item));
            if let Some(item) = answer.items.iter().find(|item| !is_allowed(item)) {
                self.trace.violate("promise 7", format!("none of its people may read {item:?}"));
            }
            let has_roster = during.iter().any(|(_, rights)| rights.roster == call.roster);
            let state = answer.items.iter().find(|item| item.conversation().is_some());
            if let Some(item) = state.filter(|_| !has_roster) {
                self.trace.violate("promise 6", format!("{item:?} comes before the roster"));
            }
        }
    }
}
