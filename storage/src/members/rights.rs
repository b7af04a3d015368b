//! Authorization within a conversation, for all handlers and queries.
//!
//! [`Action::rule`] lists what each action requires: a role, the conversation's permissions, and no mute or block.
//! [`Rights::hidden_to`] says which messages are hidden from a member, for every action.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

mod actions;

use super::keys;
use super::model::Role;
use super::query::MemberLookup;
use crate::command::{Actor, Ground, Rejection};
use crate::conversations::direct::Direct;
use crate::conversations::{ConversationKind, ConversationRecord, Terms};
use crate::files::Files;
use crate::governance::Switch;
use crate::governance::{Allowed, Controls, GovernanceLookup, Permission};
use crate::imports::record::check_not_held;
use crate::messages::{Extras, Message, Progress};
use crate::model::{ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::relations::{Contact, RelationLookup as _};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata;
use crate::store::tx::{Head, Refusal, Tx};
use crate::users::access::AccessLookup as _;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, version};

pub(crate) use self::actions::Action;

/// The actions that a site refuses.
const AT_HUB: [&str; 4] = ["delete", "mute", "set_role", "set_terms"];

/// The time and version under which an action is authorized.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DecisionContext {
    /// In milliseconds since the Unix epoch.
    pub(crate) now_ms: u64,
    /// Whether version 7 is active. Before it, an expired mute still blocked some actions.
    pub(super) checks_all_permissions: bool,
    /// Whether a backend acts in the user's name.
    pub(super) by_backend: bool,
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
            if !(id.is_keyed_direct() && matches!(action, Action::Describe | Action::SetTerms)) {
                check_kind(head, action)?;
            }
            return Ok(Role::Owner);
        };
        let role = self.membership(user, id)?.ok_or(Rejection::NotAMember)?.role;
        self.permit_member((user, role), (id, head, &self.controls(id)?), action, context)
    }

    /// Authorizes a member whose stored role is known. Needs a lookup only for [`Role::Muted`], and in a direct
    /// conversation with a key.
    fn permit_member(
        &self,
        (user, mut role): (&UserId, Role),
        (id, head, controls): (&ConversationId, &Head, &Controls),
        action: Action,
        context: DecisionContext,
    ) -> Result<Role, Refusal> {
        check_kind(head, action)?;
        if action.is_archivable() {
            check_not_archived(controls)?;
        }
        if action.excludes_guests() && !context.by_backend && self.access(user)?.is_guest() {
            return Err(Rejection::guest().into());
        }
        let rule = action.rule(head.terms, controls, context.by_backend);
        if self.is_blocked_in(id, user)? {
            role = Role::Muted;
        }
        if role == Role::Muted && (rule.reports_mute || context.checks_all_permissions) {
            match self.mute_reason(id, head.kind, user, context.now_ms)? {
                None => role = Role::Member,
                Some(rejection) if rule.reports_mute => return Err(rejection.into()),
                Some(_) => {}
            }
        }
        if rule.admits(role, head.kind, controls) {
            return Ok(role);
        }
        Err(forbidden(format!("only {}", rule.denial_text)))
    }

    /// Whether the other user of a direct conversation with a key blocks this one. A pair may have any number of those,
    /// so a block is not recorded in each, as it is in the pair's own.
    fn is_blocked_in(&self, id: &ConversationId, user: &UserId) -> Result<bool, Fault> {
        if !id.is_keyed_direct() {
            return Ok(false);
        }
        let members = MemberLookup::members(self, id)?;
        let other = members.keys().find(|member| *member != user);
        other.map_or(Ok(false), |other| self.is_blocked_by(user, other))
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
        Ok(is_muted.then(Rejection::muted))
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
        by_backend: bool,
    ) -> Result<Option<Rejection>, Fault> {
        let Some(record) = self.conversation(id)?.filter(|record| !record.is_deleted()) else {
            return Ok(Some(Rejection::NotFound("conversation".to_owned())));
        };
        let context = DecisionContext { now_ms, checks_all_permissions: true, by_backend };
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
            Ground::Writer(id) => self.write_refusal(user, id, now_ms, false)?.is_none(),
            Ground::Registered(device, at_ms) => {
                self.device(user, device)?.is_some_and(|it| it.registered_at_ms == *at_ms)
            }
            Ground::Unchanged { settings, revocations } => {
                self.settings_version() == *settings && self.revocations(user)? == *revocations
            }
            Ground::IssuedAt(at_ms) => self.reuse(user)?.is_none_or(|it| it.deleted_at_ms < *at_ms),
        })
    }
}

