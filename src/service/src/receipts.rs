//! Read positions, unread counts, and who has read a message.

use roost_api::conversations::ReadersQuery;
use roost_protocol::{
    CompactString, ErrorBody, ErrorCode, Label, MarkRead, Readers, ReadersPage, Unread,
    UnreadCount, build,
};
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::store;

use crate::convert::{conversation_id, user_id};
use crate::errors::{error, field};
use crate::reads::{Reads, check_reader, page_limit, shown_ms};
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};
use crate::{Backend, Service};

impl Write for MarkRead {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let (user, conversation, seq) =
            (by.user.clone(), conversation_id(&self.conversation)?, self.seq);
        Ok(Command::ReadPrivately { user, conversation, seq })
    }
}

impl Query for Unread {
    async fn answer(self, by: Reader<'_>) -> Result<UnreadCount, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.unread(by.user, self).await
    }
}

impl Query for Readers {
    async fn answer(self, by: Reader<'_>) -> Result<ReadersPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.readers(Some(by.user), self).await
    }
}

impl Service {
    /// A page of the members who have read a message, or have not.
    pub async fn readers(
        &self,
        _: &Backend,
        id: &str,
        seq: u64,
        query: ReadersQuery,
    ) -> Result<ReadersPage, ErrorBody> {
        let ReadersQuery { unread, user, after, limit, local, .. } = query;
        let user = field("user", user.as_deref().map(user_id).transpose())?;
        self.read_barrier_unless(local).await?;
        let request = build!(Readers { conversation: id.into(), seq, unread, after, limit });
        self.reads.readers(user, request).await
    }
}

impl Reads {
    /// A page of a message's readers or non-readers, for a member or for a backend. It reveals no read position that
    /// [`Reads::members`] hides.
    async fn readers(
        &self,
        user: Option<UserId>,
        request: Readers,
    ) -> Result<ReadersPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let id = conversation_id(&request.conversation)?;
        let after = field("after", request.after.as_deref().map(user_id).transpose())?;
        let (applied, clock_ms) = (self.cluster.applied(), self.cluster.unix_ms());
        let found = self.view(move |view| {
            let user = user.as_ref();
            if let Err(rejection) = check_reader(view, &id, user)? {
                return Ok(Err(rejection));
            }
            let Some(message) = view.message(&id, user, request.seq, shown_ms(view, clock_ms))?
            else {
                return Ok(Err(error(ErrorCode::NotFound, "message not found")));
            };
            let mut query = store::ReadersQuery::new(limit);
            (query.unread, query.after) = (request.unread, after.as_ref());
            query.blocked = user;
            view.readers(&id, &message, query).map(Ok)
        });
        let page = found.await??;
        let (read_count, unread_count) = (page.read_count as u64, page.unread_count as u64);
        let users: Vec<_> = page.users.into_iter().map(CompactString::from).collect();
        let next = users.last().filter(|_| page.more).cloned();
        Ok(build!(ReadersPage { read_count, unread_count, users, more: page.more, next, applied }))
    }

    /// A user's unread count.
    pub(crate) async fn unread(
        &self,
        user: UserId,
        Unread { label, muted, .. }: Unread,
    ) -> Result<UnreadCount, ErrorBody> {
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let unread = self.view(move |view| {
            view.unread_with_label(
                &user,
                label.as_ref().map(Label::as_str),
                shown_ms(view, clock_ms),
            )
        });
        let sum = unread.await?;
        let unread = if muted == Some(false) { sum.unmuted } else { sum.all };
        Ok(build!(UnreadCount { unread, applied }))
    }
}
