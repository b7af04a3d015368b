//! Streams the feed over a WebSocket, in the same pages as polling.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt as _, StreamExt as _};
use roost_api::ErrorResponse;
use roost_api::events::EventsPage;
use roost_protocol::ErrorBody;
use roost_service::Authenticated;
use roost_service::webhooks::feed::FeedReader;
use serde::Serialize;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Bytes, Error, Message};

use crate::Context;
use crate::http::ApiError;
use crate::limits::MAX_FEED_MESSAGE_BYTES;
use crate::listeners::wire::MaybeTlsStream;
use crate::listeners::ws::{accept_handshake, upgrade_leased};

/// Idle time after which the current cursor is sent as a heartbeat.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(20);
/// Timeout of the closing handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

type Socket = WebSocketStream<MaybeTlsStream>;

/// Upgrades the connection and streams the events after a cursor. An invalid query gets an HTTP error instead.
pub(crate) async fn follow(
    context: Arc<Context>,
    by: Authenticated,
    request: Request,
    mut reader: FeedReader,
) -> Result<Response, ApiError> {
    let (response, slots) = match accept_handshake(&context, &request) {
        Ok(begun) => begun,
        Err(refusal) => return Ok(refusal.into_response()),
    };
    let first = context.read_feed(&mut reader, Duration::ZERO).await?;
    upgrade_leased(context, by, request, slots, |context, stream, read| async move {
        serve(&context, stream, read.into(), first, reader).await;
    });
    Ok(response)
}

async fn serve(
    context: &Context,
    stream: MaybeTlsStream,
    read: Vec<u8>,
    first: EventsPage,
    reader: FeedReader,
) {
    let config = WebSocketConfig::default()
        .max_message_size(Some(MAX_FEED_MESSAGE_BYTES))
        .max_frame_size(Some(MAX_FEED_MESSAGE_BYTES));
    let socket = Socket::from_partially_read(stream, read, Role::Server, Some(config)).await;
    let (mut to, mut from) = socket.split();
    let close_frame = tokio::select! {
        why = send_pages(context, &mut to, first, reader) => why.ok(),
        () = listen(&mut from, context.options.idle_timeout) => None,
        () = context.stopping() => Some(close(CloseCode::Away, "this node is shutting down")),
    };
    if let Some(close_frame) = close_frame {
        // Closing before the peer has read everything may discard the last frames.
        let last = async {
            to.send(Message::Close(Some(close_frame))).await?;
            while from.next().await.transpose()?.is_some() {}
            Ok::<_, Error>(())
        };
        let _ = timeout(CLOSE_TIMEOUT, last).await;
    }
}

/// Sends pages until the stream ends; returns why.
async fn send_pages(
    context: &Context,
    to: &mut SplitSink<Socket, Message>,
    first: EventsPage,
    mut reader: FeedReader,
) -> Result<CloseFrame, Error> {
    let mut page = first;
    loop {
        to.feed(json(&page)).await?;
        // The pong shows that the peer is alive.
        to.send(Message::Ping(Bytes::new())).await?;
        let wait = HEARTBEAT_INTERVAL.min(context.options.idle_timeout / 3);
        page = match context.read_feed(&mut reader, wait).await {
            Ok(page) => page,
            Err(why) => return refuse(to, &why).await,
        };
    }
}

async fn refuse(to: &mut SplitSink<Socket, Message>, why: &ErrorBody) -> Result<CloseFrame, Error> {
    to.send(json(&ErrorResponse { error: why.clone() })).await?;
    let code = if why.retry { CloseCode::Again } else { CloseCode::Policy };
    Ok(close(code, why.code.as_str()))
}

fn json(value: &impl Serialize) -> Message {
    Message::text(serde_json::to_string(value).expect("a response has only text keys"))
}

fn close(code: CloseCode, reason: &'static str) -> CloseFrame {
    CloseFrame { code, reason: reason.into() }
}

/// Reads from the backend until it disconnects or times out.
async fn listen(from: &mut SplitStream<Socket>, max_silence: Duration) {
    while let Ok(Some(Ok(received))) = timeout(max_silence, from.next()).await {
        if received.is_close() {
            return;
        }
    }
}
