//! Key generation for a joining node. The node creates its own private keys, so they never cross the network.

use std::path::{Path, PathBuf};

use rcgen::KeyPair;
use zeroize::Zeroizing;

use super::authority::read_key;
use super::{
    ClusterKeys, KeyError, MAKING, lock, make_folder, remove_if_there, replace, sync_folder, tokens,
};

/// The file of the node's private key, until the key is certified.
const KEY: &str = "joining.key";

/// A node without an ID yet.
#[derive(Debug)]
pub struct Newcomer {
    folder: PathBuf,
    key: KeyPair,
}

impl Newcomer {
    /// Makes a key in this folder, or reads the one that an attempt before this one left there.
    ///
    /// # Errors
    /// [`KeyError`]; [`KeyError::Taken`] if there are a cluster's keys already.
    pub fn open_or_create(folder: &Path) -> Result<Self, KeyError> {
        make_folder(folder)?;
        let _lock = lock(folder)?;
        if folder.join("ca.crt").exists() && !folder.join(MAKING).exists() {
            return Err(KeyError::Taken { folder: folder.to_owned() });
        }
        Ok(Self { folder: folder.to_owned(), key: own_key(&folder.join(KEY))? })
    }

    /// The public key to certify, in PEM.
    pub fn public_pem(&self) -> String {
        self.key.public_key_pem()
    }

    /// Completes the key folder with the CA's certificate, the node's certificate and a new token signing key.
    ///
    /// # Errors
    /// [`KeyError`].
    pub fn finish(
        self,
        node: u64,
        authority: &str,
        certificate: &str,
    ) -> Result<ClusterKeys, KeyError> {
        let Self { folder, key } = self;
        {
            let _lock = lock(&folder)?;
            replace(&folder.join(MAKING), b"")?;
            let key = Zeroizing::new(key.serialize_pem());
            replace(&folder.join(format!("node-{node}.key")), key.as_bytes())?;
            replace(&folder.join(format!("node-{node}.crt")), certificate.as_bytes())?;
            replace(&folder.join("ca.crt"), authority.as_bytes())?;
            tokens::make(&folder)?;
            remove_if_there(&folder.join(MAKING))?;
            remove_if_there(&folder.join(KEY))?;
            sync_folder(&folder)?;
        }
        ClusterKeys::open(&folder)
    }
}

/// Makes a private key in this file, unless there is one.
pub(super) fn own_key(path: &Path) -> Result<KeyPair, KeyError> {
    if path.exists() {
        return read_key(path);
    }
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    replace(path, Zeroizing::new(key.serialize_pem()).as_bytes())?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_newcomer_gets_all_that_it_needs_and_no_secret_of_others() {
        let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let cluster = ClusterKeys::open_or_create(first.path()).unwrap();
        let secret = cluster.invite(Duration::from_secs(60), None).unwrap();
        let public = Newcomer::open_or_create(second.path()).unwrap().public_pem();
        let again = Newcomer::open_or_create(second.path()).unwrap();
        assert_eq!(again.public_pem(), public, "an attempt that was broken off goes on");
        let hosts = ["10.0.0.2".to_owned()];
        let members = (&BTreeSet::from([1]), 2);
        let claimed = cluster.claim(&secret, &public, &hosts, members).unwrap();
        let own = again.finish(claimed.node, cluster.ca_pem(), &claimed.certificate).unwrap();
        assert_eq!(own.issue_node(2, &hosts).unwrap().ca, *cluster.ca());
        assert_ne!(own.token().kid, cluster.token().kid);
        assert!(!own.can_sign());
        assert!(matches!(Newcomer::open_or_create(second.path()), Err(KeyError::Taken { .. })));
    }

    #[test]
    fn keys_left_incomplete_by_a_crash_count_as_missing() {
        let folder = tempfile::tempdir().unwrap();
        ClusterKeys::open_or_create(folder.path()).unwrap();
        std::fs::write(folder.path().join(MAKING), "").unwrap();
        assert!(matches!(ClusterKeys::open(folder.path()), Err(KeyError::Missing { .. })));
        Newcomer::open_or_create(folder.path()).unwrap();
    }
}
