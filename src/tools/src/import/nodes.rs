//! The HTTP client for imports and exports. All calls are safe to retry, and start at the node that
//! responded last.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use reqwest::Method;
use roost_api::directory::{USERS_PATH, UserEntries};
use roost_api::escape;
use roost_api::imports::{
    CONVERSATION_EXPORT_PATH, ExportPage, IMPORT_LOOKUP_PATH, IMPORTS_PATH, ImportFacts,
    ImportLookup, ImportRequest, ImportSource, ImportState, ImportStates, ImportUserFacts,
    MAX_IMPORT_ENTRIES,
};
use roost_api::retention::{DEFAULT_RETENTION_PATH, DefaultRetentionStatus};
use roost_protocol::{Relation, Retention};
use roost_storage::limits::MAX_PAGE;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::time::Instant;

use super::plan::Head;
use super::spool::Reader;
use crate::api::{Api, ApiError};
use crate::survey;
use crate::target::Target;

/// Timeouts for one attempt on one node, and for a call including its retries.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct Nodes {
    pub(super) api: Api,
    node: Cell<usize>,
}

impl Nodes {
    /// A data directory names only its own node, so without `--addr` the other members are added.
    pub(super) async fn connect(target: &Target) -> anyhow::Result<Self> {
        let (mut addresses, access) = (target.addresses()?, target.access()?);
        let mut nodes = Self {
            api: Api::new(&addresses, &access)?.waiting(ATTEMPT_TIMEOUT),
            node: Cell::new(0),
        };
        // Fail early if the nodes are too old or the token is not an administrator's.
        nodes.space_for(0).await?;
        if target.addr.is_empty() {
            for member in survey::ask_all(addresses.clone(), &access).await? {
                if !member.refuses && !addresses.contains(&member.address) {
                    addresses.push(member.address);
                }
            }
            nodes.api = Api::new(&addresses, &access)?.waiting(ATTEMPT_TIMEOUT);
        }
        Ok(nodes)
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Bytes>,
    ) -> Result<T, ApiError> {
        let answer = self
            .api
            .call(self.node.get(), method, path, body, Instant::now() + RETRY_TIMEOUT)
            .await?;
        self.node.set(answer.node);
        self.api.decode(&answer)
    }

    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<T> {
        Ok(self.call(Method::POST, path, Some(serde_json::to_vec(body)?.into())).await?)
    }

