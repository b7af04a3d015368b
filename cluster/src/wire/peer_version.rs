//! The versions of the peer protocol, named for what each introduced. The TLS handshake negotiates one.

/// The version of the first release.
pub(crate) const INITIAL: u8 = 1;

/// A handshake lists the node's past starts (*runs*), to detect a stale data directory.
pub(crate) const RUNS: u8 = 2;
/// A node without data can ask for the members.
pub(crate) const MEMBER_QUERY: u8 = RUNS;
/// One call announces many device connections (*claims*).
pub(crate) const BATCHED_CLAIMS: u8 = RUNS;
/// Nodes report the latency that they measure.
pub(crate) const LATENCY_REPORTS: u8 = RUNS;

/// The newest version that this build speaks.
pub(crate) const NEWEST: u8 = RUNS;
