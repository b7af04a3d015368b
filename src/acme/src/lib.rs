//! Automatic issuance and renewal of the HTTPS certificate (ACME, RFC 8555).
//!
//! The leader orders it. The CA may validate a domain at any node, over TLS on the client port (RFC 8737), so the
//! account, the challenge responses and the certificate are replicated settings.
//!
//! CAs issue only a few certificates a week for the same names. So an [`order`] is stored before it is finalized, and is
//! resumed after any failure, by any leader, until its certificate is [`stored`].

mod needs;
mod order;
mod stored;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use roost_cluster::jobs::{self, Job};
use roost_outbound::{Backoff, Problem, Scope};
use roost_protocol::ErrorBody;
use roost_storage::model::SettingId;
use roost_storage::store::MetadataKey;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::order::{Attempt, StoredAccount};
use self::stored::Issued;
use crate::needs::Core;
use crate::needs::outbound::{ACME, with_cause};
use crate::needs::settings::change::change;
use crate::needs::settings::read;
use crate::needs::tls::Certificates;
use crate::needs::tls::validity::{Validity, date};

pub use self::stored::MAX_CHAIN_BYTES;

/// Poll interval when no settings change is signalled.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// Retry backoff. Each failure advances it two steps, since CAs rate-limit failures.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(6 * 3_600));
/// The longest `Retry-After` that is honoured, in milliseconds.
const MAX_RETRY_AFTER_MS: u64 = 86_400_000;

type Failure = Box<dyn Error + Send + Sync>;

/// The challenge digests by domain, in base64.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ChallengeDigests(BTreeMap<String, String>);

/// A replicated backoff: no node contacts the CA about these names before `until_ms`.
#[derive(Clone, Serialize, Deserialize)]
struct RetryAfter {
    /// See [`order::request`].
    request: String,
    until_ms: u64,
    reason: String,
}

/// The names of the settings.
const ACCOUNT: &str = "acme-account";
const PROOFS: &str = "acme-proofs";
const ORDER: &str = "acme-order";
const RETRY_AFTER: &str = "acme-hold";

fn metadata_key(name: &str) -> MetadataKey {
    MetadataKey::Setting(SettingId::new(name).expect("a short name"))
}

/// Starts serving the cluster's certificate, and ordering it on the leader.
pub fn start(service: &Arc<Core>, certificates: &Arc<Certificates>) {
    if !service.options.acme_domains.is_empty() {
        let job = |name| Job::every(name, POLL_INTERVAL).and_on(service.hub().settings_changed());
        let start =
            |job, run| service.jobs.spawn(job, (service.clone(), certificates.clone()), run);
        start(job("acme_certificate"), |(it, certificates)| {
            serve_certificates(it, certificates).boxed()
        });
        start(job("acme_renewal").on_leader().limit_minutes(60), |(it, certificates)| {
            renew(it, certificates).boxed()
        });
    }
}

fn is_leader(service: &Core) -> bool {
    service.cluster().status().leader == Some(service.cluster().node_id())
}

async fn renew(service: &Core, certificates: &Certificates) {
    let names = service.options.acme_domains.join(", ");
    let (mut next, mut backoff_steps) = (Instant::now(), 0);
    while jobs::tick().await {
        if Instant::now() >= next {
            let problem = match next_action(service).await {
                // The cluster cannot be read now, which says nothing about the certificate.
                Err(_) => certificates.problem(),
                Ok(Action::Nothing) => {
                    // If this fails, the next round tries again.
                    let _ = clean_up(service).await;
                    None
                }
                Ok(Action::Wait(RetryAfter { until_ms, reason, .. })) => {
                    Some(format!("{reason}; the next attempt is at {}", date(until_ms)))
                }
                Ok(Action::Certificate) => {
                    let outcome = Box::pin(Attempt::run(service, certificates)).await;
                    if outcome.is_ok() {
                        tracing::info!("a certificate for {names} was issued");
                        backoff_steps = 0;
                    }
                    next = Instant::now() + BACKOFF.pause(backoff_steps, Duration::ZERO);
                    outcome.err().map(|why| {
                        backoff_steps += 2;
                        with_cause(&*why)
                    })
                }
            };
            if certificates.set_problem(problem.as_deref())
                && let Some(why) = problem
            {
                tracing::warn!("no certificate for {names}: {why}");
            }
        }
        let remedy = "Check acme_directory, and that port 443 of each name reaches the nodes";
        let problem = certificates.problem().map(|why| Problem::new(Scope::Service, why, remedy));
        service.health().of(ACME, "").device("", (), problem);
    }
    certificates.set_problem(None);
    service.health().of(ACME, "").device("", (), None);
}

/// The leader's next action.
enum Action {
    Nothing,
    Wait(RetryAfter),
    Certificate,
}

