//! The pages' files in compressed form. Each is compressed once, when it is first requested.

use std::collections::BTreeMap;
use std::io::Write as _;

use axum::http::HeaderMap;
use axum::http::header::ACCEPT_ENCODING;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use rust_embed::EmbeddedFile;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// By the hash of the content, since a debug build's files change.
static COMPRESSED: Mutex<BTreeMap<[u8; 32], Bytes>> = Mutex::const_new(BTreeMap::new());

/// Whether a request lists gzip with a weight above zero.
pub(super) fn is_accepted(headers: &HeaderMap) -> bool {
    let lines = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        name.trim().eq_ignore_ascii_case("gzip")
            && weight.bytes().any(|digit| matches!(digit, b'1'..=b'9'))
    })
}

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
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&content).ok()?;
        let bytes = Bytes::from(encoder.finish().ok()?);
        compressed.insert(hash, bytes.clone());
        Some(bytes)
    });
    task.await.ok()?
}
