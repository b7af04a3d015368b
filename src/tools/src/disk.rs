//! `roost disk`: shows and sets the policy for nearly full disks.

use anyhow::{Context as _, bail};
use clap::Args;
use reqwest::Method;
use roost_api::disk::{
    DISK_DRY_RUN_PATH, DISK_PATH, DiskChange, DiskSettings, EvictionBlocked, EvictionForecast,
    WhenFull,
};
use roost_config::duration;

use super::api::Api;
use super::output::{note, say, time};
use super::queue;
use super::target::Target;

/// Show or change what happens when a node's disk is nearly full
///
/// By default, sends are refused until there is space. With eviction, the oldest messages and queue items of all
/// conversations are deleted when Roost's own data fills the disk.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost disk                                show the settings
  roost disk when-full=evict min-age=7d     delete the oldest, but nothing of the last week
  roost disk when-full=evict --dry-run      count what that would delete now
  roost disk when-full=refuse               refuse sends")]
pub struct Disk {
    /// The settings to change: `when-full=evict` (or `let-go`), `when-full=refuse`, `min-age=DURATION` (never evict
    /// anything newer), or `min-age=none`
    #[arg(value_name = "CHANGE")]
    changes: Vec<String>,
    /// Count what these settings would delete now, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

impl Disk {
    /// Shows the settings, after the changes if there are any.
    pub async fn run(self) -> anyhow::Result<()> {
        let mut request = DiskChange::default();
        self.changes.iter().try_for_each(|change| apply(&mut request, change))?;
        if self.dry_run {
            return self.count(&request).await;
        }
        let api = self.target.api()?;
        let DiskSettings { when_full, retained_from_ms, min_age_ms } = match self.changes.is_empty()
        {
            true => api.fetch(Method::GET, DISK_PATH).await?,
            false => api.submit(Method::PUT, DISK_PATH, &request).await?,
        };
        say!("when-full={}", if when_full == WhenFull::Evict { "let-go" } else { "refuse" });
        if let Some(min_age_ms) = min_age_ms {
            say!("min-age={}", queue::time(min_age_ms));
        }
        if let Some(retained_from_ms) = retained_from_ms {
            say!("data sent before {} was evicted", time(retained_from_ms));
        }
        Ok(())
    }

    /// Queries every node, since the fullest disk decides what all of them delete.
    async fn count(&self, request: &DiskChange) -> anyhow::Result<()> {
        let access = self.target.access()?;
        let (mut max, mut failure) = (None, None);
        for node in self.target.survey().await? {
            let api = Api::of_node(&node.address, &access)?;
            let answer = match api.submit(Method::POST, DISK_DRY_RUN_PATH, request).await {
                Ok(answer) => answer,
                Err(why) => {
                    note!("{} is not counted: {why:#}", node.address);
                    failure = Some(why);
                    continue;
                }
            };
            let EvictionForecast { node, messages, bytes, before_ms, blocked } = answer;
            if let Some(before_ms) = before_ms {
                let (size, before) = (bytes.div_ceil(1 << 20), time(before_ms));
                say!("node {node} would evict about {size} MiB: data sent before {before}");
            } else if let Some(why) = blocked.map(why_blocked) {
                say!("node {node} is low on disk space, but would evict nothing: {why}");
            }
            max = max.max(Some(messages));
        }
        if let (None, Some(failure)) = (max, failure) {
            return Err(failure);
        }
        say!("would delete {} messages now; nothing was changed", max.unwrap_or(0));
        Ok(())
    }
}

/// Describes the reason and its remedy.
pub(crate) fn why_blocked(why: EvictionBlocked) -> impl std::fmt::Display {
    match why {
        EvictionBlocked::OtherFiles => roost_cluster::EvictionBlocked::OtherFiles,
        EvictionBlocked::TooFewMessages => roost_cluster::EvictionBlocked::TooFewMessages,
        EvictionBlocked::SpaceNotBack => roost_cluster::EvictionBlocked::SpaceNotBack,
    }
}

fn apply(request: &mut DiskChange, change: &str) -> anyhow::Result<()> {
    let (name, value) = change.split_once('=').unwrap_or((change, ""));
    let plain = |word: &str| word.trim().to_lowercase().replace(['_', ' '], "-");
    match (plain(name).trim_matches('-'), plain(value).trim_matches('-')) {
        ("when-full", "let-go" | "evict") => request.when_full = Some(WhenFull::Evict),
        ("when-full", "refuse") => request.when_full = Some(WhenFull::Refuse),
        ("min-age", "none") => request.min_age_ms = Some(0),
        ("min-age", _) => {
            request.min_age_ms =
                Some(duration::millis(value).with_context(|| format!("`{change}`"))?);
        }
        _ => bail!(
            "invalid change `{change}`: use when-full=evict, when-full=refuse or \
                 min-age=DURATION"
        ),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(change: &str) -> anyhow::Result<DiskChange> {
        let mut request = DiskChange::default();
        apply(&mut request, change).map(|()| request)
    }

    #[test]
    fn a_change_is_read_as_people_type_it() {
        for typed in ["when-full=evict", "When_Full = Let_Go", " when-full=let go "] {
            assert_eq!(parse(typed).unwrap().when_full, Some(WhenFull::Evict), "{typed}");
        }
        assert_eq!(parse("when-full=refuse").unwrap().when_full, Some(WhenFull::Refuse));
        assert_eq!(parse("Min_Age = 2H").unwrap().min_age_ms, Some(7_200_000));
        assert_eq!(parse("min-age=none").unwrap().min_age_ms, Some(0));
        for wrong in ["let-go", "when-full", "when-full=drop", "min-age", "min-age=1M"] {
            assert!(parse(wrong).unwrap_err().to_string().contains(wrong));
        }
    }
}
