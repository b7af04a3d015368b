//! `roost backup schedule`: manages automatic backups.

use anyhow::{Context as _, bail};
use clap::Args;
use reqwest::Method;
use roost_api::backups::{BACKUPS_PATH, BackupOutcome, BackupSchedule, Backups};

use super::output::{note, say, text, time};
use super::queue::time as length;
use super::setting;
use super::target::Target;

/// Show or change the schedule of automatic backups
///
/// The current leader makes the backups, so every node must be able to write to the destination: a shared
/// directory, a directory on each node, or a bucket. The node that receives the change tests the destination first.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost backup schedule                                    show the schedule and the last result
  roost backup schedule to=/var/backups/roost every=1d keep=14
  roost backup schedule log=1m                             also save the new log every minute
  roost backup schedule to=s3://my-bucket/roost encrypt=yes
  roost backup schedule to=none")]
pub struct Schedule {
    /// The settings to change: `to` (destination, or none), `every` (interval of full backups), `log` (interval of
    /// incremental backups), `keep` (number of backup chains to retain), `encrypt` and `paused` (yes or no)
    #[arg(value_name = "NAME=VALUE")]
    changes: Vec<String>,
    #[command(flatten)]
    target: Target,
}

impl Schedule {
    /// Shows the schedule, after the changes if there are any.
    pub async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let changed = |kept: &mut BackupSchedule| {
            self.changes.iter().try_for_each(|argument| change(kept, argument))
        };
        let Backups { schedule: kept, cluster, last, last_log } = match self.changes.is_empty() {
            true => api.fetch(Method::GET, BACKUPS_PATH).await?,
            false => setting::change(&api, (BACKUPS_PATH, BACKUPS_PATH), changed).await?,
        };
        say!("to={}", kept.to.as_deref().unwrap_or("none"));
        say!("every={}", length(kept.every_ms));
        say!("log={}", kept.log_ms.map_or_else(|| "none".to_owned(), length));
        say!("keep={}", kept.keep);
        say!("encrypt={}", if kept.encrypt { "yes" } else { "no" });
        if let Some(why) = kept.paused {
            say!("paused: {why}");
        }
        if let Some(cluster) = cluster {
            say!("cluster: {cluster}");
        }
        // If files are encrypted, any change turns backup encryption on.
        if kept.encrypt && !self.changes.is_empty() {
            note!(
                "note: the nodes share backup.key from this node's key directory. Keep a copy off the cluster: \
                 nothing can be restored without it"
            );
        }
        for (what, outcome) in [("last", last), ("last log", last_log)] {
            let Some(BackupOutcome { at_ms, node, name, error, .. }) = outcome else { continue };
            let at = time(at_ms);
            match (name.as_deref().map(text), error.as_deref().map(text)) {
                (Some(name), Some(why)) => {
                    say!("{what}: {name}, by node {node} at {at}, but {why}");
                }
                (Some(name), None) => say!("{what}: {name}, by node {node} at {at}"),
                (None, Some(why)) => say!("{what}: failed at node {node} at {at}: {why}"),
                (None, None) => say!("{what}: nothing new at {at}"),
            }
        }
        Ok(())
    }
}

fn change(kept: &mut BackupSchedule, argument: &str) -> anyhow::Result<()> {
    let (name, value) = argument.split_once('=').unwrap_or((argument, ""));
    let (name, value) = (name.trim().to_lowercase(), value.trim());
    let word = value.to_lowercase();
    let yes = || setting::yes_or_no(value).with_context(|| format!("`{argument}`"));
    let ms = || roost_config::duration::millis(value).with_context(|| format!("`{argument}`"));
    match name.as_str() {
        "to" if word == "none" => kept.to = None,
        "to" if value.contains("://") => kept.to = Some(value.to_owned()),
        "to" if !value.is_empty() => {
            // Make the path absolute, since the node has a different working and home directory.
            let folder = roost_config::path(value.into()).map_err(anyhow::Error::msg)?;
            kept.to = Some(std::path::absolute(folder)?.display().to_string());
        }
        "every" => kept.every_ms = ms()?,
        "log" if word == "none" => kept.log_ms = None,
        "log" => kept.log_ms = Some(ms()?),
        "keep" => kept.keep = word.parse().with_context(|| format!("`{argument}`"))?,
        "encrypt" => kept.encrypt = yes()?,
        "paused" => kept.paused = yes()?.then(|| "somebody said so".to_owned()),
        _ => {
            bail!("invalid change `{argument}`: use to=, every=, log=, keep=, encrypt= or paused=")
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_read_as_people_type_it() {
        let mut kept = BackupSchedule::default();
        for argument in
            [" To = /mnt/My Backups", "every=6h", "log=1MIN", "KEEP=3", "encrypt=Yes", "paused=yes"]
        {
            change(&mut kept, argument).unwrap();
        }
        assert_eq!((kept.to.as_deref(), kept.keep), (Some("/mnt/My Backups"), 3));
        assert!(kept.every_ms == 6 * 3_600_000 && kept.encrypt && kept.paused.is_some());
        assert_eq!(kept.log_ms, Some(60_000));
        for argument in ["paused=no", "log=none"] {
            change(&mut kept, argument).unwrap();
        }
        assert_eq!((kept.paused, kept.log_ms), (None, None));
        kept = BackupSchedule::default();
        for wrong in ["to", "every=daily", "log=often", "keep=all", "encrypt=perhaps", "where=x"] {
            let why = format!("{:#}", change(&mut kept, wrong).unwrap_err());
            assert!(why.contains(wrong), "{why}");
        }
    }
}
