//! Calls to outside services. Every HTTP request of a node goes through this crate.
//!
//! It is internal to the server: its Rust interface changes between releases.
//!
//! | module | |
//! | --- | --- |
//! | [`reach`] | which addresses may be called |
//! | [`trust`] | which authorities are trusted |
//! | [`client`] | connections, the proxy and stalls |
//! | [`retry`] | when to try again |
//! | [`health`] | which failures the operator is told of |

mod reach;
mod trust;
mod client;
mod retry;
mod health;

pub use self::client::{Client, Error, Network, Profile, Response, get, post};
pub use self::health::{Finding, Health, Monitor, Problem, Scope};
pub use self::reach::Reach;
pub use self::retry::{Backoff, MAX_ATTEMPTS, is_temporary};
pub use self::trust::{builder, bundled_roots, public_roots};
