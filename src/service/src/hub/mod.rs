//! Connected sessions and their notifications: queue growth, typing and presence.
//!
//! The [`Hub`](registry::Hub) observes applied entries and wakes the affected sessions ([`notifier`]), in [`waves`] if
//! they are many. Ephemeral pushes wait in a [`mailbox`].

pub mod registry;
pub mod links;

pub(crate) mod follow;

pub mod notifier;

pub(crate) mod waves;

pub(crate) mod mailbox;
