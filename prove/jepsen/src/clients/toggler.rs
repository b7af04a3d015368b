//! A client that provokes a request to take effect twice. It adds and removes a member in turn at one node, and reverses
//! a call that stalls at another node. If the first node then resends the call, the checker finds one item too many.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use roost_client::protocol::{
    AddMembers, CompactString, ConversationKind, CreateConversation, RemoveMembers, Request,
    Response, build,
};
use tokio::time::{sleep, timeout};

use super::session::Session;
use super::{Shared, User};

/// The groups' owner.
pub(super) const HOST: &str = "host";
/// The user who is added and removed.
pub(super) const VISITOR: &str = "visitor";
/// Togglers at each node: with two, most batches of commands hold a call of one.
pub(super) const PER_NODE: u64 = 2;
/// Their processes are numbered from here.
const PROCESSES: u64 = 70_000;
/// After this time a call counts as stalled.
const STALLED: Duration = Duration::from_millis(300);
const POLL: Duration = Duration::from_millis(50);

pub(super) async fn run(shared: Arc<Shared>, host: User, number: u64, mut rng: StdRng) {
    let count = shared.cluster.numbers().len() as u64;
    let nodes = [number, number + 1 + number / count].map(|n| n % count + 1);
    let mut sessions = [0, 1].map(|n| {
        let (process, rng) = (PROCESSES + 2 * number + n, StdRng::from_rng(&mut rng));
        Session::new(shared.clone(), host.clone(), process, &process.to_string(), rng)
    });
    let mut groups = 0;
    while shared.is_running() {
        sleep(POLL).await;
        for (session, node) in sessions.iter_mut().zip(nodes) {
            session.connection = None;
            session.connect(node, None, None, 0).await;
        }
        if sessions.iter().any(|session| session.connection.is_none()) {
            continue;
        }
        // Use a new group each time: a call with an unknown outcome would mask a later duplicate.
        let request = Request::CreateConversation(build!(CreateConversation {
            kind: ConversationKind::Group,
            members: vec![VISITOR.into()],
            client_id: format!("t{number}-{groups}").into()
        }));
        if let Ok(Response::Created(created)) = sessions[0].call(request).await {
            groups += 1;
            toggle(&shared, &mut sessions, &created.conversation).await;
        }
    }
}

/// Keeps a call in flight whenever a fault is about to begin, until one stalls or fails.
async fn toggle(shared: &Shared, [own, other]: &mut [Session; 2], group: &CompactString) {
    let change = |adds: bool| {
        let (conversation, members) = (group.clone(), vec![VISITOR.into()]);
        if adds {
            Request::AddMembers(build!(AddMembers { conversation, members }))
        } else {
            Request::RemoveMembers(build!(RemoveMembers { conversation, members }))
        }
    };
    let is_open =
        |it: &Session| it.connection.as_ref().is_some_and(|it| it.close_reason().is_none());
    let mut adds = false;
    while shared.is_running() && is_open(own) && is_open(other) {
        if !shared.is_fault_near.load(Ordering::Relaxed) {
            sleep(POLL).await;
            continue;
        }
        let mut call = pin!(own.call(change(adds)));
        match timeout(STALLED, &mut call).await {
            Ok(Ok(_)) => adds = !adds,
            Ok(Err(_)) => return,
            Err(_) => {
                // Both outcomes are in the history.
                let _ = tokio::join!(call, other.call(change(!adds)));
                return;
            }
        }
    }
}
