//! Records a node's self-repairs, to stop a repair loop.
//!
//! Fetching a peer's state fixes a one-off disk error. If the fault recurs, the hardware is failing or every node has
//! the same defect, and more repairs would hide that. The record applies only to the build that wrote it: an upgrade may
//! fix the cause, or judge the same bytes differently.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use roost_storage::fs::Disk;
use serde::{Deserialize, Serialize};

use super::{open_disk, quarantine, replace};

const FILE: &str = "repairs.toml";
const VERSION: u32 = 1;
const BUILD: &str = roost_config::BUILD_VERSION;
/// How long a repair counts against later ones, in hours.
const WINDOW_HOURS: u64 = 24;
/// Maximum repairs of any kind within that window.
const MAX_REPAIRS: usize = 5;

/// A fault that calls for a repair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Incident {
    /// When it was found, in milliseconds since the Unix epoch.
    pub(crate) found_ms: u64,
    /// Its description.
    pub(crate) fault: String,
    /// Whether a full check has passed since its repair.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) verified: bool,
    /// Whether the state differs from the majority's, so the node must not continue with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) diverged: bool,
}

impl Incident {
    /// An incident at the current time.
    pub(crate) fn now(fault: &str) -> Self {
        Self {
            found_ms: roost_cluster::host::unix_ms(),
            fault: fault.to_owned(),
            verified: false,
            diverged: false,
        }
    }

    /// The description without numbers: offsets, checksums and file numbers differ each time.
    fn kind(&self) -> String {
        self.fault.replace(|c: char| c.is_ascii_digit(), "")
    }

    fn is_recent_at(&self, later: &Self) -> bool {
        later.found_ms.abs_diff(self.found_ms) < WINDOW_HOURS * 60 * 60 * 1_000
    }
}

/// The file's contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Repairs {
    version: u32,
    build: String,
    /// The fault of the store that awaits its repair.
    pub(crate) pending: Option<Incident>,
    /// Recent repairs, the oldest first.
    #[serde(default)]
    pub(crate) repaired: Vec<Incident>,
    /// Whether a fault after a verified repair counts as another one, whatever its description.
    #[serde(skip)]
    verified_apart: bool,
}

/// Notes that a node's store has passed a full check, so its repairs so far have helped.
pub(crate) fn record_verified(data: &Path) {
    let mut repairs = Repairs::read(data);
    if repairs.pending.take().is_none() && repairs.repaired.iter().all(|incident| incident.verified)
    {
        return;
    }
    repairs.repaired.iter_mut().for_each(|incident| incident.verified = true);
    if let Err(why) = open_disk(data).and_then(|disk| repairs.write(disk.as_ref())) {
        tracing::warn!("{why:#}");
    }
}

impl Repairs {
    fn new(build: &str) -> Self {
        Self {
            version: VERSION,
            build: build.to_owned(),
            pending: None,
            repaired: Vec::new(),
            verified_apart: false,
        }
    }

    /// For sled, where unrelated corruption has the same description: it silently drops unreadable data.
    pub(crate) fn set_verified_apart(&mut self) {
        self.verified_apart = true;
    }

