//! Compares a site's conversations with the hub's by message ID, once nothing is on its way.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use bytes::Bytes;
use roost_storage::Fault;
use roost_storage::members::Role;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reactions::Reacting;
use roost_storage::sites::MessageId;

use super::Place;
use super::disclosure::Rights;
use super::plan::USERS;
use crate::epilogue::user;

/// What all copies of a message agree on.
#[derive(Debug, PartialEq, Eq)]
struct Shown {
    sender: UserId,
    body: Bytes,
    reactions: Vec<Reacting>,
    thread: Option<MessageId>,
}

/// A conversation's messages at a place, tombstones too, in its order.
pub(super) fn stored(place: &Place, id: &ConversationId) -> Vec<(MessageId, Message)> {
    let messages = place.view(|view| match view.conversation(id)? {
        Some(record) => view.messages_to_copy((id, &record), 1, u64::MAX),
        None => Ok(Vec::new()),
    });
    messages.into_iter().map(|it| (MessageId::of(&it, &place.name), it)).collect()
}

/// The messages that are not recalled.
fn shown(place: &Place, id: &ConversationId) -> anyhow::Result<BTreeMap<MessageId, Shown>> {
    let mut all = BTreeMap::new();
    for (message_id, message) in stored(place, id).into_iter().filter(|it| !it.1.is_recalled()) {
        let (mut reactions, _) = place.view(|view| view.reactions(id, &message, None, USERS.len()));
        reactions.iter_mut().for_each(|(_, texts)| texts.sort());
        let root = |seq| place.view(|view| view.message_id((id, &place.name), seq));
        let thread = message.thread().and_then(root);
        let shown = Shown { sender: message.sender, body: message.body, reactions, thread };
        let other = all.insert(message_id, shown);
        ensure!(other.is_none(), "{} shows {other:?} of {id} twice", place.name);
    }
    Ok(all)
}

/// A conversation's name and members.
fn header(place: &Place, id: &ConversationId) -> (Option<String>, Vec<(UserId, Role)>) {
    place.view(|view| {
        let members = view.members(id)?;
        let members = members.iter().map(|(user, it)| (user.clone(), it.role)).collect();
        Ok((view.conversation(id)?.and_then(|record| record.name), members))
    })
}

/// The conversations that have a member at a place.
fn conversations(place: &Place) -> BTreeSet<ConversationId> {
    place.view(|view| {
        let of = |name| view.conversations_of(&user(name), None, 1_000);
        let all: Result<Vec<_>, Fault> = USERS.into_iter().map(of).collect();
        Ok(all?.into_iter().flatten().collect())
    })
}

/// Promise 2: a site has its people's conversations, and nothing of any other.
pub(super) fn check_holdings(hub: &Place, site: &Place) -> anyhow::Result<()> {
    let (name, held) = (&site.name, conversations(site));
    let due = hub.view(|view| Rights::of(view, name)).conversations;
    let lacking = due.difference(&held).next();
    ensure!(lacking.is_none(), "{name} lacks {lacking:?}");
    let known = &site.world.reference.conversations | &(&conversations(hub) | &held);
    for id in known.difference(&due) {
        let messages = shown(site, id)?;
        // If a pair's first message is refused, its tombstone stays at the site to tell the author.
        let may_stay = id.is_direct() && !hub.view(|view| view.knows_conversation(id));
        let has_members = held.contains(id) && !may_stay;
        ensure!(!has_members && messages.is_empty(), "{name} keeps {id}: {messages:?}");
    }
    Ok(())
}

/// Promise 4. No conversation here has more history than a fill brings.
pub(super) fn check_agreement(hub: &Place, site: &Place) -> anyhow::Result<()> {
    let name = &site.name;
    for id in &hub.view(|view| Rights::of(view, name)).conversations {
        let (here, there) = (header(site, id), header(hub, id));
        ensure!(here == there, "{id} is {here:?} at {name}, and {there:?} at the hub");
        let (here, there) = (shown(site, id)?, shown(hub, id)?);
        for message in here.keys().chain(there.keys()) {
            let (copy, original) = (here.get(message), there.get(message));
            ensure!(
                copy == original,
                "{message} of {id} is {copy:?} at {name}, and {original:?} at the hub"
            );
        }
    }
    Ok(())
}
