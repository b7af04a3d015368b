//! The one path of every [`Request`](roost_protocol::Request), whichever interface it came by.
//!
//! The protocol's [`table`] says what each operation is. A [`query`] is answered from this node's state. A [`mod@write`] passes the
//! checks of its [`caller`], is encoded as a command, and is [submitted](submit) within the [`budget`]. Each feature's module
//! implements [`Query`](query::Query) or [`Write`](write::Write) for its operations.

pub mod caller;
pub mod write;
pub mod query;
pub mod table;
pub mod access;
mod conceal;
pub(crate) mod budget;
pub mod shares;
mod admission;
pub mod submit;
pub mod backend;
