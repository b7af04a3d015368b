//! Determines the commit for `roost --version`.
//!
//! It comes from a packager's `ROOST_COMMIT`, from the `.commit` that `git archive` fills in, or from Git. It is omitted
//! if unknown, and in debug builds, which would otherwise recompile after each commit.

#![allow(clippy::print_stdout, reason = "this is how a build script speaks to Cargo")]

use std::path::Path;
use std::process::Command;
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
    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    let from_git = || if is_debug { None } else { git_commit() };
    let version = match from_env.or_else(archive_commit).or_else(from_git) {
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

/// The checkout's commit, marked if the working tree is dirty.
fn git_commit() -> Option<String> {
    // Ignore an unrelated repository that the sources were unpacked in.
    let top = git(&["rev-parse", "--show-toplevel"])?;
    if fs::canonicalize(top).ok()? != fs::canonicalize(ROOT).ok()? {
        return None;
    }
    // What changes with a commit, and the sources, which are compiled anyway when they change.
    let git_files = ["HEAD", "logs/HEAD"].map(|name| git(&["rev-parse", "--git-path", name]));
    let sources = [
        "Cargo.lock",
        "client",
        "cluster",
        "protocol",
        "prove",
        "raft",
        "search",
        "src",
        "storage",
    ];
    for path in git_files.iter().flatten().map(String::as_str).chain(sources) {
        // A missing path would rerun this script on every build.
        let path = Path::new(ROOT).join(path);
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    let abbrev = format!("--abbrev={DIGITS}");
    git(&["describe", "--always", "--exclude=*", &abbrev, "--dirty=-modified"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").current_dir(ROOT).args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    (output.status.success() && !text.trim().is_empty()).then(|| text.trim().to_owned())
}
