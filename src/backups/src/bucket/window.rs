//! Reads an object like a file, through one window of memory for each bucket, so that a download needs no disk space.

use std::fmt;
use std::io::{self, ErrorKind, Write as _};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::Bucket;

/// The length of one request.
const WINDOW_BYTES: u64 = 8 << 20;

/// The range that was read last.
#[derive(Default)]
pub(super) struct Window {
    name: String,
    object_len: u64,
    start: u64,
    bytes: Vec<u8>,
}

impl fmt::Debug for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Window").field("name", &self.name).finish_non_exhaustive()
    }
}

pub(super) type Shared = Mutex<Window>;

/// An object. Its methods block, so they must not run on the runtime's own threads.
#[derive(Debug, Clone)]
pub(crate) struct Object {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) name: String,
    pub(crate) runtime: Handle,
}

impl Object {
    fn load(&self, window: &mut Window, start: u64) -> io::Result<()> {
        *window = Window::default();
        let (end, mut bytes) = (Some(start + WINDOW_BYTES), Vec::new());
        let download = self.bucket.download(&self.name, start, end, &mut bytes);
        let object_len =
            self.runtime.block_on(download).map_err(|why| io::Error::other(format!("{why:#}")))?;
        *window = Window { name: self.name.clone(), object_len, start, bytes };
        Ok(())
    }

    pub(crate) fn len(&self) -> io::Result<u64> {
        let mut window = self.bucket.window.lock();
        if window.name != self.name {
            self.load(&mut window, 0)?;
        }
        Ok(window.object_len)
    }

    pub(crate) fn read_at(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        if offset.saturating_add(buffer.len() as u64) > self.len()? {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let mut window = self.bucket.window.lock();
        while !buffer.is_empty() {
            let start = offset - offset % WINDOW_BYTES;
            if window.name != self.name || window.start != start {
                self.load(&mut window, start)?;
            }
            let rest = window.bytes.get((offset - start) as usize..).filter(|it| !it.is_empty());
            offset += buffer.write(rest.ok_or(ErrorKind::UnexpectedEof)?)? as u64;
        }
        Ok(())
    }
}
