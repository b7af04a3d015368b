//! A node's signing keys, and which of them it uses.

use std::collections::BTreeMap;
use std::iter;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use super::{KeyError, SigningKey, Verifier};
use crate::keys::TokenKeys;

/// One of a node's own keys. Replaced ones stay, since callers borrow them.
#[derive(Debug)]
struct OwnKey {
    key: SigningKey,
    /// Whether all nodes accept it.
    is_published: AtomicBool,
    successor: OnceLock<Box<Self>>,
}

impl OwnKey {
    fn new(key: SigningKey) -> Box<Self> {
        Box::new(Self { key, is_published: false.into(), successor: OnceLock::new() })
    }
}

/// What a node checks tokens with, and signs them with.
#[derive(Debug)]
pub struct Auth {
    /// Checks tokens.
    pub verifier: Verifier,
    /// The key folder's key.
    shared: SigningKey,
    /// This node's own.
    own: OnceLock<Box<OwnKey>>,
}

impl Auth {
    /// The cluster's own key, and the keys of the application in `public_keys` and `secrets`.
    ///
    /// # Errors
    /// [`KeyError`] for the first key that can't be used.
    pub fn load(
        own: &TokenKeys,
        public_keys: &[impl AsRef<Path>],
        secrets: &[impl AsRef<Path>],
    ) -> Result<Self, KeyError> {
        let signer = SigningKey::new(own)?;
        let mut verifier = Verifier::new();
        verifier.accept_own(&signer)?;
        for path in public_keys {
            verifier.accept_public_key_file(path.as_ref())?;
        }
        for path in secrets {
            verifier.accept_secret_file(path.as_ref())?;
        }
        Ok(Self { verifier, shared: signer, own: OnceLock::new() })
    }

    /// Signs with this node's own key, as soon as all nodes know that.
    ///
    /// # Errors
    /// [`KeyError`] if it can't be used.
    pub fn sign_with(&mut self, own: &TokenKeys) -> Result<(), KeyError> {
        let own = SigningKey::new(own)?;
        self.verifier.accept_own(&own)?;
        self.own = OwnKey::new(own).into();
        Ok(())
    }

    /// Replaces this node's own key while it runs. The new one signs, and is accepted, once it is published.
    ///
    /// # Errors
    /// [`KeyError`] if it can't be used.
    pub fn replace_own(&self, own: &TokenKeys) -> Result<(), KeyError> {
        let mut new = OwnKey::new(SigningKey::new(own)?);
        while let Err(refused) = self.own().map_or(&self.own, |last| &last.successor).set(new) {
            new = refused;
        }
        Ok(())
    }

    fn own(&self) -> Option<&OwnKey> {
        iter::successors(self.own.get(), |own| own.successor.get()).last().map(Box::as_ref)
    }

    /// The key that signs now.
    pub fn signer(&self) -> &SigningKey {
        match self.own() {
            Some(own) if own.is_published.load(Ordering::Relaxed) => &own.key,
            _ => &self.shared,
        }
    }

    /// The keys that this node has, the key folder's first.
    pub fn signers(&self) -> impl Iterator<Item = &SigningKey> {
        iter::once(&self.shared).chain(self.own().map(|own| &own.key))
    }

    /// Takes up which keys sign the tokens of all nodes, by name the `x` of each one's JWK; a retired one has none.
    pub fn follow_nodes(&self, keys: &BTreeMap<String, String>) {
        self.verifier.accept_nodes(keys);
        if let Some(OwnKey { key, is_published, .. }) = self.own() {
            is_published
                .store(keys.get(&key.kid).is_some_and(|x| !x.is_empty()), Ordering::Relaxed);
        }
    }
}
