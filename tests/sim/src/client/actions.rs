//! A simulated client's operations other than plain chat. The match is exhaustive, so a new protocol operation does not
//! compile until it is issued here.

use roost_checker::history::Answer;
use roost_protocol::limits::{
    MAX_GREETING_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PUSH_TOKEN_BYTES, MAX_REACTION_BYTES,
};
use roost_protocol::{
    Arrange, Ban, ChangeConversation, CompactString, Conversations, Edit, MarkRead, Members, Mute,
    OneConversation, Past, Pin, Ping, Profile, QueryPresence, QueryProfiles, React, Reactions,
    Recall, Relations, Request, RequestKind, Retention, Role, SetNotifications, SetPush,
    SetRelation, SetRetention, SetRole, Terms, Typing, Unread, Who, build,
};

use super::{Client, KnownMessage};
use crate::connection::Connection;
use crate::record::Caller;

/// Operations that change what readers see of messages, and so are drawn more often.
const FREQUENT: [RequestKind; 4] =
    [RequestKind::Edit, RequestKind::Recall, RequestKind::React, RequestKind::Read];
/// Operations target one of this many recent messages.
const RECENT: usize = 30;

impl Client {
    /// Issues any operation.
    pub(super) async fn act(&mut self, connection: &mut Connection, caller: Caller) -> bool {
        let kinds = if self.random.percent(30) { &FREQUENT[..] } else { RequestKind::ALL };
        let kind = *self.random.pick(kinds);
        if kind == RequestKind::CreateConversation {
            return self.create(connection, caller).await;
        }
        let Some(operation) = self.operation(kind) else { return true };
        let call = self.begin(caller, &operation);
        match connection.call(operation).await {
            Ok(ok) => {
                self.applied = self.applied.max(ok.applied());
                self.shared.record.ok(caller, call, Answer::of(&ok));
                true
            }
            result => self.record_failure(caller, call, result),
        }
    }

    /// One of the newest messages that its user sent, or that are in its groups.
    fn message(&mut self) -> Option<KnownMessage> {
        let groups = if self.random.percent(50) { self.own_groups() } else { Vec::new() };
        let all = self.shared.messages.lock();
        let is_candidate = |known: &&KnownMessage| {
            known.sender == self.user || groups.contains(&known.conversation)
        };
        let candidates: Vec<&KnownMessage> =
            all.iter().rev().filter(is_candidate).take(RECENT).collect();
        (!candidates.is_empty()).then(|| (*self.random.pick(&candidates)).clone())
    }

    fn flag(&mut self) -> Option<bool> {
        *self.random.pick(&[None, Some(true), Some(false)])
    }

    fn maybe_text(&mut self, limit: usize) -> Option<CompactString> {
        self.random.percent(60).then(|| self.text(limit))
    }

    /// An operation of this kind; none if there is nothing to refer to yet, or sessions issue it otherwise.
    fn operation(&mut self, kind: RequestKind) -> Option<Request> {
        use {Request as O, RequestKind as K};
        let KnownMessage { conversation, seq, .. } = self.message()?;
        let groups = self.own_groups();
        let group =
            if groups.is_empty() { &conversation } else { self.random.pick(&groups) }.clone();
        let (user, on, applied) = (self.any_user(), self.random.percent(60), Some(self.applied));
        Some(match kind {
            K::Edit => {
                let client_id = self.client_id();
                let body = Some(format!("{client_id} edited").into());
                O::Edit(build!(Edit { conversation, seq, client_id, body }))
            }
            K::Recall => {
                O::Recall(build!(Recall { conversation, seq, client_id: self.client_id() }))
            }
            K::React => {
                let long = "!".repeat(MAX_REACTION_BYTES);
                let reaction = (*self.random.pick(&["+1", "+1", "❤", &long])).into();
                O::React(build!(React { conversation, seq, reaction, on }))
            }
            K::Read => O::Read(build!(MarkRead { conversation, seq, lazy: seq.is_multiple_of(5) })),
            K::Pin => O::Pin(build!(Pin { conversation, seq, on })),
            K::Arrange => O::Arrange(build!(Arrange {
                conversation,
                pinned: self.flag(),
                hidden: self.flag(),
                unread: self.flag(),
                cleared_to: self.random.percent(25).then_some(seq)
            })),
            K::SetRetention => {
                let ttl_ms = *self.random.pick(&[2_000, 60_000, 10 * 24 * 3_600_000]);
                let all =
                    [Retention::Forever, Retention::UntilDelivered, Retention::Ttl { ttl_ms }];
                O::SetRetention(build!(SetRetention {
                    conversation,
                    retention: *self.random.pick(&all)
                }))
            }
            K::SetRole => {
                let role =
                    *self.random.pick(&[Role::Admin, Role::Admin, Role::Member, Role::Owner]);
                O::SetRole(build!(SetRole { conversation: group, user, role }))
            }
            K::Mute => O::Mute(build!(Mute { conversation: group, user, on })),
            K::Ban => O::Ban(build!(Ban { conversation: group, user, on })),
            K::ChangeConversation => O::ChangeConversation(self.change(group)),
            K::SetRelation => O::SetRelation(build!(SetRelation {
                user,
                contact: self.flag(),
                text: self.maybe_text(MAX_GREETING_BYTES),
                remark: self.maybe_text(MAX_NAME_BYTES),
                blocked: self.flag()
            })),
            K::SetProfile => O::SetProfile(build!(Profile {
                name: self.maybe_text(MAX_NAME_BYTES),
                picture: self.maybe_text(MAX_PICTURE_BYTES),
                data: self.data()
            })),
            K::SetPush => {
                O::SetPush(build!(SetPush { token: self.maybe_text(MAX_PUSH_TOKEN_BYTES) }))
            }
            K::SetNotifications => {
                O::SetNotifications(build!(SetNotifications { conversation, on }))
            }
            K::Typing => O::Typing(build!(Typing { conversation })),
            K::Ping => O::Ping(Ping::default()),
            K::Presence => O::Presence(build!(QueryPresence { users: vec![user] })),
            K::Profiles => O::Profiles(build!(QueryProfiles { users: vec![user] })),
            K::Conversations => O::Conversations(build!(Conversations { applied })),
            K::Conversation => O::Conversation(build!(OneConversation { conversation, applied })),
            K::Members => O::Members(build!(Members { conversation, applied })),
            K::Relations => O::Relations(build!(Relations { applied })),
            K::Unread => O::Unread(build!(Unread { applied })),
            K::Reactions => O::Reactions(build!(Reactions { conversation, seq, applied })),
            _ => return None,
        })
    }

    fn change(&mut self, conversation: CompactString) -> ChangeConversation {
        let mut permission =
            || *self.random.pick(&[None, None, None, Some(Who::Members), Some(Who::Admins)]);
        let (write, add, change) = (permission(), permission(), permission());
        let history = *self.random.pick(&[None, None, Some(Past::All), Some(Past::Joined)]);
        build!(ChangeConversation {
            conversation,
            name: self.maybe_text(MAX_NAME_BYTES),
            picture: self.maybe_text(MAX_PICTURE_BYTES),
            data: self.random.percent(50).then(|| self.data()),
            terms: build!(Terms { write, add, change, history })
        })
    }
}
