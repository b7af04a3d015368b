//! What a user asks of its relations, and of one conversation.

use std::collections::BTreeMap;

use roost_protocol::limits::MAX_PROFILES;
use roost_protocol::reply::{
    ConversationShown, Profiles, Reacting, ReactionsPage, RelationsPage, UnreadCount,
};
use roost_protocol::request::{OneConversation, QueryProfiles, Reactions, Relations};
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    self as protocol, AnyAnswer, CompactString, ConversationKind, ErrorBody, ErrorCode,
    SummaryAdditions, WholeAnswer,
};
use roost_storage::model::UserId;
use roost_storage::note::About;
use roost_storage::store::HistoryRange;

use super::pieces::{fitting, own_summary, shown_ms};
use super::{Reads, check_reader, page_limit};
use crate::convert::{conversation_id, joining_out, relation_out, user_id, user_ids};
use crate::errors::error;
use crate::limits::{PROFILES_THAT_FIT, check_count};
use crate::notes::decode_profile;

impl Reads {
    /// What users show of themselves.
    pub(crate) async fn profiles(&self, request: &QueryProfiles) -> Result<Profiles, ErrorBody> {
        check_count("users", request.users.len(), MAX_PROFILES)?;
        let users = user_ids(&request.users)?;
        let found = self.view(move |view| {
            let mut found = Profiles::new();
            for user in users {
                let note = view.note(&About::User(user.clone()))?;
                let profile = note.and_then(|note| decode_profile(&note));
                found.extend(profile.map(|profile| (user.into(), profile)));
            }
            Ok(found)
        });
        let found = found.await?;
        // JSON is the longer encoding.
        let bytes = || serde_json::to_vec(&found).map_or(usize::MAX, |json| json.len());
        if found.len() > PROFILES_THAT_FIT && bytes() > MAX_PAGE_BYTES {
            let message = format!(
                "the profiles of these `users` do not fit in one frame; request at most {PROFILES_THAT_FIT}"
            );
            return Err(error(ErrorCode::TooLarge, message));
        }
        Ok(found)
    }

    /// A page of the user's relations.
    pub async fn relations(
        &self,
        user: UserId,
        request: Relations,
    ) -> Result<RelationsPage, ErrorBody> {
        let limit = page_limit(request.limit)?;
        let after = request.after.as_deref().map(user_id).transpose()?;
        let applied = self.cluster.applied();
        let found = self.view(move |view| {
            let (page, more) = view.relations(&user, after.as_ref(), limit)?;
            let page = page.into_iter().map(|(other, relation)| relation_out(other, relation));
            Ok(fitting(page, protocol::Relation::encoded_bound, more))
        });
        let (relations, more) = found.await?;
        let next = relations.last().filter(|_| more).map(|last| last.user.clone());
        Ok(RelationsPage { relations, more, next, applied })
    }

    /// Adds to an answer for this user what its type has no place for.
    pub async fn whole(&self, user: UserId, ok: AnyAnswer) -> Result<WholeAnswer, ErrorBody> {
        let mut answer = WholeAnswer::from(ok);
        let mut asked = Vec::new();
        for one in answer.conversations() {
            let may_be_open = one.kind != ConversationKind::Direct;
            if may_be_open || !one.notifications {
                asked.push((conversation_id(&one.id)?, may_be_open, !one.notifications));
            }
        }
        if !asked.is_empty() {
            let found = self.view(move |view| {
                let mut found = BTreeMap::new();
                for (id, may_be_open, is_quiet) in asked {
                    let mut additions = SummaryAdditions::default();
                    additions.mentions_only = is_quiet && view.mentions_only(&id, &user)?;
                    if may_be_open {
                        additions.join =
                            view.conversation(&id)?.and_then(|it| joining_out(it.terms));
                    }
                    if additions != SummaryAdditions::default() {
                        found.insert(CompactString::from(id), additions);
                    }
                }
                Ok(found)
            });
            answer.additions = found.await?;
        }
        Ok(answer)
    }

    /// One conversation of the user's.
    pub(crate) async fn conversation(
        &self,
        user: UserId,
        request: &OneConversation,
    ) -> Result<ConversationShown, ErrorBody> {
        let id = conversation_id(&request.conversation)?;
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let found = self.view(move |view| {
            if let Err(refusal) = check_reader(view, &id, Some(&user))? {
                return Ok(Err(refusal));
            }
            let now_ms = shown_ms(view, clock_ms);
            let summary = view.conversation_of(&user, &id, now_ms)?;
            let banned = match &summary {
                Some(summary) if summary.role.runs() => view.banned(&id)?,
                _ => Default::default(),
            };
            let summary =
                summary.map(|summary| own_summary(view, &user, summary, now_ms)).transpose()?;
            Ok(Ok(summary.map(|summary| (summary, banned))))
        });
        // Who left a moment ago is no member either.
        let gone = || error(ErrorCode::NotAMember, "not a member of this conversation");
        let (conversation, banned) = found.await??.ok_or_else(gone)?;
        let banned = banned.into_iter().map(CompactString::from).collect();
        Ok(ConversationShown { conversation, banned, applied })
    }

    /// How much a user has not read.
    pub(crate) async fn unread(&self, user: UserId) -> Result<UnreadCount, ErrorBody> {
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let unread = self.view(move |view| view.unread_in_all(&user, shown_ms(view, clock_ms)));
        Ok(UnreadCount { unread: unread.await?, applied })
    }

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
            if let Err(refusal) = check_reader(view, &id, Some(&user))? {
                return Ok(Err(refusal));
            }
            let range = HistoryRange::Before(request.seq.saturating_add(1));
            let page = view.history(&id, Some(&user), range, 1, shown_ms(view, clock_ms))?;
            let message = page.messages.into_iter().find(|message| message.seq == request.seq);
            let Some(message) = message else {
                return Ok(Err(error(ErrorCode::NotFound, "message not found")));
            };
            let (page, more) = view.reactions(&id, &message, after.as_ref(), limit)?;
            let page = page.into_iter().map(|(user, texts)| Reacting { user: user.into(), texts });
            Ok(Ok(fitting(page, Reacting::encoded_bound, more)))
        });
        let (reactions, more) = found.await??;
        let next = reactions.last().filter(|_| more).map(|last| last.user.clone());
        Ok(ReactionsPage { reactions, more, next, applied })
    }
}
