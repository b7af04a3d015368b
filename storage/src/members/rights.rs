//! Authorization within a conversation, for all handlers and queries.
//!
//! [`Action::rule`] lists what each action requires: a role, the conversation's permissions, and no mute or block.
//! [`Rights::hidden_to`] says which messages are hidden from a member, for every action.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use super::keys;
use super::model::Role;
use super::query::MemberLookup;
use crate::command::{Actor, Ground, Rejection};
use crate::conversations::direct::Direct;
use crate::conversations::{ConversationKind, ConversationRecord, Terms, Who};
use crate::imports::record::check_not_held;
use crate::model::{ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::relations::{Contact, RelationLookup as _};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata;
use crate::store::tx::{Head, Refusal, Tx};
use crate::users::query::DeletionLookup as _;
use crate::{Fault, version};

/// A member's action in a conversation, other than reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Sends a message, or shows that it is typing one.
    Write,
    Edit,
    Recall,
    /// Ends a streaming message with its text so far.
    Stop,
    React,
    Pin,
    /// Changes the name, picture or data.
    Describe,
    SetTerms,
    SetRetention,
    Add,
    Remove,
    Leave,
    SetRole,
    /// Mutes or bans.
    MuteOrBan,
}

/// The role that an action requires.
#[derive(Debug, Clone, Copy)]
enum RequiredRole {
    /// Any member.
    Member,
    /// The role set by one of the conversation's permissions.
    Permission(Option<Who>),
    /// The owner or an admin; in a direct conversation, either user.
    Admin,
    Owner,
}

/// The requirements of one action.
struct Rule {
    required_role: RequiredRole,
    /// Whether the action exists in direct conversations.
    in_direct: bool,
    /// Whether a mute or block is reported as the reason for a rejection. No permission setting admits a muted member
    /// anyway.
    reports_mute: bool,
    /// The error text after "only", for an insufficient role.
    denial_text: &'static str,
}

impl Action {
    fn rule(self, terms: Terms) -> Rule {
        use RequiredRole::{Admin, Member, Owner, Permission};
        let (required_role, in_direct, reports_mute, denial_text) = match self {
            Self::Write => (Permission(terms.write), true, true, "its owner and admins write here"),
            Self::Edit | Self::React => (Member, true, true, ""),
            Self::Recall | Self::Stop => (Member, true, false, ""),
            Self::Leave => (Member, false, false, ""),
            Self::Pin => {
                (Permission(terms.change), true, false, "its owner and admins pin messages here")
            }
            Self::Describe => {
                (Permission(terms.change), false, false, "its owner and admins change this")
            }
            Self::SetTerms => (Admin, false, false, "its owner and admins change this"),
            Self::SetRetention => {
                (Admin, true, true, "its owner and admins say how long messages are kept here")
            }
            Self::Add => {
                (Permission(terms.add), false, false, "its owner and admins add members here")
            }
            Self::Remove => (Admin, false, false, "owner and admins remove other members"),
            Self::SetRole => (Owner, false, false, "its owner gives members other rights"),
            Self::MuteOrBan => (Admin, false, false, "its owner and admins mute and ban"),
        };
        Rule { required_role, in_direct, reports_mute, denial_text }
    }
}

/// The time and version under which an action is authorized.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DecisionContext {
    /// In milliseconds since the Unix epoch.
    pub(crate) now_ms: u64,
    /// Whether version 7 is active. Before it, an expired mute still blocked some actions.
    pub(super) checks_all_permissions: bool,
}

/// Authorization checks, for handlers and queries.
pub(crate) trait Rights: Metadata + Direct {
    /// Authorizes a user or a backend in an existing conversation. Returns their role.
    fn permit(
        &self,
        actor: Option<&UserId>,
        (id, head): (&ConversationId, &Head),
        action: Action,
        context: DecisionContext,
    ) -> Result<Role, Refusal> {
        let Some(user) = actor else {
            return check_kind(head, action).map(|()| Role::Owner);
        };
        let role = self.membership(user, id)?.ok_or(Rejection::NotAMember)?.role;
        self.permit_member((user, role), (id, head), action, context)
    }