    /// Fetches one page of a list, at the maximum page size.
    pub(super) async fn page<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &[(&str, Option<&str>)],
    ) -> Result<T, ApiError> {
        let given =
            query.iter().filter_map(|(name, text)| Some(format!("&{name}={}", escape((*text)?))));
        self.call(
            Method::GET,
            &format!("{path}?limit={MAX_PAGE}{}", String::from_iter(given)),
            None,
        )
        .await
    }

    async fn look_up(&self, lookup: ImportLookup) -> anyhow::Result<ImportFacts> {
        let facts: ImportFacts = self.post(IMPORT_LOOKUP_PATH, &lookup).await.map_err(|why| {
            let is_older = why.downcast_ref().is_some_and(ApiError::is_not_found);
            if is_older { why.context("upgrade all nodes to this version first") } else { why }
        })?;
        let is_complete = facts.users.len() == lookup.users.len()
            && facts.conversations.len() == lookup.conversations.len();
        ensure!(is_complete, "invalid response from the node");
        Ok(facts)
    }

    pub(super) async fn space_for(&self, bytes: u64) -> anyhow::Result<ImportFacts> {
        self.look_up(ImportLookup { bytes, ..Default::default() }).await
    }

    /// The retention of all conversations, if one is set.
    pub(super) async fn default_retention(&self) -> anyhow::Result<Option<Retention>> {
        match self.call::<DefaultRetentionStatus>(Method::GET, DEFAULT_RETENTION_PATH, None).await {
            Err(why) if why.is_not_found() => Ok(None),
            status => Ok(status?.default.map(|it| it.retention)),
        }
    }

    /// A number that every deletion of a user changes.
    pub(super) async fn id_counter(&self) -> anyhow::Result<Option<u64>> {
        Ok(self.look_up(ImportLookup::default()).await?.id_counter)
    }

    /// Visits all users, a page at a time.
    pub(super) async fn each_user_page(
        &self,
        mut visit: impl AsyncFnMut(Vec<String>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut after: Option<String> = None;
        loop {
            let page: UserEntries = self.page(USERS_PATH, &[("after", after.as_deref())]).await?;
            visit(page.users.into_iter().map(|it| it.id.into()).collect()).await?;
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Looks up at most [`MAX_IMPORT_ENTRIES`] users.
    pub(super) async fn users(&self, users: &[String]) -> anyhow::Result<Vec<ImportUserFacts>> {
        Ok(self.look_up(ImportLookup { users: users.to_vec(), ..Default::default() }).await?.users)
    }

    /// The next conversations of a plan, with their states.
    pub(super) async fn next_states(
        &self,
        heads: &mut Reader<'_>,
    ) -> anyhow::Result<Option<Vec<(Head, ImportState)>>> {
        let Some(heads) = heads.chunk::<Head>(MAX_IMPORT_ENTRIES)? else { return Ok(None) };
        let conversations = heads.iter().map(|head| head.conversation.source.clone()).collect();
        let states =
            self.look_up(ImportLookup { conversations, ..Default::default() }).await?.conversations;
        Ok(Some(heads.into_iter().zip(states).collect()))
    }

    /// Deletes an import that nobody has used. With an outdated [ID counter](Self::id_counter), it does nothing.
    pub(super) async fn cancel(&self, id: &str, if_id_counter: Option<u64>) -> anyhow::Result<()> {
        let request =
            ImportRequest { discard: vec![id.to_owned()], if_id_counter, ..Default::default() };
        match self.post::<IgnoredAny>(IMPORTS_PATH, &request).await {
            Err(why) if !why.downcast_ref().is_some_and(ApiError::is_not_found) => Err(why),
            _ => Ok(()),
        }
    }

    /// Visits the unfinished imports, or those that are `opened`.
    pub(super) async fn each_import(
        &self,
        opened: bool,
        mut visit: impl FnMut(ImportState),
    ) -> anyhow::Result<()> {
        let mut after: Option<String> = None;
        loop {
            let page: ImportStates = self
                .page(
                    IMPORTS_PATH,
                    &[("after", after.as_deref()), ("opened", opened.then_some("true"))],
                )
                .await?;
            page.imports.into_iter().for_each(&mut visit);
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Visits all pages of a conversation.
    pub(super) async fn each_page(
        &self,
        id: &str,
        mut visit: impl FnMut(&ExportPage),
    ) -> anyhow::Result<()> {
        let mut page = self.export(id, None).await?;
        loop {
            visit(&page);
            if !page.more {
                return Ok(());
            }
            page = self.export(id, Some(&page)).await?;
        }
    }

    /// The users with restrictions. It waits for deletions in progress, whose users are still named in conversations.
    pub(super) async fn restricted_users(&self) -> anyhow::Result<BTreeSet<String>> {
        let (mut all, mut after, deadline) =
            (BTreeSet::new(), Some(String::new()), Instant::now() + RETRY_TIMEOUT);
        while after.is_some() {
            let page = self
                .look_up(ImportLookup { restricted_after: after.clone(), ..Default::default() })
                .await?;
            if page.deleting_users {
                ensure!(
                    Instant::now() < deadline,
                    "users are still being deleted; export once that has ended"
                );
                tokio::time::sleep(Duration::from_millis(200)).await;
                continue;
            }
            all.extend(page.restricted);
            after = page.restricted_next;
        }
        Ok(all)
    }

    /// The first page of a conversation, or the one after a page that has more.
    pub(super) async fn export(
        &self,
        id: &str,
        previous: Option<&ExportPage>,
    ) -> Result<ExportPage, ApiError> {
        let after = previous.and_then(|page| Some(page.messages.last()?.seq.to_string()));
        let member = previous.and_then(|page| Some(&*page.members.last()?.user));
        self.page(
            &CONVERSATION_EXPORT_PATH.fill([&id]),
            &[
                ("after", after.as_deref()),
                ("after_member", member),
                ("restrictions", Some("true")),
            ],
        )
        .await
    }

    /// A conversation's description, and its next messages.
    pub(super) async fn export_after(
        &self,
        id: &str,
        after: u64,
        limit: usize,
    ) -> Result<ExportPage, ApiError> {
        let path = format!("{}?after={after}&limit={limit}", CONVERSATION_EXPORT_PATH.fill([&id]));
        self.call(Method::GET, &path, None).await
    }

    /// A conversation's kind and its key or users; `None` if it was deleted.
    pub(super) async fn source(&self, id: &str) -> Result<Option<ImportSource>, ApiError> {
        match self.export_after(id, 0, 1).await {
            Err(why) if why.is_not_found() => Ok(None),
            page => Ok(Some(page?.source)),
        }
    }

    /// All of a user's relations, in the order of the others' IDs.
    pub(super) async fn relations(&self, user: &str) -> anyhow::Result<Vec<Relation>> {
        self.filtered_relations(user, false).await
    }

    /// A user's relations. With `only_imported`, only fields set by an import are included.
    pub(super) async fn filtered_relations(
        &self,
        user: &str,
        only_imported: bool,
    ) -> anyhow::Result<Vec<Relation>> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let lookup = ImportLookup {
                relations_of: Some(user.to_owned()),
                relations_after: after,
                only_imported,
                ..Default::default()
            };
            let page =
                self.look_up(lookup).await?.relations.context("invalid response from the node")?;
            all.extend(page.relations);
            after = page.next.map(String::from);
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
