//! Conversations that hide their past from new members.

use roost_storage::command::{Actor, Command};
use roost_storage::conversations::{ConversationUpdate, Terms};
use roost_storage::members::MuteOrBan;
use roost_storage::messages::Revision;
use roost_storage::model::ConversationId;
use roost_storage::sites::{RefusedAction, SiteChange};

use super::{HUB, SHIP, crew, texts};
use crate::world::{World, user};

fn hide_past(world: &mut World, id: &ConversationId) {
    let terms = Terms { hides_past: Some(true), ..Terms::default() };
    world.hub.must(Command::Govern {
        actor: Actor::Admin,
        conversation: id.clone(),
        version: None,
        update: Box::new(ConversationUpdate { terms, ..ConversationUpdate::default() }),
        governance: Box::default(),
    });
}

#[test]
fn an_author_who_has_joined_again_may_recall_a_hidden_message_until_the_site_knows() {
    for knows in [false, true] {
        let (mut world, id) = crew();
        world.say(SHIP, "ann", &id, "early");
        world.converge();
        let before = world.sites[0].node.log.len();
        hide_past(&mut world, &id);
        world.leave("ann", &id);
        world.add(&id, vec![user("ann")]);
        if knows {
            world.settle();
            world.restore(SHIP, before, true);
        }
        world.revise(SHIP, &user("ann"), (&id, 1), Revision::Recall).unwrap();
        world.converge();
        assert_eq!(world.texts(HUB, &id), Vec::from_iter(knows.then_some("early")));
        assert!(world.read(SHIP, Some("ann"), &id).is_empty());
        let refused = Vec::from_iter(world.refused().iter().map(|it| it.action));
        assert_eq!(refused, Vec::from_iter(knows.then_some(RefusedAction::Recall)));
    }
}

#[test]
fn a_write_during_the_first_fill_does_not_uncover_the_past() {
    let mut written = 0;
    for missing in 0..12 {
        let (mut world, other) = crew();
        let id = world.group(HUB, "fay", &["gus"]);
        hide_past(&mut world, &id);
        world.say(HUB, "fay", &id, "past");
        world.add(&id, vec![user("ann")]);
        world.say(HUB, "fay", &id, "welcome");
        world.converge();
        let entries = world.sites[0].node.log.len() - missing;
        // The site loses this write, so it has to join and fill again.
        world.say(SHIP, "ann", &other, "lost");
        world.converge();
        world.restore(SHIP, entries, false);
        written += u32::from(world.try_say(SHIP, "ann", &id, "local").is_ok());
        world.say(HUB, "fay", &id, "secret");
        world.add(&id, vec![user("bob")]);
        world.converge();
        let read = texts(&world.read(SHIP, Some("bob"), &id));
        assert!(!read.contains(&"secret".to_owned()), "without {missing} entries");
    }
    assert!((1..12).contains(&written), "the cuts miss the fill");
}

#[test]
fn a_hidden_past_stays_at_the_hub_and_is_hidden_from_later_members_at_the_site() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &[]);
    hide_past(&mut world, &id);
    for (text, next) in [("secret", "ann"), ("for Ann", "bob"), ("for both", "gus")] {
        world.say(HUB, "fay", &id, text);
        world.add(&id, vec![user(next)]);
    }
    world.converge();
    assert_eq!(world.texts(SHIP, &id), ["for Ann", "for both"]);
    assert_eq!(texts(&world.read(SHIP, Some("ann"), &id)), ["for Ann", "for both"]);
    assert_eq!(texts(&world.read(SHIP, Some("bob"), &id)), ["for both"]);
}

/// A group of Fay and Ann, with two of Ann's messages at the hub and the ship.
fn pair() -> (World, ConversationId) {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["ann"]);
    hide_past(&mut world, &id);
    world.converge();
    for text in ["one", "two"] {
        world.say(SHIP, "ann", &id, text);
    }
    world.settle();
    (world, id)
}

/// Bob joins and Ann goes home, so nobody at the ship may read her messages.
fn replace_ann(world: &mut World, id: &ConversationId) {
    world.add(id, vec![user("bob")]);
    world.change_site(0, SiteChange::Remove(vec![user("ann")])).unwrap();
}

fn bring_fay(world: &mut World) {
    world.converge();
    world.change_site(0, SiteChange::Add(vec![user("fay")])).unwrap();
    world.converge();
}

fn edit(text: &'static str) -> Revision {
    Revision::Edit { body: text.into() }
}

#[test]
fn refused_changes_of_hidden_messages_are_undone_for_a_later_reader() {
    let (mut world, id) = pair();
    world.revise(SHIP, &user("ann"), (&id, 1), edit("spam")).unwrap();
    replace_ann(&mut world, &id);
    bring_fay(&mut world);
    assert_eq!(world.refused().len(), 1);
    assert_eq!(texts(&world.read(SHIP, Some("fay"), &id)), ["one", "two"]);
}

#[test]
fn copies_that_are_hidden_during_a_restore_of_the_hub_are_repaired_for_a_later_reader() {
    let (mut world, id) = pair();
    let backup = world.hub.log.len();
    world.revise(HUB, &user("ann"), (&id, 1), edit("lost")).unwrap();
    world.converge();
    world.restore(HUB, backup, false);
    replace_ann(&mut world, &id);
    world.say(HUB, "fay", &id, "three");
    world.converge();
    world.revise(HUB, &user("ann"), (&id, 2), Revision::Recall).unwrap();
    bring_fay(&mut world);
    assert_eq!(texts(&world.read(SHIP, Some("fay"), &id)), ["one", "three"]);
}

#[test]
fn a_refused_recall_does_not_show_the_message_to_a_later_member() {
    let (mut world, id) = pair();
    world.add(&id, vec![user("bob")]);
    world.say(SHIP, "ann", &id, "three");
    world.settle();
    world.change_site(0, SiteChange::Add(vec![user("fay")])).unwrap();
    world.settle();
    for seq in [1, 3] {
        world.revise(SHIP, &user("ann"), (&id, seq), Revision::Recall).unwrap();
    }
    let (conversation, payload) = (id.clone(), MuteOrBan::Banned { on: true });
    world.hub.must(Command::Restrain {
        actor: Actor::Admin,
        conversation,
        user: user("ann"),
        payload,
    });
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["one", "two", "three"]);
    assert_eq!(texts(&world.read(SHIP, Some("bob"), &id)), ["three"]);
}
