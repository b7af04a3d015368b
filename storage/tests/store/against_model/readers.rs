//! Compares the store's read receipts with the reference model's.

use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{ReadersQuery, Store};

use super::compare::{assert_same, page_size};
use crate::model::Model;

/// Compares both lists of the newest message and of another one, with and without strict blocks.
pub(super) fn compare(store: &Store, model: &Model, id: &ConversationId, turn: usize) {
    let (history, members) = (model.history(id, model.now_ms), model.members(id));
    let members = || members.iter().map(|(user, _)| user).take(20);
    let blocked = members().find(|user| members().any(|by| model.relation(by, user).blocks));
    let other = history.get(turn % history.len().max(1));
    for (message, blocked) in [(history.last(), None), (other, blocked)] {
        let Some(message) = message else { continue };
        let what = format!("readers: of {id}#{}, hidden from {blocked:?}", message.seq);
        let (readers, others) = model.readers(id, message, blocked);
        for (unread, expected) in [(false, &readers), (true, &others)] {
            let mut listed: Vec<UserId> = Vec::new();
            loop {
                let mut query = ReadersQuery::new(page_size(1 + turn % 2, expected.len()));
                (query.unread, query.after, query.blocked) = (unread, listed.last(), blocked);
                let page = store.view(|view| view.readers(id, message, query)).unwrap();
                let counts = (page.read_count, page.unread_count);
                assert_eq!(counts, (readers.len(), others.len()), "{what}");
                listed.extend(page.users);
                assert_eq!(page.more, listed.len() < expected.len(), "{what}");
                if !page.more {
                    break;
                }
            }
            assert_same(&what, &listed, expected);
        }
    }
}
