//! Files in a bucket. The [state](roost_storage::files::bucket) says where each file is; this moves the bytes.
//!
//! | | |
//! | --- | --- |
//! | [`store`] | the object store interface, and this node's access to it |
//! | [`peers`] | peer checks of bucket access and of returned files |
//! | [`mover`] | state shared by the jobs |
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
