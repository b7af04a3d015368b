//! Connected devices: [admission](admit) on `connect`, the position at which pushes [resume], device registration
//! ([`session`]) and command ordering ([`turns`]).

pub mod admit;
pub mod resume;
pub mod session;
pub mod turns;
mod admin;
mod logout;

use roost_protocol as protocol;
use roost_storage::devices as stored;

pub(crate) use self::logout::key_setting as logout_key_setting;

/// A device's kind, for the store.
pub(crate) fn device_kind(kind: protocol::DeviceKind) -> stored::DeviceKind {
    match kind {
        protocol::DeviceKind::App => stored::DeviceKind::App,
        protocol::DeviceKind::Web => stored::DeviceKind::Web,
        protocol::DeviceKind::OfficialAccount => stored::DeviceKind::OfficialAccount,
        protocol::DeviceKind::MiniProgram => stored::DeviceKind::MiniProgram,
    }
}

/// A device's kind, for clients.
pub fn device_kind_out(kind: stored::DeviceKind) -> protocol::DeviceKind {
    match kind {
        stored::DeviceKind::App => protocol::DeviceKind::App,
        stored::DeviceKind::Web => protocol::DeviceKind::Web,
        stored::DeviceKind::OfficialAccount => protocol::DeviceKind::OfficialAccount,
        stored::DeviceKind::MiniProgram => protocol::DeviceKind::MiniProgram,
    }
}
