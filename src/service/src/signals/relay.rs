//! Relays signals and streamed pieces to every node in order, batched, with one call in flight per node.
//!
//! An unresponsive node delays no other. It loses its signals, and fetches missing text when the next piece reaches it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::{Cluster, Gap, LiveContent, LiveEvent, NodeId, host};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{DeviceId, UserId};
use tokio::time::sleep;

use super::texts::{Key, position};
use crate::Service;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::hub::registry::Hub;
use crate::reads::Reads;

/// Signals that wait for one node.
const MAX_WAITING: usize = 1_024;
/// Maximum signals per call. A session's mailbox holds twice as many.
const SIGNALS_PER_CALL: usize = 32;
/// Pieces of one call, and the bytes after which it takes no further one.
const PIECES_PER_CALL: (usize, usize) = (256, 512 * 1024);
/// Pieces gather for this long after a call that had some, so that readers get few frames however small they are.
const BATCH_DELAY: Duration = Duration::from_millis(40);

/// The nodes with queued or in-flight events. Each has a task.
#[derive(Debug, Default)]
pub(super) struct Relay(Mutex<BTreeMap<NodeId, PeerQueue>>);

#[derive(Debug, Default)]
struct PeerQueue {
    signals: VecDeque<LiveEvent>,
    /// The texts that have grown. Their bytes are read when they are sent.
    texts: BTreeMap<Key, TextUpdate>,
    /// The keys of `texts`, in FIFO order.
    order: VecDeque<Key>,
}

/// The writer of a text, and the offset from which a node may lack it.
#[derive(Debug, Clone)]
pub(super) struct TextUpdate {
    pub(super) user: UserId,
    pub(super) device: Option<DeviceId>,
    pub(super) offset: u64,
}

impl PeerQueue {
    fn grew(&mut self, key: &Key, update: &TextUpdate) {
        let entry = self.texts.entry(key.clone()).or_insert_with(|| {
            self.order.push_back(key.clone());
            update.clone()
        });
        entry.offset = entry.offset.min(update.offset);
    }

    /// The events of the next call.
    fn take(&mut self, hub: &Hub) -> Vec<LiveEvent> {
        let signals = self.signals.len().min(SIGNALS_PER_CALL);
        let mut events: Vec<_> = self.signals.drain(..signals).collect();
        let (texts, mut bytes) = (hub.live.texts.lock(), 0);
        while events.len() - signals < PIECES_PER_CALL.0
            && bytes < PIECES_PER_CALL.1
            && let Some(key) = self.order.pop_front()
        {
            if let Some(TextUpdate { user, device, offset }) = self.texts.remove(&key)
                && let Some((restarted_at_ms, text)) = texts.newest(&key)
                && let Some(text) = usize::try_from(offset).ok().and_then(|from| text.get(from..))
            {
                bytes += text.len();
                let offset = position(restarted_at_ms, offset);
                let content = LiveContent::Piece { seq: key.1, offset, text: text.to_owned() };
                events.push(LiveEvent { conversation: key.0, user, device, content });
            }
        }
        events
    }
}

/// Broadcasts a signal.
///
/// # Errors
/// `overloaded` if this node is far behind with its own sessions.
pub(super) fn signal(service: &Service, event: &LiveEvent) -> Result<(), ErrorBody> {
    let is_full = |queue: &PeerQueue| queue.signals.len() >= MAX_WAITING;
    if service.hub.live.relay.0.lock().get(&service.node_id()).is_some_and(is_full) {
        let message = "too many signals are waiting on this node";
        return Err(error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS));
    }
    enqueue_for_all(service, |queue| {
        if !is_full(queue) {
            queue.signals.push_back(event.clone());
        }
    });
    Ok(())
}

/// Broadcasts a text from an offset on, even if that part is empty.
pub(super) fn grew(service: &Service, key: &Key, update: &TextUpdate) {
    enqueue_for_all(service, |queue| queue.grew(key, update));
}

fn enqueue_for_all(service: &Service, add: impl Fn(&mut PeerQueue)) {
    let nodes = service.cluster.peers().into_iter().chain([service.node_id()]);
    let mut queues = service.hub.live.relay.0.lock();
    for node in nodes {
        add(queues.entry(node).or_insert_with(|| {
            let (cluster, reads) = (service.cluster.clone(), service.reads.clone());
            host::spawn(send_all(cluster, reads, Arc::clone(&service.hub), node));
            PeerQueue::default()
        }));
    }
}

/// Drains a node's queue.
async fn send_all(cluster: Cluster, reads: Reads, hub: Arc<Hub>, node: NodeId) {
    let relay = &hub.live.relay.0;
    loop {
        let (events, is_drained) = {
            let mut queues = relay.lock();
            let Some(queue) = queues.get_mut(&node) else { return };
            let events = queue.take(&hub);
            if events.is_empty() {
                queues.remove(&node);
                return;
            }
            (events, queue.signals.is_empty() && queue.order.is_empty())
        };
        let writers = writers(&events);
        let gaps = if node == cluster.node_id() {
            let hub = Arc::clone(&hub);
            reads.view(move |view| super::deliver(&hub, view, events)).await.ok()
        } else {
            cluster.tell_live(node, events).await.ok()
        };
        if let Some(queue) = relay.lock().get_mut(&node) {
            if gaps.is_none() {
                // The queued signals would be stale.
                queue.signals.clear();
            }
            for Gap { conversation, seq, offset } in gaps.into_iter().flatten() {
                let key = (conversation, seq);
                if let Some(update) = writers.get(&key).filter(|update| offset < update.offset) {
                    // Resend the whole text, so that the node can check it against its own prefix.
                    queue.grew(&key, &TextUpdate { offset: 0, ..update.clone() });
                }
            }
        }
        if is_drained && !writers.is_empty() {
            sleep(BATCH_DELAY).await;
        }
    }
}

/// The pieces among these events, without their texts.
fn writers(events: &[LiveEvent]) -> BTreeMap<Key, TextUpdate> {
    let chunks = events.iter().filter_map(|LiveEvent { conversation, user, device, content }| {
        let LiveContent::Piece { seq, offset, .. } = *content else { return None };
        Some((
            (conversation.clone(), seq),
            TextUpdate { user: user.clone(), device: device.clone(), offset },
        ))
    });
    chunks.collect()
}
