//! Whether a node without data may bootstrap a cluster.
//!
//! An empty data folder may be a volume that was lost or not mounted. A node that bootstrapped a cluster on it would
//! acknowledge messages that its former peers never see. So a node that has peers records them in its key folder, which
//! is often on another volume, and no node bootstraps a cluster with keys that show a membership.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::bail;
use roost_cluster::{Founding, MAX_NODES};
use roost_config::keys::ClusterKeys;
use roost_config::{NodeConfig, keys};
use serde::{Deserialize, Serialize};

use super::IDENTITY_FILE;

const EXTENSION: &str = "member";
const VERSION: u32 = 1;

/// The contents of `node-<id>.member`.
#[derive(Debug, Serialize, Deserialize)]
struct Membership {
    version: u32,
    /// The others' peer addresses.
    #[serde(rename = "neighbours")]
    peers: BTreeMap<u64, String>,
}

/// Records in the key folder that a node has these peers, if that can be written.
pub(crate) fn record(folder: &Path, node_id: u64, peers: BTreeMap<u64, String>) {
    let path = folder.join(format!("node-{node_id}.{EXTENSION}"));
    let Ok(text) = toml::to_string(&Membership { version: VERSION, peers }) else { return };
    if roost_config::read_start(&path).is_ok_and(|known| known == text) {
        return;
    }
    if let Err(why) = keys::replace(&path, text.as_bytes()) {
        tracing::debug!(%why, "cannot record this node's membership in the key directory");
    }
}

/// The files of a key folder with this extension, sorted.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<_> = entries.map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort_unstable();
    paths
}

/// The peers that the key folder has on record.
pub(crate) fn recorded(config: &NodeConfig) -> BTreeMap<u64, String> {
    let texts = files(&config.keys_folder(), EXTENSION)
        .into_iter()
        .flat_map(|path| roost_config::read_text(&path));
    let records = texts.flat_map(|text| toml::from_str::<Membership>(&text));
    records.flat_map(|record| record.peers).collect()
}

fn has_no_peers(config: &NodeConfig) -> bool {
    config.peers.keys().all(|node| *node == config.node_id)
}

/// The files in the key folder that show an earlier membership.
fn membership_evidence(config: &NodeConfig) -> Vec<PathBuf> {
    let folder = config.keys_folder();
    let mut found = files(&folder, EXTENSION);
    // Earlier releases kept no record. With `peers`, bootstrapping checks with the other nodes first.
    if has_no_peers(config) {
        let has_joined = config.node_id != 1 && !folder.join("ca.key").exists();
        let certificate = has_joined.then(|| folder.join(format!("node-{}.crt", config.node_id)));
        let signs = [Some(folder.join(keys::INVITATIONS_FILE)), certificate];
        found.extend(signs.into_iter().flatten().filter(|path| path.exists()));
    }
    found
}

/// Whether a node without Raft state may bootstrap a cluster.
pub(crate) fn allowed(config: &NodeConfig) -> Founding {
    if !config.found_cluster || !membership_evidence(config).is_empty() {
        return Founding::Never;
    }
    let folder = config.keys_folder();
    let keys = ClusterKeys::open(&folder).and_then(|keys| keys.of_node(&config.data));
    // These keys cannot hold a record, or have certificates of other nodes besides ca.crt and this one's.
    let may_have_peers =
        keys.is_ok_and(|keys| keys.is_read_only()) || files(&folder, "crt").len() > 2;
    if may_have_peers && has_no_peers(config) { Founding::IfNobodyCalls } else { Founding::Allowed }
}

/// Refuses to start a former member on an empty data folder, if it has nobody to wait for, and to bootstrap too large a
/// cluster. Writes nothing.
pub fn check(config: &NodeConfig) -> anyhow::Result<()> {
    let would_bootstrap = config.peers.keys().next() == Some(&config.node_id)
        && !config.data.join(IDENTITY_FILE).exists()
        && !config.rejoin;
    if would_bootstrap && config.peers.len() > MAX_NODES {
        bail!("peers: a cluster has at most {MAX_NODES} nodes, not {}", config.peers.len());
    }
    let can_rejoin = config.rejoin && !recorded(config).is_empty();
    if config.data.join(IDENTITY_FILE).exists() || !has_no_peers(config) || can_rejoin {
        return Ok(());
    }
    let files: Vec<_> =
        membership_evidence(config).iter().map(|path| path.display().to_string()).collect();
    if !files.is_empty() {
        bail!(
            "the data directory {} is empty, but the keys show that this node belonged to a cluster, so it will \
             not bootstrap a second one. If its volume is not mounted, mount it. If its data is lost, start it \
             with --rejoin true, or replace it (roost node replace). To bootstrap a new cluster with these keys, \
             delete {}",
            config.data.display(),
            files.join(", ")
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use roost_config::Settings;

    fn config(folder: &Path, node_id: u64, peers: &str) -> NodeConfig {
        let (data, keys) = (Some(folder.join("data")), Some(folder.join("keys")));
        let (node_id, peers) = (Some(node_id), Some(peers.parse().unwrap()));
        Settings { data, keys, node_id, peers, ..Settings::default() }.resolve().unwrap()
    }

    #[test]
    fn keys_that_show_a_membership_found_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let [alone, second, of_two] = [(1, ""), (2, ""), (1, "1=a:1,2=b:1")]
            .map(|(node, peers)| config(folder.path(), node, peers));
        let path = alone.keys_folder();
        let keys = ClusterKeys::open_or_create(&path).unwrap();
        keys.issue_node(1, &[]).unwrap();
        assert_eq!(allowed(&alone), Founding::Allowed);
        assert_eq!(allowed(&NodeConfig { found_cluster: false, ..alone.clone() }), Founding::Never);
        keys.issue_node(2, &[]).unwrap();
        assert_eq!([&alone, &of_two].map(allowed), [Founding::IfNobodyCalls, Founding::Allowed]);
        check(&alone).unwrap();

        // As earlier releases left the keys of a node that invited, and of one that joined.
        keys.invite(std::time::Duration::from_secs(60), None).unwrap();
        assert!(check(&alone).unwrap_err().to_string().contains("invitations.toml"));
        for name in ["invitations.toml", "ca.key"] {
            fs::remove_file(path.join(name)).unwrap();
        }
        assert!(check(&second).unwrap_err().to_string().contains("node-2.crt"));

        record(&path, 1, [(2, "b:1".to_owned())].into());
        let golden = "version = 1\n\n[neighbours]\n2 = \"b:1\"\n";
        assert_eq!(fs::read_to_string(path.join("node-1.member")).unwrap(), golden);
        assert_eq!([&alone, &of_two].map(allowed), [Founding::Never; 2]);
        assert!(check(&alone).is_err() && check(&of_two).is_ok());
        check(&NodeConfig { rejoin: true, ..alone }).unwrap();
    }
}
