//! One attempt to get a certificate: it resumes the stored order, or places a new one if there is none that can succeed.

use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Request, Response};
use instant_acme::{
    Account, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeStatus, ChallengeType,
    HttpClient, Identifier, NewAccount, NewOrder, Order, OrderStatus, Problem,
};
use parking_lot::Mutex;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use roost_cluster::crypto_provider;
use roost_outbound::{Client, Profile, Reach};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep};

use super::stored::{self, Issued, Origin};
use super::{
    ACCOUNT, ChallengeDigests, Failure, MAX_RETRY_AFTER_MS, ORDER, PROOFS, RETRY_AFTER, RetryAfter,
    get, is_leader, set,
};
use crate::needs::Core;
use crate::needs::EdgeOptions;
use crate::needs::limits::MAX_ACME_RESPONSE_BYTES;
use crate::needs::outbound::with_cause;
use crate::needs::tls::Certificates;

/// Timeout for a stalled transfer.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one attempt waits for the authority to validate and issue.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(120);
/// Minimum poll interval for an order.
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time for a challenge response to reach all nodes before validation.
const PROPAGATION_DELAY: Duration = Duration::from_secs(1);
/// The pause before a failed write is repeated.
const WRITE_RETRY_DELAY: Duration = Duration::from_secs(3);
/// The delay after a CA issues an unusable certificate, which still counts against its weekly limit.
const UNUSABLE_CERTIFICATE_BACKOFF: Duration = Duration::from_secs(6 * 3_600);
/// How far in the future a new certificate may begin, in milliseconds.
const LATEST_START_MS: u64 = 86_400_000;
/// Domains validated per batch: their proofs fit in one metadata record, however long the names are.
const CHALLENGES_PER_BATCH: usize = 12;
const VERSION: u32 = 1;

/// The stored ACME account.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct StoredAccount {
    #[serde(default)]
    version: u32,
    directory: String,
    credentials: Value,
}

impl StoredAccount {
    /// The directory, if an older version of Roost created this account.
    pub(super) fn directory_if_unversioned(self) -> Option<String> {
        (self.version == 0).then_some(self.directory)
    }
}

/// An order whose certificate is not stored yet.
#[derive(Clone, Serialize, Deserialize)]
struct Pending {
    /// See [`request`].
    request: String,
    url: String,
    /// The certificate's key, PKCS #8 in base64.
    key: String,
}

/// A fingerprint of the order: the directory and the domain names.
pub(super) fn request(options: &EdgeOptions) -> String {
    let names: BTreeSet<_> = options.acme_domains.iter().map(String::as_str).collect();
    let words: Vec<_> = [options.acme_directory.as_str()].into_iter().chain(names).collect();
    STANDARD.encode(Sha256::digest(words.join(" ")))
}

pub(super) struct Attempt<'a> {
    service: &'a Core,
    certificates: &'a Certificates,
    client: AcmeHttpClient,
}

impl<'a> Attempt<'a> {
    /// Gets a certificate, and gives it to all nodes.
    pub(super) async fn run(
        service: &'a Core,
        certificates: &'a Certificates,
    ) -> Result<(), Failure> {
        let http =
            Arc::new(Client::new(service.network(), Profile::vendor(Reach::Any, STALL_TIMEOUT))?);
        let attempt = Self {
            service,
            certificates,
            client: AcmeHttpClient { http, retry_after: Arc::default() },
        };
        let outcome = attempt.obtain().await;
        if let Err(why) = &outcome {
            // Report the original failure, even if recording it fails too.
            let _ = attempt.record_failure(why).await;
        }
        outcome
    }

