//! Loads a full backup and its log parts into a store, as they are read. `roost restore` and `roost recover` share this.

use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, bail};
use roost_backups::{Source, backup_lineage, check_part};
use roost_cluster::replay_up_to;
use roost_storage::log::{PartEnds, read_part};
use roost_storage::model::LogPosition;
use roost_storage::store::{Counts, Lineage, Store};

use super::{Saved, until};

/// A chain whose parts are intact, and have no gap.
pub(crate) struct Checked<'a> {
    saved: &'a Saved,
    parts: Vec<(PartEnds, Option<Lineage>)>,
    last_entry: u64,
    /// Its last entry.
    pub(crate) end: Option<LogPosition>,
}

/// Reads all parts, and of the full backup only the beginning: installing it verifies the rest.
pub(crate) fn check(saved: &Saved, last_entry: Option<u64>) -> anyhow::Result<Checked<'_>> {
    let (mut end, mut parts) = (backup_lineage(&saved.file)?.applied, Vec::new());
    for part in &saved.log {
        let (ends @ PartEnds { after, last }, lineage) = check_part(part)?;
        let last_index = end.map_or(0, |end| end.index);
        if after.index > last_index {
            bail!(
                "{} follows entry {}, but the preceding files end at {last_index}: a file is missing. `roost \
                 backup list` shows the times that --until can still restore",
                part.address,
                after.index
            );
        }
        end = if last.index > last_index { Some(last) } else { end };
        parts.push((ends, lineage));
    }
    let last_entry = match last_entry {
        None if saved.until_ms < u64::MAX => until::resolve_until(saved, &[], None)?.entry,
        entry => entry.unwrap_or(u64::MAX),
    };
    Ok(Checked { saved, parts, last_entry, end })
}

impl Checked<'_> {
    /// Fills the empty store of a data directory, and recounts it. Returns its last entry and its counts.
    pub(crate) fn load(
        &self,
        store: &Store,
        data: &Path,
    ) -> anyhow::Result<(Option<LogPosition>, Counts)> {
        let Saved { file, log, .. } = self.saved;
        let unusable = || format!("{} can't be restored", file.address);
        let (mut spool, mut content, mut chunk) = (store.open_spool()?, file.reader()?, Vec::new());
        while content.by_ref().take(1 << 20).read_to_end(&mut chunk).with_context(unusable)? > 0 {
            spool
                .append(0, &std::mem::take(&mut chunk))
                .with_context(|| format!("the backup can't be copied to {}", data.display()))?;
        }
        store
            .check_spool(&spool)
            .and_then(|_| store.install_spool(spool))
            .with_context(unusable)?;
        for (file, (ends, lineage)) in log.iter().zip(&self.parts) {
            let name = &file.address;
            if !is_same_history(&store.lineage(), file, *ends, lineage.as_ref())? {
                bail!(
                    "{name} belongs to another history than the files before it: two clusters saved to this \
                     destination, such as an original and one restored from it. Name one with --cluster, move the \
                     other's files elsewhere, or restore a single .backup file"
                );
            }
            let replayed = replay_up_to(store, file.reader()?, u64::MAX, self.last_entry);
            if !replayed.with_context(|| format!("{name} can't be restored"))? {
                break;
            }
        }
        let (last, digest, counts) = store.recount().with_context(unusable)?;
        if store.digest() != (last, digest) {
            bail!("{}: its content does not match its digest", unusable());
        }
        Ok((last, counts))
    }
}

/// Whether a full backup and the adjoining incremental one can belong to the same history. Without the latter's lineage,
/// only Raft terms are compared.
fn is_same_history(
    state: &Lineage,
    file: &Source,
    ends: PartEnds,
    part: Option<&Lineage>,
) -> anyhow::Result<bool> {
    let Some(applied) = state.applied else { return Ok(true) };
    if ends.last.index < applied.index {
        return Ok(part
            .and_then(|part| state.continues(part))
            .unwrap_or(ends.last.term <= applied.term));
    }
    let mut position_at_applied = ends.after;
    read_part(file.reader()?, |entry| {
        let is_before = entry.position.index <= applied.index;
        position_at_applied = if is_before { entry.position } else { position_at_applied };
        Ok(is_before)
    })?;
    Ok(position_at_applied == applied && part.and_then(|part| part.continues(state)) != Some(false))
}
