//! The keys under which migrations record their progress.

use crate::catalogue::Kind;
use crate::store::keys::key_for;

/// Present until the backfill of references to users in data from before version 6 has finished.
pub(super) fn unindexed() -> Vec<u8> {
    key_for(Kind::TraceMigration, "", "")
}

/// How far the names from before version 10 are indexed.
pub(crate) fn unindexed_names() -> Vec<u8> {
    key_for(Kind::NameMigration, "", "")
}

/// How far the lifetimes of messages from before version 16 are indexed.
pub(super) fn unindexed_expiry() -> Vec<u8> {
    key_for(Kind::ExpiryMigration, "", "")
}