impl<L: Lookup> Rights for L {}

fn forbidden(reason: impl Into<String>) -> Refusal {
    Rejection::Forbidden(reason.into()).into()
}

pub(crate) fn check_not_archived(controls: &Controls) -> Result<(), Rejection> {
    if controls.is_on(Switch::Archived) { Err(Rejection::archived()) } else { Ok(()) }
}

fn check_kind(head: &Head, action: Action) -> Result<(), Refusal> {
    if head.kind == ConversationKind::Direct && !action.default_rule(head.terms).in_direct {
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

/// Refuses a member who changes what the application has said in that member's name. The owner and admins still recall it.
pub(crate) fn permit_system_revision(
    tx: &Tx<'_>,
    role: Role,
    message: &Message,
    action: Action,
) -> Result<(), Refusal> {
    let is_users = !tx.before(version::SAFE_DEFAULTS) && !tx.ledger.by_backend;
    if is_users && message.is_system() && !(role.runs() && action == Action::Recall) {
        return Err(forbidden("only the backend changes a `system` message"));
    }
    Ok(())
}

pub(crate) fn decision_context(tx: &Tx<'_>) -> DecisionContext {
    DecisionContext {
        now_ms: tx.now_ms(),
        checks_all_permissions: !tx.before(version::PERMISSIONS),
        by_backend: tx.ledger.by_backend,
    }
}

/// Runs a handler for a backend that acts in a user's name. No [`Controls`] restrict it; mutes, blocks and [`Terms`] do.
pub(crate) fn as_backend<T>(tx: &mut Tx<'_>, handler: impl FnOnce(&mut Tx<'_>) -> T) -> T {
    let before = std::mem::replace(&mut tx.ledger.by_backend, true);
    let result = handler(tx);
    tx.ledger.by_backend = before;
    result
}

/// Checks that a user who may set permissions may set these. A user must not be able to trap other members, or to take
/// back what the backend has reserved.
pub(crate) fn permit_terms(
    current: &Controls,
    terms: Terms,
    new: &Controls,
) -> Result<(), Refusal> {
    let is_reserved = |permission| match permission {
        Permission::Leave | Permission::Clear => true,
        Permission::Pin => Action::Pin.allowed(current) == Some(Allowed::Backend),
        _ => current.who(permission) == Some(Allowed::Backend),
    };
    let is_refused = |permission: Permission| {
        let is_set = new.who(permission).is_some()
            || permission.is_in(terms)
            || permission == Permission::Add && terms.is_open.is_some();
        is_set && is_reserved(permission) || new.who(permission) == Some(Allowed::Backend)
    };
    if new.managed.is_some() || Permission::ALL.into_iter().any(is_refused) {
        return Err(forbidden(
            "only the backend sets `managed`, `leave`, `clear`, and a permission that is or becomes `backend`",
        ));
    }
    Ok(())
}

/// Authorizes the parts of a send that need more than [`Action::Write`]. Returns whether slow mode counts it.
pub(crate) fn permit_content(
    tx: &Tx<'_>,
    (sender, id, controls): (&UserId, &ConversationId, &Controls),
    extras: &Extras,
    has_lifetime: bool,
) -> Result<bool, Refusal> {
    if extras.mention_all && !tx.ledger.by_backend {
        permit(tx, Some(sender), id, Action::MentionAll)?;
    }
    if *controls == Controls::default() || tx.ledger.by_backend {
        return Ok(false);
    }
    if extras.files != Files::None {
        permit(tx, Some(sender), id, Action::Attach)?;
    }
    // A streaming message can change after others have answered it.
    if extras.progress == Progress::Streaming {
        permit(tx, Some(sender), id, Action::Edit)?;
    }
    // A message that expires recalls itself.
    if has_lifetime {
        permit(tx, Some(sender), id, Action::Recall)?;
    }
    let Some(slow_ms) = controls.slow_ms else { return Ok(false) };
    if tx.require_membership(sender, id)?.role.runs() {
        return Ok(false);
    }
    let waited_ms = tx.last_send_ms(id, sender)?.map(|at_ms| tx.now_ms().abs_diff(at_ms));
    match waited_ms.filter(|ms| *ms < slow_ms) {
        Some(ms) => Err(Rejection::TooSoon(slow_ms - ms).into()),
        None => Ok(true),
    }
}

/// Whether the controls keep a sender from recalling a message, and so from removing its files.
pub(crate) fn forbids_recall(
    tx: &Tx<'_>,
    (sender, id, controls): (&UserId, &ConversationId, &Controls),
) -> Result<bool, Fault> {
    Ok(match Action::Recall.allowed(controls) {
        None | Some(Allowed::Members) => false,
        Some(Allowed::Admins) => tx.membership(sender, id)?.is_none_or(|it| !it.role.runs()),
        Some(Allowed::Backend) => true,
    })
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
    if let Some(user) = actor.filter(|_| !tx.before(version::PERMISSIONS))
        && (1..=tx.hidden_to(conversation, head.terms, user)?).contains(&seq)
    {
        return Err(Rejection::NotFound("message".to_owned()).into());
    }
    Ok(())
}

impl View<'_> {
    /// What a member may do at `now_ms`, by the names of the protocol. A block is not revealed by this.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn allowed_actions(
        &self,
        (user, mut role): (&UserId, Role),
        (id, record, controls): (&ConversationId, &ConversationRecord, &Controls),
        now_ms: u64,
    ) -> Result<Vec<&'static str>, Fault> {
        if role == Role::Muted
            && let None | Some(Rejection::Blocked(_)) =
                self.mute_reason(id, record.kind, user, now_ms.max(self.now_ms()))?
        {
            role = Role::Member;
        }
        let (is_guest, is_archived) =
            (self.access(user)?.is_guest(), controls.is_on(Switch::Archived));
        let is_locked = self.default_retention()?.is_some_and(|it| !it.members_may_change);
        let may = |action: Action| {
            let rule = action.rule(record.terms, controls, false);
            (rule.in_direct || record.kind != ConversationKind::Direct)
                && !(is_guest && action.excludes_guests() || is_archived && action.is_archivable())
                && !(rule.reports_mute && role == Role::Muted)
                && rule.admits(role, record.kind, controls)
        };
        let all = [
            ("write", may(Action::Write)),
            ("attach", may(Action::Write) && may(Action::Attach)),
            ("edit", may(Action::Edit)),
            ("recall", may(Action::Recall)),
            ("recall_others", may(Action::Recall) && role.runs()),
            ("react", may(Action::React)),
            ("pin", may(Action::Pin)),
            ("clear", may(Action::Clear)),
            ("delete", may(Action::SetRetention) && !is_locked),
            ("change", may(Action::Describe)),
            ("add", may(Action::Add)),
            ("remove", may(Action::Remove)),
            ("leave", may(Action::Leave)),
            ("mute", may(Action::MuteOrBan)),
            ("set_role", may(Action::SetRole)),
            ("set_terms", may(Action::SetTerms)),
            ("mention_all", may(Action::Write) && may(Action::MentionAll) && !id.is_direct()),
        ];
        let is_site = self.is_site()?;
        let allowed = all.into_iter().filter_map(|(name, is_allowed)| is_allowed.then_some(name));
        Ok(allowed.filter(|name| !(is_site && AT_HUB.contains(name))).collect())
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
        self.why_not_write_as(user, id, now_ms, false)
    }

    /// Like [`Self::why_not_write`], perhaps for a backend that acts in the user's name with its own permissions.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn why_not_write_as(
        &self,
        user: &UserId,
        id: &ConversationId,
        now_ms: u64,
        by_backend: bool,
    ) -> Result<Option<Rejection>, Fault> {
        self.write_refusal(user, id, now_ms.max(self.now_ms()), by_backend)
    }
}
