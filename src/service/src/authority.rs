//! The cluster's certificate authority on a running node: getting its key from the other members, and rotating it.
//!
//! A rotation is a setting that holds certificates only; keys go from member to member. It has two steps, and each ends
//! when *every* member has confirmed it, so a voter that is down is never locked out. A replica that is down is
//! not waited for:
//!
//! 1. *Trusting*: nodes trust the new authority beside the old one, and fetch its key. The rotation then waits for the
//!    operator, who gives the new certificate to clients.
//! 2. *Switching*: nodes issue themselves certificates from the new authority. After that the old one is dropped.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Error, anyhow};
use futures_util::FutureExt as _;
use roost_api::authority::{Ca, CaRotation, RotationStep as Step};
use roost_cluster::jobs::{self, Job};
use roost_cluster::{NodeId, PeerTls, host};
use roost_config::keys::{
    ClusterKeys, KeyError, fingerprint, from_pem, hosts_of, is_issued_by, to_pem,
};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::SettingId;
use roost_storage::store::MetadataKey;
use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::errors::{bad_request, error, submit_error};
use crate::settings::change::change;
use crate::settings::stored;
use crate::{Certificate, Service, tls};

/// Default poll interval.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Poll interval while a key is missing or a rotation is in progress.
const FAST_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Interval of the first polls after startup: a node that has just joined needs the key at once.
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(100);
const STARTUP_POLLS: usize = 100;

/// The replicated CA state, stored from the first rotation on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Setting {
    /// The authority's certificate, in PEM.
    current: String,
    rotation: Option<Rotation>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Rotation {
    /// The new authority's certificate, in PEM.
    next: String,
    step: Step,
    /// Whether the operator has allowed the switch.
    finishing: bool,
    /// The nodes that have done this step.
    confirmed: BTreeSet<NodeId>,
}

impl Setting {
    /// The trusted CA certificates. The first one signs.
    fn trusted(&self) -> Vec<CertificateDer<'static>> {
        from_pem(&match &self.rotation {
            None => self.current.clone(),
            Some(Rotation { next, step: Step::Trusting, .. }) => format!("{}{next}", self.current),
            Some(Rotation { next, step: Step::Switching, .. }) => format!("{next}{}", self.current),
        })
    }

    /// False if the operator has given the nodes altogether different keys since.
    fn applies_to(&self, keys: &ClusterKeys) -> bool {
        self.trusted().iter().any(|ca| keys.trusted().contains(ca))
    }

    /// Records that a node has completed the current step, and advances if it was the last one.
    fn confirm(&mut self, node: NodeId, members: &BTreeSet<NodeId>) {
        let Some(rotation) = &mut self.rotation else { return };
        rotation.confirmed.insert(node);
        if !rotation.finishing || !rotation.confirmed.is_superset(members) {
            return;
        }
        match rotation.step {
            Step::Trusting => (rotation.step, rotation.confirmed) = (Step::Switching, [].into()),
            Step::Switching => *self = Self { current: rotation.next.clone(), rotation: None },
        }
    }
}

/// The setting's metadata key.
pub fn about() -> MetadataKey {
    MetadataKey::Setting(SettingId::new("authority").expect("a short name"))
}

fn members(service: &Service) -> BTreeSet<NodeId> {
    service.cluster.status().nodes.into_keys().collect()
}

/// Runs a closure on this node's keys off the async runtime, since the disk may be slow.
pub async fn with_keys<T: Send + 'static, E: From<KeyError> + Send + 'static>(
    service: &Service,
    work: impl FnOnce(ClusterKeys) -> Result<T, E> + Send + 'static,
) -> Result<T, E> {
    let folder = service.options.keys.clone().unwrap_or_default();
    let (data, path) = (service.options.data.clone().unwrap_or_default(), folder.clone());
    let done = host::run_blocking(move || work(ClusterKeys::open(&folder)?.of_node(&data)?)).await;
    done.map_err(|source| KeyError::Io { action: "read", path, source })?
}

async fn read_keys(service: &Service) -> Result<ClusterKeys, KeyError> {
    with_keys(service, Ok).await
}

/// Gives a listener this node's new certificate.
pub type OnRenewal = Box<dyn Fn(Certificate) -> anyhow::Result<()> + Send + Sync>;

/// This node's active certificate and trusted CAs, and their consumers.
pub(crate) struct ActiveCertificates {
    pub(crate) certificate: Certificate,
    /// Empty until the first renewal.
    pub(crate) trusted: Vec<CertificateDer<'static>>,
    pub(crate) https: Arc<tls::Certificates>,
    pub(crate) on_renewal: OnRenewal,
}

impl ActiveCertificates {
    fn is_issued_by(&self, ca: &CertificateDer<'_>) -> bool {
        self.certificate.chain.first().is_some_and(|own| is_issued_by(own, ca))
    }