    /// Stores what a failure means for later attempts, on any node.
    async fn record_failure(&self, why: &Failure) -> Result<(), Failure> {
        let retry_after = *self.client.retry_after.lock();
        if let Some(pause) = retry_after {
            let pause_ms = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
            let backoff = RetryAfter {
                request: request(&self.service.options),
                until_ms: self.service.cluster().unix_ms() + pause_ms.min(MAX_RETRY_AFTER_MS),
                reason: with_cause(&**why),
            };
            self.write(|| {
                set(self.service, RETRY_AFTER, |current| *current = Some(backoff.clone()))
            })
            .await?;
        }
        if problem(why).is_some_and(|problem| is_kind(problem, "accountDoesNotExist")) {
            set(self.service, ACCOUNT, |current: &mut Option<StoredAccount>| *current = None)
                .await?;
        }
        Ok(())
    }

    async fn obtain(&self) -> Result<(), Failure> {
        let account = self.account().await?;
        let pending = match self.resumable_order(&account).await? {
            Some(pending) => pending,
            None => self.place_order(&account).await?,
        };
        let pem = self.complete(&account, &pending).await?;
        let issued = match self.validate_chain(&pem, &pending) {
            Ok(issued) => issued,
            Err(why) => {
                *self.client.retry_after.lock() = Some(UNUSABLE_CERTIFICATE_BACKOFF);
                self.write(|| set(self.service, ORDER, |it: &mut Option<Pending>| *it = None))
                    .await?;
                return Err(format!("the authority issued an unusable certificate: {why}").into());
            }
        };
        // Clocks differ, and the certificate in use may still work.
        let early_ms = issued.validity()?.from_ms.saturating_sub(self.service.cluster().unix_ms());
        sleep(Duration::from_millis(early_ms)).await;
        self.write(|| stored::save(self.service, &issued)).await
    }

