//! Maintains the secondary indexes that find a conversation by its application-defined key, and a conversation or user
//! by name.

use compact_str::CompactString;

use super::keys;
use super::keys::Names;
use crate::model::ConversationId;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::metadata::Metadata as _;
use crate::store::tx::Tx;
use crate::{Fault, version};

/// Moves a user or a conversation in the index of names.
pub(crate) fn rename(
    tx: &mut Tx<'_>,
    (of, id): (Names, &str),
    old: Option<&str>,
    new: Option<&str>,
) -> Result<(), Fault> {
    if tx.before(version::DIRECTORY) || old == new {
        return Ok(());
    }
    if let Some(old) = old {
        metadata::put(tx, keys::named(of, old, id), None)?;
    }
    match new.filter(|name| !name.is_empty()) {
        Some(new) => metadata::put_value(tx, keys::named(of, new, id), Some(&id)),
        None => Ok(()),
    }
}

/// Gives a new conversation its key.
pub(crate) fn set_key(tx: &mut Tx<'_>, id: &ConversationId, key: &str) -> Result<(), Fault> {
    metadata::put_value(tx, keys::keyed(key), Some(id))?;
    metadata::put_value(tx, keys::key_of(id), Some(&key))
}

/// Frees the key and removes the name of a conversation that is being deleted.
pub(super) fn forget_conversation(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    if id.is_derived() {
        return Ok(());
    }
    if let Some(key) = tx.decoded::<CompactString>("a conversation's key", &keys::key_of(id))? {
        metadata::put(tx, keys::keyed(&key), None)?;
        metadata::put(tx, keys::key_of(id), None)?;
    }
    let name = tx.conversation(id)?.and_then(|record| record.name);
    rename(tx, (Names::Conversations, id.as_str()), name.as_deref(), None)
}
