//! The last key set that a provider has published, as a file in the data directory.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use data_encoding::HEXLOWER;
use roost_cluster::host;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// The copy of one set.
pub(super) struct Copy {
    path: PathBuf,
    /// What this process has saved.
    saved: Option<String>,
    /// Whether this process has neither fetched the set nor read the file.
    is_unread: bool,
}

pub(super) fn is_key_set(text: &str) -> bool {
    serde_json::from_str::<Value>(text).is_ok_and(|set| set["keys"].is_array())
}

impl Copy {
    pub(super) fn of(data: &Path, url: &str) -> Self {
        let name = format!("jwks-{}.json", HEXLOWER.encode(&Sha256::digest(url)[..8]));
        Self { path: data.join(name), saved: None, is_unread: true }
    }

    /// What an earlier process has saved, once.
    pub(super) async fn take_earlier(&mut self) -> Option<String> {
        let path = std::mem::take(&mut self.is_unread).then(|| self.path.clone())?;
        host::run_blocking(move || fs::read_to_string(path)).await.ok()?.ok()
    }

    pub(super) async fn save(&mut self, set: String) {
        self.is_unread = false;
        if self.saved.as_ref() == Some(&set) {
            return;
        }
        let (path, text) = (self.path.clone(), set.clone());
        match host::run_blocking(move || write(&path, &text)).await.and_then(|written| written) {
            Ok(()) => self.saved = Some(set),
            Err(why) => tracing::warn!(%why, "token_jwks: cannot save {}", self.path.display()),
        }
    }
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    if fs::read_to_string(path).is_ok_and(|known| known == text) {
        return Ok(());
    }
    let temporary = path.with_extension("new");
    let written = fs::File::create(&temporary).and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    });
    // The earlier copy may have a key that is withdrawn.
    written.inspect_err(|_| drop((fs::remove_file(path), fs::remove_file(&temporary))))?;
    path.parent().map_or(Ok(()), |folder| fs::File::open(folder)?.sync_all())
}
