//! At the end of a run, everything is read at every node and compared with the [reference store](crate::reference).

use std::collections::BTreeSet;
use std::fmt::Debug;

use roost_storage::Fault;
use roost_storage::conversations::Prefix;
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{MetadataKey, Store, View};

use crate::world::World;

/// Expiry is evaluated at this time, so that all content that is still stored is read.
const EARLIEST_MS: u64 = 0;

/// The reference store and the nodes, all at the same index.
struct Stores<'a> {
    reference: &'a Store,
    nodes: Vec<(u64, &'a Store)>,
}

/// Compares all nodes that can run. They have applied the same entries.
pub(crate) fn check(world: &World) -> Result<(), String> {
    let running = world.intact_nodes().into_iter().filter_map(|id| Some((id, world.running(id)?)));
    let nodes = running.map(|(id, running)| (id, &*running.store)).collect();
    let stores = Stores { reference: &world.reference.store, nodes };
    for (id, store) in &stores.nodes {
        let (found, expected) = (store.digest(), stores.reference.digest());
        if found != expected {
            return Err(format!("node {id} is at {found:?}, the log gives {expected:?}"));
        }
    }
    stores.compare(&"the feed's state", |view| Ok(view.feed()))?;
    stores.compare(&"reports and streaming messages", |view| {
        Ok((view.reports(0, usize::MAX)?, view.streaming(None, usize::MAX)?))
    })?;
    for prefix in [Prefix::Id(""), Prefix::Name(""), Prefix::Key("")] {
        stores.compare(&("the lists by", prefix), |view| {
            Ok((
                view.list_users(prefix, &[], MAX_PAGE)?,
                view.list_conversations(prefix, &[], MAX_PAGE)?,
            ))
        })?;
    }
    let mut conversations = world.reference.conversations.clone();
    for user in &world.reference.users {
        stores.user(user, &mut conversations)?;
    }
    conversations.iter().try_for_each(|id| stores.conversation(id))
}

impl Stores<'_> {
    /// The reference store's result, provided that every node agrees with it.
    fn compare<T: PartialEq + Debug>(
        &self,
        what: &dyn Debug,
        query: impl Fn(&View<'_>) -> Result<T, Fault>,
    ) -> Result<T, String> {
        let expected = self.reference.view(&query);
        let expected =
            expected.map_err(|fault| format!("the reference store, {what:?}: {fault}"))?;
        for (id, store) in &self.nodes {
            let found =
                store.view(&query).map_err(|fault| format!("node {id}, {what:?}: {fault}"))?;
            if found != expected {
                return Err(format!("node {id}, {what:?}: {}", difference(&found, &expected)));
            }
        }
        Ok(expected)
    }

    /// Compares all of a user's data, and adds the user's conversations to `listed`.
    fn user(&self, user: &UserId, listed: &mut BTreeSet<ConversationId>) -> Result<(), String> {
        self.compare(&("the records of", user), |view| {
            let metadata_records =
                (view.metadata(&MetadataKey::User(user.clone()))?, view.device_metadata(user)?);
            let relations = (view.relations(user, None, MAX_PAGE)?, view.barred_by(user)?);
            Ok((
                view.devices(user)?,
                view.deletion(user)?,
                view.retention_limits(user)?,
                metadata_records,
                relations,
            ))
        })?;
        let mut after = 0;
        loop {
            let page = self.compare(&("the queue of", user, after), |view| {
                view.queue_page(user, after, MAX_PAGE, EARLIEST_MS)
            })?;
            match page.items.last().filter(|_| page.more) {
                Some(last) => after = last.seq,
                None => break,
            }
        }
        let mut after = None;
        loop {
            let (page, more) = self.compare(&("the conversations of", user), |view| {
                view.conversations(user, after.as_ref(), MAX_PAGE, view.now_ms())
            })?;
            after = page.last().map(|summary| summary.id.clone()).filter(|_| more);
            listed.extend(page.into_iter().map(|summary| summary.id));
            if after.is_none() {
                return Ok(());
            }
        }
    }

    fn conversation(&self, id: &ConversationId) -> Result<(), String> {
        self.compare(&("the records of", id), |view| {
            Ok((view.conversation(id)?, view.members(id)?, view.card(id)?, view.banned(id)?))
        })?;
        let mut after = 0;
        loop {
            let page = self.compare(&("the history of", id, after), |view| {
                view.history(id, None, HistoryRange::After(after), MAX_PAGE, EARLIEST_MS)
            })?;
            match page.messages.last().filter(|_| page.more) {
                Some(last) => after = last.seq,
                None => return Ok(()),
            }
        }
    }
}

/// The place where two values first differ: whole pages are too long to print.
fn difference(found: &dyn Debug, expected: &dyn Debug) -> String {
    const AROUND: usize = 150;
    let (found, expected) = (format!("{found:?}"), format!("{expected:?}"));
    let same = found.chars().zip(expected.chars()).take_while(|(a, b)| a == b).count();
    let excerpt = |text: &str| -> String {
        text.chars().skip(same.saturating_sub(AROUND)).take(2 * AROUND).collect()
    };
    format!("it has …{}…, the log gives …{}…", excerpt(&found), excerpt(&expected))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_is_shown_where_it_is() {
        let page = |last: u32| (0..1_000).chain([last]).collect::<Vec<u32>>();
        let text = difference(&page(7_777), &page(8_888));
        assert!(text.contains("999, 7777") && text.contains("999, 8888"), "{text}");
        assert!(text.len() < 500, "{text}");
    }
}
