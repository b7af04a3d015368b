//! Lists users, conversations and online users for backends.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::Freshness;
use roost_api::directory::{
    AllConversationsQuery, AllUsersQuery, ConversationEntries, ConversationEntry, PresenceQuery,
    Presences, UserEntries, UserEntry, UserPresence,
};
use roost_protocol::limits::{
    MAX_CONVERSATION_KEY_BYTES, MAX_ID_BYTES, MAX_NAME_BYTES, MAX_PROFILES,
};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_search::NamePrefix;
use roost_storage::Fault;
use roost_storage::conversations::{Listing, Prefix};
use roost_storage::limits::MAX_KEY_BYTES;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

use crate::conversations::{conversation_kind_out, terms_out};
use crate::convert::user_id;
use crate::errors::{bad_request, error, field};
use crate::limits::{check_count, check_text};
use crate::names::Search;
use crate::reads::page_limit;
use crate::{Backend, Service, presence};

/// Reads the `next` of an earlier page.
pub fn parse_cursor(after: Option<&str>) -> Result<Vec<u8>, ErrorBody> {
    let position = URL_SAFE_NO_PAD.decode(after.unwrap_or_default()).ok();
    let position = position.filter(|position| position.len() < MAX_KEY_BYTES);
    position.ok_or_else(bad_cursor)
}

pub fn bad_cursor() -> ErrorBody {
    bad_request("`after` must be the `next` value of a previous page")
}

/// Checks that a list has one filter at most, each within its limit.
fn check_filters(filters: &[(&str, Option<&str>, usize)]) -> Result<(), ErrorBody> {
    filters.iter().try_for_each(|(name, text, max)| check_text(name, *text, *max))?;
    let mut given = filters.iter().filter(|(_, text, _)| text.is_some());
    match (given.next(), given.next()) {
        (Some((one, ..)), Some((other, ..))) => {
            Err(bad_request(format!("`{one}` and `{other}` are mutually exclusive")))
        }
        _ => Ok(()),
    }
}

impl Service {
    /// A page of all users.
    pub async fn list_users(
        &self,
        _: &Backend,
        query: AllUsersQuery,
    ) -> Result<UserEntries, ErrorBody> {
        let AllUsersQuery { prefix, name_prefix, search, after, limit, local } = query;
        check_filters(&[
            ("prefix", prefix.as_deref(), MAX_ID_BYTES),
            ("name_prefix", name_prefix.as_deref(), MAX_NAME_BYTES),
            ("search", search.as_deref(), MAX_NAME_BYTES),
        ])?;
        let limit = page_limit(limit)?;
        if let Some(text) = search {
            let search = Search::new(&text, after.as_deref(), limit)?;
            let (applied, hub) = (self.ready_to_list(local, false).await?, Arc::clone(&self.hub));
            let found = self.reads.view(move |view| {
                let (ids, next) =
                    crate::people::among_all(search, (&hub.people, view), text.trim())?;
                user_entries(view, ids, next, applied)
            });
            return found.await;
        }
        let after = parse_cursor(after.as_deref())?;
        let applied = self.ready_to_list(local, name_prefix.is_some()).await?;
        let found = self.reads.view(move |view| {
            let by_id = Prefix::Id(prefix.as_deref().unwrap_or_default());
            let Listing { ids, next } = match name_prefix.as_deref().map(NamePrefix::new) {
                Some(requested) => {
                    view.users_by_name(&|name| requested.skip(name), &after, limit)?
                }
                None => view.list_users(by_id, &after, limit)?,
            };
            user_entries(view, ids, next.map(|next| URL_SAFE_NO_PAD.encode(next)), applied)
        });
        found.await
    }

