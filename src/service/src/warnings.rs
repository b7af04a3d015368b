//! Operator warnings in `GET /v1/cluster`: what this node's parts report to the [health model](roost_api::judge).

use std::time::Duration;

use roost_api::Warning;
use roost_cluster::Unfit;
use roost_cluster::host::unix_ms;
use roost_cluster::snapshot::{Progress, Recipient};

use super::Service;
use crate::tls::Certificates;
use crate::tls::validity::date;
use crate::webhooks::delivery;

/// How long before its expiry a certificate gets a warning.
const EXPIRY_NOTICE_MS: u64 = 14 * 86_400_000;

/// The same for the certificates with which nodes trust each other.
const CLUSTER_EXPIRY_NOTICE_MS: u64 = 365 * 86_400_000;

/// This node's warnings.
pub fn all(service: &Service) -> Vec<Warning> {
    let mut all = Vec::new();
    let unfit = service.cluster.unfit();
    if unfit == Some(Unfit::DiskHung) {
        let folder = service.options.data.as_ref().map(|data| format!(" of {}", data.display()));
        let message =
            format!("the disk{} is hung: it completes no write", folder.unwrap_or_default());
        let action = "Check that disk, its free space and the kernel's log, and stop no other node. This one resumes when its disk does";
        all.push(Warning::new("disk_hung", message, action, true));
    } else if let Some(why) = unfit {
        let action = match why {
            Unfit::DiskFull => "Free up disk space there, or raise max_disk",
            Unfit::CutOff => {
                "Check that a majority of the voters runs, and its links to them. It resumes by itself"
            }
            _ => "Check its disk, its CPU and its link to the voters. It resumes by itself",
        };
        let message = format!("{why}, so it redirects its clients");
        let is_replica = service.cluster.is_replica(service.node_id());
        let code = if is_replica { "replica_not_serving" } else { "voter_not_serving" };
        all.push(Warning::new(code, message, action, true));
    }
    if let Some(advice) = service.cluster.latency().advice {
        all.push(Warning::new("peer_latency", advice.reason, &advice.action, false));
    }
    if let parts @ 1.. = service.cluster.file_status().unavailable {
        let message = format!(
            "no reachable node has an intact copy of {parts} parts of files; the log names them"
        );
        let action = "Start the nodes that are down. Otherwise use `roost files repair`, or recall the messages that have those files";
        all.push(Warning::new("files_unavailable", message, action, true));
    }
    let of_features = service.features().map(|it| it.warnings()).unwrap_or_default();
    // During a restore, its own warning covers missing objects.
    if let objects @ 1.. = service.cluster.file_status().lost_objects
        && !of_features.iter().any(|it| it.code == "files_restoring")
    {
        let (message, action) = match service.cluster.bucket_refusal() {
            Some(why) => (
                format!("{objects} objects of files cannot be read, such as {why}"),
                "Restore them in the bucket or with `roost files repair`, and change the bucket's lifecycle rule",
            ),
            None => (
                format!("{objects} objects of files are missing or corrupt in the bucket"),
                "`roost files repair` puts them back from backups. Otherwise give the files up with `roost file remove`",
            ),
        };
        all.push(Warning::new("file_objects_lost", message, action, true));
    }
    all.extend(service.cluster.outgoing().progress().iter().filter_map(transfer));
    all.extend(of_features);
    all.extend(crate::clock::warning(service));
    all.extend(cluster_certificates(service));
    all.extend(service.corruption.lock().as_ref().map(|why| {
        let message = format!("its store is corrupt, and no peer could repair it: {why}");
        Warning::new(
            "store_corrupt",
            message,
            "Check each node. Once one passes, the others repair themselves from it",
            true,
        )
    }));
    all.extend(pressure(service));
    all.extend(paused_webhooks(service));
    all.extend(crate::jobs::warnings(service));
    all.extend(crate::outbound::warnings(service));
    all.extend(crate::search::warning(service));
    all.extend(crate::retention::erasure::warning(service));
    all.extend(crate::retention::erasure::copy_warning(service));
    let failures = service.providers.failures();
    if !failures.is_empty() {
        let message = format!("token_jwks: {}", failures.join("; "));
        let action = "Check the provider and the network. Tokens whose key this node lacks get a retryable error";
        let unhealthy = !service.providers.has_all_sets();
        all.push(Warning::new("provider_unavailable", message, action, unhealthy));
    }
    if let Some(served) = service.certificates.get() {
        all.extend(certificate(served, !service.options.acme_domains.is_empty()));
    }
    all
}

