//! Building blocks of the protocol's types: limits, error codes, and field encoding and decoding.

#[macro_use]
mod declare;
pub mod limits;
#[cfg(feature = "schema")]
pub(crate) mod schema;
pub(crate) mod code;
pub(crate) mod reason;
pub(crate) mod value;
pub(crate) mod fields;
pub(crate) mod serialize;
pub mod size;
