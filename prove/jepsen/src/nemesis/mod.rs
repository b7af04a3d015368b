//! The nemesis: fault kinds, their schedule, and recovery times.

mod faults;
mod schedule;

use std::time::Duration;

use clap::ValueEnum;

pub(crate) use faults::Fault;
pub(crate) use schedule::{FaultStats, run};

/// How long after a fault's end writes may take to resume on every node.
pub(crate) const RECOVERY_BOUND: Duration = Duration::from_secs(10);
/// How long a message may take to reach a client while a fault lasts.
pub(crate) const DELIVERY_BOUND: Duration = Duration::from_secs(15);

/// What can be done to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Kind {
    /// SIGKILL of one node, started again later
    Kill,
    /// SIGKILL of the leader
    KillLeader,
    /// SIGKILL of all nodes at once
    KillAll,
    /// SIGSTOP of a node past its lease, then SIGCONT
    Pause,
    /// SIGSTOP of the leader
    PauseLeader,
    /// A partition of any shape: one, halves, ring, one-way, bridge, flapping
    Partition,
    /// A node is cut off from its peers but not from its clients, until idle clients have their messages
    CutOff,
    /// SIGSTOP of a node, until idle clients have their messages
    LongPause,
    /// A follower receives nothing from its peers, until it resends what it had forwarded
    LostResponses,
    /// Stopping and starting every node in turn
    Restart,
    /// Delay, loss, reordering and doubling of what a node, or all, say to others
    Slow,
    /// A clock that jumps, forth or back
    Clock,
    /// A node's power fails: what it did not sync is gone
    PowerLoss,
    /// The power of all nodes fails at once
    PowerLossAll,
    /// A disk without room
    FullDisk,
    /// A disk whose syncs take long
    SlowDisk,
    /// A disk whose syncs hang, often the leader's: the node must report it, and stop serving and leading
    HungDisk,
    /// A disk whose syncs fail: the node must stop
    FailedSync,
    /// A node that is dead, leaves or lost its disk: a new one takes its place
    Replace,
    /// A node's store or log is damaged: a flipped bit, a file gone, all gone
    Damage,
    /// Another node is made to lead, and one of the two killed meanwhile
    HandOver,
    /// A replica is promoted and a voter demoted, perhaps killed right after; needs `--replicas`
    Roles,
    /// A node goes on at another address, perhaps killed as it starts
    Move,
    /// All nodes go from the program named by `--before` to the one that is tested, killed as they start
    Upgrade,
    /// A backup, whose node is killed meanwhile; the last one is restored at the end
    BackUp,
}

impl Kind {
    /// Whether it lasts until idle clients have their messages, which needs the other nodes to be healthy.
    pub(crate) fn awaits_delivery(self) -> bool {
        matches!(self, Self::CutOff | Self::LongPause | Self::HungDisk)
    }

    /// Whether the nodes need disks that can fail.
    pub(crate) fn needs_disks(self) -> bool {
        matches!(
            self,
            Self::PowerLoss
                | Self::PowerLossAll
                | Self::FullDisk
                | Self::SlowDisk
                | Self::HungDisk
                | Self::FailedSync
        )
    }
}
