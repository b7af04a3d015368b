//! `roost prove`: lets users test their server binary with the faults that their machine supports.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Parser as _;

use crate::disk::LossyDisk;
use crate::nemesis::Kind;
use crate::options::Options;
use crate::run::print_line;
use crate::{block_on, network, run, sandbox};

/// Faults that work on any machine.
const PORTABLE_FAULTS: [Kind; 12] = [
    Kind::Kill,
    Kind::KillLeader,
    Kind::KillAll,
    Kind::Pause,
    Kind::PauseLeader,
    Kind::Restart,
    Kind::Damage,
    Kind::Replace,
    Kind::HandOver,
    Kind::Move,
    Kind::BackUp,
    Kind::LongPause,
];
/// Faults that run first in a network namespace, so that a short run checks delivery during a fault and repeated
/// effects.
const FIRST: [Kind; 2] = [Kind::CutOff, Kind::LostResponses];
/// Faults that need a network namespace.
const NAMESPACE_FAULTS: [Kind; 1] = [Kind::Partition];
/// Faults that need the user-space file system.
const DISK_FAULTS: [Kind; 2] = [Kind::PowerLoss, Kind::PowerLossAll];

/// The options of `roost prove`.
#[derive(Debug, Clone)]
pub struct Proof {
    /// The binary under test.
    pub program: PathBuf,
    /// The duration of fault injection.
    pub time: Duration,
    /// The cluster size.
    pub nodes: u64,
    /// How many sites a hub gets; 0 for one cluster alone.
    pub sites: u64,
    /// The random seed; generated if absent.
    pub seed: Option<u64>,
    /// The folder that gets the page, the history and the nodes' logs.
    pub out: PathBuf,
}

/// Runs nodes and clients under faults, and returns whether every promise held.
///
/// If the machine allows it, the process re-executes itself in new namespaces, so its command line must lead here again.
///
/// # Errors
/// Any failure that prevented a verdict.
pub fn prove(proof: Proof) -> anyhow::Result<bool> {
    if !sandbox::inside() && sandbox::is_possible() {
        return Err(sandbox::enter(proof.program));
    }
    if !sandbox::inside() {
        // macOS has only 127.0.0.1 unless somebody adds more.
        TcpListener::bind((network::address(1), 0)).context(
            "the nodes need the loopback addresses 127.0.77.1 to 127.0.77.200; on macOS, add them with: \
             for n in $(seq 200); do sudo ifconfig lo0 alias 127.0.77.$n; done",
        )?;
    }
    let scratch = match sandbox::inside() {
        true => sandbox::scratch(),
        false => std::env::temp_dir().join(format!("roost-proof-{}", std::process::id())),
    };
    let Proof { program, time, nodes, sites, seed, out } = proof;
    let faults = if sites == 0 { possible_faults(&scratch) } else { Vec::new() };
    let defaults = Options::try_parse_from(["prove"])?;
    let options =
        Options { binary: Some(program), nodes, sites, time, faults, seed, out, ..defaults };
    block_on(run::run_in(options, scratch))
}

/// The faults for one cluster. Says which this machine does not allow.
fn possible_faults(scratch: &Path) -> Vec<Kind> {
    let mut faults = PORTABLE_FAULTS.to_vec();
    let mut missing = Vec::new();
    if sandbox::inside() {
        faults = [&FIRST[..], &faults, &NAMESPACE_FAULTS].concat();
    } else {
        // The only fault here during which delivery is checked comes first.
        faults.sort_by_key(|kind| !kind.awaits_delivery());
        missing.push("cut connections (needs Linux with ip and nft, and user namespaces or root)");
    }
    match has_disks(scratch) {
        true => {
            // Early enough for a short run.
            faults.insert(FIRST.len(), Kind::HungDisk);
            faults.extend(DISK_FAULTS);
        }
        false => missing.push("lost unsynced writes or hung disks (needs Linux with FUSE)"),
    }
    for what in missing {
        print_line(&format!("this machine allows no {what}"));
    }
    faults
}

/// Whether a disk that can lose its power can be mounted here.
fn has_disks(scratch: &Path) -> bool {
    let path = scratch.join("trial");
    std::fs::create_dir_all(&path).is_ok() && LossyDisk::mount(&path).is_ok()
}
