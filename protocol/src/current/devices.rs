//! Devices and their connections.

use std::fmt;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, FromFields, Refusal, checked_id};
use crate::wire::limits::{
    DEDUP_WINDOW_MS, DEFAULT_WINDOW, IDLE_TIMEOUT_MS, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES,
    MAX_FRAME_BYTES, MAX_ID_BYTES, MAX_IN_FLIGHT, MAX_NAME_BYTES, MAX_PAGE, MAX_TOKEN_BYTES,
    MAX_USERS_PER_REQUEST,
};
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::{is_zero, text_enum};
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

/// One device of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = ConnectedDevice))]
#[non_exhaustive]
pub struct Device {
    /// Its id, unique among the user's devices.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub id: CompactString,
    pub kind: DeviceKind,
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

/// The first request of a connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Connect {
    /// The user's access token.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub token: Token,
    /// Which of the user's devices it is.
    pub device: Device,
    /// Pushes start after this queue sequence; the device's cursor by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub after: Option<u64>,
    /// How many items the node may push ahead of the acknowledged one; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub window: Option<u32>,
    /// A log index that the node must apply before it responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
    /// The resume token that came with `after`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
    /// If more items than this follow the starting position, the window is 0, so that the client can skip them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub max_backlog: Option<u64>,
    /// Whether the response has a `logout_key`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub logout_key: bool,
    /// Whether nobody is looking at the device. It then has no presence, and delays no notification.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub background: bool,
    /// The resume token of the newest response that the client has stored. It needs `mark`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub cache_mark: Option<CompactString>,
    /// Whether the response has `changes` if the backlog exceeds `max_backlog`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub changes: bool,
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

/// The connection is established.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Connected {
    /// The authenticated user.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// Which device this connection is.
    pub device: Device,
    /// The node's id.
    pub node: u64,
    /// The oldest sequence that the queue still holds; 1 for a new queue.
    pub head: u64,
    /// The newest sequence; 0 for an empty queue.
    pub tail: u64,
    /// The highest sequence that the device has acknowledged.
    pub cursor: u64,
    /// Whether pushes resume from `after` (or the cursor) without a gap. If not, they start at
    /// `head`.
    pub resumed: bool,
    /// How many items the device missed because the queue was trimmed. 0 if `restored` is set.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub missed: u64,
    /// Whether the cluster was restored from a backup that predates the client's position. Then `resumed` is false, and
    /// `head` may be lower than `after`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restored: bool,
    /// The log index that the node had applied.
    pub applied: u64,
    /// The resume token to store with the position.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
    /// The node's clock, in milliseconds since the Unix epoch.
    pub server_time_ms: u64,
    /// The effective limits.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub limits: Limits,
    /// Removes this device with `POST /v1/logout`, without a token. Present on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub logout_key: Option<String>,
    /// If the user's name was reused: when its previous owner was deleted, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub previous_owner_deleted_at_ms: Option<u64>,
    /// Present, and true, if no restore has undone anything up to the request's `cache_mark`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cache_valid: bool,
    /// On request: what the backlog up to `tail` concerns. Absent if that is too much to list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub changes: Option<Box<BacklogChanges>>,
}

/// The conversations that a backlog concerns. Each is in one list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct BacklogChanges {
    /// Those with a new or changed message, or that the user joined or left.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<schema::Id>))]
    pub messages: Vec<CompactString>,
    /// Those in which only details, read positions or other members changed.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<schema::Id>))]
    pub details: Vec<CompactString>,
}

/// A connection's limits, as returned by `connect`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Limits {
    /// Longest envelope, in bytes.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_frame_bytes: u64,
    /// Longest message body, in bytes.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_body_bytes: u64,
    /// Longest id, in bytes.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_id_bytes: u64,
    /// Longest content type, in bytes.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_content_type_bytes: u64,
    /// Longest conversation name, in bytes.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_name_bytes: u64,
    /// Most users in one request.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_users_per_request: u64,
    /// Most requests that may wait for a reply.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_in_flight: u64,
    /// Most elements in one page.
    #[cfg_attr(feature = "schema", schema(required))]
    pub max_page: u64,
    /// The window of this connection: how many items may be pushed ahead of the acknowledged one.
    #[cfg_attr(feature = "schema", schema(required))]
    pub window: u64,
    /// The deduplication window for client IDs, in milliseconds.
    #[cfg_attr(feature = "schema", schema(required))]
    pub dedup_window_ms: u64,
    /// Silence after which the connection is closed, in milliseconds.
    #[cfg_attr(feature = "schema", schema(required))]
    pub idle_timeout_ms: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_frame_bytes: MAX_FRAME_BYTES as u64,
            max_body_bytes: MAX_BODY_BYTES as u64,
            max_id_bytes: MAX_ID_BYTES as u64,
            max_content_type_bytes: MAX_CONTENT_TYPE_BYTES as u64,
            max_name_bytes: MAX_NAME_BYTES as u64,
            max_users_per_request: MAX_USERS_PER_REQUEST as u64,
            max_in_flight: MAX_IN_FLIGHT as u64,
            max_page: MAX_PAGE as u64,
            window: u64::from(DEFAULT_WINDOW),
            dedup_window_ms: DEDUP_WINDOW_MS,
            idle_timeout_ms: IDLE_TIMEOUT_MS,
        }
    }
}

request! {
    /// Checks liveness.
    #[derive(Copy, Default)]
    pub struct Ping {
        /// Changes the `background` of this connection.
        background: optional_flag,
    }
}

/// The response to `ping`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Pong {
    /// The node's clock, in milliseconds since the Unix epoch.
    pub server_time_ms: u64,
}
