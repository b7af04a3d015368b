//! A hub that is restored from a backup, and the messages that only its sites still have.

use roost_storage::command::{Actor, Command, Rejection, Reply};
use roost_storage::members::MuteOrBan;
use roost_storage::messages::{Extras, Revision, Target};
use roost_storage::model::ConversationId;
use roost_storage::sites::{
    Action, Choice, Gap, Recovered, Relayed, Request, SiteChange, SiteState, Trouble,
};
use roost_storage::users::AccessChange;

use super::{HUB, MINE, SHIP, crew, sent};
use crate::world::{World, user};

impl World {
    /// Resumes a site, and runs its link alone until that has nothing left to do.
    fn resume(&mut self, site: usize, choice: Choice) {
        self.change_site(site, SiteChange::Resume(Some(choice))).unwrap();
        (0..30).for_each(|_| self.exchange(site, false));
    }

    /// The ship claims that the hub has lost this message of Fay's.
    fn forge(&mut self, id: &ConversationId, seq: u64) -> Result<Reply, Rejection> {
        let content = Some(Box::default());
        let action = Action::Recover(Recovered { seq, hash: 9, peer: None, content });
        let request =
            Request { user: user("fay"), conversation: id.clone(), at_ms: 0, action, lost: None };
        let (link, after) = (self.link(0), self.ship().position);
        let relayed = Relayed { site: link.name, key: link.key, after, request, verdict: None };
        self.hub.run(Command::FromSite(Box::new(relayed)))
    }

    fn lost_count(&self) -> Option<u64> {
        self.ship().gap?.messages
    }
}

/// Both sites have "kept" and "lost", and the hub is restored between the two.
fn one_lost() -> (World, ConversationId) {
    let (mut world, id) = crew();
    world.say(HUB, "fay", &id, "kept");
    let backup = world.hub.log.len();
    world.say(HUB, "fay", &id, "lost");
    world.converge();
    world.restore(HUB, backup, false);
    (world, id)
}

#[test]
fn it_pauses_its_sites_and_then_gets_their_writes_again() {
    let (mut world, id) = crew();
    let backup = world.hub.log.len();
    let lost = world.group(HUB, "fay", &["ann"]);
    world.say(HUB, "fay", &lost, "orphaned");
    world.converge();
    world.say(SHIP, "ann", &lost, "not discarded");
    let own = world.group(SHIP, "ann", &["dan"]);
    world.say(SHIP, "ann", &own, "in the ship's group");
    world.say(SHIP, "ann", &id, "replayed");
    world.converge();
    world.say(SHIP, "ann", &lost, "never confirmed");
    world.restore(HUB, backup, false);
    world.call();
    assert_eq!(world.ship().state, SiteState::Paused);
    assert_eq!(world.link(0).trouble, Some(Trouble::Paused(None)));
    assert!(world.texts(HUB, &id).is_empty());
    world.say(HUB, "fay", &id, "after");
    world.change_site(0, SiteChange::Resume(None)).unwrap();
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["after", "replayed"]);
    for place in [SHIP, MINE] {
        assert_eq!(world.texts(place, &id), ["replayed", "after"]);
    }
    world.assert_everywhere(&own, &["in the ship's group"]);
    assert_eq!(world.texts(SHIP, &lost), ["orphaned", "not discarded", "never confirmed"]);
    let refusal = world.try_say(SHIP, "ann", &lost, "more").unwrap_err().to_string();
    assert!(refusal.contains("read-only"), "{refusal}");
}

#[test]
fn a_site_that_has_lost_messages_needs_a_choice() {
    let (mut world, id) = one_lost();
    world.say(SHIP, "ann", &id, "waits");
    // It has not called yet.
    world.change_site(0, SiteChange::Resume(None)).unwrap();
    world.call();
    assert_eq!((world.ship().state, world.lost_count()), (SiteState::Paused, Some(1)));
    let refusal = world.change_site(0, SiteChange::Resume(None)).unwrap_err().to_string();
    assert!(refusal.contains(": 1.") && refusal.contains("--trust"), "{refusal}");
    assert_eq!(world.texts(HUB, &id), ["kept"]);
    assert_eq!(world.texts(SHIP, &id), ["kept", "lost", "waits"]);
}

