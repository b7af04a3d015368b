//! Push tokens and notification preferences.

use compact_str::CompactString;
use serde::Serialize;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_PUSH_TOKEN_BYTES;
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;

request! {
    /// Registers the device for push notifications.
    #[derive(Default)]
    pub struct SetPush {
        /// The device's push token. Omit it to unregister.
        token: optional_text(PushToken, MAX_PUSH_TOKEN_BYTES),
        /// The application's name for the push service.
        service: optional_id,
    }
}

/// Turns the notifications of a conversation off or on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct SetNotifications {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// Whether the user is notified.
    pub on: bool,
    /// With `on: false`: still notify of messages that mention the user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub mentions: bool,
}

impl FromFields for SetNotifications {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            mentions: f.flag("mentions")?,
            conversation: f.id("conversation")?,
            on: f.optional_flag("on")?.ok_or_else(|| Refusal::missing("on"))?,
        })
    }
}
