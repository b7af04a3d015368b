//! Limits on what commands read from nodes and from traces.

use std::io::Read as _;

use anyhow::ensure;
use bytes::Bytes;
use flate2::read::GzDecoder;
use reqwest::Response;
use roost_storage::messages::MAX_BODY_BYTES;

/// Longest response of a node, or line of an export, in bytes. Exports and backups are streamed, and have any length.
pub const MAX_RESPONSE_BYTES: usize = 16 * 1024 * 1024;
/// Longest line of a trace, in bytes: a body and the other columns.
pub const MAX_TRACE_LINE_BYTES: usize = MAX_BODY_BYTES + 4_096;
/// Longest trace, in bytes of uncompressed UTF-8. Its messages are held in memory.
pub const MAX_TRACE_BYTES: usize = 1024 * 1024 * 1024;
/// Longest line of an import, in bytes.
pub const MAX_IMPORT_LINE_BYTES: usize = 16 * 1024 * 1024;
/// Longest file in a Slack export, in uncompressed bytes. One at a time is held in memory.
pub const MAX_SLACK_FILE_BYTES: usize = 128 * 1024 * 1024;

fn check_response(bytes: usize) -> anyhow::Result<()> {
    ensure!(
        bytes <= MAX_RESPONSE_BYTES,
        "the response is longer than the limit of {MAX_RESPONSE_BYTES} bytes"
    );
    Ok(())
}

/// Decompresses a response's body, within the limit.
pub(crate) fn inflate_response(gzipped: &[u8]) -> anyhow::Result<Vec<u8>> {
    let mut body = Vec::new();
    check_response(
        GzDecoder::new(gzipped).take(MAX_RESPONSE_BYTES as u64 + 1).read_to_end(&mut body)?,
    )?;
    Ok(body)
}

/// Appends a chunk to a response body, enforcing the size limit.
pub fn append_response(body: &mut Vec<u8>, data: &[u8]) -> anyhow::Result<()> {
    check_response(body.len() + data.len())?;
    body.extend_from_slice(data);
    Ok(())
}

/// Reads a response's body, within the limit.
pub async fn read_response(mut response: Response) -> anyhow::Result<Bytes> {
    let mut body = Vec::new();
    while let Some(data) = response.chunk().await? {
        append_response(&mut body, &data)?;
    }
    Ok(body.into())
}
