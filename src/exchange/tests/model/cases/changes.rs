//! Members, names and files that are changed at a site.

use roost_storage::command::{Actor, Command, Outcome, Rejection};
use roost_storage::conversations::{ConversationUpdate, Terms};
use roost_storage::files::{FileCopy, FileRef, Files, Holder, MAX_UNASKED_BYTES};
use roost_storage::members::MuteOrBan;
use roost_storage::messages::{Extras, Revision, Target};
use roost_storage::model::ConversationId;
use roost_storage::sites::{self, Action, Content, RefusedAction, Relayed, Request, SiteChange};

use super::{HUB, MINE, Place, SHIP, crew, sent, texts};
use crate::changes::describe;
use crate::files::is_complete;
use crate::world::{World, user};

impl World {
    fn invite(&mut self, place: Place, by: &str, id: &ConversationId, name: &str) -> Outcome {
        let (actor, conversation) = (Actor::User(user(by)), id.clone());
        self.node(place).run(Command::AddMembers { actor, conversation, members: vec![user(name)] })
    }

    pub(super) fn has_member(&mut self, place: Place, id: &ConversationId, name: &str) -> bool {
        self.node(place).view(|view| view.role_of(&user(name), id)).is_some()
    }

    fn ban(&mut self, id: &ConversationId, name: &str) {
        let (conversation, payload) = (id.clone(), MuteOrBan::Banned { on: true });
        self.hub.must(Command::Restrain {
            actor: Actor::Admin,
            conversation,
            user: user(name),
            payload,
        });
    }

    fn post_file(&mut self, place: Place, by: &str, id: &ConversationId, file: FileRef) -> u64 {
        let extras = Extras { files: Files::Asked(vec![file]), ..Extras::default() };
        let target = Target::Conversation(id.clone());
        sent(self.post(place, &user(by), target, "".into(), extras, None)).1
    }

    pub(super) fn attach(
        &mut self,
        place: Place,
        by: &str,
        id: &ConversationId,
        size: u64,
    ) -> (FileCopy, u64) {
        let file = self.upload(place, &user(by), size).unwrap();
        let seq = self.post_file(place, by, id, FileRef { id: file, from: None });
        let file = self.node(place).view(|view| view.file(file)).unwrap().upload.file;
        (FileCopy { file, thumbnail: None }, seq)
    }
}

#[test]
fn a_member_who_is_added_without_the_link_writes_at_once_and_stays_throughout() {
    let (mut world, id) = crew();
    world.invite(SHIP, "ann", &id, "cat").unwrap();
    world.say(SHIP, "cat", &id, "hello");
    world.say(HUB, "fay", &id, "ashore");
    for _ in 0..10 {
        world.exchange(0, false);
        assert!(world.has_member(SHIP, &id, "cat"));
    }
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["ashore", "hello"]);
    assert!(world.has_member(MINE, &id, "cat") && world.refused().is_empty());
}

#[test]
fn a_site_adds_nobody_whose_ban_it_knows_and_undoes_the_rest() {
    let (mut world, id) = crew();
    world.ban(&id, "cat");
    world.invite(SHIP, "ann", &id, "cat").unwrap();
    world.converge();
    assert!(!world.has_member(SHIP, &id, "cat") && !world.has_member(HUB, &id, "cat"));
    assert_eq!(world.refused()[0].action, RefusedAction::Add);
    assert!(matches!(world.invite(SHIP, "ann", &id, "cat"), Err(Rejection::Forbidden(_))));
}

#[test]
fn a_conversation_that_hides_its_past_gets_a_member_only_from_the_hub() {
    let (mut world, id) = crew();
    let terms = Terms { hides_past: Some(true), ..Terms::default() };
    world.hub.must(describe(Actor::Admin, &id, ConversationUpdate { terms, ..Default::default() }));
    world.converge();
    world.invite(SHIP, "ann", &id, "cat").unwrap();
    world.say(HUB, "fay", &id, "before");
    assert!(!world.has_member(SHIP, &id, "cat"));
    world.converge();
    world.say(HUB, "fay", &id, "after");
    world.converge();
    assert_eq!(texts(&world.read(SHIP, Some("cat"), &id)), ["after"]);
}

#[test]
fn a_group_goes_up_as_it_was_created_so_that_a_leavers_messages_are_kept() {
    let mut world = World::new(0);
    world.converge();
    let id = world.group(SHIP, "ann", &["bob"]);
    world.say(SHIP, "bob", &id, "goodbye");
    world.node(SHIP).must(Command::Leave { user: user("bob"), conversation: id.clone() });
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["goodbye"]);
    assert!(!world.has_member(HUB, &id, "bob"));
}

