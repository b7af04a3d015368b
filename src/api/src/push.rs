//! HTTP API types for the built-in push notification senders: Web Push, APNs and FCM.

use roost_protocol::schema::{Id, PushToken};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::PathTemplate;

pub const SENDERS_PATH: &str = "/v1/push";
pub const SENDER_PATH: PathTemplate<1> = PathTemplate::new("/v1/push/{name}");
pub const SENDER_PAUSE_PATH: PathTemplate<1> = PathTemplate::new("/v1/push/{name}/pause");
pub const SENDER_TEST_PATH: PathTemplate<1> = PathTemplate::new("/v1/push/{name}/test");
pub const SENDER_KEY_PATH: PathTemplate<1> = PathTemplate::new("/v1/push/{name}/key");

/// The push service that a sender speaks to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SenderKind {
    /// Browsers.
    WebPush,
    /// Apple Push Notification service.
    Apns,
    /// Firebase Cloud Messaging.
    Fcm,
}

impl SenderKind {
    /// Its name in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::WebPush => "web_push",
            Self::Apns => "apns",
            Self::Fcm => "fcm",
        }
    }
}

/// A sender's settings. They replace all earlier ones, except that a Web Push key stays.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct NewSender {
    /// The push service.
    pub kind: SenderKind,
    /// Whether notifications have the names of the sender and the conversation.
    #[serde(default)]
    #[schema(default = false)]
    pub context: bool,
    /// Whether notifications include those names and the start of the message text.
    #[serde(default)]
    #[schema(default = false)]
    pub preview: bool,
    /// What a notification says without a preview; by default "New message".
    pub text: Option<String>,
    /// The private key in PEM. APNs: the contents of the `.p8` file. Web Push: the VAPID key, also in base64url; by default
    /// one is generated.
    pub key: Option<String>,
    /// Web Push: a `mailto:` or `https:` URL at which push services reach the operator.
    pub subject: Option<String>,
    /// Web Push: the hosts that subscriptions may name, such as `push.example` or `*.push.example`; by default those of
    /// Chrome, Edge, Firefox and Safari.
    pub hosts: Option<Vec<String>>,
    /// Web Push: whether these hosts may have private addresses, within `webhook_networks`.
    #[serde(default)]
    #[schema(default = false)]
    pub allow_private: bool,
    /// APNs: the key's ID.
    pub key_id: Option<String>,
    /// APNs: the team's ID.
    pub team_id: Option<String>,
    /// APNs: the app's bundle ID.
    pub topic: Option<String>,
    /// APNs: whether to use the development environment.
    #[serde(default)]
    #[schema(default = false)]
    pub sandbox: bool,
    /// FCM: the contents of the service account's JSON file.
    #[schema(value_type = Option<Object>)]
    pub service_account: Option<Value>,
    /// APNs and FCM: another base URL than the vendor's.
    pub url: Option<String>,
    /// FCM: whether to store the credentials without asking Google whether they work.
    #[serde(default)]
    #[schema(default = false)]
    pub skip_check: bool,
}

/// A sender was created or changed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SenderSet {
    /// The sender. Devices name it as their `service`.
    #[schema(value_type = Id)]
    pub name: String,
    /// Web Push: the `applicationServerKey`, in base64url.
    #[schema(required)]
    pub public_key: Option<String>,
    /// Why the credentials could not be checked, if that was tried.
    #[schema(required)]
    pub unchecked: Option<String>,
}

/// The key that browsers subscribe with.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WebPushKey {
    /// The `applicationServerKey`, in base64url.
    pub public_key: String,
}

/// Whether a sender or a bridge sends.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct Pause {
    /// Whether it is paused.
    pub paused: bool,
}

/// All senders.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Senders {
    /// The senders.
    pub senders: Vec<Sender>,
    /// The node that answers.
    #[schema(minimum = 1)]
    pub node: u64,
    /// The node that sends: the leader.
    #[schema(required)]
    pub leader: Option<u64>,
}

/// A sender without its secrets, and its progress. The counts are this node's, since it started.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Sender {
    /// Its name.
    #[schema(value_type = Id)]
    pub name: String,
    /// The push service; `null` if setting it was interrupted.
    #[schema(required)]
    pub kind: Option<SenderKind>,
    /// Whether notifications have names.
    pub context: bool,
    /// Whether they have the start of the text.
    pub preview: bool,
    /// Web Push: the `applicationServerKey`.
    #[schema(required)]
    pub public_key: Option<String>,
    /// Web Push: the allowed hosts.
    pub hosts: Vec<String>,
    /// Why it is paused, if it is.
    #[schema(required)]
    pub paused: Option<String>,
    /// The feed's events since the oldest unfinished notification.
    pub lag: u64,
    /// Notifications that wait for their first or next attempt.
    pub waiting: u64,
    /// Notifications that the push service accepted.
    pub delivered: u64,
    /// Attempts that failed, and are retried.
    pub failed: u64,
    /// Notifications that were given up.
    pub dropped: u64,
    /// Dead tokens that were removed.
    pub removed: u64,
    /// Whether the push service rejects the credentials.
    pub credentials_rejected: bool,
    /// The latest error.
    #[schema(required)]
    pub last_error: Option<String>,
}

/// Where a test notification goes: `user` or `token`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct PushTest {
    /// To each of this user's devices that has a token for the sender.
    #[schema(value_type = Option<Id>)]
    pub user: Option<String>,
    /// Only to this device of the user.
    #[schema(value_type = Option<Id>)]
    pub device: Option<String>,
    /// To this token.
    #[schema(value_type = Option<PushToken>)]
    pub token: Option<String>,
}

/// The results of a push test.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PushTested {
    /// One for each token.
    pub results: Vec<PushResult>,
}

/// The result of one test notification.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PushResult {
    /// The device, if a user was named.
    #[schema(required, value_type = Option<Id>)]
    pub device: Option<String>,
    /// Why the push service did not accept it; `null` if it did.
    #[schema(required)]
    pub error: Option<String>,
}
