//! Resolves an address to backup files and restores them, for `roost restore` and `roost backup verify`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use roost_backups::{
    Catalog, Chain, Key, Location, NO_CLUSTER, Name, SavedFiles, Scratch, Source, backup_lineage,
    is_cluster_id, up_to,
};
use roost_cluster::host;
use roost_config::Settings;
use roost_node::{Restored, Saved, SavedParts, resolve_until, restore_for_check};
use roost_storage::store::Lineage;
use roost_tools::output::{note, time};
use tokio::runtime::Handle;

/// Finds the key file; it is asked only for encrypted files.
pub(in crate::cli) type KeyFile<'a> = &'a dyn Fn() -> anyhow::Result<PathBuf>;

/// A full backup, and the log parts to apply to it.
#[derive(Debug)]
pub(in crate::cli) struct Selection {
    pub(in crate::cli) location: Location,
    pub(in crate::cli) backup: String,
    /// The oldest first.
    pub(in crate::cli) log: Vec<String>,
    until_ms: u64,
    /// The parts after those, in which a wrong clock may pass `until_ms` again.
    later: Vec<String>,
    /// The entry that the operator chose among several with that time.
    pub(in crate::cli) until_entry: Option<u64>,
}

/// The chosen files, ready to be read.
pub(in crate::cli) struct Fetched {
    pub(in crate::cli) saved: Saved,
    pub(in crate::cli) files: SavedFiles,
    pub(in crate::cli) key: Option<Key>,
    last_entry: Option<u64>,
    temp_parent: PathBuf,
}

impl Fetched {
    /// Runs a restore on a thread, from which it can read the parts of uploaded files.
    pub(in crate::cli) async fn restore<T: Send + 'static>(
        self,
        restore: impl FnOnce((&Saved, Option<u64>), SavedParts<'_>) -> anyhow::Result<T>
        + Send
        + 'static,
    ) -> anyhow::Result<T> {
        let (Self { saved, files, key, last_entry, temp_parent }, runtime) =
            (self, Handle::current());
        host::run_blocking(move || {
            let restored = restore((&saved, last_entry), &|parts| {
                let reads = parts.iter().map(|part| files.read(*part, key.as_ref(), &temp_parent));
                runtime.block_on(futures_util::future::try_join_all(reads))
            });
            restored.inspect(|_| files.cause().into_iter().for_each(|why| note!("warning: {why}")))
        })
        .await?
    }
}

/// Reads the value of `--cluster`.
pub(in crate::cli) fn cluster(text: &str) -> Result<String, String> {
    let text = text.trim().to_lowercase();
    match text == NO_CLUSTER || is_cluster_id(&text) {
        true => Ok(text),
        false => Err("expected a cluster ID from `roost backup list`".to_owned()),
    }
}

impl Selection {
    /// Selects a whole backup chain.
    pub(in crate::cli) fn of(location: &Location, chain: &Chain<'_>) -> Self {
        let log = chain.parts.iter().map(|part| part.text.clone()).collect();
        Self {
            location: location.clone(),
            backup: chain.full.text.clone(),
            log,
            until_ms: u64::MAX,
            later: Vec::new(),
            until_entry: None,
        }
    }

    /// Selects a chain up to a time.
    fn up_to(location: &Location, catalog: &Catalog, chain: &Chain<'_>, until_ms: u64) -> Self {
        let section = catalog.section(chain.full).parts.into_iter();
        let later = section.filter(|part| until_ms < u64::MAX && !chain.parts.contains(part));
        let later = later.map(|part| part.text.clone()).collect();
        Self { until_ms, later, ..Self::of(location, chain) }
    }

    /// A folder stands for its newest chain, a log part for its chain up to there, and a full backup for itself. With
    /// `until_ms`, the log is taken up to that time.
    pub(in crate::cli) async fn find(
        address: &str,
        cluster: Option<&str>,
        until_ms: Option<u64>,
    ) -> anyhow::Result<Self> {
        let address = address.trim();
        let (limit_ms, failed) =
            (until_ms.unwrap_or(u64::MAX), || format!("{address} can't be restored"));
        let is_file = match address.contains("://") {
            true => address.rsplit('/').next().is_some_and(|name| {
                Name::parse(name).is_some()
                    || name.ends_with(".backup")
                    || name.ends_with(".sealed")
            }),
            false => !Path::new(address).is_dir(),
        };
        if !is_file {
            let location = Location::parse(address)?;
            let catalog = location.catalog().await?;
            let chain = catalog.choose(cluster, limit_ms).with_context(failed)?;
            until_ms.map_or(Ok(()), |ms| catalog.check_reach(&chain, ms)).with_context(failed)?;
            return Ok(Self::up_to(&location, &catalog, &chain, limit_ms));
        }
        let (location, file) = Location::of_file(address)?;
        let Some(name) = Name::parse(&file).filter(|name| name.is_part || until_ms.is_some())
        else {
            if until_ms.is_some() {
                bail!("--until needs the backup's original name, to find the log after it");
            }
            let (log, later, until_ms) = (Vec::new(), Vec::new(), limit_ms);
            return Ok(Self { location, backup: file, log, until_ms, later, until_entry: None });
        };
        let catalog = location.catalog().await?;
        // The catalog corrects the times of a clock that was ahead.
        let name = catalog.files().iter().find(|it| **it == name).cloned().unwrap_or(name);
        let chain = if name.is_part {
            let mut chains = catalog.fulls().rev().map(|full| catalog.chain(full));
            let found = chains.find_map(|mut chain| {
                chain.parts.truncate(chain.parts.iter().position(|part| **part == name)? + 1);
                Some(chain).filter(|chain| chain.full.time_ms <= limit_ms)
            });
            found.with_context(|| {
                format!("{address} can't be restored without a backup before it")
            })?
        } else if name.time_ms > limit_ms {
            bail!("{address} is newer than --until; name its directory to take an older backup");
        } else {
            catalog.chain(&name)
        };
        until_ms.map_or(Ok(()), |ms| catalog.check_reach(&chain, ms)).with_context(failed)?;
        let mut chosen = Self::up_to(&location, &catalog, &up_to(chain, limit_ms), limit_ms);
        if name.is_part {
            // Nothing after a named part is restored.
            let named = chosen.later.iter().position(|part| *part == name.text);
            chosen.later.truncate(named.map_or(0, |named| named + 1));
        }
        Ok(chosen)
    }

