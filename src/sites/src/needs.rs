//! What this crate uses of the service's core. No other file names that crate.

pub(crate) use roost_service::admin::check_name;
pub(crate) use roost_service::sites::{Check, ProfileReaders};
pub(crate) use roost_service::tls::validity::date;
pub(crate) use roost_service::{Admin, Core, Requester, convert, errors, limits, settings};
