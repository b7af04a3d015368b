//! Tokens: who a client is, and how that is proven.
//!
//! A token is a JWT. Two kinds of keys sign one: Ed25519 keys (`EdDSA`; the node's own token key,
//! and further public keys that the application configures) and secrets that the application shares
//! (`HS256`). Each key has exactly one algorithm, and a token is checked only by keys of the
//! algorithm that its header names: a public key never serves as a secret, and `none` is no
//! algorithm at all. A token that names a key (`kid`) is checked by that key alone.
//!
//! Claims: `sub` (the user) and `exp` are required; `nbf` is honoured, and `iat` must not be in the future; `device` binds the token to
//! one device; `backend: true` and `admin: true` give it [`Rights`], which [`Scopes`] limit; a token for another audience
//! (`aud` without `roost` or a configured one) is refused, and one that wants something understood that
//! is not (`crit`). A provider's token must name an accepted issuer (`iss`), if any is configured. Clocks may differ by [`LEEWAY_MS`].
//!
//! No error here says anything of a token but what is wrong with it: tokens never reach a log.

mod checked;
mod claims;
mod credential;
mod error;
mod id_token;
mod node;
mod others;
mod provenance;
mod providers;
mod scopes;
mod signing;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jsonwebtoken::errors::{Error as JwtError, ErrorKind};
use jsonwebtoken::{Algorithm, DecodingKey, Header, Validation};
use parking_lot::RwLock;
use quick_cache::sync::Cache;
use roost_cluster::host::unix_ms;
use roost_protocol::limits::MAX_TOKEN_BYTES;
use roost_storage::limits::MAX_ID_BYTES;
use roost_storage::model::{DeviceId, UserId};
use zeroize::Zeroizing;

use self::checked::{Fingerprint, VerifiedToken};
use self::claims::{Claims, Seconds};
use self::credential::Holder;
use self::others::{Others, Owner};
use self::providers::ProviderRules;
use self::signing::public_key;
use crate as config;

pub use self::claims::{Rights, SignInMethod};
pub use self::credential::{Credential, Issuer, KeyHash};
pub use self::error::{AuthError, KeyError};
pub use self::id_token::{ExpectedIdToken, GOOGLE_ISSUER, verify_id_token, verify_userinfo};
pub use self::node::Auth;
pub use self::provenance::Provenance;
pub use self::scopes::{Scope, Scopes};
pub use self::signing::{Grant, SigningKey};

/// How far the clocks of whoever signs and of this node may differ, in milliseconds.
pub const LEEWAY_MS: u64 = 10_000;
/// Shortest shared secret, in bytes: the output length of the hash below HS256.
pub const MIN_SECRET_BYTES: usize = 32;
/// Most keys that a verifier holds, which bounds what a token without `kid` costs.
pub const MAX_KEYS: usize = 32;

/// What `aud` must contain, if the token has one.
const AUDIENCE: &str = "roost";

/// Who a verified token speaks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The user.
    pub user: UserId,
    /// The only device that may use the token; any device without it.
    pub device: Option<DeviceId>,
    /// What it may do besides.
    pub rights: Rights,
    /// From when on the token is no longer accepted (`exp` and the leeway), in milliseconds since
    /// the Unix epoch.
    pub expires_at_ms: u64,
    /// When it was issued, if it says so, in milliseconds since the Unix epoch.
    pub issued_at_ms: Option<u64>,
}

/// The name in the administrator's token that the command line signs for itself.
pub const COMMAND_LINE: &str = "roost-cli";

impl Identity {
    /// Whether this is the command line. It is no user: what happens to a user of the same name does not concern it.
    pub fn is_command_line(&self) -> bool {
        self.rights == Rights::Admin && self.user.as_str() == COMMAND_LINE
    }
}

/// A key that tokens are checked with.
struct VerifyingKey {
    /// The names by which a token may ask for it.
    kids: Vec<String>,
    decoding: DecodingKey,
    /// The one algorithm that it serves.
    algorithm: Algorithm,
    holder: Holder,
    hash: KeyHash,
    /// Whether it serves no token that names no key: there may be many of these.
    only_named: bool,
}

impl VerifyingKey {
    fn new(kids: Vec<String>, decoding: DecodingKey, algorithm: Algorithm, holder: Holder) -> Self {
        let hash = KeyHash::of(&decoding, holder);
        Self { kids, decoding, algorithm, holder, hash, only_named: false }
    }

    fn serves(&self, header: &Header) -> bool {
        self.algorithm == header.alg
            && header.kid.as_ref().map_or(!self.only_named, |kid| self.kids.contains(kid))
    }
}

