//! New nodes that were invited: what they get of the node that invited them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use roost_cluster::{NodeChange, NodeChanged, NodeId};
use roost_config::host_of;
use roost_config::keys::{Admission, ClusterKeys, InvitationError, KeyError};
use roost_protocol::ErrorCode;
use roost_service::authority;
use roost_storage::Gather as _;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::cluster::{change, remove};
use super::input::JsonBody;
use crate::Context;
use crate::listeners::origin::is_local;

/// Whose wish it is, in the log.
const INVITATION: &str = "an invitation";

/// `GET /v1/authority`: the certificate of the cluster's authority, and a second one during a rotation. It is no secret; who asks knows its digest.
pub(super) async fn authority(
    State(context): State<Arc<Context>>,
) -> Result<impl IntoResponse, ApiError> {
    let pem = with_keys(&context, |keys| Ok(keys.ca_pem().to_owned())).await?;
    Ok(([(CONTENT_TYPE, "application/x-pem-file")], pem))
}

#[derive(Deserialize)]
pub(super) struct Newcomer {
    /// Of the invitation.
    secret: String,
    /// The node's own, in PEM.
    public_key: String,
    /// Where its peers reach it.
    peer_addr: String,
    /// Whether it runs already, and is to be taken in.
    #[serde(default)]
    runs: bool,
}

/// `POST /v1/join`: a certificate and a number for an invited node; then, once it runs, its place among the others.
pub(super) async fn join(
    State(context): State<Arc<Context>>,
    JsonBody(newcomer): JsonBody<Newcomer>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let host = host_of(&newcomer.peer_addr)
        .map(str::to_owned)
        .ok_or_else(|| ApiError::new(ErrorCode::BadRequest, "`peer_addr` is not host:port"))?;
    let Newcomer { secret, public_key, peer_addr, runs } = newcomer;
    if runs {
        let (known, key) = (secret.clone(), public_key);
        let admitted = with_keys(&context, move |keys| keys.claimed(&known, &key)).await?;
        let Admission { node, replaces } = admitted;
        let wish = NodeChange::Add { node, peer_addr };
        if change(&context, INVITATION, wish).await? == NodeChanged::CatchingUp {
            return Ok((StatusCode::ACCEPTED, Json(json!({ "node": node, "voter": false }))));
        }
        // This node may be the one that leaves; it answers all the same.
        if let Some(old) = replaces {
            let known = secret.clone();
            let retires = with_keys(&context, move |keys| Ok(keys.retires_keys(&known)?)).await?;
            if retires || context.cluster.status().nodes.contains_key(&old) {
                remove(&context, INVITATION, old, retires).await?;
            }
        }
        with_keys(&context, move |keys| Ok(keys.admitted(&secret)?)).await?;
        return Ok((StatusCode::OK, Json(json!({ "node": node, "voter": true }))));
    }
    context.refreshed(false).await?;
    let members = context.cluster.status().nodes;
    let mut peers: BTreeMap<NodeId, String> =
        members.into_iter().map(|(id, node)| (id, node.peer_addr)).gather();
    if let Some((id, address)) =
        peers.iter().find(|(_, address)| is_local(address) && !is_local(&host))
    {
        let message = format!(
            "node {id} listens for peers at {address}, which other machines cannot reach; start it with a \
             different --peer-listen"
        );
        return Err(ApiError::new(ErrorCode::BadRequest, message));
    }
    let numbers: BTreeSet<NodeId> = peers.keys().copied().collect();
    let retired = context.cluster.store().retired_nodes();
    let next = numbers.iter().chain(&retired).max().map_or(1, |newest| newest + 1);
    let claimed = with_keys(&context, move |keys| {
        Ok((keys.claim(&secret, &public_key, &[host], (&numbers, next))?, keys.ca_pem().to_owned()))
    });
    let (claimed, trusted) = claimed.await?;
    peers.insert(claimed.node, peer_addr);
    let answer = json!({
        "node": claimed.node, "certificate": claimed.certificate, "authorities": trusted, "peers": peers,
    });
    Ok((StatusCode::OK, Json(answer)))
}

/// Does something with this node's key folder, whose disk may be slow.
async fn with_keys<T: Send + 'static>(
    context: &Context,
    work: impl FnOnce(&ClusterKeys) -> Result<T, InvitationError> + Send + 'static,
) -> Result<T, ApiError> {
    authority::with_keys(context, move |keys| work(&keys)).await.map_err(|why| {
        let code = match &why {
            InvitationError::Unknown | InvitationError::Used => ErrorCode::Unauthorized,
            InvitationError::NoKey => ErrorCode::BadRequest,
            InvitationError::Busy(_) => ErrorCode::NotAvailable,
            InvitationError::Keys(KeyError::NoAuthority { .. }) => ErrorCode::NotFound,
            InvitationError::Keys(_) => ErrorCode::Internal,
        };
        ApiError::new(code, why.to_string())
    })
}
