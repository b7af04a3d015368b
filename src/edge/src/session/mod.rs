//! One client's connection, from its first frame to the closing one, on any transport.
//!
//! Reading order: [`event`] (what happens and what is done about it), [`machine`] (the state machine between the two, with
//! [`window`] and [`acks`]), [`driver`] (the task that carries a session and calls the service, with its [`timer`], its
//! [`spans`] and what came [`early`]).

pub(crate) mod event;
pub(crate) mod window;
pub(crate) mod acks;
pub(crate) mod machine;
mod sources;
mod timer;
mod early;
mod spans;
pub(crate) mod driver;

#[cfg(test)]
mod tests;
