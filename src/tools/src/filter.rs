//! `roost filter`: configures the message filter.

use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use roost_api::Removed;
use roost_api::filter::{
    self, FILTER_PATH, FILTER_SECRET_PATH, FilterKind, FilterSet, FilterStatus, NewFilter,
};
use serde_json::Value;

use super::output::{name, pretty_json, say};
use super::target::{Inquiry, Target};

/// Have your backend moderate messages before they are stored
///
/// The filter passes each message, edit, profile, conversation, contact request or reaction, changes it, or refuses it with a text for the sender. Requests to it are
/// signed like webhook requests. Any node accepts these commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost filter set http://127.0.0.1:5000/filter
  roost filter set https://shop.example/filter --timeout-ms 300 --otherwise refuse
  roost filter set https://shop.example/filter --kinds message   only messages and edits
  roost filter status")]
pub struct Filter {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Set or change the filter; a new filter's secret is printed once
    Set {
        /// The filter's URL
        url: String,
        /// The timeout for the filter's response in milliseconds, at most 5000
        #[arg(long, value_name = "MS", default_value_t = 1_000)]
        timeout_ms: u64,
        /// What happens to a message if the filter does not respond
        #[arg(long, value_enum, default_value_t = Otherwise::Pass)]
        otherwise: Otherwise,
        /// Also filter what backends send
        #[arg(long)]
        back_ends: bool,
        /// What to filter; messages and edits are always included [default: everything]
        #[arg(long, value_enum, value_delimiter = ',', ignore_case = true)]
        kinds: Vec<Kind>,
        #[command(flatten)]
        target: Target,
    },
    /// Show the filter and its errors
    Status(Inquiry),
    /// Rotate the filter's secret; requests are also signed with the previous one
    Secret(Target),
    /// Remove the filter, so that messages are stored unchecked
    Remove(Target),
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Otherwise {
    /// Store it unchanged
    Pass,
    /// Refuse it; the sender may retry
    Refuse,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    /// Messages and edits
    #[value(alias = "edit")]
    Message,
    /// Users' names, pictures and data
    Profile,
    /// Conversations' names, pictures and data
    Conversation,
    /// Contact requests
    Relation,
    /// Reactions, which may be any short text
    Reaction,
}

impl Filter {
    pub async fn run(self) -> anyhow::Result<()> {
        let set: FilterSet = match self.action {
            Action::Set { url, timeout_ms, otherwise, back_ends: backends, kinds, target } => {
                let otherwise = Some(match otherwise {
                    Otherwise::Pass => filter::Otherwise::Pass,
                    Otherwise::Refuse => filter::Otherwise::Refuse,
                });
                let kinds = kinds.into_iter().map(|kind| match kind {
                    Kind::Message => FilterKind::Message,
                    Kind::Profile => FilterKind::Profile,
                    Kind::Conversation => FilterKind::Conversation,
                    Kind::Relation => FilterKind::Relation,
                    Kind::Reaction => FilterKind::Reaction,
                });
                let (timeout_ms, kinds) = (Some(timeout_ms), kinds.collect());
                let request = NewFilter { url, timeout_ms, otherwise, back_ends: backends, kinds };
                target.api()?.submit(Method::PUT, FILTER_PATH, &request).await?
            }
            Action::Secret(target) => target.api()?.fetch(Method::POST, FILTER_SECRET_PATH).await?,
            Action::Remove(target) => {
                target.api()?.fetch::<Removed>(Method::DELETE, FILTER_PATH).await?;
                return Ok(());
            }
            Action::Status(Inquiry { json, target }) => return show(&target, json).await,
        };
        set.secret.iter().for_each(|secret| say!("{secret}"));
        Ok(())
    }
}

async fn show(target: &Target, as_json: bool) -> anyhow::Result<()> {
    let api = target.api()?;
    if as_json {
        // With exactly the fields that the node sent, whatever its release.
        return pretty_json(&api.fetch::<Value>(Method::GET, FILTER_PATH).await?);
    }
    let FilterStatus { url, last_error, is_circuit_open, .. } =
        api.fetch(Method::GET, FILTER_PATH).await?;
    let state = match last_error.as_deref().map(name) {
        Some(why) if is_circuit_open => format!("failing, circuit breaker open: {why}"),
        Some(why) => format!("the last request failed: {why}"),
        None => "answers".to_owned(),
    };
    say!("{}  {state}", name(&super::webhook::without_credentials(&url)));
    Ok(())
}
