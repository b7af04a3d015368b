//! Formats and parses the invitation that `roost node invite` prints and `roost join` reads.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_config::host_of;
use rustls::pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};

/// The data that a new node needs to join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invitation {
    /// The client address of the node that certifies, `host:port`.
    pub address: String,
    /// The single-use join secret.
    pub secret: String,
    /// The SHA-256 of the authority's certificate.
    pub authority: String,
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.address, self.secret, self.authority)
    }
}

impl FromStr for Invitation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = text.trim().split('/').map(str::to_owned);
        let parts = (parts.next(), parts.next(), parts.next(), parts.next());
        match parts {
            (Some(address), Some(secret), Some(authority), None)
                if host_of(&address).is_some() && !secret.is_empty() && !authority.is_empty() =>
            {
                Ok(Self { address, secret, authority })
            }
            _ => Err("invalid invitation; `roost node invite` prints one".to_owned()),
        }
    }
}

/// The digest by which an invitation names the authority.
pub fn digest(authority: &CertificateDer<'_>) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(authority))
}
