//! Reads and writes the files in the data folder that map node IDs to peer addresses.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use anyhow::Context as _;
use roost_storage::Gather as _;
use roost_storage::fs::Disk;
use serde::{Deserialize, Serialize};

use super::replace;

/// The file's content: addresses by node ID.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Addresses {
    nodes: BTreeMap<String, String>,
}

/// Reads an address file. A missing file counts as empty.
pub(crate) fn read(data: &Path, name: &str) -> anyhow::Result<BTreeMap<u64, String>> {
    let path = data.join(name);
    let text = match roost_config::read_text(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        Err(error) => {
            return Err(error).with_context(|| format!("{} can't be read", path.display()));
        }
    };
    let unreadable = || format!("cannot parse {}", path.display());
    let addresses: Addresses = roost_config::parse_toml(&text).with_context(unreadable)?;
    let numbered = addresses.nodes.into_iter().map(|(id, address)| Ok((id.parse()?, address)));
    numbered.collect::<anyhow::Result<_>>().with_context(unreadable)
}

/// Writes a file atomically and durably.
pub(crate) fn write(
    disk: &dyn Disk,
    name: &str,
    nodes: &BTreeMap<u64, String>,
) -> anyhow::Result<()> {
    let nodes = nodes.iter().map(|(id, address)| (id.to_string(), address.clone())).gather();
    replace(disk, name, &toml::to_string(&Addresses { nodes })?)
        .with_context(|| format!("{name} can't be written"))
}
