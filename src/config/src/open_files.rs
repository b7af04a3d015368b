//! The file descriptor budget.
//!
//! The log and the engine are reserved for first, since a node stalls if it cannot open its log; then peers. Clients
//! share the rest. The process raises its soft limit to the hard limit, which only an administrator can raise (`ulimit
//! -n`, `LimitNOFILE=`).

use roost_cluster::PEER_FILES;
use roost_storage::fs::real::engine_files;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Descriptors for the log (80 or more segments while a follower catches up), checkpoints, snapshots, compactions and
/// the process itself.
const OWN_FILES: usize = 192;

/// Maximum descriptors reserved for anything but WebSockets: the node's own, its peers', 900 for the engine, and 1,536
/// for other connections.
pub const MAX_RESERVED: usize = OWN_FILES + PEER_FILES + 900 + 1_536;

/// How many connections clients may have on TCP.
pub fn for_clients() -> usize {
    limit().saturating_sub(OWN_FILES + engine_files() + PEER_FILES)
}

/// The current soft limit.
pub fn limit() -> usize {
    let max = getrlimit(Resource::Nofile).current;
    max.map_or(usize::MAX, |max| usize::try_from(max).unwrap_or(usize::MAX))
}

/// Raises the soft limit as far as allowed, and returns it.
pub fn raise_limit() -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // On failure, the unchanged limit is returned.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    limit()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raising_never_lowers() {
        let before = limit();
        let raised = raise_limit();
        assert!(raised >= before && limit() == raised);
    }
}
