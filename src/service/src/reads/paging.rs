//! Limits pages to the frame size.

use roost_protocol::size::MAX_PAGE_BYTES;

/// Elements read per batch while building a page.
pub(crate) const BATCH_SIZE: usize = 64;

/// The remaining bytes of a page.
pub(crate) struct PageSpace(pub(crate) usize);

impl PageSpace {
    /// Reserves space for an element, and returns whether it fits. The first always does.
    pub(crate) fn take(&mut self, bound: usize, first: bool) -> bool {
        let left = self.0.checked_sub(bound + 1);
        self.0 = left.unwrap_or(0);
        left.is_some() || first
    }
}

/// Truncates a page to one frame, and returns whether more elements remain.
pub(crate) fn fit_to_frame<T>(
    page: impl Iterator<Item = T>,
    bound: fn(&T) -> usize,
    more: bool,
) -> (Vec<T>, bool) {
    let (mut space, mut found) = (PageSpace(MAX_PAGE_BYTES), Vec::new());
    for element in page {
        if !space.take(bound(&element), found.is_empty()) {
            return (found, true);
        }
        found.push(element);
    }
    (found, more)
}
