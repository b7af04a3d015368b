//! The copies that legal holds keep of messages, and their deletion once no hold covers them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Fault;
use crate::catalogue::Kind;
use crate::command::{Command, Reply};
use crate::files::{FileId, preserved};
use crate::messages::Message;
use crate::model::ConversationId;
use crate::sites::{self, Place};
use crate::store::View;
use crate::store::keys::{Parts, all_of, key_for, with_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};

/// The copies that one command deletes, and the conversations that it checks against all holds.
const SWEPT_PER_STEP: usize = 256;
const CHECKED_PER_STEP: usize = 32;

/// How a conversation lost a message, or a version of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loss {
    Edited,
    Recalled,
    /// Its own lifetime ended.
    Expired,
    /// The conversation's retention ended.
    Released,
    /// Its sender was deleted.
    UserDeleted,
}

/// A message as it was before a loss.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preserved {
    pub message: Message,
    pub loss: Loss,
    /// When it was lost, in milliseconds since the Unix epoch.
    pub lost_at_ms: u64,
    /// The files that it holds: those of the message that still existed, with their thumbnails.
    pub(crate) files: Vec<FileId>,
}

fn copies_in(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::Preserved, id.as_str(), "")
}

fn key(id: &ConversationId, (seq, version): (u64, u64)) -> Vec<u8> {
    with_number(with_number(copies_in(id), seq), version)
}

fn count_key() -> Vec<u8> {
    key_for(Kind::PreservedCount, "", "")
}

/// The last key that the running sweep has passed.
fn sweep_key() -> Vec<u8> {
    key_for(Kind::PreservedSweep, "", "")
}

fn count(store: &impl Lookup) -> Result<u64, Fault> {
    store.decoded_or_default("the number of preserved messages", &count_key())
}

fn read(value: &Bytes) -> Result<Preserved, Fault> {
    metadata::read("a preserved message", value)
}

/// Copies messages that are about to be lost, if a hold covers their conversation. Their files must not be released yet.
pub(crate) fn keep<'a>(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    messages: impl IntoIterator<Item = &'a Message>,
    loss: Loss,
) -> Result<(), Fault> {
    if let Some(Place::Site(_)) = tx.ledger.place {
        return sites::keep_lost(tx, id, messages, loss);
    }
    if !super::covers(tx, id)? {
        return Ok(());
    }
    messages.into_iter().try_for_each(|message| add(tx, id, message, loss))
}

/// Copies a message of a covered conversation. The first copy of a version stays, since only it may still name the sender.
pub(crate) fn add(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    message: &Message,
    loss: Loss,
) -> Result<(), Fault> {
    let key = key(id, (message.seq, message.version()));
    if !message.has_content() || tx.metadata_at(&key)?.is_some() {
        return Ok(());
    }
    let files = preserved::hold(tx, message.files())?;
    let copy = Preserved { message: message.clone(), loss, lost_at_ms: tx.now_ms(), files };
    metadata::put_value(tx, key, Some(&copy))?;
    metadata::put_value(tx, count_key(), Some(&(count(tx)? + 1)))
}

/// Whether a copy of this message has this body.
pub(crate) fn has_body(
    tx: &Tx<'_>,
    id: &ConversationId,
    seq: u64,
    body: &[u8],
) -> Result<bool, Fault> {
    for (_, value) in tx.metadata_after(with_number(copies_in(id), seq), &[], sites::MAX_LISTED)? {
        if read(&value)?.message.body == body {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Has all copies checked again, from the first.
pub(super) fn begin_sweep(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let has_copies = count(tx)? > 0;
    metadata::put_value(tx, sweep_key(), has_copies.then_some(&Vec::<u8>::new()))
}

pub(crate) fn sweep(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    let mut after: Option<Vec<u8>> = tx.decoded("the sweep of preserved messages", &sweep_key())?;
    let (mut checked, mut uncovered) = (0, None);
    for _ in 0..SWEPT_PER_STEP {
        let Some(position) = after.take() else { break };
        let next = tx.metadata_after(all_of(Kind::Preserved), &position, 1)?.pop();
        let Some((key, value)) = next else { break };
        let id: ConversationId = Parts::of_metadata(&key)?.id()?;
        if uncovered.as_ref() != Some(&id) {
            if checked == CHECKED_PER_STEP {
                after = Some(position);
                break;
            }
            checked += 1;
            if super::covers(tx, &id)? {
                after = Some(self::key(&id, (u64::MAX, u64::MAX)));
                continue;
            }
            uncovered = Some(id);
        }
        preserved::release(tx, &read(&value)?.files)?;
        metadata::put(tx, key.clone(), None)?;
        let left = count(tx)? - 1;
        metadata::put_value(tx, count_key(), (left > 0).then_some(&left))?;
        after = Some(key);
    }
    metadata::put_value(tx, sweep_key(), after.as_ref())?;
    Ok(Reply::Done)
}

impl View<'_> {
    /// A conversation's copies after this sequence and version, in that order.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn preserved(
        &self,
        id: &ConversationId,
        after: (u64, u64),
        limit: usize,
    ) -> Result<Vec<Preserved>, Fault> {
        let entries = self.metadata_after(copies_in(id), &key(id, after), limit)?;
        entries.iter().map(|(_, value)| read(value)).collect()
    }

    /// How many copies all legal holds keep.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn preserved_count(&self) -> Result<u64, Fault> {
        count(self)
    }

    /// The next step after a hold was lifted, until all copies are checked.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn preserved_sweep(&self) -> Result<Option<Command>, Fault> {
        Ok(self.metadata_at(&sweep_key())?.map(|_| Command::SweepPreserved))
    }
}
