//! Sign-in for people, through an OpenID Connect provider or an invitation.

use roost_protocol::DeviceKind;
use roost_protocol::schema::{Id, PageLimit};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;
use crate::pages::WebPage;

pub const SIGN_IN_PATH: &str = "/v1/sign-in";
pub const START_PATH: &str = "/v1/sign-in/start";
pub const RENEWAL_PATH: &str = "/v1/sign-in/renewal";
pub const OWN_DEVICES_PATH: &str = "/v1/sign-in/devices";
pub const OWN_DEVICE_PATH: PathTemplate<1> = PathTemplate::new("/v1/sign-in/devices/{device}");
pub const SETTINGS_PATH: &str = "/v1/sign-in/settings";
pub const INVITATIONS_PATH: &str = "/v1/sign-in/invitations";
pub const USER_INVITATIONS_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/sign-in/invitations/{user}");
pub const LISTS_PATH: &str = "/v1/sign-in/lists";
pub const BINDING_PATH: PathTemplate<1> = PathTemplate::new("/v1/sign-in/bindings/{user}");
pub const PEOPLE_PATH: &str = "/v1/people";

/// How people sign in.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignInSettings {
    /// The address at which people reach Roost. It has a path only if a proxy serves Roost under one.
    #[schema(examples("https://chat.example.org"))]
    pub url: String,
    /// The keys of groups that each person enters once. A missing one is created.
    #[serde(default)]
    pub join: Vec<String>,
    /// The OpenID Connect provider. Without one, people need invitations.
    pub provider: Option<SignInProvider>,
    /// Confirms another issuer, client ID or `account_claim` while accounts are bound to users. It is not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accounts: Option<AccountsChange>,
}

/// What another issuer, client ID or claim means: the provider has the `same` accounts, which keep their users, or `new` ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AccountsChange {
    Same,
    New,
}

/// An OpenID Connect provider, and whom it admits.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignInProvider {
    /// Its `issuer`.
    pub issuer: String,
    /// Roost's client ID there.
    pub client_id: String,
    /// The client secret, unless the client is public. It is never returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_secret: Option<String>,
    /// The provider's groups whose members may chat. `*` stands for every account.
    pub users: Vec<String>,
    /// The provider's groups whose members may open the console.
    #[serde(default)]
    pub admins: Vec<String>,
    /// The scopes to request. By default `openid`, `profile`, and `groups` if the provider lists it.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// The claim that lists an account's groups; `groups` by default. A dot leads into an object. With `email`, the groups are
    /// verified addresses, or domains such as `@example.org`.
    pub groups_claim: Option<String>,
    /// The claim that `admins` refers to; `groups_claim` by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub admins_claim: Option<String>,
    /// The claim that identifies an account for good; `sub` by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub account_claim: Option<String>,
    /// The claim that gives a new account's user ID, which may then be that of an existing user. Without it, the ID is `sub`.
    pub user_claim: Option<String>,
    /// How long a sign-in to the chat lasts, in seconds: 12 hours by default, and at most 30 days.
    pub session_s: Option<u64>,
}

/// The settings in force.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignInStatus {
    /// The settings, with their defaults.
    pub settings: SignInSettings,
    /// The redirect addresses to register at the provider.
    pub redirect_urls: Vec<String>,
    /// What the administrator should know or change.
    pub advice: Vec<String>,
}

/// What a page needs before anybody has signed in.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignInOptions {
    /// The configured address. A sign-in at the provider must start there.
    #[schema(required)]
    pub url: Option<String>,
    /// The pages that the provider signs people in to.
    pub provider_pages: Vec<WebPage>,
    /// The nodes' client addresses, starting with the one that was asked.
    pub nodes: Vec<String>,
    /// The name of a Web Push sender, if there is one.
    #[schema(required)]
    pub web_push: Option<String>,
    /// Whether the provider is known not to ask for credentials again, so that people should also sign out there.
    pub keeps_session: bool,
    /// Whether the policy lets people find each other by name.
    pub directory: bool,
}

