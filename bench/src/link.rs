//! A buffered TCP connection that all protocols share, so that the load generator treats every system alike.
//!
//! The generator competes with the servers for the same cores. It therefore parses frames in place, and only the parts
//! that the workload needs.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roost_tools::bench::delivery::{Device, Inbox};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Free space in the input buffer before each read.
const READ_BYTES: usize = 16 * 1024;
/// Users that log in at once.
const CONCURRENT_LOGINS: usize = 128;
/// How long a response may take outside the measured load.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the length of the input's first frame, if that frame is complete.
pub(crate) type Framing = fn(&[u8]) -> Option<usize>;

/// A connection to a server on this machine.
pub(crate) struct Link {
    socket: TcpStream,
    input: Vec<u8>,
    /// The bytes for the next [`Self::flush`].
    pub(crate) output: Vec<u8>,
}

impl Link {
    pub(crate) async fn open(port: u16) -> anyhow::Result<Self> {
        let socket = TcpStream::connect(("127.0.0.1", port)).await;
        let socket = socket.with_context(|| format!("cannot connect to port {port}"))?;
        socket.set_nodelay(true)?;
        // A benchmark opens more connections than there are ports, so none may stay in TIME_WAIT.
        socket.set_zero_linger()?;
        Ok(Self { socket, input: Vec::new(), output: Vec::new() })
    }

    pub(crate) async fn flush(&mut self) -> anyhow::Result<()> {
        self.socket.write_all(&self.output).await?;
        self.output.clear();
        Ok(())
    }

    /// Waits until the input starts with a complete frame, and returns its length. Cancel-safe.
    async fn fill(&mut self, framing: Framing) -> anyhow::Result<usize> {
        loop {
            if let Some(length) = framing(&self.input) {
                return Ok(length);
            }
            self.input.reserve(READ_BYTES);
            let read = self.socket.read_buf(&mut self.input).await?;
            ensure!(read > 0, "the server closed the connection");
        }
    }

    /// Flushes, and returns the next frame.
    pub(crate) async fn next(&mut self, framing: Framing) -> anyhow::Result<Vec<u8>> {
        self.flush().await?;
        let length =
            timeout(RESPONSE_TIMEOUT, self.fill(framing)).await.context("no response")??;
        Ok(self.input.drain(..length).collect())
    }

    /// Waits for a frame, then passes each complete one to `handle`, with the output buffer. Cancel-safe.
    pub(crate) async fn frames(
        &mut self,
        framing: Framing,
        mut handle: impl FnMut(&[u8], &mut Vec<u8>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (mut start, mut next) = (0, Some(self.fill(framing).await?));
        while let Some(length) = next {
            handle(&self.input[start..start + length], &mut self.output)?;
            start += length;
            next = framing(&self.input[start..]);
        }
        self.input.drain(..start);
        Ok(())
    }
}

/// A logged-in user's protocol state. The methods are those of [`Device`], and append requests to `output`.
pub(crate) trait Protocol: Send + 'static {
    const FRAMING: Framing;
    fn send(&mut self, to: Option<usize>, body: &str, output: &mut Vec<u8>) -> anyhow::Result<()>;
    fn acknowledge(&mut self, last: bool, output: &mut Vec<u8>) -> anyhow::Result<()>;
    fn handle(
        &mut self,
        frame: &[u8],
        inbox: &mut Inbox,
        output: &mut Vec<u8>,
    ) -> anyhow::Result<()>;
}

/// A device of the delivery workload.
pub(crate) struct Client<P> {
    pub(crate) link: Link,
    pub(crate) protocol: P,
}

impl<P: Protocol> Device for Client<P> {
    fn send(&mut self, to: Option<usize>, body: &str) -> anyhow::Result<()> {
        self.protocol.send(to, body, &mut self.link.output)
    }

    fn acknowledge(&mut self, last: bool) -> anyhow::Result<()> {
        self.protocol.acknowledge(last, &mut self.link.output)
    }

    async fn flush(&mut self) -> anyhow::Result<()> {
        self.link.flush().await
    }

    async fn receive(&mut self, inbox: &mut Inbox) -> anyhow::Result<()> {
        let protocol = &mut self.protocol;
        self.link.frames(P::FRAMING, |frame, output| protocol.handle(frame, inbox, output)).await
    }
}

/// Logs in users `0..users`, several at a time.
pub(crate) async fn log_in_all<T>(
    users: usize,
    log_in: impl AsyncFn(usize) -> anyhow::Result<T>,
) -> anyhow::Result<Vec<T>> {
    stream::iter(0..users).map(|user| log_in(user)).buffered(CONCURRENT_LOGINS).try_collect().await
}

/// The position of the first `pattern`, which is not empty.
pub(crate) fn find(bytes: &[u8], pattern: &[u8]) -> Option<usize> {
    let mut from = 0;
    loop {
        // The standard library searches a `BufRead` with `memchr`, which is much faster than a loop.
        let skipped = std::io::BufRead::skip_until(&mut &bytes[from..], pattern[0]).ok()?;
        from += skipped;
        if skipped == 0 {
            return None;
        }
        if bytes[from - 1..].starts_with(pattern) {
            return Some(from - 1);
        }
    }
}

/// A decimal number.
pub(crate) fn decimal(digits: &[u8]) -> Option<usize> {
    str::from_utf8(digits).ok()?.parse().ok()
}
