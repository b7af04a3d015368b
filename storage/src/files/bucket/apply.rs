//! Command handlers for moving files to and from object storage (the bucket).
//!
//! They maintain each file's *placement*, the record of where its bytes are.

use super::keys;
use super::model::{
    BucketCommand, BucketState, Deletion, Destination, IndexPass, MAX_BUCKET_URL_BYTES, Move,
    MoveStep, Placement, Relocation, Stage,
};
use super::query::{at_stage, placement, relocation, state};
use crate::catalogue::Kind;
use crate::command::{Effect, Rejection, Reply};
use crate::files::gc_index::entry_index;
use crate::files::keys::{all_files, all_pictures, of_file, root};
use crate::files::limits::FILES_PER_STEP;
use crate::files::model::{FileId, FileRecord, Keeping};
use crate::files::query::{FileLookup as _, decode};
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::{self, put_value};
use crate::store::tx::{Refusal, Tx};
use crate::users::ERASE_WORK;
use crate::{Fault, version};

impl BucketCommand {
    /// The command's cost, as an equivalent number of queue writes.
    pub(crate) fn work(&self) -> usize {
        match self {
            Self::Step { moves, .. } => moves.len(),
            Self::Deleted(moves) => moves.len(),
            _ => ERASE_WORK as usize,
        }
    }

    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Relocate { .. } | Self::Relocated { .. } => version::RELOCATIONS,
            _ => version::FILE_BUCKETS,
        }
    }

    pub(crate) fn apply(self, tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
        if let Self::Set { to: Some(to), .. }
        | Self::Restore(Some(to))
        | Self::Relocate { to, .. } = &self
        {
            check_size("bytes of `to`", to.url.len(), MAX_BUCKET_URL_BYTES)?;
        }
        match self {
            Self::Set { version, to, after_ms, abandons } => {
                configure(tx, version, to.map(|to| *to), after_ms, abandons)?;
            }
            Self::Step { step, moves } => {
                check_size("files in one command", moves.len(), FILES_PER_STEP)?;
                moves.into_iter().try_for_each(|of| take_step(tx, step, of))?;
            }
            Self::Deleted(moves) => {
                check_size("files in one command", moves.len(), FILES_PER_STEP)?;
                moves.into_iter().try_for_each(|(entry, of)| confirm_deletion(tx, entry, of))?;
            }
            Self::Relocate { version, .. } | Self::Relocated { version, .. }
                if version != state(tx)?.version =>
            {
                return Err(Rejection::Changed.into());
            }
            Self::Relocate { to, .. } => relocate(tx, *to)?,
            Self::Relocated { upto, .. } => {
                let rest = relocation(tx)?.filter(|_| upto.is_some());
                put_relocation(
                    tx,
                    rest.map(|it| Relocation { copied: it.copied.max(upto), ..it }).as_ref(),
                )?;
            }
            Self::Index => backfill_index(tx)?,
            Self::Restore(to) => restore(tx, to.map(|to| *to))?,
        }
        Ok(Reply::Done)
    }
}

fn update_state(tx: &mut Tx<'_>, change: impl FnOnce(&mut BucketState)) -> Result<(), Fault> {
    let mut state = state(tx)?;
    change(&mut state);
    put_value(tx, root(Kind::FileBucket), Some(&state).filter(|it| **it != BucketState::default()))
}

fn configure(
    tx: &mut Tx<'_>,
    version: u64,
    to: Option<Destination>,
    after_ms: u64,
    abandons: bool,
) -> Result<(), Refusal> {
    let old = state(tx)?;
    if old.version != version {
        return Err(Rejection::Changed.into());
    }
    let changes_destination = to.is_some() && to != old.destination;
    if changes_destination {
        old.check_empty(abandons).map_err(Rejection::BadRequest)?;
        put_relocation(tx, None)?;
    }
    if changes_destination || abandons {
        forget_deletions(tx)?;
    }
    Ok(update_state(tx, |state| {
        (state.version, state.is_on, state.after_ms) = (version + 1, to.is_some(), after_ms);
        state.destination = to.or(old.destination);
    })?)
}

