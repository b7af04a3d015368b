//! Reads a store back, and compares it with the model.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use roost_storage::command::Effect;
use roost_storage::conversations::{Activity, ConversationKind};
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::{HistoryPage, HistoryRange, Message};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::queues::Item;
use roost_storage::store::{MetadataKey, Store};

use crate::model::{DeletionLimits, ListEntry, Model};
use crate::support::*;

/// A sample has this many of the largest users and conversations, and as many others.
const SAMPLE: usize = 10;

/// How thoroughly the store is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// A small state in full. Otherwise the longest queues and conversations, and a rotating sample of the rest.
    Sample,
    /// Also every queue and history.
    All,
}

/// A value for a report, with long runs of text cut.
pub(super) fn abbreviate(value: &impl Debug) -> String {
    let cut = |text: &str, max| match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…({} bytes)", &text[..end], text.len()),
        None => text.to_owned(),
    };
    let all = format!("{value:?}");
    cut(&all.split(' ').map(|word| cut(word, 40)).collect::<Vec<_>>().join(" "), 900)
}

/// Like `assert_eq!`, but shows only the first difference: lists here have megabytes.
#[track_caller]
pub(super) fn assert_same<T: PartialEq + Debug>(what: &str, found: &[T], expected: &[T]) {
    if let Some(n) =
        (0..found.len().max(expected.len())).find(|n| found.get(*n) != expected.get(*n))
    {
        let (found, expected) = (abbreviate(&found.get(n)), abbreviate(&expected.get(n)));
        panic!("{what}: element {n} is\n  {found}, not\n  {expected}");
    }
}

/// Small pages exercise every page boundary; long lists get larger ones.
pub(super) fn page_size(small: usize, elements: usize) -> usize {
    (small + elements / 5).min(MAX_PAGE)
}

/// The largest, and some others that change with `round`.
fn sample<'a, T>(
    all: impl Iterator<Item = &'a T>,
    size: impl Fn(&T) -> u64,
    round: usize,
) -> Vec<&'a T> {
    let mut all: Vec<_> = all.collect();
    all.sort_by_cached_key(|entry| std::cmp::Reverse(size(entry)));
    let rest = all.split_off(all.len().min(SAMPLE));
    let stride = rest.len().div_ceil(SAMPLE).max(1);
    all.extend(rest.into_iter().skip(round % stride).step_by(stride));
    all
}

/// Compares the results of all queries.
pub(super) fn all(store: &Store, model: &Model, depth: Depth, round: usize) {
    let users = sample(model.users(), |who| model.tail(who), round);
    let ids = sample(model.conversation_ids(), |id| model.message_count(id), round);
    let now_ms = model.now_ms + round as u64 % 2 * 1_000;
    super::files::all(store, model, &users, now_ms);
    super::application::all(store, model, &users, &ids, now_ms);
    super::teams::all(store, model, &users, &ids);
    let (every_user, every_id) = match depth {
        Depth::Sample => (users.clone(), ids.clone()),
        Depth::All => (model.users().collect(), model.conversation_ids().collect()),
    };
    for who in every_user {
        assert_same(
            &format!("queue: of {who}"),
            &queue_items(store, who, 0, now_ms),
            &model.queue(who, now_ms),
        );
        let devices = store.devices(who).unwrap().into_iter();
        let devices: Vec<_> =
            devices.map(|(id, record)| (id, record.kind, record.cursor)).collect();
        assert_same(&format!("devices: of {who}"), &devices, &model.devices(who));
    }
    for id in every_id {
        let page = |range, limit| store.history(id, range, limit, now_ms).unwrap();
        pages(&format!("history: of {id}"), page, &model.history(id, now_ms));
        let members = store.members(id).unwrap();
        let members: Vec<_> =
            members.iter().map(|(user, entry)| (user.clone(), entry.role)).collect();
        assert_same(&format!("members: of {id}"), &members, &model.members(id));
        super::readers::compare(store, model, id, round);
        super::governance::conversation(store, model, id, now_ms);
        let (name, card) = model.description_of(id);
        assert_eq!(store.view(|view| view.card(id)).unwrap(), card, "card of {id}");
        let record = store.conversation(id).unwrap();
        assert_eq!(record.as_ref().map(|record| record.terms), model.terms(id), "terms of {id}");
        assert_eq!(record.and_then(|record| record.name).as_ref(), name, "name of {id}");
        assert_eq!(store.view(|view| view.banned(id)).unwrap(), model.banned(id), "bans of {id}");
    }
    for who in &users {
        compare_conversation_list(store, model, who, now_ms);
        for other in &users {
            let found = store.view(|view| view.relation(who, other)).unwrap();
            assert_eq!(found, model.relation(who, other), "{who} and {other}");
        }
        for id in &ids {
            compare_member_view(store, model, who, id);
        }
    }
    let unset = users
        .iter()
        .flat_map(|&who| [MetadataKey::User(who.clone()), MetadataKey::Queue(who.clone())]);
    for key in model
        .metadata()
        .keys()
        .cloned()
        .chain(unset)
        .chain([MetadataKey::Queues, MetadataKey::Oldest])
    {
        let found = store.view(|view| view.metadata(&key)).unwrap();
        assert_same(&format!("note: {key:?}"), &[found.as_ref()], &[model.metadata().get(&key)]);
    }
    assert_eq!(store.view(|view| view.eviction()).unwrap(), model.eviction());
    users.iter().for_each(|who| compare_access(store, model, who));
    feed(store, model, 0);
    let counts = store.counts();
    let main = (counts.users, counts.conversations, counts.messages, counts.references);
    assert_eq!(main, model.counts(), "users, conversations, messages and references");
}

