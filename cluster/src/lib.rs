//! This node among the others.
//!
//! The edge above knows one handle, [`Cluster`]: it hands in commands, asks for fresh reads, and is
//! told through an [`Observer`] what was applied. Any node takes any of them; what must reach the
//! leader is forwarded.
//!
//! `Cluster` is a facade over components, each of which holds only the handles that it uses. A row imports only from
//! itself and the rows above it.
//!
//! | | |
//! | --- | --- |
//! | [`disk`] | whether the members' disks are full, and whether eviction would help |
//! | [`wire`], [`fuzzing`] | the peer protocol, and its decoders for fuzz tests |
//! | [`outcome`], [`observer`] | results and callbacks |
//! | [`runs`], [`transport`] | detecting an older copy of a data directory; TCP with mutual TLS |
//! | [`group`] | the local Raft instance with its transport |
//! | [`lazy`], [`batch`], [`propose`], [`senders`] | bookkeeping that may wait, pipelined batches, the leader's proposals, and the order of each peer's |
//! | [`forward`], [`submit`], [`barrier`] | commands on their way to the leader; linearizable reads |
//! | [`health`], [`clock`], [`latency`], [`status`] | whose state and clock are right, who is reachable, and whether the timers fit |
//! | [`claims`], [`presence`], [`live`], [`traces`] | soft state |
//! | [`files`] | the bytes of files, beside the log |
//! | [`authority`], [`options`], [`bootstrap`], [`repair`] | the certificate authority; starting a cluster; fetching a peer's state |
//! | [`membership`] | who belongs to the cluster, votes and leads |
//! | [`monitor`], [`fitness`], [`run_recorder`], [`scrub`] | periodic checks |
//! | [`garbage_collection`], [`eviction`], [`erasure`], [`rebuilds`] | background deletion, and returning its space |
//! | [`dispatch`] | answering peers |
//! | [`facade`] | `Cluster` and its startup |

mod disk;
mod wire;
pub mod fuzzing;
mod outcome;
mod observer;
mod record_file;
mod runs;
mod transport;
mod group;
mod lazy;
mod batch;
mod propose;
mod senders;
mod forward;
mod submit;
mod barrier;
mod health;
mod clock;
mod latency;
mod status;
mod claims;
mod presence;
mod live;
mod traces;
mod files;
mod authority;
mod options;
mod bootstrap;
mod repair;
mod membership;
mod monitor;
mod activation;
mod fitness;
mod run_recorder;
mod progress;
mod scrub;
mod rebuilds;
mod erasure;
mod garbage_collection;
mod eviction;
mod dispatch;
mod facade;

pub use authority::Authority;
pub use disk::MeasureDisk;
pub use disk::policy::{Consumer, DiskUsage, Measurement};
pub use disk::shortage::EvictionBlocked;
pub use disk::space::DiskSpace;
pub use erasure::{ErasureStatus, ErasureWait};
pub use eviction::Forecast;
pub use facade::Cluster;
pub use facade::start::StartError;
pub use files::bucket::check::BucketCheck;
pub use files::bucket::replicate::{CopiedPage, ObjectCopy, share_after};
pub use files::bucket::store::{Backups, ObjectStore};
pub use files::error::FileError;
pub use files::ledger::FileStatus;
pub use files::writer::FileWriter;
pub use fitness::Unfit;
pub use garbage_collection::EXPIRE_EVERY;
pub use health::agreement::ClockTrust;
pub use health::reachability::PeerStatus;
pub use latency::{LatencyAdvice, LatencyStatus, PeerLatency};
pub use lazy::Wait;
pub use membership::rejoin::{members_at, name_successor, successor_store};
pub use observer::Observer;
pub use options::{ClusterOptions, Founding, NodeOptions};
pub use outcome::{Committed, Pending, SubmitError};
pub use presence::{MAX_USERS_PER_CALL, Silent};
pub use repair::{leaders_offer, spool_state, state_part};
pub use roost_raft::jobs;
pub use roost_raft::log_store::entry_payload;
pub use roost_raft::snapshot;
pub use roost_raft::timeline::Step;
pub use roost_raft::{
    LOG_KEEP_ENTRIES, MemberNode, ReplicaOptions, Timing, TransportError, checkpoints,
    entry_time_ms, host, recovery, replay, replay_up_to,
};
pub use status::{ClusterStatus, NodeInfo, TimeStatus};
pub use traces::TracedStep;
pub use transport::{
    Link, LinkConnection, PEER_FILES, PeerServer, PeerTls, TlsError, crypto_provider,
};
pub use wire::{
    CertificateRequest, ClaimTime, Gap, LiveContent, LiveEvent, MAX_NODES, NodeChange,
    NodeChangeError, NodeChanged, OnlineDevice, OnlineUser, ReadPoint, TextRequest, Traced,
};

/// A node's number, unique for ever in its cluster.
pub type NodeId = u64;
