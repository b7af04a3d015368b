//! What the hub does with a write whose author's rights have changed while the link was down.

use roost_storage::command::{Actor, Command, Rejection};
use roost_storage::members::MuteOrBan;
use roost_storage::messages::Revision;
use roost_storage::queues::ItemContent;
use roost_storage::sites::{RefusedAction, SiteChange};
use roost_storage::users::AccessChange;

use super::{HUB, SHIP, crew};
use crate::world::{World, user};

#[test]
fn one_who_has_left_the_group_is_heard_until_the_site_knows() {
    let (mut world, id) = crew();
    world.leave("ann", &id);
    world.say(SHIP, "ann", &id, "bye");
    world.converge();
    world.assert_everywhere(&id, &["bye"]);
    assert_eq!(world.try_say(SHIP, "ann", &id, "again"), Err(Rejection::NotAMember));
}

#[test]
fn one_who_has_gone_home_is_heard_until_the_site_knows() {
    let (mut world, id) = crew();
    world.change_site(0, SiteChange::Remove(vec![user("ann")])).unwrap();
    world.say(SHIP, "ann", &id, "bye");
    world.converge();
    world.assert_everywhere(&id, &["bye"]);
    assert!(matches!(world.try_say(SHIP, "ann", &id, "again"), Err(Rejection::Forbidden(_))));
}

#[test]
fn a_site_that_has_confirmed_a_departure_cannot_write_for_that_person() {
    let (mut world, id) = crew();
    let before = world.sites[0].node.log.len();
    world.leave("ann", &id);
    world.change_site(0, SiteChange::Remove(vec![user("bob")])).unwrap();
    world.settle();
    world.restore(SHIP, before, true);
    world.say(SHIP, "ann", &id, "left");
    world.say(SHIP, "bob", &id, "at home");
    world.converge();
    assert_eq!((world.texts(HUB, &id).len(), world.refused().len()), (0, 2));
}

#[test]
fn only_what_was_written_before_a_suspension_is_accepted() {
    let (mut world, id) = crew();
    world.pass(10_000);
    world.say(SHIP, "ann", &id, "before");
    world.pass(10_000);
    world.access("ann", AccessChange::Suspend(true)).unwrap();
    world.pass(10_000);
    world.say(SHIP, "ann", &id, "after");
    world.converge();
    world.assert_everywhere(&id, &["before"]);
    assert_eq!(world.refused()[0].text, Some("after".into()));
}

#[test]
fn a_suspension_arrives_before_the_backlog_leaves() {
    let (mut world, id) = crew();
    world.say(SHIP, "bob", &id, "waiting");
    world.access("ann", AccessChange::Suspend(true)).unwrap();
    world.sites[0].known = Default::default();
    world.exchange(0, false);
    assert!(world.node(SHIP).view(|view| view.access(&user("ann"))).suspended_at_ms.is_some());
    assert!(world.texts(HUB, &id).is_empty());
}

#[test]
fn a_banned_or_muted_author_is_refused_and_the_site_keeps_the_text_for_90_days() {
    for payload in [MuteOrBan::Banned { on: true }, MuteOrBan::Muted { until_ms: u64::MAX / 2 }] {
        let (mut world, id) = crew();
        world.say(SHIP, "ann", &id, "unwelcome");
        let (actor, conversation) = (Actor::Admin, id.clone());
        world.hub.must(Command::Restrain { actor, conversation, user: user("ann"), payload });
        world.converge();
        world.assert_everywhere(&id, &[]);
        let [refused] = &world.refused()[..] else { panic!("{:?}", world.refused()) };
        assert_eq!(
            (refused.action, &refused.text),
            (RefusedAction::Send, &Some("unwelcome".into()))
        );
        assert_eq!(world.ship().refused, 1);
        world.pass_days(89);
        world.converge();
        assert_eq!(world.refused().len(), 1);
        world.pass_days(3);
        world.converge();
        assert_eq!(world.refused(), []);
    }
}

#[test]
fn a_deleted_author_is_replaced_or_discarded_as_the_deletion_chose() {
    for keeps_messages in [true, false] {
        let (mut world, id) = crew();
        world.say(SHIP, "ann", &id, "last words");
        world.access("ann", AccessChange::Delete { keeps_messages }).unwrap();
        world.converge();
        world.assert_everywhere(&id, if keeps_messages { &["last words"] } else { &[] });
        let senders =
            [HUB, SHIP].map(|place| world.read(place, None, &id).pop().map(|it| it.sender));
        assert!(senders[0] == senders[1] && senders[0] != Some(user("ann")), "{senders:?}");
        assert!(world.refused().iter().all(|it| it.text.is_none() && it.user != user("ann")));
    }
}

