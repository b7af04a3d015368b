//! `joined.toml`: what a node learned when it joined. It lets the node restart without settings, and resume an
//! interrupted join.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::Context as _;
use roost_storage::Gather as _;
use serde::{Deserialize, Serialize};

/// The file's name.
pub const FILE_NAME: &str = "joined.toml";

/// The file's contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joined {
    /// The node's ID.
    pub node_id: u64,
    /// Where clients connect.
    pub listen: SocketAddr,
    /// The peer listen address.
    pub peer_listen: SocketAddr,
    /// The pending join request; `None` once the node is a member.
    pub pending: Option<Pending>,
    /// The nodes, this one among them, with their peer addresses.
    peers: BTreeMap<String, String>,
}

/// A pending join request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The invitation, as it was given.
    pub invitation: String,
    /// The public key that was certified, in PEM.
    pub public_key: String,
    /// Whether it joins as a replica.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
}

impl Joined {
    /// A record of a join.
    pub fn new(
        node_id: u64,
        (listen, peer_listen): (SocketAddr, SocketAddr),
        peers: &BTreeMap<u64, String>,
        pending: Pending,
    ) -> Self {
        let peers = peers.iter().map(|(id, address)| (id.to_string(), address.clone())).gather();
        Self { node_id, listen, peer_listen, pending: Some(pending), peers }
    }

    /// Marks the join as complete.
    pub fn placed(self) -> Self {
        Self { pending: None, ..self }
    }

    /// Applies a changed peer listen address, and advertises it unless it is a wildcard.
    #[must_use]
    pub fn listening(mut self, peer_listen: Option<SocketAddr>) -> Self {
        if let Some(address) = peer_listen
            && address != self.peer_listen
            && !address.ip().is_unspecified()
        {
            self.peers.insert(self.node_id.to_string(), address.to_string());
        }
        self
    }

    /// The nodes with their peer addresses.
    pub fn peers(&self) -> BTreeMap<u64, String> {
        let numbered = self.peers.iter();
        numbered.filter_map(|(id, address)| Some((id.parse().ok()?, address.clone()))).gather()
    }

    /// Reads the file of a data folder; `None` if the node did not join in this way.
    ///
    /// # Errors
    /// It can't be read.
    pub fn read(data: &Path) -> anyhow::Result<Option<Self>> {
        let path = data.join(FILE_NAME);
        match crate::read_text(&path) {
            Ok(text) => {
                Ok(Some(crate::parse_toml(&text).with_context(|| format!("{}", path.display()))?))
            }
            Err(why) if why.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(why) => Err(why).with_context(|| format!("{} can't be read", path.display())),
        }
    }

    /// Writes the file atomically.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, data: &Path) -> anyhow::Result<()> {
        let path = data.join(FILE_NAME);
        let text = format!(
            "# Written by `roost join`. Settings go before these.\n{}",
            toml::to_string(self)?
        );
        crate::keys::replace(&path, text.as_bytes())?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_listen_address_is_used() {
        let addresses = ("10.0.0.4:7070".parse().unwrap(), "0.0.0.0:7071".parse().unwrap());
        let peers = BTreeMap::from([(1, "a:1".to_owned()), (4, "d:1".to_owned())]);
        let pending =
            Pending { invitation: String::new(), public_key: String::new(), replica: false };
        let joined = Joined::new(4, addresses, &peers, pending);
        for (address, found) in [
            (None, "d:1"),
            (Some("0.0.0.0:7071"), "d:1"),
            (Some("0.0.0.0:9"), "d:1"),
            (Some("10.0.0.5:7071"), "10.0.0.5:7071"),
        ] {
            let joined = joined.clone().listening(address.map(|address| address.parse().unwrap()));
            assert_eq!(joined.peers(), [(1, "a:1".to_owned()), (4, found.to_owned())].into());
        }
    }
}