/// Checks tokens against the accepted keys.
pub struct Verifier {
    keys: Vec<VerifyingKey>,
    others: Others,
    /// The cluster's keys that count no more.
    retired: RwLock<BTreeSet<String>>,
    /// What `aud` may name, if a token has one.
    audiences: Vec<String>,
    /// The most that tokens of the application's keys may do.
    applications: Rights,
    providers: ProviderRules,
    /// Verified tokens. Their times and keys are rechecked on every use.
    checked: Cache<Fingerprint, Arc<VerifiedToken>>,
    withdrawals: AtomicU64,
}

impl Default for Verifier {
    fn default() -> Self {
        Self {
            keys: Vec::new(),
            others: Others::default(),
            retired: RwLock::default(),
            audiences: vec![AUDIENCE.to_owned()],
            applications: Rights::Admin,
            providers: ProviderRules::default(),
            checked: Cache::new(checked::CAPACITY),
            withdrawals: AtomicU64::new(0),
        }
    }
}

impl Verifier {
    /// A verifier that accepts no token yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Accepts tokens for these audiences too. A provider's token must then name its audience or its client.
    pub fn accept_audiences(&mut self, audiences: &[String]) {
        self.audiences.extend_from_slice(audiences);
        self.providers.clients.extend_from_slice(audiences);
    }

    /// Lets tokens that the application's keys have signed do no more than this, whatever they claim.
    pub fn limit_application(&mut self, max: Rights) {
        self.applications = max;
    }

    /// Accepts the tokens of a node's own key.
    ///
    /// # Errors
    /// [`KeyError::TooMany`].
    pub fn accept_own(&mut self, key: &SigningKey) -> Result<(), KeyError> {
        self.push(vec![key.kid.clone()], key.decoding.clone(), Algorithm::EdDSA, Holder::Cluster)
    }

    /// Accepts the tokens of these keys of nodes, by name the `x` of each one's JWK, and of no others. One without
    /// that is retired, also if it is this node's.
    fn accept_nodes(&self, keys: &BTreeMap<String, String>) {
        let retired =
            keys.iter().filter(|(_, x)| x.is_empty()).map(|(kid, _)| kid.clone()).collect();
        if *self.retired.read() != retired {
            *self.retired.write() = retired;
            self.withdrawals.fetch_add(1, Ordering::Release);
        }
        let is_own = |kid: &String| {
            self.keys.iter().any(|key| key.holder == Holder::Cluster && key.kids.contains(kid))
        };
        let others = others::of_nodes(keys.iter().filter(|(kid, _)| !is_own(kid)));
        self.replace(Owner::Nodes, others);
    }

    /// Accepts the tokens of a provider's set of keys, and of none that it had before.
    ///
    /// # Errors
    /// What is wrong with the set, in words that follow its name.
    pub fn accept_set(&self, provider: &str, set: &str) -> Result<(), String> {
        let (keys, problems) = others::of_set(set)?;
        let is_usable = !keys.is_empty();
        self.replace(Owner::Provider(provider.to_owned()), keys);
        if !is_usable {
            let causes: String = problems.iter().flat_map(|it| ["; ", it]).collect();
            return Err(format!("{}{causes}", others::NO_KEY));
        }
        for problem in problems {
            tracing::warn!("token_jwks: {provider}: {problem}, so its tokens are refused");
        }
        Ok(())
    }

    fn replace(&self, owner: Owner, keys: Vec<VerifyingKey>) {
        if self.others.set(owner, keys) {
            self.withdrawals.fetch_add(1, Ordering::Release);
        }
    }

    /// Accepts the tokens of an Ed25519 public key in a PEM file. Its `kid` is the file's stem, or
    /// the key's thumbprint.
    ///
    /// # Errors
    /// [`KeyError`] if the file holds no such key.
    pub fn accept_public_key_file(&mut self, path: &Path) -> Result<(), KeyError> {
        let file = path.display().to_string();
        let pem = config::read_text(path).map_err(|source| KeyError::Read { file, source })?;
        let hint =
            if pem.contains("PRIVATE KEY") { " (a private key; give the public one)" } else { "" };
        let refuse = || KeyError::NotEd25519(format!("{}{hint}", path.display()));
        let (raw, thumbprint) = public_key(&pem).ok_or_else(refuse)?;
        let decoding = DecodingKey::from_ed_der(&raw);
        self.push(vec![stem(path), thumbprint], decoding, Algorithm::EdDSA, Holder::Application)
    }

