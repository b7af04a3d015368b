//! The event feed, enabled in half of the runs. No message may be missing, duplicated or out of order in it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::Cluster;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::queues::ItemContent;
use roost_storage::store::Store;
use roost_storage::webhooks::FeedLimits;
use tokio::time::{Instant, sleep};

/// Items that are read at a time.
const PAGE: usize = 200;

/// Enables the feed.
pub(crate) async fn enable(cluster: Cluster, store: Arc<Store>) {
    while store.feed().retention_limits.is_none() {
        sleep(Duration::from_millis(200)).await;
        let command = Command::Feed { retention_limits: Some(FeedLimits::default()) };
        // Another node may have enabled it, or the cluster is unavailable. The next poll shows which.
        let _ = cluster.submit(command, Instant::now() + Duration::from_secs(2)).await;
    }
}

/// How many events there are.
pub(crate) fn len(store: &Store) -> u64 {
    let bounds = store.queue_bounds(&UserId::feed());
    bounds.map_or(0, |bounds| bounds.tail + 1 - bounds.head)
}

/// Checks a node's feed.
pub(crate) fn check(store: &Store) -> Result<(), String> {
    let fault = |fault: Fault| fault.to_string();
    let mut newest: BTreeMap<ConversationId, u64> = BTreeMap::new();
    let (feed, mut after) = (UserId::feed(), 0);
    loop {
        // Read at time 0, so that nothing has expired.
        let page = store.queue_page(&feed, after, PAGE, 0).map_err(fault)?;
        for item in &page.items {
            if item.seq != after + 1 {
                return Err(format!("event {} follows {after}", item.seq));
            }
            after = item.seq;
            match &item.content {
                ItemContent::Message { conversation, message } => {
                    let known = newest.entry(conversation.clone()).or_insert(message.seq - 1);
                    if message.seq != *known + 1 {
                        let what =
                            format!("{conversation}: message {} follows {known}", message.seq);
                        return Err(what);
                    }
                    *known = message.seq;
                }
                // Every event of the message now shows the recall, possibly including its original one.
                ItemContent::Recalled { conversation, message } => {
                    let known = newest.get_mut(conversation);
                    if let Some(known) = known.filter(|known| message.seq == **known + 1) {
                        *known = message.seq;
                    }
                }
                _ => {}
            }
        }
        if !page.more {
            break;
        }
    }
    for (id, known) in newest {
        let tail = store.conversation(&id).map_err(fault)?.map_or(known, |record| record.tail);
        if tail != known {
            return Err(format!("{id} ends at {tail}, and in the feed at {known}"));
        }
    }
    Ok(())
}
