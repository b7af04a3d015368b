//! `roost queue`: how much of users' queues is kept.

use anyhow::{Context as _, bail};
use clap::Args;
use reqwest::Method;
use roost_config::duration;
use serde::{Deserialize, Serialize};

use super::output::say;
use super::setting;
use super::target::Target;
use super::webhook::ask;

const PATH: &str = "/v1/queues";

/// Show or change the limits at which users' queues are trimmed
///
/// By default, queues are never trimmed. Trimming removes the oldest items first. Conversations keep their
/// messages, and a device that was offline for too long is told how much it missed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost queue                            show the limits for all users
  roost queue items=100000 time=90d      the newest 100,000 items, of the last 90 days
  roost queue time=30d --dry-run         count what that would delete
  roost queue --user shop time=none      override the limits for one user
  roost queue --user shop default        remove the override")]
pub struct Queue {
    /// The limits to change: `items=NUMBER` or `time=DURATION`, with `none` for no limit. With --user, `default`
    /// removes that user's own limits
    #[arg(value_name = "CHANGE")]
    changes: Vec<String>,
    /// Show or change only this user's limits
    #[arg(long)]
    user: Option<String>,
    /// Count what these limits would delete now, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

/// As the nodes say it.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Kept {
    items: Option<u64>,
    ms: Option<u64>,
}

#[derive(Deserialize)]
struct Trimmed {
    items: u64,
    queues: u64,
}

impl Queue {
    /// Shows how much is kept, after the changes if there are any.
    pub async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let encoded =
            self.user.as_ref().map(|user| url::form_urlencoded::byte_serialize(user.as_bytes()));
        let user = encoded.map(|parts| parts.collect::<String>().replace('+', "%20"));
        let (shown, set) = match user {
            Some(user) => (format!("{PATH}?user={user}"), format!("/v1/users/{user}/queue")),
            None => (PATH.to_owned(), PATH.to_owned()),
        };
        let read = |answer: &[u8]| {
            serde_json::from_slice::<Kept>(answer).context("invalid response from the node")
        };
        let mut kept = read(&ask(&api, Method::GET, &shown, None).await?)?;
        let is_default = self.changes == ["default"] && self.user.is_some();
        if !is_default {
            self.changes.iter().try_for_each(|change| kept.change(change))?;
        }
        if self.dry_run {
            if is_default {
                kept = read(&ask(&api, Method::GET, PATH, None).await?)?;
            }
            let (path, wanted) = (format!("{set}/dry-run"), serde_json::to_value(kept)?);
            let answer = ask(&api, Method::POST, &path, Some(wanted)).await?;
            let Trimmed { items, queues } =
                serde_json::from_slice(&answer).context("invalid response from the node")?;
            say!("would delete {items} items from {queues} queues now; nothing was changed");
            return Ok(());
        }
        if is_default {
            ask(&api, Method::DELETE, &set, None).await?;
            kept = read(&ask(&api, Method::GET, &shown, None).await?)?;
        } else if !self.changes.is_empty() {
            let changed = |mut kept: Kept| {
                self.changes.iter().try_for_each(|change| kept.change(change))?;
                Ok(serde_json::to_value(kept)?)
            };
            kept = read(&setting::change(&api, (&shown, &set), changed).await?)?;
        }
        let shown = |bound: Option<String>| bound.unwrap_or_else(|| "none".to_owned());
        say!("items={}", shown(kept.items.map(|items| items.to_string())));
        say!("time={}", shown(kept.ms.map(time)));
        Ok(())
    }
}

impl Kept {
    fn change(&mut self, change: &str) -> anyhow::Result<()> {
        let (name, value) = change.split_once('=').unwrap_or((change, ""));
        let (name, value) = (name.trim().to_lowercase(), value.trim());
        let is_none = value.eq_ignore_ascii_case("none");
        match name.as_str() {
            "items" if is_none => self.items = None,
            "items" => {
                let digits = value.replace([',', '_'], "");
                self.items = Some(digits.parse().with_context(|| format!("`{change}`"))?);
            }
            "time" if is_none => self.ms = None,
            "time" => {
                self.ms = Some(duration::millis(value).with_context(|| format!("`{change}`"))?);
            }
            _ => bail!("invalid change `{change}`: use items=NUMBER or time=DURATION"),
        }
        Ok(())
    }
}

/// A time as commands take it.
pub(crate) fn time(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
    let whole = units.into_iter().find(|(unit, _)| ms.is_multiple_of(*unit));
    let (unit, name) = whole.unwrap_or((1, "ms"));
    format!("{}{name}", ms / unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_read_as_people_type_it() {
        let mut kept = Kept::default();
        for change in [" Items = 100,000 ", "time=90d"] {
            kept.change(change).unwrap();
        }
        assert_eq!(kept, Kept { items: Some(100_000), ms: Some(90 * 86_400_000) });
        assert_eq!([90 * 86_400_000, 5_400_000, 1_001].map(time), ["90d", "90m", "1001ms"]);
        kept.change("items=none").unwrap();
        assert_eq!(kept.items, None);
        for wrong in ["item=3", "items", "items=many", "time=5", "time=1M", "default"] {
            let why = format!("{:#}", kept.change(wrong).unwrap_err());
            assert!(why.contains(wrong), "{why}");
        }
    }
}
