//! Discovery files in a data folder, through which local commands find the cluster.
//!
//! `roost serve` writes `node.toml` in its data folder, and `roost dev` writes `cluster.toml` above its nodes' folders.
//! Both list node addresses and the key folder. They hold no secrets, and only the command line reads them.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use roost_storage::version;
use serde::{Deserialize, Serialize};

/// Written by `roost serve`.
pub const NODE_FILE: &str = "node.toml";
/// Written by `roost dev`.
pub(crate) const CLUSTER_FILE: &str = "cluster.toml";

/// A cluster, as its folder describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The folder with the keys; relative to the file's own folder if it is not absolute.
    pub keys: PathBuf,
    /// The nodes.
    pub nodes: Vec<NodeEntry>,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEntry {
    /// Its node ID.
    pub id: u64,
    /// Where clients connect, `host:port`.
    pub client: String,
    /// Where peers connect, `host:port`.
    pub peer: String,
}

impl Description {
    /// Reads `cluster.toml` in `folder`, or else `node.toml`.
    pub(crate) fn find(folder: &Path) -> anyhow::Result<Option<Self>> {
        match Self::read(&folder.join(CLUSTER_FILE))? {
            Some(found) => Ok(Some(found)),
            None => Self::read(&folder.join(NODE_FILE)),
        }
    }

    /// Reads one of the two files; `None` if it is not there.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Option<Self>> {
        let text = match roost_config::read_text(path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                return Err(error).with_context(|| format!("cannot read {}", path.display()));
            }
        };
        let mut found: Self =
            roost_config::parse_toml(&text).with_context(|| format!("{}", path.display()))?;
        let folder = path.parent().unwrap_or(Path::new("."));
        found.keys = folder.join(&found.keys);
        Ok(Some(found))
    }

    /// Changes only the client address in a folder's `node.toml`, since a start may yet fail on its other settings.
    pub fn move_node(folder: &Path, client: String) -> anyhow::Result<()> {
        let path = folder.join(NODE_FILE);
        let mut found: Self = roost_config::parse_toml(&roost_config::read_text(&path)?)?;
        match &mut found.nodes[..] {
            [node] if node.client != client => node.client = client,
            _ => return Ok(()),
        }
        found.write(&path)
    }

    /// Writes one of the two files atomically. One that is current stays, since the disk may be full.
    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let text = format!(
            "# Written by roost for its own commands, which find the cluster here. Not read by nodes.\nknows_rules = {}\n{}",
            version::NEWEST,
            toml::to_string(self)?
        );
        let current = fs::read_to_string(path).unwrap_or_default();
        if current == text {
            return Ok(());
        }
        let staged = path.with_extension("toml.new");
        let written = fs::write(&staged, text).and_then(|()| fs::rename(&staged, path));
        // After an upgrade, only `knows_rules` may differ.
        if roost_config::parse_toml::<Self>(&current).is_ok_and(|current| current == *self) {
            return Ok(());
        }
        written.with_context(|| format!("cannot write {}", path.display()))
    }
}

/// The newest state machine version of the build that last ran in a node's folder; 0 for 0.1.5 and older, and `None` if
/// none has.
pub(crate) fn last_supported_version(folder: &Path) -> Option<u32> {
    #[derive(Deserialize)]
    struct Build {
        #[serde(default)]
        #[serde(rename = "knows_rules")]
        supported_version: u32,
    }
    let text = roost_config::read_text(&folder.join(NODE_FILE)).ok()?;
    roost_config::parse_toml::<Build>(&text).ok().map(|build| build.supported_version)
}

/// Refuses a folder that `roost dev` made, for `roost serve`.
pub fn refuse_cluster_folder(folder: &Path) -> anyhow::Result<()> {
    if folder.join(CLUSTER_FILE).exists() {
        bail!(
            "{} holds a cluster of `roost dev`; start it with `roost dev`, or specify another directory with --data",
            folder.display()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn description(keys: &str) -> Description {
        let node =
            NodeEntry { id: 1, client: "127.0.0.1:7070".into(), peer: "127.0.0.1:7071".into() };
        Description { keys: keys.into(), nodes: vec![node] }
    }

    #[test]
    fn what_is_written_is_found_with_keys_inside_the_folder() {
        let temp = tempfile::tempdir().unwrap();
        assert_eq!(Description::find(temp.path()).unwrap(), None);
        description("keys").write(&temp.path().join(NODE_FILE)).unwrap();
        let found = Description::find(temp.path()).unwrap().unwrap();
        assert_eq!(found.keys, temp.path().join("keys"));
        assert_eq!(found.nodes, description("keys").nodes);
    }

    #[test]
    fn a_cluster_goes_before_a_node_and_is_refused_by_serve() {
        let temp = tempfile::tempdir().unwrap();
        description("/elsewhere").write(&temp.path().join(NODE_FILE)).unwrap();
        refuse_cluster_folder(temp.path()).unwrap();
        description("keys").write(&temp.path().join(CLUSTER_FILE)).unwrap();
        assert_eq!(Description::find(temp.path()).unwrap().unwrap().keys, temp.path().join("keys"));
        assert!(refuse_cluster_folder(temp.path()).is_err());
    }

    #[test]
    fn nonsense_is_an_error_that_names_the_file() {
        let temp = tempfile::tempdir().unwrap();
        fs::write(temp.path().join(NODE_FILE), "nodes = 7").unwrap();
        assert!(format!("{:#}", Description::find(temp.path()).unwrap_err()).contains(NODE_FILE));
    }
}