/// Checks that effects wake exactly the users whose queues grew, besides those whose subscriptions changed.
pub(super) fn effects(
    store: &Store,
    model: &Model,
    before: &BTreeMap<UserId, u64>,
    effects: &[Effect],
    streams: &mut BTreeMap<UserId, Vec<ConversationId>>,
) {
    let (mut woken, mut changed, mut grown) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for effect in effects {
        match effect {
            Effect::QueueGrew { user, seq } if !user.is_feed() => {
                assert!(woken.insert(user) && *seq == model.tail(user), "effects: {effect:?}");
            }
            Effect::SubscriptionsChanged { user } => {
                streams.insert(user.clone(), store.view(|view| view.streams_of(user)).unwrap());
                changed.insert(user);
            }
            Effect::StreamGrew { conversation } => drop(grown.insert(conversation)),
            _ => {}
        }
    }
    for who in model.users() {
        let has_grown = model.tail(who) > before.get(who).copied().unwrap_or(0);
        let mut own = streams.get(who).into_iter().flatten();
        let is_right = match (woken.contains(who), changed.contains(who)) {
            (true, _) => has_grown,
            (false, true) => true,
            (false, false) => own.any(|id| grown.contains(id)) == has_grown,
        };
        assert!(is_right, "effects: the queue of {who} has grown: {has_grown}");
    }
}

/// Compares the lists of a few users and the readers in their conversations, so that the store's summaries of them have to follow each entry.
pub(super) fn summaries(store: &Store, model: &Model, round: usize) {
    if let Some(who) =
        model.users().nth(round % 3).filter(|_| model.conversation_ids().count() < 50)
    {
        compare_conversation_list(store, model, who, model.now_ms);
        for id in model.conversation_ids().filter(|id| model.is_member(who, id)) {
            super::readers::compare(store, model, id, round);
        }
    }
}