    /// Authorizes a member whose stored role is known. Needs no lookup unless that is [`Role::Muted`].
    fn permit_member(
        &self,
        (user, mut role): (&UserId, Role),
        (id, head): (&ConversationId, &Head),
        action: Action,
        context: DecisionContext,
    ) -> Result<Role, Refusal> {
        check_kind(head, action)?;
        let Rule { required_role, reports_mute, denial_text, .. } = action.rule(head.terms);
        if role == Role::Muted && (reports_mute || context.checks_all_permissions) {
            match self.mute_reason(id, head.kind, user, context.now_ms)? {
                None => role = Role::Member,
                Some(rejection) if reports_mute => return Err(rejection.into()),
                Some(_) => {}
            }
        }
        let has_required_role = match required_role {
            RequiredRole::Member => true,
            RequiredRole::Permission(who) => head.kind.lets(role, who),
            RequiredRole::Admin => role.runs() || head.kind == ConversationKind::Direct,
            RequiredRole::Owner => role == Role::Owner,
        };
        if has_required_role { Ok(role) } else { Err(forbidden(format!("only {denial_text}"))) }
    }

    /// Why a muted member may not write now; `None` once the mute has expired.
    fn mute_reason(
        &self,
        id: &ConversationId,
        kind: ConversationKind,
        user: &UserId,
        now_ms: u64,
    ) -> Result<Option<Rejection>, Fault> {
        if kind == ConversationKind::Direct {
            let members = MemberLookup::members(self, id)?;
            let other = members.keys().find(|member| *member != user).unwrap_or(user);
            if self.deletion(other)?.is_some() {
                return Ok(Some(Rejection::NotFound("user".to_owned())));
            }
            return Ok(Some(Rejection::Blocked(other.clone())));
        }
        let is_muted = self.muted_until_ms(id, user)? > now_ms;
        Ok(is_muted.then(|| Rejection::Forbidden("muted by who runs this conversation".to_owned())))
    }

    /// The newest message that is hidden from a member: it is from before the member joined, or was cleared.
    fn hidden_to(&self, id: &ConversationId, terms: Terms, user: &UserId) -> Result<u64, Fault> {
        Ok(self.pre_join_hidden_to(id, terms, user)?.max(self.preferences(id, user)?.cleared_to))
    }

    /// The last message before a member joined, if the permissions (`terms`) hide earlier history.
    fn pre_join_hidden_to(
        &self,
        id: &ConversationId,
        terms: Terms,
        user: &UserId,
    ) -> Result<u64, Fault> {
        if terms.hides_past == Some(true) { Ok(self.stay(id, user)?.after) } else { Ok(0) }
    }

    /// Up to which message a former member had cleared the history.
    fn former_member_cleared_to(&self, id: &ConversationId, user: &UserId) -> Result<u64, Fault> {
        self.decoded_or_default("a former member's cleared history", &keys::cleared(id, user))
    }

    /// Whether a user may send a message to a conversation; the refusal if not.
    fn write_refusal(
        &self,
        user: &UserId,
        id: &ConversationId,
        now_ms: u64,
    ) -> Result<Option<Rejection>, Fault> {
        let Some(record) = self.conversation(id)?.filter(|record| !record.is_deleted()) else {
            return Ok(Some(Rejection::NotFound("conversation".to_owned())));
        };
        let context = DecisionContext { now_ms, checks_all_permissions: true };
        match self.permit(Some(user), (id, &Head::from(&record)), Action::Write, context) {
            Ok(_) => Ok(None),
            Err(Refusal::Rejected(rejection)) => Ok(Some(rejection)),
            Err(Refusal::Fault(fault)) => Err(fault),
        }
    }

    /// Whether a fact that a policy relied on is true.
    fn holds(&self, user: &UserId, ground: &Ground, now_ms: u64) -> Result<bool, Fault> {
        Ok(match ground {
            Ground::Contact(other) => self.relation(user, other)?.contact == Contact::Yes,
            Ground::Shared(other, id) => {
                self.membership(user, id)?.is_some() && self.membership(other, id)?.is_some()
            }
            Ground::Writer(id) => self.write_refusal(user, id, now_ms)?.is_none(),
            Ground::Registered(device, at_ms) => {
                self.device(user, device)?.is_some_and(|it| it.registered_at_ms == *at_ms)
            }
            Ground::IssuedAt(at_ms) => self.reuse(user)?.is_none_or(|it| it.deleted_at_ms < *at_ms),
        })
    }
}

