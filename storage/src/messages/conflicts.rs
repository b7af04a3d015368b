//! The versions of a message's body and data, so that a user's edit conflicts only with a change of what it replaces.

use serde::{Deserialize, Serialize};

use super::{Message, keys};
use crate::Fault;
use crate::model::ConversationId;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::Tx;

/// The [versions](Message::version) in which the fields last changed. Without a record, both are the message's.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct FieldVersions {
    /// It also covers the message's streaming state.
    pub(super) body: u64,
    pub(super) data: u64,
}

pub(super) fn versions(
    tx: &Tx<'_>,
    id: &ConversationId,
    message: &Message,
) -> Result<FieldVersions, Fault> {
    let whole = FieldVersions { body: message.version(), data: message.version() };
    if message.changed.is_none() {
        return Ok(whole);
    }
    let key = keys::field_versions(id, message.seq);
    Ok(tx.decoded("the versions of a message's fields", &key)?.unwrap_or(whole))
}

/// Records which fields an edit changes.
pub(crate) fn record(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    old: &Message,
    new: &Message,
) -> Result<(), Fault> {
    let mut versions = versions(tx, id, old)?;
    if (&old.body, old.progress()) != (&new.body, new.progress()) {
        versions.body = new.version();
    }
    let [old_data, new_data] =
        [old, new].map(|it| it.more.iter().flat_map(|more| &more.extras.data));
    if old_data.ne(new_data) {
        versions.data = new.version();
    }
    let differs = versions.body.min(versions.data) < new.version();
    metadata::put_value(tx, keys::field_versions(id, new.seq), differs.then_some(&versions))
}

/// Removes the record of a message whose content goes.
pub(crate) fn forget(tx: &mut Tx<'_>, id: &ConversationId, old: &Message) -> Result<(), Fault> {
    old.changed.map_or(Ok(()), |_| metadata::put(tx, keys::field_versions(id, old.seq), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(crate::codec::encode(&FieldVersions { body: 7, data: 9 }), [1, 7, 9]);
    }
}
