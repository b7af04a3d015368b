//! The actions in a conversation, and what each requires.

use crate::conversations::{ConversationKind, Terms, Who};
use crate::governance::{Allowed, Controls, Permission};
use crate::members::Role;

/// A member's action in a conversation, other than reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Sends a message, or shows that it is typing one.
    Write,
    Attach,
    /// Alerts all members with a message.
    MentionAll,
    Edit,
    /// Completes its own streaming message, or changes that message's data.
    Finish,
    Recall,
    /// Ends a streaming message with its text so far.
    Stop,
    React,
    Pin,
    /// Changes the name, picture or data.
    Describe,
    Label,
    SetTerms,
    SetRetention,
    Add,
    Remove,
    Leave,
    /// Clears the history for itself.
    Clear,
    SetRole,
    /// Mutes or bans.
    MuteOrBan,
}

/// The role that an action requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequiredRole {
    /// Any member.
    Member,
    /// The role set by one of the conversation's permissions.
    Permission(Option<Who>),
    /// The owner or an admin; in a pair's own direct conversation, either user.
    Admin,
    Owner,
    /// No member.
    Backend,
}

/// The requirements of one action.
pub(super) struct Rule {
    required_role: RequiredRole,
    /// Whether the action exists in direct conversations.
    pub(super) in_direct: bool,
    /// Whether a mute or block is reported as the reason for a rejection. No permission setting admits a muted member
    /// anyway.
    pub(super) reports_mute: bool,
    /// The error text after "only", for an insufficient role.
    pub(super) denial_text: &'static str,
}

impl Action {
    /// Whether it is refused in an archived conversation. Withdrawing and moderating go on.
    pub(super) fn is_archivable(self) -> bool {
        use Action::*;
        matches!(self, Write | Attach | MentionAll | Edit | Finish | React | Pin | Describe | Add)
    }

    /// Whether a guest is refused, whatever its role.
    pub(super) fn excludes_guests(self) -> bool {
        use Action::*;
        matches!(self, Add | Remove | SetTerms | SetRole | SetRetention | MuteOrBan)
    }

    /// The rule without [`Controls`].
    pub(super) fn default_rule(self, terms: Terms) -> Rule {
        use RequiredRole::{Admin, Backend, Member, Owner, Permission};
        let (required_role, in_direct, reports_mute, denial_text) = match self {
            Self::Write => (Permission(terms.write), true, true, "its owner and admins write here"),
            Self::Attach => (Member, true, true, "its owner and admins attach files here"),
            Self::MentionAll => {
                (Permission(None), true, true, "its owner and admins mention all here")
            }
            Self::Edit | Self::Finish => (Member, true, true, "its owner and admins edit here"),
            Self::React => (Member, true, true, "its owner and admins react here"),
            Self::Recall | Self::Stop => (Member, true, false, "its owner and admins recall here"),
            Self::Leave => (Member, false, false, "its owner and admins leave"),
            Self::Clear => (Member, true, false, "its owner and admins clear the history here"),
            Self::Pin => {
                (Permission(terms.change), true, false, "its owner and admins pin messages here")
            }
            Self::Describe => {
                (Permission(terms.change), false, false, "its owner and admins change this")
            }
            Self::Label => (Backend, true, false, BACKEND_ONLY),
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

    /// Whom the controls allow it, if they say.
    pub(super) fn allowed(self, controls: &Controls) -> Option<Allowed> {
        let who = |permission| controls.who(permission);
        match self {
            Self::Write => who(Permission::Write),
            Self::Attach => who(Permission::Attach),
            Self::MentionAll => who(Permission::MentionAll),
            Self::Edit => who(Permission::Edit),
            Self::Recall => who(Permission::Recall),
            Self::React => who(Permission::React),
            Self::Pin => who(Permission::Pin).or(who(Permission::Change)),
            Self::Describe => who(Permission::Change),
            Self::SetRetention => who(Permission::Delete),
            Self::Add => who(Permission::Add),
            Self::Remove => who(Permission::Remove),
            Self::Leave => who(Permission::Leave),
            Self::Clear => who(Permission::Clear),
            Self::MuteOrBan => who(Permission::Remove).filter(|it| *it == Allowed::Backend),
            Self::SetTerms | Self::SetRole => controls.is_managed().then_some(Allowed::Backend),
            Self::Finish | Self::Stop | Self::Label => None,
        }
    }

    pub(super) fn rule(self, terms: Terms, controls: &Controls, by_backend: bool) -> Rule {
        let mut rule = self.default_rule(terms);
        rule.required_role = match self.allowed(controls) {
            None => rule.required_role,
            Some(_) if by_backend => RequiredRole::Member,
            // A muted member can still recall, leave and clear.
            Some(Allowed::Members) if rule.required_role == RequiredRole::Member => {
                RequiredRole::Member
            }
            Some(Allowed::Members) => RequiredRole::Permission(Some(Who::Members)),
            Some(Allowed::Admins) => RequiredRole::Permission(Some(Who::Admins)),
            Some(Allowed::Backend) => {
                rule.denial_text = BACKEND_ONLY;
                RequiredRole::Backend
            }
        };
        rule
    }
}

impl Rule {
    pub(super) fn admits(&self, role: Role, kind: ConversationKind, controls: &Controls) -> bool {
        match self.required_role {
            RequiredRole::Member => true,
            RequiredRole::Permission(who) => kind.lets(role, who),
            RequiredRole::Admin => {
                role.runs() || kind == ConversationKind::Direct && !controls.is_managed()
            }
            RequiredRole::Owner => role == Role::Owner,
            RequiredRole::Backend => false,
        }
    }
}

const BACKEND_ONLY: &str = "the backend does this here";
