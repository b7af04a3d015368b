//! Compares who reads a conversation before joining, the mentions, and what legal holds keep.

use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::Store;

use super::compare::assert_same;
use crate::model::Model;

pub(super) fn all(store: &Store, model: &Model, users: &[&UserId], ids: &[&ConversationId]) {
    let compared = store.view(|view| {
        let listed =
            Vec::from_iter(model.conversation_ids().filter(|id| model.is_listed(id)).cloned());
        assert_same("listed conversations", &view.listed_after(None, usize::MAX)?, &listed);
        let expected = &model.compliance;
        assert_eq!(
            (view.default_retention()?, &view.legal_holds()?),
            (expected.default, &expected.holds)
        );
        assert_eq!(view.preserved_count()?, expected.copies.len() as u64, "copies");
        assert_eq!(view.preserved_sweep()?.is_some(), expected.sweep.is_some(), "the sweep");
        let content = |it: &Message| (it.sender.clone(), it.body.clone(), it.files().to_vec());
        for &id in ids {
            assert_eq!(view.is_under_hold(id)?, model.is_under_hold(id), "hold on {id}");
            let found = view.preserved(id, (0, 0), usize::MAX)?.into_iter();
            let found = found.map(|it| {
                (it.message.seq, it.message.version(), it.loss, it.lost_at_ms, content(&it.message))
            });
            let copies = expected.copies.iter().filter(|(place, _)| place.1 == *id);
            let copies = copies.map(|(place, it)| {
                (place.2, place.3, it.loss, it.lost_at_ms, content(&it.message))
            });
            assert_same(
                &format!("copies: of {id}"),
                &Vec::from_iter(found),
                &Vec::from_iter(copies),
            );
            for &user in users {
                assert_eq!(view.may_read(user, id)?, model.may_read(user, id), "{user} reads {id}");
                let Some(summary) =
                    view.conversation_of(user, id, model.now_ms)?.filter(|it| it.mentions > 0)
                else {
                    continue;
                };
                let calls = model
                    .history(id, model.now_ms)
                    .into_iter()
                    .filter(|it| it.seq > summary.read && it.calls(user));
                assert!(summary.mentions <= calls.count() as u64, "mentions of {user} in {id}");
            }
        }
        Ok(())
    });
    compared.unwrap();
}
