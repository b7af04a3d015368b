//! Reads the backups that follow a restored or recovered state, so that the accesses which ended there stay ended.

use anyhow::Context as _;
use roost_backups::{Scratch, backup_lineage, check_part};
use roost_config::NodeConfig;
use roost_config::disk::is_full_disk;
use roost_service::carry_over::{self, Ended};
use roost_storage::command::Command;
use roost_storage::model::UserId;
use roost_storage::store::{Mark, Store};

use super::storage::open_store;
use super::{Saved, chain, open_disk};

/// A cluster's backups that may reach beyond the state that goes on.
#[derive(Debug, Default)]
pub struct Later {
    /// The newest first, each with its end if the file names tell that. The first that can be read is used.
    pub chains: Vec<(Saved, Option<Mark>)>,
    /// Whether the members of groups stay as they were.
    pub undoes_removals: bool,
    /// Whether a lack of space for them is only reported, since a recovery cannot choose another disk.
    pub is_optional: bool,
}

/// What was taken from [`Later`] backups.
#[derive(Debug, Default)]
pub struct CarriedOver {
    /// How many changes.
    pub changes: usize,
    /// Users who were deleted later, and are suspended instead.
    pub deleted_users: Vec<UserId>,
    /// Why some of the backups were not read.
    pub problems: Vec<String>,
}

impl Later {
    /// The chains that may have entries which a store lacks.
    pub(crate) fn beyond(&self, store: &Store) -> impl Iterator<Item = &Saved> {
        let lineage = store.lineage();
        let is_beyond = move |end: &Option<Mark>| !end.is_some_and(|end| lineage.has_issued(end));
        self.chains.iter().take_while(move |(_, end)| is_beyond(end)).map(|(saved, _)| saved)
    }

    /// The commands that end these accesses in a store. The later state is loaded into a temporary folder beside it.
    pub(crate) fn commands(
        &self,
        config: &NodeConfig,
        store: &Store,
    ) -> anyhow::Result<(Vec<Command>, CarriedOver)> {
        let (mut ended, mut problems) = (Ended::default(), Vec::new());
        for saved in self.beyond(store) {
            match self.compare(config, store, (saved, &mut problems)) {
                Ok(found) => {
                    ended = found;
                    break;
                }
                Err(why) if is_full_disk(&why) && !self.is_optional => {
                    return Err(why).context(
                        "there is no space to read the later backups, whose sign-outs and revocations must be applied",
                    );
                }
                Err(why) => problems.push(format!("{why:#}")),
            }
        }
        let Ended { commands, deleted_users } = ended;
        let changes = commands.len();
        Ok((commands, CarriedOver { changes, deleted_users, problems }))
    }

    fn compare(
        &self,
        config: &NodeConfig,
        store: &Store,
        (saved, problems): (&Saved, &mut Vec<String>),
    ) -> anyhow::Result<Ended> {
        let saved = readable_start(saved, problems)?;
        let scratch = Scratch::new(&config.data)?;
        let config = NodeConfig { data: scratch.file("data"), ..config.clone() };
        let later = open_store(&config, &open_disk(&config.data)?, Default::default(), None)?;
        chain::check(&saved, None)?.load(&later, &config.data)?;
        Ok(carry_over::ended(store, &later, self.undoes_removals)?)
    }
}

/// A chain up to its first corrupt or missing part.
fn readable_start(saved: &Saved, problems: &mut Vec<String>) -> anyhow::Result<Saved> {
    let mut end = backup_lineage(&saved.file)?.applied.map_or(0, |applied| applied.index);
    let mut log = Vec::new();
    for part in &saved.log {
        match check_part(part) {
            Ok((ends, _)) if ends.after.index <= end => {
                end = end.max(ends.last.index);
                log.push(part.clone());
                continue;
            }
            Ok(_) => problems.push(format!("the file before {} is missing", part.address)),
            Err(why) => problems.push(format!("{why:#}")),
        }
        break;
    }
    Ok(Saved { file: saved.file.clone(), log, until_ms: u64::MAX })
}
