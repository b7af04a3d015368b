//! Admits invited nodes to the cluster. They authenticate with the invitation's secret.

use std::collections::{BTreeMap, BTreeSet};

use roost_api::nodes::{JoinRequest, JoinResponse, NewNode, NodeAdded, NodeCertificate};
use roost_cluster::NodeId;
use roost_config::is_local;
use roost_config::keys::{Admission, ClusterKeys, InvitationError, KeyError};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Gather as _;

use super::nodes::{add, peer_host, remove};
use crate::errors::{bad_request, error};
use crate::revocations::Issued;
use crate::settings::active;
use crate::{Service, authority, signers};

/// The requester that log lines name for these membership changes.
const INVITATION: &str = "an invitation";

impl Service {
    /// The certificate of the cluster's CA in PEM, and a second one during a rotation. It is no secret.
    pub async fn ca_certificates(&self) -> Result<String, ErrorBody> {
        with_keys(self, |keys| Ok(keys.ca_pem().to_owned())).await
    }

    /// Gives an invited node its ID and certificate; then, once it runs, makes it a member.
    pub async fn join(&self, request: JoinRequest) -> Result<JoinResponse, ErrorBody> {
        let host = peer_host(&request.peer_addr)?.to_owned();
        check_inviter(self, request.secret.clone()).await?;
        match request.runs {
            true => admit(self, request).await.map(JoinResponse::Added),
            false => certify(self, request, host).await.map(JoinResponse::Certified),
        }
    }
}

/// Refuses an invitation whose token was revoked, or whose token's key was retired.
async fn check_inviter(service: &Service, secret: String) -> Result<(), ErrorBody> {
    let provenance = with_keys(service, move |keys| keys.provenance(&secret)).await?;
    let settings = active::fresh(service, service.deadline()).await?;
    let is_valid = match provenance.and_then(|it| serde_json::from_str::<Issued>(&it).ok()) {
        Some(issued) => issued.is_valid(service, &settings.revocations),
        // Any token may have requested it.
        None => !settings.revocations.has_names() && !signers::has_retired(service)?,
    };
    let message = "the token that requested this invitation was revoked, or its key retired; create a new invitation with `roost node invite`";
    if is_valid { Ok(()) } else { Err(error(ErrorCode::Unauthorized, message)) }
}

async fn admit(service: &Service, request: JoinRequest) -> Result<NodeAdded, ErrorBody> {
    let JoinRequest { secret, public_key, peer_addr, replica, .. } = request;
    let owned_secret = secret.clone();
    let admitted = with_keys(service, move |keys| keys.claimed(&owned_secret, &public_key)).await?;
    let Admission { node, replaces } = admitted;
    // A member keeps the role that it has by now.
    let replica = service.cluster.status().nodes.get(&node).map_or(replica, |it| it.replica);
    let added = add(service, INVITATION, NewNode { node, peer_addr, replica }, replaces).await?;
    if !added.is_done() {
        return Ok(added);
    }
    // This node responds even if it is the one being removed.
    if let Some(old) = replaces {
        let owned_secret = secret.clone();
        let retires = with_keys(service, move |keys| Ok(keys.retires_keys(&owned_secret)?)).await?;
        if retires || service.cluster.status().nodes.contains_key(&old) {
            remove(service, INVITATION, old, retires).await?;
        }
    }
    with_keys(service, move |keys| Ok(keys.admitted(&secret)?)).await?;
    Ok(added)
}

async fn certify(
    service: &Service,
    request: JoinRequest,
    host: String,
) -> Result<NodeCertificate, ErrorBody> {
    let JoinRequest { secret, public_key, peer_addr, replica, .. } = request;
    let owned_secret = secret.clone();
    let replaces = with_keys(service, move |keys| keys.replaces(&owned_secret)).await?;
    let members = service.cluster.status().nodes;
    let replica = match replaces.and_then(|old| members.get_key_value(&old)) {
        Some((old, member)) if member.voter && replica => {
            return Err(bad_request(format!(
                "node {old} is a voter, and so is its replacement: join without --replica, or demote it first"
            )));
        }
        old => replica || old.is_some_and(|(_, member)| member.replica),
    };
    service.cluster.check_join(replaces).map_err(|why| super::nodes::change_error(&why))?;
    let mut peers: BTreeMap<NodeId, String> =
        members.into_iter().map(|(id, node)| (id, node.peer_addr)).gather();
    if let Some((id, address)) =
        peers.iter().find(|(_, address)| is_local(address) && !is_local(&host))
    {
        return Err(bad_request(format!(
            "node {id} listens for peers at {address}, which other machines cannot reach; start it with a \
             different --peer-listen"
        )));
    }
    let numbers: BTreeSet<NodeId> = peers.keys().copied().collect();
    let retired = service.cluster.store().retired_nodes();
    let next = numbers.iter().chain(&retired).max().map_or(1, |newest| newest + 1);
    let claimed = with_keys(service, move |keys| {
        Ok((keys.claim(&secret, &public_key, &[host], (&numbers, next))?, keys.ca_pem().to_owned()))
    });
    let (claimed, trusted) = claimed.await?;
    peers.insert(claimed.node, peer_addr);
    let (node, certificate) = (claimed.node, claimed.certificate);
    Ok(NodeCertificate { node, certificate, authorities: Some(trusted), peers, replica })
}

/// Runs a closure on this node's keys off the async runtime, since the disk may be slow.
async fn with_keys<T: Send + 'static>(
    service: &Service,
    work: impl FnOnce(&ClusterKeys) -> Result<T, InvitationError> + Send + 'static,
) -> Result<T, ErrorBody> {
    authority::with_keys(service, move |keys| work(&keys)).await.map_err(|why| {
        let code = match &why {
            InvitationError::Unknown | InvitationError::Used => ErrorCode::Unauthorized,
            InvitationError::NoKey => ErrorCode::BadRequest,
            InvitationError::Busy(_) => ErrorCode::NotAvailable,
            InvitationError::Keys(KeyError::NoAuthority { .. }) => ErrorCode::NotFound,
            InvitationError::Keys(_) => ErrorCode::Internal,
        };
        error(code, why.to_string())
    })
}