    /// Accepts HS256 tokens of a secret in a file. Its `kid` is the file's stem.
    ///
    /// An application may have read the same file to the byte, but for a line end at its end, or its secret was
    /// typed there. So both count: its bytes, and its text without what editors and people leave around it.
    ///
    /// # Errors
    /// [`KeyError`] if the file can't be read or the secret is too short.
    pub fn accept_secret_file(&mut self, path: &Path) -> Result<(), KeyError> {
        let bytes = read(path)?;
        let exact = bytes.strip_suffix(b"\n").unwrap_or(&bytes);
        let exact = exact.strip_suffix(b"\r").unwrap_or(exact);
        let text = config::decode(&bytes);
        let typed = text.as_ref().map_or(exact, |text| text.trim().as_bytes());
        let too_short = || KeyError::ShortSecret(path.display().to_string());
        if typed.len() < MIN_SECRET_BYTES {
            return Err(too_short());
        }
        let mut accept = |secret| {
            self.push(
                vec![stem(path)],
                DecodingKey::from_secret(secret).map_err(|_| too_short())?,
                Algorithm::HS256,
                Holder::Application,
            )
        };
        accept(typed)?;
        if exact == typed { Ok(()) } else { accept(exact) }
    }

    fn push(
        &mut self,
        kids: Vec<String>,
        decoding: DecodingKey,
        algorithm: Algorithm,
        holder: Holder,
    ) -> Result<(), KeyError> {
        if self.keys.len() == MAX_KEYS {
            return Err(KeyError::TooMany);
        }
        self.keys.push(VerifyingKey::new(kids, decoding, algorithm, holder));
        Ok(())
    }

    /// Who a token speaks for, now.
    ///
    /// # Errors
    /// [`AuthError`] says what is wrong with it.
    pub fn verify(&self, token: &str) -> Result<Identity, AuthError> {
        self.verify_at(token, unix_ms())
    }

    /// Whether a token that was refused for `why` could be valid under a node's key that this node has not learned of yet.
    pub fn may_need_node_key(&self, token: &str, why: AuthError) -> bool {
        /// Nodes name their keys by a SHA-256 thumbprint, in Base64.
        const KID_BYTES: usize = 43;
        let may_be_new =
            |kid: String| kid.len() == KID_BYTES && !self.retired.read().contains(&kid);
        why == AuthError::UnknownKey
            && jsonwebtoken::decode_header(token).is_ok_and(|header| {
                header.alg == Algorithm::EdDSA && header.kid.is_some_and(may_be_new)
            })
    }

    /// [`Verifier::verify`] at a given time, in milliseconds since the Unix epoch.
    pub fn verify_at(&self, token: &str, now_ms: u64) -> Result<Identity, AuthError> {
        let credential = self.credential_at(token, now_ms)?;
        if !self.accepts_keys_of(&credential) {
            return Err(AuthError::UnknownKey);
        }
        // An identity cannot carry scopes.
        let rights = if credential.scopes.is_some() { Rights::User } else { credential.rights };
        Ok(Identity { rights, ..credential.identity })
    }

