//! Routes for eviction (deleting old messages when a disk fills) and erasure (purging deleted text from disk).

use roost_api::disk::{DISK_DRY_RUN_PATH, DISK_PATH};
use roost_api::erasure::ERASURE_PATH;

use super::bind::bind;
use super::route::{Route, get, group, post, put};

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(DISK_PATH, "showDisk", bind!(disk_settings(&by)))
            .summary("Read what happens when a node's disk is nearly full")
            .ok(200, "The settings"),
        put(DISK_PATH, "setDisk", bind!(set_disk(&by, body)))
            .summary("Set what happens when a node's disk is nearly full")
            .details("What is not named stays as it is. A change ends a running eviction round.")
            .ok(200, "The new settings"),
        post(DISK_DRY_RUN_PATH, "dryRunDisk", bind!(dry_run_disk(&by, body))).read()
            .summary("Count what disk settings would evict")
            .details("For the node that answers, as full as its disk is now. The node that is shortest of space decides for all. \
                 Nothing is changed.")
            .ok(200, "The count"),
        get(ERASURE_PATH, "showErasure", bind!(erasure_status(&by)))
            .summary("Read how far this node has erased deleted text from its files")
            .ok(200, "This node's status"),
        put(ERASURE_PATH, "setErasure", bind!(set_erasure(&by, body)))
            .summary("Set how long deleted text may stay in the nodes' files")
            .ok(200, "This node's status"),
        post(ERASURE_PATH, "requestErasure", bind!(request_erasure(&by)))
            .summary("Have all nodes erase deleted text now")
            .details("A node is done once its `erased_before_ms` is at least the `requested_ms` of this response.")
            .ok(200, "This node's status"),
    ];
    group("cluster", routes)
}
