//! The Rust client: one connection to one node ([`Connection`]), or a lasting one to a cluster
//! ([`Client`]).
//!
//! A [`Connection`] speaks the protocol over QUIC or WebSocket with many requests in flight, and
//! ends when its transport does. A [`Client`] stands on connections, one after the other: it finds
//! a node that answers, repeats what was not answered, and resumes the pushes, so that its consumer
//! sees each item once and in order whatever happens to nodes. Both offer every operation by the
//! trait [`Requests`], and the common ones also as methods of [`Calls`].
//!
//! # Encryption
//!
//! QUIC is always encrypted. A WebSocket is plain unless one of these is used:
//!
//! | the nodes have | use | result |
//! | --- | --- | --- |
//! | a certificate of a public authority, or a proxy that has one | [`Trust::public`] | `wss` |
//! | only the cluster's own certificates | [`Client::connect_with`] and [`Wss::default`] | QUIC, and `wss` where that is blocked; only `wss` for a WebSocket [`Transport`] |
//! | QUIC of their own, and a proxy on another port | the same, with the fields of [`Wss`] | the same |
//!
//! ```no_run
//! # async fn run(token: String) -> Result<(), Box<dyn std::error::Error>> {
//! use roost_client::{Client, ClientOptions, Trust, Wss};
//!
//! let nodes = vec!["chat.example:7070".parse()?];
//! let cluster = Trust::Authority(std::fs::read("ca.pem")?.into());
//! let options = ClientOptions::new(nodes, cluster, token, "phone");
//! let mut wss = Wss::default();
//! (wss.trust, wss.port) = (Some(Trust::public()), Some(443));
//! let (client, items) = Client::connect_with(options, wss).await?;
//! # Ok(()) }
//! ```
//!
//! What it leaves to others: what a request means (the node), and storing items (the application;
//! with automatic acknowledgement off, it acknowledges what it has stored).

mod error;

mod options;

mod requests;

mod calls;

mod tls;

mod wss;

mod traffic;

mod transport;

mod connection;

mod probe;

mod backoff;

mod items;

mod notices;

mod pending;

mod driver;

mod client;

pub use calls::{Call, Calls};
pub use client::{AutoAck, Client, ClientOptions, FetchedToken, Link, TokenSource};
pub use connection::{Connection, PendingReply, Pushes};
pub use error::{ClientError, CloseReason};
pub use items::{Delivery, Items};
pub use notices::{Notice, Notices, Presence};
pub use options::{ConnectOptions, Endpoint, InvalidEndpoint, Transport, Trust};
pub use requests::Requests;
pub use roost_protocol as protocol;
pub use transport::QuicSocket;
pub use wss::Wss;
