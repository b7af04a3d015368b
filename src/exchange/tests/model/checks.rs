//! The promises of `docs/sites.md`, by their numbers. They use only the store's ordinary queries.

use std::collections::BTreeMap;

use roost_exchange::hub::Profiles as _;
use roost_exchange::{Answer, Call};
use roost_storage::conversations::Existence;
use roost_storage::messages::{HistoryRange, Message, NOTICE_TYPE};
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::reactions::Reacting;
use roost_storage::sites::{Action, Item, MessageId, Outcome, RefusedAction, Request};

use crate::link::Shared;
use crate::node::Node;
use crate::world::World;

/// What all copies of a message agree on.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Shown {
    pub(crate) sender: UserId,
    pub(crate) body: String,
    pub(crate) reactions: Vec<Reacting>,
    pub(crate) thread: Option<MessageId>,
}

/// The messages that a reader, or a backend, sees at a place.
pub(crate) fn shown(
    node: &Node,
    place: &SiteId,
    id: &ConversationId,
    reader: Option<&UserId>,
) -> BTreeMap<MessageId, Shown> {
    node.view(|view| {
        let mut all = BTreeMap::new();
        for message in view.history(id, reader, HistoryRange::After(0), 500, node.now_ms)?.messages
        {
            let mut reactions = view.reactions(id, &message, None, 99)?.0;
            reactions.iter_mut().for_each(|(_, texts)| texts.sort());
            let thread = message
                .thread()
                .map(|root| view.message_id((id, place), root))
                .transpose()?
                .flatten();
            let body = String::from_utf8_lossy(&message.body).into_owned();
            let shown = Shown { sender: message.sender.clone(), body, reactions, thread };
            assert!(
                all.insert(MessageId::of(&message, place), shown).is_none(),
                "promise 3: {message:?} is there twice"
            );
        }
        Ok(all)
    })
}

/// All stored messages, tombstones too.
pub(crate) fn stored(node: &Node, id: &ConversationId) -> Vec<Message> {
    node.view(|view| {
        view.conversation(id)?
            .map_or(Ok(Vec::new()), |record| view.messages_to_copy((id, &record), 1, u64::MAX))
    })
}

impl World {
    /// The site's people who may read now.
    pub(crate) fn readers(&self, site: usize) -> Vec<UserId> {
        let people = self.hub.view(|view| view.site_people(&self.sites[site].name));
        people
            .into_iter()
            .filter(|it| !self.hub.view(|view| Ok(view.access(it)?.is_locked_out(view.now_ms()))))
            .collect()
    }

    pub(crate) fn members_among(&self, users: &[UserId], id: &ConversationId) -> Vec<UserId> {
        users
            .iter()
            .filter(|user| self.hub.view(|view| view.role_of(user, id)).is_some())
            .cloned()
            .collect()
    }

    /// An edit goes up with the text that its author gave it.
    pub(crate) fn check_request(&self, site: usize, request: &Request) {
        if let Action::Edit(id, text) = &request.action
            && let Some(body) =
                self.sites[site].edits.get(&(request.conversation.clone(), id.clone()))
        {
            assert_eq!(text.body, body, "promise 3: an edit was overwritten before it went up");
        }
    }

    /// A send has taken effect, or is refused.
    pub(crate) fn check_outcome(&mut self, site: usize, number: u64, request: &Request) {
        let name = self.sites[site].name.clone();
        let outcome = self.hub.view(|view| view.site_outcomes(&name, number - 1)).pop();
        if let Some((_, Outcome::Refused { .. } | Outcome::Lost)) = outcome {
            self.sites[site].refused.insert(number);
        } else if let Action::Send { seq, hash, content, .. } = &request.action {
            let id = MessageId { place: name, seq: *seq, hash: *hash };
            let mut copies = stored(&self.hub, &request.conversation);
            copies.retain(|it| it.origin().is_some_and(|origin| origin.id == id));
            let [copy] = &copies[..] else {
                panic!("promise 3: the hub has {copies:?} for {request:?}")
            };
            // A restored site may offer a message again, which may have been changed since.
            let is_same = |body| {
                copy.body == body
                    || copy.changed.is_some()
                    || copy.is_recalled()
                    || !copy.has_content()
            };
            let is_edited = content
                .as_ref()
                .is_none_or(|it| it.text.is_edited || it.text.body.starts_with(b"rude"));
            assert!(
                is_edited
                    || copy.more.as_ref().is_some_and(|it| it.edited_at_ms.is_some())
                    || is_same(content.clone().unwrap().text.body),
                "promise 3: the hub has {copy:?} for {request:?}"
            );
        }
    }

