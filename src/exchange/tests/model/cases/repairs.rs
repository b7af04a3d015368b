//! Long absences, and places that are reinstalled, cloned, restored, revoked or forgotten.

use roost_exchange::site::{self, Step};
use roost_storage::command::{Command, Rejection};
use roost_storage::messages::Revision;
use roost_storage::model::UserId;
use roost_storage::sites::{Place, SiteChange, Trouble};
use roost_storage::users::AccessChange;

use super::{HUB, MINE, SHIP, crew};
use crate::node::Node;
use crate::world::{World, user};

#[test]
fn a_site_that_was_away_longer_than_the_feed_sends_and_then_fills_again() {
    let (mut world, id) = crew();
    let seqs = ["edited", "recalled"].map(|text| world.say(HUB, "fay", &id, text));
    world.converge();
    world.say(SHIP, "ann", &id, "from the ship");
    world.revise(HUB, &user("fay"), (&id, seqs[0]), Revision::Edit { body: "new".into() }).unwrap();
    world.revise(HUB, &user("fay"), (&id, seqs[1]), Revision::Recall).unwrap();
    world.say(HUB, "fay", &id, "missed");
    world.leave("bob", &id);
    // The feed is trimmed only in whole batches.
    let elsewhere = world.group(HUB, "fay", &[]);
    (0..4_096).for_each(|_| _ = world.say(HUB, "fay", &elsewhere, "text"));
    world.pass_days(100);
    let head = world.hub.store.queue_bounds(&UserId::feed()).unwrap().head;
    assert!(head - 1 > world.link(0).cursor.unwrap(), "the feed still continues the cursor");
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["new", "missed", "from the ship"]);
    assert_eq!(world.texts(SHIP, &id), ["new", "from the ship", "missed"]);
    assert_eq!(world.node(SHIP).view(|view| view.role_of(&user("bob"), &id)), None);
}

#[test]
fn a_reinstalled_site_fills_and_the_hub_says_since_when_writes_may_be_lost() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "relayed");
    world.settle();
    let written_ms = world.hub.now_ms;
    world.say(SHIP, "ann", &id, "lost");
    world.sites[0].node = Node::new(9, world.hub.now_ms);
    world.join(0);
    world.converge();
    world.say(SHIP, "ann", &id, "again");
    world.converge();
    world.assert_everywhere(&id, &["relayed", "again"]);
    assert!((written_ms - 20_000..=written_ms).contains(&world.ship().lost_since_ms.unwrap()));
    world.change_site(0, SiteChange::Resume(None)).unwrap();
    assert_eq!(world.ship().lost_since_ms, None);
}

#[test]
fn a_clone_stops_and_with_a_new_invitation_offers_its_messages_once() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "both");
    let entries = world.sites[0].node.log.len();
    world.say(SHIP, "ann", &id, "original");
    world.converge();
    world.restore(SHIP, entries, true);
    world.say(SHIP, "ann", &id, "clone");
    world.call();
    assert_eq!(world.link(0).trouble, Some(Trouble::Diverged));
    assert!(world.ship().contact.stopped_at_ms.is_some());
    assert_eq!(world.texts(HUB, &id), ["both", "original"]);
    world.say(SHIP, "bob", &id, "still served");
    world.change_site(0, SiteChange::Resume(None)).unwrap();
    assert_eq!(world.ship().contact.stopped_at_ms, None);
    world.join(0);
    world.converge();
    assert_eq!(world.texts(MINE, &id), ["both", "original", "clone", "still served"]);
    assert_eq!(world.texts(SHIP, &id), ["both", "clone", "still served", "original"]);
}

#[test]
fn a_revoked_site_stops_visibly_and_keeps_its_outbox() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "kept");
    world.change_site(0, SiteChange::Revoke).unwrap();
    world.call();
    assert_eq!(world.link(0).trouble, Some(Trouble::Revoked));
    assert!(world.texts(HUB, &id).is_empty());
    world.join(0);
    world.change_site(0, SiteChange::Add(vec![user("ann")])).unwrap();
    world.converge();
    world.assert_everywhere(&id, &["kept"]);
}

#[test]
fn a_revoked_site_that_returns_does_not_write_for_a_names_next_owner() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "by the first Ann");
    for site in 0..2 {
        world.change_site(site, SiteChange::Revoke).unwrap();
    }
    world.access("ann", AccessChange::Delete { keeps_messages: true }).unwrap();
    while world.hub.work() {}
    world.access("ann", AccessChange::Restore).unwrap();
    world.add(&id, vec![user("ann")]);
    (0..2).for_each(|site| world.join(site));
    world.change_site(0, SiteChange::Add(vec![user("ann")])).unwrap();
    world.settle();
    world.say(SHIP, "ann", &id, "by the next Ann");
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["by the next Ann"]);
}

#[test]
fn a_hub_that_has_forgotten_its_last_site_is_alone_and_refuses_its_data() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "spam");
    world.converge();
    assert!(matches!(world.change_site(0, SiteChange::Forget), Err(Rejection::BadRequest(_))));
    for (site, place) in [(0, Place::Hub), (1, Place::Alone)] {
        world.change_site(site, SiteChange::Revoke).unwrap();
        world.change_site(site, SiteChange::Forget).unwrap();
        assert_eq!(world.hub.view(|view| view.place()), place);
    }
    assert_eq!(world.hub.records_of_sites(), 0);
    world.hub.must(Command::Feed { retention_limits: None });
    let (invitation, position) = ([1; 32], Some(world.link(0).confirmed));
    let invite = SiteChange::Invite { invitation, expires_ms: u64::MAX, warn_after_ms: 1 };
    world.change_site(0, invite).unwrap();
    let join = |position| SiteChange::Join { invitation, key: [2; 32], position };
    assert!(matches!(world.change_site(0, join(position)), Err(Rejection::BadRequest(_))));
    world.change_site(0, join(None)).unwrap();
}

/// An old leader's commands may still commit while the new one commits its own.
#[test]
fn nothing_of_a_second_answer_to_the_same_call_is_applied() {
    let (mut world, id) = crew();
    let answer_after = |world: &mut World, texts: &[&str]| {
        texts.iter().for_each(|text| _ = world.say(HUB, "fay", &id, text));
        let node = &world.sites[0].node;
        let step = node.view(|view| site::step(view, Default::default(), node.now_ms));
        let Some(Step::Call(sent)) = step else { panic!("no call: {step:?}") };
        let answer = world.serve(0, &sent, sent.call.clone(), false).unwrap();
        let node = &world.sites[0].node;
        node.view(|view| site::receive(view, &sent, answer, node.now_ms)).commands
    };
    let first = answer_after(&mut world, &["a"]);
    let second = answer_after(&mut world, &["b", "c"]);
    assert!(first.len() < second.len());
    first.into_iter().for_each(|command| world.node(SHIP).must(command));
    assert!(second.into_iter().all(|command| world.node(SHIP).run(command).is_err()));
    world.converge();
    world.assert_everywhere(&id, &["a", "b", "c"]);
}
