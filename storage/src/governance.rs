//! How a backend governs a conversation: permissions for every action, slow mode, switches, and labels.
//!
//! This module stores them. [`rights`](crate::members::rights) decides what they allow.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::command::Rejection;
use crate::conversations::Terms;
use crate::members::{MAX_MEMBERS_PER_COMMAND, Role};
use crate::model::{ConversationId, UserId};
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::tx::Tx;
use crate::store::{View, metadata};
use crate::streams::read::StreamLookup as _;
use crate::{Fault, version};

/// Longest label, in bytes.
pub const MAX_LABEL_BYTES: usize = 64;
/// Longest interval of slow mode, in milliseconds (a day).
pub const MAX_SLOW_MS: u64 = 24 * 60 * 60 * 1_000;

/// What a conversation can allow to some of its members. The order is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    Write,
    Add,
    Change,
    Leave,
    Remove,
    Recall,
    Edit,
    React,
    Pin,
    Attach,
    Clear,
    Delete,
    MentionAll,
}

impl Permission {
    pub const ALL: [Self; 13] = {
        use Permission::*;
        [
            Write, Add, Change, Leave, Remove, Recall, Edit, React, Pin, Attach, Clear, Delete,
            MentionAll,
        ]
    };

    /// Whether [`Terms`] set it.
    pub(crate) fn is_in(self, terms: Terms) -> bool {
        match self {
            Self::Write => terms.write.is_some(),
            Self::Add => terms.add.is_some(),
            Self::Change => terms.change.is_some(),
            _ => false,
        }
    }
}

/// Who has a [`Permission`]. A backend always has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Allowed {
    Members,
    Admins,
    Backend,
}

/// A setting of a conversation that is off until it is turned on. The order is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Switch {
    /// While it is open, anybody finds and reads it.
    Listed,
    /// Nobody adds to it.
    Archived,
    /// A change of its members or name leaves a line.
    Notices,
    /// A reply in a thread alerts only those who take part.
    QuietThreads,
}

impl Switch {
    pub const ALL: [Self; 4] = [Self::Listed, Self::Archived, Self::Notices, Self::QuietThreads];
}

/// The permissions beyond a conversation's [`Terms`], which they override, and its switches. In a change, unset ones stay.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredControls", into = "StoredControls")]
pub struct Controls {
    allowed: [Option<Allowed>; Permission::ALL.len()],
    switches: [Option<bool>; Switch::ALL.len()],
    /// The minimum time between two messages of a member, in milliseconds. 0 turns slow mode off.
    pub slow_ms: Option<u64>,
    /// Whether the conversation has no owner, and only a backend changes its permissions.
    pub managed: Option<bool>,
}

/// Controls as encoded in records and commands.
#[derive(Serialize, Deserialize)]
struct StoredControls([Option<Allowed>; 12], Option<u64>, ControlsTail);

/// The first two variants encode like `managed: Option<bool>`, which was the last field.
#[derive(Serialize, Deserialize)]
enum ControlsTail {
    Unset,
    Managed(bool),
    /// Since version 22: `managed`, who mentions all, and the switches.
    Extended(Option<bool>, Option<Allowed>, [Option<bool>; 4]),
}

impl From<Controls> for StoredControls {
    fn from(controls: Controls) -> Self {
        let Controls { allowed: [first @ .., mention_all], switches, slow_ms, managed } = controls;
        let tail = match managed {
            _ if controls.is_extended() => ControlsTail::Extended(managed, mention_all, switches),
            Some(managed) => ControlsTail::Managed(managed),
            None => ControlsTail::Unset,
        };
        Self(first, slow_ms, tail)
    }
}

impl From<StoredControls> for Controls {
    fn from(StoredControls(first, slow_ms, tail): StoredControls) -> Self {
        let (managed, mention_all, switches) = match tail {
            ControlsTail::Unset => Default::default(),
            ControlsTail::Managed(managed) => (Some(managed), None, Default::default()),
            ControlsTail::Extended(managed, mention_all, switches) => {
                (managed, mention_all, switches)
            }
        };
        let allowed = std::array::from_fn(|index| first.get(index).copied().unwrap_or(mention_all));
        Self { allowed, switches, slow_ms, managed }
    }
}

impl Controls {
    pub fn switch(&self, switch: Switch) -> Option<bool> {
        self.switches[switch as usize]
    }

    pub fn set_switch(&mut self, switch: Switch, on: Option<bool>) {
        self.switches[switch as usize] = on;
    }

    pub fn is_on(&self, switch: Switch) -> bool {
        self.switch(switch) == Some(true)
    }

    fn is_extended(&self) -> bool {
        self.who(Permission::MentionAll).is_some() || self.switches.iter().any(Option::is_some)
    }

