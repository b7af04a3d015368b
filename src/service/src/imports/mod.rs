//! Request handlers for importing and exporting history. They bypass the message filter and the
//! cluster's policies.

mod encode;
mod export;
mod preserved;

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::Deleted;
use roost_api::imports::{
    ImportFacts, ImportLookup, ImportRequest, ImportRestrictions, ImportStage, ImportState,
    ImportStates, ImportUserFacts, ImportsQuery, MAX_IMPORT_ENTRIES, export_key,
};
use roost_cluster::SubmitError;
use roost_protocol::{ErrorBody, Relations, RelationsPage, build};
use roost_storage::Fault;
use roost_storage::command::{Command, Rejection};
use roost_storage::imports::{Import, Source, Stage};
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{MetadataKey, View};
use tokio::time::Instant;

use crate::conversations::conversation_kind_out;
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, field, submit_error};
use crate::limits::check_count;
use crate::profiles::stored::decode_profile;
use crate::reads::page_limit;
use crate::requests::shares::{Charge, Sender};
use crate::requests::submit::{Failure, Started};
use crate::{Admin, Service};
use roost_storage::legal_holds::HoldSubject;
use roost_storage::users::UserKind;

impl Service {
    /// Submits the request's steps to the log in order, and returns each conversation's import
    /// state.
    pub async fn import(
        &self,
        _: &Admin,
        request: ImportRequest,
    ) -> Result<ImportStates, ErrorBody> {
        let ImportRequest { users, relations, conversations, discard, if_id_counter, .. } = request;
        let entries = users.len() + relations.len() + conversations.len() + discard.len();
        check_count("users, relations and conversations", entries, MAX_IMPORT_ENTRIES)?;
        let (mut steps, mut sources) = (Vec::new(), Vec::new());
        for id in &discard {
            let id = field("discard", conversation_id(id))?;
            steps.push(match if_id_counter {
                Some(id_counter) => Import::DiscardIf { id, id_counter },
                None => Import::Discard(id),
            });
        }
        for user in &users {
            steps.extend(field("users", encode::user(user))?);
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
            // Steps are pipelined. If they exhaust the import's share or the node's command budget,
            // wait for the earlier ones first.
            let can_pipeline = !started.is_empty() && !shares.is_exhausted(&Sender::Import);
            let pipelined = can_pipeline.then(|| start(command.clone()).ok()).flatten();
            let step = match pipelined {
                Some(step) => step,
                None => {
                    self.finish_steps(std::mem::take(&mut started)).await?;
                    start(command).map_err(|why| submit_error(&why))?
                }
            };
            started.push((subject, step, shares.charge(Sender::Import, cost)));
        }
        self.finish_steps(started).await?;
        self.read_barrier().await?;
        let imports = self.reads.view(move |view| states(view, &sources)).await?;
        Ok(ImportStates { imports, ..Default::default() })
    }