#[test]
fn a_name_stays_until_the_hub_has_decided_it() {
    let mut world = World::new(0);
    let id = world.group(HUB, "ann", &["fay"]);
    world.converge();
    let rename = |by: &str, name: &str| {
        describe(
            Actor::User(user(by)),
            &id,
            ConversationUpdate { name: Some(name.into()), ..Default::default() },
        )
    };
    let name = |world: &mut World, place| {
        world.node(place).view(|view| view.conversation(&id)).unwrap().name.unwrap()
    };
    world.node(SHIP).must(rename("ann", "Deck"));
    world.hub.must(rename("ann", "Office"));
    world.sites[0].known = roost_exchange::site::Known::Nothing;
    for _ in 0..10 {
        world.exchange(0, false);
        assert_eq!(name(&mut world, SHIP), "Deck");
    }
    world.node(SHIP).must(rename("ann", "spam"));
    world.converge();
    assert_eq!([name(&mut world, HUB), name(&mut world, SHIP)], ["Deck", "Deck"]);
}

#[test]
fn a_large_file_reaches_another_site_only_on_request() {
    let (mut world, id) = crew();
    let (FileCopy { file, .. }, seq) = world.attach(SHIP, "ann", &id, MAX_UNASKED_BYTES + 1);
    world.converge();
    assert!(
        is_complete(&world.hub, file.id) && is_complete(world.node(MINE), file.thumbnail.unwrap())
    );
    assert!(!is_complete(world.node(MINE), file.id));
    world.request(1, file.id, Holder::Message(id, seq));
    world.converge();
    assert!(is_complete(world.node(MINE), file.id));
}

#[test]
fn a_small_file_comes_down_for_a_sites_forward_once_its_first_message_is_recalled() {
    let (mut world, first) = crew();
    let second = world.group(HUB, "fay", &["ann"]);
    world.converge();
    let (FileCopy { file, .. }, seq) = world.attach(HUB, "fay", &second, 9);
    while world.read(SHIP, None, &second).is_empty() {
        world.exchange(0, false);
    }
    let from = Some(Holder::Message(second.clone(), seq));
    world.post_file(SHIP, "ann", &first, FileRef { id: file.id, from });
    world.exchange(0, false);
    assert!(!is_complete(world.node(SHIP), file.id));
    world.revise(HUB, &user("fay"), (&second, seq), Revision::Recall).unwrap();
    world.converge();
    assert!(is_complete(world.node(SHIP), file.id));
}

#[test]
fn a_small_file_that_nobody_at_the_site_could_read_comes_down_for_the_next_reader() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["ann"]);
    world.converge();
    let (FileCopy { file, .. }, _) = world.attach(HUB, "fay", &id, 9);
    while world.read(SHIP, None, &id).is_empty() {
        world.exchange(0, false);
    }
    world.change_site(0, SiteChange::Remove(vec![user("ann")])).unwrap();
    world.exchange(0, false);
    assert!(!is_complete(world.node(SHIP), file.id));
    world.change_site(0, SiteChange::Add(vec![user("fay")])).unwrap();
    world.converge();
    assert!(is_complete(world.node(SHIP), file.id));
}

#[test]
fn a_site_that_is_restored_to_the_middle_of_an_upload_gets_the_whole_file_back() {
    // After each entry of the thumbnail's and the file's upload.
    for kept in 1..=4 {
        let (mut world, id) = crew();
        let before = world.node(SHIP).log.len();
        let (FileCopy { file, .. }, _) = world.attach(SHIP, "ann", &id, 100);
        world.converge();
        world.restore(SHIP, before + kept, false);
        world.converge();
        assert_eq!(world.read(SHIP, None, &id)[0].files(), std::slice::from_ref(&file));
        let mut both = [file.id].into_iter().chain(file.thumbnail);
        assert!(both.all(|id| is_complete(world.node(SHIP), id)), "{kept}");
    }
}

#[test]
fn a_recall_before_the_bytes_are_up_takes_the_file_from_forwards_too() {
    let (mut world, id) = crew();
    let office = world.group(HUB, "fay", &["gus"]);
    let (FileCopy { file, .. }, seq) = world.attach(SHIP, "ann", &id, 9);
    while world.read(HUB, None, &id).is_empty() {
        world.exchange(0, false);
    }
    let from = Some(Holder::Message(id.clone(), seq));
    world.post_file(HUB, "fay", &office, FileRef { id: file.id, from });
    world.revise(SHIP, &user("ann"), (&id, seq), Revision::Recall).unwrap();
    world.converge();
    assert!(world.hub.view(|view| view.file(file.id)).is_none());
}

#[test]
fn knowing_the_id_of_a_file_gives_a_site_nothing() {
    let (mut world, id) = crew();
    let office = world.group(HUB, "fay", &["gus"]);
    let (secret, _) = world.attach(HUB, "fay", &office, 9);
    let content = Some(Box::new(Content { files: vec![secret], ..Content::default() }));
    let action = Action::Send { seq: 1, hash: 1, peer: None, content };
    let (link, at_ms) = (world.link(0), world.hub.now_ms);
    let request =
        Request { user: user("ann"), conversation: id.clone(), at_ms, action, lost: None };
    let relayed = Relayed {
        site: link.name.clone(),
        key: link.key,
        after: link.confirmed,
        request,
        verdict: None,
    };
    world.hub.must(Command::FromSite(Box::new(relayed)));
    let outcomes = world.hub.view(|view| view.site_outcomes(&link.name, 0));
    assert!(matches!(outcomes[..], [(_, sites::Outcome::Refused { .. })]), "{outcomes:?}");
    assert!(world.read(HUB, None, &id).is_empty());
}
