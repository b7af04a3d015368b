//! Compares the surviving node with its cluster's backups.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roost_backups::{FileSource, Location, Name, backup_lineage, check_part};
use roost_cluster::host;
use roost_node::{CarriedOver, Later, Survivor};
use roost_storage::store::Lineage;
use roost_tools::output::{announce as say, number, time};
use tokio::time::timeout;

use crate::cli::restore::chosen::{Fetched, KeyFile, Selection};
use crate::cli::restore::later;

/// How long backups may take to respond, since the operator may have given them up.
const LATER_TIMEOUT: Duration = Duration::from_secs(15);

/// Backups that have entries which the node lacks.
pub(super) struct Newer {
    address: String,
    fetched: Fetched,
}

impl Newer {
    /// Reads the end of the named or scheduled backups, and says how it compares.
    pub(super) async fn find(
        node: &Survivor,
        named: Option<&str>,
        key: KeyFile<'_>,
        data: &Path,
    ) -> anyhow::Result<Option<Self>> {
        let scheduled = node.destination()?;
        let Some(address) = named.or(scheduled.as_ref().map(|it| it.to.as_str())) else {
            say!("It knows of no scheduled backups. If there are any, name them with --backups.");
            return Ok(None);
        };
        let lineage = node.lineage();
        let cluster = match &scheduled {
            Some(scheduled) => scheduled.cluster.clone(),
            None => lineage.as_ref().and_then(|it| roost_backups::Record::default().cluster(it)),
        };
        if named.is_none() {
            let location = Location::parse(address)?;
            let is_there = location.folder().is_none_or(Path::is_dir);
            ensure!(is_there, "there is no directory {address} on this machine");
            let catalog = location.catalog().await?;
            // An unmounted directory looks the same, and so does that of a node that never led.
            let has_backups = cluster.as_deref().is_some_and(|it| catalog.newest(it).is_some());
            ensure!(has_backups, "{address} has no backup of this cluster");
        }
        let chosen = Selection::find(address, cluster.as_deref(), None).await?;
        for newer in chosen.newer_backups(&lineage.clone().unwrap_or_default()).await {
            say!("{newer}.");
        }
        let last = chosen.log.iter().chain([&chosen.backup]).filter_map(|it| Name::parse(it));
        let mark = last.max_by_key(Name::end).and_then(|it| it.origin).map(|origin| origin.mark);
        let reach = chosen.latest_restorable_ms().map(|ms| format!(", saved at {}", time(ms)));
        // Names alone show that, so neither the key nor intact files are needed.
        if lineage.as_ref().zip(mark).is_some_and(|(lineage, mark)| lineage.has_issued(mark)) {
            say!("The backups in {address} have nothing newer.");
            return Ok(None);
        }
        let fetched = chosen.fetch(key, data).await?;
        let (full, part) = (fetched.saved.file.clone(), fetched.saved.log.last().cloned());
        let read_end = move || {
            let of_part = part.as_ref().map(check_part).transpose()?.map(|(ends, _)| ends.last);
            backup_lineage(&full)?.applied.max(of_part).context("the backup is empty")
        };
        let end = host::run_blocking(read_end).await??;
        let is_past = |own: &Lineage| own.applied.is_some_and(|it| it.index >= end.index);
        if mark.is_some() && lineage.as_ref().is_some_and(is_past) {
            say!(
                "The backups in {address} have another history than this node. They are kept, and not used."
            );
            return Ok(None);
        }
        if node.has(end)? {
            say!("The backups in {address} have nothing newer.");
            return Ok(None);
        }
        let (index, reach) = (number(end.index), reach.unwrap_or_default());
        say!(
            "The backups in {address} are used: they reach entry {index} of term {}{reach}.",
            end.term
        );
        if !node.log_continues(end) {
            say!("This node's log does not continue them, so whatever it had after them is lost.");
        }
        Ok(Some(Self { address: address.to_owned(), fetched }))
    }

    /// Replaces the node's store, and makes it a single-node cluster.
    pub(super) async fn replace(self, node: Survivor, later: Later) -> anyhow::Result<CarriedOver> {
        let Fetched { saved, files, key, .. } = self.fetched;
        let files = FileSource::of_restore(self.address, &files, key.as_ref())?;
        host::run_blocking(move || node.continue_from(&saved, &files, &later)).await?
    }
}

/// The backups that the recovered state may lack: those that were given up, have another history, or follow a named file.
pub(super) async fn find_later(node: &Survivor, named: Option<&str>, key: KeyFile<'_>) -> Later {
    let find = async {
        let scheduled = node.destination()?;
        let cluster = match &scheduled {
            Some(scheduled) => scheduled.cluster.clone(),
            None => node.lineage().and_then(|it| roost_backups::Record::default().cluster(&it)),
        };
        let (location, cluster) = match (named, scheduled) {
            (Some(address), _) => {
                let chosen = Selection::find(address, cluster.as_deref(), None).await?;
                (chosen.location, Name::parse(&chosen.backup).map(|it| it.cluster().to_owned()))
            }
            (None, Some(scheduled)) => (Location::parse(&scheduled.to)?, cluster),
            (None, None) => return Ok(Later::default()),
        };
        let Some(cluster) = cluster else { return Ok(Later::default()) };
        let found = later::find(&location, (&cluster, None), key).await?;
        anyhow::Ok(Later { is_optional: true, ..found })
    };
    let found = timeout(LATER_TIMEOUT, find).await.context("the backups do not respond");
    found.flatten().inspect_err(|why| later::warn(&format!("{why:#}"))).unwrap_or_default()
}
