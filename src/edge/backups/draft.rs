//! A file on its way to the place of the backups. It is written to this node's disk first, so that nothing in the store
//! waits for the network.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, bail};
use roost_cluster::host;

use super::{Context, SCRATCH};
use crate::backups::{KEY_FILE, Key, Place, Schedule, Scratch, seal};

const PLAIN: &str = "plain";
const SEALED: &str = "sealed";

/// Gone from the disk once it is dropped.
pub(super) struct Draft {
    scratch: Scratch,
    is_sealed: bool,
}

impl Draft {
    /// Has `write` make the file in the background, and seals it if the schedule says so.
    pub(super) async fn write<T: Send + 'static>(
        context: &Context,
        schedule: &Schedule,
        write: impl FnOnce(&Path) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<(Self, T)> {
        let key = match (schedule.encrypt, &context.options.keys) {
            (false, _) => None,
            (true, Some(keys)) => Some(Key::read(&keys.join(KEY_FILE))?),
            (true, None) => bail!("this node has no key folder"),
        };
        let data = context.options.data.as_ref().context("this node has no data folder")?;
        let scratch = Scratch::new(data.join(SCRATCH))?;
        let draft = move || {
            let written = write(&scratch.file(PLAIN))?;
            if let Some(key) = &key {
                seal(key, &scratch.file(PLAIN), &scratch.file(SEALED))?;
                fs::remove_file(scratch.file(PLAIN))?;
            }
            Ok((Self { scratch, is_sealed: key.is_some() }, written))
        };
        host::background(move || Ok::<_, std::io::Error>(draft())).await?
    }

    /// Its name at `place`, by the time of now: it has nothing from later.
    pub(super) async fn put(
        self,
        context: &Context,
        place: &Place,
        name: fn(u64, bool) -> String,
    ) -> anyhow::Result<String> {
        let name = place.free_name(|| name(context.cluster.unix_ms(), self.is_sealed)).await?;
        let file = self.scratch.file(if self.is_sealed { SEALED } else { PLAIN });
        place.put(&file, &name).await?;
        Ok(name)
    }
}
