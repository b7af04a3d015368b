//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::{
    Admin, Backend, Core, EdgeOptions, access_token, admin, convert, errors, limits, messages,
    outbound, profiles, reads, requests, settings,
};
