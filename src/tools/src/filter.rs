//! `roost filter`: who has a word before a message is stored.

use anyhow::Context as _;
use bytes::Bytes;
use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use serde::Serialize;
use serde_json::{Value, json};

use super::output::{name, pretty_json, say};
use super::target::Target;
use super::webhook::{ask, tell};

const PATH: &str = "/v1/filter";

/// Have your backend moderate messages before they are stored
///
/// The filter passes each message or edit, changes it, or refuses it with a text for the sender. Requests to it are
/// signed like webhook requests. Any node accepts these commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost filter set http://127.0.0.1:5000/filter
  roost filter set https://shop.example/filter --timeout-ms 300 --otherwise refuse
  roost filter set https://shop.example/filter --kinds profile,conversation,relation
  roost filter status")]
pub struct Filter {
    #[command(subcommand)]
    wish: Wish,
}

#[derive(Debug, Subcommand)]
enum Wish {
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
        /// What else to filter; messages and edits are always included
        #[arg(long, value_enum, value_delimiter = ',', ignore_case = true)]
        kinds: Vec<Kind>,
        #[command(flatten)]
        target: Target,
    },
    /// Show the filter and its errors
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Rotate the filter's secret; requests are also signed with the previous one
    Secret {
        #[command(flatten)]
        target: Target,
    },
    /// Remove the filter, so that messages are stored unchecked
    Remove {
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Otherwise {
    /// Store it unchanged
    Pass,
    /// Refuse it; the sender may retry
    Refuse,
}

#[derive(Debug, Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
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
    /// Does what is wished.
    pub async fn run(self) -> anyhow::Result<()> {
        match self.wish {
            Wish::Set { url, timeout_ms, otherwise, back_ends, kinds, target } => {
                let otherwise = match otherwise {
                    Otherwise::Pass => "pass",
                    Otherwise::Refuse => "refuse",
                };
                let wanted = json!({
                    "url": url, "timeout_ms": timeout_ms, "otherwise": otherwise, "back_ends": back_ends,
                    "kinds": kinds,
                });
                tell(&ask(&target.api()?, Method::PUT, PATH, Some(wanted)).await?)
            }
            Wish::Secret { target } => {
                tell(&ask(&target.api()?, Method::POST, "/v1/filter/secret", None).await?)
            }
            Wish::Remove { target } => {
                ask(&target.api()?, Method::DELETE, PATH, None).await.map(drop)
            }
            Wish::Status { json, target } => {
                show(&ask(&target.api()?, Method::GET, PATH, None).await?, json)
            }
        }
    }
}

fn show(answer: &Bytes, as_json: bool) -> anyhow::Result<()> {
    let filter: Value = serde_json::from_slice(answer).context("invalid response from the node")?;
    if as_json {
        return pretty_json(&filter);
    }
    let text = |field: &str| filter[field].as_str().map(|text| name(text).into_owned());
    let state = match (text("last_error"), filter["resting"].as_bool()) {
        (Some(why), Some(true)) => format!("failing, circuit breaker open: {why}"),
        (Some(why), _) => format!("the last request failed: {why}"),
        (None, _) => "answers".to_owned(),
    };
    say!("{}  {state}", text("url").unwrap_or_default());
    Ok(())
}
