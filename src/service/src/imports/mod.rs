//! Imports and exports of history. Neither the filter nor the policies are asked.

mod encode;
mod export;

use roost_api::Deleted;
use roost_api::imports::{
    ImportFacts, ImportLookup, ImportRequest, ImportStage, ImportState, ImportStates,
    ImportUserFacts, ImportsQuery, MAX_IMPORT_ENTRIES, export_key,
};
use roost_cluster::SubmitError;
use roost_protocol::current::Relations;
use roost_protocol::{ErrorBody, build};
use roost_storage::command::{Command, Rejection};
use roost_storage::imports::{Import, Source, Stage};
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{MetadataKey, View};
use roost_storage::{Fault, version};
use tokio::time::Instant;

use crate::conversations::conversation_kind_out;
use crate::convert::{conversation_id, user_id};
use crate::errors::{field, submit_error};
use crate::limits::check_count;
use crate::profiles::stored::decode_profile;
use crate::reads::page_limit;
use crate::requests::shares::{Charge, Sender};
use crate::requests::submit::{Failure, Started};
use crate::{Admin, Service};

impl Service {
    /// Takes the steps of a request in their order.
    pub async fn import(
        &self,
        _: &Admin,
        request: ImportRequest,
    ) -> Result<ImportStates, ErrorBody> {
        let ImportRequest { users, relations, conversations, .. } = request;
        let entries = users.len() + relations.len() + conversations.len();
        check_count("users, relations and conversations", entries, MAX_IMPORT_ENTRIES)?;
        let (mut steps, mut sources) = (Vec::new(), Vec::new());
        for user in &users {
            steps.push(field("users", encode::user(user))?);
        }
        for relation in relations {
            steps.extend(field("relations", encode::relation(relation))?);
        }
        for part in conversations {
            let source = encode::source(&part.source)?;
            steps.extend(encode::part(&source, part)?);
            sources.push(source);
        }
        let mut started = Vec::new();
        for step in steps {
            let (subject, command) = (subject(&step), Command::Import(Box::new(step)));
            let start = |command| self.start_command(&UserId::feed(), command, Instant::now());
            let (shares, cost) = (&self.budget.shares, self.cost(&command));
            // A request may have more steps than its share or the budget takes at once.
            let follows = !started.is_empty() && !shares.is_used_up(&Sender::Import);
            let first = follows.then(|| start(command.clone()).ok()).flatten();
            let step = match first {
                Some(step) => step,
                None => {
                    self.finish_steps(std::mem::take(&mut started)).await?;
                    start(command).map_err(|why| submit_error(&why))?
                }
            };
            started.push((subject, step, shares.charge(Sender::Import, cost)));
        }
        self.finish_steps(started).await?;
        self.refreshed(false).await?;
        let imports = self.reads.view(move |view| states(view, &sources)).await?;
        Ok(build!(ImportStates { imports }))
    }

    /// A step at another position is no error: it was taken before, or the returned state shows that it was not.
    async fn finish_steps(&self, steps: Vec<(String, Started, Charge)>) -> Result<(), ErrorBody> {
        for (subject, step, _charge) in steps {
            match self.finish(step).await {
                Ok(_) | Err(Failure::Submit(SubmitError::Rejected(Rejection::Changed))) => {}
                Err(why) => return field(&subject, Err(why.into())),
            }
        }
        Ok(())
    }

    /// A page of the unfinished imports.
    pub async fn unfinished_imports(
        &self,
        _: &Admin,
        query: ImportsQuery,
    ) -> Result<ImportStates, ErrorBody> {
        let after = field("after", query.after.as_deref().map(conversation_id).transpose())?;
        let limit = page_limit(query.limit)?;
        self.refreshed(false).await?;
        let found = self.reads.view(move |view| {
            let ids = view.unfinished_imports(after.as_ref(), limit + 1)?;
            let imports = ids.iter().take(limit).map(|id| state(view, id));
            let next = (ids.len() > limit).then(|| ids[limit - 1].to_string());
            Ok(build!(ImportStates { imports: imports.collect::<Result<_, _>>()?, next }))
        });
        found.await
    }

    /// Deletes a conversation, if an import still holds it.
    pub async fn cancel_import(&self, by: &Admin, id: &str) -> Result<Deleted, ErrorBody> {
        let cancel = Import::Cancel(conversation_id(id)?);
        let deleted = self.commit_deletion(Command::Import(Box::new(cancel))).await?;
        tracing::info!(by = by.user.as_str(), conversation = id, "cancelled an import");
        Ok(deleted)
    }

