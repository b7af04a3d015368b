//! Generates the commands that move files to object storage and back. No real objects are written.

use roost_storage::Fault;
use roost_storage::files::FILES_PER_STEP;
use roost_storage::files::bucket::{
    BucketCommand, BucketState, Deletion, Destination, MAX_BUCKET_URL_BYTES, Move, MoveStep,
    ObjectName, Placement, Stage,
};
use roost_storage::store::View;

use crate::Generator;

/// The store's last observed bucket state.
#[derive(Debug, Default)]
pub(crate) struct KnownBucket {
    state: BucketState,
    previous: Option<Box<Destination>>,
    placements: Vec<Placement>,
    deletions: Vec<Deletion>,
}

impl KnownBucket {
    pub(crate) fn of(view: &View<'_>) -> Result<Self, Fault> {
        Ok(Self {
            state: view.bucket()?,
            previous: view.relocation()?.map(|it| it.from.into()),
            placements: view.placements(None, 20)?,
            deletions: view.object_deletions(None, 20)?,
        })
    }
}

impl Generator {
    pub(crate) fn bucket_command(&mut self) -> BucketCommand {
        let state = self.known.bucket.state.clone();
        match self.rng.below(40) {
            0..30 if state.is_indexing() => BucketCommand::Index,
            0 => BucketCommand::Index,
            1 => BucketCommand::Restore(self.maybe(50, Self::destination)),
            2..10 => {
                let same = state.destination.filter(|_| self.rng.chance(70)).map(Box::new);
                BucketCommand::Set {
                    version: if self.invalid_chance(10) { self.number(3) } else { state.version },
                    to: self.maybe(if state.is_on { 40 } else { 80 }, |this| {
                        same.unwrap_or_else(|| this.destination())
                    }),
                    after_ms: self.number(9_000),
                    abandons: self.rng.chance(15),
                }
            }
            10..16 => {
                let count = self.length(3, FILES_PER_STEP);
                let deletion = |_| match self.rng.any(self.known.bucket.deletions.iter()).copied() {
                    Some(it) if !self.invalid_chance(15) => (it.entry, it.of),
                    _ => (self.number(50), self.any_move()),
                };
                BucketCommand::Deleted((0..count).map(deletion).collect())
            }
            16..20 => {
                let version = if self.invalid_chance(10) { self.number(3) } else { state.version };
                match self.known.bucket.previous.clone() {
                    Some(to) if self.rng.chance(25) => BucketCommand::Relocate { version, to },
                    _ if self.rng.chance(50) => {
                        BucketCommand::Relocate { version, to: self.destination() }
                    }
                    _ => BucketCommand::Relocated {
                        version,
                        upto: self.maybe(50, |it| ObjectName::new(it.any_move(), 0)),
                    },
                }
            }
            _ => BucketCommand::Step {
                step: self.move_step(),
                moves: (0..self.length(6, FILES_PER_STEP)).map(|_| self.any_move()).collect(),
            },
        }
    }

    fn destination(&mut self) -> Box<Destination> {
        Box::new(Destination::new(
            self.text(MAX_BUCKET_URL_BYTES),
            self.number(3),
            self.maybe(50, |_| [7; 32]),
        ))
    }

    /// Picks a stage transition, usually one that is valid for some file.
    fn move_step(&mut self) -> MoveStep {
        use MoveStep::{Begin, BeginReturn, Cancel, Finish, FinishReturn};
        let stage = self.rng.any(self.known.bucket.placements.iter()).map(|it| it.stage);
        match stage.filter(|_| self.rng.chance(80)) {
            Some(Stage::Disk) => Begin,
            Some(Stage::Copying) if self.known.bucket.state.is_on => Finish,
            Some(Stage::Copying) => Cancel,
            Some(Stage::Moved) => BeginReturn,
            Some(_) => FinishReturn,
            None => self.rng.pick(&[Begin, Finish, Cancel, BeginReturn, FinishReturn]),
        }
    }

    /// Picks a file and a move number, usually the file's latest.
    fn any_move(&mut self) -> Move {
        match self.rng.any(self.known.bucket.placements.iter()).map(Placement::current) {
            Some((id, moves)) if self.invalid_chance(15) => (id, moves.wrapping_sub(1)),
            Some(current) => current,
            None => (self.any_file(), self.rng.pick(&[0, 1, u32::MAX])),
        }
    }
}
