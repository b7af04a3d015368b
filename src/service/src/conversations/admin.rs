//! Backend operations on conversations.

use roost_api::conversations::{Conversation, ConversationChange, Membership, NewConversation};
use roost_api::{Deleted, Freshness};
use roost_protocol::current::{
    ChangeConversation, ConversationVersion, CreateConversation, Created,
};
use roost_protocol::{ErrorBody, ErrorCode, build};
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
        request: NewConversation,
    ) -> Result<Created, ErrorBody> {
        let NewConversation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            key,
            picture,
            data,
            terms,
        } = request;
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
            terms
        });
        self.as_user(owner, creation).await
    }

    /// A conversation, with its first members.
    pub async fn conversation(
        &self,
        _: &Backend,
        id: &str,
        freshness: Freshness,
    ) -> Result<Conversation, ErrorBody> {
        let id = conversation_id(id)?;
        self.read_barrier_unless(freshness.local).await?;
        let applied = self.cluster.applied();
        let found = self.reads.view(move |view| {
            let Some(record) = view.conversation(&id)? else { return Ok(None) };
            let members = view.members_after(&id, None, MAX_INLINE_MEMBERS)?;
            let (member_count, details) = (view.member_count(&id)?, view.card(&id)?);
            let members = members.into_iter().map(|(user, member)| Membership {
                user: user.into(),
                role: role_out(member.role),
                joined_at_ms: member.joined_at_ms,
            });
            Ok(Some(Conversation {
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
                terms: terms_out(record.terms),
                key: view.key_of(&id)?,
                banned: view.banned(&id)?.into_iter().map(Into::into).collect(),
                id: id.into(),
                applied,
            }))
        });
        found.await?.ok_or_else(|| error(ErrorCode::NotFound, "conversation not found"))
    }

    /// Changes a conversation's name, picture, data or permissions.
    pub async fn change_conversation(
        &self,
        _: &Backend,
        id: &str,
        change: ConversationChange,
    ) -> Result<ConversationVersion, ErrorBody> {
        let ConversationChange { version, name, picture, data, terms } = change;

        let change = build!(ChangeConversation {
            conversation: id.into(),
            version,
            name,
            picture,
            data,
            terms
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
