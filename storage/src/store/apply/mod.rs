//! Applying log entries. The table of [commands](Command) names each handler.
//!
//! Every handler follows the same order: stateless size checks, the dedup window if the command uses it, state checks,
//! loading, and one write. Nothing changes before the write, so a rejection leaves no trace. Nothing here reads a clock
//! or a random number: time comes from the batch, and is made monotonic.

mod forwarded;
pub(crate) mod restored;

use super::tx::{BatchTimes, Refusal, Tx};
use super::{Applied, Payload};
use crate::command::{Batch, Command, Forwarded, Outcome, Rejection, Reply};
use crate::imports::corrections;
use crate::model::LogPosition;
use crate::webhooks::feed;
use crate::{Fault, codec, replay, version};

/// Applies one entry whose position was checked, unless it is a batch that is not ready.
pub(super) fn entry(
    tx: &mut Tx<'_>,
    position: LogPosition,
    payload: Payload<'_>,
    is_ready: impl FnOnce(&mut Tx<'_>, &Batch) -> bool,
) -> Result<Option<Applied>, Fault> {
    let mut outcomes = Vec::new();
    match payload {
        Payload::Blank => {}
        Payload::Membership(bytes) => {
            tx.ledger.state.membership = Some((position, bytes.to_vec()));
        }
        Payload::Batch(bytes) => {
            let decoded = codec::decode_batch(bytes)?;
            if !is_ready(tx, &decoded) {
                return Ok(None);
            }
            outcomes = batch(tx, decoded)?;
            if !tx.before(version::EPOCHS) {
                tx.ledger.state.versioned.written = position.index + 1;
            }
        }
    }
    tx.ledger.state.applied = Some(position);
    Ok(Some(Applied { outcomes, effects: tx.publish() }))
}

/// Rejects a gap in the log, or an entry applied twice.
pub(super) fn check_position(
    applied: Option<LogPosition>,
    position: LogPosition,
    gaps: bool,
) -> Result<(), Fault> {
    let next = applied.map_or(0, |applied| applied.index.saturating_add(1));
    let term = applied.map_or(0, |applied| applied.term);
    let follows = position.index == next || (gaps && position.index > next);
    if follows && position.term >= term {
        return Ok(());
    }
    let LogPosition { term: found_term, index: found } = position;
    Err(Fault::invariant(format!(
        "entry {found} of term {found_term} can't be applied where {next} of term {term} or later \
         is due"
    )))
}

fn batch(tx: &mut Tx<'_>, batch: Batch) -> Result<Vec<Outcome>, Fault> {
    tx.ledger.batch_times = BatchTimes { before_ms: tx.ledger.state.now_ms, at_ms: batch.at_ms };
    tx.ledger.state.stamp(batch.at_ms);
    let mut outcomes = Vec::with_capacity(batch.commands.len());
    feed::load_feed_queue(tx)?;
    tx.ledger.garbage_budget = tx.hot.thresholds.garbage_per_entry;
    let mut commands = batch.commands.into_iter();
    while let Some(command) = commands.next() {
        match command {
            Command::Forwarded(run) if !tx.before(Forwarded::VERSION) => {
                let covered = commands.by_ref().take(run.count as usize);
                forwarded::apply(tx, run, None, covered, &mut outcomes)?;
            }
            Command::Pipelined(header) if !tx.before(version::PIPELINING) => {
                let covered = commands.by_ref().take(header.run.count as usize);
                forwarded::apply(tx, header.run, Some(header), covered, &mut outcomes)?;
            }
            command => outcomes.push(self::command(tx, command)?),
        }
        tx.ledger.batch_times.before_ms = tx.ledger.state.now_ms;
    }
    feed::trim(tx)?;
    Ok(outcomes)
}

fn command(tx: &mut Tx<'_>, command: Command) -> Result<Outcome, Fault> {
    let changed = corrections::changed_by(&command).cloned();
    match crate::sites::apply(tx, command) {
        Ok(reply) => {
            tx.publish_settings_version();
            changed.map_or(Ok(()), |id| corrections::record_use(tx, &id))?;
            tx.expire_dedup()?;
            Ok(Ok(reply))
        }
        Err(Refusal::Rejected(rejection)) => Ok(Err(rejection)),
        Err(Refusal::Fault(fault)) => Err(fault),
    }
}

/// Activates a state machine version, and begins the migrations that it needs.
pub(crate) fn activate(tx: &mut Tx<'_>, version: u32) -> Result<Reply, Refusal> {
    if version > version::NEWEST {
        let what = "the rules of the log".to_owned();
        let found = u8::try_from(version).unwrap_or(u8::MAX);
        return Err(Fault::Version { what, found, supported: version::NEWEST as u8 }.into());
    }
    replay::traces::begin_migration(tx, version)?;
    replay::bots::migrate(tx, version)?;
    crate::files::bucket::apply::begin_migration(tx, version)?;
    replay::names::begin_migration(tx, version)?;
    replay::expiry::begin_migration(tx, version)?;
    crate::files::gc_index::begin_migration(tx, version)?;
    crate::files::protection::begin_migration(tx, version)?;
    crate::members::consent::forget_cached_senders(tx);
    crate::users::sign_in::begin_bindings(tx, version)?;
    let state = &mut tx.ledger.state;
    if version >= version::OWN_REVOCATIONS
        && state.since(version::CONDITIONS)
        && !state.since(version::OWN_REVOCATIONS)
    {
        // Writes in flight rely on the settings version to notice a revocation.
        state.settings_version += 1;
    }
    Ok(tx.ledger.state.raise_version(version, tx.ledger.batch_times.before_ms))
}

pub(crate) fn begin_epoch(tx: &mut Tx<'_>, id: u64) -> Result<Reply, Refusal> {
    let reply = tx.ledger.state.begin_epoch(id)?;
    feed::record_epoch(tx)?;
    Ok(reply)
}

pub(crate) fn check_size(what: &str, size: usize, max: usize) -> Result<(), Rejection> {
    if size <= max {
        return Ok(());
    }
    Err(Rejection::TooLarge(format!("{what}: {size}, at most {max}")))
}

/// Checks the length of an optional text or value.
pub(crate) fn check_len(
    what: &str,
    value: Option<impl AsRef<[u8]>>,
    max: usize,
) -> Result<(), Rejection> {
    check_size(what, value.map_or(0, |value| value.as_ref().len()), max)
}
