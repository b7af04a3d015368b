//! Push tokens and notification preferences.

use compact_str::CompactString;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_PUSH_TOKEN_BYTES;
#[cfg(feature = "schema")]
use crate::wire::schema;

request! {
    /// Registers the device for push notifications.
    pub struct SetPush {
        /// The device's push token. Omit it to unregister.
        token: optional_text(PushToken, MAX_PUSH_TOKEN_BYTES),
        /// The application's name for the push service.
        service: optional_id,
    }
}

wire_struct! {
    /// Turns the notifications of a conversation off or on.
    pub struct SetNotifications {
        conversation: id,
        /// Whether the user is notified.
        on: plain(bool),
        /// With `on: false`: still notify of messages that mention the user.
        mentions: flag,
    }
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
