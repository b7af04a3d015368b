//! Runs the link between a site and its hub, and administers both. [`roost_exchange`] decides what they tell each other.
//!
//! | module | place | |
//! | --- | --- | --- |
//! | `secrets` | both | invitations, credentials, and the proof of a hub's CA |
//! | `admin` | hub | invites sites, and changes their people |
//! | `hub` | hub | admits a site, and answers its calls |
//! | `relay` | hub | checks and commits a call's requests |
//! | `transport` | site | carries calls over HTTPS |
//! | `join` | site | makes this cluster a site |
//! | `link` | site | the leader's job, which makes the calls |
//! | `files` | both | moves the bytes of files, once no text waits |
//! | `status`, `warnings` | both | what an operator is told |

mod needs;
mod secrets;
mod admin;
mod hub;
mod relay;
mod transport;
mod join;
mod link;
mod files;
mod status;
mod warnings;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::Wait;
use roost_exchange::hub::Concerns;
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::model::SiteId;

pub use roost_exchange::wire::MAX_CALL_BYTES;

pub use self::hub::Caller;
pub use self::transport::{Failure, Transport};
use crate::needs::Core;
use crate::needs::errors::submit_error;

/// The longest time that a hub holds a call which waits for news. Proxies commonly allow a minute.
const MAX_WAIT: Duration = Duration::from_secs(50);
/// The most commands of one link that are in flight, so that a backlog leaves room for others.
const IN_FLIGHT: usize = 250;

/// One node's part in its cluster's sites. It is idle unless the cluster is a hub or a site.
pub struct Sites {
    core: Arc<Core>,
    /// Set once this node has started its job as a site's.
    transport: OnceLock<Box<dyn Transport>>,
    /// When this node last had contact on each link, in milliseconds since the Unix epoch.
    contacts: Mutex<BTreeMap<SiteId, u64>>,
    /// At a site's leader: why its last call failed.
    error: Mutex<Option<String>>,
    /// At a hub: the sites that have called this node, and the events that concern them.
    lines: Arc<Mutex<BTreeMap<SiteId, Arc<hub::Line>>>>,
    concerns: Arc<Concerns>,
    /// At a hub: held by the call that reads the feed for all.
    watching: tokio::sync::Mutex<()>,
    /// At a hub: the calls that wait for news.
    waiting: AtomicUsize,
}

impl Sites {
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        let (transport, contacts, error, lines, concerns, watching, waiting) = Default::default();
        Arc::new(Self { core, transport, contacts, error, lines, concerns, watching, waiting })
    }

    fn now_ms(&self) -> u64 {
        self.core.cluster().unix_ms()
    }

    fn record_contact(&self, name: &SiteId) {
        self.contacts.lock().insert(name.clone(), self.now_ms());
    }

    /// Commits commands in their order. Each depends on the one before, so it stops at the first failure.
    async fn commit_all(&self, commands: Vec<Command>) -> Result<(), ErrorBody> {
        let mut commands = commands.into_iter().peekable();
        while commands.peek().is_some() {
            let deadline = self.core.deadline();
            let submit = |command| self.core.submit_lazily(command, Wait::None, deadline);
            for pending in Vec::from_iter(commands.by_ref().take(IN_FLIGHT).map(submit)) {
                let index = pending.await.map_err(|why| submit_error(&why))?.index;
                self.core.reads.wait(index, deadline).await?;
            }
        }
        Ok(())
    }
}

/// How long a call waits for news. It ends in time for the record of a quiet link.
fn wait_of(warn_after_ms: u64) -> Duration {
    MAX_WAIT.min(Duration::from_millis(roost_exchange::heartbeat_ms(warn_after_ms) / 2))
}
