//! Connected devices: [admission](admit) on `connect`, the position at which pushes [resume], device registration
//! ([`session`]) and command ordering ([`turns`]).

pub mod admit;
pub mod resume;
pub mod session;
pub mod turns;
mod admin;
mod logout;

use roost_protocol::current as protocol;
use roost_storage::model;

pub(crate) use self::logout::key_setting as logout_key_setting;

/// A device's kind, for the store.
pub(crate) fn device_kind(kind: protocol::DeviceKind) -> model::DeviceKind {
    match kind {
        protocol::DeviceKind::App => model::DeviceKind::App,
        protocol::DeviceKind::Web => model::DeviceKind::Web,
        protocol::DeviceKind::OfficialAccount => model::DeviceKind::OfficialAccount,
        protocol::DeviceKind::MiniProgram => model::DeviceKind::MiniProgram,
    }
}

/// A device's kind, for clients.
pub(crate) fn device_kind_out(kind: model::DeviceKind) -> protocol::DeviceKind {
    match kind {
        model::DeviceKind::App => protocol::DeviceKind::App,
        model::DeviceKind::Web => protocol::DeviceKind::Web,
        model::DeviceKind::OfficialAccount => protocol::DeviceKind::OfficialAccount,
        model::DeviceKind::MiniProgram => protocol::DeviceKind::MiniProgram,
    }
}
