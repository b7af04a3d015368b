//! Users: their tokens, sign-outs and suspension, their deletion and their export.

pub(crate) mod tokens;
pub(crate) mod access;
pub mod accounts;
mod guests;
pub mod providers;
