//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::{
    Admin, BACKUP_DRAFTS, Core, admin, clock, errors, files, limits, outbound, settings,
};
