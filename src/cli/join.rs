//! `roost join`: joins a cluster with an invitation.
//!
//! The invitation has a node's address, a secret and the CA's fingerprint. The new node authenticates the server before
//! it exchanges the secret for a certificate. Then it starts, and requests membership until that is granted.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use clap::Args;
use reqwest::Method;
use roost_api::authority::CA_CERTIFICATES_PATH;
use roost_api::nodes::{JOIN_PATH, JoinRequest, NodeAdded, NodeCertificate};
use roost_cluster::Timing;
use roost_config::MemoryBudget;
use roost_config::joined::{Joined, Pending};
use roost_config::keys::{ClusterKeys, Newcomer, from_pem, to_pem};
use roost_config::{DEFAULT_DATA, DEFAULT_LISTEN, DEFAULT_PEER_LISTEN, NodeConfig, Settings};
use roost_node::IDENTITY_FILE;
use roost_tools::access::Access;
use roost_tools::api::{Api, ApiError};
use roost_tools::invitation::{Invitation, digest};
use roost_tools::limits::read_response;
use roost_tools::output::note;
use rustls::pki_types::CertificateDer;
use tokio::time::{Instant, sleep};

use super::serve::Serve;

/// Timeout of a request to the inviting node.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of a membership request: the server's own HTTP timeout.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(15);
/// Interval between membership requests.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Join a cluster as a new node, and run it
///
/// The data directory must be empty. The node receives its keys, its node ID and its peers' addresses, catches up,
/// and becomes a voter, or a replica with --replica. Afterwards, start it with `roost serve` and the same data directory. All settings of
/// `roost serve` are accepted.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost join 10.0.0.1:7070/4k1u2kkSXTMzC2m5Ww2fyQ/a2wXuqJVJSoIqTPN5hZPzVUuMIQaF1PjGKVbyGwrzQ8
  roost join 10.0.0.1:7070/4k1u2kkSXTMzC2m5Ww2fyQ/a2wXuqJVJSoIqTPN5hZPzVUuMIQaF1PjGKVbyGwrzQ8 \
--data /var/lib/roost --listen 10.0.0.2:7070 --peer-listen 10.0.0.2:7071")]
pub(crate) struct Join {
    /// The invitation that `roost node invite` or `roost node replace` printed
    invitation: Invitation,
    /// Join as a replica: a node that serves clients but never votes
    #[arg(long)]
    replica: bool,
    /// Only fetch the keys and the node ID; the node finishes joining when a service manager starts it
    #[arg(long)]
    no_start: bool,
    #[command(flatten)]
    node: Serve,
}

impl Join {
    /// The node's memory budget. Faulty settings are reported when it runs.
    pub(super) fn memory(&self) -> MemoryBudget {
        self.node.load().map(|config| config.memory).unwrap_or_default()
    }

    /// Joins, and runs the node.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let settings = self.node.settings()?;
        let data = settings.data.clone().unwrap_or_else(|| DEFAULT_DATA.into());
        let keys = settings.keys.clone().unwrap_or_else(|| data.join("keys"));
        roost_config::check_encryption(settings.require_encryption, &data, &keys)?;
        let has_timing = settings.peer_latency.is_some() || settings.avoid_leading.is_some();
        let previous_join = Joined::read(&data)?;
        if previous_join.is_none() || !has_keys(&keys) {
            if data.join(IDENTITY_FILE).exists() {
                bail!(
                    "{} already belongs to a node; a new node needs an empty data directory",
                    data.display()
                );
            }
            if self.node.is_check() {
                return self.node.run(self.node.load()?).await;
            }
            // An interrupted join resumes with the same addresses.
            let settings = settings.or(previous_join.map(Settings::from).unwrap_or_default());
            prepare(&self.invitation, self.replica, &settings, &data, &keys).await?;
        } else if self.replica
            && previous_join
                .and_then(|joined| joined.pending)
                .is_some_and(|pending| !pending.replica)
        {
            bail!(
                "this node began to join as a voter: finish that without --replica, and then run \
                 `roost node demote`"
            );
        }
        if has_timing && !self.node.is_check() {
            note!(
                "note: later starts need --peer-latency and --avoid-leading too, unless roost.toml or the environment \
                 sets them"
            );
        }
        if self.no_start && !self.node.is_check() {
            note!("start the node now, with the same settings: it then finishes joining");
            return Ok(());
        }
        self.node.run(self.node.load()?).await
    }
}

/// Whether a key directory is complete.
fn has_keys(folder: &Path) -> bool {
    ClusterKeys::open(folder).is_ok()
}

/// Refuses to start a node whose join was interrupted before it had keys: it would generate its own.
pub(super) fn refuse_unfinished(config: &NodeConfig) -> anyhow::Result<()> {
    let pending = Joined::read(&config.data)?.is_some_and(|joined| joined.pending.is_some());
    if pending && !has_keys(&config.keys_folder()) {
        bail!("this node has not received its keys yet: run the same `roost join` again");
    }
    Ok(())
}

