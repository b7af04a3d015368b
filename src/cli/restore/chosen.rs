//! Resolves an address to backup files and restores them, for `roost restore` and `roost backup verify`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use roost_backups::{
    Chain, Key, Location, NO_CLUSTER, Name, SavedFiles, Scratch, Source, is_cluster_id, up_to,
};
use roost_cluster::host;
use roost_config::Settings;
use roost_node::{Restored, Saved, SavedParts, restore_to_bucket};
use roost_tools::output::note;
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
}

/// The chosen files, ready to be read.
pub(in crate::cli) struct Fetched {
    pub(in crate::cli) saved: Saved,
    pub(in crate::cli) files: SavedFiles,
    pub(in crate::cli) key: Option<Key>,
    temp_parent: PathBuf,
    _downloads: Option<Scratch>,
}

impl Fetched {
    /// Runs a restore on a thread, from which it can read the parts of uploaded files.
    pub(in crate::cli) async fn restore<T: Send + 'static>(
        self,
        restore: impl FnOnce(&Saved, SavedParts<'_>) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        // The downloads stay here, so that a signal removes them.
        let (Self { saved, files, key, temp_parent, _downloads }, runtime) =
            (self, Handle::current());
        host::run_blocking(move || {
            let restored = restore(&saved, &|parts| {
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
        }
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
            return Ok(Self { until_ms: limit_ms, ..Self::of(&location, &chain) });
        }
        let (location, file) = Location::of_file(address)?;
        let Some(name) = Name::parse(&file).filter(|name| name.is_part || until_ms.is_some())
        else {
            if until_ms.is_some() {
                bail!("--until needs the backup's original name, to find the log after it");
            }
            return Ok(Self { location, backup: file, log: Vec::new(), until_ms: limit_ms });
        };
        let catalog = location.catalog().await?;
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
        Ok(Self { until_ms: limit_ms, ..Self::of(&location, &up_to(chain, limit_ms)) })
    }

    /// The latest restorable time, if the file names give one.
    pub(in crate::cli) fn latest_restorable_ms(&self) -> Option<u64> {
        let names = self.log.iter().chain([&self.backup]).filter_map(|name| Name::parse(name));
        names.map(|name| name.time_ms.min(self.until_ms)).max()
    }

    /// Downloads go into a temporary folder in `temp_parent`, and stay encrypted there.
    pub(in crate::cli) async fn fetch(
        &self,
        key: KeyFile<'_>,
        temp_parent: &Path,
    ) -> anyhow::Result<Fetched> {
        let mut downloads = None;
        let file = fetch(&self.location, &self.backup, key, &mut downloads, temp_parent).await?;
        let mut log = Vec::new();
        for part in &self.log {
            log.push(fetch(&self.location, part, key, &mut downloads, temp_parent).await?);
        }
        let saved = Saved { file, log, until_ms: self.until_ms };
        let names: Vec<&str> = self.log.iter().chain([&self.backup]).map(String::as_str).collect();
        let files = SavedFiles::beside(&self.location, &names, temp_parent).await?;
        let key = files.is_sealed().then(|| Key::read(&key()?)).transpose()?;
        Ok(Fetched {
            saved,
            files,
            key,
            temp_parent: temp_parent.to_owned(),
            _downloads: downloads,
        })
    }

    /// Restores into a temporary folder, and removes that again.
    pub(in crate::cli) async fn verify(&self, key: KeyFile<'_>) -> anyhow::Result<Restored> {
        let temp_parent = std::env::temp_dir();
        let scratch = Scratch::new(&temp_parent)?;
        let settings = Settings { data: Some(scratch.file("data")), ..Settings::default() };
        let (config, fetched) = (settings.resolve()?, self.fetch(key, &temp_parent).await?);
        // Moved files are only read, since they need not fit on any disk.
        fetched
            .restore(move |saved, parts| {
                restore_to_bucket(&config, saved, parts, Some(("", &|_, _, _| Ok(()))))
            })
            .await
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