    pub fn who(&self, permission: Permission) -> Option<Allowed> {
        self.allowed[permission as usize]
    }

    pub fn set(&mut self, permission: Permission, who: Option<Allowed>) {
        self.allowed[permission as usize] = who;
    }

    pub fn is_managed(&self) -> bool {
        self.managed == Some(true)
    }

    /// These controls after a change, which may also set `terms`.
    fn changed(mut self, change: Self, terms: Terms) -> Self {
        for permission in Permission::ALL {
            if change.who(permission).is_some() || permission.is_in(terms) {
                self.set(permission, change.who(permission));
            }
        }
        for switch in Switch::ALL {
            self.set_switch(switch, change.switch(switch).or(self.switch(switch)).filter(|on| *on));
        }
        self.slow_ms = change.slow_ms.or(self.slow_ms).filter(|ms| *ms > 0);
        self.managed = change.managed.or(self.managed).filter(|is_managed| *is_managed);
        self
    }
}

/// A change of a conversation's controls and labels. An empty label removes one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Governance {
    pub controls: Controls,
    /// The label for members who have none of their own.
    pub label: Option<CompactString>,
    /// Single members' labels.
    pub labels: BTreeMap<UserId, CompactString>,
}

impl Governance {
    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        if self.controls.is_extended() { version::CHANNELS } else { version::GOVERNANCE }
    }

    pub(crate) fn has_labels(&self) -> bool {
        self.label.is_some() || !self.labels.is_empty()
    }

    /// Stateless validation.
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        check_size("`labels`", self.labels.len(), MAX_MEMBERS_PER_COMMAND)?;
        for label in self.label.iter().chain(self.labels.values()) {
            check_size("bytes of a label", label.len(), MAX_LABEL_BYTES)?;
        }
        if self.controls.slow_ms > Some(MAX_SLOW_MS) {
            return Err(Rejection::BadRequest(format!("`slow_ms` is at most {MAX_SLOW_MS}")));
        }
        Ok(())
    }
}

/// The rejection of a label for a user who is not a member.
pub(crate) fn not_a_member() -> Rejection {
    Rejection::BadRequest("`labels` names a user who is not a member".to_owned())
}

/// The stored record of a conversation's controls and label.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Governed {
    controls: Controls,
    label: Option<CompactString>,
}

impl Governed {
    fn changed(&self, change: &Governance, terms: Terms) -> Self {
        let label = change.label.as_ref().or(self.label.as_ref());
        Self {
            controls: self.controls.changed(change.controls, terms),
            label: label.filter(|label| !label.is_empty()).cloned(),
        }
    }
}

/// Reads controls and labels, for handlers and queries.
pub(crate) trait GovernanceLookup: Metadata {
    fn governed(&self, id: &ConversationId) -> Result<Governed, Fault> {
        self.decoded_or_default("a conversation's controls", &keys::controls(id))
    }

    /// A pair's own direct conversation has none, so a send there reads nothing.
    fn controls(&self, id: &ConversationId) -> Result<Controls, Fault> {
        if id.is_derived() {
            return Ok(Controls::default());
        }
        let mut controls = self.governed(id)?.controls;
        controls.managed = controls.managed.or(id.is_keyed_direct().then_some(true));
        Ok(controls)
    }

    fn own_label(
        &self,
        id: &ConversationId,
        user: &UserId,
    ) -> Result<Option<CompactString>, Fault> {
        self.decoded("a member's label", &keys::label(id, user))
    }

    /// When a member last sent a message in slow mode, in milliseconds since the Unix epoch.
    fn last_send_ms(&self, id: &ConversationId, user: &UserId) -> Result<Option<u64>, Fault> {
        self.decoded("a member's last send", &keys::last_send(id, user))
    }
}

impl<L: Metadata + ?Sized> GovernanceLookup for L {}

/// Whether [`set`] would change nothing.
pub(crate) fn is_current(
    tx: &Tx<'_>,
    id: &ConversationId,
    change: &Governance,
    terms: Terms,
) -> Result<bool, Fault> {
    for (user, label) in &change.labels {
        if tx.own_label(id, user)?.unwrap_or_default() != *label {
            return Ok(false);
        }
    }
    let current = tx.governed(id)?;
    Ok(current.changed(change, terms) == current)
}

/// Stores a checked change, which comes with these `terms`. It notifies nobody, and skips the labels of non-members.
pub(crate) fn set(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    change: &Governance,
    terms: Terms,
) -> Result<(), Fault> {
    set_shared(tx, id, change, terms)?;
    for (user, label) in &change.labels {
        if tx.membership(user, id)?.is_some() {
            set_label(tx, id, user, label)?;
        }
    }
    if change.controls.is_managed()
        && let Some(owner) = tx.find_with_role(id, Role::Owner, |_| true)?
    {
        let slot = tx.conversation_slot(id)?;
        tx.load_member_set(slot)?;
        let member = tx.load_membership(&owner, id)?;
        tx.write(|to| to.set_role(slot, (&owner, member), Role::Member));
    }
    Ok(())
}

