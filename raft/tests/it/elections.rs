//! Elections that a membership change must not prevent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use roost_launcher::DEADLINE;
use roost_launcher::nonblocking::eventually;
use roost_raft::types::{Entry, LogId, Membership, NodeId, Vote, log_id};
use roost_raft::wire::{MAX_MESSAGE_BYTES, Reply, Request, encode_request};
use roost_raft::{MemberNode, Replica, ReplicaOptions};
use roost_storage::codec;
use roost_storage::fs::sim::SimDisk;
use roost_storage::model::LogPosition;
use tokio::time::Instant;

use crate::common::net::Net;

fn at(term: u64, index: u64) -> LogId {
    log_id(LogPosition { term, index })
}

fn blank(id: LogId) -> Entry {
    Entry::new(id, EntryPayload::Blank)
}

/// Four members, with these sets of voters.
fn voters(id: LogId, sets: &[&[NodeId]]) -> Entry {
    let sets = sets.iter().map(|set| set.iter().copied().collect::<BTreeSet<_>>()).collect();
    let nodes: BTreeMap<_, _> = (1..=4).map(|id| (id, MemberNode::default())).collect();
    Entry::new(id, EntryPayload::Membership(Membership::new(sets, nodes).unwrap()))
}

async fn call_replica(replica: &Replica, request: Request) -> Reply {
    let reply = replica.handle(&encode_request(&request).concat().into()).await;
    codec::decode("a reply", &reply, MAX_MESSAGE_BYTES).unwrap()
}

/// A replica that got this log from node 2 in term 3. Only the first entry is known to be committed.
async fn with_log(id: NodeId, net: &Arc<Net>, entries: Vec<Entry>) -> Replica {
    let replica =
        crate::common::replica(&SimDisk::new(), ReplicaOptions::new(id), net.clone()).await;
    let (vote, leader_commit) = (Vote::new_committed(3, 2), Some(entries[0].log_id));
    let append = AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit };
    assert!(
        matches!(call_replica(&replica, Request::Append(append)).await, Reply::Append(it) if it.is_success())
    );
    net.replicas.lock().insert(id, replica.clone());
    replica
}

async fn commits_after_term(replica: &Replica, term: u64) {
    let deadline = Instant::now() + DEADLINE;
    eventually("a later term commits", async || {
        let commits =
            replica.status().term > term && replica.propose(Vec::new(), deadline).await.is_ok();
        commits.then_some(()).ok_or_else(|| replica.status())
    })
    .await;
}

#[tokio::test]
async fn a_learner_that_alone_has_a_lost_leaders_entry_does_not_prevent_an_election() {
    let (net, first) = (Arc::default(), || voters(at(1, 0), &[&[1, 2, 3]]));
    with_log(1, &net, vec![first()]).await;
    with_log(4, &net, vec![first(), blank(at(3, 1))]).await;
    let promotion = voters(at(2, 1), &[&[1, 2, 3], &[1, 2, 3, 4]]);
    commits_after_term(&with_log(3, &net, vec![first(), promotion]).await, 3).await;
}

#[tokio::test]
async fn a_candidate_needs_every_entry_that_a_node_took_as_a_voter() {
    let log = [
        voters(at(1, 0), &[&[1, 2, 3, 4]]),
        voters(at(1, 1), &[&[1, 2, 3, 4], &[1, 2, 3]]),
        blank(at(1, 2)),
        voters(at(1, 3), &[&[1, 2, 3]]),
        blank(at(3, 4)),
    ];
    for (entries, candidate, is_granted) in [(3, 1, false), (5, 2, false), (5, 3, true)] {
        let replica = with_log(4, &Arc::default(), log[..entries].to_vec()).await;
        let (vote, last_log_id) = (Vote::new(4, 3), Some(at(1, candidate)));
        // A transfer does not wait for the last leader's lease.
        let request = VoteRequest {
            vote,
            last_log_id,
            leadership_transfer_from: Some(Vote::new_committed(3, 2)),
        };
        let reply = call_replica(&replica, Request::Vote(request)).await;
        assert!(matches!(reply, Reply::Vote(it) if it.vote_granted == is_granted), "{candidate}");
    }
}

#[tokio::test]
async fn the_only_voter_leads_again_after_a_transfer_that_nobody_took() {
    let replica = with_log(1, &Arc::default(), vec![voters(at(1, 0), &[&[1]])]).await;
    commits_after_term(&replica, 3).await;
    let term = replica.status().term;
    replica.transfer_leader(4).await;
    commits_after_term(&replica, term).await;
}
