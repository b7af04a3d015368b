//! Conversations that start at several places, and what comes with one when it arrives.

use roost_exchange::hub::{HISTORY_MESSAGES, estimate};
use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::messages::{Extras, Message, Target};
use roost_storage::sites::SiteChange;
use roost_storage::users::AccessChange;

use super::{HUB, MINE, SHIP, crew, sent, texts};
use crate::node::Node;
use crate::world::{World, user};

#[test]
fn groups_that_are_created_at_three_places_stay_apart() {
    let mut world = World::new(0);
    let groups = [(HUB, "hub"), (SHIP, "ship"), (MINE, "mine")];
    world.converge();
    let ids = groups.map(|(place, text)| {
        let id = world.group(place, "cat", &["fay"]);
        world.say(place, "cat", &id, text);
        id
    });
    world.converge();
    for (id, (_, text)) in ids.iter().zip(groups) {
        world.assert_everywhere(id, &[text]);
    }
}

#[test]
fn a_pair_that_starts_at_two_places_has_one_conversation() {
    let (mut world, _) = crew();
    let ids = [(SHIP, "ann", "dan"), (MINE, "dan", "ann")].map(|(place, by, to)| {
        let target = Target::User(user(to));
        sent(world.post(place, &user(by), target, by.into(), Extras::default(), None)).0
    });
    assert_eq!(ids[0], ids[1]);
    world.converge();
    assert_eq!(world.texts(HUB, &ids[0]), ["ann", "dan"]);
    assert_eq!(world.texts(SHIP, &ids[0]), ["ann", "dan"]);
    assert_eq!(world.texts(MINE, &ids[0]), ["dan", "ann"]);
}

#[test]
fn a_message_for_a_names_previous_owner_does_not_reach_the_next() {
    let (mut world, _) = crew();
    let write = |world: &mut World, place, text: &'static str| {
        let target = Target::User(user("fay"));
        world.post(place, &user("ann"), target, text.into(), Extras::default(), None)
    };
    write(&mut world, SHIP, "old").unwrap();
    world.converge();
    world.access("fay", AccessChange::Delete { keeps_messages: true }).unwrap();
    world.settle();
    world.access("fay", AccessChange::Restore).unwrap();
    let (id, _) = sent(write(&mut world, HUB, "new"));
    world.converge();
    assert_eq!(sent(write(&mut world, SHIP, "newer")).0, id);
    world.converge();
    assert_eq!(texts(&world.read(HUB, Some("fay"), &id)), ["new", "newer"]);
}

#[test]
fn a_reply_to_a_missing_message_loses_its_quote_and_thread() {
    let (mut world, id) = crew();
    let root = Some(world.say(SHIP, "ann", &id, "spam"));
    let extras = Extras { reply_to: root, thread: root, ..Extras::default() };
    let target = Target::Conversation(id.clone());
    world.post(SHIP, &user("bob"), target, "reply".into(), extras, None).unwrap();
    world.converge();
    world.assert_everywhere(&id, &["reply"]);
    for place in [HUB, SHIP, MINE] {
        let extras = world.read(place, None, &id).remove(0).more.unwrap_or_default().extras;
        assert_eq!((extras.reply_to, extras.thread), (None, None));
    }
}

#[test]
fn a_reply_that_has_lost_its_thread_can_start_one_before_its_site_knows() {
    for calls in 0..6 {
        let (mut world, id) = crew();
        let reply = |world: &mut World, place, name, root| {
            let extras = Extras { thread: Some(root), ..Extras::default() };
            let target = Target::Conversation(id.clone());
            world.post(place, &user(name), target, "reply".into(), extras, None).unwrap();
        };
        let refused = world.say(SHIP, "ann", &id, "spam");
        reply(&mut world, SHIP, "bob", refused);
        (0..calls).for_each(|_| world.exchange(0, false));
        let before = world.sites[0].node.log.len();
        world.converge();
        reply(&mut world, HUB, "fay", 1);
        world.restore(SHIP, before, false);
        world.converge();
        let messages = world.read(SHIP, None, &id);
        let threads = Vec::from_iter(messages.iter().map(Message::thread));
        assert_eq!(threads, [None, Some(messages[0].seq)], "after {calls} calls");
    }
}

#[test]
fn a_late_message_leaves_earlier_ones_unread() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "late");
    (0..6).for_each(|_| _ = world.say(HUB, "fay", &id, "news"));
    world.converge();
    for place in [HUB, SHIP] {
        let node = world.node(place);
        assert_eq!(node.view(|view| view.unread_in(&user("ann"), &id, node.now_ms)), 6);
    }
}

#[test]
fn a_conversation_arrives_with_500_messages_and_the_estimate_says_so() {
    let (mut world, shared) = crew();
    let id = world.group(HUB, "fay", &["gus"]);
    world.say(HUB, "fay", &shared, "the ship has this");
    (0..=HISTORY_MESSAGES).for_each(|n| _ = world.say(HUB, "fay", &id, &format!("{n:100}")));
    let (name, now_ms) = (world.name_of(SHIP), world.hub.now_ms);
    let estimate = world.hub.view(|view| estimate(view, &name, &["fay", "gus"].map(user), now_ms));
    assert_eq!((estimate.conversations, estimate.messages, estimate.is_partial), (1, 500, false));
    assert!((50_000..100_000).contains(&estimate.bytes), "{estimate:?}");
    world.change_site(0, SiteChange::Add(vec![user("gus")])).unwrap();
    world.converge();
    assert_eq!(world.texts(SHIP, &id), world.texts(HUB, &id)[1..]);
}

