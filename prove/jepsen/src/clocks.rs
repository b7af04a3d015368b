//! Clock skew injection: `libfaketime` is preloaded into each node and reads an offset from a file. Only the wall clock
//! moves, not the monotonic one.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

/// How far a clock is moved at most, in milliseconds.
pub(crate) const MAX_OFFSET_MS: i64 = 90_000;

/// Locates Debian's `libfaketime` on any architecture.
fn library() -> anyhow::Result<PathBuf> {
    let found = fs::read_dir("/usr/lib")?
        .filter_map(Result::ok)
        .map(|folder| folder.path().join("faketime/libfaketimeMT.so.1"))
        .find(|path| path.exists());
    found.context("libfaketime is not installed (Debian: apt-get install libfaketime)")
}

/// The environment variables that make the server's clock follow a file.
pub(crate) fn environment(file: &Path) -> anyhow::Result<Vec<(&'static str, PathBuf)>> {
    set(file, 0)?;
    Ok(vec![
        ("LD_PRELOAD", library()?),
        ("FAKETIME_TIMESTAMP_FILE", file.to_owned()),
        // The file's poll interval, in seconds.
        ("FAKETIME_CACHE_DURATION", "1".into()),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".into()),
        ("DONT_FAKE_MONOTONIC", "1".into()),
    ])
}

/// Sets a clock's offset. It takes effect within a second.
pub(crate) fn set(file: &Path, offset_ms: i64) -> anyhow::Result<()> {
    // Write and rename, so that a partial file is never read.
    let draft = file.with_extension("draft");
    fs::write(&draft, format!("{:+}.{:03}\n", offset_ms / 1_000, offset_ms.abs() % 1_000))?;
    fs::rename(draft, file)?;
    Ok(())
}
