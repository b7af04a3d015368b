//! Collects each node's status from that node, since its peers' view may be stale.
//!
//! It starts with the given addresses, then asks the members that those nodes list. Members are identified by ID, since
//! nodes may listen on several addresses or have moved.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use reqwest::Method;
pub(crate) use roost_api::cluster::NodeStatus;
use roost_api::cluster::{CLUSTER_PATH, ClusterNode};
use roost_config::host_of;
use roost_protocol::ErrorCode;
use serde::Serialize;
use tokio::time::Instant;

use super::access::Access;
use super::api::{Api, ApiError};
use super::exit::Cause;
use super::status::statuses;

/// Response timeout for one node.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A member's candidate addresses: its advertised one, and that port on its peer host. A wildcard or loopback address
/// does not locate it.
fn addresses(member: &ClusterNode) -> impl Iterator<Item = String> + use<> {
    let is_routable = host_of(&member.client_addr)
        .is_some_and(|host| !host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()));
    let port = member.client_addr.rsplit_once(':').map(|(_, port)| port);
    let machine = member.peer_addr.rsplit_once(':').map(|(host, _)| host);
    let on_peer_host = machine.zip(port).map(|(host, port)| format!("{host}:{port}"));
    is_routable.then(|| member.client_addr.clone()).into_iter().chain(on_peer_host)
}

/// One node's status or error.
#[derive(Debug, Serialize)]
pub(crate) struct Answer {
    /// The queried address.
    pub(crate) address: String,
    /// Its status, if it responded.
    #[serde(flatten, with = "super::status_json")]
    pub(crate) status: Option<NodeStatus>,
    /// The expected member, if it did not respond.
    #[serde(rename = "node", skip_serializing_if = "Option::is_none")]
    pub(crate) silent: Option<u64>,
    /// The error, if it did not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
    /// Whether the node responded, but rejected the token.
    #[serde(skip)]
    pub(crate) refuses: bool,
}

impl Answer {
    /// Which node this is about, if that is known.
    pub(crate) fn node(&self) -> Option<u64> {
        self.status.as_ref().map(|status| status.node).or(self.silent)
    }
}

/// Asks one node for its status.
pub(crate) async fn ask_node(api: &Api, deadline: Instant) -> Result<NodeStatus, ApiError> {
    api.ask(0, Method::GET, CLUSTER_PATH, None, deadline).await
}

async fn ask(address: String, access: &Access) -> anyhow::Result<Answer> {
    let api = Api::of_node(&address, access)?;
    let response = ask_node(&api, Instant::now() + TIMEOUT).await;
    let refuses = matches!(&response, Err(ApiError::Refused { code, .. })
        if Cause::of(ErrorCode::from_text(code)) == Cause::Unauthorized);
    let error = response.as_ref().err().map(|error| match error {
        // It begins with the address, as it may be one of several nodes'.
        ApiError::NoAnswer(reason) => {
            reason.strip_prefix(&format!("{address}: ")).unwrap_or(reason).to_owned()
        }
        error => error.to_string(),
    });
    Ok(Answer { address, status: response.ok(), silent: None, error, refuses })
}

/// Queries these nodes, then the members that they list. Returns one result per node, by ID.
pub(crate) async fn ask_all(
    addresses: Vec<String>,
    access: &Access,
) -> anyhow::Result<Vec<Answer>> {
    let mut answers: Vec<Answer> = Vec::new();
    let mut asked = BTreeSet::new();
    let mut next: BTreeSet<String> = addresses.into_iter().collect();
    while !next.is_empty() {
        asked.extend(next.iter().cloned());
        let round = next.into_iter().map(|address| ask(address, access));
        answers.extend(join_all(round).await.into_iter().collect::<anyhow::Result<Vec<_>>>()?);
        next = next_addresses(&answers, &asked);
    }
    Ok(dedup_by_node(answers))
}

/// All members that any node lists, with their candidate addresses. Some may be stale after a move.
fn members(answers: &[Answer]) -> BTreeMap<u64, Vec<String>> {
    let mut members: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for (id, member) in statuses(answers).flat_map(|status| &status.nodes) {
        let candidates = members.entry(*id).or_default();
        for address in addresses(member) {
            if !candidates.contains(&address) {
                candidates.push(address);
            }
        }
    }
    members
}

fn responding_nodes(answers: &[Answer]) -> BTreeSet<u64> {
    statuses(answers).map(|status| status.node).collect()
}

