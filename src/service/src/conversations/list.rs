//! Reading a user's conversations, and arranging their list.

use std::cmp::Reverse;

use roost_api::users::ListQuery;
use roost_protocol as protocol;
use roost_protocol::limits::{MAX_ID_BYTES, MAX_LABEL_BYTES, MAX_PLACE_BYTES};
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    Arrange, CompactString, ConversationOrder, ConversationShown, Conversations, ConversationsPage,
    ErrorBody, ErrorCode, Label, OneConversation, build, format_compact,
};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::conversations::{Activity, ConversationSummary};
use roost_storage::governance::{Controls, Permission};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::store::View;

use super::{conversation_kind_out, terms_out};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::limits::check_text;
use crate::members::role_out;
use crate::messages::message_out;
use crate::reactions::mark_own;
use crate::reads::paging::{BATCH_SIZE, PageSpace};
use crate::reads::{Reads, check_reader, page_limit, shown_ms};
use crate::requests::query::{Query, Reader};
use crate::requests::write::{Encoder, Write};
use crate::retention::retention_out;
use crate::{Backend, Service};

impl Write for Arrange {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let Self { pinned, hidden, unread, cleared_to, .. } = *self;
        Ok(Command::SetPreferences {
            user: by.user.clone(),
            conversation: conversation_id(&self.conversation)?,
            payload: PreferencesUpdate { notifications: None, pinned, hidden, unread, cleared_to },
        })
    }
}

impl Query for Conversations {
    async fn answer(self, by: Reader<'_>) -> Result<ConversationsPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.conversations(by.user, self).await
    }
}

impl Query for OneConversation {
    async fn answer(self, by: Reader<'_>) -> Result<ConversationShown, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.conversation(by.user, &self).await
    }
}

impl Service {
    /// A page of a user's conversations.
    pub async fn conversations(
        &self,
        _: &Backend,
        user: &str,
        query: ListQuery,
    ) -> Result<ConversationsPage, ErrorBody> {
        let ListQuery { order, after, limit, local, label, .. } = query;
        let invalid_label =
            || bad_request(format!("`label` must be 1 to {MAX_LABEL_BYTES} bytes long"));
        let label = label.map(|text| Label::new(&text).ok_or_else(invalid_label)).transpose()?;
        let is_by_activity = order == Some(ConversationOrder::Activity);
        let max = if is_by_activity { MAX_PLACE_BYTES } else { MAX_ID_BYTES };
        check_text("after", after.as_deref(), max).map_err(|why| bad_request(why.message))?;
        let user = user_id(user)?;
        self.read_barrier_unless(local).await?;
        let page = build!(Conversations { order, after, limit, label });
        self.reads.conversations(user, page).await
    }
}

impl Reads {
    /// A page of the user's conversations.
    pub async fn conversations(
        &self,
        user: UserId,
        request: Conversations,
    ) -> Result<ConversationsPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let order = request.order.unwrap_or(ConversationOrder::Id);
        let after = Cursor::read(order, request.after.as_deref())?;
        let (applied, has_mark) = (self.cluster.applied(), request.mark);
        let clock_ms = self.cluster.unix_ms();
        let found = self.view(move |view| {
            let label = request.label.as_ref().map(Label::as_str);
            conversations_page(view, clock_ms, (&user, label), after, limit, request.times)
        });
        let (conversations, next) = found.await?;
        let mark = self.mark_if(has_mark)?;
        Ok(build!(ConversationsPage { conversations, more: next.is_some(), next, applied, mark }))
    }

    /// One conversation of the user's.
    pub(crate) async fn conversation(
        &self,
        user: UserId,
        request: &OneConversation,
    ) -> Result<ConversationShown, ErrorBody> {
        let (id, times) = (conversation_id(&request.conversation)?, request.times);
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let found = self.view(move |view| {
            if let Err(rejection) = check_reader(view, &id, Some(&user))? {
                return Ok(Err(rejection));
            }
            let now_ms = shown_ms(view, clock_ms);
            let summary = view.conversation_of(&user, &id, now_ms)?;
            let banned = match &summary {
                Some(summary) if summary.role.runs() => view.banned(&id)?,
                _ => Default::default(),
            };
            let summary = summary
                .map(|summary| summary_for_member(view, &user, summary, now_ms, times, None))
                .transpose()?;
            Ok(Ok(summary.map(|summary| (summary, banned))))
        });
        // The user may have just left.
        let not_a_member = || error(ErrorCode::NotAMember, "not a member of this conversation");
        let (conversation, banned) = found.await??.ok_or_else(not_a_member)?;
        let banned = banned.into_iter().map(CompactString::from).collect();
        let mark = self.mark_if(request.mark)?;
        Ok(build!(ConversationShown { conversation, banned, applied, mark }))
    }
}

