//! A certificate for HTTPS that the cluster gets and renews by itself (ACME, RFC 8555).
//!
//! The node that leads orders it. An authority may come to any node to see whether a name is the cluster's, and asks in TLS
//! on the clients' port (RFC 8737). So the account, the answers and the certificate are settings, which all nodes follow.

use std::collections::BTreeMap;
use std::error::Error;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::http::{Request, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use instant_acme::{
    Account, AccountCredentials, AuthorizationStatus, BodyWrapper, BytesResponse, ChallengeType,
    HttpClient, Identifier, NewAccount, NewOrder, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use reqwest::Client;
use roost_protocol::ErrorBody;
use roost_storage::model::SettingId;
use roost_storage::note::About;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::Context;
use super::events::call::public_client;
use super::listeners::tls::Certificates;
use super::settings::change::change;
use super::settings::{next_look, read};

/// Between two looks where nothing said that a setting changed.
const LOOK_EVERY: Duration = Duration::from_secs(3);
/// Time for all nodes to know an answer before the authority comes for it.
const SPREAD: Duration = Duration::from_secs(1);
/// The pause after a first order that failed; four times as long after each further one, since authorities count them.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(6 * 3_600);
/// Time for one call of the authority.
const PATIENCE: Duration = Duration::from_secs(30);

type Failure = Box<dyn Error + Send + Sync>;

/// The account at an authority.
#[derive(Serialize, Deserialize)]
struct Kept {
    directory: String,
    credentials: AccountCredentials,
}

/// The digests that prove to an authority that names are the cluster's, in base64.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
struct Proofs(BTreeMap<String, String>);

/// The certificate with its chain, and its key, all DER in base64.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Issued {
    chain: Vec<String>,
    key: String,
}

/// The settings that hold these three.
const ACCOUNT: &str = "acme-account";
const PROOFS: &str = "acme-proofs";
const CERTIFICATE: &str = "acme-certificate";

fn about(name: &str) -> About {
    About::Setting(SettingId::new(name).expect("a short name"))
}

/// Shows what the cluster has, and has this node order what is missing while it leads, as long as it runs.
pub(super) async fn follow(context: Arc<Context>, shown: Arc<Certificates>) {
    if !context.options.acme_domains.is_empty() {
        // The leader may be asked about its own order.
        tokio::join!(show(&context, &shown), renew(&context));
    }
}

async fn renew(context: &Context) {
    let domains = &context.options.acme_domains;
    let mut noted = context.hub.settings_changed();
    let (mut next, mut pause) = (Instant::now(), FIRST_PAUSE);
    loop {
        noted.mark_unchanged();
        let leads = context.cluster.status().leader == Some(context.cluster.node_id());
        // Older rules of the log know no settings.
        let can_keep = context.cluster.store().rules() >= 4;
        if leads && can_keep && Instant::now() >= next {
            let found = read::<Issued>(context, about(CERTIFICATE)).await;
            if found.is_ok_and(|issued| issued.is_none_or(|issued| is_due(&issued, context))) {
                match Box::pin(order(context, domains)).await {
                    Ok(()) => {
                        tracing::info!("a certificate for {} was issued", domains.join(", "));
                        pause = FIRST_PAUSE;
                    }
                    Err(why) => {
                        tracing::warn!("no certificate for {}: {why}", domains.join(", "));
                        next = Instant::now() + pause;
                        pause = (pause * 4).min(LONGEST_PAUSE);
                    }
                }
            }
        }
        if next_look(context, &mut noted, LOOK_EVERY).await.is_none() {
            return;
        }
    }
}

/// Shows the certificate and the answers that the cluster has.
async fn show(context: &Context, shown: &Certificates) {
    let mut noted = context.hub.settings_changed();
    let (mut answered, mut taken) = (Proofs::default(), None);
    loop {
        noted.mark_unchanged();
        let proofs = read::<Proofs>(context, about(PROOFS)).await.map(Option::unwrap_or_default);
        // Each answer takes a new key. Those of an order that failed stay until the next one.
        if let Some(proofs) = proofs.ok().filter(|proofs| *proofs != answered) {
            shown.answer(proofs.0.iter().filter_map(|(name, digest)| {
                let (chain, key) = answer(name, digest).ok()?;
                Some((name.clone(), chain, key))
            }));
            answered = proofs;
        }
        let found = read::<Issued>(context, about(CERTIFICATE)).await.ok().flatten();
        if let Some(found) = found.filter(|found| taken.as_ref() != Some(found)) {
            if let Err(why) = take_up(shown, &found) {
                tracing::error!("the certificate that was issued can't be used: {why}");
            }
            taken = Some(found);
        }
        if next_look(context, &mut noted, LOOK_EVERY).await.is_none() {
            return;
        }
    }
}

fn take_up(shown: &Certificates, issued: &Issued) -> Result<(), Failure> {
    let chain = issued.chain.iter().map(|der| STANDARD.decode(der).map(CertificateDer::from));
    let key = PrivatePkcs8KeyDer::from(STANDARD.decode(&issued.key)?);
    shown.show(chain.collect::<Result<_, _>>()?, key.into()).map_err(Failure::from)
}

/// What an authority is shown that asks for a name (RFC 8737).
fn answer(
    name: &str,
    digest: &str,
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), Failure> {
    let digest: [u8; 32] = STANDARD.decode(digest)?.try_into().map_err(|_| "no SHA-256")?;
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(&digest)];
    let certificate = params.self_signed(&key)?;
    Ok((certificate.der().clone(), PrivatePkcs8KeyDer::from(key.serialize_der()).into()))
}