async fn next_action(service: &Core) -> Result<Action, Failure> {
    if !is_due(service).await? {
        return Ok(Action::Nothing);
    }
    // A new leader may not have applied what the last one stored.
    service.cluster().read_barrier(service.deadline()).await?;
    if !is_due(service).await? {
        return Ok(Action::Nothing);
    }
    let now_ms = service.cluster().unix_ms();
    let backoff = get::<RetryAfter>(service, RETRY_AFTER).await?.filter(|backoff| {
        // A backoff further in the future was written by a wrong clock.
        backoff.request == order::request(&service.options)
            && (now_ms..now_ms + 2 * MAX_RETRY_AFTER_MS).contains(&backoff.until_ms)
    });
    Ok(backoff.map_or(Action::Certificate, Action::Wait))
}

/// Whether a certificate is to be ordered: there is none, the names or the directory changed, or it is time to renew.
async fn is_due(service: &Core) -> Result<bool, Failure> {
    let Some(issued) = stored::load(service).await? else { return Ok(true) };
    let Ok(validity) = issued.validity() else { return Ok(true) };
    let directory = match issued.origin.directory {
        Some(directory) => Some(directory),
        // Older versions did not record it, but their account is at the authority that issued it.
        None => get::<StoredAccount>(service, ACCOUNT)
            .await?
            .and_then(StoredAccount::directory_if_unversioned),
    };
    Ok(directory.as_ref() != Some(&service.options.acme_directory)
        || !validity.covers(&service.options.acme_domains)
        || service.cluster().unix_ms() >= renewal_ms(&validity, issued.origin.obtained_ms))
}

/// The renewal time: after two thirds of the lifetime or, for a certificate backdated that far, after half of its
/// remaining time.
fn renewal_ms(Validity { from_ms, until_ms, .. }: &Validity, obtained_ms: u64) -> u64 {
    let by_lifetime = until_ms - until_ms.saturating_sub(*from_ms) / 3;
    by_lifetime.max(until_ms - until_ms.saturating_sub(obtained_ms) / 2)
}

/// Removes what a finished order left behind.
async fn clean_up(service: &Core) -> Result<(), Failure> {
    for name in [PROOFS, RETRY_AFTER, ORDER] {
        if get::<serde_json::Value>(service, name).await?.is_some() {
            service.cluster().read_barrier(service.deadline()).await?;
            if is_leader(service) && !is_due(service).await? {
                set(service, name, |value: &mut Option<serde_json::Value>| *value = None).await?;
            }
        }
    }
    Ok(())
}

/// Serves the stored certificate and challenge responses.
async fn serve_certificates(service: &Core, certificates: &Certificates) {
    let (mut published, mut installed, mut reported) = (ChallengeDigests::default(), None, None);
    while jobs::tick().await {
        let proofs = get::<ChallengeDigests>(service, PROOFS).await.map(Option::unwrap_or_default);
        // Each challenge response needs a new key. Those of a failed order stay until the next order.
        if let Some(proofs) = proofs.ok().filter(|proofs| *proofs != published) {
            certificates.answer(proofs.0.iter().filter_map(|(name, digest)| {
                let (chain, key) = challenge_certificate(name, digest).ok()?;
                Some((name.clone(), chain, key))
            }));
            published = proofs;
        }
        let found = stored::load(service).await.ok().flatten();
        if let Some(found) = found.filter(|found| installed.as_ref() != Some(found)) {
            // A rejected certificate is retried: it may become valid.
            match install(certificates, &found, &service.options.acme_domains)
                .map_err(|why| why.to_string())
            {
                Ok(()) => (installed, reported) = (Some(found), None),
                Err(why) if reported.as_ref() != Some(&why) => {
                    tracing::warn!("the certificate that was issued is not used: {why}");
                    reported = Some(why);
                }
                Err(_) => {}
            }
        }
    }
}

fn install(certificates: &Certificates, issued: &Issued, names: &[String]) -> Result<(), Failure> {
    Ok(certificates.show(issued.chain()?, issued.key()?, names)?)
}

/// Builds the challenge certificate for a domain (RFC 8737).
fn challenge_certificate(
    name: &str,
    digest: &str,
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), Failure> {
    let digest: [u8; 32] = STANDARD.decode(digest)?.try_into().map_err(|_| "no SHA-256")?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
    let certificate = params.self_signed(&key)?;
    Ok((certificate.der().clone(), PrivatePkcs8KeyDer::from(key.serialize_der()).into()))
}

async fn get<T: DeserializeOwned>(service: &Core, name: &str) -> Result<Option<T>, Failure> {
    Ok(read(service, metadata_key(name)).await.map_err(|why| why.message)?)
}

async fn set<T: Serialize + DeserializeOwned, R>(
    service: &Core,
    name: &str,
    edit: impl Fn(&mut Option<T>) -> R,
) -> Result<R, Failure> {
    let changed = change(service, metadata_key(name), |value| Ok::<_, ErrorBody>(edit(value)));
    changed.await.map_err(|why| why.message.into())
}