#[test]
fn trusted_messages_return_once_and_in_their_order_with_the_sites_own() {
    let (mut world, id) = crew();
    let backup = world.hub.log.len();
    let reply = |world: &mut World, place, by: &str, text: &str, root| {
        let (target, extras) =
            (Target::Conversation(id.clone()), Extras { thread: Some(root), ..Extras::default() });
        world.post(place, &user(by), target, text.to_owned().into(), extras, None).unwrap();
        world.converge();
    };
    let question = world.say(HUB, "fay", &id, "question");
    world.converge();
    reply(&mut world, SHIP, "ann", "answer", question);
    let report = world.say(SHIP, "ann", &id, "report");
    world.converge();
    reply(&mut world, HUB, "fay", "thanks", report);
    let to_ann = Target::User(user("ann"));
    let direct =
        sent(world.post(HUB, &user("gus"), to_ann, "hi".into(), Extras::default(), None)).0;
    let own = world.group(SHIP, "ann", &["fay"]);
    world.converge();
    world.say(HUB, "fay", &own, "in the ship's group");
    world.converge();
    world.restore(HUB, backup, false);
    world.call();
    assert_eq!(world.lost_count(), Some(4));
    (0..2).for_each(|site| world.resume(site, Choice::Trust));
    world.assert_everywhere(&id, &["question", "answer", "report", "thanks"]);
    let threads = Vec::from_iter(world.read(HUB, None, &id).iter().map(|it| it.thread()));
    assert_eq!(threads, [None, Some(question), None, Some(report)]);
    assert_eq!(world.texts(HUB, &direct), ["hi"]);
    assert_eq!(world.texts(HUB, &own), ["in the ship's group"]);
    assert_eq!((world.ship().gap, world.refused()), (None, Vec::new()));
}

#[test]
fn discarded_messages_go_unless_another_site_brings_them_back() {
    let (mut world, id) = one_lost();
    world.say(HUB, "fay", &id, "after");
    world.resume(0, Choice::Discard);
    assert_eq!(world.texts(SHIP, &id), ["kept", "after"]);
    world.resume(1, Choice::Trust);
    world.converge();
    for place in [HUB, SHIP] {
        assert_eq!(world.texts(place, &id), ["kept", "after", "lost"]);
    }
}

#[test]
fn a_recall_that_one_site_has_heard_of_stays_final() {
    for order in [[0, 1], [1, 0]] {
        let (mut world, id) = crew();
        let backup = world.hub.log.len();
        let seq = world.say(HUB, "fay", &id, "regretted");
        world.converge();
        world.revise(HUB, &user("fay"), (&id, seq), Revision::Recall).unwrap();
        world.call();
        world.restore(HUB, backup, false);
        order.into_iter().for_each(|site| world.resume(site, Choice::Trust));
        world.converge();
        world.assert_everywhere(&id, &[]);
    }
}

#[test]
fn a_repeated_deletion_holds_against_a_trusted_site() {
    let (mut world, id) = one_lost();
    world.access("fay", AccessChange::Delete { keeps_messages: false }).unwrap();
    world.resume(0, Choice::Trust);
    world.converge();
    world.assert_everywhere(&id, &[]);
}

#[test]
fn many_pages_return_over_a_bad_link_although_the_site_restarts() {
    let (mut world, id) = crew();
    let backup = world.hub.log.len();
    for n in 0..2_500 {
        let (place, by) = if n % 500 == 0 { (SHIP, "ann") } else { (HUB, "fay") };
        if place == SHIP {
            world.converge();
        }
        world.say(place, by, &id, &n.to_string());
    }
    world.converge();
    let expected = world.texts(SHIP, &id);
    world.restore(HUB, backup, false);
    world.change_site(0, SiteChange::Resume(Some(Choice::Trust))).unwrap();
    while world.texts(HUB, &id).len() < 1_200 {
        world.exchange(0, false);
    }
    world.sites[0].recovery = None;
    (0..5).for_each(|_| world.exchange(0, true));
    world.resume(0, Choice::Trust);
    assert_eq!(world.texts(HUB, &id), expected);
}

