//! Keys for a "successor": a node that lost its log and rejoins under a new ID. The node generates a key in its data
//! directory, which any node with `ca.key` can certify.

use std::path::{Path, PathBuf};

use rcgen::SubjectPublicKeyInfo;
use roost_cluster::{Authority, CertificateRequest};

use super::newcomer::own_key;
use super::{
    CLUSTER_NAME, ClusterKeys, KeyError, NodeKeys, fingerprint, node_host_names, read_secret,
};

const KEY: &str = "successor.key";

/// The public key to certify, in PEM.
pub fn successor_public_pem(data: &Path) -> Result<String, KeyError> {
    Ok(own_key(&data.join(KEY))?.public_key_pem())
}

impl ClusterKeys {
    /// The keys of a successor that was given this certificate.
    pub fn of_successor(
        &self,
        data: &Path,
        node_id: u64,
        certificate: &str,
    ) -> Result<NodeKeys, KeyError> {
        let key = data.join(KEY);
        self.node_keys(
            node_id,
            (data, certificate.as_bytes()),
            (&key, read_secret(&key)?.as_bytes()),
        )
    }
}

/// A key folder, which may have the authority's key now or later.
pub struct KeyFolder {
    /// The key folder itself.
    pub folder: PathBuf,
    /// The node's data folder.
    pub data: PathBuf,
}

impl KeyFolder {
    fn open(&self) -> Result<ClusterKeys, KeyError> {
        ClusterKeys::open(&self.folder)?.of_node(&self.data)
    }
}

impl Authority for KeyFolder {
    fn is_here(&self) -> bool {
        self.open().is_ok_and(|keys| keys.can_sign())
    }

    fn key(&self, expected: &str) -> Option<String> {
        let keys = self.open().ok()?;
        let ca = keys.trusted().iter().find(|ca| fingerprint(ca) == expected)?;
        Some(keys.key_of(ca).ok()??.serialize_pem())
    }

    fn certify(&self, node: u64, request: &CertificateRequest) -> Result<String, String> {
        // Names with this suffix identify nodes to their peers.
        let node_suffix = format!(".{CLUSTER_NAME}");
        let mut hosts = request.hosts.clone();
        hosts.retain(|host| !host.to_ascii_lowercase().ends_with(&node_suffix));
        let certified = || {
            let key = SubjectPublicKeyInfo::from_pem(&request.public_key)?;
            self.open()?.certify(node, node_host_names(node, &hosts)?, &key)
        };
        certified().map_err(|why: KeyError| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::super::covers;
    use super::*;

    #[test]
    fn a_successor_is_certified_for_its_hosts_and_as_no_other_node() {
        let [inviter, data] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let keys = ClusterKeys::open_or_create(inviter.path()).unwrap();
        let public_key = successor_public_pem(data.path()).unwrap();
        let hosts = vec!["10.0.0.3".to_owned(), "node-1.roost".to_owned()];
        let request = CertificateRequest { public_key, hosts: hosts.clone() };
        let folder = KeyFolder { folder: inviter.path().to_owned(), data: data.path().to_owned() };
        let certificate = folder.certify(4, &request).unwrap();
        let chain = keys.of_successor(data.path(), 4, &certificate).unwrap().chain;
        assert!(covers(&chain, &node_host_names(4, &hosts[..1]).unwrap()));
        assert!(!covers(&chain, &node_host_names(1, &[]).unwrap()));
    }
}
