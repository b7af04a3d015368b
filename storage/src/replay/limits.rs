//! The limits of old versions and of migrations.

/// Maximum members of a conversation before version 8, which introduced streams.
pub const MAX_MEMBERS_WITHOUT_STREAMS: usize = 100_000;
/// Names from before version 10 that one command indexes.
pub const NAMES_PER_STEP: usize = 500;
/// Maximum references to users (*traces*) that one backfill command indexes.
pub const MAX_TRACES: usize = 1_000;