#[test]
fn a_conversation_arrives_with_30_days_and_their_times() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &[]);
    world.say(HUB, "fay", &id, "31 days");
    world.pass_days(2);
    world.say(HUB, "fay", &id, "29 days");
    world.pass_days(29);
    world.add(&id, vec![user("ann")]);
    world.converge();
    assert_eq!(world.texts(SHIP, &id), ["29 days"]);
    assert_eq!(world.read(SHIP, None, &id)[0].at_ms, world.read(HUB, None, &id)[1].at_ms);
}

#[test]
fn a_site_drops_its_group_whose_members_were_deleted_before_it_went_up() {
    let (mut world, _) = crew();
    let id = world.group(SHIP, "ann", &[]);
    world.say(SHIP, "ann", &id, "alone");
    world.access("ann", AccessChange::Delete { keeps_messages: true }).unwrap();
    world.sites[0].known = Default::default();
    world.exchange(0, false);
    while world.node(SHIP).work() {}
    world.converge();
    assert!(world.texts(SHIP, &id).is_empty());
}

#[test]
fn a_large_group_is_filled_dropped_and_filled_again() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &[]);
    for members in world.crowd(1_100).chunks(MAX_MEMBERS_PER_COMMAND) {
        world.add(&id, members.to_vec());
    }
    let members = |world: &mut World| world.node(SHIP).view(|view| view.member_count(&id));
    for text in ["first", "second"] {
        world.add(&id, vec![user("ann")]);
        world.converge();
        world.say(SHIP, "ann", &id, text);
        world.converge();
        assert_eq!(members(&mut world), 1_102);
        assert_eq!(world.texts(SHIP, &id), world.texts(HUB, &id));
        world.leave("ann", &id);
        world.converge();
        assert_eq!((members(&mut world), world.texts(SHIP, &id).len()), (0, 0));
    }
    assert_eq!(world.texts(HUB, &id), ["first", "second"]);
    world.node(SHIP).store.checkpoint().unwrap();
    world.node(SHIP).restart();
}

#[test]
fn people_who_join_a_conversation_together_need_one_fill() {
    let entries = |people: &[&str]| {
        let (mut world, _) = crew();
        let id = world.group(HUB, "fay", &[]);
        world.say(HUB, "fay", &id, "earlier");
        world.settle();
        let before = world.sites[0].node.log.len();
        world.add(&id, people.iter().copied().map(user).collect());
        world.converge();
        assert_eq!(world.texts(SHIP, &id), ["earlier"]);
        assert_eq!(world.node(SHIP).view(|view| view.member_count(&id)), people.len() + 1);
        let batches =
            world.sites[0].node.log[before..].iter().map(|it| codec::decode_batch(it).unwrap());
        batches.filter(|it| matches!(it.commands[..], [Command::FromHub { .. }])).count()
    };
    // The profiles and read positions of the two others come too.
    assert!(entries(&["ann", "bob", "cat"]) <= entries(&["ann"]) + 4);
}

#[test]
fn a_hub_wakes_only_the_sites_that_an_event_concerns() {
    let (mut world, both) = crew();
    let [ship, shore] = [["ann"], ["gus"]].map(|members| world.group(HUB, "fay", &members));
    world.settle();
    for (id, expected) in [(&shore, &[][..]), (&ship, &["ship"]), (&both, &["mine", "ship"])] {
        let scan = |hub: &Node| hub.view(|view| hub.concerns.scan(view));
        scan(&world.hub);
        world.say(HUB, "fay", id, "text");
        assert_eq!(Vec::from_iter(scan(&world.hub).iter().map(ToString::to_string)), expected);
    }
}

#[test]
fn a_site_that_has_more_events_than_the_hub_remembers_gets_them_all() {
    let (mut world, id) = crew();
    world.settle();
    for _ in 0..4_200 {
        world.say(HUB, "fay", &id, "text");
    }
    world.converge();
    assert_eq!(world.texts(SHIP, &id).len(), 4_200);
}

#[test]
fn a_site_drops_a_conversation_whose_only_reader_goes_home_before_her_membership_has_arrived() {
    for (before_return, before_home) in (0..4).flat_map(|one| (0..4).map(move |other| (one, other)))
    {
        let mut world = World::new(0);
        let id = world.group(HUB, "fay", &["gus"]);
        world.say(HUB, "fay", &id, "one");
        world.converge();
        world.add(&id, vec![user("ann")]);
        (0..before_return).for_each(|_| world.exchange(0, false));
        world.leave("ann", &id);
        world.say(HUB, "fay", &id, "two");
        world.add(&id, vec![user("ann")]);
        (0..before_home).for_each(|_| world.exchange(0, false));
        world.change_site(0, SiteChange::Remove(vec![user("ann")])).unwrap();
        world.converge();
        assert_eq!(world.node(SHIP).view(|view| view.holding(&id)), None);
        assert!(world.texts(SHIP, &id).is_empty());
    }
}
