//! Presence and typing indicators.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
#[cfg(feature = "schema")]
use utoipa::ToSchema as _;
#[cfg(feature = "schema")]
use utoipa::openapi::{ObjectBuilder, Ref};

use super::devices::DeviceKind;
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::text;

request! {
    /// Lists the users' connected devices and subscribes to changes.
    #[derive(Default)]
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

/// A device that is connected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct OnlineDevice {
    /// The device's id.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub device: CompactString,
    pub kind: DeviceKind,
    /// Since when, in milliseconds since the Unix epoch.
    pub since_ms: u64,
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

/// A device connected or disconnected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct PresencePush {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub device: CompactString,
    pub kind: DeviceKind,
    /// Whether it is connected now.
    pub online: bool,
}

request! {
    /// Shows online members that the user is typing.
    #[derive(Default)]
    pub struct Typing {
        conversation: id,
    }
}

/// A member is typing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct TypingPush {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
}
