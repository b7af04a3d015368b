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

request! {
    /// Asks whether a message is to notify the user now, by the rules of push notifications. For a page that notifies by itself.
    pub struct Notification {
        conversation: id,
        /// The message.
        seq: seq,
    }
}

response! {
    /// Whether a message notifies.
    pub struct Notify {
        /// False also for a message that the user cannot see.
        notify: plain(bool),
    }
}

request! {
    /// The daily hours in which the user is not notified. Either all fields are set, or none.
    #[derive(serde::Deserialize)]
    pub struct QuietHours {
        /// When they begin, in minutes after midnight: 0 to 1,439.
        from_minute: optional_number,
        /// When they end, which may be on the next day.
        to_minute: optional_number,
        /// The name of the user's time zone, such as `Europe/Berlin`.
        time_zone: optional_id,
    }
}

request! {
    /// Reads the user's quiet hours.
    pub struct QueryQuietHours {
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}
