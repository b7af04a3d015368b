//! Conversations: creation, updates, listing and backend operations.

pub(crate) mod change;
pub(crate) mod list;
pub(crate) mod admin;

use roost_protocol::{build, current as protocol};
use roost_storage::model;

/// A conversation's kind, for the store.
pub(crate) fn conversation_kind(kind: protocol::ConversationKind) -> model::ConversationKind {
    match kind {
        protocol::ConversationKind::Direct => model::ConversationKind::Direct,
        protocol::ConversationKind::Group => model::ConversationKind::Group,
        protocol::ConversationKind::Channel => model::ConversationKind::Channel,
    }
}

/// A conversation's kind, for clients.
pub(crate) fn conversation_kind_out(kind: model::ConversationKind) -> protocol::ConversationKind {
    match kind {
        model::ConversationKind::Direct => protocol::ConversationKind::Direct,
        model::ConversationKind::Group => protocol::ConversationKind::Group,
        model::ConversationKind::Channel => protocol::ConversationKind::Channel,
    }
}

/// A conversation's permissions, for the store.
pub(crate) fn terms(terms: protocol::Terms) -> model::Terms {
    let who = |who| match who {
        protocol::Who::Members => model::Who::Members,
        protocol::Who::Admins => model::Who::Admins,
    };
    let protocol::Terms { write, add, change, history, join, .. } = terms;
    model::Terms {
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        hides_past: history.map(|history| history == protocol::Past::Joined),
        is_open: join.map(|join| join == protocol::Joining::Anyone),
    }
}

/// A conversation's permissions, for clients.
pub(crate) fn terms_out(terms: model::Terms) -> protocol::Terms {
    let who = |who| match who {
        model::Who::Members => protocol::Who::Members,
        model::Who::Admins => protocol::Who::Admins,
    };
    let model::Terms { write, add, change, hides_past, is_open } = terms;
    let past = |hides| if hides { protocol::Past::Joined } else { protocol::Past::All };
    build!(protocol::Terms {
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        history: hides_past.map(past),
        join: is_open.map(|is_open| if is_open {
            protocol::Joining::Anyone
        } else {
            protocol::Joining::Added
        }),
    })
}
