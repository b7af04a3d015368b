//! Members of conversations: roles, joining and leaving, mutes and bans.

use roost_api::conversations::{MembersQuery, NewMute, RoleChange};
use roost_protocol as protocol;
use roost_protocol::{
    AddMembers, Ban, CompactString, Done, ErrorBody, Join, Leave, Members, MembersCount,
    MembersPage, Mute, RemoveMembers, SetRole, build,
};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::members::{MemberSummary, MuteOrBan};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

use crate::convert::{conversation_id, user_id, user_ids};
use crate::errors::field;
use crate::reads::paging::fit_to_frame;
use crate::reads::{Reads, check_reader, page_limit};
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};
use crate::{Backend, Service, policies};

/// The latest moment that every client can name: JavaScript's last one, in milliseconds since the Unix epoch.
const FOREVER_MS: u64 = 8_640_000_000_000_000;

impl Write for AddMembers {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::AddMembers {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            members: user_ids(&self.members)?,
        })
    }
}

impl Write for RemoveMembers {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::RemoveMembers {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            members: user_ids(&self.members)?,
        })
    }
}

impl Write for Join {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::Join {
            user: by.user.clone(),
            conversation: conversation_id(&self.conversation)?,
        })
    }
}

impl Write for Leave {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::Leave {
            user: by.user.clone(),
            conversation: conversation_id(&self.conversation)?,
        })
    }
}

impl Write for SetRole {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::SetRole {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            user: user_id(&self.user)?,
            role: role(self.role),
        })
    }
}

impl Write for Mute {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let until_ms =
            if self.on { self.until_ms.unwrap_or(FOREVER_MS).min(FOREVER_MS) } else { 0 };
        Ok(Command::Restrain {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            user: user_id(&self.user)?,
            payload: MuteOrBan::Muted { until_ms },
        })
    }
}

impl Write for Ban {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::Restrain {
            actor: by.actor(),
            conversation: conversation_id(&self.conversation)?,
            user: user_id(&self.user)?,
            payload: MuteOrBan::Banned { on: self.on },
        })
    }
}

impl Query for Members {
    async fn answer(self, by: Reader<'_>) -> Result<MembersPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.members(Some(by.user), self).await
    }
}

impl Service {
    /// A page of a conversation's members.
    pub async fn members(
        &self,
        _: &Backend,
        id: &str,
        query: MembersQuery,
    ) -> Result<MembersPage, ErrorBody> {
        let MembersQuery { after, limit, local } = query;
        field("after", after.as_deref().map(user_id).transpose())?;
        self.read_barrier_unless(local).await?;
        self.reads
            .members(None, build!(Members { conversation: id.into(), after, limit, applied: None }))
            .await
    }

    /// Adds members, or removes them.
    pub async fn set_membership(
        &self,
        _: &Backend,
        id: &str,
        members: Vec<CompactString>,
        on: bool,
    ) -> Result<MembersCount, ErrorBody> {
        let conversation = id.into();
        match on {
            true => self.as_backend(build!(AddMembers { conversation, members })).await,
            false => self.as_backend(build!(RemoveMembers { conversation, members })).await,
        }
    }

    /// Changes a member's role.
    pub async fn set_role(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        change: RoleChange,
    ) -> Result<Done, ErrorBody> {
        let change =
            build!(SetRole { conversation: id.into(), user: user.into(), role: change.role });
        self.as_backend(change).await
    }

    /// Mutes a member, or with `None` ends the mute.
    pub async fn set_mute(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        mute: Option<NewMute>,
    ) -> Result<Done, ErrorBody> {
        let (until_ms, on) = (mute.and_then(|mute| mute.until_ms), mute.is_some());
        let change = build!(Mute { conversation: id.into(), user: user.into(), until_ms, on });
        self.as_backend(change).await
    }

    /// Bans a user, or ends the ban.
    pub async fn set_ban(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        on: bool,
    ) -> Result<Done, ErrorBody> {
        let change = build!(Ban { conversation: id.into(), user: user.into(), on });
        self.as_backend(change).await
    }
}

impl Reads {
    /// A page of a conversation's members, for one of them, or for a backend.
    pub async fn members(
        &self,
        reader: Option<UserId>,
        request: Members,
    ) -> Result<MembersPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let id = conversation_id(&request.conversation)?;
        let after = request.after.as_deref().map(user_id).transpose()?;
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let found = self.view(move |view| match check_reader(view, &id, reader.as_ref())? {
            Ok(()) => {
                members_page(view, clock_ms, reader.as_ref(), &id, after.as_ref(), limit).map(Ok)
            }
            Err(rejection) => Ok(Err(rejection)),
        });
        let (members, more) = found.await??;
        let next = members.last().filter(|_| more).map(|last| last.user.clone());
        Ok(build!(MembersPage { members, more, next, applied }))
    }
}

/// A page of a conversation's members, and whether there are more.
fn members_page(
    view: &View<'_>,
    clock_ms: u64,
    reader: Option<&UserId>,
    id: &ConversationId,
    after: Option<&UserId>,
    limit: usize,
) -> Result<(Vec<protocol::Member>, bool), Fault> {
    let (mut page, more) = view.member_page(id, after, limit, clock_ms)?;
    if let Some(reader) = reader {
        policies::hide_read_marks(view, reader, &mut page)?;
    }
    Ok(fit_to_frame(page.into_iter().map(member_out), protocol::Member::encoded_bound, more))
}

/// A member's rights, for the store.
pub(crate) fn role(role: protocol::Role) -> roost_storage::members::Role {
    match role {
        protocol::Role::Owner => roost_storage::members::Role::Owner,
        protocol::Role::Admin => roost_storage::members::Role::Admin,
        protocol::Role::Member => roost_storage::members::Role::Member,
    }
}

/// A member's rights, for clients.
pub(crate) fn role_out(role: roost_storage::members::Role) -> protocol::Role {
    match role {
        roost_storage::members::Role::Owner => protocol::Role::Owner,
        roost_storage::members::Role::Admin => protocol::Role::Admin,
        roost_storage::members::Role::Member | roost_storage::members::Role::Muted => {
            protocol::Role::Member
        }
    }
}

/// `None` for a change that only a hub's sites hear of.
pub(crate) fn change_out(
    change: roost_storage::members::MemberChange,
) -> Option<protocol::MemberChange> {
    Some(match change {
        roost_storage::members::MemberChange::Role => return None,
        roost_storage::members::MemberChange::Joined => protocol::MemberChange::Joined,
        roost_storage::members::MemberChange::Left => protocol::MemberChange::Left,
        roost_storage::members::MemberChange::Removed => protocol::MemberChange::Removed,
    })
}

/// One member, for clients.
pub(crate) fn member_out(member: MemberSummary) -> protocol::Member {
    let MemberSummary { user, role, read, muted_until_ms } = member;
    build!(protocol::Member { user: user.into(), role: role_out(role), read, muted_until_ms })
}