    /// A page of all conversations.
    pub async fn list_conversations(
        &self,
        _: &Backend,
        query: AllConversationsQuery,
    ) -> Result<ConversationEntries, ErrorBody> {
        let AllConversationsQuery { key, key_prefix, prefix, name_prefix, after, limit, local } =
            query;
        check_filters(&[
            ("key", key.as_deref(), MAX_CONVERSATION_KEY_BYTES),
            ("key_prefix", key_prefix.as_deref(), MAX_CONVERSATION_KEY_BYTES),
            ("prefix", prefix.as_deref(), MAX_ID_BYTES),
            ("name_prefix", name_prefix.as_deref(), MAX_NAME_BYTES),
        ])?;
        let (after, limit) = (parse_cursor(after.as_deref())?, page_limit(limit)?);
        let applied = self.ready_to_list(local, name_prefix.is_some()).await?;
        let found = self.reads.view(move |view| {
            let by_id = Prefix::Id(prefix.as_deref().unwrap_or_default());
            let prefix = key_prefix.as_deref().map_or(by_id, Prefix::Key);
            let Listing { ids, next } = match (key, name_prefix.as_deref().map(NamePrefix::new)) {
                (Some(key), _) => Listing { ids: Vec::from_iter(view.keyed(&key)?), next: None },
                (_, Some(requested)) => {
                    view.conversations_by_name(&|name| requested.skip(name), &after, limit)?
                }
                _ => view.list_conversations(prefix, &after, limit)?,
            };
            let entries = ids.into_iter().filter_map(|id| conversation_entry(view, id).transpose());
            let conversations = entries.collect::<Result<_, _>>()?;
            let next = next.map(|next| URL_SAFE_NO_PAD.encode(next));
            Ok(ConversationEntries { conversations, more: next.is_some(), next, applied })
        });
        found.await
    }

    /// Waits until a list may be read; returns the log index that it reflects.
    async fn ready_to_list(&self, local: bool, is_by_name: bool) -> Result<u64, ErrorBody> {
        self.read_barrier_unless(local).await?;
        if is_by_name && !self.reads.view(|view| view.has_all_names()).await? {
            let message =
                "names are indexed once all nodes are upgraded, and that has not finished yet";
            return Err(error(ErrorCode::NotAvailable, message));
        }
        Ok(self.cluster.applied())
    }

    /// Whether these users are online, and when they were last.
    pub async fn presence(
        &self,
        _: &Backend,
        query: PresenceQuery,
    ) -> Result<Presences, ErrorBody> {
        let users = query.users.split(',');
        check_count("users", users.clone().count(), MAX_PROFILES)?;
        let users = field("users", users.map(user_id).collect())?;
        Ok(Presences { users: self.presences(users, query.local).await? })
    }

    /// Whether a user is online, and when they were last seen.
    pub async fn user_presence(
        &self,
        _: &Backend,
        user: &str,
        freshness: Freshness,
    ) -> Result<UserPresence, ErrorBody> {
        let found = self.presences([user_id(user)?].into(), freshness.local).await?;
        Ok(found.into_values().next().unwrap_or_default())
    }

    async fn presences(
        &self,
        users: BTreeSet<UserId>,
        local: bool,
    ) -> Result<BTreeMap<String, UserPresence>, ErrorBody> {
        self.read_barrier_unless(local).await?;
        let mut online = presence::online_out(presence::online(self, &users).await);
        let now_ms = self.cluster.unix_ms();
        let found = self.reads.view(move |view| {
            let presences = users.iter().map(|user| {
                let devices = online.remove(user.as_str()).unwrap_or_default();
                let online = !devices.is_empty();
                let last_seen_at_ms = if online { Some(now_ms) } else { view.last_seen_ms(user)? };
                Ok((user.to_string(), UserPresence { online, devices, last_seen_at_ms }))
            });
            presences.collect()
        });
        found.await
    }
}

fn user_entries(
    view: &View<'_>,
    ids: Vec<UserId>,
    next: Option<String>,
    applied: u64,
) -> Result<UserEntries, Fault> {
    let users = ids.into_iter().map(|user| user_entry(view, user)).collect::<Result<_, _>>()?;
    Ok(UserEntries { users, more: next.is_some(), next, applied })
}

/// A user as the lists show it.
pub fn user_entry(view: &View<'_>, user: UserId) -> Result<UserEntry, Fault> {
    let access = view.access(&user)?;
    Ok(UserEntry {
        profile: crate::profiles::shown(view, &user)?.unwrap_or_default(),
        suspended: access.suspended_at_ms.is_some(),
        guest_until_ms: access.ends_ms(),
        last_seen_at_ms: view.last_seen_ms(&user)?,
        id: user.into(),
    })
}

/// `None` for one that was deleted a moment ago.
pub(crate) fn conversation_entry(
    view: &View<'_>,
    id: ConversationId,
) -> Result<Option<ConversationEntry>, Fault> {
    let Some(record) = view.conversation(&id)? else { return Ok(None) };
    let details = view.card(&id)?;
    Ok(Some(ConversationEntry {
        kind: conversation_kind_out(record.kind),
        key: view.key_of(&id)?,
        name: record.name,
        picture: details.picture,
        data: details.data,
        terms: terms_out(record.terms, &view.controls(&id)?),
        created_at_ms: record.created_at_ms,
        tail: record.tail,
        member_count: view.member_count(&id)?,
        id: id.into(),
    }))
}