    /// Verifies a token's signature and claims at a given time. The caller also needs [`Self::accepts_keys_of`].
    ///
    /// # Errors
    /// [`AuthError`] says what is wrong with it.
    pub fn credential_at(&self, token: &str, now_ms: u64) -> Result<Credential, AuthError> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(AuthError::Malformed);
        }
        let fingerprint = Fingerprint::of(token);
        let cached = self.checked.get(&fingerprint).filter(|proven| self.accepts(proven.key));
        let is_new = cached.is_none();
        let proven = cached.map_or_else(|| self.check(token).map(Arc::new), Ok)?;
        let mut identity = identity(&proven.claims, proven.rights, now_ms)?;
        // No sign-out would end such a token. The command line must reach a node to learn that a clock is wrong, so the
        // cluster's own tokens count as older than every sign-out instead.
        let is_ahead = identity.issued_at_ms > Some(now_ms.saturating_add(LEEWAY_MS));
        if is_ahead && proven.holder != Holder::Cluster {
            return Err(AuthError::IssuedInFuture);
        }
        identity.issued_at_ms.take_if(|_| is_ahead);
        let claims = &proven.claims;
        let scopes =
            Scopes::from_claims(claims.roost_scopes.as_ref(), claims.roost_conversation.as_ref())?;
        let own = identity.is_command_line().then(|| Issuer::of(&identity));
        let issuers = claims.roost_by.iter().copied().chain(own).collect();
        let signed_by_cluster_ms = (proven.holder == Holder::Cluster)
            .then(|| claims.iat.and_then(Seconds::to_ms).filter(|_| !is_ahead).unwrap_or(0));
        let sign_in = claims.roost_sign_in.filter(|_| proven.holder == Holder::Cluster);
        let provider = (proven.holder == Holder::Provider)
            .then(|| claims.iss.as_ref().and_then(|it| it.as_str()).unwrap_or_default().into());
        let mut keys = claims.roost_keys.clone();
        let is_derived = !keys.is_empty();
        if !keys.contains(&proven.key) {
            keys.reserve_exact(1);
            keys.push(proven.key);
        }
        if is_new && identity.rights > Rights::User {
            self.checked.insert(fingerprint, proven);
        }
        let scopes = scopes.map(Box::new);
        Ok(Credential {
            identity,
            keys,
            is_derived,
            issuers,
            scopes,
            signed_by_cluster_ms,
            sign_in,
            provider,
        })
    }

    /// What a token says that an accepted key has signed.
    fn check(&self, token: &str) -> Result<VerifiedToken, AuthError> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| AuthError::Malformed)?;
        // Whoever does not understand what it names must refuse the token (RFC 7515, section 4.1.11).
        if header.crit.is_some() {
            return Err(AuthError::Critical);
        }
        let mut refusal = AuthError::UnknownKey;
        // Another key may have signed it only if this one did not.
        let judge = |key: &VerifyingKey| {
            if !key.serves(&header)
                || !matches!(refusal, AuthError::UnknownKey | AuthError::Signature)
            {
                return None;
            }
            match decode(token, key) {
                Ok(claims) => Some(self.prove(&header, claims, key)),
                Err(why) => {
                    refusal = why;
                    None
                }
            }
        };
        let judged = self.find_key(judge);
        judged.unwrap_or(Err(refusal))
    }

    /// What a token may do that this key has signed, if it is for this cluster.
    fn prove(
        &self,
        header: &Header,
        claims: Claims,
        key: &VerifyingKey,
    ) -> Result<VerifiedToken, AuthError> {
        let max = match key.holder {
            Holder::Cluster => Rights::Admin,
            Holder::Application => self.applications,
            Holder::Provider => self.providers.max_rights(header, &claims)?,
        };
        if claims.aud.as_ref().is_some_and(|audience| !audience.includes(&self.audiences)) {
            return Err(AuthError::Claim("aud"));
        }
        let rights = claims.rights().min(max);
        Ok(VerifiedToken { rights, claims, key: key.hash, holder: key.holder })
    }
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kids: Vec<_> = self.keys.iter().flat_map(|key| &key.kids).collect();
        f.debug_struct("Verifier").field("kids", &kids).finish_non_exhaustive()
    }
}

/// Checks the signature. The claims are [`Verifier::prove`]'s, and [`identity`]'s, which is told the time.
fn decode(token: &str, key: &VerifyingKey) -> Result<Claims, AuthError> {
    let mut validation = Validation::new(key.algorithm);
    validation.required_spec_claims.clear();
    validation.validate_aud = false;
    validation.validate_exp = false;
    jsonwebtoken::decode(token, &key.decoding, &validation)
        .map(|data| data.claims)
        .map_err(|error| refusal(&error))
}

fn refusal(error: &JwtError) -> AuthError {
    match error.kind() {
        ErrorKind::InvalidSignature => AuthError::Signature,
        _ => AuthError::Malformed,
    }
}

fn identity(claims: &Claims, rights: Rights, now_ms: u64) -> Result<Identity, AuthError> {
    for (name, time) in [("exp", claims.exp), ("nbf", claims.nbf)] {
        if time.is_some_and(|time| !time.is_date()) {
            return Err(AuthError::NotInSeconds(name));
        }
    }
    let expires_at_ms = claims
        .exp
        .and_then(Seconds::to_ms)
        .ok_or(AuthError::Claim("exp"))?
        .saturating_add(LEEWAY_MS);
    if expires_at_ms <= now_ms {
        return Err(AuthError::Expired);
    }
    if let Some(not_before) = claims.nbf {
        let not_before_ms = not_before.to_ms().ok_or(AuthError::Claim("nbf"))?;
        if not_before_ms > now_ms.saturating_add(LEEWAY_MS) {
            return Err(AuthError::NotYetValid);
        }
    }
    let sub = claims.sub.as_deref().ok_or(AuthError::Claim("sub"))?;
    for (name, id) in [("sub", sub), ("device", claims.device.as_deref().unwrap_or_default())] {
        if id.len() > MAX_ID_BYTES {
            return Err(AuthError::TooLong(name));
        }
    }
    let user = UserId::new(sub).ok().filter(|user| !user.is_feed());
    let user = user.ok_or(AuthError::Claim("sub"))?;
    let device = claims.device.as_deref();
    let device = device.map(DeviceId::new).transpose().map_err(|_| AuthError::Claim("device"))?;
    Ok(Identity { user, device, rights, expires_at_ms, issued_at_ms: claims.issued_at_ms() })
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, KeyError> {
    config::read_bytes(path)
        .map_err(|source| KeyError::Read { file: path.display().to_string(), source })
}

fn stem(path: &Path) -> String {
    path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests;