    /// Repeats a write until it succeeds, or another node leads.
    async fn write<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        write: impl Fn() -> F,
    ) -> Result<T, Failure> {
        loop {
            let why = match write().await {
                Ok(done) => return Ok(done),
                Err(why) if !is_leader(self.service) => return Err(why),
                Err(why) => format!("the ACME state cannot be stored: {why}"),
            };
            if self.certificates.set_problem(Some(&why)) {
                tracing::warn!("{why}; retrying the write");
            }
            sleep(WRITE_RETRY_DELAY).await;
        }
    }

    /// The cluster's account at the configured CA, created on first use.
    async fn account(&self) -> Result<Account, Failure> {
        let directory = &self.service.options.acme_directory;
        let builder = || Account::builder_with_http(Box::new(self.client.clone()));
        let is_ours = |stored: &StoredAccount| stored.directory == *directory;
        let stored = match get::<StoredAccount>(self.service, ACCOUNT).await?.filter(is_ours) {
            Some(stored) => stored,
            None => {
                // Configuring a CA implies agreeing to its terms.
                let new = NewAccount {
                    contact: &[],
                    terms_of_service_agreed: true,
                    only_return_existing: false,
                };
                let (_, credentials) = builder().create(&new, directory.clone(), None).await?;
                let credentials = serde_json::to_value(credentials)?;
                let new =
                    StoredAccount { version: VERSION, directory: directory.clone(), credentials };
                // An account that another node has stored meanwhile stays.
                let insert_if_absent = |current: &mut Option<StoredAccount>| {
                    current.take_if(|current| !is_ours(current));
                    current.get_or_insert_with(|| new.clone()).clone()
                };
                self.write(|| set(self.service, ACCOUNT, insert_if_absent)).await?
            }
        };
        // Credentials borrow from their text while they are read.
        let credentials = serde_json::from_str(&stored.credentials.to_string())?;
        Ok(builder().from_credentials(credentials).await?)
    }

    /// The stored order, unless it is for something else, is finished, or can no longer succeed.
    async fn resumable_order(&self, account: &Account) -> Result<Option<Pending>, Failure> {
        let Some(pending) = get::<Pending>(self.service, ORDER).await? else { return Ok(None) };
        let is_finished = stored::load(self.service).await?.is_some_and(|it| it.key == pending.key);
        if is_finished || pending.request != request(&self.service.options) {
            return Ok(None);
        }
        match account.order(pending.url.clone()).await.map_err(Failure::from) {
            Ok(mut order) => Ok((order.state().status != OrderStatus::Invalid).then_some(pending)),
            Err(why) if problem(&why).is_some_and(is_gone) => Ok(None),
            Err(why) => Err(why),
        }
    }

    /// Places an order and stores it, before the authority issues anything for it.
    async fn place_order(&self, account: &Account) -> Result<Pending, Failure> {
        let options = &self.service.options;
        let names: Vec<_> = options.acme_domains.iter().cloned().map(Identifier::Dns).collect();
        let url = account.new_order(&NewOrder::new(&names)).await?.url().to_owned();
        let key =
            STANDARD.encode(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_der());
        let pending = Pending { request: request(options), url, key };
        // Authorities may return an order that exists. Then its key stays: it may be finalized already.
        let insert_if_absent = |current: &mut Option<Pending>| {
            current.take_if(|current| current.url != pending.url);
            let current = current.get_or_insert_with(|| pending.clone());
            current.request.clone_from(&pending.request);
            current.clone()
        };
        self.write(|| set(self.service, ORDER, insert_if_absent)).await
    }

    /// Takes an order from whatever state it is in to its certificate chain, in PEM.
    async fn complete(&self, account: &Account, pending: &Pending) -> Result<String, Failure> {
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        let mut answered = BTreeSet::new();
        while is_leader(self.service) {
            let mut order = account.order(pending.url.clone()).await?;
            match order.state().status {
                OrderStatus::Pending => self.publish_challenges(&mut order, &mut answered).await?,
                OrderStatus::Ready => {
                    let key = KeyPair::try_from(STANDARD.decode(&pending.key)?)?;
                    let mut params = CertificateParams::new(&*self.service.options.acme_domains)?;
                    params.distinguished_name = DistinguishedName::new();
                    let csr = params.serialize_request(&key)?;
                    order.finalize_csr(csr.der()).await?;
                }
                OrderStatus::Processing => {}
                OrderStatus::Valid => {
                    return Ok(order
                        .certificate()
                        .await?
                        .ok_or("the authority sent no certificate")?);
                }
                OrderStatus::Invalid => return Err(rejection_reason(&mut order).await),
            }
            let pause =
                self.client.retry_after.lock().unwrap_or(MIN_POLL_INTERVAL).max(MIN_POLL_INTERVAL);
            if pause > deadline.saturating_duration_since(Instant::now()) {
                return Err("the authority has not finished the order yet".into());
            }
            sleep(pause).await;
        }
        Err("this node is no longer the leader".into())
    }

    /// Publishes the proofs for the next names, and asks the authority to validate those not yet in `answered`.
    async fn publish_challenges(
        &self,
        order: &mut Order,
        answered: &mut BTreeSet<String>,
    ) -> Result<(), Failure> {
        let mut proofs = ChallengeDigests::default();
        let mut authorizations = order.authorizations();
        while proofs.0.len() < CHALLENGES_PER_BATCH
            && let Some(found) = authorizations.next().await
        {
            let mut authorization = found?;
            if authorization.status == AuthorizationStatus::Pending {
                let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
                let challenge = challenge.ok_or("the authority does not offer tls-alpn-01")?;
                let digest = STANDARD.encode(challenge.key_authorization().digest());
                proofs.0.insert(challenge.identifier().to_string(), digest);
            }
        }
        if proofs.0.keys().all(|name| answered.contains(name)) {
            return Ok(());
        }
        self.write(|| set(self.service, PROOFS, |current| *current = Some(proofs.clone()))).await?;
        sleep(PROPAGATION_DELAY).await;
        let mut authorizations = order.authorizations();
        while let Some(found) = authorizations.next().await {
            let mut authorization = found?;
            let Some(mut challenge) = authorization.challenge(ChallengeType::TlsAlpn01) else {
                continue;
            };
            let name = challenge.identifier().to_string();
            let is_new = proofs.0.contains_key(&name) && answered.insert(name);
            if is_new && challenge.status == ChallengeStatus::Pending {
                challenge.set_ready().await?;
            }
        }
        Ok(())
    }

    /// Checks that a chain is what was ordered, before it replaces the stored one.
    fn validate_chain(&self, pem: &str, pending: &Pending) -> Result<Issued, Failure> {
        let (options, now_ms) = (&self.service.options, self.service.cluster().unix_ms());
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        let issued = Issued {
            chain: chain?.iter().map(|der| STANDARD.encode(der)).collect(),
            key: pending.key.clone(),
            origin: Origin { directory: Some(options.acme_directory.clone()), obtained_ms: now_ms },
        };
        let validity = issued.validity()?;
        validity.check(validity.from_ms.clamp(now_ms, now_ms + LATEST_START_MS))?;
        if !validity.covers(&options.acme_domains) {
            return Err("it lacks some of the names".into());
        }
        CertifiedKey::from_der(issued.chain()?, issued.key()?, &crypto_provider())?;
        Ok(issued)
    }
}

