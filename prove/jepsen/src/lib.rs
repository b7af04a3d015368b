//! Real nodes, real faults: starts a cluster of `roost serve` processes, each in a network namespace of its own, drives
//! clients over QUIC and WebSocket against all of them, injects faults, then reads everything and checks the history
//! against the guarantees.
//!
//! Everything lives in namespaces that belong to this process tree (`sandbox`): processes, mounts and networks end with
//! it, also when it is killed. What is left is a scratch folder, which the next run or `clean` removes.
//!
//! The server's own `roost prove` runs the same with whatever the machine allows ([`prove`]).
//!
//! Reading order: `sandbox`, `network`, `links`, `disk`, `lasting`, `clocks`, `cluster`, `recorder`, `tried`, `clients`,
//! `nemesis`, `finish`, `page`, `run`; `sites`, for a hub and its sites; and `crash_cycles`, which tests power loss with `engines` and `stores` alone.

mod clients;
mod clocks;
mod cluster;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "nothing mounts it there"))]
mod disk;
mod engines;
mod finish;
mod lasting;
mod links;
mod crash_cycles;
mod nemesis;
mod network;
mod options;
mod page;
mod proof;
mod recorder;
mod run;
mod sandbox;
mod shell;
mod sites;
mod stores;
mod tried;
mod engine_trace;

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser;

use options::{Arguments, Command};

pub use proof::{Proof, prove};

/// Runs the command line.
///
/// # Errors
/// Any failure that prevented a verdict.
pub fn main() -> anyhow::Result<ExitCode> {
    match Arguments::parse().command {
        Command::Clean => {
            sandbox::clean()?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Engines(_) | Command::Stores(_) if !sandbox::inside() => {
            Err(sandbox::enter(std::env::current_exe()?))
        }
        Command::Engines(options) => crash_cycles::run::<engines::Reported>(&options),
        Command::EngineWriter(part) => engines::write(&part).map(|()| ExitCode::SUCCESS),
        Command::EngineReader(part) => engines::read(&part).map(|()| ExitCode::SUCCESS),
        Command::Stores(options) => crash_cycles::run::<stores::Reported>(&options),
        Command::StoreWriter(part) => stores::write(&part).map(|()| ExitCode::SUCCESS),
        Command::StoreReader(part) => stores::read(&part).map(|()| ExitCode::SUCCESS),
        Command::Run(options) => {
            if !sandbox::inside() {
                // Does not return: this process becomes the sandbox's parent.
                return Err(sandbox::enter(options.binary()?));
            }
            block_on(run::run(*options))
        }
    }
}

fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.context("cannot start the runtime")?.block_on(work)
}
