//! Verifying a node's data, and reporting what uses its space.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_api::files::FileCheck;
use roost_api::health::{CheckReport, ConversationUsage, KindUsage, UserUsage};
use roost_cluster::{NodeId, host};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::store::{Inspection, Share};
use tokio::sync::watch;
use tokio::time::timeout;

use super::status::store_counts;
use crate::errors::error;
use crate::{Admin, Service};

/// How long a request waits for the result.
const RESULT_TIMEOUT: Duration = Duration::from_secs(3);

type CheckResult = Option<Result<Arc<Inspection>, String>>;

/// The check that is running, or whose result nobody has received yet.
#[derive(Default)]
pub(crate) struct Check(Mutex<Option<watch::Receiver<CheckResult>>>);

impl Service {
    /// Reads and verifies all of this node's data. `None` while that runs: a later call gets the result.
    pub async fn check_node(&self, _: &Admin) -> Result<Option<CheckReport>, ErrorBody> {
        let mut found = self.check.0.lock().get_or_insert_with(|| start_check(self)).clone();
        let Ok(ended) = timeout(RESULT_TIMEOUT, found.wait_for(Option::is_some)).await else {
            return Ok(None);
        };
        let ended = ended.ok().and_then(|found| found.clone());
        self.check.0.lock().take();
        match ended {
            Some(Ok(inspection)) => {
                let (mut files, status) = (FileCheck::default(), self.cluster.file_status());
                files.files = self.reads.view(|view| view.file_usage(None)).await?.files;
                (files.bytes, files.pending) = (status.bytes, status.pending);
                (files.corrupt, files.unavailable) = (status.corrupt, status.unavailable);
                Ok(Some(check_report(self.cluster.node_id(), &inspection, files)))
            }
            Some(Err(why)) => Err(error(ErrorCode::Internal, why)),
            None => Err(error(ErrorCode::NotAvailable, "this node is shutting down")),
        }
    }
}

fn start_check(service: &Service) -> watch::Receiver<CheckResult> {
    let (sender, found) = watch::channel(None);
    let store = Arc::clone(service.cluster.store());
    let has_peers = !service.cluster.peers().is_empty();
    let on_passed = service.on_check_passed.get().cloned();
    let (cluster, reported) = (service.cluster.clone(), Arc::clone(&service.corruption));
    // The search index repairs itself, so it is not part of the result.
    service.hub.search_index().verify();
    host::spawn(async move {
        cluster.check_parts().await;
        drop(cluster);
        let checked = Arc::clone(&store);
        let inspected = host::background(move || checked.inspect()).await;
        let corruption = inspected.as_ref().ok().and_then(|found| found.wrong.clone());
        if let Some(on_passed) = on_passed.filter(|_| inspected.is_ok() && corruption.is_none()) {
            *reported.lock() = None;
            // Fails only if the runtime ends.
            let _ = host::run_blocking(move || on_passed()).await;
        }
        // The caller may be gone; then the next one gets the result.
        sender
            .send_replace(Some(inspected.map(Arc::new).map_err(|why: io::Error| why.to_string())));
        // Fail the store so that it is repaired from a peer. A single node has no other copy.
        if let Some(corruption) = corruption.filter(|_| has_peers) {
            store.fail(&Fault::Corrupt(corruption));
        }
    });
    found
}

/// Converts a store inspection to its API report.
fn check_report(node: NodeId, inspection: &Inspection, files: FileCheck) -> CheckReport {
    let Inspection { applied, counts, wrong: corruption, kinds, conversations, users } = inspection;
    CheckReport {
        done: true,
        node,
        files,
        applied: applied.map(|position| position.index),
        wrong: corruption.clone(),
        counts: store_counts(*counts, None),
        kinds: rows(kinds, |kind, records, bytes| KindUsage {
            kind: kind.to_string(),
            records,
            bytes,
        }),
        conversations: rows(conversations, |id, records, bytes| ConversationUsage {
            conversation: id.as_str().to_owned(),
            records,
            bytes,
        }),
        users: rows(users, |id, records, bytes| UserUsage {
            user: id.as_str().to_owned(),
            records,
            bytes,
        }),
    }
}

fn rows<T, R>(shares: &[(T, Share)], row: impl Fn(&T, u64, u64) -> R) -> Vec<R> {
    shares.iter().map(|(of, share)| row(of, share.records, share.bytes)).collect()
}
