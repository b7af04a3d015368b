//! A device that receives pushes, acknowledges occasionally, and moves between nodes.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use roost_checker::{Answer, Op};
use roost_client::protocol::{Append, Partial, Push};
use tokio::time::Instant;

use super::session::Session;
use super::{Shared, User};
use crate::tried;

/// Items that may come ahead of the acknowledged one.
const WINDOW: u32 = 64;

pub(crate) async fn run(shared: Arc<Shared>, user: User, process: u64, rng: StdRng) {
    let mut session = Session::new(shared, user, process, "phone", rng);
    let mut newest = 0;
    while session.shared.is_running() {
        let node = session.shared.cluster.any_node(&mut session.rng);
        // Usually resume from the cursor, and sometimes from an explicit position.
        let after = session.rng.random_bool(0.3).then_some(newest);
        let Some((connection, cursor, mut pushes)) =
            session.connect(node, None, after, WINDOW).await
        else {
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        let mut acknowledged = cursor;
        let leave = Instant::now() + Duration::from_secs_f64(session.rng.random_range(1.0..8.0));
        while session.shared.is_running() && Instant::now() < leave && session.connection.is_some()
        {
            match tokio::time::timeout(Duration::from_millis(200), pushes.next()).await {
                Ok(Some(Push::Items(push))) => {
                    let last = push.items.last().map_or(newest, |item| item.seq);
                    let op = Op::Push { user: session.user.name.clone(), connection };
                    let answer = Answer::Items {
                        items: push.items,
                        head: 0,
                        tail: push.tail,
                        more: false,
                        applied: 0,
                    };
                    session.shared.recorder.event(session.process, node, op, answer);
                    newest = newest.max(last);
                    if last > acknowledged && session.rng.random_bool(0.3) {
                        acknowledged = session.rng.random_range(acknowledged + 1..=last);
                        session.ack(acknowledged).await;
                    }
                }
                Ok(Some(Push::Piece(chunk))) => record_chunk(&mut session, chunk).await,
                Ok(Some(_)) => {}
                Ok(None) => break,
                // When idle, acknowledge outstanding items to reopen the window.
                Err(_) if newest > acknowledged => {
                    acknowledged = newest;
                    session.ack(acknowledged).await;
                }
                Err(_) => {}
            }
        }
        session.connection = None;
    }
}

/// Records a chunk of a streamed reply, and sometimes asks for the text so far.
async fn record_chunk(session: &mut Session, chunk: Append) {
    let Append { conversation, seq, offset, body, .. } = chunk;
    let op = Op::Piece { conversation: conversation.to_string(), seq };
    session.shared.recorder.event(session.process, session.node, op, Answer::Text { offset, body });
    session.shared.tried.record_outcome(tried::RECEIVE_CHUNK, true);
    if session.rng.random_bool(0.3) {
        let mut partial = Partial::default();
        (partial.conversation, partial.seq) = (conversation, seq);
        // The result is recorded in the history.
        let _ = session.call(partial.into()).await;
    }
}
