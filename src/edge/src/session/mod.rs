//! One client's connection, from its first frame to the closing one, on any transport.
//!
//! Reading order: [`event`] (inputs and actions), [`machine`] (the state machine between the two, with [`window`] and
//! [`acks`]), [`driver`] (the task that runs a session and calls the service, with its [`timer`], its [`spans`] and
//! [`early`] frames).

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
