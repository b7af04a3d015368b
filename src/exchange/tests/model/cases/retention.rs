//! When copies end.

use roost_storage::command::{Actor, Command, Rejection};
use roost_storage::messages::{Extras, Target};
use roost_storage::retention::{EvictStep, ReleaseSearch, Retention};

use super::{DAY_MS, HUB, MINE, SHIP, crew};
use crate::world::user;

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

#[test]
fn eviction_spares_an_unsent_message() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "sent");
    world.converge();
    world.say(SHIP, "ann", &id, "unsent");
    world.pass(DAY_MS);
    let node = world.node(SHIP);
    node.must(Command::SetEviction { enabled: Some(true), min_age_ms: None });
    let version = node.view(|view| view.eviction()).version;
    let step = EvictStep::Begin { before_ms: u64::MAX, node: 1, held: 0 };
    node.must(Command::Evict { version, step });
    let steps = node.view(|view| view.needless(&mut ReleaseSearch::for_eviction(), node.now_ms));
    steps.into_iter().for_each(|step| node.must(step));
    assert_eq!(world.texts(SHIP, &id), ["unsent"]);
    world.converge();
    assert_eq!(world.texts(MINE, &id), ["sent", "unsent"]);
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
