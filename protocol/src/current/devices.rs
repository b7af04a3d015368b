//! Devices and their connections.

use std::fmt;

use compact_str::CompactString;
use serde::Serialize;

use crate::wire::fields::{Fields, FromFields, Refusal, checked_id};
use crate::wire::limits::{
    DEDUP_WINDOW_MS, DEFAULT_WINDOW, IDLE_TIMEOUT_MS, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES,
    MAX_FRAME_BYTES, MAX_ID_BYTES, MAX_IN_FLIGHT, MAX_NAME_BYTES, MAX_PAGE, MAX_TOKEN_BYTES,
    MAX_USERS_PER_REQUEST,
};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;
use crate::wire::value::Value;

text_enum! {
    /// A device's type, which determines delivery.
    DeviceKind {
        /// A mobile or desktop app; online while connected.
        #[default]
        App = "app",
        /// A browser; online while connected.
        Web = "web",
        /// Never online or offline: it pulls, or is reached by webhook.
        OfficialAccount = "official_account",
        /// Never online or offline: it pulls, or is reached by webhook.
        MiniProgram = "mini_program",
    }
}

response! {
    /// One device of a user.
    #[cfg_attr(feature = "schema", schema(as = ConnectedDevice))]
    pub struct Device {
        /// Its id, unique among the user's devices.
        id: id,
        kind: plain(DeviceKind),
    }
}

impl Device {
    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let value = f.take("device").ok_or_else(|| Refusal::missing("device"))?;
        let mut fields = Fields::new("device", value)?;
        let id = fields.take("id").ok_or_else(|| Refusal::missing("device.id"))?;
        Ok(Self {
            id: checked_id("device.id", id)?,
            kind: match fields.take("kind") {
                None => return Err(Refusal::missing("device.kind")),
                Some(Value::Text(text)) => DeviceKind::from_text(&text).ok_or_else(|| {
                    Refusal::bad("device.kind", "is not one of the allowed values")
                })?,
                Some(_) => return Err(Refusal::bad("device.kind", "is not a string")),
            },
        })
    }
}

/// A credential. `Debug` does not show it.
#[derive(Clone, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Token(String);

impl Token {
    /// The token's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<T: Into<String>> From<T> for Token {
    fn from(text: T) -> Self {
        Self(text.into())
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(hidden)")
    }
}

wire_struct! {
    /// The first request of a connection.
    pub struct Connect {
        /// The user's access token.
        token: described((Token) as String),
        /// Which of the user's devices it is.
        device: plain(Device),
        /// Pushes start after this queue sequence; the device's cursor by default.
        after: optional_number,
        /// How many items the node may push ahead of the acknowledged one; 0 for none.
        window: optional(u32),
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// The resume token that came with `after`.
        mark: text_if_set(schema::Mark),
        /// If more items than this follow the starting position, the window is 0, so that the client can skip them.
        max_backlog: optional_number,
        /// Whether the response has a `logout_key`.
        logout_key: flag,
        /// Whether nobody is looking at the device. It then has no presence, and delays no notification.
        background: flag,
        /// The resume token of the newest response that the client has stored. It needs `mark`.
        cache_mark: text_if_set(schema::Mark),
        /// Whether the response has `changes` if the backlog exceeds `max_backlog`.
        changes: flag,
    }
}

impl FromFields for Connect {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let token = f.text("token", MAX_TOKEN_BYTES)?.ok_or_else(|| Refusal::missing("token"))?;
        Ok(Self {
            token: Token::from(token.into_owned()),
            device: Device::read(f)?,
            after: f.optional_u64("after")?,
            window: f.optional_u32("window")?,
            applied: f.optional_u64("applied")?,
            mark: f.mark("mark"),
            max_backlog: f.optional_u64("max_backlog")?,
            logout_key: f.flag("logout_key")?,
            background: f.flag("background")?,
            cache_mark: f.mark("cache_mark"),
            changes: f.flag("changes")?,
        })
    }
}

