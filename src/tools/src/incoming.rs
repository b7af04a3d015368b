//! `roost webhook incoming`: secret URLs that post to one conversation.

use clap::Subcommand;
use reqwest::Method;
use roost_api::incoming::{
    INCOMING_WEBHOOK_PATH, INCOMING_WEBHOOKS_PATH, IncomingWebhook, IncomingWebhooks,
    NewIncomingWebhook,
};
use roost_storage::model::ConversationId;

use crate::names::{label, suggest_conversations};
use crate::output::{json_line, name, note, print_table, say, text, time};
use crate::target::{Inquiry, Target};

#[derive(Debug, Subcommand)]
pub(crate) enum Incoming {
    /// Create a secret URL, which is printed once
    Create {
        /// The ID of the group or channel that it posts to
        conversation: ConversationId,
        /// The name that it posts under
        #[arg(long, value_name = "TEXT")]
        name: String,
        /// At a site: the member as whom it posts, marked as a bot
        #[arg(long = "as", value_name = "USER")]
        user: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// List them, without their URLs
    List(Inquiry),
    /// End one; its messages stay
    Revoke {
        /// Its ID, as the list shows it
        id: String,
        #[command(flatten)]
        target: Target,
    },
}

fn conversation_of(hook: &IncomingWebhook) -> String {
    label(&hook.conversation, hook.conversation_name.as_deref())
}

impl Incoming {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Create { conversation, name, user, target } => {
                let request =
                    NewIncomingWebhook { conversation: conversation.to_string(), name, user };
                let made =
                    target.api()?.submit(Method::POST, INCOMING_WEBHOOKS_PATH, &request).await;
                let made: IncomingWebhook =
                    suggest_conversations(&target, &conversation, made).await?;
                say!("{}", text(made.url.as_deref().unwrap_or_default()));
                note!(
                    "Whoever has it posts to {} as {}, until `roost webhook incoming revoke {}`.",
                    conversation_of(&made),
                    text(&made.name),
                    text(&made.id)
                );
            }
            Self::List(Inquiry { json, target }) => {
                let IncomingWebhooks { webhooks } =
                    target.api()?.fetch(Method::GET, INCOMING_WEBHOOKS_PATH).await?;
                if json {
                    return webhooks.iter().try_for_each(json_line);
                }
                let row = |it: &IncomingWebhook| {
                    [
                        name(&it.id).into_owned(),
                        time(it.created_at_ms),
                        name(&it.name).into_owned(),
                        conversation_of(it),
                    ]
                };
                print_table(["id", "made", "name", "conversation"], webhooks.iter().map(row));
            }
            Self::Revoke { id, target } => {
                target.api()?.execute(Method::DELETE, &INCOMING_WEBHOOK_PATH.fill([&id])).await?;
                say!("{} is revoked", name(&id));
            }
        }
        Ok(())
    }
}