/// A pagination cursor for each sort order.
enum Cursor {
    ById(Option<ConversationId>),
    ByActivity(Option<Activity>),
}

impl Cursor {
    /// The cursor that a page's `next` named.
    fn read(order: ConversationOrder, after: Option<&str>) -> Result<Self, ErrorBody> {
        Ok(match order {
            ConversationOrder::Id => {
                Self::ById(field("after", after.map(conversation_id).transpose())?)
            }
            ConversationOrder::Activity => Self::ByActivity(match after {
                None => None,
                Some(after) => {
                    let invalid_cursor =
                        || bad_request("`after` must be the `next` value of a previous page");
                    let (at_ms, id) = after.split_once('.').ok_or_else(invalid_cursor)?;
                    let at_ms = Reverse(at_ms.parse().map_err(|_| invalid_cursor())?);
                    Some(Activity { at_ms, id: conversation_id(id).map_err(|_| invalid_cursor())? })
                }
            }),
        })
    }

    /// Encodes the cursor as a page's `next`.
    fn next(&self) -> Option<CompactString> {
        match self {
            Self::ById(id) => id.clone().map(CompactString::from),
            Self::ByActivity(cursor) => cursor
                .as_ref()
                .map(|Activity { at_ms: Reverse(at_ms), id }| format_compact!("{at_ms}.{id}")),
        }
    }
}

/// A page of the user's conversations, and the next one's `after` if there is more.
fn conversations_page(
    view: &View<'_>,
    clock_ms: u64,
    (user, label): (&UserId, Option<&str>),
    mut after: Cursor,
    limit: usize,
    times: bool,
) -> Result<(Vec<protocol::ConversationSummary>, Option<CompactString>), Fault> {
    let now_ms = shown_ms(view, clock_ms);
    let mut space = PageSpace(MAX_PAGE_BYTES);
    let mut found = Vec::new();
    loop {
        let chunk = BATCH_SIZE.min(limit - found.len());
        let (page, more): (Vec<_>, bool) = match &after {
            Cursor::ById(id) => {
                let (page, more) = view.labelled((user, label), id.as_ref(), chunk, now_ms)?;
                let entries =
                    page.into_iter().map(|entry| (Cursor::ById(Some(entry.id.clone())), entry));
                (entries.collect(), more)
            }
            Cursor::ByActivity(cursor) => {
                let (page, more) =
                    view.labelled_by_activity((user, label), cursor.as_ref(), chunk, now_ms)?;
                let entries = page
                    .into_iter()
                    .map(|(cursor, entry)| (Cursor::ByActivity(Some(cursor)), entry));
                (entries.collect(), more)
            }
        };
        let empty = page.is_empty();
        for (cursor, summary) in page {
            let position = match &cursor {
                Cursor::ByActivity(position) => position.as_ref(),
                Cursor::ById(_) => None,
            };
            let summary = summary_for_member(view, user, summary, now_ms, times, position)?;
            if !space.take(summary.encoded_bound(), found.is_empty()) {
                return Ok((found, after.next()));
            }
            after = cursor;
            found.push(summary);
        }
        if !more || empty || found.len() >= limit {
            return Ok((found, after.next().filter(|_| more)));
        }
    }
}