response! {
    /// The connection is established.
    pub struct Connected {
        /// The authenticated user.
        user: id,
        /// Which device this connection is.
        device: plain(Device),
        /// The node's id.
        node: number,
        /// The oldest sequence that the queue still holds; 1 for a new queue.
        head: number,
        /// The newest sequence; 0 for an empty queue.
        tail: number,
        /// The highest sequence that the device has acknowledged.
        cursor: number,
        /// Whether pushes resume from `after` (or the cursor) without a gap. If not, they start at
        /// `head`.
        resumed: plain(bool),
        /// How many items the device missed because the queue was trimmed. 0 if `restored` is set.
        missed: number_if_set,
        /// Whether the cluster was restored from a backup that predates the client's position. Then `resumed` is false, and
        /// `head` may be lower than `after`.
        restored: flag_if_set,
        /// The log index that the node had applied.
        applied: number,
        /// The resume token to store with the position.
        mark: text_if_set(schema::Mark),
        /// The node's clock, in milliseconds since the Unix epoch.
        server_time_ms: number,
        /// The effective limits.
        limits: defaulted(Limits),
        /// Removes this device with `POST /v1/logout`, without a token. Present on request.
        logout_key: optional(String),
        /// If the user's name was reused: when its previous owner was deleted, in milliseconds since the Unix epoch.
        previous_owner_deleted_at_ms: optional_number,
        /// Present, and true, if no restore has undone anything up to the request's `cache_mark`.
        cache_valid: flag_if_set,
        /// On request: what the backlog up to `tail` concerns. Absent if that is too much to list.
        changes: optional(Box<BacklogChanges>),
        /// Present if this cluster is a site.
        site: optional(Box<SiteProgress>),
    }
}

response! {
    /// How far a site has sent its people's writes to its hub.
    pub struct SiteProgress {
        /// The site's name.
        name: id,
        /// A message without `origin` has not left the site if its `at_ms` is later than this.
        relayed_to_ms: number,
    }
}

response! {
    /// The conversations that a backlog concerns. Each is in one list.
    pub struct BacklogChanges {
        /// Those with a new or changed message, or that the user joined or left.
        messages: described((Vec<CompactString>) as Vec<schema::Id>),
        /// Those in which only details, read positions or other members changed.
        details: described((Vec<CompactString>) as Vec<schema::Id>),
    }
}

response! {
    /// A connection's limits, as returned by `connect`.
    #[serde(default)]
    pub struct Limits {
        /// Longest envelope, in bytes.
        max_frame_bytes: number_or(MAX_FRAME_BYTES as u64),
        /// Longest message body, in bytes.
        max_body_bytes: number_or(MAX_BODY_BYTES as u64),
        /// Longest id, in bytes.
        max_id_bytes: number_or(MAX_ID_BYTES as u64),
        /// Longest content type, in bytes.
        max_content_type_bytes: number_or(MAX_CONTENT_TYPE_BYTES as u64),
        /// Longest conversation name, in bytes.
        max_name_bytes: number_or(MAX_NAME_BYTES as u64),
        /// Most users in one request.
        max_users_per_request: number_or(MAX_USERS_PER_REQUEST as u64),
        /// Most requests that may wait for a reply.
        max_in_flight: number_or(MAX_IN_FLIGHT as u64),
        /// Most elements in one page.
        max_page: number_or(MAX_PAGE as u64),
        /// The window of this connection: how many items may be pushed ahead of the acknowledged one.
        window: number_or(u64::from(DEFAULT_WINDOW)),
        /// The deduplication window for client IDs, in milliseconds.
        dedup_window_ms: number_or(DEDUP_WINDOW_MS),
        /// Silence after which the connection is closed, in milliseconds.
        idle_timeout_ms: number_or(IDLE_TIMEOUT_MS),
    }
}

request! {
    /// Checks liveness.
    #[derive(Copy)]
    pub struct Ping {
        /// Changes the `background` of this connection.
        background: optional_flag,
    }
}

response! {
    /// The response to `ping`.
    pub struct Pong {
        /// The node's clock, in milliseconds since the Unix epoch.
        server_time_ms: number,
        /// Present if this cluster is a site.
        site: optional(Box<SiteProgress>),
    }
}
