//! Compares controls, labels, the lists and totals by label, and the versions of messages.

use std::collections::BTreeSet;

use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::Preferences;
use roost_storage::receipts::UnreadSum;
use roost_storage::store::Store;

use crate::model::Model;

pub(super) fn conversation(store: &Store, model: &Model, id: &ConversationId, now_ms: u64) {
    assert_eq!(
        store.view(|view| view.controls(id)).unwrap(),
        model.controls(id),
        "controls of {id}"
    );
    let record = store.view(|view| view.conversation(id)).unwrap();
    assert!(record.is_none_or(|it| it.new_ttl_ms == model.new_ttl_ms(id)), "new lifetime in {id}");
    for (user, _) in model.members(id).iter().take(8) {
        let label = store.view(|view| view.label_for(id, user)).unwrap();
        assert_eq!(label.as_deref(), model.label_for(id, user), "label of {id} for {user}");
        if let Some(expected) = model.consent(id, user) {
            let found = store.view(|view| view.has_consented(id, user)).unwrap();
            assert_eq!(found, expected, "consent of {user} to {id}");
        }
    }
    for message in store.history(id, HistoryRange::Newest, 30, now_ms).unwrap().messages {
        let seq = message.seq;
        assert_eq!(message.version(), model.version_of(id, seq), "version of {seq} in {id}");
    }
}

/// What a conversation adds to its member's badge.
pub(super) fn badge(preferences: &Preferences, read: u64, tail: u64, unread: u64) -> u64 {
    match unread {
        _ if preferences.hidden_at == Some(tail) => 0,
        0 => u64::from(preferences.unread_at == Some(read)),
        _ => unread,
    }
}

/// Each label's lists and total must be that part of the unfiltered ones.
pub(super) fn lists(store: &Store, model: &Model, user: &UserId, now_ms: u64) {
    for label in [Some("a"), Some("b")] {
        let has_label =
            |id: &&ConversationId| model.is_member(user, id) && model.label_for(id, user) == label;
        let expected: BTreeSet<_> = model.conversation_ids().filter(has_label).cloned().collect();
        let compared = store.view(|view| {
            let (mut by_id, mut by_activity, mut unread) =
                (Vec::new(), Vec::new(), UnreadSum::default());
            let mut more = true;
            while more {
                let page;
                (page, more) = view.labelled((user, label), by_id.last(), 2, now_ms)?;
                for it in &page {
                    let count = badge(&it.preferences, it.read, it.record.tail, it.unread);
                    unread.all += count;
                    unread.unmuted += if it.preferences.is_quiet { 0 } else { count };
                }
                by_id.extend(page.into_iter().map(|it| it.id));
            }
            more = true;
            while more {
                let page;
                (page, more) =
                    view.labelled_by_activity((user, label), by_activity.last(), 2, now_ms)?;
                by_activity.extend(page.into_iter().map(|(position, _)| position));
            }
            assert!(by_id.iter().eq(&expected), "list of {user} with {label:?}: {by_id:?}");
            assert!(by_activity.is_sorted(), "order of {user} with {label:?}: {by_activity:?}");
            let mut ids: Vec<_> = by_activity.into_iter().map(|it| it.id).collect();
            ids.sort();
            assert_eq!(ids, by_id, "list by activity of {user} with {label:?}");
            assert_eq!(view.unread_with_label(user, label, now_ms)?, unread, "{user}, {label:?}");
            Ok(())
        });
        compared.unwrap();
    }
}
