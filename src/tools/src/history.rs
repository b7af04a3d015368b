//! `roost history`: prints a conversation's messages.

use clap::Args;
use roost_client::protocol::limits::MAX_PAGE;
use roost_client::protocol::{CompactString, History as Request, Message, build};
use roost_client::{Calls as _, Client, ClientError};
use roost_storage::model::ConversationId;

use super::connect::as_user;
use super::output::{json_line, say};
use super::tail::{message_text, written_at};
use super::target::Actor;

/// Show a conversation's messages
///
/// Prints the newest messages in order, with sequence number, time, sender and text. Nothing is marked as read.
/// `roost group list` lists a user's conversations.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost history g-0-1 --as bob
  roost history g-0-1 --as bob --before 41 --limit 20     the twenty before that
  roost history g-0-1 --as bob --after 0 --limit 100000 --json")]
pub struct History {
    /// The conversation ID
    conversation: ConversationId,
    /// The maximum number of messages
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: usize,
    /// Show the newest messages below this sequence number
    #[arg(long, value_name = "SEQUENCE", conflicts_with = "after")]
    before: Option<u64>,
    /// Show the oldest messages above this sequence number
    #[arg(long, value_name = "SEQUENCE")]
    after: Option<u64>,
    /// Show only the replies in the thread that starts at this message
    #[arg(long, value_name = "SEQUENCE")]
    thread: Option<u64>,
    /// Print each message as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    actor: Actor,
}

impl History {
    /// Prints the messages.
    pub async fn run(self) -> anyhow::Result<()> {
        let options = self.actor.call_options()?;
        let read = as_user(&options, async |client| self.read(client).await).await;
        for message in
            crate::names::suggest_conversations(&self.actor.target, &self.conversation, read)
                .await?
        {
            if self.json {
                json_line(&message)?;
            } else {
                say!("{} {} {}", message.seq, written_at(&message), message_text(&message));
            }
        }
        Ok(())
    }

    /// Reads page by page, forwards after `after`, else backwards.
    async fn read(&self, client: &Client) -> Result<Vec<Message>, ClientError> {
        let (mut before, mut after) = (self.before, self.after);
        let mut found = Vec::new();
        let mut more = true;
        while more && found.len() < self.limit {
            let limit = (self.limit - found.len()).min(MAX_PAGE) as u32;
            let conversation = CompactString::from(self.conversation.as_str());
            let request = build!(Request { conversation, before, after, limit: Some(limit) });
            let page = match self.thread {
                Some(root) => client.thread(request, root).await?,
                None => client.history(request).await?,
            };
            let (Some(first), Some(last)) = (page.messages.first(), page.messages.last()) else {
                break;
            };
            more = page.more;
            if after.is_some() {
                after = Some(last.seq);
                found.extend(page.messages);
            } else {
                before = Some(first.seq);
                found.splice(0..0, page.messages);
            }
        }
        Ok(found)
    }
}
