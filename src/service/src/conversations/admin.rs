//! Backend operations on conversations.

use roost_api::conversations::{ChangeRequest, ConversationDetails, CreateRequest, Membership};
use roost_api::{Deleted, Freshness};
use roost_protocol::{
    ChangeConversation, ConversationKind, ConversationVersion, CreateConversation, Created,
    ErrorBody, ErrorCode, build,
};
use roost_storage::command::Command;

use super::{conversation_kind_out, terms_out};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::members::role_out;
use crate::requests::backend::unique_key;
use crate::retention::retention_out;
use crate::{Backend, Service};

/// Maximum members returned with a conversation; the full list is paginated.
const MAX_INLINE_MEMBERS: usize = 5_000;

impl Service {
    /// Creates a conversation.
    pub async fn create_conversation(
        &self,
        _: &Backend,
        request: CreateRequest,
    ) -> Result<Created, ErrorBody> {
        let CreateRequest {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            key,
            picture,
            data,
            mut terms,
            managed,
            label,
            labels,
            ..
        } = request;
        if managed {
            terms.managed = Some(true);
        }
        if terms.managed == Some(true) && owner.is_some() && kind != ConversationKind::Direct {
            return Err(bad_request("a managed conversation has no `owner`"));
        }
        if kind == ConversationKind::Direct && key.is_some() {
            terms.managed.get_or_insert(true);
        }
        let owner = owner.as_ref().or(members.first());
        let owner = owner
            .ok_or_else(|| bad_request("`owner` or at least one entry in `members` is required"))?;
        let owner = field("owner", user_id(owner))?;
        field("members", members.iter().try_for_each(|member| user_id(member).map(drop)))?;
        let (client_id, data) = (client_id.unwrap_or_else(unique_key), Some(data));
        let creation = build!(CreateConversation {
            kind,
            members,
            name,
            retention,
            client_id,
            key,
            picture,
            data,
            terms,
            label,
            labels
        });
        self.as_user(owner, creation).await
    }

    /// A conversation, with its first members.
    pub async fn conversation(
        &self,
        _: &Backend,
        id: &str,
        freshness: Freshness,
    ) -> Result<ConversationDetails, ErrorBody> {
        let id = conversation_id(id)?;
        self.read_barrier_unless(freshness.local).await?;
        let applied = self.cluster.applied();
        let found = self.reads.view(move |view| {
            let Some(record) = view.conversation(&id)? else { return Ok(None) };
            let members = view.members_after(&id, None, MAX_INLINE_MEMBERS)?;
            let (member_count, details) = (view.member_count(&id)?, view.card(&id)?);
            let labels = view.member_labels(&id, members.len())?;
            let members = members.into_iter().map(|(user, member)| Membership {
                user: user.into(),
                role: role_out(member.role),
                joined_at_ms: member.joined_at_ms,
            });
            Ok(Some(ConversationDetails {
                label: view.shared_label(&id)?,
                labels: labels.into_iter().map(|(user, label)| (user.into(), label)).collect(),
                kind: conversation_kind_out(record.kind),
                name: record.name,
                retention: retention_out(record.retention),
                created_at_ms: record.created_at_ms,
                tail: record.tail,
                more: member_count > members.len(),
                members: members.collect(),
                member_count,
                picture: details.picture,
                data: details.data,
                version: details.version,
                pins: details.pinned,
                terms: terms_out(record.terms, &view.controls(&id)?),
                key: view.key_of(&id)?,
                banned: view.banned(&id)?.into_iter().map(Into::into).collect(),
                id: id.into(),
                applied,
            }))
        });
        found.await?.ok_or_else(|| error(ErrorCode::NotFound, "conversation not found"))
    }

    /// Changes a conversation's name, picture, data, permissions or labels.
    pub async fn change_conversation(
        &self,
        _: &Backend,
        id: &str,
        change: ChangeRequest,
    ) -> Result<ConversationVersion, ErrorBody> {
        let ChangeRequest { version, name, picture, data, terms, label, labels, .. } = change;
        let change = build!(ChangeConversation {
            conversation: id.into(),
            version,
            name,
            picture,
            data,
            terms,
            label,
            labels
        });
        self.as_backend(change).await
    }

    /// Deletes a conversation for all of its members.
    pub async fn delete_conversation(&self, by: &Backend, id: &str) -> Result<Deleted, ErrorBody> {
        let conversation = conversation_id(id)?;
        let deleted = self.commit_deletion(Command::DeleteConversation { conversation }).await?;
        tracing::info!(by = by.user.as_str(), conversation = id, "deleted a conversation");
        Ok(deleted)
    }
}
