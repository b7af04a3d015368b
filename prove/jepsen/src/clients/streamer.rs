//! A client that streams replies to a listener. It changes nodes midway, and abandons some replies for the leader to interrupt.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_client::protocol::{
    Append, Body, Edit, Request, Response, SendMessage, Sent, Target, build,
};
use tokio::time::sleep;

use super::session::Session;
use super::{Shared, listener};
use crate::recorder::MAX_RECORDED_BODY;

const SENDER: &str = "assistant";
const READER: &str = "reader";
/// The sender in the history; the reader is the next.
const PROCESS: u64 = 80_000;
/// The length of a chunk, in bytes.
const CHUNK_BYTES: usize = 8;
/// One of this many replies is abandoned.
const ABANDON_EVERY: u64 = 8;
const POLL: Duration = Duration::from_millis(100);

pub(super) async fn run(shared: Arc<Shared>, mut rng: StdRng) {
    let users = (shared.extra_user(SENDER).await, shared.extra_user(READER).await);
    // Without them, the report lists these operations as not tried.
    let (Ok(sender), Ok(reader)) = users else { return };
    let reading = listener::run(shared.clone(), reader, PROCESS + 1, StdRng::from_rng(&mut rng));
    let writing = stream_replies(Session::new(shared, sender, PROCESS, "streamer", rng));
    tokio::join!(Box::pin(reading), Box::pin(writing));
}

async fn stream_replies(mut session: Session) {
    let (mut number, mut abandoned) = (0, Vec::new());
    while session.shared.is_running() {
        sleep(POLL).await;
        number += 1;
        // The history holds longer bodies only as a hash.
        let chunks = session.rng.random_range(2..=MAX_RECORDED_BODY / CHUNK_BYTES);
        let text: String =
            (0..chunks).map(|_| format!("{:04x}字 ", session.rng.random::<u16>())).collect();
        let start = Request::Send(build!(SendMessage {
            target: Target::User(READER.into()),
            client_id: format!("s{number}").into(),
            body: Body::from(&text[..CHUNK_BYTES]),
            streaming: true
        }));
        let Some(Response::Sent(sent)) = session.call_with_retries(start).await else {
            continue;
        };
        // The last chunk comes only with the whole text.
        append(&mut session, &sent, &text[..text.len() - CHUNK_BYTES]).await;
        let final_edit = Request::Edit(build!(Edit {
            conversation: sent.conversation,
            seq: sent.seq,
            client_id: format!("e{number}").into(),
            body: Some(text.into())
        }));
        if number % ABANDON_EVERY == 1 {
            abandoned.push(final_edit);
        } else {
            session.call_with_retries(final_edit).await;
        }
    }
    // Finish abandoned replies, so that no interruption changes a queue during the final read.
    for final_edit in abandoned {
        if session.call_with_retries(final_edit).await.is_none() {
            return;
        }
    }
}

/// Appends from wherever the current node's text ends, until it has all or refuses.
async fn append(session: &mut Session, sent: &Sent, text: &str) {
    let mut offset = CHUNK_BYTES;
    while let Some(body) =
        text.get(offset..offset + CHUNK_BYTES).filter(|_| session.shared.is_running())
    {
        sleep(session.shared.think).await;
        if session.rng.random_bool(0.1) {
            session.connection = None;
        }
        if !session.connect_anywhere().await {
            continue;
        }
        let mut chunk = Append::default();
        (chunk.conversation, chunk.seq) = (sent.conversation.clone(), sent.seq);
        (chunk.offset, chunk.body) = (offset as u64, body.to_owned());
        match session.call(chunk.into()).await {
            Ok(Response::Appended(appended)) => {
                offset = appended.offset as usize;
            }
            Err(_) if session.connection.is_none() => {}
            _ => return,
        }
    }
}
