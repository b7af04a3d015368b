//! Compares the features of version 10 with the model: threads, streaming messages, reports, keys, and user and
//! conversation lists. Also version 11's links.

use std::collections::BTreeMap;
use std::fmt::Debug;

use roost_storage::conversations::{Listing, Prefix};
use roost_storage::messages::{HistoryPage, HistoryRange, Message};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reports::Report;
use roost_storage::signals::Streaming;
use roost_storage::store::Store;
use roost_storage::version;

use super::compare::{assert_same, page_size, pages};
use crate::model::Model;
use crate::support::normalized_message;

/// The number of threads per conversation, and of changes per queue, to sample.
const SAMPLE: usize = 6;

pub(super) fn all(
    store: &Store,
    model: &Model,
    users: &[&UserId],
    ids: &[&ConversationId],
    now_ms: u64,
) {
    for id in ids {
        let members = users.iter().copied().filter(|who| model.is_member(who, id));
        let history = model.history(id, now_ms);
        for reader in members.take(3).map(Some).chain([None]) {
            let past = reader.map_or(0, |who| model.hidden_to(who, id));
            let shown = &history[history.partition_point(|message| message.seq <= past)..];
            threads(store, model, (id, reader), shown, now_ms);
        }
        if let Some(record) = store.view(|view| view.conversation(id)).unwrap() {
            let found = store.view(|view| view.delivered_to(id, &record)).unwrap();
            assert_eq!(found, model.delivered_to(id), "delivered: in {id}");
        }
        let import = store.view(|view| view.import(id)).unwrap();
        assert_eq!(import.as_ref(), model.imports.all.get(*id), "import: of {id}");
        assert_eq!(
            store.view(|view| view.is_unused_import(id)).unwrap(),
            model.is_unused_import(id),
            "unused: {id}"
        );
        let expected = model.keys().iter().find(|(_, known)| known == id).map(|(key, _)| key);
        assert_eq!(store.view(|view| view.key_of(id)).unwrap().as_ref(), expected, "key: of {id}");
    }
    for who in users {
        let found = store.view(|view| view.last_seen_ms(who)).unwrap();
        assert_eq!(found, model.last_seen_ms(who), "last seen: {who}");
        let own = model.reports().filter(|report| report.reporter == **who);
        let own: Vec<u64> = own.map(|report| report.id).collect();
        assert_same(
            &format!("reports: by {who}"),
            &store.view(|view| view.reports_by(who)).unwrap(),
            &own,
        );
        for (device, ..) in model.devices(who).into_iter().take(SAMPLE) {
            for ((id, seq), expected) in
                model.changes_for(who, &device).into_iter().rev().take(SAMPLE)
            {
                let found = store.view(|view| view.awaits_change(who, &device, id, seq)).unwrap();
                assert_eq!(found, expected, "awaited change: of {id}#{seq} by {device} of {who}");
            }
        }
    }
    streaming(store, model);
    reports(store, model);
    lists(store, model);
    let links = store.view(|view| view.links("", None, usize::MAX)).unwrap();
    assert_same("links", &links, &Vec::from_iter(model.links().clone()));
    let mut awaited = store.view(|view| view.awaited_media(None, usize::MAX)).unwrap();
    awaited.sort();
    assert_same("awaited media", &awaited, &model.awaited_media());
}

/// Compares a sample of threads and single messages. `shown` lists the messages visible to the reader.
fn threads(
    store: &Store,
    model: &Model,
    (id, reader): (&ConversationId, Option<&UserId>),
    shown: &[Message],
    now_ms: u64,
) {
    let (mut roots, tail) = (model.roots(id), model.message_count(id));
    roots.sort_by_cached_key(|root| std::cmp::Reverse(model.reply_count(id, *root, 0)));
    roots.truncate(SAMPLE);
    for &root in roots.iter().chain([&tail]) {
        let expected: Vec<_> =
            shown.iter().filter(|it| it.thread() == Some(root)).cloned().collect();
        let page = |range: HistoryRange, limit: usize| -> HistoryPage {
            store.view(|view| view.thread((id, root), reader, range, limit, now_ms)).unwrap()
        };
        pages(&format!("thread: {root} of {id} for {reader:?}"), page, &expected);
    }
    for seq in roots.into_iter().chain([0, 1, tail / 2, tail, tail + 1]) {
        let found = store
            .view(|view| view.message(id, reader, seq, now_ms))
            .unwrap()
            .map(normalized_message);
        let expected = shown.iter().find(|message| message.seq == seq);
        assert_same(
            &format!("message: {seq} of {id} for {reader:?}"),
            &[found.as_ref()],
            &[expected],
        );
        if let Some(mut message) = found {
            store.view(|view| view.count_replies(id, &mut message, now_ms)).unwrap();
            let expected = model.reply_count(id, seq, now_ms);
            assert_eq!(message.replies().count, expected, "reply count: of {seq} in {id}");
        }
    }
}