/// A sign-in to start.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NewSignIn {
    /// The page to which the provider returns.
    #[serde(default)]
    #[schema(default = "chat")]
    pub page: WebPage,
    /// Whether the provider is to ask for credentials although it knows the browser, as after a sign-out.
    #[serde(default)]
    #[schema(default = false)]
    pub reauthenticate: bool,
    /// Whether it is only to ask for an account, after the refusal `credentials_not_asked`.
    #[serde(default)]
    #[schema(default = false)]
    pub choose_account: bool,
}

/// A sign-in that has started. The page keeps `state` and `verifier` in its tab.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct StartedSignIn {
    /// The provider's address to open.
    pub url: String,
    /// The provider returns this with its code. The page refuses any other.
    pub state: String,
    /// Completes the sign-in, with the code.
    pub verifier: String,
}

/// A provider's `code` with its `verifier`, or an `invitation`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignInProof {
    /// The page that signs in. An invitation only opens the chat.
    #[serde(default)]
    #[schema(default = "chat")]
    pub page: WebPage,
    /// The device that the token is bound to. The chat needs one. With the same one, a console is signed out together with it.
    #[schema(value_type = Option<Id>)]
    pub device: Option<String>,
    /// The provider's authorization code.
    pub code: Option<String>,
    /// From the start of the sign-in.
    pub verifier: Option<String>,
    /// The `iss` that the provider returned with the code, if any.
    pub issuer: Option<String>,
    /// The secret of an invitation: what follows `#invitation=` in its link.
    pub invitation: Option<String>,
    /// A random text. With the same one, an invitation can be repeated for a minute, in case the response was lost.
    pub attempt: Option<String>,
}

/// A person who has signed in.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SignedIn {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// The token.
    pub token: String,
    /// When it ends, in milliseconds since the Unix epoch.
    pub expires_at_ms: u64,
    /// Whether it can be renewed until then.
    pub renewable: bool,
    /// Whether it is also renewed, but only while the provider is unreachable. A site does that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renewable_offline: bool,
    /// Set if the provider was to ask for credentials, and only asked for an account. Tell the person.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub credentials_not_asked: bool,
}

/// People to invite: `people`, or `csv_base64`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NewInvitations {
    /// The people.
    #[serde(default)]
    pub people: Vec<Invitee>,
    /// A CSV file in Base64, which is read as by `POST /v1/sign-in/lists`.
    pub csv_base64: Option<String>,
    /// The IDs of those who exist, and are the same people. An invitation gives access to all that its user has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirmed: Vec<String>,
    /// Confirms the user of a request that has only one person.
    #[serde(default)]
    #[schema(default = false)]
    pub existing: bool,
    /// Whether to invite nobody, and to list the users who need a confirmation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(default = false)]
    pub dry_run: bool,
    /// Makes these people guests. They join no other conversation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest: Option<crate::access::Guest>,
    /// Whether each invitation comes with a QR code.
    #[serde(default)]
    #[schema(default = false)]
    pub qr: bool,
}

/// A person to invite.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Invitee {
    /// The user ID.
    #[schema(value_type = Id)]
    pub user: String,
    /// The name to show; by default the user's present one, or else the ID.
    pub name: Option<String>,
}

/// Invitations, in the order of the request.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Invitations {
    /// The invitations.
    pub invitations: Vec<Invitation>,
    /// What the administrator should know or change.
    pub advice: Vec<String>,
    /// After a dry run: the users who exist, and are not confirmed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub existing: Vec<ExistingUser>,
}

/// A user to whose messages an invitation would give access.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ExistingUser {
    /// The user ID.
    #[schema(value_type = Id)]
    pub user: String,
    /// The user's present name.
    pub name: String,
    /// The name that the invitation would set.
    pub new_name: String,
}

