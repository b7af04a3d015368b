//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::{
    Admin, Core, EdgeOptions, access_token, admin, convert, errors, limits, notifications,
    outbound, settings, webhooks,
};
