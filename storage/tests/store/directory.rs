//! The lists of all users and conversations: after an upgrade, across tiers, and past many that were deleted.

use roost_storage::command::{Actor, Command, Retired};
use roost_storage::conversations::{ConversationUpdate, LISTED_PER_PAGE, Listing, Prefix};
use roost_storage::store::{MetadataKey, NEWEST_VERSION};
use roost_storage::version;

use crate::due::node_at_version;
use crate::erasing::delete_user;
use crate::support::*;

fn name_user(node: &mut Node, who: &str, name: &str) {
    let value = Some(format!(r#"{{"name":"{name}"}}"#).into());
    node.run(Command::SetMetadata { about: MetadataKey::User(user(who)), value }).unwrap();
}

fn name_group(node: &mut Node, id: &str, name: &str) {
    let payload = ConversationUpdate { name: Some(name.into()), ..ConversationUpdate::default() };
    let (actor, conversation) = (Actor::Admin, conversation(id));
    node.run(Command::Retired(Retired::Describe { actor, conversation, version: None, payload }))
        .unwrap();
}

/// The IDs on all pages of a list, and how many each page had.
fn pages<T: ToString>(page: impl Fn(&[u8]) -> Listing<T>) -> (Vec<String>, Vec<usize>) {
    let (mut all, mut sizes, mut after) = (Vec::new(), Vec::new(), Some(Vec::new()));
    while let Some(last) = after {
        let Listing { ids, next } = page(&last);
        all.extend(ids.iter().map(T::to_string));
        sizes.push(ids.len());
        after = next;
    }
    (all, sizes)
}

fn users_by(node: &Node, prefix: Prefix<'_>) -> Vec<String> {
    pages(|after| node.store.view(|view| view.list_users(prefix, after, 7)).unwrap()).0
}

fn conversations_by(node: &Node, prefix: Prefix<'_>) -> (Vec<String>, Vec<usize>) {
    pages(|after| node.store.view(|view| view.list_conversations(prefix, after, 7)).unwrap())
}

#[test]
fn older_names_are_indexed_while_renames_and_deletions_continue() {
    let mut node = Node::with_thresholds(SMALL);
    node.run(activate_version(version::FILES)).unwrap();
    let count = 4 * SMALL.names_per_step;
    let (mut people, mut groups) = (Vec::new(), Vec::new());
    for n in 0..count {
        people.push(format!("u{n:04}"));
        groups.push(node.group("owner", &[]));
        name_user(&mut node, &people[n], &format!("Old {n:04}"));
        name_group(&mut node, &groups[n], &format!("Old {n:04}"));
    }
    node.store.checkpoint().unwrap();
    let is_indexed = |node: &Node| node.store.view(|view| view.has_all_names()).unwrap();
    assert!(!is_indexed(&node));
    node.run(activate_version(NEWEST_VERSION)).unwrap();

    // The first ones change behind the job, and the last ones ahead of it.
    let (renamed, deleted) = ([0, count - 1], [1, count - 2]);
    node.run(Command::Retired(Retired::IndexNames)).unwrap();
    renamed.iter().for_each(|n| name_group(&mut node, &groups[*n], &format!("New {n:04}")));
    deleted.iter().for_each(|n| drop(node.run(delete(&groups[*n])).unwrap()));
    (0..4).for_each(|_| drop(node.run(Command::Retired(Retired::IndexNames)).unwrap()));
    assert_eq!(users_by(&node, Prefix::Name("")), people[..SMALL.names_per_step]);
    renamed.iter().for_each(|n| name_user(&mut node, &people[*n], &format!("New {n:04}")));
    deleted.iter().for_each(|n| delete_user(&mut node, &people[*n], true));
    node.store.checkpoint().unwrap();
    node.reopen();
    for _ in 0..3 {
        assert!(!is_indexed(&node));
        node.run(Command::Retired(Retired::IndexNames)).unwrap();
    }
    assert!(is_indexed(&node));

    assert_eq!(users_by(&node, Prefix::Name("old")), people[2..count - 2]);
    assert_eq!(users_by(&node, Prefix::Name("NEW")), renamed.map(|n| people[n].clone()));
    assert_eq!(conversations_by(&node, Prefix::Name("old")).0, groups[2..count - 2]);
    assert_eq!(conversations_by(&node, Prefix::Name("NEW")).0, renamed.map(|n| groups[n].clone()));
    let indexed = node
        .store
        .checkpoint()
        .map(|_| node.engine.scan(&[0, 0, 13, 79], &[0, 0, 13, 82], usize::MAX));
    assert_eq!(indexed.unwrap().unwrap().len(), 2 * (count - 2), "nothing else is in the indexes");
}

#[test]
fn a_new_cluster_has_no_names_to_index() {
    assert!(node_at_version(NEWEST_VERSION).store.view(|view| view.has_all_names()).unwrap());
}

#[test]
fn a_list_merges_all_tiers_on_every_engine() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(NEWEST_VERSION)).unwrap();
        // Adjacent entries are in different tiers.
        for tier in 0..3 {
            node.store.checkpoint().unwrap();
            for n in (tier..60).step_by(3) {
                name_user(&mut node, &format!("u{n:02}"), &format!("N{:02}", 59 - n));
            }
        }
        let read = |node: &Node| {
            let mut all: Vec<_> = (0..60).map(|n| format!("u{n:02}")).collect();
            assert_eq!(users_by(node, Prefix::Id("")), all);
            assert_eq!(users_by(node, Prefix::Id("u1")), all[10..20]);
            all.reverse();
            assert_eq!(users_by(node, Prefix::Name("n")), all);
        };
        read(&node);
        node.reopen();
        read(&node);
        read(&node.clone_by_snapshot(engine()));
    });
}

#[test]
fn a_page_scans_a_limited_number_of_deleted_conversations() {
    let mut node = node_at_version(NEWEST_VERSION);
    let mut all: Vec<_> = (0..LISTED_PER_PAGE + 20).map(|_| node.group("owner", &[])).collect();
    all.sort();
    node.store.checkpoint().unwrap();
    all.drain(1..all.len() - 1).for_each(|id| drop(node.run(delete(&id)).unwrap()));
    assert_eq!(conversations_by(&node, Prefix::Id("g")), (all.clone(), vec![1, 1]));
    // The index of names has no entries for them.
    assert_eq!(conversations_by(&node, Prefix::Name("a")).1, [2]);
}
