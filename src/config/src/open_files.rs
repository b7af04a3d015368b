//! How many files and sockets this process may have open.
//!
//! One budget for all: what the log and the engine need is set aside first, since a node without a file
//! for its log stands still; then peers; clients share the rest. Most systems start a process with a low limit that it may raise by itself
//! up to a second one; what lies beyond is the administrator's to grant (`ulimit -n`,
//! `LimitNOFILE=`).

use roost_cluster::PEER_FILES;
use roost_storage::fs::real::engine_files;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Files of the log (80 segments and more, while a follower catches up), of checkpoints, snapshots and
/// merges under way, and what every process has.
const OWN_FILES: usize = 192;

/// The most files that a node sets aside for anything but WebSockets: its own and its peers', 900 for the engine, and 1,536
/// for other connections.
pub const MOST_RESERVED: usize = OWN_FILES + PEER_FILES + 900 + 1_536;

/// How many connections clients may have on TCP.
pub fn for_clients() -> usize {
    limit().saturating_sub(OWN_FILES + engine_files() + PEER_FILES)
}

/// How many this process may have open now.
pub fn limit() -> usize {
    let most = getrlimit(Resource::Nofile).current;
    most.map_or(usize::MAX, |most| usize::try_from(most).unwrap_or(usize::MAX))
}

/// Raises the limit as far as the process may, and says how far that is.
pub fn raise_limit() -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // A system that refuses leaves the limit as it was, which is what the answer tells.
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