    /// Reads the record of a data folder. It is empty if it is missing, unreadable, or another build's.
    pub(crate) fn read(data: &Path) -> Self {
        let read = match roost_config::read_text(&data.join(FILE)) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Self::new(BUILD),
            text => text
                .map_err(anyhow::Error::from)
                .and_then(|text| Ok(roost_config::parse_toml(&text)?)),
        };
        let read: Option<Self> =
            read.inspect_err(|why| tracing::warn!("ignoring {FILE}: {why:#}")).ok();
        read.filter(|it| it.version == VERSION && it.build == BUILD)
            .unwrap_or_else(|| Self::new(BUILD))
    }

    /// Replaces the file durably.
    pub(crate) fn write(&self, disk: &dyn Disk) -> anyhow::Result<()> {
        replace(disk, FILE, &toml::to_string(self)?).with_context(|| format!("cannot write {FILE}"))
    }

    /// Adds a repair that has been carried out.
    pub(crate) fn finish(&mut self, incident: Incident) {
        self.repaired.retain(|earlier| earlier.is_recent_at(&incident));
        self.repaired.push(incident);
        self.pending = None;
    }

    /// Refuses a repair that earlier ones show to be futile, with the reason and what the operator can do.
    pub(crate) fn admit(&self, incident: &Incident, data: &Path) -> anyhow::Result<()> {
        let mut recent = self.repaired.iter().filter(|earlier| earlier.is_recent_at(incident));
        let is_same = |earlier: &Incident| {
            earlier.kind() == incident.kind() && !(earlier.verified && self.verified_apart)
        };
        let why = if recent.clone().any(is_same) {
            "the same fault came back after a repair".to_owned()
        } else if recent.nth(MAX_REPAIRS - 1).is_some() {
            format!("this node was repaired {MAX_REPAIRS} times in {WINDOW_HOURS} hours")
        } else {
            return Ok(());
        };
        let [record, copies] =
            [FILE, quarantine::FOLDER].map(|name| -> PathBuf { data.join(name) });
        bail!(
            "self-repair has stopped because {why}: {}. The corrupt files are left in place; earlier ones are in {} \
             unless their space was needed. If only this node is affected, check its disk and memory, or replace it; \
             if all are, report a defect in Roost. To allow another repair, delete {} and start the node",
            incident.fault,
            copies.display(),
            record.display()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 60 * 60 * 1_000;

    fn at(hours: u64, fault: &str) -> Incident {
        Incident { found_ms: hours * HOUR, ..Incident::now(fault) }
    }

    #[test]
    fn a_fault_that_returns_within_a_day_is_not_repaired_again() {
        let (mut repairs, data) = (Repairs::new(BUILD), Path::new("data"));
        repairs.finish(at(1, "table 7 has checksum 123"));
        let refused =
            repairs.admit(&at(24, "table 12 has checksum 9"), data).unwrap_err().to_string();
        assert!(
            refused.contains("the same fault") && refused.contains("data/repairs.toml"),
            "{refused}"
        );
        repairs.admit(&at(2, "a file is gone"), data).unwrap();
        repairs.admit(&at(25, "table 7 has checksum 123"), data).unwrap();
    }

    #[test]
    fn on_sled_a_fault_after_a_verified_repair_is_another_one() {
        let folder = tempfile::tempdir().unwrap();
        let (data, mut repairs) = (folder.path(), Repairs::new(BUILD));
        repairs.finish(at(1, "a"));
        repairs.set_verified_apart();
        assert!(repairs.admit(&at(2, "a"), data).is_err());
        repairs.write(open_disk(data).unwrap().as_ref()).unwrap();
        record_verified(data);
        let mut repairs = Repairs::read(data);
        assert!(repairs.admit(&at(2, "a"), data).is_err());
        repairs.set_verified_apart();
        repairs.admit(&at(2, "a"), data).unwrap();
    }

    #[test]
    fn different_faults_are_repaired_five_times_a_day() {
        let (mut repairs, data) = (Repairs::new(BUILD), Path::new("data"));
        for (hour, fault) in (1..).zip(["a", "b", "c", "d", "e"]) {
            repairs.admit(&at(hour, fault), data).unwrap();
            repairs.finish(at(hour, fault));
        }
        assert!(repairs.admit(&at(6, "f"), data).unwrap_err().to_string().contains("5 times"));
        repairs.admit(&at(25, "f"), data).unwrap();
        repairs.finish(at(25, "f"));
        assert_eq!(repairs.repaired.len(), MAX_REPAIRS);
    }

    #[test]
    fn the_record_keeps_its_format_and_counts_for_its_own_build_only() {
        let folder = tempfile::tempdir().unwrap();
        let (data, disk) = (folder.path(), open_disk(folder.path()).unwrap());
        let mut repairs = Repairs::new("0.1.0");
        repairs.finish(at(1, "a"));
        repairs.pending = Some(at(2, "b"));
        repairs.write(disk.as_ref()).unwrap();
        let golden = "version = 1\nbuild = \"0.1.0\"\n\n[pending]\nfound_ms = 7200000\nfault = \"b\"\n\n\
                      [[repaired]]\nfound_ms = 3600000\nfault = \"a\"\n";
        assert_eq!(std::fs::read_to_string(data.join(FILE)).unwrap(), golden);

        repairs.build = format!("before {BUILD}");
        repairs.write(disk.as_ref()).unwrap();
        assert_eq!(Repairs::read(data), Repairs::new(BUILD));
        repairs.build = BUILD.to_owned();
        repairs.write(disk.as_ref()).unwrap();
        assert_eq!(Repairs::read(data), repairs);
    }
}
