//! Files in a bucket. The [state](roost_storage::files::bucket) says where each file is; this moves the bytes.
//!
//! | | |
//! | --- | --- |
//! | [`store`] | what a bucket can do, and this node's access to it |
//! | [`peers`] | what nodes ask each other: whether they reach the bucket, and whether they have a file again |
//! | [`mover`] | what the following share |
//! | [`copy`], [`bring_back`], [`delete`] | the leader's jobs |
//! | [`replicate`], [`recover`] | giving a destination the objects that it lacks, from another bucket or a backup |
//! | [`check`] | comparing the bucket with the state |
//! | [`jobs`] | running the jobs, and reporting their failures |

pub(crate) mod store;
pub(crate) mod peers;
pub(crate) mod mover;
pub(crate) mod replicate;
pub(crate) mod recover;
mod copy;
mod bring_back;
mod delete;
pub(crate) mod check;
pub(crate) mod jobs;