    /// Waits for the submitted steps. A position mismatch is not an error: either the step was
    /// already applied, or the returned state shows that it was not.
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
        self.read_barrier().await?;
        let found = self.reads.view(move |view| {
            let ids = match query.opened {
                Some(true) => view.opened_imports(after.as_ref(), limit + 1)?,
                _ => view.unfinished_imports(after.as_ref(), limit + 1)?,
            };
            let imports = ids.iter().take(limit).map(|id| listed_state(view, id));
            let next = (ids.len() > limit).then(|| ids[limit - 1].to_string());
            Ok(ImportStates { imports: imports.collect::<Result<_, _>>()?, next })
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

    /// Looks up which of an import's users and conversations exist.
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
        self.read_barrier().await?;
        let quota = self.options.file_quota_bytes;
        let found = self.reads.view(move |view| {
            let users = users.iter().map(|user| user_facts(view, user, quota));
            Ok((users.collect::<Result<_, _>>()?, states(view, &sources)?))
        });
        let (users, conversations) = found.await?;
        let after = lookup
            .restricted_after
            .map(|it| URL_SAFE_NO_PAD.decode(it))
            .transpose()
            .map_err(|_| bad_request("`restricted_after` is no cursor"))?;
        let (restricted, deleting_users) = match after {
            Some(after) => {
                self.reads
                    .view(move |view| {
                        Ok((
                            view.restricted_users(&after, MAX_PAGE)?,
                            !view.being_deleted(1)?.is_empty(),
                        ))
                    })
                    .await?
            }
            None => Default::default(),
        };
        let mut relations = None;
        if let Some(user) = &lookup.relations_of {
            let page = build!(Relations {
                after: lookup.relations_after.map(Into::into),
                limit: Some(MAX_PAGE as u32)
            });
            let user = field("relations_of", user_id(user))?;
            let page = self.reads.relations(user.clone(), page).await?;
            relations = Some(match lookup.only_imported {
                true => {
                    self.reads.view(move |view| only_imported(view, &user, page.clone())).await?
                }
                false => page,
            });
        }
        Ok(ImportFacts {
            restricted: restricted.iter().map(|(user, _)| user.to_string()).collect(),
            restricted_next: restricted
                .get(MAX_PAGE - 1)
                .map(|(_, cursor)| URL_SAFE_NO_PAD.encode(cursor)),
            deleting_users,
            id_counter: Some(self.cluster.store().id_counter()),
            relations,
            users,
            conversations,
            has_space: self.cluster.check_space(lookup.bytes).await.is_ok(),
            max_file_bytes: self.options.max_file_bytes,
            now_ms: self.cluster.unix_ms(),
        })
    }
}

/// The user or conversation to name in a step's error message.
fn subject(step: &Import) -> String {
    match step {
        Import::User { user, .. }
        | Import::ReplaceProfile { user, .. }
        | Import::Restrict { user, .. } => user.to_string(),
        Import::Discard(id) | Import::DiscardIf { id, .. } => id.to_string(),
        Import::Relation { user, other, .. } => format!("{user}, {other}"),
        Import::Begin(source)
        | Import::Hold { source, .. }
        | Import::Adopt(source)
        | Import::AdoptUnchanged { source, .. }
        | Import::ContinueWith { source, .. }
        | Import::ContinueGoverned { source, .. }
        | Import::Continue { source, .. } => match source {
            Source::Direct([user, other]) => format!("{user}, {other}"),
            _ => source.key().map(ToString::to_string).unwrap_or_default(),
        },
        _ => String::new(),
    }
}

/// Clears the fields of a user's relations that no import has set.
fn only_imported(
    view: &View<'_>,
    user: &UserId,
    mut page: RelationsPage,
) -> Result<RelationsPage, Fault> {
    for it in &mut page.relations {
        let Ok(other) = UserId::new(&it.user) else { continue };
        let [contact, remark, block] = view.imported_relation(user, &other)?;
        it.contact.take_if(|_| !contact);
        it.text.take_if(|_| !contact);
        it.remark.take_if(|_| !remark);
        it.blocked &= block;
    }
    Ok(page)
}

fn states(view: &View<'_>, sources: &[Source]) -> Result<Vec<ImportState>, Fault> {
    let of_source = |source: &Source| {
        let id = match (view.import_target(source)?, source) {
            (None, Source::Group(key) | Source::Channel(key)) => exported_as(view, key)?,
            (id, _) => id,
        };
        let mut found = id.map_or_else(|| Ok(ImportState::default()), |id| state(view, &id))?;
        found.erased = matches!(found.stage, ImportStage::Absent | ImportStage::Exists)
            && view.is_erased_import(source)?;
        Ok(found)
    };
    sources.iter().map(of_source).collect()
}

/// Resolves a key that this cluster's own export generated back to its conversation.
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
    let (import, key) = (import.unwrap_or_default(), view.key_of(id)?);
    let outline = view.opened_import(id)?.filter(|it| it.outline > 0);
    let empty = import.position.messages == 0
        && (key.is_some() || record.kind == roost_storage::conversations::ConversationKind::Direct)
        && view.is_unwritten(id)?;
    let restrictions = empty.then(|| view.restrictions_hash(id)).transpose()?;
    Ok(ImportState {
        stage,
        id: id.to_string(),
        kind: conversation_kind_out(record.kind),
        outline: outline.map(|it| format!("{:x}", it.outline)).unwrap_or_default(),
        unused: view.is_unused_import(id)?,
        empty,
        restrictions_hash: restrictions.map(|hash| format!("{hash:x}")),
        key: key.map(Into::into),
        messages: import.position.messages,
        hash: format!("{:x}", import.position.hash),
        base: import.base,
        ..Default::default()
    })
}

