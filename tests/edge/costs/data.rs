//! Generates each fixture's data set for the cost tests.
//!
//! Ann and Bea have many conversations and contacts, and many users block them. Ann makes the requests; Bea is removed,
//! muted and suspended. Bob writes to Ann, and Zoe is her contact. All fixtures have the same numbered users, so that
//! more members or contacts do not also mean more users.

use futures_util::future::try_join_all;
use roost_storage::command::{Actor, Attempt, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::messages::{Extras, PostRequest, Revision, Target};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::relations::RelationUpdate;
use roost_storage::retention::Retention;
use roost_storage::store::MetadataKey;
use roost_storage::streams::STREAM_MEMBERS;
use tokio::time::Instant;

use super::case::{Dimension, PAGE};
use super::world::{Fixture, user};
use crate::support::{DEADLINE, TestNode, eventually};

/// The store reads metadata records 64 at a time, so a base size must exceed that for even a short page to have a
/// constant cost.
fn base_size(dimension: Dimension) -> usize {
    match dimension {
        Dimension::Conversations | Dimension::Members | Dimension::Contacts => 70,
        Dimension::Messages => 200,
        Dimension::Ended => 300,
        Dimension::Users => 700,
    }
}

/// Submits commands in batches, in order; returns the last reply.
pub(super) async fn submit(node: &TestNode, commands: Vec<Command>) -> Option<Reply> {
    let (cluster, mut last) = (node.node.cluster(), None);
    for batch in commands.chunks(1_000) {
        let pending = batch.iter().map(|it| cluster.submit(it.clone(), Instant::now() + DEADLINE));
        last = try_join_all(pending.collect::<Vec<_>>()).await.unwrap().pop();
    }
    last.map(|committed| committed.reply)
}

fn unique_id() -> roost_storage::model::ClientId {
    format!("{:x}", rand::random::<u64>()).parse().unwrap()
}

pub(super) fn send(sender: UserId, target: Target, ttl_ms: Option<u64>) -> Command {
    let (client_id, attempt, body) = (unique_id(), Attempt(1), "hi".into());
    Command::Send { sender, target, client_id, attempt, body, content_type: None, ttl_ms }
}

/// Bob replies in the thread of a conversation's first message.
fn reply(id: &ConversationId) -> Command {
    let (target, body) = (Target::Conversation(id.clone()), "hi".into());
    let extras = Extras { thread: Some(1), ..Extras::default() };
    let payload = PostRequest::Message { target, body, content_type: None, ttl_ms: None, extras };
    let (user, client_id) = (user("bob"), unique_id());
    Command::Post { user, client_id, attempt: Attempt(1), asked: None, payload }
}

/// Bob changes a message of his.
pub(super) fn revise(id: &ConversationId, seq: usize, revision: Revision) -> Command {
    let (conversation, client_id, seq) = (id.clone(), unique_id(), seq as u64);
    Command::Revise {
        user: user("bob"),
        conversation,
        seq,
        client_id,
        attempt: Attempt(1),
        revision,
    }
}

async fn create(node: &TestNode, kind: ConversationKind, members: &[&str]) -> ConversationId {
    let command = Command::CreateConversation {
        owner: user("ann"),
        kind,
        members: members.iter().copied().map(user).collect(),
        name: None,
        retention: Retention::Forever,
        client_id: unique_id(),
        attempt: Attempt(1),
    };
    match submit(node, vec![command]).await {
        Some(Reply::Created { conversation, .. }) => conversation,
        other => panic!("{other:?}"),
    }
}

fn add(id: &ConversationId, members: &[UserId]) -> Vec<Command> {
    let add = |members: &[UserId]| Command::AddMembers {
        actor: Actor::Admin,
        conversation: id.clone(),
        members: members.to_vec(),
    };
    members.chunks(MAX_MEMBERS_PER_COMMAND).map(add).collect()
}

fn relate(user: &UserId, other: &UserId, blocks: bool) -> Command {
    let payload =
        RelationUpdate { contact: Some(true), blocks: Some(blocks), ..RelationUpdate::default() };
    Command::Relate { user: user.clone(), other: other.clone(), payload }
}

/// Fills a fixture, optionally with ten times the base size in one dimension.
pub(super) async fn fill(fixture: &mut Fixture, larger: Option<Dimension>) {
    let size = |dimension| base_size(dimension) * if larger == Some(dimension) { 10 } else { 1 };
    let users: Vec<_> = (0..size(Dimension::Users)).map(|n| user(&format!("u{n:04}"))).collect();
    let (node, shown) = (&fixture.node, size(Dimension::Messages));
    let (ann, bea, zoe) = (user("ann"), user("bea"), user("zoe"));

    // Nothing is sent to the archive later, so its newest messages are the expired or recalled ones.
    let archive = create(node, ConversationKind::Group, &["bob"]).await;
    let group = create(node, ConversationKind::Group, &["bea", "bob"]).await;
    let channel = create(node, ConversationKind::Channel, &[]).await;
    let side = create(node, ConversationKind::Group, &[]).await;
    for _ in 0..PAGE {
        create(node, ConversationKind::Group, &[]).await;
    }
    let oldest_item = fixture.tail();
    let mut ended_item = 0;
    for id in [&group, &archive] {
        let say = |ttl_ms| send(user("bob"), Target::Conversation(id.clone()), ttl_ms);
        submit(node, [say(None)].into_iter().chain((1..shown).map(|_| reply(id))).collect()).await;
        ended_item = fixture.tail();
        let ended = (1..=size(Dimension::Ended)).flat_map(|n| match n % 2 {
            // In a thread it would cost one record, until the next scan for expired messages.
            0 => vec![say(Some(1))],
            _ => vec![reply(id), revise(id, shown + n, Revision::Recall)],
        });
        submit(node, ended.collect()).await;
    }
    let say = |_| send(user("bob"), Target::Conversation(group.clone()), None);
    let mut commands: Vec<_> = (0..PAGE).map(say).collect();

    commands.extend(users.iter().map(|user| Command::RegisterDevice {
        user: user.clone(),
        device: "phone".parse().unwrap(),
        kind: DeviceKind::App,
    }));
    commands.extend(users.iter().map(|user| Command::SetMetadata {
        about: MetadataKey::User(user.clone()),
        value: Some(format!(r#"{{"name":"User {user}"}}"#).into()),
    }));
    let members = &users[..size(Dimension::Members)];
    commands.extend(add(&group, members));
    commands.extend(members.iter().map(|user| Command::React {
        user: user.clone(),
        conversation: group.clone(),
        seq: 1,
        reaction: "+1".into(),
        on: true,
    }));
    // So the channel has a stream.
    let audience: Vec<_> = (0..STREAM_MEMBERS).map(|n| user(&format!("audience-{n}"))).collect();
    commands.extend([add(&channel, &audience), add(&channel, members)].concat());
    for busy in [&ann, &bea] {
        let write = |peer: &UserId| send(peer.clone(), Target::User(busy.clone()), None);
        commands.extend(users[..size(Dimension::Conversations)].iter().map(write));
        for contact in &users[..size(Dimension::Contacts)] {
            commands.extend([relate(busy, contact, false), relate(contact, busy, true)]);
        }
    }
    commands.extend([relate(&ann, &zoe, false), relate(&zoe, &ann, false)]);
    submit(node, commands).await;
    let store = node.node.cluster().store();
    let is_idle = async || store.view(|view| Ok(view.stream_steps().is_empty())).unwrap();
    eventually("the conversions have ended", is_idle).await;

    for (name, id) in [("archive", archive), ("group", group), ("channel", channel), ("side", side)]
    {
        fixture.variables.insert(name, id.as_str().into());
    }
    fixture.variables.insert("oldest_item", oldest_item.into());
    fixture.variables.insert("ended_item", ended_item.into());
    fixture.variables.insert("last_shown", shown.into());
}
