//! Service methods that list and delete uploaded files, and manage quotas.

use roost_api::Deleted;
use roost_api::files::{
    FileOwner, FileQuota, FileState, FileUsage, FilesPage, FilesQuery, StoredFile,
};
use roost_config::auth::Rights;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Actor, Command};
use roost_storage::files::{FileCommand, FileId, FileRecord, Keeping};
use roost_storage::model::UserId;

use super::{acting_user, attachment_out, file_id};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::reads::page_limit;
use crate::{Authenticated, Backend, Service};

/// A page of these files, each with its message's sequence or 0.
fn page(files: Vec<(u64, FileRecord)>, next: Option<impl ToString>) -> FilesPage {
    let mut page = FilesPage::default();
    for (seq, record) in files {
        let mut out = StoredFile::default();
        (out.state, out.expires_at_ms) = match record.keeping {
            Keeping::Unsent(at_ms) if record.is_complete() => (FileState::Unsent, Some(at_ms)),
            Keeping::Unsent(at_ms) => (FileState::Uploading, Some(at_ms)),
            Keeping::Held(_) => (FileState::InUse, None),
            Keeping::Over => continue,
        };
        (out.file, out.seq) = (attachment_out(&record.upload.file), (seq > 0).then_some(seq));
        out.user = record.owner.map(|user| user.as_str().into());
        page.files.push(out);
    }
    (page.more, page.next) = (next.is_some(), next.map(|next| next.to_string()));
    page
}

impl Service {
    /// A page of a user's files, of a conversation's, or of all.
    pub async fn list_files(
        &self,
        by: &Authenticated,
        query: FilesQuery,
    ) -> Result<FilesPage, ErrorBody> {
        by.check_conversation(query.conversation.as_deref())?;
        let (user, limit) = (acting_user(by, query.user.as_deref())?, page_limit(query.limit)?);
        self.read_barrier().await?;
        by.check_not_revoked(self)?;
        let Some(conversation) = query.conversation else {
            let after = query.after.map(|after| file_id("after", &after)).transpose()?;
            return self.files_by_id(user, after, limit).await;
        };
        if by.rights < Rights::Backend {
            return Err(error(ErrorCode::Forbidden, "only a backend lists a conversation's files"));
        }
        if user.is_some() {
            return Err(bad_request("name `user` or `conversation`, not both"));
        }
        let (id, now_ms) =
            (field("conversation", conversation_id(&conversation))?, self.cluster.unix_ms());
        let after = query.after.map_or(Ok(0), |after| after.parse());
        let after = after.map_err(|_| bad_request("`after` is not a page's `next`"))?;
        let found = self.reads.view(move |view| {
            view.conversation(&id)?.map(|_| view.files_in(&id, after, limit, now_ms)).transpose()
        });
        let found =
            found.await?.ok_or_else(|| error(ErrorCode::NotFound, "conversation not found"))?;
        Ok(page(found.files, found.next))
    }

    async fn files_by_id(
        &self,
        user: Option<UserId>,
        after: Option<FileId>,
        limit: usize,
    ) -> Result<FilesPage, ErrorBody> {
        let found = self.reads.view(move |view| {
            let ids = match &user {
                Some(user) => view.files_of_user(user, after, limit + 1)?,
                None => view.files(after, limit + 1)?.iter().map(|it| it.upload.file.id).collect(),
            };
            let mut files = Vec::new();
            for id in ids.iter().take(limit) {
                files.extend(view.file(*id)?.map(|record| (0, record)));
            }
            Ok(page(files, ids.iter().rev().nth(1).filter(|_| ids.len() > limit)))
        });
        found.await
    }

    /// Deletes a file wherever it was sent. A user removes only what it has uploaded.
    pub async fn remove_file(
        &self,
        by: &Authenticated,
        id: &str,
        owner: FileOwner,
    ) -> Result<Deleted, ErrorBody> {
        let actor = acting_user(by, owner.user.as_deref())?.map_or(Actor::Admin, Actor::User);
        // First, so that a user's requests for files of others never reach the log.
        let id = self.own_upload(by, id).await?.upload.file.id;
        let removed =
            self.commit_deletion(Command::File(FileCommand::Remove { actor, id })).await?;
        if by.rights >= Rights::Backend {
            tracing::info!(by = by.user.as_str(), file = %id, "removed a file");
        }
        Ok(removed)
    }

    /// The storage used by one user's files, or by all files.
    pub async fn file_usage(
        &self,
        by: &Authenticated,
        owner: FileOwner,
    ) -> Result<FileUsage, ErrorBody> {
        let usage = self.usage_of(acting_user(by, owner.user.as_deref())?).await?;
        by.check_not_revoked(self).map(|()| usage)
    }

    /// Sets a user's own quota. Files above it stay.
    pub async fn set_file_quota(
        &self,
        by: &Backend,
        user: &str,
        quota: FileQuota,
    ) -> Result<FileUsage, ErrorBody> {
        let (user, quota) = (user_id(user)?, quota.quota_bytes);
        self.commit(Command::File(FileCommand::SetQuota { user: user.clone(), quota })).await?;
        tracing::info!(by = by.user.as_str(), user = user.as_str(), quota, "set a file quota");
        self.usage_of(Some(user)).await
    }

    async fn usage_of(&self, user: Option<UserId>) -> Result<FileUsage, ErrorBody> {
        self.read_barrier().await?;
        let found = self.reads.view(move |view| {
            Ok((
                view.file_usage(user.as_ref())?,
                user.map_or(Ok(None), |user| view.file_quota(&user))?,
            ))
        });
        let ((used, quota), mut usage) = (found.await?, FileUsage::default());
        (usage.files, usage.used_bytes) = (used.files, used.charged());
        (usage.quota_bytes, usage.custom_quota) =
            (quota.unwrap_or_else(|| self.default_file_quota()), quota.is_some());
        Ok(usage)
    }
}
