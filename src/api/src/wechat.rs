//! Bridges to WeChat official accounts, and their followers.

use roost_protocol::schema::{Id, PageLimit};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const ACCOUNTS_PATH: &str = "/v1/wechat";
pub const ACCOUNT_PATH: PathTemplate<1> = PathTemplate::new("/v1/wechat/{name}");
pub const ACCOUNT_PAUSE_PATH: PathTemplate<1> = PathTemplate::new("/v1/wechat/{name}/pause");
pub const FOLLOWERS_PATH: PathTemplate<1> = PathTemplate::new("/v1/wechat/{name}/followers");
pub const FOLLOWER_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/wechat/{name}/followers/{openid}");

/// An official account's settings, from WeChat's developer console. They replace all earlier ones.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct NewWeChatAccount {
    /// The user that followers talk to.
    #[schema(value_type = Id)]
    pub user: String,
    /// The AppID.
    pub app_id: String,
    /// The AppSecret.
    pub secret: String,
    /// The token that signs callbacks.
    pub token: String,
    /// The EncodingAESKey; required unless `allow_plain` is set.
    pub aes_key: Option<String>,
    /// Whether unencrypted callbacks are accepted. Their signature does not cover the body.
    #[serde(default)]
    #[schema(default = false)]
    pub allow_plain: bool,
    /// Another base URL than `https://api.weixin.qq.com`.
    pub url: Option<String>,
    /// Whether to store the credentials without asking WeChat whether they work.
    #[serde(default)]
    #[schema(default = false)]
    pub skip_check: bool,
}

/// A bridge was created or changed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WeChatAccountSet {
    /// Its name.
    #[schema(value_type = Id)]
    pub name: String,
    /// The path that WeChat is to call, at any node.
    pub callback: String,
    /// Why the credentials could not be checked, if that was tried.
    #[schema(required)]
    pub unchecked: Option<String>,
}

/// All bridges.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WeChatAccounts {
    /// The official accounts.
    pub accounts: Vec<WeChatAccount>,
    /// The node that answers.
    #[schema(minimum = 1)]
    pub node: u64,
    /// The node that sends replies: the leader.
    #[schema(required)]
    pub leader: Option<u64>,
}

/// A bridge without its secrets. The counts are this node's, since it started.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WeChatAccount {
    /// Its name.
    #[schema(value_type = Id)]
    pub name: String,
    /// The user that followers talk to.
    #[schema(value_type = Id)]
    pub user: String,
    /// The AppID.
    pub app_id: String,
    /// Whether unencrypted callbacks are accepted.
    pub allow_plain: bool,
    /// Why it sends no replies, if it is paused.
    #[schema(required)]
    pub paused: Option<String>,
    /// Callbacks that were stored.
    pub received: u64,
    /// Callbacks that could not be committed. WeChat retries each three times.
    pub uncommitted: u64,
    /// Replies that WeChat accepted.
    pub delivered: u64,
    /// Attempts that failed, and are retried.
    pub failed: u64,
    /// Replies that WeChat cannot show, or refused.
    pub dropped: u64,
    /// Whether WeChat rejects the credentials, or the account lacks permission.
    pub credentials_rejected: bool,
    /// The latest error.
    #[schema(required)]
    pub last_error: Option<String>,
}

/// The query of WeChat's requests.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct WeChatQuery {
    /// SHA-1 of the token, `timestamp` and `nonce`.
    pub signature: Option<String>,
    /// For an encrypted callback: like `signature`, but also covering the ciphertext.
    pub msg_signature: Option<String>,
    /// Seconds since the Unix epoch.
    pub timestamp: Option<String>,
    /// A random value.
    pub nonce: Option<String>,
    /// What a `GET` is answered with.
    pub echostr: Option<String>,
}

/// Why no reply can be sent to a follower now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Held {
    /// The follower has not written lately.
    WindowClosed,
    /// All replies to the follower's last message were sent.
    AllowanceSpent,
    /// The follower has turned messages off, or WeChat does not know the follower.
    Unreachable,
}

/// A follower of an official account.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Follower {
    /// WeChat's ID for the follower.
    pub openid: String,
    /// The user whose queue the follower reads, and in whose name the follower writes.
    #[schema(value_type = Id)]
    pub user: String,
    /// The follower's device.
    #[schema(value_type = Id)]
    pub device: String,
    /// Whether that user was bound, rather than created by the bridge.
    pub bound: bool,
    /// How many replies may be sent now.
    pub allowance: u32,
    /// Until when, in milliseconds since the Unix epoch.
    #[schema(required)]
    pub window_ends_at_ms: Option<u64>,
    /// Why replies wait for the follower to write; `null` if they can be sent.
    #[schema(required)]
    pub held: Option<Held>,
    /// Messages that were not sent yet, among the next 100 items of the queue.
    pub waiting: u32,
}

/// The user to bind a follower to.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Binding {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
}

/// Which followers to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct FollowersQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size. A page may be shorter and still have `more`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// List only those whose messages are held.
    #[serde(default)]
    #[param(default = false)]
    pub held: bool,
}

/// A page of followers.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Followers {
    /// In the order of their OpenIDs.
    pub followers: Vec<Follower>,
    /// Whether there may be more.
    pub more: bool,
    /// The `after` of the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next: Option<String>,
}
