//! The requests and responses of the HTTP API. The server and the command line share them.

mod warning;

pub use warning::Warning;