#[test]
fn a_site_writes_in_anothers_name_only_while_it_is_trusted_and_where_it_has_a_member() {
    let (mut world, id) = one_lost();
    let ashore = world.group(HUB, "fay", &["gus"]);
    for choice in [None, Some(Choice::Discard)] {
        world.change_site(0, SiteChange::Resume(choice)).unwrap();
        assert_eq!(world.forge(&id, 9), Err(Rejection::Changed));
    }
    world.change_site(0, SiteChange::Resume(Some(Choice::Trust))).unwrap();
    world.forge(&ashore, 9).unwrap();
    assert!(world.texts(HUB, &ashore).is_empty());
    world.resume(0, Choice::Trust);
    assert_eq!(world.forge(&id, 9), Err(Rejection::Changed));
    assert_eq!(world.texts(HUB, &id), ["kept", "lost"]);
}

#[test]
fn trust_ends_when_a_site_brings_more_than_it_has_counted() {
    let (mut world, id) = one_lost();
    (0..3).for_each(|_| world.call());
    world.change_site(0, SiteChange::Resume(Some(Choice::Trust))).unwrap();
    assert_eq!(world.lost_count(), Some(1));
    world.forge(&id, 8).unwrap();
    world.forge(&id, 8).unwrap();
    assert_eq!(world.lost_count(), Some(0));
    world.forge(&id, 9).unwrap();
    assert_eq!(world.forge(&id, 10), Err(Rejection::Changed));
    (0..3).for_each(|_| world.call());
    assert_eq!((world.ship().state, world.lost_count()), (SiteState::Paused, Some(1)));
}

#[test]
fn a_copy_that_joins_in_a_trusted_sites_place_is_not_trusted() {
    let (mut world, _) = one_lost();
    world.change_site(0, SiteChange::Resume(Some(Choice::Trust))).unwrap();
    let (old_key, gap) = (world.link(0).key, world.ship().gap.unwrap());
    let (invitation, key) = ([8; 32], [9; 32]);
    let invite = SiteChange::Invite { invitation, expires_ms: u64::MAX, warn_after_ms: 1 };
    world.change_site(0, invite).unwrap();
    world.change_site(0, SiteChange::Join { invitation, key, position: None }).unwrap();
    assert_eq!(world.ship().gap.unwrap().choice, None);
    let told = Gap { messages: Some(0), choice: None, ..gap };
    let late = world.change_site(0, SiteChange::Count { key: old_key, told });
    assert_eq!(late, Err(Rejection::Changed));
}

#[test]
fn a_chat_that_was_deleted_and_started_again_gets_no_earlier_message_back() {
    let (mut world, _) = crew();
    let write = |world: &mut World, text: &str| {
        let to_ann = Target::User(user("ann"));
        sent(world.post(HUB, &user("fay"), to_ann, text.to_owned().into(), Extras::default(), None))
            .0
    };
    let id = write(&mut world, "kept");
    let backup = world.hub.log.len();
    write(&mut world, "lost");
    world.converge();
    world.restore(HUB, backup, false);
    let delete = Command::DeleteConversation { conversation: id.clone() };
    world.hub.run(delete).unwrap();
    write(&mut world, "new");
    world.resume(0, Choice::Trust);
    assert_eq!(world.texts(HUB, &id), ["new"]);
}

#[test]
fn a_message_that_returns_after_a_refused_recall_hides_no_lost_one() {
    let (mut world, id) = crew();
    world.say(HUB, "ann", &id, "kept");
    world.converge();
    let backup = world.hub.log.len();
    world.say(HUB, "fay", &id, "lost");
    world.converge();
    world.revise(SHIP, &user("ann"), (&id, 1), Revision::Recall).unwrap();
    let (actor, conversation, payload) = (Actor::Admin, id.clone(), MuteOrBan::Banned { on: true });
    world.hub.must(Command::Restrain { actor, conversation, user: user("ann"), payload });
    world.converge();
    assert_eq!(world.texts(SHIP, &id), ["lost", "kept"]);
    world.restore(HUB, backup, false);
    world.resume(0, Choice::Trust);
    // The ban is lost too, so the repeated recall holds.
    assert_eq!(world.texts(HUB, &id), ["lost"]);
}
