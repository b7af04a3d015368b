//! Reactions to messages.

use roost_protocol::{
    CompactString, ErrorBody, ErrorCode, Message, React, Reacting, Reaction, Reactions,
    ReactionsPage, build,
};
use roost_storage::command::Command;
use roost_storage::messages::HistoryRange;
use roost_storage::model::UserId;
use serde_json::{Value, json};

use crate::convert::{conversation_id, user_id};
use crate::errors::error;
use crate::filter::question::Content;
use crate::reads::paging::fit_to_frame;
use crate::reads::{Reads, check_reader, page_limit, shown_ms};
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};

impl Write for React {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        Ok(Command::React {
            user: by.user.clone(),
            conversation: conversation_id(&self.conversation)?,
            seq: self.seq,
            reaction: self.reaction.clone(),
            on: self.on,
        })
    }
}

impl Content for React {
    fn is_visible(&self) -> bool {
        self.on
    }

    fn filter_payload(&self) -> Value {
        json!({ "conversation": self.conversation, "seq": self.seq, "reaction": self.reaction })
    }
}

impl Query for Reactions {
    async fn answer(self, by: Reader<'_>) -> Result<ReactionsPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.reactions(by.user, self).await
    }
}

impl Reads {
    /// A page of those who react to a message.
    pub(crate) async fn reactions(
        &self,
        user: UserId,
        request: Reactions,
    ) -> Result<ReactionsPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let id = conversation_id(&request.conversation)?;
        let after = request.after.as_deref().map(user_id).transpose()?;
        let (applied, clock_ms) = (self.cluster.applied(), self.cluster.unix_ms());
        let found = self.view(move |view| {
            if let Err(rejection) = check_reader(view, &id, Some(&user))? {
                return Ok(Err(rejection));
            }
            let range = HistoryRange::Before(request.seq.saturating_add(1));
            let page = view.history(&id, Some(&user), range, 1, shown_ms(view, clock_ms))?;
            let message = page.messages.into_iter().find(|message| message.seq == request.seq);
            let Some(message) = message else {
                return Ok(Err(error(ErrorCode::NotFound, "message not found")));
            };
            let (page, more) = view.reactions(&id, &message, after.as_ref(), limit)?;
            let page =
                page.into_iter().map(|(user, texts)| build!(Reacting { user: user.into(), texts }));
            Ok(Ok(fit_to_frame(page, Reacting::encoded_bound, more)))
        });
        let (reactions, more) = found.await??;
        let next = reactions.last().filter(|_| more).map(|last| last.user.clone());
        Ok(build!(ReactionsPage { reactions, more, next, applied }))
    }
}

/// A message's reactions, for clients. One that nobody has any more keeps its slot in the store, and is left out.
pub(crate) fn reactions_out(stored: Vec<roost_storage::reactions::Reaction>) -> Vec<Reaction> {
    stored
        .into_iter()
        .filter(|it| it.count > 0)
        .map(|it| build!(Reaction { text: it.text, count: it.count }))
        .collect()
}

/// Marks the reader's own reactions on a message.
pub(crate) fn mark_own(message: &mut Message, own: &[CompactString]) {
    for reaction in &mut message.reactions {
        reaction.mine = own.contains(&reaction.text);
    }
}
