//! A compatibility test client, written against the first release. It reads a user's whole queue and all lists. With a
//! fifth argument N, the message bodies must be the numbers 1 to N.

use std::env;
use std::error::Error;
use std::time::Duration;

use roost_client::protocol::ItemContent;
use roost_client::protocol::request::{Conversations, History};
use roost_client::{Calls as _, Client, ClientOptions, Delivery, Transport, Trust};
use tokio::time::timeout;

const PATIENCE: Duration = Duration::from_secs(20);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let mut next =
        || arguments.next().ok_or("address, token, conversation and last sequence are wanted");
    let (address, token, conversation, last) = (next()?, next()?, next()?, next()?.parse::<u64>()?);
    let numbered = arguments.next().map(|count| count.parse::<u64>()).transpose()?;
    let transports = [Transport::Quic, Transport::WebSocketJson, Transport::WebSocketMessagePack];
    for (n, transport) in transports.into_iter().enumerate() {
        let endpoints = vec![address.parse()?];
        let device = format!("device-{n}");
        let mut options = ClientOptions::new(endpoints, Trust::Insecure, token.clone(), &device);
        options.transport = transport;
        let (client, mut items) = Client::connect(options).await?;
        let mut link = client.link();
        link.mark_unchanged();
        let mut messages = 0;
        for due in 1..=last {
            let item = match timeout(PATIENCE, items.next()).await? {
                Some(Delivery::Item(item)) if item.seq == due => item,
                other => return Err(format!("{transport:?}: {other:?}, not item {due}").into()),
            };
            if let ItemContent::Message { message, .. } = &item.content {
                messages += 1;
                if numbered.is_some() && message.body.as_bytes() != messages.to_string().as_bytes()
                {
                    return Err(format!("{transport:?}: {item:?}, not message {messages}").into());
                }
            }
        }
        if numbered.is_some_and(|count| count != messages) {
            return Err(format!("{transport:?}: only {messages} messages").into());
        }
        let listed = client.conversations(Conversations::default()).await?.conversations.len();
        let wanted = History {
            conversation: conversation.as_str().into(),
            before: None,
            after: None,
            limit: None,
            applied: None,
        };
        let shown = client.history(wanted).await?.messages.len();
        let pulled = client.pull(0, Some(500)).await?.items.len();
        if link.has_changed()? {
            return Err(format!("{transport:?}: the connection was lost").into());
        }
        println!(
            "{transport:?}: {last} items, {pulled} pulled, {listed} conversations, {shown} messages"
        );
    }
    Ok(())
}
