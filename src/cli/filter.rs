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

/// Have your back end look at messages before they are stored
///
/// It lets each message or edit pass, changes it, or refuses it with a text for the sender. Questions are signed like the
/// calls of webhooks. Any node takes the wish.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost filter set http://127.0.0.1:5000/filter
  roost filter set https://shop.example/filter --timeout-ms 300 --otherwise refuse
  roost filter set https://shop.example/filter --kinds profile,conversation,relation
  roost filter status")]
pub(crate) struct Filter {
    #[command(subcommand)]
    wish: Wish,
}

#[derive(Debug, Subcommand)]
enum Wish {
    /// Set the filter, or change it; a new one's secret is printed once
    Set {
        /// The address that is asked
        url: String,
        /// How long it may take, up to 5000
        #[arg(long, value_name = "MS", default_value_t = 1_000)]
        timeout_ms: u64,
        /// What becomes of a message where it gives no answer
        #[arg(long, value_enum, default_value_t = Otherwise::Pass)]
        otherwise: Otherwise,
        /// Ask it about what back ends send, too
        #[arg(long)]
        back_ends: bool,
        /// What else to ask it about; messages and edits are always included
        #[arg(long, value_enum, value_delimiter = ',', ignore_case = true)]
        kinds: Vec<Kind>,
        #[command(flatten)]
        target: Target,
    },
    /// Show the filter, and what is wrong with it
    Status {
        /// As JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Give the filter another secret; questions are signed with the last one too
    Secret {
        #[command(flatten)]
        target: Target,
    },
    /// Store messages without a question again
    Remove {
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Otherwise {
    /// It is stored as it is
    Pass,
    /// It is refused, and may be sent again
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
    pub(crate) async fn run(self) -> anyhow::Result<()> {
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
    let filter: Value = serde_json::from_slice(answer).context("the node's answer")?;
    if as_json {
        return pretty_json(&filter);
    }
    let text = |field: &str| filter[field].as_str().map(|text| name(text).into_owned());
    let state = match (text("last_error"), filter["resting"].as_bool()) {
        (Some(why), Some(true)) => format!("failing, and asked only now and then: {why}"),
        (Some(why), _) => format!("the last question had no answer: {why}"),
        (None, _) => "answers".to_owned(),
    };
    say!("{}  {state}", text("url").unwrap_or_default());
    Ok(())
}
