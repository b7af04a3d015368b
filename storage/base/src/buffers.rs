//! A buffer pool for file parts.
//!
//! One thread reads a part and another drops it. The allocator reclaims such memory only after about a hundred more
//! large allocations on the first thread, so without reuse a long download leaves hundreds of MiB behind.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::limits::MAX_PART_BYTES;

/// Maximum idle buffers.
const MAX_SPARE: usize = 8;
/// Smaller requests bypass the pool.
const MIN_POOLED_BYTES: usize = 64 * 1024;

/// The spare buffers.
#[derive(Debug, Default)]
pub(crate) struct Buffers(Arc<Mutex<Vec<Vec<u8>>>>);

struct PooledBuffer(Vec<u8>, Buffers);

impl Buffers {
    /// A buffer of the given length, which `fill` must write completely.
    pub(crate) fn filled(
        &self,
        len: usize,
        fill: impl FnOnce(&mut [u8]) -> io::Result<()>,
    ) -> io::Result<Bytes> {
        if len < MIN_POOLED_BYTES {
            let mut bytes = vec![0; len];
            return fill(&mut bytes).map(|()| bytes.into());
        }
        let spare = self.0.lock().pop();
        let buffer = spare.unwrap_or_else(|| Vec::with_capacity(MAX_PART_BYTES as usize));
        let mut pooled = PooledBuffer(buffer, Self(Arc::clone(&self.0)));
        pooled.0.resize(len, 0);
        fill(&mut pooled.0).map(|()| Bytes::from_owner(pooled))
    }
}

impl AsRef<[u8]> for PooledBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for PooledBuffer {
    fn drop(&mut self) {
        let mut spare = self.1.0.lock();
        if spare.len() < MAX_SPARE {
            spare.push(std::mem::take(&mut self.0));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(buffers: &Buffers, len: usize, byte: u8) -> Bytes {
        let fill = |bytes: &mut [u8]| {
            bytes.fill(byte);
            Ok(())
        };
        buffers.filled(len, fill).unwrap()
    }

    #[test]
    fn a_buffer_is_used_again_only_after_its_last_slice_and_few_are_kept() {
        let buffers = Buffers::default();
        let slice = filled(&buffers, 2 * MIN_POOLED_BYTES, 1).slice(..3);
        let other = filled(&buffers, MIN_POOLED_BYTES, 2);
        assert_eq!((&slice[..], other[0]), (&[1; 3][..], 2));
        let address = slice.as_ptr();
        drop(slice);
        let again = filled(&buffers, MIN_POOLED_BYTES, 3);
        assert_eq!((again.as_ptr(), &again[..]), (address, &[3; MIN_POOLED_BYTES][..]));
        drop(Vec::from_iter((0..20).map(|_| filled(&buffers, MIN_POOLED_BYTES, 4))));
        assert_eq!(buffers.0.lock().len(), MAX_SPARE);
    }
}
