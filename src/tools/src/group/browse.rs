//! `roost group browse`: the open conversations, as a user finds them.

use clap::Args;
use roost_client::Requests as _;
use roost_protocol::limits::MAX_PAGE;
use roost_protocol::{Browse as Request, ListedConversation, Switch, build};

use crate::connect::as_user;
use crate::directory::cell;
use crate::output::{json_line, print_table};
use crate::target::Actor;

/// List or search the groups and channels that a user can join
///
/// Prints each one's ID, member count, state (open, joined or archived), name and topic.
#[derive(Debug, Args)]
pub(super) struct Browse {
    /// Only those whose name or topic has words that begin like these
    text: Option<String>,
    /// List archived ones too
    #[arg(long)]
    archived: bool,
    /// Print each one as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    actor: Actor,
}

impl Browse {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let options = self.actor.call_options()?;
        let found = as_user(&options, async |client| {
            let mut request = build!(Request {
                text: self.text.as_deref().map(Into::into),
                archived: self.archived,
                limit: Some(MAX_PAGE as u32)
            });
            let mut found = Vec::new();
            loop {
                let page = client.request(request.clone()).await?;
                found.extend(page.conversations);
                request.after = page.next;
                if request.after.is_none() {
                    return Ok(found);
                }
            }
        });
        let found = found.await?;
        if self.json {
            return found.iter().try_for_each(json_line);
        }
        let row = |it: &ListedConversation| {
            let state = match it.terms.switch(Switch::Archived) {
                Some(true) => "archived",
                _ if it.joined => "joined",
                _ => "open",
            };
            let topic = cell(it.data.get("topic").map(AsRef::as_ref));
            [
                cell(Some(&it.id)),
                it.member_count.to_string(),
                state.to_owned(),
                cell(it.name.as_deref()),
                topic,
            ]
        };
        print_table(["id", "members", "state", "name", "topic"], found.iter().map(row));
        Ok(())
    }
}
