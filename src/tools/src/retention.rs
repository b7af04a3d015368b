//! `roost retention`: the retention of all conversations.

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::retention::{
    DEFAULT_RETENTION_DRY_RUN_PATH, DEFAULT_RETENTION_PATH, DefaultRetention,
    DefaultRetentionForecast, DefaultRetentionStatus, DefaultRetentionTrial,
};
use roost_protocol as protocol;

use crate::api::Api;
use crate::confirm::confirm_deletion;
use crate::output::{json_line, number, period, say};
use crate::target::{Inquiry, Target};

/// Show or set how long all conversations keep their messages
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost retention show
  roost retention set 365d --dry-run     count what it would delete
  roost retention set 365d               the same, and then ask
  roost retention set forever            members cannot choose a shorter one")]
pub struct Retention {
    #[command(subcommand)]
    command: RetentionCommand,
}

#[derive(Debug, Subcommand)]
enum RetentionCommand {
    /// Show the retention of all conversations
    Show(Inquiry),
    Set(Set),
}

/// Set the retention of all conversations, also for their existing messages
///
/// It counts what that deletes, and asks. Afterwards, `roost group keep` makes an exception.
#[derive(Debug, Args)]
struct Set {
    /// A duration such as 365d, or `forever`
    #[arg(value_parser = parse)]
    time: protocol::Retention,
    /// Let members choose another retention for their conversations
    #[arg(long)]
    members_may_change: bool,
    /// Only count, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

/// Parses a duration, `forever` or `until-delivered`.
pub(crate) fn parse(text: &str) -> Result<protocol::Retention, String> {
    match text.trim().to_lowercase().replace('_', "-").as_str() {
        "forever" => Ok(protocol::Retention::Forever),
        "until-delivered" => Ok(protocol::Retention::UntilDelivered),
        _ => match roost_config::duration::millis(text) {
            Ok(ttl_ms) => Ok(protocol::Retention::Ttl { ttl_ms }),
            Err(why) => Err(format!("{why}; or use forever")),
        },
    }
}

fn print(status: DefaultRetentionStatus) {
    let Some(DefaultRetention { retention, members_may_change }) = status.default else {
        return say!(
            "none is set: each conversation keeps its messages forever, unless it has its own retention"
        );
    };
    let kept = match retention {
        protocol::Retention::Ttl { ttl_ms } => format!("for {}", period(ttl_ms)),
        _ => "forever".to_owned(),
    };
    say!(
        "messages are kept {kept}; members {} change that",
        if members_may_change { "may" } else { "cannot" }
    );
}

impl Retention {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            RetentionCommand::Set(set) => set.run().await,
            RetentionCommand::Show(Inquiry { json, target }) => {
                let status = target.api()?.fetch(Method::GET, DEFAULT_RETENTION_PATH).await?;
                if json {
                    return json_line(&status);
                }
                print(status);
                Ok(())
            }
        }
    }
}

async fn forecast(
    api: &Api,
    default: DefaultRetention,
) -> anyhow::Result<DefaultRetentionForecast> {
    let (mut all, mut trial) =
        (DefaultRetentionForecast::default(), DefaultRetentionTrial { default, after: None });
    loop {
        let page: DefaultRetentionForecast =
            api.submit(Method::POST, DEFAULT_RETENTION_DRY_RUN_PATH, &trial).await?;
        all.conversations += page.conversations;
        all.replaced += page.replaced;
        all.messages += page.messages;
        all.held_messages += page.held_messages;
        trial.after = page.next;
        if trial.after.is_none() {
            return Ok(all);
        }
    }
}

impl Set {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let default =
            DefaultRetention { retention: self.time, members_may_change: self.members_may_change };
        let found = forecast(&api, default).await?;
        let [conversations, messages] = [found.conversations, found.messages].map(number);
        say!(
            "it applies to {conversations} conversations, and deletes {messages} messages now, with their files"
        );
        if found.replaced > 0 {
            say!("it replaces the own retention of {} conversations", number(found.replaced));
        }
        if found.held_messages > 0 {
            say!("legal holds keep copies of {} of these messages", number(found.held_messages));
        }
        if self.dry_run {
            say!("nothing was changed");
            return Ok(());
        }
        if let protocol::Retention::Ttl { ttl_ms } = self.time
            && !self.yes
        {
            confirm_deletion(
                "--yes",
                &format!("{messages} messages now, and all others after {}", period(ttl_ms)),
                true,
            )?;
        }
        print(api.submit(Method::PUT, DEFAULT_RETENTION_PATH, &default).await?);
        Ok(())
    }
}