fn relocate(tx: &mut Tx<'_>, to: Destination) -> Result<(), Refusal> {
    let Some(from) = state(tx)?.destination.filter(|from| *from != to) else {
        return Err(Rejection::BadRequest("the files are in no other bucket".to_owned()).into());
    };
    if relocation(tx)?.is_some_and(|it| it.from != to) {
        let why = "the files are still being copied from the previous bucket; wait, or change back to that one, with its `encrypt` setting";
        return Err(Rejection::BadRequest(why.to_owned()).into());
    }
    // Cancel running copies. They would finish in the old destination, perhaps after the copy has passed them.
    for old in at_stage(tx, Stage::Copying, None, usize::MAX)? {
        put_on_disk(tx, old)?;
    }
    put_relocation(tx, Some(&Relocation { from, copied: None }))?;
    Ok(update_state(tx, |state| {
        (state.version, state.destination) = (state.version + 1, Some(to));
    })?)
}

fn put_relocation(tx: &mut Tx<'_>, new: Option<&Relocation>) -> Result<(), Fault> {
    if relocation(tx)?.as_ref() == new {
        Ok(())
    } else {
        put_value(tx, root(Kind::BucketRelocation), new)
    }
}

fn forget_deletions(tx: &mut Tx<'_>) -> Result<(), Fault> {
    metadata::forget_all(tx, root(Kind::ObjectDeletion))?;
    update_state(tx, |state| state.deleting = 0)
}

/// Replaces a file's placement, with its index entry and the totals. If that ends a move, its objects are to be deleted.
fn replace_placement(
    tx: &mut Tx<'_>,
    old: Option<Placement>,
    new: Option<Placement>,
) -> Result<(), Fault> {
    let Some(Placement { file: id, size, .. }) = old.or(new) else { return Ok(()) };
    let [from, to] = [old, new].map(|it| it.map_or(Stage::Disk, |it| it.stage));
    let mut is_newly_listed = false;
    if let Some(old) = old.filter(|_| from != Stage::Disk && to == Stage::Disk) {
        let deletion = Deletion { entry: 0, of: old.current(), parts: old.parts };
        is_newly_listed = tx.metadata_at(&keys::deletion(0, deletion.of))?.is_none();
        put_value(tx, keys::deletion(0, deletion.of), Some(&deletion))?;
    }
    old.map_or(Ok(()), |old| metadata::put(tx, keys::listed(&old), None))?;
    new.map_or(Ok(()), |new| put_value(tx, keys::listed(&new), Some(&new)))?;
    put_value(tx, of_file(Kind::FilePlacement, id), new.as_ref())?;
    if from != to {
        tx.write(|to| to.emit(Effect::FileChanged { id }));
    }
    update_state(tx, |state| {
        state.deleting += u64::from(is_newly_listed);
        if let Some(total) = old.map(|_| &mut state.totals[from as usize]) {
            (total.files, total.bytes) = (total.files - 1, total.bytes - size);
        }
        if let Some(total) = new.map(|_| &mut state.totals[to as usize]) {
            (total.files, total.bytes) = (total.files + 1, total.bytes + size);
        }
    })
}

/// A deleted file that waits for a backup does not move again.
fn put_on_disk(tx: &mut Tx<'_>, old: Placement) -> Result<(), Fault> {
    let new = tx.any_file(old.file)?.map(|_| Placement { stage: Stage::Disk, ..old });
    replace_placement(tx, Some(old), new)
}

fn take_step(tx: &mut Tx<'_>, step: MoveStep, file_move: Move) -> Result<(), Fault> {
    let Some(old) = placement(tx, file_move.0)?.filter(|it| it.current() == file_move) else {
        return Ok(());
    };
    let state = state(tx)?;
    let (stage, moves) = match (step, old.stage, state.is_on) {
        (MoveStep::Begin, Stage::Disk, true) if !state.is_indexing() && old.moves < u32::MAX => {
            (Stage::Copying, old.moves + 1)
        }
        (MoveStep::Finish, Stage::Copying, true) => (Stage::Moved, old.moves),
        (MoveStep::BeginReturn, Stage::Moved, false) => (Stage::Returning, old.moves),
        (MoveStep::Cancel, Stage::Copying, false)
        | (MoveStep::FinishReturn, Stage::Returning, _) => {
            return put_on_disk(tx, old);
        }
        _ => return Ok(()),
    };
    replace_placement(tx, Some(old), Some(Placement { moves, stage, ..old }))
}

