//! Open channels, guests, notifications, the default retention and legal holds at a site.

use roost_storage::command::{Actor, Command};
use roost_storage::legal_holds::{HoldSubject, Loss};
use roost_storage::messages::{Extras, Revision, Target};
use roost_storage::model::ConversationId;
use roost_storage::notifications::PreferencesUpdate;
use roost_storage::retention::{DefaultRetention, Retention};
use roost_storage::sites::SiteChange;
use roost_storage::users::UserKind;

use super::{DAY_MS, HUB, SHIP, crew};
use crate::changes::list;
use crate::world::{World, user};

impl World {
    fn preserved(&self, id: &ConversationId) -> Vec<(String, Loss)> {
        let all = self.hub.view(|view| view.preserved(id, (0, 0), 99)).into_iter();
        all.map(|it| (String::from_utf8_lossy(&it.message.body).into_owned(), it.loss)).collect()
    }

    fn hold(&mut self, name: &str) {
        self.hub.must(Command::SetLegalHold {
            subject: HoldSubject::User(user(name)),
            note: Some("".into()),
        });
        self.converge();
    }
}

#[test]
fn open_channels_are_listed_without_their_messages_and_open_after_a_join() {
    let mut world = World::new(0);
    let ids: Vec<_> = (0..40).map(|_| world.group(HUB, "fay", &["gus"])).collect();
    ids.iter().for_each(|id| world.hub.must(list(id, true)));
    world.say(HUB, "fay", &ids[0], "hello");
    world.converge();
    let listed =
        |world: &mut World| world.node(SHIP).view(|view| view.listed_after(None, 99)).len();
    assert_eq!(listed(&mut world), 40);
    assert_eq!(world.node(SHIP).view(|view| view.listed_member_count(&ids[0])), 2);
    assert!(!world.node(SHIP).view(|view| view.may_read(&user("ann"), &ids[0])));
    assert!(world.texts(SHIP, &ids[0]).is_empty());
    world.node(SHIP).must(Command::Join { user: user("ann"), conversation: ids[0].clone() });
    ids[1..30].iter().for_each(|id| world.hub.must(list(id, false)));
    world.converge();
    assert_eq!((world.texts(SHIP, &ids[0]), listed(&mut world)), (vec!["hello".to_owned()], 11));
    world.node(SHIP).must(Command::Leave { user: user("ann"), conversation: ids[0].clone() });
    world.converge();
    assert_eq!((world.texts(SHIP, &ids[0]).len(), listed(&mut world)), (0, 11));
}

#[test]
fn a_site_of_guests_lists_nothing_and_the_hub_refuses_what_one_wrote_after_its_end() {
    let (mut world, id) = crew();
    let open = world.group(HUB, "fay", &["gus"]);
    let kind = Some(UserKind::Guest { until_ms: Some(world.hub.now_ms + 60_000) });
    for name in ["ann", "bob", "cat"] {
        world.hub.must(Command::SetKind { user: user(name), kind });
    }
    world.hub.must(list(&open, true));
    world.converge();
    assert!(world.node(SHIP).view(|view| view.conversation(&open)).is_none());
    assert_eq!(world.node(SHIP).view(|view| view.access(&user("ann"))).kind, kind);
    world.say(SHIP, "ann", &id, "in time");
    world.pass(60_000);
    world.say(SHIP, "ann", &id, "too late");
    world.converge();
    assert_eq!(world.texts(HUB, &id), ["in time"]);
    assert!(world.texts(SHIP, &id).is_empty());
}

#[test]
fn a_persons_choice_of_notifications_is_copied_once() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["gus"]);
    let choose = |on| {
        let payload = PreferencesUpdate { notifications: Some(on), ..PreferencesUpdate::default() };
        Command::SetPreferences { user: user("gus"), conversation: id.clone(), payload }
    };
    world.hub.must(choose(false));
    world.change_site(0, SiteChange::Add(vec![user("gus")])).unwrap();
    world.converge();
    world.hub.must(choose(true));
    world.converge();
    assert_eq!(
        world.node(SHIP).view(|view| view.reader_state(&id, &user("gus"))),
        Some((0, Some(false)))
    );
}

#[test]
fn the_default_retention_holds_for_a_sites_new_groups_and_spares_the_hubs_exceptions() {
    let (mut world, exception) = crew();
    let retention = Retention::Ttl { ttl_ms: DAY_MS };
    world.hub.must(Command::SetDefaultRetention(DefaultRetention {
        retention,
        members_may_change: false,
    }));
    let conversation = exception.clone();
    world.hub.must(Command::Retain {
        actor: Actor::Admin,
        conversation,
        retention: Retention::Forever,
    });
    world.converge();
    let id = world.group(SHIP, "ann", &["bob"]);
    let of = |world: &mut World, place, id| {
        world.node(place).view(|view| view.conversation(id)).unwrap().retention
    };
    assert_eq!(of(&mut world, SHIP, &id), retention);
    world.converge();
    assert_eq!(
        [of(&mut world, HUB, &id), of(&mut world, SHIP, &exception)],
        [retention, Retention::Forever]
    );
}

#[test]
fn under_a_hold_the_hub_gets_each_version_that_only_the_site_has_had() {
    let (mut world, id) = crew();
    let ann = user("ann");
    let other = world.group(HUB, "ann", &["gus"]);
    world.hold("bob");
    for id in [&id, &other] {
        let seq = world.say(SHIP, "ann", id, "first");
        world.revise(SHIP, &ann, (id, seq), Revision::Edit { body: "second".into() }).unwrap();
        world.revise(SHIP, &ann, (id, seq), Revision::Recall).unwrap();
    }
    for is_purged in [true, false] {
        let target = Target::Conversation(id.clone());
        world.post(SHIP, &ann, target, "brief".into(), Extras::default(), Some(1_000)).unwrap();
        world.pass_days(1);
        if is_purged {
            world.node(SHIP).work();
        }
    }
    let link = world.link(0);
    let requests = world.node(SHIP).view(|view| view.outbox(&link, usize::MAX, view.now_ms()));
    assert!(requests.iter().all(|it| it.conversation == id || it.lost.is_none()));
    world.converge();
    let versions = [
        ("first", Loss::Edited),
        ("second", Loss::Recalled),
        ("brief", Loss::Expired),
        ("brief", Loss::Expired),
    ];
    assert_eq!(world.preserved(&id), versions.map(|(text, loss)| (text.to_owned(), loss)));
    assert!(world.preserved(&other).is_empty() && world.texts(HUB, &id).is_empty());
}

#[test]
fn a_hold_on_somebody_who_left_before_the_site_had_the_conversation_covers_it_there() {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["gus"]);
    world.leave("gus", &id);
    world.add(&id, vec![user("ann")]);
    world.converge();
    world.hold("gus");
    let seq = world.say(SHIP, "ann", &id, "first");
    world.revise(SHIP, &user("ann"), (&id, seq), Revision::Recall).unwrap();
    world.converge();
    assert_eq!(world.preserved(&id), [("first".to_owned(), Loss::Recalled)]);
}
