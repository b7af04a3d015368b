//! Who is connected, and what they are told without having asked: that a queue grew, who is typing, who came
//! and went.
//!
//! The [`hub`](hub::Hub) hears what was applied here and wakes the sessions concerned ([`signal`]), many of them
//! in [`waves`]. Words that are stored nowhere wait for them in a mailbox ([`mail`]).

pub mod hub;

mod follow;

pub mod signal;

mod waves;

pub(crate) mod subscribers;

pub(crate) mod mail;

pub(crate) mod typing;

pub(crate) mod presence;

pub(crate) mod profiles;

pub(crate) mod last_seen;

pub(crate) mod live;
