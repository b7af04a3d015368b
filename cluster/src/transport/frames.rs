//! Multiplexed request and response frames on a byte stream. Responses may arrive in any order.
//!
//! ```text
//! frame   length u32 | call u64 | as many bytes as the length says
//! ```
//!
//! Integers are big-endian. A response carries the request ID that the caller chose.

use std::io::{self, IoSlice};

use bytes::{BufMut as _, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::wire::MAX_FRAME_BYTES;

/// A long frame, such as a part of a file, yields the thread after each slice of this size. Copying and encrypting all of
/// it takes milliseconds, for which every send on that thread would wait.
const SLICE_BYTES: usize = 128 * 1024;

/// Counts bytes of a frame, and yields between its slices.
async fn pace(since_yield: &mut usize, bytes: usize) {
    *since_yield += bytes;
    if *since_yield >= SLICE_BYTES {
        *since_yield = 0;
        tokio::task::yield_now().await;
    }
}

/// A frame header.
#[derive(Debug, Clone, Copy)]
pub(super) struct Header {
    pub(super) call: u64,
    pub(super) len: u32,
}

fn check_len(len: usize) -> io::Result<u32> {
    let known = u32::try_from(len).ok().filter(|_| len <= MAX_FRAME_BYTES);
    let reason = || format!("a frame of {len} bytes exceeds the limit of {MAX_FRAME_BYTES}");
    known.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, reason()))
}

/// Reads a frame header.
pub(super) async fn read_header(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Header> {
    let len = check_len(from.read_u32().await? as usize)?;
    Ok(Header { len, call: from.read_u64().await? })
}

/// Reads a frame body into a new buffer.
pub(super) async fn read_body(
    from: &mut (impl AsyncRead + Unpin),
    header: Header,
) -> io::Result<Bytes> {
    let len = header.len as usize;
    // Skip zeroing the buffer, since large bodies make up much of the traffic.
    let mut body = Vec::with_capacity(len).limit(len);
    let mut since_yield = 0;
    while body.has_remaining_mut() {
        match from.read_buf(&mut body).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            read => pace(&mut since_yield, read).await,
        }
    }
    Ok(body.into_inner().into())
}

/// Writes a frame from several buffers. Not cancel-safe: nothing may be written after a cancellation.
pub(super) async fn write(
    to: &mut (impl AsyncWrite + Unpin),
    call: u64,
    body: &[Bytes],
) -> io::Result<()> {
    let len = check_len(body.iter().map(Bytes::len).sum())?.to_be_bytes();
    let call = call.to_be_bytes();
    let buffers = [&len[..], &call].into_iter().chain(body.iter().map(|buffer| &buffer[..]));
    let mut slices: Vec<_> = buffers.map(IoSlice::new).collect();
    let (mut rest, mut since_yield) = (&mut slices[..], 0);
    while !rest.is_empty() {
        let written = to.write_vectored(rest).await?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut rest, written);
        pace(&mut since_yield, written).await;
    }
    to.flush().await
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<(u64, Bytes)> {
        let header = read_header(from).await?;
        Ok((header.call, read_body(from, header).await?))
    }

    #[tokio::test]
    async fn a_frame_keeps_its_bytes() {
        let mut written = Vec::new();
        let body = ["hi", "", "!"].map(Bytes::from);
        write(&mut written, 258, &body).await.unwrap();
        assert_eq!(written, b"\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x01\x02hi!");
    }

    #[tokio::test]
    async fn frames_arrive_whole_however_little_goes_at_a_time() {
        let (mut to, mut from) = tokio::io::duplex(5);
        let sent = [(1, vec!["the first", " one"]), (2, vec![]), (7, vec!["last"])];
        let writing = tokio::spawn(async move {
            for (call, body) in sent {
                let body: Vec<Bytes> = body.into_iter().map(Bytes::from).collect();
                write(&mut to, call, &body).await.unwrap();
            }
        });
        for (call, body) in [(1, "the first one"), (2, ""), (7, "last")] {
            assert_eq!(read(&mut from).await.unwrap(), (call, Bytes::from(body)));
        }
        writing.await.unwrap();
        assert_eq!(read(&mut from).await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn a_long_frame_lets_other_tasks_run_although_its_stream_is_ready() {
        let (mut written, long) = (Vec::new(), [Bytes::from(vec![0; 2 * SLICE_BYTES])]);
        assert!(write(&mut Vec::new(), 1, &long).now_or_never().is_none());
        write(&mut written, 1, &long).await.unwrap();
        assert!(read(&mut &written[..]).now_or_never().is_none());
        assert!(write(&mut written, 1, &[long[0].slice(..1_000)]).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_frame_that_is_too_long_is_refused_by_its_head() {
        let len = u32::try_from(MAX_FRAME_BYTES + 1).unwrap();
        let header = [&len.to_be_bytes()[..], &[0; 8]].concat();
        let error = read_header(&mut &header[..]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        let long = vec![0; MAX_FRAME_BYTES + 1].into();
        let mut written = Vec::new();
        assert!(write(&mut written, 1, &[long]).await.is_err());
        assert!(written.is_empty());
    }

    #[tokio::test]
    async fn a_body_that_ends_early_is_an_error() {
        let cut = b"\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x01hi";
        let error = read(&mut &cut[..]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}