fn streaming(store: &Store, model: &Model) {
    let mut all: Vec<Streaming> = Vec::new();
    while let page = store.view(|view| view.streaming(all.last(), 2)).unwrap()
        && !page.is_empty()
    {
        all.extend(page);
    }
    let mut all: Vec<_> = all.into_iter().map(|it| (it.conversation, it.seq, it.at_ms)).collect();
    all.sort();
    assert_same("streaming", &all, &model.streaming());
}

fn reports(store: &Store, model: &Model) {
    let mut all: Vec<Report> = Vec::new();
    while let page = store.view(|view| view.reports(all.last().map_or(0, |it| it.id), 3)).unwrap()
        && !page.is_empty()
    {
        all.extend(page);
    }
    assert_same("reports", &all, &model.reports().cloned().collect::<Vec<_>>());
    for id in 0..SAMPLE as u64 {
        let found = store.view(|view| view.report(id)).unwrap();
        assert_same("report", &[found.as_ref()], &[all.iter().find(|report| report.id == id)]);
    }
}

/// Reads all pages of a list of about `count` entries.
fn listed<T>(count: usize, page: impl Fn(&[u8], usize) -> Listing<T>) -> Vec<T> {
    let (mut all, mut after, limit) = (Vec::new(), Some(Vec::new()), page_size(1, count));
    while let Some(last) = after {
        let Listing { ids, next } = page(&last, limit);
        assert!(ids.len() <= limit && next.as_ref().is_none_or(|next| *next > last), "a page");
        all.extend(ids);
        after = next;
    }
    all
}

fn lists(store: &Store, model: &Model) {
    let is_indexed = store.view(|view| view.has_all_names()).unwrap();
    let is_waiting = store.view(|view| view.has_unindexed_names()).unwrap();
    assert_eq!(
        is_indexed != is_waiting,
        store.active_version() >= version::DIRECTORY,
        "whether names are indexed"
    );
    let users = |prefix: Prefix<'_>, count| {
        listed(count, |after, limit| {
            store.view(|view| view.list_users(prefix, after, limit)).unwrap()
        })
    };
    by_id_and_name("users", users, &model.listed_users(), is_indexed);
    let conversations = |prefix: Prefix<'_>, count| {
        listed(count, |after, limit| {
            store.view(|view| view.list_conversations(prefix, after, limit)).unwrap()
        })
    };
    by_id_and_name("conversations", conversations, &model.listed_conversations(), is_indexed);
    for prefix in ["", "k", "k1", "K1"] {
        let expected = model.keys().iter().filter(|(key, _)| key.starts_with(prefix));
        let expected: Vec<_> = expected.map(|(_, id)| id.clone()).collect();
        assert_same(
            &format!("keys: from {prefix:?}"),
            &conversations(Prefix::Key(prefix), expected.len()),
            &expected,
        );
        let found = store.view(|view| view.keyed(prefix)).unwrap();
        assert_eq!(found.as_ref(), model.keys().get(prefix), "key: {prefix:?}");
    }
}

/// Compares lists by prefixes of IDs and of names. While older names are being indexed, the latter may lack some.
fn by_id_and_name<T: Ord + Clone + Debug + ToString>(
    what: &str,
    list: impl Fn(Prefix<'_>, usize) -> Vec<T>,
    all: &BTreeMap<T, Option<String>>,
    is_indexed: bool,
) {
    for prefix in ["", "a", "ab", "zoë", "d", "g-0-1"] {
        let expected: Vec<T> =
            all.keys().filter(|id| id.to_string().starts_with(prefix)).cloned().collect();
        assert_same(
            &format!("{what} by ID: {prefix:?}"),
            &list(Prefix::Id(prefix), expected.len()),
            &expected,
        );
    }
    let name = |id: &T| {
        all.get(id)?.as_ref().filter(|it| !it.is_empty()).map(|it| it.to_ascii_lowercase())
    };
    for prefix in ["", "a", "aNn", "Ä", "bob \""] {
        let fits =
            |id: &&T| name(id).is_some_and(|it| it.starts_with(&prefix.to_ascii_lowercase()));
        let mut expected: Vec<T> = all.keys().filter(fits).cloned().collect();
        let mut found = list(Prefix::Name(prefix), expected.len());
        assert!(found.is_sorted_by_key(name), "{what} out of order: {found:?}");
        found.sort();
        expected.retain(|id| is_indexed || found.contains(id));
        assert_same(&format!("{what} by name: {prefix:?}"), &found, &expected);
    }
}
