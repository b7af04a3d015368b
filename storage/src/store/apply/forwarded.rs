//! Deduplicates batches forwarded to the leader. These are Raft's client sessions, with the nodes as clients.
//!
//! A node that gets no response resends its batch, perhaps to another leader, so the log may have it twice with other
//! commands in between. A second `AddMembers` would then undo a removal. The state therefore keeps each process's newest
//! batch with its replies, and returns those for a duplicate.
//!
//! A pipelined batch is applied only after all of its predecessor. Earlier replies are kept until a batch header marks
//! them as *settled*: the sender will not resend them.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::command::{Command, Forwarded, Outcome, Pipelined, Rejection, Reply};
use crate::limits::{MAX_BATCH_COMMANDS, MAX_BATCHES_IN_FLIGHT, MAX_ORIGINS, MAX_VALUE_BYTES};
use crate::planted::Bug;
use crate::store::lookup::Lookup as _;
use crate::store::tx::Tx;
use crate::store::{keys, metadata, records};
use crate::{Fault, codec, planted};

/// A batch that was applied.
#[derive(Debug, Serialize, Deserialize)]
struct Session {
    batch: u64,
    /// The log index when it was applied.
    index: u64,
    /// The encoded [`Replies`], decoded only for a duplicate.
    replies: Bytes,
}

/// One for each command that was applied; `None` for a rejection, whose text may differ between builds.
type Replies = Vec<Option<Reply>>;
const REPLIES: &str = "the replies to a batch";

/// Applies the commands that are not duplicates. Appends an outcome for the header, and one for each command.
pub(super) fn apply(
    tx: &mut Tx<'_>,
    run: Forwarded,
    pipelined: Option<Pipelined>,
    commands: impl Iterator<Item = Command>,
    outcomes: &mut Vec<Outcome>,
) -> Result<(), Fault> {
    let key = keys::origin(run.origin);
    let newest = tx.metadata_at(&key)?.as_deref().map(decode_session).transpose()?;
    if let Some(header) = pipelined
        && is_early(header, newest.as_ref())?
        && !planted::is(Bug::BatchOvertakes)
    {
        outcomes.extend(std::iter::repeat_n(Err(Rejection::Changed), 1 + commands.count()));
        return Ok(());
    }
    outcomes.push(Ok(Reply::Done));
    let is_late = newest.as_ref().is_some_and(|newest| newest.batch > run.batch);
    let earlier_attempt = match newest {
        Some(_) if is_late => unsettled_session(tx, run.origin, run.batch)?,
        Some(same) if same.batch == run.batch => Some(same),
        Some(older) => {
            let settled = pipelined.map_or(older.batch, |header| header.settled);
            supersede(tx, run.origin, &older, settled)?;
            None
        }
        None => {
            evict_oldest_session(tx)?;
            None
        }
    };
    let mut replies: Replies = earlier_attempt
        .map(|it| records::record(REPLIES, &it.replies))
        .transpose()?
        .unwrap_or_default();
    if planted::is(Bug::BatchAppliedTwice) {
        replies.truncate(run.first as usize);
    }
    for (position, command) in (run.first as usize..).zip(commands) {
        outcomes.push(match replies.get(position) {
            Some(Some(reply)) => Ok(reply.clone()),
            Some(None) => Err(Rejection::BadRequest("its first attempt was rejected".to_owned())),
            None if is_late && !planted::is(Bug::BatchOvertakes)
                || position > replies.len()
                || position >= MAX_BATCH_COMMANDS =>
            {
                out_of_order()
            }
            None => {
                let outcome = super::command(tx, command)?;
                replies.push(outcome.as_ref().ok().map(without_text));
                outcome
            }
        });
    }
    if is_late {
        return Ok(());
    }
    let (index, replies) = (tx.ledger.state.versioned.written, codec::encode(&replies).into());
    metadata::put_value(tx, key, Some(&Session { batch: run.batch, index, replies }))
}

/// Whether a batch arrived before its unsettled predecessor was fully applied.
fn is_early(header: Pipelined, newest: Option<&Session>) -> Result<bool, Fault> {
    let previous = header.run.batch.saturating_sub(1);
    Ok(header.settled < previous
        && match newest {
            Some(newest) if newest.batch == previous => {
                // The length precedes the replies.
                let applied: u64 =
                    codec::Reader::new(REPLIES, &newest.replies, MAX_VALUE_BYTES)?.take()?;
                applied < u64::from(header.previous_len)
            }
            newest => newest.is_none_or(|newest| newest.batch < previous),
        })
}

fn unsettled_session(tx: &Tx<'_>, origin: u64, batch: u64) -> Result<Option<Session>, Fault> {
    let found = tx.metadata_at(&keys::unsettled_batch(origin, batch))?;
    Ok(found.as_deref().map(decode_session).transpose()?.filter(|it| it.batch == batch))
}

/// Keeps the batch that was the newest unless it is settled, and deletes those that are. The kept ones have consecutive numbers.
fn supersede(tx: &mut Tx<'_>, origin: u64, newest: &Session, settled: u64) -> Result<(), Fault> {
    for batch in (0..newest.batch.min(settled.saturating_add(1))).rev().take(MAX_BATCHES_IN_FLIGHT)
    {
        if unsettled_session(tx, origin, batch)?.is_none() {
            break;
        }
        metadata::put(tx, keys::unsettled_batch(origin, batch), None)?;
    }
    if newest.batch > settled {
        metadata::put_value(tx, keys::unsettled_batch(origin, newest.batch), Some(newest))?;
    }
    Ok(())
}

fn decode_session(bytes: &[u8]) -> Result<Session, Fault> {
    records::record("a forwarded batch", bytes)
}

fn out_of_order() -> Outcome {
    Err(Rejection::BadRequest("its batch is out of order".to_owned()))
}

/// A reply that is the same in every build.
fn without_text(reply: &Reply) -> Reply {
    match reply {
        // This text is part of the state, and never changes.
        Reply::Refused(all) => {
            Reply::Refused(vec![Rejection::BadRequest("refused".to_owned()); all.len()])
        }
        reply => reply.clone(),
    }
}

/// Evicts the session that has been idle longest. This is safe because batches are retried for only seconds.
fn evict_oldest_session(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let all = tx.metadata_after(keys::all_origins(), &[], MAX_ORIGINS)?;
    if all.len() < MAX_ORIGINS {
        return Ok(());
    }
    let sessions = all.into_iter().map(|(key, record)| Ok((decode_session(&record)?, key)));
    let sessions = sessions.collect::<Result<Vec<_>, Fault>>()?;
    let Some((oldest, key)) = sessions.into_iter().min_by_key(|(it, _)| it.index) else {
        return Ok(());
    };
    supersede(tx, keys::last_number(&key)?, &oldest, oldest.batch)?;
    metadata::put(tx, key, None)
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_session_keeps_its_bytes() {
        let refused = without_text(&Reply::Refused(vec![Rejection::NotAMember]));
        let replies = codec::encode(&vec![Some(Reply::Done), None, Some(refused)]).into();
        let bytes = codec::encode(&Session { batch: 5, index: 9, replies });
        assert_eq!(bytes, [&[1, 5, 9, 17, 1, 3, 1, 7, 0, 1, 8, 1, 0, 7][..], b"refused"].concat());
    }
}