/// Compares a user's sign-outs, push tokens and badges, and what it replied to as a bot.
fn compare_access(store: &Store, model: &Model, who: &UserId) {
    let expected = model.access_state();
    let access = store.view(|view| view.access(who)).unwrap();
    assert_eq!(access, expected.access.get(who).copied().unwrap_or_default(), "access of {who}");
    let admin = store.view(|view| view.admin_access(who)).unwrap();
    assert_eq!(admin.as_ref(), expected.admins.get(who), "access of the administrator {who}");
    let own = store.view(|view| Ok((view.revocations(who)?, view.user_limits(who)?))).unwrap();
    let revocations = expected.revocations.get(who).copied().unwrap_or(0);
    assert_eq!(own, (revocations, expected.limits.get(who).cloned()), "records of {who}");
    let sign_ins = store.view(|view| Ok((view.binding(who)?, view.invitations(who)?))).unwrap();
    let (bindings, invitations) = (&model.sign_ins.bindings, &model.sign_ins.invitations);
    assert_eq!(sign_ins, (bindings.get(who).copied(), invitations.get(who).cloned()), "{who}");
    for account in 0..roost_generator::ACCOUNTS.into() {
        let is_bound = store.view(|view| view.bound_user(account)).unwrap().as_ref() == Some(who);
        assert_eq!(is_bound, bindings.get(who) == Some(&account), "account {account} of {who}");
    }
    let signed_out = expected.signed_out.keys().filter(|(user, _)| user == who);
    let registered = model.devices(who).into_iter().map(|(device, ..)| device);
    for device in registered.chain(signed_out.map(|(_, device)| device.clone())) {
        let own = (who.clone(), device.clone());
        let found = store.view(|view| view.signed_out_ms(who, &device)).unwrap();
        assert_eq!(found.as_ref(), expected.signed_out.get(&own), "sign-out of {own:?}");
        let key = MetadataKey::Device(who.clone(), device.clone());
        let access = model.metadata().get(&key).and(model.sign_ins.push_access.get(&key));
        let found = store.view(|view| view.push_access(who, &device)).unwrap();
        assert_eq!(found.as_ref(), access, "access of the push token of {own:?}");
        if let Some(record) =
            model.metadata().get(&MetadataKey::Device(who.clone(), device.clone()))
        {
            let found = store.view(|view| view.is_push_token_taken(who, &device, record)).unwrap();
            assert_eq!(found, expected.push_owners.get(record).is_some_and(|last| *last != own));
        }
    }
    for (id, ..) in model.webhooks() {
        let found = store.view(|view| view.answered(who, &id)).unwrap();
        assert_eq!(found, expected.ranges(who, &id), "what {id} replied to as {who}");
        let found = store.view(|view| view.badges(who, &id)).unwrap();
        let badges = model.metadata().iter().filter_map(|(key, record)| match key {
            MetadataKey::Badge(user, device, hook) if (user, hook) == (who, &id) => {
                Some((device.clone(), record.clone()))
            }
            _ => None,
        });
        assert!(BTreeMap::from_iter(found) == badges.collect(), "badges of {who}");
    }
}

/// An inline read must equal the page.
fn check_newest_messages(store: &Store, who: &UserId, after: u64, now_ms: u64) {
    let item = |plain: &roost_storage::queues::PlainMessage<'_>| {
        let (conversation, mut message) = (plain.conversation.clone(), plain.message.clone());
        message.expires_at_ms = plain.expires_at_ms;
        Item {
            seq: plain.seq,
            content: roost_storage::queues::ItemContent::Message { conversation, message },
        }
    };
    let found = store.view(|view| {
        Ok(view.newest_messages(
            who,
            after,
            || now_ms,
            |all, bounds, _| Some((all.iter().map(item).collect::<Vec<_>>(), bounds)),
        ))
    });
    if let Some(found) = found.unwrap() {
        let page = store.queue_page(who, after, 100, now_ms).unwrap();
        assert!(found == (page.items, page.bounds), "the newest messages of {who}");
    }
}

/// The items of a queue after this one.
fn queue_items(store: &Store, who: &UserId, after: u64, now_ms: u64) -> Vec<Item> {
    let bounds = store.queue_bounds(who).unwrap();
    for count in 0..4 {
        check_newest_messages(store, who, bounds.tail.saturating_sub(count), now_ms);
    }
    let size = page_size(7, (bounds.tail + 1 - bounds.head) as usize);
    let mut found: Vec<Item> = Vec::new();
    loop {
        let after = found.last().map_or(after, |last| last.seq);
        let page = store.queue_page(who, after, size, now_ms).unwrap();
        found.extend(page.items.into_iter().map(normalized_item));
        if !page.more {
            return found;
        }
    }
}

/// Compares the webhooks, and the feed after `after` events. The order of one command's events is unspecified.
pub(super) fn feed(store: &Store, model: &Model, after: u64) {
    let status = store.feed();
    let hooks =
        status.webhooks.into_iter().map(|(id, hook)| (id, hook.settings, hook.taken, hook.next));
    assert_same("webhooks", &hooks.collect::<Vec<_>>(), &model.webhooks());
    let bounds = store.queue_bounds(&UserId::feed()).unwrap();
    let ends = (status.retention_limits, bounds.head, bounds.tail);
    assert_eq!(ends, (model.feed_retention(), model.feed_head(), model.feed_tail()), "the feed");
    let found = queue_items(store, &UserId::feed(), after, model.now_ms);
    assert_eq!(found.len() as u64, bounds.tail - after.max(bounds.head - 1), "events");
    let mut found = found.into_iter().peekable();
    for (last, mut expected) in model.feed_after(after, model.now_ms) {
        while let Some(item) = found.next_if(|item| item.seq <= last) {
            let index = expected.iter().position(|content| *content == item.content);
            let index = index.unwrap_or_else(|| {
                panic!("feed: {} for {}", abbreviate(&item), abbreviate(&expected))
            });
            expected.remove(index);
        }
    }
    assert!(found.next().is_none());
}

