//! Checks of what crosses the link besides messages and members: read positions, files, pins, profiles, relations and open conversations.

use std::collections::BTreeSet;

use roost_exchange::Call;
use roost_storage::command::Command;
use roost_storage::files::{Holder, MAX_UNASKED_BYTES};
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::sites::{Item, MessageId, RefusedAction, Want};
use roost_storage::store::MetadataKey;

use crate::checks::stored;
use crate::files::is_complete;
use crate::node::Node;
use crate::world::{USERS, World, user};

/// A position from the hub, and the site's own before it.
pub(crate) struct Read(ConversationId, UserId, u64, u64);

pub(crate) fn position(node: &Node, id: &ConversationId, user: &UserId) -> u64 {
    node.view(|view| view.reader_state(id, user)).map_or(0, |(read, _)| read)
}

/// The messages of others that a user can read after `from`, up to `to`.
fn news(node: &Node, id: &ConversationId, user: &UserId, (from, to): (u64, u64)) -> Vec<Message> {
    let Some(record) = node.view(|view| view.conversation(id)) else { return Vec::new() };
    let first = node.view(|view| view.first_for(id, &record, user)).max(from + 1);
    let is_news = |it: &Message| it.sender != *user && it.is_shown(node.now_ms);
    stored(node, id)
        .into_iter()
        .filter(|it| (first..=to).contains(&it.seq) && is_news(it))
        .collect()
}

impl World {
    pub(crate) fn read_before(&self, site: usize, command: &Command) -> Option<Read> {
        let Command::FromHub { item, .. } = command else { return None };
        let Item::Read(id, user, to) = &**item else { return None };
        Some(Read(id.clone(), user.clone(), *to, position(&self.sites[site].node, id, user)))
    }

    pub(crate) fn check_read_at_site(&self, site: usize, Read(id, user, to, before): Read) {
        let (node, name) = (&self.sites[site].node, &self.sites[site].name);
        for message in news(node, &id, &user, (before, position(node, &id, &user))) {
            let seq = self.hub.view(|view| view.seq_of(&id, &MessageId::of(&message, name)));
            let is_gone =
                self.hub.view(|view| view.conversation(&id)).is_none_or(|it| it.gone_to() > 0);
            assert!(
                seq.map_or(is_gone, |seq| seq <= to) || self.was_hub_restored,
                "a read position of {user} covers {message:?} at {name}"
            );
        }
    }

    pub(crate) fn check_read_at_hub(&self, site: usize, call: &Call, command: &Command) {
        let Command::ReadPrivately { user, conversation: id, seq } = command else {
            panic!("{command:?}")
        };
        let told = call.asks.iter().find_map(|ask| match &ask.want {
            Want::Read(there, reader, seq) if (there, reader) == (id, user) => Some(*seq),
            _ => None,
        });
        for message in news(&self.hub, id, user, (position(&self.hub, id, user), *seq)) {
            let node = &self.sites[site].node;
            let local = node.view(|view| view.seq_of(id, &MessageId::of(&message, &SiteId::hub())));
            // One whose recall was refused is there twice.
            let first = stored(node, id).into_iter().find(|it| {
                MessageId::of(it, &self.sites[site].name) == MessageId::of(&message, &SiteId::hub())
            });
            assert!(
                first.map(|it| it.seq).or(local).is_some_and(|local| Some(local) <= told),
                "a read position of {user} covers {message:?} of {id} at the hub"
            );
        }
    }

