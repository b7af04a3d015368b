//! Presence and typing indicators.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
#[cfg(feature = "schema")]
use utoipa::ToSchema as _;
#[cfg(feature = "schema")]
use utoipa::openapi::{ObjectBuilder, Ref};

use super::devices::DeviceKind;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::text;

request! {
    /// Lists the users' connected devices and subscribes to changes.
    pub struct QueryPresence {
        users: users,
    }
}

/// The connected devices of each user; an empty list for a user without any.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
#[non_exhaustive]
pub struct Presence {
    pub users: BTreeMap<CompactString, Vec<OnlineDevice>>,
}

#[cfg(feature = "schema")]
crate::impl_schema!(
    Presence,
    "Presence",
    ObjectBuilder::new()
        .description(Some("The connected devices of each user."))
        .additional_properties(Some(schema::Schema::from(
            Ref::from_schema_name(OnlineDevice::name()).to_array_builder()
        ))),
    refers to OnlineDevice
);

response! {
    /// A device that is connected.
    pub struct OnlineDevice {
        /// The device's id.
        device: id,
        kind: plain(DeviceKind),
        /// Since when, in milliseconds since the Unix epoch.
        since_ms: number,
    }
}

/// Field names, punctuation and numbers of a device that is online.
const ONLINE_FIELDS: usize = 80;

/// An upper bound of the length of an answer to `presence`, in bytes.
pub fn presence_bound(online: &BTreeMap<CompactString, Vec<OnlineDevice>>) -> usize {
    let device = |online: &OnlineDevice| ONLINE_FIELDS + text(&online.device);
    let user = |(user, devices): (&CompactString, &Vec<OnlineDevice>)| {
        8 + text(user) + devices.iter().map(device).sum::<usize>()
    };
    online.iter().map(user).sum()
}

response! {
    /// A device connected or disconnected.
    pub struct PresencePush {
        user: id,
        device: id,
        kind: plain(DeviceKind),
        /// Whether it is connected now.
        online: plain(bool),
    }
}

request! {
    /// Shows online members that the user is typing.
    pub struct Typing {
        conversation: id,
    }
}

response! {
    /// A member is typing.
    pub struct TypingPush {
        conversation: id,
        user: id,
    }
}
