//! Determines the commit for `roost --version`.
//!
//! It comes from a packager's `ROOST_COMMIT`, or from the `.commit` that `git archive` fills in. Git is not asked, since
//! every commit would then recompile this crate and all that depend on it.

#![allow(clippy::print_stdout, reason = "this is how a build script speaks to Cargo")]

use std::path::Path;
use std::{env, fs};

/// Length of the abbreviated commit hash.
const DIGITS: usize = 10;
/// The repository's root, from this crate's folder.
const ROOT: &str = "../..";

fn main() {
    println!("cargo::rerun-if-env-changed=ROOST_COMMIT");
    println!("cargo::rerun-if-changed={ROOT}/.commit");
    let from_env = env::var("ROOST_COMMIT").ok().filter(|commit| !commit.is_empty());
    let version = env::var("CARGO_PKG_VERSION").unwrap_or_default();
    let version = match from_env.or_else(archive_commit) {
        Some(commit) => format!("{version} ({commit})"),
        None => version,
    };
    // `cargo run` hands this on to `roost`, which warns of a `ROOST_` variable that it does not know.
    println!("cargo::rustc-env=BUILD_VERSION={version}");
}

/// The commit that `git archive` substituted.
fn archive_commit() -> Option<String> {
    let text = fs::read_to_string(Path::new(ROOT).join(".commit")).ok()?;
    let commit = text.trim().get(..DIGITS)?;
    commit.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| commit.to_owned())
}