/// Stores the part of a change that concerns all members.
pub(crate) fn set_shared(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    change: &Governance,
    terms: Terms,
) -> Result<(), Fault> {
    let new = tx.governed(id)?.changed(change, terms);
    metadata::put_value(tx, keys::controls(id), Some(&new).filter(|it| **it != Governed::default()))
}

/// Replaces a conversation's controls with those of its hub.
pub(crate) fn replace_controls(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    controls: Controls,
) -> Result<(), Fault> {
    let new = Governed { controls, label: None };
    metadata::put_value(tx, keys::controls(id), Some(&new).filter(|it| **it != Governed::default()))
}

pub(crate) fn set_label(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    label: &str,
) -> Result<(), Fault> {
    metadata::put_value(tx, keys::label(id, user), (!label.is_empty()).then_some(&label))
}

impl View<'_> {
    /// A conversation's permissions beyond its [`Terms`].
    pub fn controls(&self, id: &ConversationId) -> Result<Controls, Fault> {
        GovernanceLookup::controls(self, id)
    }

    /// The label for members who have none of their own.
    pub fn shared_label(&self, id: &ConversationId) -> Result<Option<CompactString>, Fault> {
        Ok(self.governed(id)?.label)
    }

    /// A member's own label.
    pub fn member_label(
        &self,
        id: &ConversationId,
        user: &UserId,
    ) -> Result<Option<CompactString>, Fault> {
        self.own_label(id, user)
    }

    /// The first members who have their own label, with it.
    pub fn member_labels(
        &self,
        id: &ConversationId,
        limit: usize,
    ) -> Result<Vec<(UserId, CompactString)>, Fault> {
        self.decoded_by_user("a member's label", keys::labels_in(id), None, limit)
    }

    /// The label under which a member lists a conversation.
    pub fn label_for(
        &self,
        id: &ConversationId,
        user: &UserId,
    ) -> Result<Option<CompactString>, Fault> {
        self.own_label(id, user)?.map_or_else(|| self.shared_label(id), |own| Ok(Some(own)))
    }

    /// Whether a member's conversation passes a filter by label. All pass `None`.
    pub(crate) fn has_label(
        &self,
        id: &ConversationId,
        user: &UserId,
        label: Option<&str>,
    ) -> Result<bool, Fault> {
        Ok(label.is_none() || self.label_for(id, user)?.as_deref() == label)
    }
}

pub(crate) mod keys {
    use crate::catalogue::Kind;
    use crate::model::{ConversationId, UserId};
    use crate::store::keys::key_for;

    pub(crate) fn controls(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::Controls, "", id.as_str())
    }

    pub(crate) fn label(id: &ConversationId, user: &UserId) -> Vec<u8> {
        key_for(Kind::MemberLabel, id.as_str(), user.as_str())
    }

    /// The prefix of the `label` keys for a conversation.
    pub(crate) fn labels_in(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::MemberLabel, id.as_str(), "")
    }

    /// It outlasts the membership, so that rejoining does not end the wait.
    pub(crate) fn last_send(id: &ConversationId, user: &UserId) -> Vec<u8> {
        key_for(Kind::LastSend, id.as_str(), user.as_str())
    }

    /// The prefix of the `last_send` keys for a conversation.
    pub(crate) fn last_sends_in(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::LastSend, id.as_str(), "")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        let mut controls =
            Controls { slow_ms: Some(9), managed: Some(true), ..Controls::default() };
        controls.set(Permission::Write, Some(Allowed::Backend));
        controls.set(Permission::Delete, Some(Allowed::Admins));
        let record = Governed { controls, label: Some("a".into()) };
        let golden = [&[1, 1, 2][..], &[0; 10], &[1, 1, 1, 9, 1, 1, 1, 1, b'a']].concat();
        assert_eq!(crate::codec::encode(&record), golden);
        controls.set(Permission::MentionAll, Some(Allowed::Admins));
        controls.set_switch(Switch::Archived, Some(true));
        let tail = [1, 1, 1, 9, 2, 1, 1, 1, 1, 0, 1, 1, 0, 0];
        assert_eq!(crate::codec::encode(&controls), [&[1, 1, 2][..], &[0; 10], &tail].concat());
        assert_eq!(Controls::from(StoredControls::from(controls)), controls);
        assert!(Switch::ALL.iter().enumerate().all(|(index, it)| *it as usize == index));
        assert!(Permission::ALL.iter().enumerate().all(|(index, it)| *it as usize == index));
    }
}
