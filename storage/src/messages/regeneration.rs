//! Keeps an answer while it is regenerated, so that a run which ends without text leaves the former one.

use std::collections::BTreeMap;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::{Message, Progress, keys};
use crate::Fault;
use crate::command::copied;
use crate::model::ConversationId;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::Tx;

/// What a message showed before it began to stream again.
#[derive(Debug, Serialize, Deserialize)]
struct FormerAnswer {
    #[serde(deserialize_with = "copied")]
    body: Bytes,
    data: BTreeMap<CompactString, CompactString>,
    is_interrupted: bool,
}

fn is_blank(message: &Message) -> bool {
    message.body.trim_ascii().is_empty()
}

/// Saves a message that begins to stream again, unless it has no answer of its own.
pub(super) fn save(tx: &mut Tx<'_>, id: &ConversationId, old: &Message) -> Result<(), Fault> {
    if old.progress() == Progress::Streaming || is_blank(old) {
        return Ok(());
    }
    let former = FormerAnswer {
        body: old.body.clone(),
        data: old.more.as_ref().map(|more| more.extras.data.clone()).unwrap_or_default(),
        is_interrupted: matches!(old.progress(), Progress::Interrupted { .. }),
    };
    metadata::put_value(tx, keys::former_answer(id, old.seq), Some(&former))
}

/// Gives a blank result of streaming its former answer back. That stays saved until there is a new text, because a writer whose
/// run has timed out may still send its blank result.
pub(super) fn settle(tx: &mut Tx<'_>, id: &ConversationId, new: &mut Message) -> Result<(), Fault> {
    let (Progress::Finished { at_ms } | Progress::Interrupted { at_ms }) = new.progress() else {
        return Ok(());
    };
    let key = keys::former_answer(id, new.seq);
    if !is_blank(new) {
        return metadata::put(tx, key, None);
    }
    if let Some(FormerAnswer { body, data, is_interrupted }) =
        tx.decoded("a former answer", &key)?
    {
        let extras = &mut new.more.get_or_insert_default().extras;
        extras.progress = if is_interrupted {
            Progress::Interrupted { at_ms }
        } else {
            Progress::Finished { at_ms }
        };
        (extras.data, new.body) = (data, body);
    }
    Ok(())
}

/// Removes the former answer of a message whose content goes.
pub(crate) fn forget(tx: &mut Tx<'_>, id: &ConversationId, old: &Message) -> Result<(), Fault> {
    if old.changed.is_none() || old.progress() == Progress::Whole {
        return Ok(());
    }
    metadata::put(tx, keys::former_answer(id, old.seq), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        let data = BTreeMap::from([("k".into(), "v".into())]);
        let former = FormerAnswer { body: "a".into(), data, is_interrupted: true };
        assert_eq!(crate::codec::encode(&former), [1, 1, b'a', 1, 1, b'k', 1, b'v', 1]);
    }
}