/// Why an order is invalid. The cause is usually in one of its challenges.
async fn rejection_reason(order: &mut Order) -> Failure {
    let mut cause = order.state().error.as_ref().map(Problem::to_string);
    let mut authorizations = order.authorizations();
    while cause.is_none()
        && let Some(Ok(found)) = authorizations.next().await
    {
        cause = found.challenges.iter().find_map(|it| it.error.as_ref().map(Problem::to_string));
    }
    format!("the authority rejected the order: {}", cause.as_deref().unwrap_or("no reason given"))
        .into()
}

/// The authority's own error, if that is what a failure is.
fn problem(why: &Failure) -> Option<&Problem> {
    match why.downcast_ref() {
        Some(instant_acme::Error::Api(problem)) => Some(problem),
        _ => None,
    }
}

fn is_kind(problem: &Problem, kind: &str) -> bool {
    problem.r#type.as_deref().and_then(|it| it.strip_prefix("urn:ietf:params:acme:error:"))
        == Some(kind)
}

/// Whether an order has expired, or belongs to another account.
fn is_gone(problem: &Problem) -> bool {
    matches!(problem.status, Some(404 | 410))
        || is_kind(problem, "malformed")
        || is_kind(problem, "unauthorized")
}

/// Adapts the outbound HTTP client for the ACME library.
#[derive(Clone)]
struct AcmeHttpClient {
    http: Arc<Client>,
    /// The `Retry-After` of the last response.
    retry_after: Arc<Mutex<Option<Duration>>>,
}

impl HttpClient for AcmeHttpClient {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let client = self.clone();
        Box::pin(async move {
            let other = |why: roost_outbound::Error| instant_acme::Error::Other(why.into());
            let mut response = client.http.forward(request).await.map_err(other)?;
            *client.retry_after.lock() = response.retry_after().filter(|it| !it.is_zero());
            let status = response.head.status();
            // Only the authority's own errors are JSON; a proxy's page would be reported as bad syntax.
            let is_json = response
                .head
                .headers()
                .get("content-type")
                .is_some_and(|kind| kind.to_str().is_ok_and(|kind| kind.contains("json")));
            if (status.is_client_error() || status.is_server_error()) && !is_json {
                let message = format!("{} answers {status}", response.head.url());
                return Err(instant_acme::Error::Other(message.into()));
            }
            let body = response.read(MAX_ACME_RESPONSE_BYTES).await.map_err(other)?;
            Ok(BytesResponse::from(
                Response::from(response.head).map(|_| reqwest::Body::from(body)),
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_endless_response_fails_the_request() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let request = Request::get(format!("http://{}/", listener.local_addr().unwrap()));
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            while stream.write_all(&[b' '; 16 * 1024]).await.is_ok() {}
        });
        let http = Arc::new(
            Client::new(&Default::default(), Profile::vendor(Reach::Any, STALL_TIMEOUT)).unwrap(),
        );
        let client = AcmeHttpClient { http, retry_after: Arc::default() };
        let why =
            client.request(request.body(BodyWrapper::default()).unwrap()).await.err().unwrap();
        assert!(why.to_string().contains(&MAX_ACME_RESPONSE_BYTES.to_string()), "{why}");
    }
}
