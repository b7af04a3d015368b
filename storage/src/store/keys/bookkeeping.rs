//! The keys of what the store records about its own work: forwarded batches, skipped IDs and garbage.

use super::application::numbered;
use super::noted;

/// The newest batch that a process has forwarded.
pub(in crate::store) fn origin(id: u64) -> Vec<u8> {
    numbered(all_origins(), id)
}

/// Before all of these.
pub(in crate::store) fn all_origins() -> Vec<u8> {
    noted(84, "", "")
}

/// How many IDs restores have skipped.
pub(in crate::store) fn skipped_ids() -> Vec<u8> {
    noted(85, "", "")
}

/// The ends of the queue of garbage.
pub(in crate::store) fn garbage_queue() -> Vec<u8> {
    noted(86, "", "")
}

/// An element of that queue.
pub(in crate::store) fn garbage(number: u64) -> Vec<u8> {
    numbered(noted(87, "", ""), number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_their_bytes() {
        assert_eq!(origin(300), [13, 84, 0, 0, 0, 0, 0, 0, 0, 1, 44]);
        assert_eq!([skipped_ids(), garbage_queue()], [[13, 85, 0], [13, 86, 0]]);
        assert_eq!(garbage(300), [13, 87, 0, 0, 0, 0, 0, 0, 0, 1, 44]);
    }
}
