//! Exports for a legal hold: a user's conversations, and what they have lost.
//!
//! A message that has expired is hidden at once, and copied only when it is deleted. So a conversation's losses are read in two
//! passes: the hidden messages, and then the copies. One that is deleted in between is in the second.

use roost_api::imports::{Loss, PageQuery, PreservedMessage, PreservedPage, TakenPart};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::legal_holds::{self, Preserved};
use roost_storage::messages::Message;
use roost_storage::{Fault, codec};

use super::export::Export;
use crate::convert::{conversation_id, user_id};
use crate::directory::{bad_cursor, conversation_entry};
use crate::errors::{error, field};
use crate::reads::{page_limit, shown_ms};
use crate::{Admin, Requester, Service};
use roost_protocol::size::MAX_PAGE_BYTES;

/// Messages that are read at a time.
const BATCH_SIZE: usize = 50;

/// Where a page begins.
#[derive(Clone, Copy)]
enum Cursor {
    /// After this sequence.
    Hidden(u64),
    /// After this sequence and version.
    Copies(u64, u64),
}

impl Cursor {
    fn parse(text: &str) -> Option<Self> {
        match text.split_once('.') {
            Some((seq, version)) => Some(Self::Copies(seq.parse().ok()?, version.parse().ok()?)),
            None => text.parse().ok().map(Self::Hidden),
        }
    }

    fn text(self) -> String {
        match self {
            Self::Hidden(seq) => seq.to_string(),
            Self::Copies(seq, version) => format!("{seq}.{version}"),
        }
    }
}

impl Export<'_, '_> {
    fn lost(
        &self,
        message: Message,
        loss: Loss,
        lost_at_ms: u64,
    ) -> Result<PreservedMessage, Fault> {
        Ok(PreservedMessage {
            version: message.version(),
            message: self.message(message)?,
            loss,
            lost_at_ms,
        })
    }

    /// Appends the next few to `out`. Returns where to continue, and the bytes that it has read.
    fn step(
        &self,
        at: Cursor,
        out: &mut Vec<PreservedMessage>,
    ) -> Result<(Option<Cursor>, usize), Fault> {
        let (Self { view, id, record, now_ms, .. }, count) =
            (self, BATCH_SIZE.min(self.limit - out.len()));
        let mut bytes = 0;
        match at {
            Cursor::Hidden(after) if after >= record.tail => Ok((Some(Cursor::Copies(0, 0)), 0)),
            Cursor::Hidden(after) => {
                let from = record.head().max(after + 1);
                let to = record.tail.min(from + count as u64 - 1);
                for message in view.stored_messages(id, from, to)? {
                    bytes += codec::encoded_len(&message);
                    if message.has_content()
                        && view.message(id, None, message.seq, *now_ms)?.is_none()
                    {
                        out.push(self.lost(message, Loss::Expired, *now_ms)?);
                    }
                }
                Ok((Some(Cursor::Hidden(to)), bytes))
            }
            Cursor::Copies(seq, version) => {
                let mut next = None;
                for Preserved { message, loss, lost_at_ms, .. } in
                    view.preserved(id, (seq, version), count)?
                {
                    let loss = match loss {
                        legal_holds::Loss::Edited => Loss::Edited,
                        legal_holds::Loss::Recalled => Loss::Recalled,
                        legal_holds::Loss::Expired | legal_holds::Loss::Released => Loss::Expired,
                        legal_holds::Loss::UserDeleted => Loss::UserDeleted,
                    };
                    bytes += codec::encoded_len(&message);
                    next = Some(Cursor::Copies(message.seq, message.version()));
                    out.push(self.lost(message, loss, lost_at_ms)?);
                }
                Ok((next, bytes))
            }
        }
    }
}

impl Service {
    /// A page of what a conversation has lost under a legal hold.
    pub async fn preserved(
        &self,
        _: &Admin,
        id: &str,
        query: PageQuery,
    ) -> Result<PreservedPage, ErrorBody> {
        let (id, limit) = (conversation_id(id)?, page_limit(query.limit)?);
        let mut next =
            Some(Cursor::parse(query.after.as_deref().unwrap_or("0")).ok_or_else(bad_cursor)?);
        self.read_barrier().await?;
        let clock_ms = self.unix_ms();
        let found = self.reads.view(move |view| {
            let Some(record) = view.conversation(&id)? else { return Ok(None) };
            if !view.is_under_hold(&id)? {
                return Ok(Some(PreservedPage::default()));
            }
            let now_ms = shown_ms(view, clock_ms);
            let export = Export { view, id, record, limit, has_restrictions: false, now_ms };
            let (mut messages, mut bytes) = (Vec::new(), 0);
            while let Some(at) = next.filter(|_| messages.len() < limit && bytes < MAX_PAGE_BYTES) {
                let read;
                (next, read) = export.step(at, &mut messages)?;
                bytes += read;
            }
            Ok(Some(PreservedPage { messages, next: next.map(Cursor::text) }))
        });
        let found = Requester::Export.scope(found).await?;
        found.ok_or_else(|| error(ErrorCode::NotFound, "conversation not found"))
    }

    /// A page of the conversations that a legal hold on a user would cover.
    pub async fn taken_part(
        &self,
        _: &Admin,
        user: &str,
        query: PageQuery,
    ) -> Result<TakenPart, ErrorBody> {
        let (user, limit) = (user_id(user)?, page_limit(query.limit)?);
        let after = field("after", query.after.as_deref().map(conversation_id).transpose())?;
        self.read_barrier().await?;
        let found = self.reads.view(move |view| {
            let ids = view.conversations_with(&user, after.as_ref(), limit)?;
            let next = ids.get(limit - 1).map(ToString::to_string);
            let entries = ids.into_iter().filter_map(|id| conversation_entry(view, id).transpose());
            Ok(TakenPart { conversations: entries.collect::<Result<_, _>>()?, next })
        });
        found.await
    }
}