/// Checks that the store has deleted only what the settings justify, independently of the model's `apply`.
pub(super) fn check_deletions(store: &Store, limits: &DeletionLimits) {
    for (id, max) in &limits.messages {
        let gone_to = store.conversation(id).unwrap().map_or(0, |record| record.gone_to());
        assert!(gone_to <= *max, "deleted without a cause: message {} of {id}", max + 1);
    }
    for (who, max) in &limits.items {
        let gone_to = store.queue_bounds(who).unwrap().head - 1;
        assert!(gone_to <= *max, "trimmed without a cause: item {} of {who}", max + 1);
    }
    for id in &limits.kept_reports {
        assert!(
            store.view(|view| view.report(*id)).unwrap().is_some(),
            "deleted without a cause: report {id}"
        );
    }
}

/// Checks that nothing is left of users whose deletion has ended, whatever was written between its steps.
pub(super) fn erased(store: &Store, model: &Model) {
    let erased: BTreeSet<&UserId> = model.erased().collect();
    for id in model.conversation_ids().filter(|_| !erased.is_empty()) {
        let senders = model.history(id, model.now_ms).into_iter().map(|message| message.sender);
        let members = store.members(id).unwrap();
        let mut named = senders.chain(members.keys().cloned()).chain(model.banned(id));
        assert_eq!(
            named.find(|who| erased.contains(who)),
            None,
            "remnant of a deleted user in {id}"
        );
    }
    for who in erased {
        let bounds = store.queue_bounds(who).unwrap();
        let is_empty = bounds.head > bounds.tail && store.devices(who).unwrap().is_empty();
        assert!(is_empty, "remnant of a deleted user: queue or devices of {who}");
        let reports = store.view(|view| view.reports(0, usize::MAX)).unwrap();
        let named = reports.iter().find(|report| [&report.reporter, &report.user].contains(&who));
        let seen_ms = store.view(|view| view.last_seen_ms(who)).unwrap();
        assert_eq!((named, seen_ms), (None, None), "remnant of a deleted user: {who}");
    }
}

/// Compares a member's view of a conversation, and its preferences.
fn compare_member_view(store: &Store, model: &Model, who: &UserId, id: &ConversationId) {
    let now_ms = model.now_ms;
    let found = store.view(|view| view.conversation_of(who, id, now_ms)).unwrap();
    assert_eq!(found.is_some(), model.is_member(who, id), "{who} in {id}");
    let Some(found) = found else { return };
    assert_eq!(found.preferences, model.preferences_for(who, id), "preferences of {who} in {id}");
    let mentions_only = model.access_state().mentions_only.contains(&(who.clone(), id.clone()));
    let stored = store.view(|view| view.mentions_only(id, who)).unwrap();
    assert_eq!(stored, mentions_only, "mentions only of {who} in {id}");
    let hidden_to = model.hidden_to(who, id);
    let page = store.view(|view| view.history(id, Some(who), HistoryRange::Newest, 100, now_ms));
    let seqs: Vec<u64> = page.unwrap().messages.iter().map(|message| message.seq).collect();
    let expected = model.history(id, now_ms).into_iter().map(|message| message.seq);
    let expected: Vec<u64> = expected.filter(|seq| *seq > hidden_to).collect();
    assert_same(
        &format!("own history: of {who} in {id}"),
        &seqs,
        &expected[expected.len().saturating_sub(100)..],
    );
}