    /// Applies the contents of the key directory.
    async fn renew(&mut self, service: &Service, keys: &ClusterKeys) -> anyhow::Result<()> {
        let is_due = !self.is_issued_by(keys.ca()) && keys.can_sign();
        if !is_due && self.trusted == keys.trusted() {
            return Ok(());
        }
        let mut certificate = self.certificate.copy();
        if is_due {
            let node = service.cluster.node_id();
            let hosts = certificate.chain.first().map(hosts_of).unwrap_or_default();
            let issued = with_keys(service, move |keys| keys.issue_node(node, &hosts)).await?;
            certificate = Certificate::from(&issued);
        }
        let Certificate { chain, key } = certificate.copy();
        let distrusts_a_ca = self.trusted.iter().any(|ca| !keys.trusted().contains(ca));
        service.cluster.renew_tls(&PeerTls::new(keys.trusted(), chain, key)?, distrusts_a_ca)?;
        self.https.set_node_certificate(certificate.copy()).map_err(Error::msg)?;
        (self.on_renewal)(certificate.copy())?;
        (self.certificate, self.trusted) = (certificate, keys.trusted().to_vec());
        let trusted: Vec<_> = self.trusted.iter().map(fingerprint).collect();
        tracing::info!(?trusted, "trusting these certificate authorities; the first one signs");
        Ok(())
    }
}

pub(crate) fn start_job(service: &Arc<Service>, active: ActiveCertificates) {
    let job =
        Job::every("certificate_authority", POLL_INTERVAL).and_on(service.hub.settings_changed());
    service
        .jobs
        .spawn(job, (service.clone(), active), |(it, active)| sync_loop(it, active).boxed());
}

/// Keeps this node's keys and certificates in line with the cluster's.
async fn sync_loop(service: &Arc<Service>, active: &mut ActiveCertificates) {
    let (mut pause, mut polls) = (POLL_INTERVAL, 0);
    while jobs::tick_after(pause).await {
        pause = match jobs::report(poll(service, active).await) {
            Some(true) => POLL_INTERVAL,
            _ if polls < STARTUP_POLLS => STARTUP_POLL_INTERVAL,
            _ => FAST_POLL_INTERVAL,
        };
        polls += 1;
    }
}

/// Does any pending work. Returns whether none is left.
async fn poll(service: &Service, active: &mut ActiveCertificates) -> anyhow::Result<bool> {
    let mut keys = match read_keys(service).await {
        // An application that embeds the node manages its keys.
        Err(KeyError::Missing { .. }) => return Ok(true),
        keys => keys?,
    };
    let in_use = [&keys.trusted()[..1], &active.certificate.chain];
    let ends = in_use.into_iter().filter_map(|chain| tls::validity::Validity::of(chain).ok());
    *service.certificates_end_ms.lock() = ends.map(|it| it.until_ms).min();
    let read = |keys: &ClusterKeys| {
        stored::<Setting>(service, &about()).map(|it| it.filter(|it| it.applies_to(keys)))
    };
    // There is no state to read while a snapshot is installed.
    let Ok(mut setting) = read(&keys) else { return Ok(false) };
    if setting.as_ref().is_some_and(|it| it.trusted() != keys.trusted()) {
        // A node that catches up passes through rotations that are long over.
        if service.cluster.read_barrier(service.deadline()).await.is_err() {
            return Ok(false);
        }
        setting = read(&keys).map_err(|why| anyhow!(why.message))?;
        let requested = setting.as_ref().map(Setting::trusted).unwrap_or_default();
        keys = with_keys(service, move |keys| keys.trust(&requested)).await?;
    }
    let rotation = setting.as_ref().and_then(|it| it.rotation.as_ref());
    // The old authority's key may be kept off all nodes, or lost.
    let next = rotation.and_then(|it| from_pem(&it.next).pop());
    let needed = next.unwrap_or_else(|| keys.ca().clone());
    // Until the switch, invitations need the old key.
    if needed != *keys.ca() && !keys.has_key(keys.ca()) {
        fetch_key(service, keys.ca().clone()).await?;
    }
    let has_key = keys.has_key(&needed) || fetch_key(service, needed).await?;
    let Some(setting) = setting else { return Ok(has_key) };
    active.renew(service, &keys).await?;
    let (node, mut confirmed) = (service.cluster.node_id(), setting.clone());
    confirmed.confirm(node, &service.cluster.awaited_members());
    if has_key && active.is_issued_by(keys.ca()) && confirmed != setting {
        let changed = change(service, about(), |latest: &mut Option<Setting>| {
            if let Some(latest) =
                latest.as_mut().filter(|latest| latest.trusted() == active.trusted)
            {
                latest.confirm(node, &service.cluster.awaited_members());
            }
            Ok::<_, ErrorBody>(())
        });
        changed.await.map_err(|why| anyhow!(why.message))?;
    }
    Ok(has_key && setting.rotation.is_none())
}

