//! One client's connection, from its first frame to the closing one, on any transport.
//!
//! Reading order: [`event`] (what happens and what is done about it), [`machine`] (the state
//! machine between the two, with [`window`] and [`acks`]), [`resume`] (where pushes go on), [`admit`]
//! (what `connect` takes), [`driver`] (the task that carries a session, with its [`timer`] and what came [`early`]),
//! [`submit`] (the checks of a command, in its [`turns`]), and its device ([`terminal`]).

pub(crate) mod event;
pub(crate) mod window;
pub(crate) mod acks;
pub(crate) mod machine;
pub(crate) mod resume;
pub(crate) mod admit;
mod timer;
mod early;
mod running;
mod terminal;
mod turns;
mod submit;
pub(crate) mod driver;

#[cfg(test)]
mod tests;
