//! Upper bounds of encoded sizes.
//!
//! A page must fit in a frame, so its builder sums these bounds and stops at the limit. They hold for both encodings,
//! and are tight for ordinary text.

use super::limits::MAX_FRAME_BYTES;

/// Space reserved for a page's envelope, counters and IDs.
pub const PAGE_OVERHEAD_BYTES: usize = 1024;
/// The size budget for a page's elements.
pub const MAX_PAGE_BYTES: usize = MAX_FRAME_BYTES - PAGE_OVERHEAD_BYTES;
/// Field names, punctuation and numbers of a message, in JSON.
pub(crate) const MESSAGE_FIELDS: usize = 200;
/// JSON overhead of an item, without its message.
pub(crate) const ITEM_FIELDS: usize = 160;
/// JSON overhead of a member or a reaction.
pub(crate) const MEMBER_FIELDS: usize = 120;
/// The worst-case encoded size of one body byte.
pub(crate) const LONGEST_BYTE: usize = 6;

/// A text in JSON: quotes, and escapes of up to six bytes.
pub(crate) fn text(text: &str) -> usize {
    let escapes = text.bytes().filter(|byte| *byte < 0x20 || matches!(byte, b'"' | b'\\')).count();
    2 + text.len() + 5 * escapes
}