    /// Compares the places, once nothing is on its way.
    pub(crate) fn check_everyday(&self) {
        for site in (0..2).filter(|_| !self.was_hub_restored) {
            let (node, name, readers) =
                (&self.sites[site].node, &self.sites[site].name, self.readers(site));
            for reader in &readers {
                let profile = |node: &Node| {
                    let picture =
                        node.view(|view| view.picture_file(&Holder::Profile(reader.clone())));
                    (node.view(|view| view.metadata(&MetadataKey::User(reader.clone()))), picture)
                };
                assert_eq!(profile(node), profile(&self.hub), "the profile of {reader} at {name}");
                for other in USERS.map(user) {
                    let [here, there] =
                        [node, &self.hub].map(|it| it.view(|view| view.relation(reader, &other)));
                    assert_eq!(here, there, "the relation of {reader} to {other} at {name}");
                }
                let [here, there] = [node, &self.hub].map(|node| self.listed_for(node, reader));
                assert_eq!(here, there, "the open conversations for {reader} at {name}");
            }
            for id in
                self.conversations.iter().filter(|id| !self.members_among(&readers, id).is_empty())
            {
                self.check_pins(site, id);
                self.check_files(site, id);
            }
        }
    }

    fn listed_for(&self, node: &Node, user: &UserId) -> Vec<(&ConversationId, Option<String>)> {
        let listed =
            self.conversations.iter().filter(|id| node.view(|view| view.is_listed_for(user, id)));
        listed.map(|id| (id, node.view(|view| view.conversation(id)).unwrap().name)).collect()
    }

    fn check_pins(&self, site: usize, id: &ConversationId) {
        let pins = |node: &Node, place: &SiteId| {
            let pinned = node.view(|view| view.card(id)).pinned;
            let shown = stored(node, id).into_iter().filter(|it| it.is_shown(node.now_ms));
            BTreeSet::from_iter(
                shown.filter(|it| pinned.contains(&it.seq)).map(|it| MessageId::of(&it, place)),
            )
        };
        let (node, name) = (&self.sites[site].node, &self.sites[site].name);
        let (mut here, mut there) = (pins(node, name), pins(&self.hub, &SiteId::hub()));
        let shown = [(node, name), (&self.hub, &SiteId::hub())]
            .map(|(node, place)| crate::checks::shown(node, place, id, None));
        for pins in [&mut here, &mut there] {
            pins.retain(|pin| shown.iter().all(|it| it.contains_key(pin)));
        }
        assert_eq!(here, there, "the pins of {id} at {name}");
    }

    fn check_files(&self, site: usize, id: &ConversationId) {
        let (node, name) = (&self.sites[site].node, &self.sites[site].name);
        let record = self.hub.view(|view| view.conversation(id)).unwrap();
        let readers = self.members_among(&self.readers(site), id);
        let first =
            readers.iter().map(|it| self.hub.view(|view| view.first_for(id, &record, it))).min();
        for original in stored(&self.hub, id)
            .iter()
            .filter(|it| it.is_shown(self.hub.now_ms) && Some(it.seq) >= first)
        {
            let seq = node.view(|view| view.seq_of(id, &MessageId::of(original, &SiteId::hub())));
            let copy = stored(node, id)
                .into_iter()
                .find(|it| Some(it.seq) == seq && it.is_shown(node.now_ms));
            for (file, copy) in original.files().iter().zip(&copy) {
                let Some(record) = self.hub.view(|view| view.file(file.id)) else {
                    return assert!(
                        !is_complete(node, file.id),
                        "{name} keeps the removed {file:?}"
                    );
                };
                // The hub has refused its removal.
                if node.view(|view| view.file(file.id)).is_none()
                    && self.has_refused(site, RefusedAction::RemoveFile)
                {
                    continue;
                }
                assert_eq!(copy.files(), original.files(), "the files of {original:?} at {name}");
                let is_due = record.is_complete() && file.size <= MAX_UNASKED_BYTES;
                assert!(
                    !is_due || is_complete(node, file.id),
                    "{name} lacks the bytes of {file:?} in {id}"
                );
            }
        }
    }

    pub(crate) fn has_refused(&self, site: usize, action: RefusedAction) -> bool {
        let refused = self.sites[site].node.view(|view| view.refused_writes(0));
        refused.iter().any(|(_, it)| it.action == action)
    }
}