/// An import's state, including a direct conversation's users. Older versions did not record the
/// users of a held import, so fall back to its senders.
fn listed_state(view: &View<'_>, id: &ConversationId) -> Result<ImportState, Fault> {
    let mut found = state(view, id)?;
    if found.key.is_none() {
        let mut users = BTreeSet::from_iter(view.held_users(id)?);
        users.extend(view.members(id)?.keys().cloned());
        if users.is_empty() {
            users.extend(
                view.history(id, None, HistoryRange::After(0), 20, 0)?
                    .messages
                    .into_iter()
                    .map(|it| it.sender),
            );
        }
        found.users = users.iter().map(UserId::to_string).collect();
    }
    Ok(found)
}

/// The note of the legal hold on a user or a conversation, if there is one.
fn hold_on(view: &View<'_>, subject: &HoldSubject) -> Result<Option<String>, Fault> {
    Ok(view.legal_holds()?.remove(subject).map(|hold| hold.note.into()))
}

fn user_facts(view: &View<'_>, user: &UserId, quota: u64) -> Result<ImportUserFacts, Fault> {
    let profile = view.metadata(&MetadataKey::User(user.clone()))?;
    let profile = profile.and_then(|record| decode_profile(&record)).unwrap_or_default();
    let (access, file_quota, deletion) =
        (view.access(user)?, view.file_quota(user)?, view.deletion(user)?.map(|(it, _)| it));
    let (quota, reused_after_ms) =
        (file_quota.unwrap_or(quota), view.deleted_to_ms(user)?.filter(|_| deletion.is_none()));
    // A backend may have lifted or evaded what an administrator did to the administrator of this name.
    let of_admin = view.admin_access(user)?.filter(|_| deletion.is_none()).unwrap_or_default();
    let (mut signed_out_at_ms, mut devices) =
        (access.signed_out_ms.max(reused_after_ms).max(of_admin.revoked_to_ms), Vec::new());
    if access.device_signed_out_ms.is_some() {
        devices = view.signed_out_devices(user, MAX_IMPORT_ENTRIES + 1)?;
    }
    // Too many to list: one sign-out of all devices covers them.
    if devices.len() > MAX_IMPORT_ENTRIES {
        signed_out_at_ms = signed_out_at_ms.max(access.device_signed_out_ms);
    }
    devices.retain(|(_, at_ms)| Some(*at_ms) > signed_out_at_ms);
    let stand_in = deletion.as_ref().is_some_and(|it| it.successor == *user);
    Ok(ImportUserFacts {
        deleted: deletion.is_some() && !stand_in,
        exists: view.has_user(user)?,
        has_relations: !view.relations(user, None, 1)?.0.is_empty(),
        reused_after_ms,
        imported_profile: view.has_imported_profile(user)?,
        restrictions: ImportRestrictions {
            suspended: access.suspended_at_ms.or(of_admin.suspended_at_ms).is_some(),
            signed_out_at_ms,
            signed_out_devices: devices
                .into_iter()
                .map(|(device, at_ms)| (device.to_string(), at_ms))
                .collect(),
            file_quota,
            account: view
                .binding(user)?
                .filter(|_| deletion.is_none())
                .map(|it| format!("{it:032x}")),
            deleted_at_ms: deletion.map(|it| it.at_ms),
            stand_in,
            guest: access.is_guest(),
            guest_until_ms: access.ends_ms(),
            bot: access.kind == Some(UserKind::Bot),
            legal_hold: hold_on(view, &HoldSubject::User(user.clone()))?,
        },
        picture: export::picture(view, profile.picture.as_deref())?,
        profile,
        free_bytes: quota.saturating_sub(view.file_usage(Some(user))?.charged()),
    })
}
