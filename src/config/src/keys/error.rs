//! Key folder errors, with remedies.

use std::io;
use std::path::PathBuf;

/// Why a key folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// A file or folder cannot be read or written.
    #[error("cannot {action} {path}: {source}")]
    Io {
        /// The failed action.
        action: &'static str,
        /// With which file or folder.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The folder has some of the cluster's files, but not all.
    #[error(
        "the key directory {folder} lacks {missing}; restore it from another node's copy, or remove the directory \
         if no node has used it"
    )]
    Incomplete {
        /// The folder.
        folder: PathBuf,
        /// The first file that it lacks.
        missing: String,
    },
    /// There is no key folder where one is needed.
    #[error(
        "there are no keys in {folder}; the first `roost serve`, `roost dev` or `roost keys init` creates them"
    )]
    Missing {
        /// Where keys were expected.
        folder: PathBuf,
    },
    /// A node has no certificate, and the key that would make it is kept elsewhere.
    #[error(
        "{folder} has no certificate of node {node_id}, and no ca.key to issue one; on a machine with ca.key, run \
         `roost keys init --out KEYS --nodes {node_id}=HOST:PORT`, then copy node-{node_id}.crt and \
         node-{node_id}.key from there"
    )]
    NoAuthority {
        /// The key folder.
        folder: PathBuf,
        /// The node.
        node_id: u64,
    },
    /// New nodes are to be invited, and the key that signs their certificates is kept elsewhere.
    #[error(
        "{folder} has no ca.key. Copy it to the key directory of any running node, and its peers will fetch it; \
         if it is lost, create a new CA with `roost keys rotate-ca`"
    )]
    NoInvitations {
        /// The key folder.
        folder: PathBuf,
    },
    /// A node is to join with new keys, and there are some.
    #[error(
        "{folder} already contains a cluster's keys; a joining node needs an empty data directory and key directory"
    )]
    Taken {
        /// The key folder.
        folder: PathBuf,
    },
    /// A file has invalid contents.
    #[error("{path} does not contain {expected}")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The expected contents.
        expected: &'static str,
    },
    /// A peer returned a different key than was requested.
    #[error("the key does not belong to the certificate authority")]
    WrongKey,
    /// A host that no certificate can name.
    #[error("{0:?} is neither an IP address nor a DNS name")]
    Host(String),
    /// A key or certificate could not be made.
    #[error("cannot create a key or certificate: {0}")]
    Generate(#[from] rcgen::Error),
}
