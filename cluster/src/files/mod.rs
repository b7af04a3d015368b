//! File contents, which are replicated outside the Raft log in chunks called *parts*.
//!
//! | | |
//! | --- | --- |
//! | [`writer`] | an upload: parts go to all members, and are committed once a majority has synced them |
//! | [`pace`] | throttling of those writes |
//! | [`transfer`] | storing and reading one part, here or at a peer |
//! | [`local`] | the parts on this node's disk |
//! | [`ledger`] | which files this node has yet to compare with its disk |
//! | [`fill`] | that comparison: fetching what is missing, deleting what no record names, and rereading the rest |
//! | [`members`] | changes of the membership wait for parts |
//! | [`bucket`] | files in object storage |

pub(crate) mod bucket;
pub(crate) mod fill;
pub(crate) mod ledger;
pub(crate) mod members;
pub(crate) mod transfer;
pub(crate) mod writer;
pub(crate) mod local;
pub(crate) mod pace;
pub(crate) mod error;