    /// A trusted site's copy is at the hub once, unless its sender or its conversation rules that out.
    pub(crate) fn check_recovered(&mut self, site: usize, request: &Request) {
        let Request { user, conversation, action: Action::Recover(offered), .. } = request else {
            return;
        };
        let id = MessageId { place: SiteId::hub(), seq: offered.seq, hash: offered.hash };
        let mut copies = stored(&self.hub, conversation);
        copies.retain(|it| MessageId::of(it, &SiteId::hub()) == id);
        let people = self.hub.view(|view| view.site_people(&self.sites[site].name));
        let record = self.hub.view(|view| view.conversation(conversation));
        let has_restarted = record.is_some_and(|it| {
            matches!(it.existence, Existence::Renewed { .. }) && request.at_ms < it.created_at_ms
        });
        let is_due = !has_restarted
            && !self.members_among(&people, conversation).is_empty()
            && self
                .hub
                .view(|view| Ok(view.has_user(user)? && view.deleted_to_ms(user)?.is_none()));
        assert!(
            copies.len() == 1 || copies.is_empty() && !is_due,
            "promise 3: the hub has {copies:?} for {request:?}"
        );
        if copies.is_empty() {
            self.unrecovered.insert(id);
        }
    }

    /// Remembers which messages an answer skips that none of the site's people may read now.
    pub(crate) fn note_hidden(&mut self, site: usize, answer: &Answer) {
        for item in &answer.items {
            let Item::Skip(id, to) = item else { continue };
            let Some(record) = self.hub.view(|view| view.conversation(id)) else { continue };
            let readers = self.members_among(&self.readers(site), id);
            let first = readers
                .iter()
                .map(|it| self.hub.view(|view| view.first_for(id, &record, it)))
                .min();
            let hidden_to = self.sites[site].hidden_to.entry(id.clone()).or_default();
            *hidden_to = first.map_or(0, |first| first - 1).min(*to).max(*hidden_to);
        }
    }

    pub(crate) fn check_answer(&self, site: usize, call: &Call, answer: &Answer) {
        let (readers, name) = (self.readers(site), &self.sites[site].name);
        let has_state = answer.items.iter().any(|item| item.conversation().is_some());
        let is_current = self.hub.view(|view| Ok(view.roster(name)?.hash() == call.roster));
        assert!(is_current || !has_state, "promise 6: the backlog comes before the roster");
        for item in &answer.items {
            let members =
                item.conversation().map(|id| self.members_among(&readers, id)).unwrap_or_default();
            let may_read = |id: &ConversationId, seq| {
                let record = self.hub.view(|view| view.conversation(id)).unwrap();
                members
                    .iter()
                    .any(|user| self.hub.view(|view| view.first_for(id, &record, user)) <= seq)
            };
            let is_allowed = match item {
                Item::Message(id, copy, _) => may_read(id, copy.seq),
                Item::Reactions { conversation, id, .. } => may_read(
                    conversation,
                    self.hub.view(|view| view.seq_of(conversation, id)).unwrap(),
                ),
                Item::User { user, .. } => {
                    self.hub.view(|view| view.site_people(name)).contains(user)
                        || readers
                            .iter()
                            .any(|it| self.hub.view(|view| Shared.may_read(view, it, user)))
                }
                Item::Relation { user, .. } | Item::Relations { user, .. } => {
                    readers.contains(user)
                }
                Item::Read(_, user, _) | Item::Quiet(_, user, _) => {
                    readers.contains(user) && !members.is_empty()
                }
                Item::Listed { conversations, .. } => conversations.iter().all(|(id, ..)| {
                    readers.iter().any(|it| self.hub.view(|view| view.is_listed_for(it, id)))
                }),
                Item::Drop { .. } | Item::Unknown(_) => true,
                _ => item.conversation().is_none() || !members.is_empty(),
            };
            assert!(is_allowed, "promise 7: {name} gets {item:?}");
        }
    }

    /// Compares the places, once nothing is on its way.
    pub(crate) fn check_copies(&mut self) {
        // No lifetime ends between two reads.
        self.pass(3_600_000);
        for site in 0..2 {
            let node = &self.sites[site].node;
            let listed: Vec<u64> =
                node.view(|view| view.refused_writes(0)).into_iter().map(|it| it.0).collect();
            assert!(
                self.sites[site].refused.iter().all(|it| listed.contains(it)),
                "promise 3: a refusal is not listed"
            );
            self.conversations.iter().for_each(|id| self.check_conversation(site, id));
        }
        if !self.was_hub_restored && !self.was_site_restored {
            [None, Some(0), Some(1)].into_iter().for_each(|place| self.check_order(place));
        }
    }

