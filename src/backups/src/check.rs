//! Verifies backup files by reading them completely, which checks every checksum.

use std::io::Read as _;
use std::path::Path;

use anyhow::Context as _;
use roost_cluster::entry_payload;
use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::files::{FileCommand, LOG_HOLD};
use roost_storage::limits::MAX_FRAME_BYTES;
use roost_storage::log::{PartEnds, read_part, read_part_history};
use roost_storage::model::ShardId;
use roost_storage::store::{Lineage, Payload};

use crate::{Outcome, Record, Source};

/// The only shard of this version.
pub const SHARD: ShardId = ShardId(0);

/// Verifies a full backup, and returns its lineage (the history of its epochs).
///
/// # Errors
/// If the file is unreadable or corrupt.
pub fn check_backup(file: &Source) -> anyhow::Result<Lineage> {
    Lineage::of_snapshot_file(file, Path::new("it"), SHARD)
        .with_context(|| format!("{} can't be restored", file.address))
}

/// The lineage that a full backup's first frame names. The rest is not verified.
///
/// # Errors
/// If that frame is unreadable or corrupt.
pub fn backup_lineage(file: &Source) -> anyhow::Result<Lineage> {
    let read = || -> anyhow::Result<_> {
        let mut start = Vec::new();
        file.reader()?.take(2 * MAX_FRAME_BYTES as u64).read_to_end(&mut start)?;
        Ok(Lineage::of_snapshot_start(&start, SHARD)?)
    };
    read().with_context(|| format!("{} can't be restored", file.address))
}

/// Verifies an incremental backup. Also returns its last entry's lineage, which earlier releases did not write.
///
/// # Errors
/// If the file is unreadable or corrupt.
pub fn check_part(file: &Source) -> anyhow::Result<(PartEnds, Option<Lineage>)> {
    let read = || -> anyhow::Result<_> {
        let history = read_part_history(&mut file.reader()?)?;
        let ends = read_part(file.reader()?, |_| Ok(true))?;
        Ok((ends, history.as_deref().map(Lineage::decode).transpose()?))
    };
    read().with_context(|| format!("{} can't be restored", file.address))
}

/// Whether a log part has nothing but the clock and the records of the log backup itself.
///
/// # Errors
/// If the file is unreadable or corrupt.
pub fn is_idle_part(file: &Source) -> anyhow::Result<bool> {
    let own_records = [Record::about(), Outcome::about_part()];
    let is_idle_command = |command: &Command| match command.unguarded() {
        Command::SetMetadata { about, .. } => own_records.contains(about),
        Command::File(FileCommand::Hold { id, .. }) => *id == LOG_HOLD,
        other => {
            matches!(other, Command::Clock { .. } | Command::Forwarded(_) | Command::Pipelined(_))
        }
    };
    let mut is_idle = true;
    read_part(file.reader()?, |entry| {
        is_idle = is_idle
            && match entry_payload(&entry) {
                Some(Payload::Batch(bytes)) => {
                    codec::decode_batch(bytes)?.commands.iter().all(is_idle_command)
                }
                _ => false,
            };
        Ok(true)
    })?;
    Ok(is_idle)
}
