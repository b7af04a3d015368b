//! Sites: clusters that serve their people alone, and exchange with one hub.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const SITES_PATH: &str = "/v1/sites";
pub const SITE_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}");
pub const INVITATION_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}/invitation");
pub const PEOPLE_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}/people");
pub const REMOVALS_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}/removals");
pub const RESUME_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}/resume");
pub const REVOKE_PATH: PathTemplate<1> = PathTemplate::new("/v1/sites/{site}/revoke");
pub const HUB_PATH: &str = "/v1/hub";
pub const REFUSED_PATH: &str = "/v1/hub/refused";
/// A site calls these three at its hub.
pub const AUTHORITY_PATH: PathTemplate<1> = PathTemplate::new("/v1/site-links/{site}/authority");
pub const JOIN_PATH: PathTemplate<1> = PathTemplate::new("/v1/site-links/{site}/join");
pub const EXCHANGE_PATH: PathTemplate<1> = PathTemplate::new("/v1/site-links/{site}");

/// A hub's sites, or a site itself, as one node knows them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Sites {
    /// At a site: its hub's addresses.
    #[schema(required)]
    pub hub: Option<String>,
    pub sites: Vec<SiteStatus>,
}

/// A site's link. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteStatus {
    pub name: String,
    pub state: SiteState,
    /// The IDs of its people.
    pub people: Vec<String>,
    /// The last contact that this node knows of. Other nodes than the one that had it can be 20 minutes behind.
    #[schema(required)]
    pub contact_ms: Option<u64>,
    /// At a site's leader: why its last call failed.
    #[schema(required)]
    pub error: Option<String>,
    /// The site's writes that the hub has not confirmed. A hub knows them as of the last contact.
    pub unsent: u64,
    /// When the oldest of them was written.
    #[schema(required)]
    pub unsent_since_ms: Option<u64>,
    /// At a hub: the events that the site has yet to pass, also those of no concern to it. At a site: the copies that it waits for.
    pub incoming: u64,
    /// At a hub: the site has all that happened before this.
    #[schema(required)]
    pub current_to_ms: Option<u64>,
    /// At a hub: whether the site has yet to confirm a suspension, a sign-out, a deletion, a hold, or a change of its people or the settings.
    pub is_access_pending: bool,
    /// Its writes that the hub has refused. A site counts those of the last 90 days, up to 1,000.
    pub refused: u64,
    /// The files whose bytes are on their way to this cluster, up to 1,000.
    pub waiting_files: u64,
    /// At a site: the messages that it has missed, since the hub no longer had them.
    pub skipped: u64,
    /// At a hub: the version of the link's format that the site speaks.
    #[schema(required)]
    pub version: Option<u8>,
    /// At a hub: how far the site's clock is ahead, in milliseconds.
    #[schema(required)]
    pub skew_ms: Option<i64>,
    /// At a restored hub, until the site has none of them left.
    #[schema(required)]
    pub lost: Option<LostMessages>,
}

/// The messages that were written at a hub after its backup, and that a site still has.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct LostMessages {
    /// None until the site has called.
    #[schema(required)]
    pub count: Option<u64>,
    #[schema(required)]
    pub choice: Option<LostChoice>,
}

/// What becomes of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LostChoice {
    /// The hub takes them back. It cannot tell whether the site has forged them.
    Trust,
    /// The site recalls them.
    Discard,
}

/// How to resume a site.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ResumeQuery {
    /// What becomes of the site's `lost` messages. A site that has any stays paused without it.
    pub lost: Option<LostChoice>,
}

/// The state of a site's link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SiteState {
    /// It has not joined yet.
    #[default]
    Invited,
    /// This node has had contact in the last minute or so.
    Up,
    /// This node has not.
    Down,
    /// The hub was restored.
    Paused,
    /// The site was restored or cloned.
    Diverged,
    /// The two speak different formats.
    Outdated,
    /// The hub no longer accepts its credential.
    Revoked,
}

/// An invitation to make.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSiteInvitation {
    /// Where the site reaches the hub; it tries them in turn. By default the address for sign-ins, or else those of the nodes.
    #[serde(default)]
    pub urls: Vec<String>,
    /// How long the link may be down without a warning, in milliseconds: at least 10 seconds. At first it is an hour.
    pub warn_after_ms: Option<u64>,
}

/// An invitation for one use.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SiteInvitation {
    /// What `roost site join` takes. It is a secret.
    pub invitation: String,
    /// In milliseconds since the Unix epoch.
    pub expires_at_ms: u64,
}

/// Makes this cluster a site.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinHub {
    pub invitation: String,
}

/// People to remove from a site.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteLeavers {
    /// Up to 1,000 user IDs.
    pub users: Vec<String>,
}

/// People to add to a site.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SitePeople {
    /// Up to 1,000 user IDs.
    pub users: Vec<String>,
    /// Change nothing.
    #[serde(default)]
    #[schema(default = false)]
    pub dry_run: bool,
}

/// About how much is copied to a site for new people.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteCopy {
    pub conversations: u64,
    pub messages: u64,
    /// Before compression.
    pub bytes: u64,
    /// Whether the count has stopped early, so that it is a lower bound.
    pub is_partial: bool,
}

/// Which refused writes to read.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct RefusedQuery {
    /// The previous page's `next`.
    pub after: Option<u64>,
}

/// A page of a site's writes that its hub has refused, oldest first.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct RefusedWrites {
    pub refused: Vec<RefusedWrite>,
    /// The next page's `after`; none on the last page.
    #[schema(required)]
    pub next: Option<u64>,
}

/// A refused write. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RefusedWrite {
    pub user: String,
    #[schema(required)]
    pub conversation: Option<String>,
    /// `send`, `edit`, `recall`, `react`, `create`, `add`, `remove`, `leave`, `join`, `change` or `pin`; or without a
    /// conversation, `profile`, `relation`, `report` or `delete_file`.
    pub action: String,
    pub written_at_ms: u64,
    pub refused_at_ms: u64,
    pub reason: String,
    /// The text of a send or an edit, unless its author or conversation was deleted, or it had a lifetime.
    #[schema(required)]
    pub text: Option<String>,
}

/// How far a site has heard of its hub's deletions. Its own deadline starts when it hears.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SiteErasure {
    pub name: String,
    /// It has heard of all deletions before this, in milliseconds since the Unix epoch.
    pub heard_before_ms: u64,
    /// Whether it may not have heard of one for longer than the deadline.
    pub overdue: bool,
    /// Whether it was revoked, and so hears of none.
    pub revoked: bool,
}

/// A site's challenge to its hub.
#[derive(Debug, Clone, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AuthorityQuery {
    /// A random number.
    pub nonce: u64,
}

/// The hub's CA, for a site that cannot verify the connection yet.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct HubAuthority {
    /// The certificates, in PEM.
    pub pem: String,
    /// HMAC-SHA-256 of the nonce and the certificates, in base64url. The keys are the hashes of the site's invitation and credential.
    pub proofs: Vec<String>,
}

/// Exchanges a site's invitation for a credential.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SiteJoin {
    /// The invitation's secret, in base64url.
    pub secret: String,
    /// The credential that the site has chosen, in base64url.
    pub key: String,
    /// If it was a site before: the count and the hash of its confirmed requests.
    #[schema(value_type = Option<Vec<u64>>)]
    pub position: Option<(u64, u64)>,
}

/// The site has joined.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct SiteJoined {
    /// How long its link may be down without a warning, in milliseconds.
    pub warn_after_ms: u64,
}