impl<L: Lookup> Rights for L {}

fn forbidden(reason: impl Into<String>) -> Refusal {
    Rejection::Forbidden(reason.into()).into()
}

fn check_kind(head: &Head, action: Action) -> Result<(), Refusal> {
    if head.kind == ConversationKind::Direct && !action.rule(head.terms).in_direct {
        return Err(forbidden("a direct conversation stays as it is"));
    }
    Ok(())
}

/// Checks that an actor with the role `actor_role`, who may remove members, may remove this one.
pub(super) fn permit_removal(
    (actor, actor_role): (&Actor, Role),
    (user, role): (&UserId, Role),
    context: DecisionContext,
) -> Result<(), Refusal> {
    let Actor::User(actor) = actor else { return Ok(()) };
    match role {
        Role::Owner => Err(forbidden("nobody removes the owner")),
        Role::Admin
            if context.checks_all_permissions && actor_role != Role::Owner && actor != user =>
        {
            Err(forbidden("only the owner removes an admin"))
        }
        Role::Admin | Role::Member | Role::Muted => Ok(()),
    }
}

/// Checks that a user with this role may be muted or banned.
pub(super) fn permit_mute_or_ban(role: Option<Role>) -> Result<(), Refusal> {
    if role.is_some_and(Role::runs) {
        return Err(forbidden("its owner and admins are neither muted nor banned"));
    }
    Ok(())
}

/// Lets a member edit or recall a message: the sender does both, and the owner and admins recall those of others.
pub(crate) fn permit_revision(
    (user, role): (&UserId, Role),
    sender: &UserId,
    action: Action,
) -> Result<(), Refusal> {
    if sender == user || role.runs() && action == Action::Recall {
        return Ok(());
    }
    Err(forbidden("this message is somebody else's"))
}

pub(crate) fn decision_context(tx: &Tx<'_>) -> DecisionContext {
    DecisionContext {
        now_ms: tx.now_ms(),
        checks_all_permissions: tx.ledger.state.since(version::PERMISSIONS),
    }
}

/// Authorizes a user, or a backend if there is none. Returns the conversation and the actor's role.
pub(crate) fn permit(
    tx: &Tx<'_>,
    actor: Option<&UserId>,
    conversation: &ConversationId,
    action: Action,
) -> Result<(Head, Role), Refusal> {
    let head = tx.require_conversation(conversation)?;
    if actor.is_none() {
        check_not_held(tx, conversation)?;
    }
    let role = tx.permit(actor, (conversation, &head), action, decision_context(tx))?;
    Ok((head, role))
}

/// Refuses to act on a message that is hidden from the member, as if it did not exist.
pub(crate) fn check_visible(
    tx: &Tx<'_>,
    actor: Option<&UserId>,
    (conversation, head): (&ConversationId, &Head),
    seq: u64,
) -> Result<(), Refusal> {
    if let Some(user) = actor.filter(|_| tx.ledger.state.since(version::PERMISSIONS))
        && (1..=tx.hidden_to(conversation, head.terms, user)?).contains(&seq)
    {
        return Err(Rejection::NotFound("message".to_owned()).into());
    }
    Ok(())
}

impl View<'_> {
    /// The first message that a member may see.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn first_for(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        user: &UserId,
    ) -> Result<u64, Fault> {
        if self.has_metadata() { Ok(self.hidden_to(id, record.terms, user)? + 1) } else { Ok(1) }
    }

    /// Why a user may not send a message to a conversation at this time, in milliseconds since the Unix epoch; `None`
    /// if the user may.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn why_not_write(
        &self,
        user: &UserId,
        id: &ConversationId,
        now_ms: u64,
    ) -> Result<Option<Rejection>, Fault> {
        self.write_refusal(user, id, now_ms.max(self.now_ms()))
    }

    /// Until when a member is muted, if that is so at `now_ms`; both in milliseconds since the Unix epoch. A block is
    /// not revealed by this.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn shown_mute(
        &self,
        id: &ConversationId,
        (user, role): (&UserId, Role),
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        if role != Role::Muted {
            return Ok(None);
        }
        let until_ms = self.muted_until_ms(id, user)?;
        Ok(Some(until_ms).filter(|until_ms| *until_ms > now_ms.max(self.now_ms())))
    }
}