/// What clients have lately been refused or disconnected for.
fn pressure(service: &Service) -> impl Iterator<Item = Warning> {
    let metrics = &service.metrics;
    let more_connections = match service.memory().budget.0 {
        Some(_) => {
            "Raise its `memory`, which limits its connections, or limit the clients at your proxy"
        }
        None => {
            "Raise its open file limit and `max_connections`, or limit the clients at your proxy"
        }
    };
    let kinds = [
        (
            &metrics.overloaded,
            "overloaded",
            "it refuses requests that exceed the cluster's capacity",
            "Clients retry by themselves. If it recurs, compare the nodes' free disk space, disks and CPUs",
        ),
        (
            &metrics.refused,
            "connections_refused",
            "it refuses connections, because it has reached a limit",
            more_connections,
        ),
        (
            &metrics.slow_clients,
            "slow_clients",
            "it disconnects clients that do not read in time",
            "A few are harmless, since they reconnect and resume",
        ),
    ];
    let recent = kinds.into_iter().filter(|(counter, ..)| counter.is_recent());
    recent.map(|(_, code, message, action)| Warning::new(code, message.to_owned(), action, false))
}

fn paused_webhooks(service: &Service) -> impl Iterator<Item = Warning> {
    delivery::all(service.cluster.store()).into_iter().filter_map(|(id, hook)| {
        let name = id.as_str().to_owned();
        let message = format!("the webhook `{name}` is paused: {}", hook.settings.paused?);
        let action = "Resume it once its receiver is ready, or remove it";
        Some(Warning { name: Some(name), ..Warning::new("webhook_paused", message, action, false) })
    })
}

/// The sender reports a transfer, since a node under repair does not answer.
fn transfer(&Progress { to, sent, total, began: started, used, .. }: &Progress) -> Option<Warning> {
    const IDLE_THRESHOLD: Duration = Duration::from_secs(15);
    let (code, node, to) = match to {
        Recipient::Node(node) => ("state_transfer", Some(node), format!("node {node}")),
        // A finished transfer is only kept in case its last bytes were lost.
        _ if sent >= total => return None,
        _ => ("backup_transfer", None, "a backup".to_owned()),
    };
    let seconds = |time: u64| humantime::format_duration(Duration::from_secs(time));
    let left = u128::from(total.saturating_sub(sent)) * (used - started).as_millis()
        / u128::from(sent.max(1))
        / 1_000;
    let estimate = match used.elapsed() {
        _ if sent >= total => "nearly done".to_owned(),
        idle if idle > IDLE_THRESHOLD => format!("interrupted {} ago", seconds(idle.as_secs())),
        _ => format!("about {} left", seconds(left as u64 + 1)),
    };
    let (percent, sent, total) = (sent * 100 / total.max(1), sent >> 20, total >> 20);
    let message =
        format!("sending its state to {to}: {sent} of about {total} MiB ({percent} %), {estimate}");
    let action = "Wait: it resumes after an interruption, unless the sender restarts";
    Some(Warning { node, ..Warning::new(code, message, action, false) })
}

fn cluster_certificates(service: &Service) -> Option<Warning> {
    let (end_ms, now_ms) = ((*service.certificates_end_ms.lock())?, service.cluster.unix_ms());
    let message =
        format!("the cluster's CA or this node's certificate expires on {}", date(end_ms));
    let action = "Nodes then refuse each other. Renew both: roost keys rotate-ca start";
    (now_ms + CLUSTER_EXPIRY_NOTICE_MS > end_ms)
        .then(|| Warning::new("cluster_certificate_expiring", message, action, now_ms > end_ms))
}

fn certificate(served: &Certificates, by_acme: bool) -> Option<Warning> {
    let (problem, now_ms) = (served.problem(), unix_ms());
    let action = match by_acme {
        true => {
            "The leader orders it and retries. Check that port 443 of each name reaches the nodes"
        }
        false => "Put a valid certificate and its key in tls_certificate and tls_key",
    };
    let (code, state, unhealthy) = match served.validity() {
        None if !by_acme => return None,
        None => ("certificate_missing", "has not been obtained yet".to_owned(), problem.is_some()),
        Some(validity) => {
            // ACME renews with a third of the lifetime left, however short that is.
            let lifetime_ms = validity.until_ms.saturating_sub(validity.from_ms);
            let notice_ms = EXPIRY_NOTICE_MS.min(if by_acme { lifetime_ms / 4 } else { u64::MAX });
            let expires = format!("expires on {}", date(validity.until_ms));
            match validity.check(now_ms) {
                Err(why) => ("certificate_invalid", format!("is invalid: {why}"), true),
                Ok(()) if now_ms + notice_ms > validity.until_ms => {
                    ("certificate_expiring", expires, false)
                }
                Ok(()) if problem.is_some() => ("certificate_not_renewed", expires, false),
                Ok(()) => return None,
            }
        }
    };
    let cause = problem.map(|why| format!("; {why}")).unwrap_or_default();
    Some(Warning::new(code, format!("the HTTPS certificate {state}{cause}"), action, unhealthy))
}
