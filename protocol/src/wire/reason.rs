//! The reasons that tell errors with one code apart. Programs decide by them, and pages word them for people.

use serde::{Deserialize, Serialize};

// The text is a `tt`, because utoipa does not see a `literal` in an attribute.
macro_rules! reasons {
    ($($(#[$doc:meta])* $variant:ident = $text:tt;)*) => {
        /// Why a request failed, more exactly than its code. For an unknown reason, use the code.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = ErrorReason))]
        #[non_exhaustive]
        pub enum Reason {
            $($(#[$doc])* #[serde(rename = $text)] $variant,)*
            /// Stands for a reason from a later version. A node never sends it.
            #[serde(other, rename = "other")]
            Other,
        }

        impl Reason {
            /// All reasons that a node of this version sends.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The reason's text.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* Self::Other => "other" }
            }
        }
    };
}

reasons! {
    /// The user has reached the limit `values.limit`: a policy, or `disk_share`.
    LimitReached = "limit_reached";
    /// The conversation's slow mode does not allow another message yet.
    SlowMode = "slow_mode";
    /// The application's filter refused the content. `message` is the filter's own text for the user.
    Filtered = "filtered";
    /// The user is muted in the conversation.
    Muted = "muted";
    /// A user who would become a member is banned from the conversation.
    Banned = "banned";
    /// The conversation is archived.
    Archived = "archived";
    /// The user, or one whom the request names, is a guest.
    Guest = "guest";
    /// This cluster is a site, and only its hub does that.
    NeedsHub = "needs_hub";
    /// The streamed message was stopped.
    ReplyStopped = "reply_stopped";
    /// Another writer has restarted the streamed message.
    ReplyRestarted = "reply_restarted";
    /// The node takes no uploads.
    UploadsOff = "uploads_off";
    /// The file is longer than `values.max_bytes`.
    FileTooLarge = "file_too_large";
    /// The file does not fit in the user's quota.
    OverQuota = "over_quota";
    /// The file's bytes have yet to cross a site's link. They are on their way, so try again later.
    FileWaiting = "file_waiting";
    /// The search text has no letter, digit or emoji.
    SearchNoWord = "search_no_word";
    /// A prefix in the search text is too short.
    SearchShortPrefix = "search_short_prefix";
    /// The search's time range ends before it begins.
    SearchDates = "search_dates";
    /// The page has no sign-in provider.
    NoProvider = "no_provider";
    /// The sign-in provider does not respond.
    ProviderUnavailable = "provider_unavailable";
    /// The sign-in provider did not confirm the sign-in.
    SignInUnconfirmed = "sign_in_unconfirmed";
    /// The sign-in provider did not send a claim that Roost needs, or sent an unusable one.
    ClaimMissing = "claim_missing";
    /// The account is in none of the groups that may sign in.
    NotAdmitted = "not_admitted";
    /// The account's user ID belongs to somebody else.
    UserTaken = "user_taken";
    /// The invitation was used, has expired or was revoked.
    InvitationEnded = "invitation_ended";
    /// The user may no longer sign in.
    AccessEnded = "access_ended";
    /// There was a sign-out since the provider last asked for credentials. Start again with `reauthenticate`.
    CredentialsNeeded = "credentials_needed";
    /// The provider did not confirm that it asked for credentials. Tell the person, and start again with `choose_account`.
    CredentialsNotAsked = "credentials_not_asked";
    /// The provider can ask for credentials, but did not. The person must sign out there.
    ProviderSessionKept = "provider_session_kept";
    /// The user is suspended.
    Suspended = "suspended";
    /// The token was revoked.
    SignedOut = "signed_out";
    /// The token's user was deleted.
    AccountDeleted = "account_deleted";
    /// The token has expired.
    TokenExpired = "token_expired";
    /// The policy `directory` does not let users find each other.
    DirectoryOff = "directory_off";
    /// The signature of a file's URL or of a WeChat callback is wrong.
    WrongSignature = "wrong_signature";
}

response! {
    /// The values that belong to an error's reason.
    pub struct ReasonValues {
        /// With `limit_reached`: the limit's name, such as `user_bytes_per_day`.
        limit: optional(String),
        /// With `file_too_large`: the maximum length of a file.
        max_bytes: optional_number,
    }
}
