//! Conversations, their members, and messages on behalf of users.

use roost_api::conversations::{
    Conversation, ConversationChange, HistoryQuery, MembersQuery, Membership, MessageChange,
    NewConversation, NewMessage, NewMute, NotificationsChange, RetentionChange, RoleChange,
};
use roost_api::{Deleted, Freshness};
use roost_protocol::operation::AddMembers;
use roost_protocol::reply::{
    Created, Described, HistoryPage, MembersCount, MembersPage, Noted, Sent,
};
use roost_protocol::request::{
    Ban, ChangeConversation, ChangeMembers, CreateConversation, Edit, History, Members, Mute,
    SendMessage, SetNotifications, SetRetention, SetRole,
};
use roost_protocol::{Additions, ErrorBody, ErrorCode, Extras, Post, Target, Terms, WholeTerms};
use roost_storage::command::{Actor, Attempt, Command, Revision, Target as Recipient, Wanted};
use roost_storage::model::Tone;
use roost_storage::store::HistoryRange;

use super::field;
use crate::commands::added::{self, Changes};
use crate::convert::{
    client_id, conversation_id, conversation_kind_out, message_body, retention_out, role_out,
    user_id, whole_terms_out,
};
use crate::errors::{bad_request, error};
use crate::reads::shown_ms;
use crate::{Backend, Service, commands};

/// Members that a conversation is shown with; all are in pages.
const MEMBERS_NAMED: usize = 5_000;

/// The sender of a system message that names none.
const SYSTEM_SENDER: &str = "system";

/// An idempotency key that no other request has.
fn unique_key(attempt: Attempt) -> String {
    format!("http-{:016x}", attempt.0)
}