/// A conversation's entry in a member's list, including that member's reactions to its newest message.
fn summary_for_member(
    view: &View<'_>,
    user: &UserId,
    mut summary: ConversationSummary,
    now_ms: u64,
    times: bool,
    position: Option<&Activity>,
) -> Result<protocol::ConversationSummary, Fault> {
    if let Some(last) = &mut summary.last {
        view.count_replies(&summary.id, last, now_ms)?;
    }
    let own_reactions =
        summary.last.as_ref().map(|last| view.reacts(user, &summary.id, last)).transpose()?;
    let mentions_only = summary.preferences.is_quiet && view.mentions_only(&summary.id, user)?;
    let mut controls = view.controls(&summary.id)?;
    let conversation = (&summary.id, &summary.record, &controls);
    let may = view.allowed_actions((user, summary.role), conversation, now_ms)?;
    let label = view.label_for(&summary.id, user)?;
    // Released clients accept no third value for these. The stored terms have `admins`.
    for permission in [Permission::Write, Permission::Add, Permission::Change] {
        controls.set(permission, None);
    }
    let mut terms = terms_out(summary.record.terms, &controls);
    terms
        .join
        .take_if(|_| summary.record.kind == roost_storage::conversations::ConversationKind::Direct);
    let stale_at_ms = if times { view.stale_at_ms(user, &summary, now_ms)? } else { None };
    let active_at_ms = match position {
        _ if !times => None,
        Some(position) => Some(position.at_ms.0),
        None => view.active_at_ms(user, &summary.id)?,
    };
    let delivered_to = if times { view.delivered_to(&summary.id, &summary.record)? } else { 0 };
    let mut summary = summary_out(summary);
    summary.delivered_to = (delivered_to > 0).then_some(delivered_to);
    (summary.active_at_ms, summary.stale_at_ms) = (active_at_ms, stale_at_ms);
    (summary.mentions_only, summary.terms, summary.label) = (mentions_only, terms, label);
    summary.may = Some(may.into_iter().map(CompactString::const_new).collect());
    if let Some((last, own_reactions)) = summary.last.as_mut().zip(own_reactions) {
        mark_own(last, &own_reactions);
    }
    Ok(summary)
}

/// A conversation in its member's list, as an export shows it. [`summary_for_member`] completes it for clients.
pub(crate) fn summary_out(summary: ConversationSummary) -> protocol::ConversationSummary {
    let (record, preferences) = (summary.record, summary.preferences);
    build!(protocol::ConversationSummary {
        id: summary.id.into(),
        kind: conversation_kind_out(record.kind),
        name: record.name.map(CompactString::from),
        role: role_out(summary.role),
        tail: record.tail,
        read: summary.read,
        unread: summary.unread,
        last: summary.last.map(message_out),
        with: summary.with.map(CompactString::from),
        member_count: summary.members as u64,
        notifications: !preferences.is_quiet,
        mentions: summary.mentions,
        picture: summary.card.picture,
        data: summary.card.data,
        version: summary.card.version,
        pins: summary.card.pinned,
        terms: terms_out(
            roost_storage::conversations::Terms { is_open: None, ..record.terms },
            &Controls::default()
        ),
        muted_until_ms: summary.muted_until_ms,
        pinned: preferences.is_pinned,
        hidden: preferences.is_hidden(record.tail),
        marked_unread: preferences.is_marked_unread(summary.read),
        new_ttl_ms: record.new_ttl_ms,
        cleared_to: preferences.cleared_to,
        retention: (record.retention != roost_storage::retention::Retention::Forever)
            .then(|| retention_out(record.retention)),
    })
}
