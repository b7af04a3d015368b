//! The output and exit codes of commands.

mod access;
mod bench;
mod commands;
mod limits;
mod open_files;
mod dev;
mod tail;
mod team;
mod user;
mod names;
mod applications;
pub(crate) mod search;
mod webhook;
mod policy;
mod queue;
mod retention;
mod disk;
#[cfg(target_os = "linux")]
mod verify;
mod versions;
