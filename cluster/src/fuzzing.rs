//! Fuzzing entry points for the peer protocol's decoders, whose types are private.

use std::time::Duration;

use bytes::Bytes;
use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::devices::DeviceKind;
use roost_storage::files::{FileId, Part};
use roost_storage::model::{ConversationId, DeviceId, ShardId, UserId};
use roost_storage::parts::PartName;
use roost_storage::{Fault, codec};

use crate::wire::{
    self, Answer, Call, ClaimTime, Granted, Greeting, Hello, LeaderError, LiveContent, LiveEvent,
    NodeChange, OnlineDevice, OnlineUser, Origin, ReadPoint, RejoinRequest, Report, Run,
    SnapshotChunk, Traced,
};

/// Decodes a request as a node does, and re-encodes it.
///
/// # Errors
/// The decoder's.
pub fn call(bytes: &[u8]) -> Result<Vec<u8>, Fault> {
    Ok(codec::encode(&wire::decode_call(&Bytes::copy_from_slice(bytes))?))
}

/// Decodes a response as a node does, and re-encodes it.
///
/// # Errors
/// The decoder's.
pub fn answer(bytes: &[u8]) -> Result<Vec<u8>, Fault> {
    Ok(codec::encode(&wire::decode::<Answer>("peer answer", bytes)?))
}

/// Encoded sample requests and responses, as a seed corpus.
pub fn samples() -> Vec<Vec<u8>> {
    let shard = ShardId(0);
    let client_addr = "10.0.0.1:7070".to_owned();
    let hello = Hello { node_id: 1, store_id: 2, incarnation: 3, client_addr, initialized: true };
    let time = ClaimTime { term: 9, count: 10 };
    let runs = vec![Run { number: 4, id: 300, steps: 6 }; 2];
    let greeting = Greeting { hello: hello.clone(), runs, last_index: 300 };
    let mut calls = vec![
        Call::Greeting(greeting.clone()),
        Call::AuthorityKey { fingerprint: "0f".to_owned() },
        Call::Hello(hello.clone()),
        Call::Raft { shard, message: Bytes::from_static(b"raft") },
        Call::ReadIndex { shard, ttl_ms: 1_500 },
        Call::ChangeNodes { shard, ttl_ms: 1_500, change: NodeChange::Remove { node: 3 } },
        Call::State { shard, min_index: 300, offset: 5 },
        Call::Traced { shard, requests: vec![Traced { trace: [1; 16], span: [2; 8], index: 7 }] },
        Call::Rejoin {
            shard,
            request: RejoinRequest::Number { peer_addr: "10.0.0.1:7071".to_owned() },
        },
    ];
    let (part, bytes) = (Part::of(b"part", 300), Bytes::from_static(b"part"));
    let name = PartName::new(FileId([7; 16]), 2, &part);
    calls.push(Call::ExtendPart { shard, name, part, shorter: part, rest: bytes.clone() });
    calls.push(Call::StorePart { shard, name, part, bytes: bytes.clone() });
    calls.push(Call::FetchPart { shard, name, part });
    calls.push(Call::Filled { shard, index: 300, ttl_ms: 3_000 });
    let holds = crate::wire::BucketCall::Holds { index: 300, files: vec![name.file] };
    calls.push(Call::Bucket { shard, call: holds.into() });
    let mut online = Vec::new();
    if let (Ok(user), Ok(device)) = (UserId::new("bob"), DeviceId::new("web")) {
        let web = OnlineDevice { device: device.clone(), kind: DeviceKind::Web, since_ms: 300 };
        online.push(OnlineUser { user: user.clone(), devices: vec![web; 2] });
        calls.push(Call::AskOnline { users: vec![user.clone(); 3] });
        calls.push(Call::Online { users: online.clone() });
        let typing = ConversationId::direct(&user, &user);
        let piece = LiveContent::Piece { seq: 7, offset: 300, text: "hi".to_owned() };
        let data = [("a".into(), "b".into())].into();
        let signal = LiveContent::Signal { to: Some(user.clone()), kind: "call".into(), data };
        let event = |content| LiveEvent {
            conversation: typing.clone(),
            user: user.clone(),
            device: Some(device.clone()),
            content,
        };
        calls.push(Call::Live { shard, applied: 300, events: [piece, signal].map(event).into() });
        calls.push(Call::Typing { shard, applied: 300, conversation: typing, user: user.clone() });
        let command = Command::Acknowledge { user: user.clone(), device: device.clone(), seq: 7 };
        let origin = Origin { incarnation: 3, batch: 300, attempt: 1 };
        let commands = vec![command; 3];
        calls.push(Call::Forward { shard, origin, ttl_ms: 3_000, commands });
        calls.push(Call::Claims(vec![crate::wire::Claim { user, device, time }]));
    }
    let outcomes = vec![Ok(Reply::Cursor { cursor: 7 }), Err(Rejection::NotAMember)];
    let answers = [
        Answer::Hello(hello),
        Answer::Raft(Bytes::from_static(b"raft")),
        Answer::Forward(Ok((300, outcomes))),
        Answer::Forward(Err(LeaderError::NotLeader(Some(2)))),
        Answer::ReadIndex(Ok(ReadPoint { index: 300, time })),
        Answer::Claimed,
        Answer::Latency(Report {
            expected: Duration::from_millis(70),
            sync: Some(Duration::from_millis(2)),
            measured: None,
            avoids_leading: false,
            can_lead: true,
        }),
        Answer::Greeting(greeting),
        Answer::Refused("no".to_owned()),
        Answer::Online(online),
        Answer::Ack,
        Answer::Part(Some(bytes)),
        Answer::Filled(true),
        Answer::Granted(Granted::Number(4)),
        Answer::State(Ok(SnapshotChunk {
            bytes: Bytes::from_static(b"part"),
            elected: Some((4, 3)),
        })),
    ];
    calls.iter().map(codec::encode).chain(answers.iter().map(codec::encode)).collect()
}