fn compare_conversation_list(store: &Store, model: &Model, who: &UserId, now_ms: u64) {
    super::governance::lists(store, model, who, now_ms);
    let mut expected = model.list(who, now_ms);
    let size = page_size(2, expected.len());
    let mut listed = Vec::new();
    loop {
        let after = listed.last().map(|last: &ListEntry| last.id.clone());
        let (page, more) = store.conversations(who, after.as_ref(), size, now_ms).unwrap();
        assert!(page.len() <= size);
        listed.extend(page.into_iter().map(|entry| ListEntry {
            id: entry.id,
            role: entry.role,
            read: entry.read,
            tail: entry.record.tail,
            unread: entry.unread,
            last: entry.last.map(normalized_message),
        }));
        if !more {
            break;
        }
    }
    let total = store.view(|view| view.unread_in_all(who, now_ms)).unwrap();
    let tolerance: u64 = expected
        .iter()
        .map(|entry| {
            model.ambiguous_expiry_count(&entry.id) + model.untracked_expiry_count(&entry.id)
        })
        .sum();
    let counted = |it: &ListEntry| {
        super::governance::badge(&model.preferences_for(who, &it.id), it.read, it.tail, it.unread)
    };
    let sum: u64 = expected.iter().map(counted).sum();
    assert!(total.abs_diff(sum) <= tolerance, "unread total: {total} of {who}, not {sum}");
    for (expected, found) in expected.iter_mut().zip(&listed) {
        let (ambiguous, unrecorded_ends) = (
            model.ambiguous_expiry_count(&expected.id),
            model.untracked_expiry_count(&expected.id),
        );
        if (expected.unread.saturating_sub(ambiguous)
            ..=expected.unread + ambiguous + unrecorded_ends)
            .contains(&found.unread)
        {
            expected.unread = found.unread;
        }
    }
    assert_same(&format!("conversations: of {who}"), &listed, &expected);
    let ids: Vec<_> = expected.into_iter().map(|entry| entry.id).collect();
    compare_activity_order(store, model, who, &ids, now_ms);
}

/// Compares the conversations in order of latest activity, and their other parties.
fn compare_activity_order(
    store: &Store,
    model: &Model,
    who: &UserId,
    expected: &[ConversationId],
    now_ms: u64,
) {
    let size = page_size(2, expected.len());
    let mut listed: Vec<Activity> = Vec::new();
    loop {
        let (page, more) = store
            .view(|view| view.labelled_by_activity((who, None), listed.last(), size, now_ms))
            .unwrap();
        for (position, summary) in page {
            let members = model.members(&position.id);
            assert_eq!(summary.members, members.len());
            let other = members.iter().map(|(user, _)| user).find(|user| *user != who);
            let direct = summary.record.kind == ConversationKind::Direct;
            assert_eq!(summary.with.as_ref(), direct.then_some(other.unwrap_or(who)));
            listed.push(position);
        }
        if !more {
            break;
        }
    }
    assert!(listed.is_sorted());
    for position in &listed {
        let due_ms = model.imported_activity_ms(who, &position.id);
        assert!(
            due_ms.is_none_or(|ms| ms == position.at_ms.0),
            "imported activity: {position:?} of {who}"
        );
    }
    let by_queue: Vec<_> =
        listed.iter().filter(|position| !model.is_as_imported(&position.id)).collect();
    // Most recently active first, with ties in any order; then conversations without messages.
    let newest: BTreeMap<_, _> = model.newest_activity(who);
    for pair in by_queue.windows(2) {
        let (first, second) = (newest.get(&pair[0].id), newest.get(&pair[1].id));
        let in_order =
            pair[0].at_ms == pair[1].at_ms || first > second || (first, second) == (None, None);
        assert!(in_order, "activity: {pair:?} of {who}");
    }
    let mut ids: Vec<_> = listed.into_iter().map(|position| position.id).collect();
    ids.sort();
    assert_same(&format!("active conversations: of {who}"), &ids, expected);
}

/// Reads a history or a thread page by page, in both directions.
pub(super) fn pages(
    what: &str,
    read: impl Fn(HistoryRange, usize) -> HistoryPage,
    expected: &[Message],
) {
    let page = |range, limit| {
        let mut page = read(range, limit);
        page.messages = page.messages.into_iter().map(normalized_message).collect();
        page
    };
    let newest = page(HistoryRange::Newest, 5);
    assert_same(what, &newest.messages, &expected[expected.len().saturating_sub(5)..]);
    assert_eq!(newest.more, expected.len() > 5, "{what}");
    let mut forward: Vec<Message> = Vec::new();
    loop {
        let after = forward.last().map_or(0, |last| last.seq);
        let next = page(HistoryRange::After(after), page_size(7, expected.len()));
        forward.extend(next.messages);
        if !next.more {
            break;
        }
    }
    assert_same(what, &forward, expected);
    let mut backward: Vec<Message> = Vec::new();
    loop {
        let before = backward.last().map_or(u64::MAX, |last| last.seq);
        let next = page(HistoryRange::Before(before), page_size(3, expected.len()));
        backward.extend(next.messages.into_iter().rev());
        if !next.more {
            break;
        }
    }
    backward.reverse();
    assert_same(what, &backward, expected);
}
