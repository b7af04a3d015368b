//! Conversations with thousands of members: joins, departures, roles and notifications.

use std::sync::Arc;

use roost_storage::command::{Actor, Command, Rejection, Reply};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::members::{MAX_MEMBERS_PER_COMMAND, MAX_MEMBERS_TOLD_OF_CHANGES, Role};
use roost_storage::model::UserId;
use roost_storage::replay::MAX_MEMBERS_WITHOUT_STREAMS;
use roost_storage::version;

use crate::support::*;

const GROUP: &str = "g-0-1";

/// Users in the order of their ids.
fn member(n: usize) -> String {
    format!("m{n:06}")
}

/// Adds members up to `to`, in batches of the maximum size.
fn grow(node: &mut Node, from: usize, to: usize) {
    for first in (from..to).step_by(MAX_MEMBERS_PER_COMMAND) {
        let names: Vec<String> =
            (first..to.min(first + MAX_MEMBERS_PER_COMMAND)).map(member).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let reply = node.run(add(Actor::Admin, GROUP, &names)).unwrap();
        assert_eq!(reply, Reply::Members { count: (first + names.len()) as u32 });
    }
}

/// A group of Alice, Bob and `members` others.
fn large_group(members: usize) -> Node {
    let mut node = Node::new();
    node.run(activate_version(version::METADATA)).unwrap();
    node.run(group("alice", &["bob"], "g")).unwrap();
    grow(&mut node, 2, members);
    node
}

fn role(node: &Node, who: &str) -> Option<Role> {
    node.store.view(|view| view.role_of(&user(who), &conversation(GROUP))).unwrap()
}

fn count(node: &Node) -> usize {
    node.store.view(|view| view.member_count(&conversation(GROUP))).unwrap()
}

/// All members, page by page.
fn listed(node: &Node) -> Vec<(UserId, Role)> {
    let mut members = Vec::new();
    loop {
        let after = members.last().map(|(user, _): &(UserId, Role)| user.clone());
        let id = conversation(GROUP);
        let page = node.store.view(|view| view.member_page(&id, after.as_ref(), 499, 0));
        let (page, more) = page.unwrap();
        members.extend(page.into_iter().map(|member| (member.user, member.role)));
        if !more {
            return members;
        }
    }
}

#[test]
fn a_large_groups_members_are_notified_of_themselves_alone() {
    let mut node = large_group(MAX_MEMBERS_TOLD_OF_CHANGES);
    let before = node.queue("alice").len();
    node.run(add(Actor::Admin, GROUP, &["last"])).unwrap();
    assert_eq!(node.queue("alice").len(), before + 1, "all of 5,000 are told");
    node.run(add(Actor::Admin, GROUP, &["one", "two"])).unwrap();
    node.run(leave("one", GROUP)).unwrap();
    node.run(remove(by("alice"), GROUP, &["two"])).unwrap();
    assert_eq!(node.queue("alice").len(), before + 1);
    assert_eq!(node.queue("one"), ["1 one joined g-0-1", "2 one left g-0-1"]);
    assert_eq!(node.queue("two"), ["1 two joined g-0-1", "2 two removed from g-0-1"]);

    node.run(send("bob", GROUP, "1", "hello, all")).unwrap();
    for who in ["alice", "last", &member(4_321)] {
        let items = node.queue(who);
        assert!(items.last().unwrap().ends_with("g-0-1#1 bob: hello, all"), "{items:?}");
    }
    assert_eq!(node.queue("one").len(), 2);
    assert_integrity(&node);
}

#[test]
fn a_large_group_is_run_and_kept_like_any_other() {
    let mut node = large_group(3_000);
    let set = |who: &str, role| Command::SetRole {
        actor: by("alice"),
        conversation: conversation(GROUP),
        user: user(who),
        role,
    };
    node.run(set(&member(2_500), Role::Admin)).unwrap();
    assert_eq!(node.run(leave("nobody", GROUP)), Err(Rejection::NotAMember));
    node.store.checkpoint().unwrap();
    // Its owner goes, and an admin takes over.
    assert_eq!(node.run(leave("alice", GROUP)), Ok(Reply::Members { count: 2_999 }));
    assert_eq!((role(&node, "alice"), role(&node, &member(2_500))), (None, Some(Role::Owner)));
    node.run(remove(by(&member(2_500)), GROUP, &["bob", "alice", &member(7)])).unwrap();
    assert_eq!(node.run(send("bob", GROUP, "1", "?")), Err(Rejection::NotAMember));

    let all = listed(&node);
    assert_eq!((all.len(), count(&node)), (2_997, 2_997));
    assert!(all.is_sorted_by_key(|(user, _)| user.clone()));
    assert_eq!(all.iter().filter(|(_, role)| *role == Role::Owner).count(), 1);
    let other = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    assert_eq!((listed(&other), other.store.digest()), (all.clone(), node.store.digest()));
    node.reopen();
    assert_eq!(listed(&node), all);
    assert_integrity(&node);

    node.run(delete(GROUP)).unwrap();
    assert_eq!((listed(&node).len(), count(&node)), (0, 0));
    assert!(node.queue(&member(9)).last().unwrap().ends_with("m000009 removed from g-0-1"));
    assert_integrity(&node);
}

#[test]
fn a_group_is_full_at_some_time() {
    let mut node = large_group(MAX_MEMBERS_WITHOUT_STREAMS);
    assert!(matches!(node.run(add(Actor::Admin, GROUP, &["late"])), Err(Rejection::TooLarge(_))));
    node.run(send("alice", GROUP, "1", "we are many")).unwrap();
    assert_eq!(node.queue(&member(99_999)).len(), 2);
}

#[test]
fn before_version_4_groups_end_at_five_thousand() {
    let mut node = Node::new();
    node.run(activate_version(version::WEBHOOKS)).unwrap();
    node.run(group("alice", &["bob"], "g")).unwrap();
    grow(&mut node, 2, MAX_MEMBERS_TOLD_OF_CHANGES);
    let more = || add(Actor::Admin, GROUP, &["late"]);
    assert!(matches!(node.run(more()), Err(Rejection::TooLarge(_))));
    // The old single-record member list stays readable, and the next join splits it.
    node.run(activate_version(version::METADATA)).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    assert_eq!(node.run(more()), Ok(Reply::Members { count: 5_001 }));
    node.store.checkpoint().unwrap();
    node.reopen();
    assert_eq!((listed(&node).len(), role(&node, "alice")), (5_001, Some(Role::Owner)));
    assert_integrity(&node);
}
