//! Invitations: single-use secrets that new nodes exchange for a certificate.
//!
//! They are stored beside `ca.key`, which is needed to admit a node. A node first *claims* the invitation with its own
//! key pair, which is idempotent, and is *admitted* once it votes. Only one node at a time may be between these steps:
//! node IDs only increase, so a lower one that finished second would be refused.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rand::Rng as _;
use rcgen::SubjectPublicKeyInfo;
use roost_cluster::host::unix_ms;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::{ClusterKeys, KeyError, lock, malformed, node_host_names, read_text, replace};

/// The file of open invitations, in the key folder.
pub const FILE: &str = "invitations.toml";
/// How long a node that claimed its invitation keeps others waiting, and may repeat its claim after the invitation
/// has expired.
const CLAIM_TTL: Duration = Duration::from_secs(10 * 60);
/// How long a node has from its claim until it votes: it may have a large store to copy.
const JOIN_TTL: Duration = Duration::from_secs(24 * 60 * 60);
const MAX_INVITATIONS: usize = 100;

/// Why an invitation is refused.
#[derive(Debug, thiserror::Error)]
pub enum InvitationError {
    /// The secret is unknown, redeemed or expired.
    #[error(
        "this invitation is not valid or has expired; create a new one with `roost node invite`"
    )]
    Unknown,
    /// Another node has it.
    #[error("another node has used this invitation; create a new one with `roost node invite`")]
    Used,
    /// Another node is joining.
    #[error("node {0} is joining; only one node can join at a time")]
    Busy(u64),
    /// The public key is invalid.
    #[error("not a public key in PEM format")]
    NoKey,
    /// The key folder.
    #[error(transparent)]
    Keys(#[from] KeyError),
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Invitations {
    #[serde(default)]
    invitation: Vec<Invitation>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Invitation {
    /// The secret's SHA-256.
    secret: String,
    expires_ms: u64,
    /// The node that the new one replaces.
    #[serde(default)]
    replaces: Option<u64>,
    /// Whether that node's token keys are retired when it leaves.
    #[serde(default)]
    retires_keys: bool,
    /// What the cluster said of the token that requested it. Release 0.1.5 did not record that.
    #[serde(default)]
    provenance: Option<String>,
    claim: Option<Claim>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Claim {
    /// The SHA-256 of the node's public key.
    key: String,
    node: u64,
    at_ms: u64,
}

impl Invitation {
    /// Its final expiry, in milliseconds since the Unix epoch.
    fn ends_ms(&self) -> u64 {
        self.claim.as_ref().map_or(self.expires_ms, |claim| after(claim.at_ms, JOIN_TTL))
    }
}

fn after(at_ms: u64, time: Duration) -> u64 {
    at_ms.saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

/// The result of claiming an invitation.
#[derive(Debug)]
pub struct Claimed {
    /// Its node ID.
    pub node: u64,
    /// Its certificate, in PEM.
    pub certificate: String,
}

/// The node to admit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Admission {
    /// Its node ID.
    pub node: u64,
    /// The node that it replaces.
    pub replaces: Option<u64>,
}

fn digest(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

impl ClusterKeys {
    /// Makes an invitation, optionally to replace a node, and returns its secret.
    ///
    /// # Errors
    /// [`KeyError::NoInvitations`] without `ca.key`.
    pub fn invite(
        &self,
        ttl: Duration,
        replaces: Option<u64>,
    ) -> Result<Zeroizing<String>, KeyError> {
        self.invite_by(None, ttl, replaces)
    }

    /// Like [`Self::invite`], for an invitation that ends with the token of this provenance.
    ///
    /// # Errors
    /// [`KeyError::NoInvitations`] without `ca.key`.
    pub fn invite_by(
        &self,
        provenance: Option<String>,
        ttl: Duration,
        replaces: Option<u64>,
    ) -> Result<Zeroizing<String>, KeyError> {
        if !self.can_sign() {
            return Err(KeyError::NoInvitations { folder: self.folder.clone() });
        }
        let mut secret = Zeroizing::new([0; 16]);
        rand::rng().fill_bytes(&mut *secret);
        let secret = Zeroizing::new(URL_SAFE_NO_PAD.encode(*secret));
        let expires_ms = unix_ms() + u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX / 2);
        self.change_invitations(|all| {
            let secret = digest(&secret);
            all.push(Invitation {
                secret,
                expires_ms,
                replaces,
                retires_keys: false,
                provenance,
                claim: None,
            });
            let surplus = all.len().saturating_sub(MAX_INVITATIONS);
            all.drain(..surplus);
        })?;
        Ok(secret)
    }

    /// Marks an invitation so that the replaced node's token keys are retired when it leaves.
    pub fn retire_keys_with(&self, secret: &str) -> Result<(), KeyError> {
        let secret = digest(secret);
        self.change_invitations(|all| {
            all.iter_mut()
                .filter(|one| one.secret == secret)
                .for_each(|one| one.retires_keys = true);
        })
    }

    /// Whether [`ClusterKeys::retire_keys_with`] was called for an invitation.
    pub fn retires_keys(&self, secret: &str) -> Result<bool, KeyError> {
        Ok(self.find_invitation(secret)?.is_some_and(|it| it.retires_keys))
    }

    fn find_invitation(&self, secret: &str) -> Result<Option<Invitation>, KeyError> {
        let secret = digest(secret);
        self.change_invitations(|all| all.iter().find(|one| one.secret == secret).cloned())
    }

    /// Ends all invitations, and returns how many there were.
    pub fn cancel_invitations(&self) -> Result<usize, KeyError> {
        self.change_invitations(|all| std::mem::take(all).len())
    }

    /// The provenance with which an invitation was made.
    ///
    /// # Errors
    /// [`InvitationError::Unknown`], or the invitations cannot be read.
    pub fn provenance(&self, secret: &str) -> Result<Option<String>, InvitationError> {
        Ok(self.find_invitation(secret)?.ok_or(InvitationError::Unknown)?.provenance)
    }

    /// The node that an invitation replaces, if any.
    ///
    /// # Errors
    /// [`InvitationError::Unknown`], or the invitations cannot be read.
    pub fn replaces(&self, secret: &str) -> Result<Option<u64>, InvitationError> {
        Ok(self.find_invitation(secret)?.ok_or(InvitationError::Unknown)?.replaces)
    }

    /// Exchanges a secret for a certificate of a node's public key. `next` is the lowest assignable node ID, above those
    /// of all `members`. Idempotent for the same key.
    ///
    /// # Errors
    /// [`InvitationError`].
    pub fn claim(
        &self,
        secret: &str,
        public_pem: &str,
        hosts: &[String],
        (members, next): (&BTreeSet<u64>, u64),
    ) -> Result<Claimed, InvitationError> {
        let public =
            SubjectPublicKeyInfo::from_pem(public_pem).map_err(|_| InvitationError::NoKey)?;
        let (secret, key, now_ms) = (digest(secret), digest(public_pem), unix_ms());
        let node = self.change_invitations(|all| {
            let others = all.iter().filter(|one| one.secret != secret);
            let in_progress = others
                .filter_map(|one| one.claim.as_ref())
                .find(|claim| claim.node >= next && after(claim.at_ms, CLAIM_TTL) > now_ms)
                .map(|claim| claim.node);
            let matching = all.iter_mut().find(|one| one.secret == secret);
            let matching =
                matching.filter(|matching| after(matching.expires_ms, CLAIM_TTL) > now_ms);
            let matching = matching.ok_or(InvitationError::Unknown)?;
            match &matching.claim {
                Some(claim) if claim.key != key => return Err(InvitationError::Used),
                Some(claim) if claim.node >= next || members.contains(&claim.node) => {
                    return Ok(claim.node);
                }
                None if matching.expires_ms <= now_ms => return Err(InvitationError::Unknown),
                _ => {}
            }
            if let Some(node) = in_progress {
                return Err(InvitationError::Busy(node));
            }
            matching.claim = Some(Claim { key, node: next, at_ms: now_ms });
            Ok(next)
        })??;
        let certificate = self.certify(node, node_host_names(node, hosts)?, &public)?;
        Ok(Claimed { node, certificate })
    }

    /// The node that claimed this invitation with this key.
    ///
    /// # Errors
    /// [`InvitationError`].
    pub fn claimed(&self, secret: &str, public_pem: &str) -> Result<Admission, InvitationError> {
        let (secret, key) = (digest(secret), digest(public_pem));
        self.change_invitations(|all| {
            let matching = all.iter().find(|one| one.secret == secret);
            let known = matching.and_then(|one| Some((one.claim.as_ref()?, one.replaces)));
            match known.ok_or(InvitationError::Unknown)? {
                (claim, _) if claim.key != key => Err(InvitationError::Used),
                (claim, replaces) => Ok(Admission { node: claim.node, replaces }),
            }
        })?
    }

    /// Consumes an invitation once its node is a member.
    ///
    /// # Errors
    /// [`KeyError::Io`].
    pub fn admitted(&self, secret: &str) -> Result<(), KeyError> {
        let secret = digest(secret);
        self.change_invitations(|all| all.retain(|one| one.secret != secret))
    }

    /// Drops expired invitations, applies a change, and saves the result.
    fn change_invitations<T>(
        &self,
        change: impl FnOnce(&mut Vec<Invitation>) -> T,
    ) -> Result<T, KeyError> {
        let _lock = lock(&self.writable)?;
        let path: PathBuf = self.writable.join(FILE);
        let mut found: Invitations = match path.exists() {
            true => toml::from_str(&read_text(&path)?).map_err(|_| {
                malformed(&path, "valid invitations; remove it and create new ones")
            })?,
            false => Invitations::default(),
        };
        let (before, now_ms) = (found.clone(), unix_ms());
        found.invitation.retain(|one| one.ends_ms() > now_ms);
        let changed = change(&mut found.invitation);
        // A node that joins asks every second.
        if found != before {
            let text =
                toml::to_string(&found).map_err(|_| malformed(&path, "serializable data"))?;
            replace(&path, text.as_bytes())?;
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::KeyPair;

    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn an_invitation_lets_one_node_in() {
        let folder = tempfile::tempdir().unwrap();
        let keys = ClusterKeys::open_or_create(folder.path()).unwrap();
        let [first, second] = [(); 2].map(|()| {
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem()
        });
        let secret = keys.invite(HOUR, None).unwrap();
        // The members are the numbers below.
        let claim = |secret: &str, key: &str, next| {
            keys.claim(secret, key, &[], (&(1..next).collect(), next))
        };
        assert!(matches!(claim("guess", &first, 2), Err(InvitationError::Unknown)));
        assert!(matches!(claim(&secret, "no key", 2), Err(InvitationError::NoKey)));
        assert_eq!(claim(&secret, &first, 2).unwrap().node, 2);
        assert_eq!(claim(&secret, &first, 2).unwrap().node, 2, "again, as after a crash");
        assert_eq!(claim(&secret, &first, 9).unwrap().node, 2, "a member that does not know it");
        assert_eq!(keys.claimed(&secret, &first).unwrap(), Admission { node: 2, replaces: None });
        assert!(matches!(claim(&secret, &second, 2), Err(InvitationError::Used)));

        let other = keys.invite(HOUR, Some(1)).unwrap();
        assert!(matches!(claim(&other, &second, 2), Err(InvitationError::Busy(2))));
        assert_eq!(claim(&other, &second, 3).unwrap().node, 3, "the first one is a member");
        assert_eq!(
            keys.claimed(&other, &second).unwrap(),
            Admission { node: 3, replaces: Some(1) }
        );
        keys.admitted(&secret).unwrap();
        assert!(matches!(claim(&secret, &first, 4), Err(InvitationError::Unknown)));
    }

    #[test]
    fn a_claim_ends() {
        let folder = tempfile::tempdir().unwrap();
        let keys = ClusterKeys::open_or_create(folder.path()).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem();
        let secret = keys.invite(HOUR, None).unwrap();
        let claim = |next| keys.claim(&secret, &key, &[], (&BTreeSet::from([1]), next));
        let pass = |time: Duration| {
            let aged = keys.change_invitations(|all| {
                all[0].expires_ms -= time.as_millis() as u64;
                all[0].claim.as_mut().unwrap().at_ms -= time.as_millis() as u64;
            });
            aged.unwrap();
        };
        claim(2).unwrap();
        pass(HOUR);
        assert_eq!(claim(2).unwrap().node, 2, "a claim at the last moment may be repeated");
        pass(CLAIM_TTL);
        for next in [2, 5] {
            assert!(matches!(claim(next), Err(InvitationError::Unknown)), "no more certificates");
        }
        assert_eq!(keys.claimed(&secret, &key).unwrap().node, 2, "it may still be catching up");
        pass(JOIN_TTL);
        assert!(matches!(keys.claimed(&secret, &key), Err(InvitationError::Unknown)));
    }

    #[test]
    fn an_invitation_expires_and_requires_the_ca_key() {
        let folder = tempfile::tempdir().unwrap();
        let keys = ClusterKeys::open_or_create(folder.path()).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem();
        let secret = keys.invite(Duration::ZERO, None).unwrap();
        assert!(matches!(
            keys.claim(&secret, &key, &[], (&BTreeSet::from([1]), 2)),
            Err(InvitationError::Unknown)
        ));
        std::fs::remove_file(folder.path().join("ca.key")).unwrap();
        assert!(matches!(keys.invite(HOUR, None), Err(KeyError::NoInvitations { .. })));
    }
}