/// Fetches and saves the keys, the node ID and the peer addresses.
async fn prepare(
    invitation: &Invitation,
    replica: bool,
    settings: &Settings,
    data: &Path,
    keys: &Path,
) -> anyhow::Result<()> {
    let local_ip = own_address(&invitation.address).await?;
    let listen = settings.listen.unwrap_or(SocketAddr::new(local_ip, DEFAULT_LISTEN.port()));
    let peer_listen =
        settings.peer_listen.unwrap_or(SocketAddr::new(local_ip, DEFAULT_PEER_LISTEN.port()));
    let advertised_ip = if peer_listen.ip().is_unspecified() { local_ip } else { peer_listen.ip() };
    let peer_addr = SocketAddr::new(advertised_ip, peer_listen.port()).to_string();

    let authority = [authority(invitation).await?];
    let newcomer = Newcomer::open_or_create(keys)?;
    let public_key = newcomer.public_pem();
    let secret = invitation.secret.clone();
    let request =
        JoinRequest { secret, public_key: public_key.clone(), peer_addr, runs: false, replica };
    let request = Bytes::from(serde_json::to_vec(&request)?);
    let api = api(invitation, authority.to_vec())?;
    let deadline = Instant::now() + TIMEOUT;
    let certified: NodeCertificate =
        api.ask(0, Method::POST, JOIN_PATH, Some(request), deadline).await?;
    let replica = certified.replica;
    let pending = Pending { invitation: invitation.to_string(), public_key, replica };
    let joined = Joined::new(certified.node, (listen, peer_listen), &certified.peers, pending);
    // Write the keys last, since the earlier steps are repeatable.
    joined.write(data)?;
    let pem = certified.authorities.unwrap_or_else(|| to_pem(&authority));
    newcomer.finish(certified.node, &pem, &certified.certificate)?;
    note!("this is node {} from now on", certified.node);
    Ok(())
}

/// The local address that routes to that node.
async fn own_address(node: &str) -> anyhow::Result<IpAddr> {
    let unknown = || format!("cannot resolve {node}");
    let address = tokio::net::lookup_host(node).await.with_context(unknown)?.next();
    let address = address.with_context(unknown)?;
    let any: SocketAddr = if address.is_ipv4() { ([0; 4], 0).into() } else { ([0; 16], 0).into() };
    // Nothing is sent.
    let socket = UdpSocket::bind(any)?;
    socket.connect(address).with_context(|| format!("no route to {node}"))?;
    Ok(socket.local_addr()?.ip())
}

/// Fetches the CA certificate from an unauthenticated server, and checks it against the invitation.
async fn authority(invitation: &Invitation) -> anyhow::Result<CertificateDer<'static>> {
    let unverified_client = roost_outbound::builder()
        .no_proxy()
        .tls_danger_accept_invalid_certs(true)
        .timeout(TIMEOUT)
        .build()?;
    let url = format!("https://{}{CA_CERTIFICATES_PATH}", invitation.address);
    let response =
        unverified_client.get(url).send().await.and_then(reqwest::Response::error_for_status);
    let unreachable =
        || format!("{}, which invited this node, does not answer", invitation.address);
    let pem = read_response(response.with_context(unreachable)?).await?;
    match from_pem(&String::from_utf8_lossy(&pem))
        .into_iter()
        .find(|found| digest(found) == invitation.authority)
    {
        Some(found) => Ok(found),
        None => bail!(
            "{} is not a node of the cluster that issued the invitation, or its CA has been \
             rotated since",
            invitation.address
        ),
    }
}

fn api(invitation: &Invitation, authorities: Vec<CertificateDer<'static>>) -> anyhow::Result<Api> {
    let access = Access { authorities, ..Access::default() };
    Api::new(&[format!("https://{}", invitation.address)], &access)
}

/// Requests membership until it is granted, if the join is pending. `has_joined` checks the node's local view.
pub(super) async fn finish(
    data: &Path,
    peer_addr: &str,
    authorities: Vec<CertificateDer<'static>>,
    timing: Timing,
    has_joined: impl Fn() -> bool,
) {
    let Ok(Some(joined)) = Joined::read(data) else { return };
    let Some(Pending { invitation, public_key, replica }) = &joined.pending else { return };
    let Ok(invitation) = invitation.parse::<Invitation>() else { return };
    let Ok(api) = api(&invitation, authorities) else { return };
    // The answer comes when this node has caught up, or the request's time is over.
    let api = api.waiting(timing.scale(MEMBERSHIP_TIMEOUT));
    let request = JoinRequest {
        secret: invitation.secret,
        public_key: public_key.clone(),
        peer_addr: peer_addr.to_owned(),
        runs: true,
        replica: *replica,
    };
    let Ok(request) = serde_json::to_vec(&request).map(Bytes::from) else { return };
    let mut reported = None;
    loop {
        let deadline = Instant::now() + timing.scale(TIMEOUT);
        match api.ask(0, Method::POST, JOIN_PATH, Some(request.clone()), deadline).await {
            Ok(added) if NodeAdded::is_done(added) => break,
            Ok(_) => {}
            // The join succeeded, but this node crashed before the response.
            Err(ApiError::Refused { .. }) if has_joined() => break,
            Err(why) => {
                let why = why.to_string();
                if reported.as_ref() != Some(&why) {
                    tracing::warn!("this node is not a member of its cluster yet: {why}");
                    reported = Some(why);
                }
            }
        }
        sleep(RETRY_INTERVAL).await;
    }
    let role = if *replica { "a replica in" } else { "a voting member of" };
    tracing::info!("this node is now {role} the cluster");
    if let Err(why) = joined.placed().write(data) {
        tracing::warn!(%why, "the next start will request this node's membership again");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invitation_is_read_as_it_is_printed() {
        for text in ["10.0.0.1:7070/secret/digest", "[::1]:7070/a-b_c/d"] {
            assert_eq!(text.parse::<Invitation>().unwrap().to_string(), text);
            assert!(format!(" {text}\n").parse::<Invitation>().is_ok());
        }
        for invalid in ["", "10.0.0.1:7070", "10.0.0.1/a/b", "h:1/a/b/c", "h:1//b"] {
            assert!(invalid.parse::<Invitation>().is_err(), "{invalid}");
        }
    }
}