    fn check_conversation(&self, site: usize, id: &ConversationId) {
        let (node, name) = (&self.sites[site].node, &self.sites[site].name);
        let (here, there) =
            (shown(node, name, id, None), shown(&self.hub, &SiteId::hub(), id, None));
        let (readers, holding) =
            (self.members_among(&self.readers(site), id), node.view(|view| view.holding(id)));
        // A restored hub has lost what others wrote, and the site discards nothing unasked.
        let lost = self.was_hub_restored;
        if readers.is_empty() {
            return assert!(lost || here.is_empty(), "promise 7: {name} keeps {id}: {here:?}");
        }
        // A backup may revive a deleted user, but not at a site that has heard of the deletion.
        let is_deleted =
            |user: &UserId| lost && node.view(|view| view.deleted_to_ms(user)).is_some();
        if readers.iter().all(is_deleted) {
            return;
        }
        let holding = holding.unwrap_or_else(|| panic!("promise 2: {name} lacks {id}"));
        let members = [node, &self.hub].map(|node| {
            let members = node.view(|view| view.members(id));
            Vec::from_iter(
                members
                    .iter()
                    .filter(|it| !is_deleted(it.0))
                    .map(|(user, it)| (user.clone(), it.role)),
            )
        });
        let has_deleted = self.hub.view(|view| view.members(id)).keys().any(is_deleted);
        assert!(
            members[0] == members[1] || has_deleted,
            "promise 4: the members of {id} at {name}: {members:?}"
        );
        let names =
            [node, &self.hub].map(|node| node.view(|view| view.conversation(id)).map(|it| it.name));
        assert_eq!(names[0], names[1], "promise 4: the name of {id} at {name}");
        let record = self.hub.view(|view| view.conversation(id)).unwrap();
        assert_eq!(holding.last, record.tail, "promise 4: {name} is behind in {id}");
        let first = readers
            .iter()
            .map(|it| self.hub.view(|view| view.first_for(id, &record, it)))
            .min()
            .unwrap();
        let hidden_to = self.sites[site].hidden_to.get(id).copied().unwrap_or(0);
        let refused = node.view(|view| view.refused_writes(0));
        let may_stay_recalled = record.terms.hides_past == Some(true)
            && refused
                .iter()
                .any(|(_, it)| it.conversation == *id && it.action == RefusedAction::Recall);
        for (message, original) in &there {
            let seq = self.hub.view(|view| view.seq_of(id, message)).unwrap();
            let has_arrived = node.view(|view| view.seq_of(id, message)).is_some();
            match here.get(message) {
                _ if seq < first => {}
                // What was hidden when its turn came does not follow for one who may read it.
                None if seq <= hidden_to
                    && (holding.first == 0 || seq < holding.first || !has_arrived) => {}
                None if has_arrived && may_stay_recalled => {}
                None => assert!(
                    lost && has_arrived,
                    "promise 4: {name} lacks {message} of {id}: {original:?}"
                ),
                Some(copy)
                    if lost
                        && (is_deleted(&original.sender)
                            || copy.sender != original.sender
                                && copy.sender.as_str().starts_with("deleted-")
                            || original.reactions.iter().any(|it| is_deleted(&it.0))) => {}
                Some(copy) => {
                    let has_root = |root: &MessageId| {
                        !lost
                            && self.hub.view(|view| view.seq_of(id, root)) >= Some(first)
                            && copy.thread.is_some()
                    };
                    let thread = original
                        .thread
                        .clone()
                        .filter(|root| has_root(root) || copy.thread.as_ref() == Some(root));
                    let has_whole_past = !lost
                        && holding.first <= record.gone_to() + 1
                        && (first, hidden_to) == (1, 0);
                    let thread = if has_whole_past {
                        original.thread.clone()
                    } else if lost {
                        copy.thread.clone()
                    } else {
                        thread
                    };
                    assert_eq!(
                        *copy,
                        Shown { thread, ..original.clone() },
                        "promise 4: {message} of {id} at {name}"
                    );
                }
            }
        }
        // What was written at a restored hub has returned, or was discarded, apart from the lines about changes.
        let mut lines = stored(node, id);
        lines.retain(|it| it.content_type.as_deref() == Some(NOTICE_TYPE));
        let is_settled = |it: &MessageId| {
            it.place == SiteId::hub()
                && (id.is_derived() || !self.has_nested_gap)
                && !self.unrecovered.contains(it)
                && lines.iter().all(|line| MessageId::of(line, name) != *it)
        };
        for (message, copy) in here.iter().filter(|(it, _)| !lost || is_settled(it)) {
            // The hub tells nothing about what none of the site's people may read.
            let is_hidden =
                self.hub.view(|view| view.seq_of(id, message)).is_some_and(|seq| seq < first);
            assert!(
                is_hidden || there.contains_key(message),
                "promise 4: only {name} has {message} of {id}: {copy:?}"
            );
        }
        for reader in readers.iter().filter(|_| !lost) {
            let from = self.hub.view(|view| view.first_for(id, &record, reader));
            for message in shown(node, name, id, Some(reader)).keys() {
                let seq = self.hub.view(|view| view.seq_of(id, message));
                assert!(seq >= Some(from), "promise 7: {reader} reads {message} of {id} at {name}");
            }
        }
    }

    /// No message comes before the one that its place had before it.
    fn check_order(&self, place: Option<usize>) {
        let (node, name) =
            (place.map_or(&self.hub, |site| &self.sites[site].node), self.name_of(place));
        for (id, seen, message) in &self.seen {
            let all = stored(node, id);
            let position =
                |wanted: &MessageId| all.iter().position(|it| MessageId::of(it, &name) == *wanted);
            if let (Some(seen), Some(message)) = (position(seen), position(message)) {
                assert!(
                    seen < message,
                    "promise 5: {:?} follows {:?} at {name}",
                    all[seen],
                    all[message]
                );
            }
        }
    }
}
