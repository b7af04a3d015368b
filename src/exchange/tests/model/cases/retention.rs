//! When copies end.

use roost_storage::command::{Actor, Command, Rejection};
use roost_storage::messages::{Extras, Target};
use roost_storage::retention::{EvictStep, ReleaseSearch, Retention};

use super::{DAY_MS, HUB, MINE, SHIP, crew};
use crate::files::is_complete;
use crate::world::{World, user};

#[test]
fn a_lifetime_travels_as_the_time_that_remains() {
    let (mut world, id) = crew();
    for (text, ttl_ms) in [("short", 10_000), ("long", 60_000)] {
        let target = Target::Conversation(id.clone());
        world
            .post(SHIP, &user("ann"), target, text.into(), Extras::default(), Some(ttl_ms))
            .unwrap();
    }
    world.pass(30_000);
    world.converge();
    world.pass(25_000);
    world.assert_everywhere(&id, &["long"]);
    world.pass(10_000);
    world.assert_everywhere(&id, &[]);
    assert_eq!(world.refused(), []);
}

#[test]
fn a_copy_ends_no_later_than_the_hubs_retention_says() {
    let (mut world, id) = crew();
    let retention = Retention::Ttl { ttl_ms: 2 * DAY_MS };
    world.hub.must(Command::Retain { actor: Actor::Admin, conversation: id.clone(), retention });
    world.say(HUB, "fay", &id, "for two days");
    world.pass(DAY_MS);
    world.converge();
    world.assert_everywhere(&id, &["for two days"]);
    world.pass(DAY_MS + 10_000);
    world.assert_everywhere(&id, &[]);
}

/// A day later, the ship begins a round that covers all messages.
fn begin_eviction(world: &mut World) {
    world.pass(DAY_MS);
    let node = world.node(SHIP);
    node.must(Command::SetEviction { enabled: Some(true), min_age_ms: None });
    let version = node.view(|view| view.eviction()).version;
    let step = EvictStep::Begin { before_ms: u64::MAX, node: 1, held: 0 };
    node.must(Command::Evict { version, step });
}

fn evict(world: &mut World) {
    let node = world.node(SHIP);
    let steps = node.view(|view| view.needless(&mut ReleaseSearch::for_eviction(), node.now_ms));
    steps.into_iter().for_each(|step| node.must(step));
}

#[test]
fn eviction_spares_an_unsent_message() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "sent");
    world.converge();
    world.say(SHIP, "ann", &id, "unsent");
    begin_eviction(&mut world);
    evict(&mut world);
    assert_eq!(world.texts(SHIP, &id), ["unsent"]);
    world.converge();
    assert_eq!(world.texts(MINE, &id), ["sent", "unsent"]);
}

#[test]
fn eviction_spares_a_sent_message_until_its_file_has_gone_up() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "sent");
    let file = world.attach(SHIP, "ann", &id, 9).0.file.id;
    while world.link(0).confirmed != world.link(0).written {
        world.exchange(0, false);
    }
    assert!(!is_complete(&world.hub, file));
    begin_eviction(&mut world);
    world.node(SHIP).restart();
    evict(&mut world);
    assert_eq!(world.read(SHIP, None, &id).len(), 1);
    world.call();
    assert!(is_complete(&world.hub, file));
    evict(&mut world);
    assert_eq!(world.read(SHIP, None, &id), []);
}

#[test]
fn no_place_keeps_messages_only_until_they_are_delivered() {
    let (mut world, conversation) = crew();
    let retention = Retention::UntilDelivered { ttl_ms: DAY_MS };
    let retain = Command::Retain { actor: Actor::Admin, conversation, retention };
    for place in [HUB, SHIP] {
        assert!(matches!(world.node(place).run(retain.clone()), Err(Rejection::BadRequest(_))));
    }
}