/// A link that signs one device in, once.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = PersonInvitation)]
pub struct Invitation {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// The user's name.
    pub name: String,
    /// The link. The part after its `#` is the secret.
    pub url: String,
    /// On request: the link as a QR code, an SVG image.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub qr: Option<String>,
    /// When it ends, in milliseconds since the Unix epoch.
    pub expires_at_ms: u64,
}

/// Which open invitations to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct InvitationsQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// The most users on a page. It may be shorter, even empty, and still have a `next`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// A page of the invitations that can still be used, by user ID.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct OpenInvitations {
    /// The invitations.
    pub invitations: Vec<OpenInvitation>,
    /// The next page's `after`; null on the last page.
    #[schema(required)]
    pub next: Option<String>,
}

/// An invitation, without its link, which is not stored.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct OpenInvitation {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// The user's name.
    pub name: String,
    /// When it was made, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// When it ends, in milliseconds since the Unix epoch.
    pub expires_at_ms: u64,
}

/// A list of people to read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ListFile {
    /// A CSV file in Base64, as a spreadsheet or a directory exports it.
    pub csv_base64: String,
    /// The heading of the column with the IDs; by default a common one.
    pub id_column: Option<String>,
    /// The headings of the columns that make up the name, in order; by default common ones.
    pub name_columns: Option<Vec<String>>,
}

/// How a list was read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct PeopleList {
    /// All of its headings.
    pub headings: Vec<String>,
    /// The heading of the IDs.
    #[schema(required)]
    pub id_column: Option<String>,
    /// The headings of the name's parts.
    pub name_columns: Vec<String>,
    /// The people; none if there is a problem.
    pub people: Vec<Invitee>,
    /// How many rows were left out, since the list marks their accounts as disabled, or as guests.
    pub disabled: usize,
    /// Why it cannot be used like this.
    #[schema(required)]
    pub problem: Option<ListProblem>,
}

/// Why a list cannot be used.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ListProblem {
    pub code: ListFault,
    /// The line of the file, from 1.
    #[schema(required)]
    pub line: Option<usize>,
    /// The cause and the remedy, in English.
    pub message: String,
}

/// The kind of a list's problem. A `number_id` is one that a spreadsheet has rounded, such as `8.6E+12`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ListFault {
    Workbook,
    NotText,
    NoIdColumn,
    UnknownColumn,
    NoPeople,
    ExtraCells,
    LineBreak,
    BadId,
    NumberId,
    LongName,
}

/// The caller's devices.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct OwnDevices {
    /// The devices, by ID.
    pub devices: Vec<OwnDevice>,
}

/// One of the caller's devices.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct OwnDevice {
    /// Its ID.
    #[schema(value_type = Id)]
    pub id: String,
    pub kind: DeviceKind,
    /// When it signed in, in milliseconds since the Unix epoch.
    pub registered_at_ms: u64,
    /// When it was last used, to within a day, in milliseconds since the Unix epoch.
    pub used_at_ms: u64,
    /// Whether a sign-out of all devices has ended it, and it has not signed in since.
    pub signed_out: bool,
}

/// A search for people.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PeopleQuery {
    /// The beginnings of words of a name or an ID, in any order, or any part of a Chinese or Japanese name. Without it, all
    /// are listed.
    pub name: Option<String>,
    /// Search only the members of this conversation of the caller.
    pub conversation: Option<String>,
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size.
    #[param(value_type = PageLimit)]
    pub limit: Option<u32>,
}

/// A page of people: a whole ID first, then names that begin with the text, then the others, each by name.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct People {
    /// The people.
    pub people: Vec<Person>,
    /// The next page's `after`; null on the last page.
    #[schema(required)]
    pub next: Option<String>,
}

/// A user with a name.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Person {
    /// The user ID.
    #[schema(value_type = Id)]
    pub user: String,
    /// The profile's name, or else the ID.
    pub name: String,
    /// The profile's picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<String>,
    /// Absent for an ordinary user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<roost_protocol::UserKind>,
}