/// The next address to try for each member that has not responded.
fn next_addresses(answers: &[Answer], asked: &BTreeSet<String>) -> BTreeSet<String> {
    let received = responding_nodes(answers);
    let missing = members(answers).into_iter().filter(|(id, _)| !received.contains(id));
    missing
        .filter_map(|(_, addresses)| addresses.into_iter().find(|address| !asked.contains(address)))
        .collect()
}

/// One result per member, ordered by ID, followed by the addresses that match no known member.
fn dedup_by_node(answers: Vec<Answer>) -> Vec<Answer> {
    let mut silent = members(&answers);
    let received = responding_nodes(&answers);
    let mut nodes: BTreeMap<u64, Answer> = BTreeMap::new();
    let mut others = Vec::new();
    for mut answer in answers {
        let of_member = || {
            let mut all = silent.iter();
            all.find(|(_, addresses)| addresses.contains(&answer.address)).map(|(id, _)| *id)
        };
        match answer.status.as_ref().map(|status| status.node).or_else(of_member) {
            Some(id) if answer.status.is_none() && received.contains(&id) => {}
            Some(id) => {
                answer.silent = answer.status.is_none().then_some(id);
                nodes.entry(id).or_insert(answer);
            }
            None => others.push(answer),
        }
    }
    silent.retain(|id, _| !nodes.contains_key(id));
    for (id, addresses) in silent {
        let error = Some("another node answers there".to_owned());
        let address = addresses.into_iter().next().unwrap_or_default();
        nodes.insert(id, Answer { address, status: None, silent: Some(id), error, refuses: false });
    }
    nodes.into_values().chain(others).collect()
}

/// The value of an unlabelled metric in a `/metrics` response.
pub(crate) fn metric(text: &str, name: &str) -> Option<f64> {
    let found = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    found.trim().parse().ok()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A fake status of `node`, queried at `address`, in a cluster with these member addresses.
    pub(crate) fn answer(address: &str, node: u64, members: [&str; 3]) -> Answer {
        let members = (1..).zip(members).map(|(id, client_addr)| {
            let member = serde_json::json!({
                "client_addr": client_addr, "peer_addr": format!("10.0.0.{id}:7071"), "voter": true,
            });
            (id.to_string(), member)
        });
        let status = serde_json::json!({
            "node": node, "role": "follower", "leader": 1, "term": 2, "last_log": 9, "committed": 9,
            "applied": 9, "checkpoint": null, "digest": {"applied": 9, "value": "aa"},
            "ready": true, "nodes": members.collect::<serde_json::Map<_, _>>(),
        });
        let status = serde_json::from_value(status).unwrap();
        Answer {
            address: address.into(),
            status: Some(status),
            silent: None,
            error: None,
            refuses: false,
        }
    }

    pub(crate) fn silence(address: &str) -> Answer {
        let error = Some("connection refused".to_owned());
        Answer { address: address.into(), status: None, silent: None, error, refuses: false }
    }

    fn shown(answers: Vec<Answer>) -> Vec<(Option<u64>, bool)> {
        let shown = |answer: &Answer| (answer.node(), answer.status.is_some());
        dedup_by_node(answers).iter().map(shown).collect()
    }

    #[test]
    fn members_that_listen_everywhere_are_looked_for_on_their_machines() {
        let everywhere = ["0.0.0.0:7070"; 3];
        let first = [answer("127.0.0.1:7070", 1, everywhere)];
        let next = next_addresses(&first, &["127.0.0.1:7070".to_owned()].into());
        assert_eq!(next, ["10.0.0.2:7070".to_owned(), "10.0.0.3:7070".to_owned()].into());
        let [first] = first;
        let both = vec![first, answer("10.0.0.2:7070", 2, everywhere), silence("10.0.0.3:7070")];
        assert_eq!(shown(both), [(Some(1), true), (Some(2), true), (Some(3), false)]);
    }

    #[test]
    fn a_node_is_shown_once_whatever_its_addresses() {
        let own = ["127.0.0.1:7070"; 3];
        let answers = vec![
            answer("127.0.0.1:7070", 1, own),
            answer("localhost:7070", 1, own),
            silence("10.0.0.2:7070"),
            silence("10.0.0.9:7070"),
        ];
        assert_eq!(
            shown(answers),
            [(Some(1), true), (Some(2), false), (Some(3), false), (None, false)]
        );
        // Its old address no longer responds.
        let moved = vec![silence("10.0.0.1:7070"), answer("10.0.0.7:7070", 1, own)];
        assert_eq!(shown(moved)[0], (Some(1), true));
    }
}
