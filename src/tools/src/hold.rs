//! `roost hold`: places, lists and lifts legal holds.

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::retention::{CONVERSATION_HOLD_PATH, HOLDS_PATH, Holds, NewHold, USER_HOLD_PATH};
use roost_storage::model::{ConversationId, UserId};
use serde::de::IgnoredAny;

use crate::confirm::confirm_deletion;
use crate::directory::cell;
use crate::names::{Named, suggest_conversations};
use crate::output::{json_line, name, note, number, print_table, say, text, time};
use crate::target::{Inquiry, Target};

/// Keep a person's or a conversation's messages for a legal matter
///
/// A hold keeps a copy of whatever is edited, recalled or deleted. Members notice nothing. `roost export` includes the copies.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost hold place --user ann --note \"case 17\"
  roost hold place --conversation g-0-1
  roost hold list
  roost export --user ann --since 2026-01-01 --until 2026-06-30 --out case-17.jsonl
  roost hold lift --user ann")]
pub struct Hold {
    #[command(subcommand)]
    command: HoldCommand,
}

#[derive(Debug, Subcommand)]
enum HoldCommand {
    /// Place a hold
    Place {
        #[command(flatten)]
        subject: Subject,
        /// What it is for, such as a case number
        #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
        note: String,
        #[command(flatten)]
        target: Target,
    },
    /// List the holds
    List(Inquiry),
    /// Lift a hold, which deletes the copies that no other hold covers
    Lift {
        #[command(flatten)]
        subject: Subject,
        /// Do not ask
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Subject {
    /// A user ID; the hold covers all conversations in which the user is or was a member
    #[arg(long)]
    user: Option<UserId>,
    /// A conversation ID
    #[arg(long)]
    conversation: Option<ConversationId>,
}

impl Subject {
    fn id(&self) -> &str {
        self.user
            .as_ref()
            .map(UserId::as_str)
            .or(self.conversation.as_ref().map(ConversationId::as_str))
            .unwrap_or_default()
    }

    fn path(&self) -> String {
        if self.user.is_some() { USER_HOLD_PATH } else { CONVERSATION_HOLD_PATH }.fill([&self.id()])
    }

    async fn place(&self, note: String, target: &Target) -> anyhow::Result<()> {
        let api = target.api()?;
        let placed = api.submit::<IgnoredAny>(Method::PUT, &self.path(), &NewHold { note }).await;
        if let Some(id) = &self.conversation {
            suggest_conversations(target, id, placed).await?;
            say!("{} is under a legal hold", name(self.id()));
            return Ok(());
        }
        placed?;
        let user = Named::checked(&api, self.id()).await?;
        if user.is_unknown() {
            note!(
                "nobody known is held; the hold stays until `roost hold lift --user {}`",
                user.label()
            );
        } else {
            say!("all conversations of {} are under a legal hold", user.label());
        }
        Ok(())
    }

    async fn lift(&self, is_confirmed: bool, target: &Target) -> anyhow::Result<()> {
        let api = target.api()?;
        let Holds { holds, preserved, .. } = api.fetch(Method::GET, HOLDS_PATH).await?;
        let exists = holds
            .iter()
            .any(|it| it.user.as_deref().or(it.conversation.as_deref()) == Some(self.id()));
        if exists && preserved > 0 && !is_confirmed {
            let what = format!(
                "what only this hold keeps: up to {} deleted messages and earlier versions",
                number(preserved)
            );
            confirm_deletion("--yes", &what, true)?;
        }
        api.execute(Method::DELETE, &self.path()).await?;
        say!("the hold on {} is lifted", name(self.id()));
        Ok(())
    }
}

fn name_missed_sites(Holds { missed_sites, .. }: &Holds) {
    if !missed_sites.is_empty() {
        note!(
            "these sites have not yet heard of the newest hold, and until then do not keep what is edited or recalled before it arrives here: {}",
            text(&missed_sites.join(", "))
        );
    }
}

impl Hold {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            HoldCommand::Place { subject, note, target } => {
                subject.place(note, &target).await?;
                name_missed_sites(&target.api()?.fetch(Method::GET, HOLDS_PATH).await?);
                Ok(())
            }
            HoldCommand::Lift { subject, yes, target } => subject.lift(yes, &target).await,
            HoldCommand::List(Inquiry { json, target }) => {
                let all: Holds = target.api()?.fetch(Method::GET, HOLDS_PATH).await?;
                if json {
                    return json_line(&all);
                }
                let rows = all.holds.iter().map(|it| {
                    let kind = if it.user.is_some() { "user" } else { "conversation" };
                    let id = cell(it.user.as_deref().or(it.conversation.as_deref()));
                    [
                        kind.to_owned(),
                        id,
                        time(it.since_ms),
                        cell(it.name.as_deref()),
                        cell(Some(&it.note)),
                    ]
                });
                print_table(["on", "id", "since", "name", "note"], rows);
                note!("they keep {} deleted messages and earlier versions", number(all.preserved));
                name_missed_sites(&all);
                Ok(())
            }
        }
    }
}
