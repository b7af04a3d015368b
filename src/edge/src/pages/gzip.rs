//! The pages' files in compressed form. Each is compressed once, when it is first requested.

use std::collections::BTreeMap;

use bytes::Bytes;
use flate2::Compression;
use rust_embed::EmbeddedFile;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use crate::http::compression::gzip;

/// By the hash of the content, since a debug build's files change.
static COMPRESSED: Mutex<BTreeMap<[u8; 32], Bytes>> = Mutex::const_new(BTreeMap::new());

/// A file's compressed content; `None` while the runtime shuts down.
pub(super) async fn of(file: &EmbeddedFile) -> Option<Bytes> {
    let hash = file.metadata.sha256_hash();
    let mut compressed = COMPRESSED.lock().await;
    if let Some(bytes) = compressed.get(&hash) {
        return Some(bytes.clone());
    }
    let content = file.data.clone();
    // The task holds the lock, so that its work is kept even if the request is cancelled.
    let task = spawn_blocking(move || {
        let bytes = Bytes::from(gzip(&content, Compression::default()).ok()?);
        compressed.insert(hash, bytes.clone());
        Some(bytes)
    });
    task.await.ok()?
}