#[test]
fn a_name_is_reused_only_after_all_sites_have_confirmed_its_deletion() {
    let (mut world, _) = crew();
    world.access("ann", AccessChange::Delete { keeps_messages: true }).unwrap();
    while world.hub.work() {}
    for _ in 0..3 {
        world.pass(10_000);
        world.call();
    }
    let refusal = world.access("ann", AccessChange::Restore).unwrap_err().to_string();
    assert!(refusal.contains("site mine has not confirmed"), "{refusal}");
    world.settle();
    world.access("ann", AccessChange::Restore).unwrap();
    world.converge();
    assert!(world.node(SHIP).view(|view| view.is_stranger(&user("ann"))));
}

#[test]
fn a_deleted_conversation_leaves_no_refused_text() {
    let (mut world, id) = crew();
    world.say(SHIP, "ann", &id, "spam");
    world.converge();
    world.say(SHIP, "ann", &id, "too late");
    world.hub.must(Command::DeleteConversation { conversation: id.clone() });
    world.converge();
    world.assert_everywhere(&id, &[]);
    assert_eq!(Vec::from_iter(world.refused().into_iter().map(|it| it.text)), [None, None]);
}

#[test]
fn the_filters_refusal_and_rewrite_come_down() {
    let (mut world, id) = crew();
    let seq = world.say(SHIP, "ann", &id, "fine");
    world.converge();
    let edit = Revision::Edit { body: "spam".into() };
    world.revise(SHIP, &user("ann"), (&id, seq), edit).unwrap();
    world.say(SHIP, "ann", &id, "rude word");
    assert_eq!(world.texts(SHIP, &id), ["spam", "rude word"]);
    world.converge();
    world.assert_everywhere(&id, &["fine", "**** word"]);
}

#[test]
fn a_banned_author_finds_the_refusal_in_the_queue_also_once_the_conversation_is_dropped() {
    for (others, hears_of_the_ban_first) in
        [(&["ann"][..], false), (&["ann", "bob"], true), (&["ann"], true)]
    {
        let (mut world, _) = crew();
        let id = world.group(HUB, "fay", others);
        world.converge();
        let seq = world.say(SHIP, "ann", &id, "unwelcome");
        let (actor, payload) = (Actor::Admin, MuteOrBan::Banned { on: true });
        world.hub.must(Command::Restrain {
            actor,
            conversation: id.clone(),
            user: user("ann"),
            payload,
        });
        if hears_of_the_ban_first {
            world.sites[0].known = Default::default();
        }
        world.converge();
        world.node(SHIP).store.checkpoint().unwrap();
        world.node(SHIP).restart();
        let told = |world: &mut World, name| {
            let node = world.node(SHIP);
            let items = node.view(|view| view.queue_page(&user(name), 0, 99, node.now_ms)).items;
            items.iter().any(|item| matches!(&item.content, ItemContent::Recalled { conversation, message }
                if (conversation, message.seq) == (&id, seq) && message.origin().unwrap().is_refused))
        };
        assert!(told(&mut world, "ann"), "{others:?}");
        assert!(!told(&mut world, "cat"));
        world.pass_days(92);
        world.converge();
        assert!(!told(&mut world, "ann"));
    }
}

#[test]
fn an_edit_and_a_reaction_that_a_recall_has_erased_are_listed_unless_their_message_never_arrived() {
    let (mut world, id) = crew();
    let relayed = world.say(SHIP, "ann", &id, "first");
    world.converge();
    let unsent = world.say(SHIP, "ann", &id, "second");
    for seq in [relayed, unsent] {
        world
            .revise(SHIP, &user("ann"), (&id, seq), Revision::Edit { body: "new".into() })
            .unwrap();
        let (conversation, reaction) = (id.clone(), "a".into());
        world.node(SHIP).must(Command::React {
            user: user("bob"),
            conversation,
            seq,
            reaction,
            on: true,
        });
        world.revise(SHIP, &user("ann"), (&id, seq), Revision::Recall).unwrap();
    }
    world.converge();
    world.assert_everywhere(&id, &[]);
    let listed =
        Vec::from_iter(world.refused().iter().map(|it| (it.action, it.seq, it.text.clone())));
    assert_eq!(
        listed,
        [(RefusedAction::Edit, relayed, None), (RefusedAction::React, relayed, None)]
    );
}
