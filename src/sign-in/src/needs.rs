//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::{
    Admin, Authenticated, Core, Lease, admin, convert, devices, errors, limits, notifications,
    outbound, policies, profiles, providers, requests, settings, signers, users,
};
