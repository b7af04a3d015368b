//! Read positions, where the two places order their messages differently.

use roost_storage::command::Command;
use roost_storage::model::ConversationId;

use super::{HUB, MINE, Place, SHIP, crew};
use crate::everyday::position;
use crate::world::{World, user};

impl World {
    fn mark_read(&mut self, place: Place, name: &str, id: &ConversationId, seq: u64) {
        self.node(place).must(Command::ReadPrivately {
            user: user(name),
            conversation: id.clone(),
            seq,
        });
        self.converge();
    }

    fn positions(&mut self, name: &str, id: &ConversationId) -> [u64; 2] {
        [HUB, SHIP].map(|place| position(self.node(place), id, &user(name)))
    }
}

/// The hub has `ashore` twice and then `aboard` twice, and the ship the reverse.
fn after_an_outage() -> (World, ConversationId) {
    let (mut world, id) = crew();
    for _ in 0..2 {
        world.say(HUB, "fay", &id, "ashore");
        world.say(SHIP, "bob", &id, "aboard");
    }
    world.converge();
    (world, id)
}

#[test]
fn a_position_at_the_site_moves_the_hubs_only_over_what_it_covers() {
    let (mut world, id) = after_an_outage();
    for (seq, at_hub) in [(2, 0), (3, 1), (4, 4)] {
        world.mark_read(SHIP, "ann", &id, seq);
        assert_eq!(world.positions("ann", &id), [at_hub, seq]);
    }
}

#[test]
fn a_position_at_the_hub_moves_the_sites_only_over_what_it_covers() {
    let (mut world, id) = after_an_outage();
    for (seq, at_ship) in [(2, 0), (3, 1), (4, 4)] {
        world.mark_read(HUB, "ann", &id, seq);
        assert_eq!(world.positions("ann", &id), [seq, at_ship]);
    }
}

#[test]
fn history_arrives_as_unread_as_it_is_at_the_hub_and_a_position_reaches_a_second_site() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["gus"]);
    for _ in 0..3 {
        world.say(HUB, "fay", &id, "old");
    }
    world.mark_read(HUB, "gus", &id, 1);
    for site in 0..2 {
        world.change_site(site, roost_storage::sites::SiteChange::Add(vec![user("gus")])).unwrap();
    }
    world.converge();
    assert_eq!(world.positions("gus", &id), [1, 1]);
    world.mark_read(MINE, "gus", &id, 2);
    assert_eq!(world.positions("gus", &id), [2, 2]);
}

#[test]
fn a_position_does_not_cover_older_messages_than_the_site_has() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["gus"]);
    world.say(HUB, "fay", &id, "old");
    world.pass_days(31);
    world.say(HUB, "fay", &id, "new");
    world.change_site(0, roost_storage::sites::SiteChange::Add(vec![user("gus")])).unwrap();
    world.converge();
    world.mark_read(SHIP, "gus", &id, 1);
    assert_eq!(world.positions("gus", &id), [0, 1]);
}
