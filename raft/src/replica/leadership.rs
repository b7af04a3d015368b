//! Changes of the leader. openraft's metrics change with every append, which would wake each task that waits for one.

use openraft::async_runtime::WatchReceiver as _;
use openraft::{Raft, ServerState};
use tokio::sync::watch;

use crate::host;
use crate::state_machine::StateMachine;
use crate::types::{NodeId, TypeConfig};

/// What those tasks wait for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Leadership {
    leader: Option<NodeId>,
    pub(super) has_stopped: bool,
}

/// A channel that changes with the leader, and is closed once openraft has ended.
pub(super) fn watch(raft: &Raft<TypeConfig, StateMachine>) -> watch::Receiver<Leadership> {
    let (mut metrics, (sender, receiver)) =
        (raft.server_metrics(), watch::channel(Leadership::default()));
    host::spawn(async move {
        loop {
            let now = {
                let metrics = metrics.borrow_watched();
                Leadership {
                    leader: metrics.current_leader,
                    has_stopped: metrics.state == ServerState::Shutdown,
                }
            };
            sender.send_if_modified(|known| std::mem::replace(known, now) != now);
            if metrics.changed().await.is_err() {
                return;
            }
        }
    });
    receiver
}
