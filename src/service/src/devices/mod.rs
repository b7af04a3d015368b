//! Connected devices: [admission](admit) on `connect`, the position at which pushes [resume], device registration
//! ([`session`]) and command ordering ([`turns`]).

pub mod admit;
pub mod resume;
pub mod session;
pub mod turns;
mod admin;
mod logout;

use roost_protocol as protocol;

pub(crate) use self::logout::key_setting as logout_key_setting;

/// A device's kind, for the store.
pub(crate) fn device_kind(kind: protocol::DeviceKind) -> roost_storage::devices::DeviceKind {
    match kind {
        protocol::DeviceKind::App => roost_storage::devices::DeviceKind::App,
        protocol::DeviceKind::Web => roost_storage::devices::DeviceKind::Web,
        protocol::DeviceKind::OfficialAccount => {
            roost_storage::devices::DeviceKind::OfficialAccount
        }
        protocol::DeviceKind::MiniProgram => roost_storage::devices::DeviceKind::MiniProgram,
    }
}

/// A device's kind, for clients.
pub fn device_kind_out(kind: roost_storage::devices::DeviceKind) -> protocol::DeviceKind {
    match kind {
        roost_storage::devices::DeviceKind::App => protocol::DeviceKind::App,
        roost_storage::devices::DeviceKind::Web => protocol::DeviceKind::Web,
        roost_storage::devices::DeviceKind::OfficialAccount => {
            protocol::DeviceKind::OfficialAccount
        }
        roost_storage::devices::DeviceKind::MiniProgram => protocol::DeviceKind::MiniProgram,
    }
}
