//! The causes that callers tell apart within one kind of [`Rejection`].
//!
//! Rejections are stored and sent between nodes, and their bytes never change. So these causes are encoded as their texts,
//! which only this module writes and reads.

use super::Rejection;
use crate::model::UserId;

const STOPPED: &str = "this reply was stopped";
const MUTED: &str = "muted by who runs this conversation";
const ARCHIVED: &str = "this conversation is archived";
const GUEST: &str =
    "a guest reaches only the conversations that an administrator has chosen, and their members";
const NEEDS_HUB: &str = "this site cannot do that; use the hub";
const BANNED_SUFFIX: &str = " is banned from this conversation";
const QUOTA_PREFIX: &str = "`size`: this user's files take ";

/// Why a command was rejected, more exactly than the kind of [`Rejection`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The streaming message was stopped.
    Stopped,
    /// The member is muted.
    Muted,
    /// A new member is banned.
    Banned,
    /// The conversation is archived.
    Archived,
    /// The user, or one whom the command names, is a guest.
    Guest,
    /// The file does not fit in its owner's quota.
    OverQuota,
    /// This cluster is a site, and only its hub does that.
    NeedsHub,
}

impl Rejection {
    pub(crate) fn stopped() -> Self {
        Self::Forbidden(STOPPED.to_owned())
    }

    pub(crate) fn muted() -> Self {
        Self::Forbidden(MUTED.to_owned())
    }

    pub(crate) fn archived() -> Self {
        Self::Forbidden(ARCHIVED.to_owned())
    }

    pub(crate) fn guest() -> Self {
        Self::Forbidden(GUEST.to_owned())
    }

    pub(crate) fn needs_hub() -> Self {
        Self::Forbidden(NEEDS_HUB.to_owned())
    }

    pub(crate) fn banned(user: &UserId) -> Self {
        Self::Forbidden(format!("{user}{BANNED_SUFFIX}"))
    }

    pub(crate) fn over_quota(used_bytes: u64, quota_bytes: u64) -> Self {
        Self::TooLarge(format!("{QUOTA_PREFIX}{used_bytes} of a quota of {quota_bytes} bytes"))
    }

    /// The exact cause, if it is one that callers tell apart.
    pub fn cause(&self) -> Option<Cause> {
        match self {
            Self::Forbidden(why) if why == STOPPED => Some(Cause::Stopped),
            Self::Forbidden(why) if why == MUTED => Some(Cause::Muted),
            Self::Forbidden(why) if why == ARCHIVED => Some(Cause::Archived),
            Self::Forbidden(why) if why == GUEST => Some(Cause::Guest),
            Self::Forbidden(why) if why == NEEDS_HUB => Some(Cause::NeedsHub),
            Self::Forbidden(why) if why.ends_with(BANNED_SUFFIX) => Some(Cause::Banned),
            Self::TooLarge(why) if why.starts_with(QUOTA_PREFIX) => Some(Cause::OverQuota),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_keeps_its_stored_text() {
        let eve = UserId::new("eve").unwrap();
        for (rejection, cause, text) in [
            (Rejection::stopped(), Cause::Stopped, "this reply was stopped"),
            (Rejection::muted(), Cause::Muted, "muted by who runs this conversation"),
            (Rejection::banned(&eve), Cause::Banned, "eve is banned from this conversation"),
            (
                Rejection::over_quota(7, 9),
                Cause::OverQuota,
                "`size`: this user's files take 7 of a quota of 9 bytes",
            ),
        ] {
            assert_eq!((rejection.cause(), rejection.to_string().as_str()), (Some(cause), text));
        }
        assert_eq!(Rejection::Forbidden("only the owner".to_owned()).cause(), None);
    }
}
