//! `roost send --stream`: streams stdin into one message.

use std::io::Read as _;
use std::time::Duration;

use anyhow::{Context as _, bail};
use roost_client::protocol::{Edit, ErrorCode, Sent, build, format_compact};
use roost_client::{Calls as _, Client, ClientError, ClientOptions};
use roost_storage::messages::MAX_BODY_BYTES;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::connect::as_user;

/// Maximum time between appends, so that the message is not marked as interrupted.
const KEEP_ALIVE: Duration = Duration::from_secs(4);

/// Streams stdin into a message that was sent as an empty streaming one, and ends it with all that was read.
pub(crate) async fn from_stdin(options: &ClientOptions, sent: &Sent) -> anyhow::Result<()> {
    let (reader, chunks) = mpsc::channel(16);
    std::thread::spawn(move || read(&reader));
    let state = tokio::sync::Mutex::new(Input { chunks, bytes: Vec::new(), failure: None });
    let client_id = format_compact!("cli-{:032x}", rand::random::<u128>());
    as_user(options, async |client| {
        let input = &mut *state.lock().await;
        input.forward(client, sent).await?;
        let edit = build!(Edit {
            conversation: sent.conversation.clone(),
            seq: sent.seq,
            client_id: client_id.clone(),
            body: Some(input.text().into()),
            interrupted: input.failure.is_some()
        });
        client.edit(edit).await
    })
    .await?;
    match state.into_inner().failure {
        Some(why) => Err(why).context("the message is marked as interrupted"),
        None => Ok(()),
    }
}

fn read(reader: &mpsc::Sender<std::io::Result<Vec<u8>>>) {
    let mut buffer = [0; 4_096];
    loop {
        let chunk = match std::io::stdin().read(&mut buffer) {
            Ok(0) => return,
            Err(why) if why.kind() == std::io::ErrorKind::Interrupted => continue,
            read => read.map(|count| buffer[..count].to_vec()),
        };
        if reader.blocking_send(chunk).is_err() {
            return;
        }
    }
}

/// The input read from stdin so far.
struct Input {
    chunks: mpsc::Receiver<std::io::Result<Vec<u8>>>,
    bytes: Vec<u8>,
    /// The error that stopped reading; `None` at a normal end of input.
    failure: Option<anyhow::Error>,
}

impl Input {
    /// Its complete characters, up to the message size limit.
    fn text(&self) -> &str {
        let bytes = &self.bytes[..self.bytes.len().min(MAX_BODY_BYTES)];
        bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid())
    }

    /// Appends input to the message until stdin ends or fails.
    async fn forward(&mut self, client: &Client, sent: &Sent) -> Result<(), ClientError> {
        let mut offset = 0;
        while self.failure.is_none() {
            match timeout(KEEP_ALIVE, self.chunks.recv()).await {
                Ok(Some(chunk)) => self.failure = self.take(chunk).err(),
                Ok(None) => {
                    let is_truncated = self.text().len() < self.bytes.len();
                    self.failure = is_truncated.then(|| anyhow::anyhow!("stdin is not UTF-8"));
                    break;
                }
                Err(_) => {}
            }
            let data = self.text().get(offset..).unwrap_or_default().to_owned();
            match client.append(sent.conversation.clone(), sent.seq, offset as u64, data).await {
                Ok(stored) => offset = usize::try_from(stored).unwrap_or(offset),
                Err(why @ (ClientError::Closed(_) | ClientError::Lost(_))) => return Err(why),
                // It was stopped, or the filter refuses it.
                Err(why) if why.code() == Some(ErrorCode::Forbidden) => {
                    self.failure = Some(why.into());
                }
                // The final edit carries the whole text, and reports any lasting error.
                Err(_) => {}
            }
        }
        Ok(())
    }

    fn take(&mut self, chunk: std::io::Result<Vec<u8>>) -> anyhow::Result<()> {
        self.bytes.extend(chunk.context("cannot read stdin")?);
        if self.bytes.len() > MAX_BODY_BYTES {
            bail!("a message has at most {MAX_BODY_BYTES} bytes");
        }
        if std::str::from_utf8(&self.bytes).is_err_and(|why| why.error_len().is_some()) {
            bail!("stdin is not UTF-8");
        }
        Ok(())
    }
}
