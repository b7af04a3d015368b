//! The keys under which migrations record their progress.

use crate::catalogue::Kind;
use crate::store::keys::key_for;

/// Records that the traces of users in data from before version 6 are not all recorded yet.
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
