//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::{Core, EdgeOptions, errors, limits, outbound, settings, tls};
