//! Cluster membership, roles and leadership transfer. Start with [`change`].

pub(crate) mod change;
pub(crate) mod address;
mod request;
mod checks;
mod interrupted_join;
pub(crate) mod roles;
pub(crate) mod handover;
pub(crate) mod standing;
pub(crate) mod removal;
pub(crate) mod rejoin;