impl Service {
    /// Creates a conversation.
    pub async fn create_conversation(
        &self,
        _: &Backend,
        wanted: NewConversation,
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
        } = wanted;
        let owner = owner.as_ref().or(members.first());
        let owner = owner
            .ok_or_else(|| bad_request("`owner` or at least one entry in `members` is required"))?;
        let owner = field("owner", user_id(owner))?;
        field("members", members.iter().try_for_each(|member| user_id(member).map(drop)))?;
        let attempt = Attempt(rand::random());
        let client_id = client_id.unwrap_or_else(|| unique_key(attempt).into());
        let request = CreateConversation { kind, members, name, retention, client_id };
        let mut additions = Additions::default();
        (additions.picture, additions.data, additions.terms) = (picture, Some(data), terms);
        let command =
            added::create((owner, true), request, added::details(key, additions)?, attempt)?;
        self.execute_as::<CreateConversation>(command).await
    }

    /// A conversation, with its first members.
    pub async fn conversation(
        &self,
        _: &Backend,
        id: &str,
        freshness: Freshness,
    ) -> Result<Conversation, ErrorBody> {
        let id = conversation_id(id)?;
        self.refreshed(freshness.local).await?;
        let applied = self.cluster.applied();
        let found = self.reads.view(move |view| {
            let Some(record) = view.conversation(&id)? else { return Ok(None) };
            let members = view.members_after(&id, None, MEMBERS_NAMED)?;
            let (member_count, card) = (view.member_count(&id)?, view.card(&id)?);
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
                picture: card.picture,
                data: card.data,
                version: card.version,
                pins: card.pinned,
                terms: whole_terms_out(record.terms),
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
    ) -> Result<Described, ErrorBody> {
        let ConversationChange { version, name, picture, data, terms } = change;
        let WholeTerms { write, add, change, history, join, .. } = terms;
        let terms = Terms { write, add, change, history };
        let change =
            ChangeConversation { conversation: id.into(), version, name, picture, data, terms };
        self.execute_as::<ChangeConversation>(commands::describe(Actor::Admin, change, join)?).await
    }

    /// Deletes a conversation for all of its members.
    pub async fn delete_conversation(&self, by: &Backend, id: &str) -> Result<Deleted, ErrorBody> {
        let conversation = conversation_id(id)?;
        let deleted = self.commit_deletion(Command::DeleteConversation { conversation }).await?;
        tracing::info!(by = by.user.as_str(), conversation = id, "deleted a conversation");
        Ok(deleted)
    }

    /// Sets how long a conversation keeps its messages, including those that it has.
    pub async fn set_retention(
        &self,
        _: &Backend,
        id: &str,
        change: RetentionChange,
    ) -> Result<Noted, ErrorBody> {
        let change = SetRetention { conversation: id.into(), retention: change.retention };
        self.execute_as::<SetRetention>(commands::retain(Actor::Admin, &change)?).await
    }

    /// A page of a conversation's members.
    pub async fn members(
        &self,
        _: &Backend,
        id: &str,
        query: MembersQuery,
    ) -> Result<MembersPage, ErrorBody> {
        let MembersQuery { after, limit, local } = query;
        field("after", after.as_deref().map(user_id).transpose())?;
        self.refreshed(local).await?;
        self.reads
            .members(None, Members { conversation: id.into(), after, limit, applied: None })
            .await
    }

    /// Adds a member, or removes one.
    pub async fn set_membership(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        on: bool,
    ) -> Result<MembersCount, ErrorBody> {
        let change = ChangeMembers { conversation: id.into(), members: vec![user.into()] };
        let command = if on { commands::add_members } else { commands::remove_members };
        self.execute_as::<AddMembers>(command(Actor::Admin, &change)?).await
    }

    /// Changes a member's role.
    pub async fn set_role(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        change: RoleChange,
    ) -> Result<Noted, ErrorBody> {
        let change = SetRole { conversation: id.into(), user: user.into(), role: change.role };
        self.execute_as::<SetRole>(commands::set_role(Actor::Admin, &change)?).await
    }

    /// Mutes a member, or with `None` ends the mute.
    pub async fn set_mute(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        mute: Option<NewMute>,
    ) -> Result<Noted, ErrorBody> {
        let (until_ms, on) = (mute.and_then(|mute| mute.until_ms), mute.is_some());
        let change = Mute { conversation: id.into(), user: user.into(), until_ms, on };
        self.execute_as::<Mute>(commands::mute(Actor::Admin, &change)?).await
    }

    /// Bans a user, or ends the ban.
    pub async fn set_ban(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        on: bool,
    ) -> Result<Noted, ErrorBody> {
        let change = Ban { conversation: id.into(), user: user.into(), on };
        self.execute_as::<Ban>(commands::ban(Actor::Admin, &change)?).await
    }

    /// Turns a member's notifications on or off.
    pub async fn set_notifications(
        &self,
        _: &Backend,
        id: &str,
        user: &str,
        change: NotificationsChange,
    ) -> Result<Noted, ErrorBody> {
        let (conversation, user) = (conversation_id(id)?, user_id(user)?);
        let command = match (change.on, change.mentions) {
            (false, Some(true)) => Command::NotifyOfMentions { user, conversation },
            (on, _) => commands::set_notifications(conversation, user, on),
        };
        self.execute_as::<SetNotifications>(command).await
    }

    /// A page of a conversation's messages.
    pub async fn history(
        &self,
        _: &Backend,
        id: &str,
        query: HistoryQuery,
    ) -> Result<HistoryPage, ErrorBody> {
        let HistoryQuery { before, after, thread, limit, local } = query;
        self.refreshed(local).await?;
        let page = History { conversation: id.into(), before, after, limit, applied: None };
        self.reads.history(None, page, thread).await
    }

    /// Sends a message on behalf of a member, or a system message in any name.
    pub async fn send_message(
        &self,
        _: &Backend,
        id: &str,
        wanted: NewMessage,
    ) -> Result<Sent, ErrorBody> {
        let sender = wanted.sender.as_deref().or(wanted.system.then_some(SYSTEM_SENDER));
        let sender =
            field("sender", user_id(sender.ok_or_else(|| bad_request("`sender` is missing"))?))?;
        if wanted.notify && (wanted.silent || !wanted.system) {
            return Err(bad_request("`notify` is for `system` messages that are not `silent`"));
        }
        let needs_no_body =
            (wanted.streaming || !wanted.files.is_empty()) && wanted.body_base64.is_none();
        let body = wanted.body.or_else(|| needs_no_body.then(String::new));
        let message = SendMessage {
            target: Target::Conversation(id.into()),
            client_id: wanted.client_id,
            body: message_body(body, wanted.body_base64)?
                .with_files(wanted.files)
                .in_thread(wanted.thread)
                .streaming(wanted.streaming),
            content_type: wanted.content_type,
            ttl_ms: wanted.ttl_ms,
        };
        let NewMessage { reply_to, mentions, data, silent, system, notify, .. } = wanted;
        let post = Post { message, extras: Box::new(Extras { reply_to, mentions, data, silent }) };
        let tone = match (system, notify) {
            (true, true) => Tone::Notice,
            (true, false) => Tone::System,
            (false, _) => Tone::Normal,
        };
        let mut command = commands::post(sender, post, tone, Attempt(rand::random()))?;
        // Until all nodes are upgraded, its sender must be a member.
        if system
            && self.cluster.store().rules() >= 10
            && let Command::Post { wanted: Wanted::Message { target, .. }, .. } = &mut command
        {
            *target = Recipient::Announcement(conversation_id(id)?);
        }
        self.execute_as::<Post>(command).await
    }

    /// Edits a message, whoever sent it.
    pub async fn edit_message(
        &self,
        _: &Backend,
        id: &str,
        seq: u64,
        change: MessageChange,
    ) -> Result<Noted, ErrorBody> {
        let MessageChange { body, body_base64, data, interrupted, client_id } = change;
        let keeps_body = body.is_none() && body_base64.is_none();
        let body = if keeps_body { Default::default() } else { message_body(body, body_base64)? };
        let attempt = Attempt(rand::random());
        let client_id = client_id.unwrap_or_else(|| unique_key(attempt).into());
        let edit = Edit { conversation: id.into(), seq, client_id, body };
        let changes = Changes { keeps_body, data, interrupts: interrupted };
        let command = added::amend(Actor::Admin, edit, changes, attempt)?;
        Ok(Noted { applied: self.execute_as::<Edit>(command).await?.applied })
    }

    /// Recalls a message for all members, whoever sent it.
    pub async fn recall_message(
        &self,
        by: &Backend,
        id: &str,
        seq: u64,
    ) -> Result<Deleted, ErrorBody> {
        let conversation = conversation_id(id)?;
        self.refreshed(false).await?;
        let (place, clock_ms) = (conversation.clone(), self.cluster.unix_ms());
        let found = self.reads.view(move |view| {
            let range = HistoryRange::Before(seq.saturating_add(1));
            let page = view.history(&place, None, range, 1, shown_ms(view, clock_ms))?;
            let Some(message) = page.messages.into_iter().find(|message| message.seq == seq) else {
                return Ok(None);
            };
            // The store knows changes by members alone: the sender, or the conversation's owner.
            if view.role_of(&message.sender, &place)?.is_some() {
                return Ok(Some(Some(message.sender)));
            }
            // One that users joined by themselves may have none.
            let any = view.members_after(&place, None, 1)?.pop().map(|(user, _)| user);
            Ok(Some(view.owner(&place)?.or(any)))
        });
        let not_found = |what: &str| error(ErrorCode::NotFound, what);
        let user = found.await?.ok_or_else(|| not_found("message not found"))?;
        let user =
            user.ok_or_else(|| not_found("no user remains who could recall this message"))?;
        let attempt = Attempt(rand::random());
        let client_id = client_id(&unique_key(attempt))?;
        // That member may have cleared the message, or have joined after it.
        let is_known = self.cluster.store().rules() >= 7;
        let revision = if is_known { Revision::TakeDown } else { Revision::Recall };
        let command = Command::Revise { user, conversation, seq, client_id, attempt, revision };
        let applied = self.commit(command).await?.index;
        tracing::info!(by = by.user.as_str(), conversation = id, seq, "recalled a message");
        Ok(Deleted { deleted: true, applied })
    }
}