fn confirm_deletion(tx: &mut Tx<'_>, entry: u64, of: Move) -> Result<(), Fault> {
    let Some(done) = tx.file_metadata::<Deletion>(&keys::deletion(entry, of))? else {
        return Ok(());
    };
    metadata::put(tx, keys::deletion(entry, of), None)?;
    if entry > 0 {
        return Ok(());
    }
    let second_pass = Deletion { entry: entry_index(tx).max(1), ..done };
    put_value(tx, keys::deletion(second_pass.entry, of), Some(&second_pass))?;
    update_state(tx, |state| state.deleting -= 1)
}

fn restore(tx: &mut Tx<'_>, to: Option<Destination>) -> Result<(), Fault> {
    let moved = to.is_none().then_some(Stage::Moved);
    for stage in [Stage::Copying, Stage::Returning].into_iter().chain(moved) {
        for old in at_stage(tx, stage, None, usize::MAX)? {
            put_on_disk(tx, old)?;
        }
    }
    forget_deletions(tx)?;
    put_relocation(tx, None)?;
    update_state(tx, |state| (state.is_on, state.destination) = (state.is_on && to.is_some(), to))
}

fn add_placement(tx: &mut Tx<'_>, record: &FileRecord, sent_ms: u64) -> Result<(), Fault> {
    let (file, size, parts) = (record.upload.file.id, record.received, record.parts());
    if size == 0 || placement(tx, file)?.is_some() {
        return Ok(());
    }
    replace_placement(
        tx,
        None,
        Some(Placement { file, moves: 0, stage: Stage::Disk, sent_ms, size, parts }),
    )
}

/// Records that a file was sent in a message, which makes it eligible for the bucket.
pub(in crate::files) fn sent(tx: &mut Tx<'_>, id: FileId) -> Result<(), Fault> {
    let (is_supported, now_ms) = (!tx.before(version::FILE_BUCKETS), tx.now_ms());
    tx.any_file(id)?
        .filter(|_| is_supported)
        .map_or(Ok(()), |record| add_placement(tx, &record, now_ms))
}

/// Looks up what [`sent`] needs at this time, in a dry run.
pub(in crate::files) fn look_up_sent(tx: &Tx<'_>, file: FileId, sent_ms: u64) {
    let new = Placement { file, moves: 0, stage: Stage::Disk, sent_ms, size: 0, parts: 0 };
    let _ = (placement(tx, file), state(tx), tx.metadata_at(&keys::listed(&new)));
}

/// Ends a file's placement, unless the bucket has the file and a backup still needs it.
pub(in crate::files) fn remove(tx: &mut Tx<'_>, id: FileId, is_kept: bool) -> Result<(), Fault> {
    let old = placement(tx, id)?.filter(|it| !(is_kept && it.stage.is_in_bucket()));
    replace_placement(tx, old, None)
}

/// Schedules the backfill of placements for existing files, when the version that introduced them is activated.
pub(crate) fn begin_migration(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    let is_first = version >= version::FILE_BUCKETS && tx.before(version::FILE_BUCKETS);
    if is_first && tx.usage(None)?.files > 0 {
        update_state(tx, |state| state.indexing = Some((IndexPass::AddHeld, Vec::new())))?;
    }
    Ok(())
}

fn backfill_index(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let Some((pass, after)) = state(tx)?.indexing else { return Ok(()) };
    let (prefix, next) = match pass {
        IndexPass::AddHeld => (all_files(), Some(IndexPass::RemoveThumbnails)),
        IndexPass::RemoveThumbnails => (all_files(), Some(IndexPass::RemovePictures)),
        IndexPass::RemovePictures => (all_pictures(), None),
    };
    let entries = tx.metadata_after(prefix, &after, FILES_PER_STEP)?;
    for (_, value) in &entries {
        let disk_only = match pass {
            IndexPass::AddHeld => {
                if let record @ FileRecord { keeping: Keeping::Held(_), .. } = decode(value)? {
                    add_placement(tx, &record, 0)?;
                }
                None
            }
            IndexPass::RemoveThumbnails => decode::<FileRecord>(value)?.upload.file.thumbnail,
            IndexPass::RemovePictures => Some(decode(value)?),
        };
        disk_only.map_or(Ok(()), |id| remove(tx, id, true))?;
    }
    let rest = entries.get(FILES_PER_STEP - 1).map(|(key, _)| (pass, key.clone()));
    update_state(tx, |state| state.indexing = rest.or(next.map(|pass| (pass, Vec::new()))))
}