/// Fetches a CA's key from another member. Returns whether any had it.
async fn fetch_key(service: &Service, ca: CertificateDer<'static>) -> anyhow::Result<bool> {
    let name = fingerprint(&ca);
    let fetched = service.cluster.fetch_authority_key(name.clone()).await;
    let Some(key) = fetched.map(Zeroizing::new) else { return Ok(false) };
    let stored = with_keys(service, move |keys| keys.store_key(&ca, &key)).await;
    stored.context("its key cannot be stored")?;
    tracing::info!(fingerprint = name, "received the key of the certificate authority from a peer");
    Ok(true)
}

fn internal(why: KeyError) -> ErrorBody {
    error(ErrorCode::Internal, Error::new(why).to_string())
}

/// The status of the rotation in progress, from local state.
pub(crate) fn rotation_status(service: &Service) -> Option<CaRotation> {
    let rotation = stored::<Setting>(service, &about()).ok()??.rotation?;
    let waiting_for: Vec<_> = members(service).difference(&rotation.confirmed).copied().collect();
    let next_fingerprint = fingerprint(from_pem(&rotation.next).first()?);
    Some(CaRotation {
        next_fingerprint,
        step: rotation.step,
        finishing: rotation.finishing,
        waiting_for,
    })
}

/// The authority, as the API shows it.
pub async fn shown(service: &Service) -> Result<Ca, ErrorBody> {
    service.cluster.read_barrier(service.deadline()).await.map_err(|why| submit_error(&why))?;
    let keys = read_keys(service).await.map_err(internal)?;
    let setting = stored::<Setting>(service, &about())?.filter(|it| it.applies_to(&keys));
    let trusted = setting.map_or_else(|| keys.trusted().to_vec(), |it| it.trusted());
    Ok(Ca {
        fingerprint: trusted.first().map(fingerprint).unwrap_or_default(),
        certificates: to_pem(&trusted),
        has_key: trusted.first().is_some_and(|ca| keys.has_key(ca)),
        rotation: rotation_status(service),
    })
}

/// Begins a rotation, unless one is under way.
pub async fn start(service: &Service) -> Result<(), ErrorBody> {
    service.cluster.read_barrier(service.deadline()).await.map_err(|why| submit_error(&why))?;
    let keys = read_keys(service).await.map_err(internal)?;
    let applicable = |setting: &Option<Setting>| setting.clone().filter(|it| it.applies_to(&keys));
    if applicable(&stored(service, &about())?).is_some_and(|it| it.rotation.is_some()) {
        return Ok(());
    }
    let next = to_pem(&[with_keys(service, |keys| keys.make_next()).await.map_err(internal)?]);
    let rotation = Rotation { next, step: Step::Trusting, finishing: false, confirmed: [].into() };
    change(service, about(), |setting: &mut Option<Setting>| {
        let first = || Setting { current: to_pem(&keys.trusted()[..1]), rotation: None };
        let updated = setting.insert(applicable(setting).unwrap_or_else(first));
        updated.rotation.get_or_insert_with(|| rotation.clone());
        Ok(())
    })
    .await
}

/// Allows the switch to the new authority. After a rotation that is over it does nothing, so it may be repeated.
pub async fn finish(service: &Service) -> Result<(), ErrorBody> {
    change(service, about(), |setting: &mut Option<Setting>| {
        let setting = setting.as_mut().ok_or_else(|| bad_request("no rotation was started"))?;
        if let Some(rotation) = &mut setting.rotation {
            rotation.finishing = true;
        }
        Ok(())
    })
    .await
}

/// Drops the new authority, unless nodes are switching to it.
pub(crate) async fn cancel(service: &Service) -> Result<(), ErrorBody> {
    change(service, about(), |setting: &mut Option<Setting>| {
        match setting.as_mut().and_then(|it| it.rotation.take()) {
            Some(Rotation { step: Step::Switching, .. }) => Err(bad_request(
                "nodes are switching to the new CA already; let the rotation finish",
            )),
            _ => Ok(()),
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_ends_when_all_members_confirmed_it_and_the_operator_agreed() {
        let golden = r#"{"current":"old","rotation":{"next":"new","step":"trusting","finishing":false,"confirmed":[1]}}"#;
        let mut setting: Setting = serde_json::from_str(golden).unwrap();
        assert_eq!(serde_json::to_string(&setting).unwrap(), golden);
        let step = |setting: &Setting| setting.rotation.as_ref().map(|it| it.step);
        setting.confirm(2, &[1, 2].into());
        assert_eq!(step(&setting), Some(Step::Trusting));
        setting.rotation.as_mut().unwrap().finishing = true;
        setting.confirm(2, &[1, 2, 3].into());
        assert_eq!(step(&setting), Some(Step::Trusting), "a node has joined");
        setting.confirm(3, &[1, 2, 3].into());
        for node in [1, 2] {
            setting.confirm(node, &[1, 2, 3].into());
            assert_eq!(step(&setting), Some(Step::Switching));
        }
        setting.confirm(2, &[1, 2].into());
        assert_eq!(setting, Setting { current: "new".to_owned(), rotation: None });
    }
}