/// Whether another certificate is to be ordered: other names are wanted, or two thirds of its time are over.
fn is_due(issued: &Issued, context: &Context) -> bool {
    let Some(Ok(leaf)) = issued.chain.first().map(|der| STANDARD.decode(der)) else { return true };
    let Ok((_, leaf)) = x509_parser::parse_x509_certificate(&leaf) else { return true };
    let names = leaf.subject_alternative_name().ok().flatten();
    let has = |domain: &String| {
        let mut names = names.iter().flat_map(|names| &names.value.general_names);
        names.any(|name| {
            matches!(name, x509_parser::extensions::GeneralName::DNSName(name) if name == domain)
        })
    };
    let (from, until) =
        (leaf.validity().not_before.timestamp(), leaf.validity().not_after.timestamp());
    let now = i64::try_from(context.cluster.unix_ms() / 1_000).unwrap_or(i64::MAX);
    !context.options.acme_domains.iter().all(has) || now >= until - (until - from) / 3
}

/// Gets a certificate, and gives it to all nodes.
async fn order(context: &Context, domains: &[String]) -> Result<(), Failure> {
    let account = account(context).await?;
    let names: Vec<_> = domains.iter().cloned().map(Identifier::Dns).collect();
    let mut order = account.new_order(&NewOrder::new(&names)).await?;
    let mut proofs = Proofs::default();
    let mut authorizations = order.authorizations();
    while let Some(found) = authorizations.next().await {
        let mut authorization = found?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let challenge = authorization.challenge(ChallengeType::TlsAlpn01);
        let mut challenge = challenge.ok_or("the authority does not ask over TLS (tls-alpn-01)")?;
        let digest = STANDARD.encode(challenge.key_authorization().digest());
        let name = challenge.identifier().to_string();
        // A node that led before may still be busy with its own order.
        set(context, PROOFS, |all: &mut Option<Proofs>| {
            let all = &mut all.get_or_insert_default().0;
            all.retain(|name, _| domains.contains(name));
            all.insert(name.clone(), digest.clone());
        })
        .await?;
        proofs.0.insert(name, digest);
        sleep(SPREAD).await;
        challenge.set_ready().await?;
    }
    if order.poll_ready(&RetryPolicy::default()).await? != OrderStatus::Ready {
        let asked =
            "it did not find the name here: is port 443 of that name forwarded to these nodes?";
        return Err(order
            .state()
            .error
            .as_ref()
            .map_or(asked.into(), |why| why.to_string().into()));
    }
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new(domains)?;
    params.distinguished_name = DistinguishedName::new();
    order.finalize_csr(params.serialize_request(&key)?.der()).await?;
    let chain = order.poll_certificate(&RetryPolicy::default()).await?;
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain.as_bytes()).collect();
    let chain = chain?.iter().map(|der| STANDARD.encode(der)).collect();
    let issued = Issued { chain, key: STANDARD.encode(key.serialize_der()) };
    set(context, CERTIFICATE, |known: &mut Option<Issued>| {
        if known.as_ref().is_none_or(|known| is_due(known, context)) {
            *known = Some(issued.clone());
        }
    })
    .await?;
    set(context, PROOFS, |all: &mut Option<Proofs>| {
        all.take_if(|all| {
            all.0.retain(|name, digest| proofs.0.get(name) != Some(digest));
            all.0.is_empty()
        });
    })
    .await
}

/// The cluster's account at the authority of the settings; made if there is none.
async fn account(context: &Context) -> Result<Account, Failure> {
    let directory = &context.options.acme_directory;
    let found = read::<Kept>(context, about(ACCOUNT)).await.map_err(|why| why.message)?;
    let http = public_client().timeout(PATIENCE).build()?;
    let builder = Account::builder_with_http(Box::new(Caller(http)));
    if let Some(kept) = found.filter(|kept| kept.directory == *directory) {
        return Ok(builder.from_credentials(kept.credentials).await?);
    }
    // Somebody who names an authority in the settings has agreed to its terms.
    let new =
        NewAccount { contact: &[], terms_of_service_agreed: true, only_return_existing: false };
    let (account, credentials) = builder.create(&new, directory.clone(), None).await?;
    let kept = Kept { directory: directory.clone(), credentials };
    let kept = serde_json::to_value(kept)?;
    // An account that another node has stored meanwhile stays; this one serves for one order.
    set(context, ACCOUNT, |known: &mut Option<serde_json::Value>| {
        if known.as_ref().is_none_or(|known| known["directory"] != kept["directory"]) {
            *known = Some(kept.clone());
        }
    })
    .await?;
    Ok(account)
}

async fn set<T: Serialize + DeserializeOwned>(
    context: &Context,
    name: &str,
    edit: impl Fn(&mut Option<T>),
) -> Result<(), Failure> {
    let changed = change(context, about(name), |value| {
        edit(value);
        Ok::<_, ErrorBody>(())
    });
    changed.await.map_err(|why| why.message.into())
}

/// The HTTP client that everything here uses.
struct Caller(Client);

impl HttpClient for Caller {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let http = self.0.clone();
        Box::pin(async move {
            let other = |why: reqwest::Error| instant_acme::Error::Other(why.into());
            let request = request.map(reqwest::Body::wrap);
            let request = reqwest::Request::try_from(request).map_err(other)?;
            let response = http.execute(request).await.map_err(other)?;
            Ok(BytesResponse::from(Response::<reqwest::Body>::from(response)))
        })
    }
}
