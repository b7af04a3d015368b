//! The hard cases of `docs/sites.md`, one by one, and the steps that they share.
//!
//! Ann, Bob and Cat belong to the ship, and Cat, Dan and Eve to the mine. Fay and Gus are at home. The links are down,
//! except during `converge`.

mod authors;
mod conversations;
mod hidden;
mod retention;
mod repairs;
mod restored_hub;
mod limits;
mod changes;
mod positions;
mod team;

use roost_storage::command::{Actor, Command, Outcome, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::{Extras, HistoryRange, Message, Target};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::sites::{Refused, Site};
use roost_storage::store::MetadataKey;
use roost_storage::users::AccessChange;

use crate::world::{World, user};

type Place = Option<usize>;

const HUB: Place = None;
const SHIP: Place = Some(0);
const MINE: Place = Some(1);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A world in which all places have one group, of Fay, Ann, Bob and Dan.
fn crew() -> (World, ConversationId) {
    let mut world = World::new(0);
    let id = world.group(HUB, "fay", &["ann", "bob", "dan"]);
    world.converge();
    (world, id)
}

impl World {
    fn group(&mut self, place: Place, owner: &str, members: &[&str]) -> ConversationId {
        let members = members.iter().copied().map(user).collect();
        self.create(place, &user(owner), ConversationKind::Group, members).unwrap()
    }

    /// Creates so many users at the hub.
    fn crowd(&mut self, count: usize) -> Vec<UserId> {
        let users: Vec<_> = (0..count).map(|n| user(&format!("u{n}"))).collect();
        for user in &users {
            let (about, value) = (MetadataKey::User(user.clone()), Some("{}".into()));
            self.hub.must(Command::SetMetadata { about, value });
        }
        users
    }

    fn try_say(&mut self, place: Place, by: &str, id: &ConversationId, text: &str) -> Outcome {
        let target = Target::Conversation(id.clone());
        self.post(place, &user(by), target, text.to_owned().into(), Extras::default(), None)
    }

    /// Returns the message's sequence at that place.
    #[track_caller]
    fn say(&mut self, place: Place, by: &str, id: &ConversationId, text: &str) -> u64 {
        sent(self.try_say(place, by, id, text)).1
    }

    fn add(&mut self, id: &ConversationId, members: Vec<UserId>) {
        self.hub.must(Command::AddMembers {
            actor: Actor::Admin,
            conversation: id.clone(),
            members,
        });
    }

    fn leave(&mut self, name: &str, id: &ConversationId) {
        self.hub.must(Command::Leave { user: user(name), conversation: id.clone() });
    }

    fn access(&mut self, name: &str, change: AccessChange) -> Outcome {
        self.hub.run(Command::ChangeAccess { user: user(name), change, by_admin: true })
    }

    /// All that a reader, or a backend, sees.
    fn read(&mut self, place: Place, reader: Option<&str>, id: &ConversationId) -> Vec<Message> {
        let (node, reader, mut all) = (self.node(place), reader.map(user), Vec::<Message>::new());
        loop {
            let range = HistoryRange::After(all.last().map_or(0, |it| it.seq));
            let page =
                node.view(|view| view.history(id, reader.as_ref(), range, MAX_PAGE, node.now_ms));
            all.extend(page.messages);
            if !page.more {
                return all;
            }
        }
    }

    fn texts(&mut self, place: Place, id: &ConversationId) -> Vec<String> {
        texts(&self.read(place, None, id))
    }

    #[track_caller]
    fn assert_everywhere(&mut self, id: &ConversationId, expected: &[&str]) {
        for place in [HUB, SHIP, MINE] {
            assert_eq!(self.texts(place, id), expected, "at {}", self.name_of(place));
        }
    }

    /// The hub's record of the ship.
    fn ship(&self) -> Site {
        self.hub.view(|view| view.site(&self.sites[0].name)).unwrap()
    }

    /// The ship's list.
    fn refused(&self) -> Vec<Refused> {
        let all = self.sites[0].node.view(|view| view.refused_writes(0));
        all.into_iter().map(|(_, refused)| refused).collect()
    }

    /// Runs the ship's link for a while, without any repair.
    fn call(&mut self) {
        (0..10).for_each(|_| self.exchange(0, false));
    }

    /// Runs the links until the hub has recorded that both sites have everything.
    fn settle(&mut self) {
        for _ in 0..3 {
            self.pass(roost_exchange::RECORD_INTERVAL_MS);
            self.converge();
        }
    }
}

#[track_caller]
fn sent(outcome: Outcome) -> (ConversationId, u64) {
    match outcome {
        Ok(Reply::Sent { conversation, seq, .. }) => (conversation, seq),
        other => panic!("not sent: {other:?}"),
    }
}

fn texts(messages: &[Message]) -> Vec<String> {
    messages.iter().map(|it| String::from_utf8_lossy(&it.body).into_owned()).collect()
}
