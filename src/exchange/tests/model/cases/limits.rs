//! Limits at their bounds, what a site refuses, and what sites cost a cluster that has none.

use bytes::Bytes;
use roost_storage::command::{Actor, Attempt, Cause, Command, Rejection};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::members::{MAX_MEMBERS_PER_COMMAND, MuteOrBan, Role};
use roost_storage::messages::{MAX_BODY_BYTES, Target};
use roost_storage::retention::Retention;
use roost_storage::sites::{MAX_LISTED, MAX_SITE_PEOPLE, MAX_SITES, SiteChange};
use roost_storage::store::MetadataKey;
use roost_storage::users::AccessChange;
use roost_storage::version;

use super::{HUB, SHIP, crew};
use crate::node::Node;
use crate::world::{World, user};

#[test]
fn a_hub_has_1000_sites() {
    let mut hub = Node::new(1, 1);
    let mut invite = |n: usize| {
        let change = SiteChange::Invite { invitation: [1; 32], expires_ms: 1, warn_after_ms: 1 };
        hub.run(Command::Site { site: n.to_string().parse().unwrap(), change: Box::new(change) })
    };
    (0..MAX_SITES).for_each(|n| drop(invite(n).unwrap()));
    assert!(matches!(invite(MAX_SITES), Err(Rejection::TooLarge(_))));
    invite(0).unwrap();
}

#[test]
fn a_site_has_1000_people() {
    let mut world = World::new(0);
    let crowd = world.crowd(MAX_SITE_PEOPLE - 3);
    world.change_site(0, SiteChange::Add(crowd)).unwrap();
    let added = world.change_site(0, SiteChange::Add(vec![user("fay")]));
    assert!(matches!(added, Err(Rejection::TooLarge(_))), "{added:?}");
    world.converge();
    assert_eq!(world.node(SHIP).view(|view| view.local_people()).len(), MAX_SITE_PEOPLE);
}

#[test]
fn the_longest_messages_travel_both_ways() {
    let (mut world, id) = crew();
    let text = "x".repeat(MAX_BODY_BYTES);
    (0..10).for_each(|_| _ = world.say(SHIP, "ann", &id, &text));
    world.converge();
    world.assert_everywhere(&id, &[text.as_str(); 10]);
}

#[test]
fn the_largest_new_group_goes_up_whole() {
    let mut world = World::new(0);
    let crowd = world.crowd(MAX_MEMBERS_PER_COMMAND);
    world.converge();
    let id = world.create(SHIP, &user("ann"), ConversationKind::Group, crowd).unwrap();
    world.converge();
    for place in [HUB, SHIP] {
        assert_eq!(world.node(place).view(|view| view.member_count(&id)), 1_001);
    }
}

#[test]
fn more_refusals_than_one_answer_lists_all_arrive() {
    let (mut world, id) = crew();
    (0..=MAX_LISTED).for_each(|_| _ = world.say(SHIP, "ann", &id, "spam"));
    world.say(SHIP, "ann", &id, "text");
    world.converge();
    world.assert_everywhere(&id, &["text"]);
    assert_eq!(world.node(SHIP).view(|view| view.refused_writes(MAX_LISTED as u64)).len(), 1);
}

#[test]
fn what_needs_the_hub_is_refused_at_a_site() {
    let (mut world, id) = crew();
    let seq = world.say(SHIP, "ann", &id, "text");
    let (admin, conversation, bob) = (Actor::Admin, || id.clone(), || user("bob"));
    let (ban, forever) = (MuteOrBan::Banned { on: true }, Retention::Forever);
    let value = Some(Bytes::from_static(b"{}"));
    let commands = [
        Command::AddMembers {
            actor: admin.clone(),
            conversation: conversation(),
            members: vec![user("cat")],
        },
        Command::SetRole {
            actor: admin.clone(),
            conversation: conversation(),
            user: bob(),
            role: Role::Admin,
        },
        Command::Restrain {
            actor: admin.clone(),
            conversation: conversation(),
            user: bob(),
            payload: ban,
        },
        Command::Pin { actor: admin.clone(), conversation: conversation(), seq, on: true },
        Command::Retain { actor: admin, conversation: conversation(), retention: forever },
        Command::DeleteConversation { conversation: conversation() },
        Command::ChangeAccess { user: bob(), change: AccessChange::Suspend(true), by_admin: true },
        Command::SetMetadata { about: MetadataKey::policies(), value },
        Command::Site { site: "boat".parse().unwrap(), change: Box::new(SiteChange::Resume(None)) },
    ];
    for command in commands {
        let cause = world.node(SHIP).run(command.clone()).err().and_then(|why| why.cause());
        assert_eq!(cause, Some(Cause::NeedsHub), "{command:?}");
    }
    assert!(matches!(world.try_say(SHIP, "dan", &id, "text"), Err(Rejection::Forbidden(_))));
    assert_eq!(world.link(0).written.count, 1);
}

#[test]
fn a_cluster_without_sites_reads_and_writes_nothing_for_them() {
    let send = |n: u64| Command::Send {
        sender: user("ann"),
        target: Target::User(user("bob")),
        client_id: n.to_string().parse().unwrap(),
        attempt: Attempt(1),
        body: "text".into(),
        content_type: None,
        ttl_ms: None,
    };
    let device = || "phone".parse().unwrap();
    let [before, now] = [version::SITES - 1, version::NEWEST].map(|version| {
        let mut node = Node::of(Vec::new(), 1);
        node.must(Command::Activate { version });
        node.must(Command::RegisterDevice {
            user: user("bob"),
            device: device(),
            kind: DeviceKind::App,
        });
        (0..2).for_each(|n| node.must(send(n)));
        let acknowledge = Command::Acknowledge { user: user("bob"), device: device(), seq: 1 };
        let reads = [send(2), acknowledge].map(|command| {
            let before = node.store.records_read();
            node.must(command);
            node.store.records_read() - before
        });
        let change = AccessChange::Delete { keeps_messages: true };
        node.must(Command::ChangeAccess { user: user("ann"), change, by_admin: true });
        assert_eq!(node.records_of_sites(), 0);
        reads
    });
    assert!(now.iter().zip(before).all(|(now, before)| *now <= before), "{before:?}, {now:?}");
}
