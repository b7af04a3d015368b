//! `successor.toml`: the new ID of a node that lost its log. It overrides the settings, which still have the old ID
//! after an unattended repair.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};

use crate::NodeConfig;

const FILE_NAME: &str = "successor.toml";
const VERSION: u32 = 1;

/// The file's contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Successor {
    version: u32,
    /// The node's ID.
    pub node_id: u64,
    /// Its former IDs.
    pub formerly: Vec<u64>,
    /// The node's certificate in PEM, for the key beside this file. The key folder may be shared or read-only.
    pub certificate: String,
    /// The others' peer addresses at that time.
    #[serde(rename = "neighbours")]
    peers: BTreeMap<u64, String>,
    /// Set if it rejoined with an empty data folder.
    pub emptied: Option<Emptied>,
}

/// The origin of a node that replaced a lost member with an empty data folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Emptied {
    /// The ID in its settings, which need not be the lost member's.
    pub node_id: u64,
    /// The store id that the cluster expects of it, in hexadecimal.
    pub store_id: String,
}

impl Successor {
    /// Atomically records a node's new ID.
    pub fn appoint(
        old: &NodeConfig,
        (node_id, certificate): (u64, String),
        mut peers: BTreeMap<u64, String>,
        emptied: Option<Emptied>,
    ) -> anyhow::Result<()> {
        let last = Self::read(&old.data)?.map(|last| (last.formerly, last.emptied));
        let (mut formerly, emptied) = last.unwrap_or((Vec::new(), emptied));
        formerly.push(old.node_id);
        peers.retain(|node, _| !formerly.contains(node));
        let successor = Self { version: VERSION, node_id, formerly, certificate, peers, emptied };
        let text = toml::to_string(&successor)?;
        Ok(crate::keys::replace(&old.data.join(FILE_NAME), text.as_bytes())?)
    }

    /// Reads the file; `None` if the node has its original ID.
    pub fn read(data: &Path) -> anyhow::Result<Option<Self>> {
        let path = data.join(FILE_NAME);
        let text = match crate::read_text(&path) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.with_context(|| format!("{} can't be read", path.display()))?,
        };
        let path = path.display();
        let read: Self =
            crate::parse_toml(&text).with_context(|| format!("cannot parse {path}"))?;
        let found = read.version;
        ensure!(
            found == VERSION,
            "{path} has version {found}, but this build reads version {VERSION}"
        );
        Ok(Some(read))
    }

    /// Replaces a former ID in the settings. An unrelated ID stays, and fails the directory's identity check.
    pub(crate) fn renumber(self, config: &mut NodeConfig) {
        let is_first = self.emptied.as_ref().is_some_and(|it| it.node_id == config.node_id);
        if config.node_id != self.node_id && !self.formerly.contains(&config.node_id) && !is_first {
            return;
        }
        let address = config.peer_address();
        config.peers.remove(&config.node_id);
        config.node_id = self.node_id;
        config.peers.retain(|node, _| !self.formerly.contains(node));
        // An empty node that knows no older one would form a cluster of its own.
        for (node, address) in self.peers {
            config.peers.entry(node).or_insert(address);
        }
        config.peers.insert(self.node_id, address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    fn load(data: &Path, node_id: u64, peers: Option<&str>) -> NodeConfig {
        let peers = peers.map(|peers| peers.parse().unwrap());
        let data = Some(data.to_owned());
        Settings { data, node_id: Some(node_id), peers, ..Settings::default() }.load(None).unwrap()
    }

    #[test]
    fn old_settings_start_the_successor_of_a_successor() {
        let folder = tempfile::tempdir().unwrap();
        let (data, peers) = (folder.path(), Some("1=a:1,2=b:1"));
        for node in [4, 5] {
            let known_peers = BTreeMap::from([(2, "old:1".to_owned()), (3, "c:1".to_owned())]);
            Successor::appoint(&load(data, 1, peers), (node, "pem".to_owned()), known_peers, None)
                .unwrap();
        }
        let golden = "version = 1\nnode_id = 5\nformerly = [1, 4]\ncertificate = \"pem\"\n\n\
                      [neighbours]\n2 = \"old:1\"\n3 = \"c:1\"\n";
        assert_eq!(std::fs::read_to_string(data.join(FILE_NAME)).unwrap(), golden);

        let config = load(data, 1, peers);
        assert_eq!(config.node_id, 5);
        assert_eq!(format!("{:?}", config.peers), r#"{2: "b:1", 3: "c:1", 5: "a:1"}"#);
        assert_eq!(Vec::from_iter(load(data, 1, None).peers.into_keys()), [2, 3, 5]);
        assert_eq!(load(data, 2, peers).node_id, 2, "another node's settings");
    }

    #[test]
    fn the_id_in_the_settings_of_a_node_that_rejoined_may_be_a_live_members() {
        let folder = tempfile::tempdir().unwrap();
        let (data, peers) = (folder.path(), BTreeMap::from([(1, "a:1".to_owned())]));
        let emptied = Emptied { node_id: 1, store_id: "0a".to_owned() };
        let named = (4, "pem".to_owned());
        Successor::appoint(&load(data, 2, None), named, peers, Some(emptied)).unwrap();
        let golden = "version = 1\nnode_id = 4\nformerly = [2]\ncertificate = \"pem\"\n\n\
                      [neighbours]\n1 = \"a:1\"\n\n[emptied]\nnode_id = 1\nstore_id = \"0a\"\n";
        assert_eq!(std::fs::read_to_string(data.join(FILE_NAME)).unwrap(), golden);
        let config = load(data, 1, None);
        assert_eq!((config.node_id, config.peers[&1].as_str()), (4, "a:1"));
    }
}
