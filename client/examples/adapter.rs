//! Adapter for the SDK conformance tests (`tests/sdk`): acts as one device, reads requests from stdin, and writes the
//! client's responses and events to stdout. It uses WebSocket, or QUIC with `quic` as its argument.
//!
//! ```sh
//! cargo build --release -p roost-client --example adapter
//! ROOST_BINARY=target/release/roost tests/sdk/run.py target/release/examples/adapter
//! ```

#![allow(clippy::print_stdout, reason = "the runner reads it")]

use std::collections::HashMap;
use std::sync::Arc;

use roost_client::protocol::{
    CompactString, ConversationKind, CreateConversation, Edit, History, ItemContent, Recall,
    SendMessage, Target, Token, build,
};
use roost_client::{
    Calls as _, Client, ClientError, ClientOptions, Delivery, Endpoint, FetchedToken, Items, Link,
    TokenSource, Transport, Trust,
};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader, stdin};
use tokio::sync::{Mutex, mpsc};

/// A request's ID, operation and fields.
type Request = (u64, String, Value);

// One thread, so that tasks begin in the order of the lines.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut lines = BufReader::new(stdin()).lines();
    let first = lines.next_line().await?.ok_or("the runner said nothing")?;
    let (token_sender, tokens) = mpsc::unbounded_channel();
    let options = options(&serde_json::from_str::<Value>(&first)?["start"], tokens)?;
    let (client, items) = Client::start(options)?;
    tokio::spawn(report_deliveries(client.clone(), items));

    let mut lanes: HashMap<CompactString, mpsc::UnboundedSender<Request>> = HashMap::new();
    while let Some(line) = lines.next_line().await? {
        let mut line: Map<String, Value> = serde_json::from_str(&line)?;
        if let Some(token) = line.get("token").and_then(Value::as_str) {
            token_sender.send(Token::from(token))?;
            continue;
        }
        let id = line.remove("id").and_then(|id| id.as_u64()).ok_or("a request has an id")?;
        let (operation, fields) = line.into_iter().next().ok_or("a request has an operation")?;
        let lane = lanes.entry(conversation(&fields)).or_insert_with(|| {
            let (lane, requests) = mpsc::unbounded_channel();
            tokio::spawn(serve_requests(client.clone(), requests));
            lane
        });
        lane.send((id, operation, fields))?;
    }
    client.close().await;
    Ok(())
}

/// Builds the client options that the test runner requested.
fn options(
    start: &Value,
    tokens: mpsc::UnboundedReceiver<Token>,
) -> Result<ClientOptions, Box<dyn std::error::Error>> {
    let nodes = start["nodes"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let nodes = nodes.map(str::parse).collect::<Result<Vec<Endpoint>, _>>()?;
    let tokens = Arc::new(Mutex::new(tokens));
    let fetch = move || -> FetchedToken {
        let tokens = tokens.clone();
        Box::pin(async move {
            emit(&json!({"token": true}));
            tokens.lock().await.recv().await.ok_or_else(|| "the runner has ended".to_owned())
        })
    };
    let source = TokenSource::Fetch(Arc::new(fetch));
    let device = start["device"].as_str().unwrap_or_default();
    let options = ClientOptions::new(nodes, Trust::Insecure, source, device);
    let is_quic = std::env::args().nth(1).is_some_and(|argument| argument == "quic");
    let transport = if is_quic { Transport::Quic } else { Transport::WebSocketJson };
    Ok(ClientOptions { transport, ..options })
}

/// Reports the client's deliveries to the runner.
async fn report_deliveries(client: Client, mut items: Items) {
    if client.link().wait_for(|link| matches!(link, Link::Up(_))).await.is_ok() {
        emit(&json!({"online": true}));
    }
    while let Some(delivery) = items.next().await {
        let Delivery::Item(item) = delivery else { continue };
        let kind = item.kind();
        let event = match &item.content {
            ItemContent::Message { conversation, message }
            | ItemContent::Edit { conversation, message } => json!({
                "kind": kind, "conversation": conversation, "seq": message.seq,
                "sender": message.sender, "body": message.body.text(),
            }),
            ItemContent::Recall { conversation, message } => {
                json!({"kind": kind, "conversation": conversation, "seq": message.seq})
            }
            ItemContent::Read { conversation, read } => json!({
                "kind": kind, "conversation": conversation, "seq": read.seq, "user": read.user,
            }),
            _ => continue,
        };
        emit(&json!({"seen": event}));
    }
}

/// Executes one conversation's requests sequentially, as the client requires when order matters.
async fn serve_requests(client: Client, mut requests: mpsc::UnboundedReceiver<Request>) {
    while let Some((id, operation, fields)) = requests.recv().await {
        emit(&match execute(&client, &operation, &fields).await {
            Ok(ok) => json!({"id": id, "ok": ok}),
            Err(error) => json!({"id": id, "error": error.to_string()}),
        });
    }
}

async fn execute(client: &Client, operation: &str, fields: &Value) -> Result<Value, ClientError> {
    let conversation = conversation(fields);
    let seq = fields["seq"].as_u64().unwrap_or_default();
    let body = fields["body"].as_str().unwrap_or_default().into();
    let client_id = CompactString::from(format!("{:032x}", rand::random::<u128>()));
    match operation {
        "send" => {
            let target = match fields["to"].as_str() {
                Some(user) => Target::User(user.into()),
                None => Target::Conversation(conversation),
            };
            let message = build!(SendMessage { target, client_id, body });
            let sent = client.send(message).await?;
            return Ok(json!({"conversation": sent.conversation, "seq": sent.seq}));
        }
        "create" => {
            let members = fields["members"].as_array().into_iter().flatten();
            let members = members.filter_map(Value::as_str).map(CompactString::from).collect();
            let kind = ConversationKind::Group;
            let (name, retention) = (None, None);
            let request = build!(CreateConversation { kind, members, name, retention, client_id });
            let created = client.create_conversation(request).await?;
            return Ok(json!({"conversation": created.conversation}));
        }
        "edit" => {
            client.edit(build!(Edit { conversation, seq, client_id, body: Some(body) })).await?;
        }
        "recall" => {
            client.recall(build!(Recall { conversation, seq, client_id })).await?;
        }
        "history" => {
            let (before, after, limit, applied) = (None, None, None, None);
            let page =
                client.history(build!(History { conversation, before, after, limit, applied }));
            return Ok(json!({"count": page.await?.messages.len()}));
        }
        "read" => {
            client.read(conversation, seq).await?;
        }
        _ => return Err(ClientError::Invalid(format!("no request is called {operation}"))),
    }
    Ok(json!({}))
}

/// Which conversation a request is about, or with whom; empty for one that makes a conversation.
fn conversation(fields: &Value) -> CompactString {
    fields["to"].as_str().or(fields["conversation"].as_str()).unwrap_or_default().into()
}

/// Writes a line for the runner.
fn emit(line: &Value) {
    println!("{line}");
}
