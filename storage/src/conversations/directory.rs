//! Lists of all users and all conversations, by prefix. A page costs the same however many there are.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::str::FromStr;

use compact_str::CompactString;

use super::keys;
use super::keys::Names;
use super::limits::LISTED_PER_PAGE;
use crate::limits::MAX_PAGE;
use crate::model::{ConversationId, UserId};
use crate::store::keys::Table;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::{View, records};
use crate::users::query::DeletionLookup;
use crate::{Fault, store, version};

/// Entries read after a seek. Few, since another seek may follow at once.
const READ_AFTER_SEEK: usize = 8;

/// A list's prefix filter. The matched field is also the sort key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefix<'a> {
    /// Matches by ID prefix.
    Id(&'a str),
    /// Matches by name prefix, ignoring ASCII case. Excludes direct conversations.
    Name(&'a str),
    /// Matches conversations by key prefix.
    Key(&'a str),
}

/// A page of a list. It may be short or empty if the scan skipped many deleted entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing<T> {
    /// The IDs.
    pub ids: Vec<T>,
    /// The cursor of the next page with the same prefix; `None` at the end.
    pub next: Option<Vec<u8>>,
}

impl View<'_> {
    /// A page of the users that are not deleted. `after` is the last page's `next`, or empty.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn list_users(
        &self,
        prefix: Prefix<'_>,
        after: &[u8],
        limit: usize,
    ) -> Result<Listing<UserId>, Fault> {
        let prefix = match prefix {
            Prefix::Id(id) => store::keys::single(Table::User, id),
            Prefix::Name(name) => keys::names_from(Names::Users, name),
            Prefix::Key(_) => return Ok(Listing { ids: Vec::new(), next: None }),
        };
        self.list(&prefix, after, limit, |_, _| None, |user| self.is_listed_user(user))
    }

    fn is_listed_user(&self, user: &UserId) -> Result<bool, Fault> {
        Ok(!user.is_feed() && DeletionLookup::deletion(self, user)?.is_none())
    }

    /// A page of the conversations that are not deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn list_conversations(
        &self,
        prefix: Prefix<'_>,
        after: &[u8],
        limit: usize,
    ) -> Result<Listing<ConversationId>, Fault> {
        let prefix = match prefix {
            Prefix::Id(id) => store::keys::single(Table::Conversation, id),
            Prefix::Name(name) => keys::names_from(Names::Conversations, name),
            Prefix::Key(key) => keys::keyed(key),
        };
        self.list(&prefix, after, limit, |_, _| None, |id| Ok(self.conversation(id)?.is_some()))
    }

    /// A page of users sorted by name, with ASCII in lower case. `skip` returns `None` for a matching name, and
    /// otherwise the name to seek to.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn users_by_name(
        &self,
        skip: &dyn Fn(&str) -> Option<String>,
        after: &[u8],
        limit: usize,
    ) -> Result<Listing<UserId>, Fault> {
        let prefix = keys::names_from(Names::Users, "");
        let skip = |key: &[u8], id: &str| skip(keys::name_in(key, &prefix, id));
        self.list(&prefix, after, limit, skip, |user| self.is_listed_user(user))
    }

    /// Like [`Self::users_by_name`], for groups and channels.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversations_by_name(
        &self,
        skip: &dyn Fn(&str) -> Option<String>,
        after: &[u8],
        limit: usize,
    ) -> Result<Listing<ConversationId>, Fault> {
        let prefix = keys::names_from(Names::Conversations, "");
        let skip = |key: &[u8], id: &str| skip(keys::name_in(key, &prefix, id));
        self.list(&prefix, after, limit, skip, |id| Ok(self.conversation(id)?.is_some()))
    }

    /// The next `limit` conversations after this one in the order of their IDs, deleted ones included.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn stored_conversations(
        &self,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        self.ids_after(Table::Conversation, after.map(store::keys::conversation), limit)
    }

    /// The next IDs after a key, in the table of users or of conversations.
    pub(crate) fn ids_after<T: FromStr>(
        &self,
        table: Table,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<Vec<T>, Fault> {
        let entries =
            self.entries(&store::keys::single(table, ""), &after.unwrap_or_default(), limit)?;
        entries.into_iter().map(|(_, id)| store::keys::id(id.as_bytes())).collect()
    }

    /// For an unwanted key, `skip` returns the suffix at which to resume.
    fn list<T: FromStr>(
        &self,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
        skip: impl Fn(&[u8], &str) -> Option<String>,
        is_listed: impl Fn(&T) -> Result<bool, Fault>,
    ) -> Result<Listing<T>, Fault> {
        let (limit, mut after) = (limit.clamp(1, MAX_PAGE), after.to_vec());
        let (mut ids, mut scanned, mut count) = (Vec::new(), 0, limit + 1);
        loop {
            let entries = self.entries(prefix, &after, count)?;
            let is_last = entries.len() < count;
            for (key, id) in entries {
                if key <= after {
                    continue;
                }
                let seek_key = skip(&key, &id).map(|to| [prefix, to.as_bytes()].concat());
                count = if seek_key.is_some() { READ_AFTER_SEEK } else { limit + 1 };
                let id = store::keys::id(id.as_bytes())?;
                let is_listed = seek_key.is_none() && is_listed(&id)?;
                if is_listed && ids.len() == limit || scanned == LISTED_PER_PAGE {
                    return Ok(Listing { ids, next: Some(after) });
                }
                ids.extend(is_listed.then_some(id));
                (after, scanned) = (key.max(seek_key.unwrap_or_default()), scanned + 1);
            }
            if is_last {
                return Ok(Listing { ids, next: None });
            }
        }
    }

    /// The next keys of an index, or of a table of records, each with the ID that it leads to.
    fn entries(
        &self,
        prefix: &[u8],
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, CompactString)>, Fault> {
        if prefix[0] == Table::Metadata as u8 {
            let pairs = self.metadata_after(prefix.to_vec(), after, limit)?.into_iter();
            return pairs.map(|(key, id)| Ok((key, records::record("an ID", &id)?))).collect();
        }
        let start = store::keys::after(after.to_vec()).max(prefix.to_vec());
        let end = store::keys::after_prefix(prefix.to_vec());
        if start >= end {
            return Ok(Vec::new());
        }
        // No record of these tables is ever removed, and each is in the cold tier once its generation has left.
        let mut found: BTreeSet<Vec<u8>> = self.in_hot(|hot| {
            let range = (Bound::Included(&*start), Bound::Excluded(&*end));
            let tiers = hot.generations().map(|tier| tier.created.range::<[u8], _>(range));
            tiers.flat_map(|created| created.take(limit)).cloned().collect()
        });
        found.extend(self.cold().keys(&start, &end, limit)?);
        self.count_read(found.len().clamp(1, limit));
        let entry = |key: Vec<u8>| store::keys::id(&key[1..]).map(|id| (key, id));
        found.into_iter().take(limit).map(entry).collect()
    }

    /// Whether the lists by name are complete. After an upgrade they are once the older names are indexed.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_all_names(&self) -> Result<bool, Fault> {
        // The record is there before the version shows as active.
        Ok(self.in_hot(|hot| hot.state.since(version::DIRECTORY)) && !self.has_unindexed_names()?)
    }

    /// The conversation that has this key.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn keyed(&self, key: &str) -> Result<Option<ConversationId>, Fault> {
        self.decoded("a keyed conversation", &keys::keyed(key))
    }

    /// A conversation's key.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn key_of(&self, id: &ConversationId) -> Result<Option<CompactString>, Fault> {
        self.decoded("a conversation's key", &keys::key_of(id))
    }
}