    /// What the cluster has of an import's users and conversations.
    pub async fn look_up_import(
        &self,
        _: &Admin,
        lookup: ImportLookup,
    ) -> Result<ImportFacts, ErrorBody> {
        let entries = lookup.users.len() + lookup.conversations.len();
        check_count("users and conversations", entries, MAX_IMPORT_ENTRIES)?;
        let users: Vec<UserId> = encode::users("users", &lookup.users)?;
        let sources =
            lookup.conversations.iter().map(encode::source).collect::<Result<Vec<_>, _>>()?;
        self.refreshed(false).await?;
        if !sources.is_empty() {
            self.require_version(version::IMPORTS)?;
        }
        let quota = self.options.file_quota_bytes;
        let found = self.reads.view(move |view| {
            let users = users.iter().map(|user| user_facts(view, user, quota));
            Ok((users.collect::<Result<_, _>>()?, states(view, &sources)?))
        });
        let (users, conversations) = found.await?;
        let mut relations = None;
        if let Some(user) = &lookup.relations_of {
            let page = build!(Relations {
                after: lookup.relations_after.map(Into::into),
                limit: Some(MAX_PAGE as u32)
            });
            relations =
                Some(self.reads.relations(field("relations_of", user_id(user))?, page).await?);
        }
        Ok(build!(ImportFacts {
            relations,
            users,
            conversations,
            has_space: self.cluster.check_space(lookup.bytes).await.is_ok(),
            max_file_bytes: self.options.max_file_bytes,
            now_ms: self.cluster.unix_ms(),
        }))
    }
}

/// What an error calls the subject of a step.
fn subject(step: &Import) -> String {
    match step {
        Import::User { user, .. } => user.to_string(),
        Import::Relation { user, other, .. } => format!("{user}, {other}"),
        Import::Begin(source) | Import::Continue { source, .. } => match source {
            Source::Direct([user, other]) => format!("{user}, {other}"),
            Source::Group(key) | Source::Channel(key) => key.to_string(),
            _ => String::new(),
        },
        _ => String::new(),
    }
}

fn states(view: &View<'_>, sources: &[Source]) -> Result<Vec<ImportState>, Fault> {
    let of_source = |source: &Source| {
        let id = match (view.import_target(source)?, source) {
            (None, Source::Group(key) | Source::Channel(key)) => exported_as(view, key)?,
            (id, _) => id,
        };
        id.map_or_else(|| Ok(ImportState::default()), |id| state(view, &id))
    };
    sources.iter().map(of_source).collect()
}

/// The conversation to which this cluster's own export gave a key.
fn exported_as(view: &View<'_>, key: &str) -> Result<Option<ConversationId>, Fault> {
    let Some(Ok(id)) = key.split_once('@').map(|(id, _)| ConversationId::new(id)) else {
        return Ok(None);
    };
    let is_same =
        view.conversation(&id)?.is_some_and(|it| export_key(id.as_str(), it.created_at_ms) == key);
    Ok((is_same && view.key_of(&id)?.is_none()).then_some(id))
}

fn state(view: &View<'_>, id: &ConversationId) -> Result<ImportState, Fault> {
    let Some(record) = view.conversation(id)? else { return Ok(ImportState::default()) };
    let import = view.import(id)?;
    let stage = match import.map(|import| import.stage) {
        None => ImportStage::Exists,
        Some(Stage::Held) => ImportStage::Held,
        Some(Stage::Opening) => ImportStage::Opening,
        Some(_) => ImportStage::Done,
    };
    let import = import.unwrap_or_default();
    Ok(build!(ImportState {
        stage,
        id: id.to_string(),
        kind: conversation_kind_out(record.kind),
        key: view.key_of(id)?.map(Into::into),
        messages: import.position.messages,
        hash: format!("{:x}", import.position.hash),
        base: import.base,
    }))
}

fn user_facts(view: &View<'_>, user: &UserId, quota: u64) -> Result<ImportUserFacts, Fault> {
    let profile = view.note(&MetadataKey::User(user.clone()))?;
    let profile = profile.and_then(|note| decode_profile(&note)).unwrap_or_default();
    let quota = view.file_quota(user)?.unwrap_or(quota);
    Ok(build!(ImportUserFacts {
        deleted: view.deletion(user)?.is_some_and(|(it, _)| it.successor != *user),
        picture: export::picture(view, profile.picture.as_deref())?,
        profile,
        free_bytes: quota.saturating_sub(view.file_usage(Some(user))?.charged()),
    }))
}
