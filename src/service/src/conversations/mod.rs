//! Conversations: creation, updates, listing and backend operations.

pub(crate) mod change;
pub(crate) mod list;
pub(crate) mod browse;
pub(crate) mod admin;

use std::collections::BTreeMap;

use roost_protocol::{self as protocol, CompactString, ErrorBody, build};
use roost_storage::conversations as stored;
use roost_storage::governance::{Allowed, Controls, Governance, Permission};

use crate::convert::user_id;
use crate::errors::field;
use roost_storage::governance::Switch;

/// A conversation's kind, for the store.
pub(crate) fn conversation_kind(kind: protocol::ConversationKind) -> stored::ConversationKind {
    match kind {
        protocol::ConversationKind::Direct => stored::ConversationKind::Direct,
        protocol::ConversationKind::Group => stored::ConversationKind::Group,
        protocol::ConversationKind::Channel => stored::ConversationKind::Channel,
    }
}

/// A conversation's kind, for clients.
pub(crate) fn conversation_kind_out(kind: stored::ConversationKind) -> protocol::ConversationKind {
    match kind {
        stored::ConversationKind::Direct => protocol::ConversationKind::Direct,
        stored::ConversationKind::Group => protocol::ConversationKind::Group,
        stored::ConversationKind::Channel => protocol::ConversationKind::Channel,
    }
}

/// A conversation's permissions, for the store.
pub(crate) fn terms(terms: protocol::Terms) -> stored::Terms {
    let who = |who| match who {
        protocol::Who::Members => stored::Who::Members,
        protocol::Who::Admins => stored::Who::Admins,
    };
    let protocol::Terms { write, add, change, history, join, .. } = terms;
    stored::Terms {
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        hides_past: history.map(|history| history == protocol::Past::Joined),
        is_open: join.map(|join| join == protocol::Joining::Anyone),
    }
}

/// The store's permissions, each with the protocol's. Both list them in one order.
fn permissions() -> impl Iterator<Item = (Permission, protocol::Permission)> {
    Permission::ALL.into_iter().zip(protocol::Permission::ALL.iter().copied())
}

/// Likewise for the switches.
fn switches() -> impl Iterator<Item = (Switch, protocol::Switch)> {
    Switch::ALL.into_iter().zip(protocol::Switch::ALL.iter().copied())
}

/// What [`terms`] leaves out, and the labels, for the store.
pub(crate) fn governance(
    terms: protocol::Terms,
    label: Option<&str>,
    labels: &BTreeMap<CompactString, CompactString>,
) -> Result<Governance, ErrorBody> {
    let mut controls = Controls::default();
    (controls.slow_ms, controls.managed) = (terms.slow_ms, terms.managed);
    let basic = terms_out(self::terms(terms), &Controls::default());
    for (stored, named) in permissions() {
        let who = terms.who(named).filter(|who| Some(*who) != basic.who(named));
        controls.set(
            stored,
            who.map(|who| match who {
                protocol::Allowed::Members => Allowed::Members,
                protocol::Allowed::Admins => Allowed::Admins,
                _ => Allowed::Backend,
            }),
        );
    }
    switches().for_each(|(stored, named)| controls.set_switch(stored, terms.switch(named)));
    let labels = labels.iter().map(|(user, label)| Ok((user_id(user)?, label.clone())));
    let labels = field("labels", labels.collect())?;
    Ok(Governance { controls, label: label.map(Into::into), labels })
}

/// A conversation's permissions, for clients.
pub(crate) fn terms_out(terms: stored::Terms, controls: &Controls) -> protocol::Terms {
    let who = |who| match who {
        stored::Who::Members => protocol::Who::Members,
        stored::Who::Admins => protocol::Who::Admins,
    };
    let stored::Terms { write, add, change, hides_past, is_open } = terms;
    let past = |hides| if hides { protocol::Past::Joined } else { protocol::Past::All };
    let mut terms = build!(protocol::Terms {
        slow_ms: controls.slow_ms,
        managed: controls.managed,
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        history: hides_past.map(past),
        join: is_open.map(|is_open| if is_open {
            protocol::Joining::Anyone
        } else {
            protocol::Joining::Added
        }),
    });
    for (stored, named) in permissions() {
        let who = controls.who(stored).map(|who| match who {
            Allowed::Members => protocol::Allowed::Members,
            Allowed::Admins => protocol::Allowed::Admins,
            _ => protocol::Allowed::Backend,
        });
        terms.set(named, who.or(terms.who(named)));
    }
    switches().for_each(|(stored, named)| terms.set_switch(named, controls.switch(stored)));
    terms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_store_and_the_protocol_list_the_same_permissions() {
        assert_eq!(Permission::ALL.len(), protocol::Permission::ALL.len());
        assert_eq!(Switch::ALL.len(), protocol::Switch::ALL.len());
        for (stored, named) in permissions() {
            assert_eq!(format!("{stored:?}"), format!("{named:?}"));
        }
    }
}