    /// The latest restorable time, if the file names give one.
    pub(in crate::cli) fn latest_restorable_ms(&self) -> Option<u64> {
        let last = Name::parse(self.log.last().unwrap_or(&self.backup))?;
        let full_ms = Name::parse(&self.backup).map_or(0, |full| full.time_ms);
        // Only the first part can have been saved before the full backup.
        let last_ms = if self.log.len() > 1 { last.time_ms } else { last.time_ms.max(full_ms) };
        Some(last_ms.min(self.until_ms))
    }

    /// Opens the files where they are, and resolves the time. Parts of uploaded files pass through `temp_parent`.
    pub(in crate::cli) async fn fetch(
        &self,
        key: KeyFile<'_>,
        temp_parent: &Path,
    ) -> anyhow::Result<Fetched> {
        let source = |name| self.location.source(name, || Key::read(&key()?));
        let (file, mut log, mut later) = (source(&self.backup).await?, Vec::new(), Vec::new());
        for part in &self.log {
            log.push(source(part).await?);
        }
        for part in &self.later {
            let Ok(part) = source(part).await else { break };
            later.push(part);
        }
        let (mut saved, mut last_entry) = (Saved { file, log, until_ms: self.until_ms }, None);
        if self.until_ms < u64::MAX {
            let chosen = self.until_entry;
            let resolve = move || {
                let until = resolve_until(&saved, &later, chosen)?;
                later.truncate(until.parts.saturating_sub(saved.log.len()));
                saved.log.extend(later);
                anyhow::Ok((saved, Some(until.entry)))
            };
            (saved, last_entry) = host::run_blocking(resolve).await??;
        }
        let parts = self.log.iter().chain(&self.later).take(saved.log.len());
        let names: Vec<&str> = parts.chain([&self.backup]).map(String::as_str).collect();
        let files = SavedFiles::beside(&self.location, &names, temp_parent).await?;
        let key = files.is_sealed().then(|| Key::read(&key()?)).transpose()?;
        Ok(Fetched { saved, files, key, last_entry, temp_parent: temp_parent.to_owned() })
    }

    /// The history of the full backup.
    pub(in crate::cli) async fn lineage(&self, key: KeyFile<'_>) -> anyhow::Result<Lineage> {
        let file = self.location.source(&self.backup, || Key::read(&key()?)).await?;
        host::run_blocking(move || backup_lineage(&file)).await?
    }

    /// Describes the backups beside these that reach further. `lineage` is that of the state that goes on.
    pub(in crate::cli) async fn newer_backups(&self, lineage: &Lineage) -> Vec<String> {
        let last = self.log.iter().chain([&self.backup]).filter_map(|name| Name::parse(name));
        let (Some(last), Ok(catalog)) = (last.max_by_key(Name::end), self.location.catalog().await)
        else {
            return Vec::new();
        };
        let describe = |newer: &Name| {
            let (folder, cluster) = (self.location.address(""), newer.cluster());
            format!(
                "{folder} also has backups of cluster {cluster} up to {}, with entries that this state lacks. `roost restore \
                 {folder} --cluster {cluster}` restores them into another data directory",
                time(newer.time_ms)
            )
        };
        catalog.beyond(&last, |mark| lineage.has_issued(mark)).into_iter().map(describe).collect()
    }

    /// Restores into a temporary folder, and removes that again.
    pub(in crate::cli) async fn verify(&self, key: KeyFile<'_>) -> anyhow::Result<Restored> {
        let temp_parent = std::env::temp_dir();
        let scratch = Scratch::new(&temp_parent)?;
        let settings = Settings { data: Some(scratch.file("data")), ..Settings::default() };
        let (config, fetched) = (settings.resolve()?, self.fetch(key, &temp_parent).await?);
        fetched.restore(move |saved, parts| restore_for_check(&config, saved, parts)).await
    }
}

/// Makes one file of a location readable, as [`Location::fetch`] does.
pub(in crate::cli) async fn fetch(
    location: &Location,
    name: &str,
    key: KeyFile<'_>,
    downloads: &mut Option<Scratch>,
    temp_parent: &Path,
) -> anyhow::Result<Source> {
    // A missing key is reported before a long download.
    let preloaded_key = Name::parse(name).filter(|name| name.is_sealed).map(|_| Key::read(&key()?));
    let preloaded_key = preloaded_key.transpose()?;
    let file = location.fetch(name, downloads, temp_parent).await?;
    Source::new(&location.address(name), &file, || {
        preloaded_key.map_or_else(|| Key::read(&key()?), Ok)
    })
}
