//! A site's messages whose files its hub may still lack. Eviction spares them, since the bytes go up long after the text.

use super::{MAX_LISTED, keys};
use crate::Fault;
use crate::messages::revise::visible_message;
use crate::model::ConversationId;
use crate::store::View;
use crate::store::keys::last_number;
use crate::store::lookup::Lookup;
use crate::store::metadata;
use crate::store::tx::Tx;

/// Records a new message, if it has files, with the number of its request.
pub(super) fn record(
    tx: &mut Tx<'_>,
    (id, seq): (&ConversationId, u64),
    number: u64,
) -> Result<(), Fault> {
    let Some(head) = tx.head(id)? else { return Ok(()) };
    if visible_message(tx, id, &head, seq)?.is_none_or(|it| it.files().is_empty()) {
        return Ok(());
    }
    metadata::put_value(tx, keys::unsent_files(id, seq), Some(&number))
}

/// The first such message of a conversation.
pub(super) fn first(store: &impl Lookup, id: &ConversationId) -> Result<Option<u64>, Fault> {
    let first = store.metadata_after(keys::unsent_files_in(id), &[], 1)?.pop();
    first.map(|(key, _)| last_number(&key)).transpose()
}

/// The keys of the next messages among the first `count` requests.
fn up_to(store: &impl Lookup, count: u64) -> Result<Vec<Vec<u8>>, Fault> {
    let mut found = Vec::new();
    for (key, value) in store.metadata_after(keys::all_unsent_files(), &[], MAX_LISTED)? {
        if metadata::read::<u64>("a message with unsent files", &value)? <= count {
            found.push(key);
        }
    }
    Ok(found)
}

/// Forgets the next messages among the first `count` requests, of which the hub has all files.
pub(super) fn confirm(tx: &mut Tx<'_>, count: u64) -> Result<(), Fault> {
    up_to(tx, count)?.into_iter().try_for_each(|key| metadata::put(tx, key, None))
}

impl View<'_> {
    /// Whether the hub has yet to confirm a file of this site's first `count` requests.
    pub fn has_unsent_files(&self, count: u64) -> Result<bool, Fault> {
        Ok(!up_to(self, count)?.is_empty())
    }
}
