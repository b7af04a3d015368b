//! Reference model: permissions added in state machine version 7.

use roost_storage::command::{Ground, Rejection};
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::Permission;
use roost_storage::members::Role;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::relations::Contact;

use super::people::is_permitted;
use super::{Conversation, Model, forbidden};

impl Conversation {
    /// A member's role, where an expired mute counts as none.
    pub(super) fn role_at(&self, user: &UserId, now_ms: u64) -> Role {
        let has_ended = self.kind != ConversationKind::Direct
            && self.muted.get(user).is_none_or(|until_ms| *until_ms <= now_ms);
        match self.members[user].0 {
            Role::Muted if has_ended => Role::Member,
            role => role,
        }
    }

    /// Removes a departing member's preferences. Keeps the cleared position if the version requires it.
    pub(super) fn forget_preferences(&mut self, user: &UserId, keeps_cleared: bool) {
        let preferences =
            self.preferences.remove(user).filter(|it| keeps_cleared && it.cleared_to > 0);
        self.cleared.extend(preferences.map(|preferences| (user.clone(), preferences.cleared_to)));
    }
}

impl Model {
    /// A member's role under the active version.
    pub(super) fn role(&self, user: &UserId, id: &ConversationId) -> Result<Role, Rejection> {
        let known = &self.conversations[id];
        let stored = known.members.get(user).ok_or(Rejection::NotAMember)?.0;
        if self.is_blocked_in(user, id) {
            return Ok(Role::Muted);
        }
        Ok(if self.has_v7_permissions { known.role_at(user, self.now_ms) } else { stored })
    }

    /// Refuses to act on a hidden message.
    pub(super) fn check_visible(
        &self,
        user: &UserId,
        id: &ConversationId,
        seq: u64,
    ) -> Result<(), Rejection> {
        let is_hidden = self.has_v7_permissions && seq > 0 && seq <= self.hidden_to(user, id);
        if is_hidden { Err(Rejection::NotFound("message".to_owned())) } else { Ok(()) }
    }

    /// Refuses a member who may not write.
    pub(super) fn check_writer(&self, user: &UserId, id: &ConversationId) -> Result<(), Rejection> {
        self.check_contributor(user, id)?;
        let known = &self.conversations[id];
        let is_allowed = self.check_controls(user, id, Permission::Write)?
            || is_permitted(known, known.role_at(user, self.now_ms), |terms| terms.write);
        if is_allowed { Ok(()) } else { Err(forbidden()) }
    }

    pub(super) fn is_ground_met(&self, user: &UserId, ground: &Ground) -> bool {
        match ground {
            Ground::Contact(other) => self.relation(user, other).contact == Contact::Yes,
            Ground::Shared(other, id) => self.is_member(user, id) && self.is_member(other, id),
            Ground::Registered(device, at_ms) => self.users.get(user).is_some_and(|it| {
                it.devices.contains_key(device) && it.registered_ms.get(device) == Some(at_ms)
            }),
            Ground::Unchanged { settings, revocations } => {
                let counted = self.access_state.revocations.get(user).unwrap_or(&0);
                self.metadata.settings_version == Some(*settings) && counted == revocations
            }
            Ground::IssuedAt(at_ms) => self.deletions.earlier_ms.get(user) < Some(at_ms),
            Ground::Writer(id) => self.is_member(user, id) && self.check_writer(user, id).is_ok(),
        }
    }
}
