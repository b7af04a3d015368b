//! Lists and searches the conversations that anybody may join.

use std::sync::Arc;

use roost_protocol::{Browse, BrowsePage, CompactString, ErrorBody, ListedConversation, build};
use roost_storage::Fault;
use roost_storage::governance::Switch;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

use super::{conversation_kind_out, terms_out};
use crate::convert::conversation_id;
use crate::names::{Named, Search, Source};
use crate::policies::rates::Allowance;
use crate::reads::page_limit;
use crate::requests::query::{Query, Reader};
use roost_protocol::size::MAX_PAGE_BYTES;

/// The characters of a topic that are searched.
const TOPIC_CHARS: usize = 200;

pub(crate) const SOURCE: Source = Source { read: names, has_id_words: false };

/// Each listed conversation's name, followed by its topic.
fn names(view: &View<'_>, after: Option<&str>, limit: usize) -> Result<Named, Fault> {
    let named = |id: ConversationId| {
        let mut text =
            CompactString::from(view.conversation(&id)?.and_then(|it| it.name).unwrap_or_default());
        let data = view.card(&id)?.data;
        text.push(' ');
        text.extend(data.get("topic").into_iter().flat_map(|it| it.chars().take(TOPIC_CHARS)));
        Ok((id.into(), Some(text)))
    };
    let ids = view.listed_after(after.and_then(|it| it.parse().ok()).as_ref(), limit)?;
    ids.into_iter().map(named).collect()
}

/// A conversation, if this user may find it.
fn listed(
    view: &View<'_>,
    user: &UserId,
    id: ConversationId,
    with_archived: bool,
) -> Result<Option<ListedConversation>, Fault> {
    let controls = view.controls(&id)?;
    if controls.is_on(Switch::Archived) && !with_archived || !view.is_listed_for(user, &id)? {
        return Ok(None);
    }
    let Some(record) = view.conversation(&id)? else { return Ok(None) };
    let card = view.card(&id)?;
    Ok(Some(build!(ListedConversation {
        kind: conversation_kind_out(record.kind),
        name: record.name.map(CompactString::from),
        picture: card.picture,
        data: card.data,
        member_count: view.listed_member_count(&id)?,
        terms: terms_out(record.terms, &controls),
        joined: view.role_of(user, &id)?.is_some(),
        readable: view.may_read(user, &id)?,
        id: id.into()
    })))
}

impl Query for Browse {
    async fn answer(self, by: Reader<'_>) -> Result<BrowsePage, ErrorBody> {
        let (service, mut limit) = (by.service, page_limit(self.limit)?);
        let id = self.conversation.as_deref().map(conversation_id).transpose()?;
        if by.device.is_some() && id.is_none() {
            service.meter_fixed(&by.user, Allowance::Searches)?;
        }
        by.catch_up(self.applied).await?;
        let (user, hub, applied) = (by.user, Arc::clone(&service.hub), service.cluster.applied());
        let found = service.reads.view(move |view| {
            if id.is_some() || view.access(&user)?.is_guest() {
                let one = id.map(|id| listed(view, &user, id, true)).transpose()?;
                return Ok(Ok((Vec::from_iter(one.flatten()), None)));
            }
            loop {
                let search = match Search::new(
                    self.text.as_deref().unwrap_or_default(),
                    self.after.as_deref(),
                    limit,
                ) {
                    Ok(search) => search,
                    Err(why) => return Ok(Err(why)),
                };
                let show = |id| listed(view, &user, id, self.archived);
                let (page, next) = search.run((&hub.listed, view), None, || Ok(None), show)?;
                // The cursor is that of the last one, so a page that fits no frame is found again.
                if page.iter().map(ListedConversation::encoded_bound).sum::<usize>()
                    <= MAX_PAGE_BYTES
                {
                    return Ok(Ok((page, next)));
                }
                limit = page.len() / 2;
            }
        });
        let (conversations, next) = found.await??;
        Ok(build!(BrowsePage {
            conversations,
            more: next.is_some(),
            next: next.map(Into::into),
            applied
        }))
    }
}
