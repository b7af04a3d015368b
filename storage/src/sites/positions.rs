//! Translates read positions between a site's order of a conversation and its hub's.
//!
//! The site records where each of the hub's sequences is, in *runs* of messages that follow each other at both places. A
//! position then moves only over messages that the position at the other place covers.

use serde::{Deserialize, Serialize};

use super::mirror::{self, Holding};
use super::{MAX_LISTED, keys};
use crate::Fault;
use crate::messages::revise::visible_message;
use crate::model::{ConversationId, UserId};
use crate::receipts::read::{self, Audience};
use crate::store::View;
use crate::store::keys::{last_number, with_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};

/// Its key has the first sequence at the site.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Run {
    /// The first sequence at the hub.
    hub: u64,
    len: u64,
}

fn key(id: &ConversationId, first: u64) -> Vec<u8> {
    with_number(keys::runs(id), first)
}

fn decode((key, bytes): &(Vec<u8>, bytes::Bytes)) -> Result<(u64, Run), Fault> {
    Ok((last_number(key)?, metadata::read("a run of messages", bytes)?))
}

/// The run that has this sequence at the site, with its first one.
fn run_at(store: &impl Lookup, id: &ConversationId, seq: u64) -> Result<Option<(u64, Run)>, Fault> {
    let found = store.metadata_before(&keys::runs(id), key(id, seq + 1), 1)?;
    Ok(found.first().map(decode).transpose()?.filter(|(first, run)| seq < first + run.len))
}

/// The runs, or their parts, after this sequence at the site.
fn runs_after(
    store: &impl Lookup,
    id: &ConversationId,
    seq: u64,
) -> Result<Vec<(u64, Run)>, Fault> {
    let cut = run_at(store, id, seq + 1)?.map(|(first, Run { hub, len })| {
        let passed = seq + 1 - first;
        Ok((seq + 1, Run { hub: hub + passed, len: len - passed }))
    });
    let later = store.metadata_after(keys::runs(id), &key(id, seq + 1), usize::MAX)?;
    cut.into_iter().chain(later.iter().map(decode)).collect()
}

/// Records where the hub's next message is. Returns the first sequence of its run.
pub(super) fn record(
    tx: &mut Tx<'_>,
    (id, held): (&ConversationId, Holding),
    (seq, hub): (u64, u64),
) -> Result<u64, Fault> {
    let open = tx.decoded::<Run>("a run of messages", &key(id, held.run))?;
    if let Some(run) = open.filter(|it| (held.run + it.len, it.hub + it.len) == (seq, hub)) {
        metadata::put_value(tx, key(id, held.run), Some(&Run { len: run.len + 1, ..run }))?;
        return Ok(held.run);
    }
    let gone_to = tx.head(id)?.map_or(0, |head| head.gone_to);
    for oldest in tx.metadata_after(keys::runs(id), &[], 2)? {
        let (first, run) = decode(&oldest)?;
        if first + run.len <= gone_to {
            metadata::put(tx, oldest.0, None)?;
        }
    }
    metadata::put_value(tx, key(id, seq), Some(&Run { hub, len: 1 }))?;
    Ok(seq)
}

pub(super) fn forget(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    metadata::forget_all(tx, keys::runs(id))
}

/// The site's last message after `seq` that the hub has up to its sequence `hub`; else `seq`.
pub(super) fn last_up_to(
    tx: &Tx<'_>,
    id: &ConversationId,
    seq: u64,
    hub: u64,
) -> Result<u64, Fault> {
    let runs = runs_after(tx, id, seq)?.into_iter().filter(|(_, run)| run.hub <= hub);
    Ok(runs.map(|(first, run)| first + (hub - run.hub).min(run.len - 1)).max().unwrap_or(seq))
}

/// Moves a person's position over the messages that the hub has up to `to`.
pub(super) fn advance(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    to: u64,
) -> Result<(), Refusal> {
    let (Some(_), Some(head), Some(member)) =
        (mirror::live(tx, id)?, tx.head(id)?, tx.membership(user, id)?)
    else {
        return Ok(());
    };
    let start = member.read.max(head.gone_to);
    let mut seq = start;
    for _ in 0..MAX_LISTED {
        let next = match run_at(tx, id, seq + 1)? {
            _ if seq >= head.tail => break,
            Some((first, run)) if run.hub <= to => first + (to - run.hub).min(run.len - 1),
            _ => seq,
        };
        let is_news = |tx: &Tx<'_>| {
            Ok::<_, Fault>(
                visible_message(tx, id, &head, seq + 1)?.is_some_and(|it| it.sender != *user),
            )
        };
        if next <= seq && is_news(tx)? {
            break;
        }
        seq = next.max(seq + 1);
    }
    if seq > start {
        read::read(tx, user, id, seq, Audience::NotBlocked)?;
    }
    Ok(())
}

impl View<'_> {
    /// The hub's sequences that a position at the site covers: those after the first, up to the second.
    pub fn covered_at_hub(
        &self,
        id: &ConversationId,
        seq: u64,
    ) -> Result<Option<(u64, u64)>, Fault> {
        let Some(held) = mirror::holding(self, id)? else { return Ok(None) };
        let unread = runs_after(self, id, seq)?.into_iter().map(|(_, run)| run.hub - 1).min();
        Ok(Some((held.skipped_to, unread.unwrap_or(held.last))))
    }
}

#[cfg(test)]
mod tests {
    use super::Run;
    use crate::codec::encode;

    #[test]
    fn a_run_keeps_its_bytes() {
        assert_eq!(encode(&Run { hub: 2, len: 3 }), [1, 2, 3]);
    }
}
