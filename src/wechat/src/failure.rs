//! Classifies WeChat API errors.

use std::time::Duration;

use roost_api::wechat::Held;
use roost_outbound::{Error, Problem, Scope};
use roost_protocol::ErrorBody;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    #[error("WeChat returned error {0}{meaning}", meaning = classify_code(*.0).1)]
    Code(i64),
    /// An error code from the access token request, which is not specific to a follower.
    #[error("{}", Self::Code(*.0))]
    NoToken(i64),
    /// A temporary failure, with the minimum retry delay.
    #[error("{0}")]
    Temporary(Problem, Duration),
    /// A failure that may be permanent.
    #[error("{0}")]
    Other(String),
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Other(why)
    }
}

impl From<Error> for Failure {
    fn from(why: Error) -> Self {
        match why {
            Error::TooLong(_) => Self::Other(why.to_string()),
            why => Self::Temporary(why.into(), Duration::ZERO),
        }
    }
}

/// An error code's scope, cause and remedy.
fn classify_code(code: i64) -> (Scope, &'static str, &'static str) {
    use Scope::{Device, Request, Service, Settings};
    const SET: &str = "Check it in WeChat's console, and run `roost wechat set` again";
    const CONSOLE: &str = "See the account's status and permissions in WeChat's console";
    const ALLOW: &str =
        "Allow the address of every node, or of outbound_proxy, in WeChat's console";
    match code {
        -1 => (Request, ": it is busy", "Wait; the requests are retried"),
        40013 => (Settings, ": the AppID is wrong", SET),
        40001 | 40125 => (Settings, ": the AppSecret is wrong", SET),
        40243 => (Settings, ": the AppSecret is frozen", "Unfreeze it in WeChat's console"),
        40164 | 61004 => {
            (Settings, ": this node's address is not on the account's IP allow-list", ALLOW)
        }
        89501 | 89503 | 89506 | 89507 => {
            (Settings, ": the account's administrator has not confirmed this node's address", ALLOW)
        }
        48001 => {
            (Settings, ": the account lacks permission; only verified accounts can reply", CONSOLE)
        }
        48004 | 50001 | 50002 | 50004 | 50007 => (Settings, ": the account is restricted", CONSOLE),
        40014 | 42001 => (
            Service,
            ": the access token is invalid",
            "Stop other programs from forcing its renewal",
        ),
        45009 | 45011 => (
            Service,
            ": the account's quota of requests is used up",
            "Wait, or reset the quota in WeChat's console",
        ),
        43019 => (Device, ": the follower is on the account's blacklist", CONSOLE),
        87014 => (Device, ": the content was refused", "Check what the account sends"),
        _ => (Device, "", "Look up the code in WeChat's documentation"),
    }
}

impl Failure {
    /// For a file that the cluster could not read or store.
    pub(super) fn of_cluster(why: ErrorBody) -> Self {
        if !why.retry {
            return Self::Other(why.message);
        }
        Self::Temporary(
            Problem::new(Scope::Request, why.message, "See the cluster's other warnings"),
            Duration::ZERO,
        )
    }

    fn code(&self) -> i64 {
        if let Self::Code(code) | Self::NoToken(code) = self { *code } else { 0 }
    }

    /// The setting that this error shows to be invalid.
    pub(crate) fn wrong_field(&self) -> Option<&'static str> {
        match self.code() {
            40013 => Some("app_id"),
            40001 | 40125 => Some("secret"),
            _ => None,
        }
    }

    /// The problem to report to the operator.
    pub(super) fn problem(&self) -> Problem {
        let (scope, _, remedy) = classify_code(self.code());
        let mut problem = match self {
            Self::Temporary(why, _) => return why.clone(),
            Self::Other(why) => Problem::new(
                Scope::Request,
                why,
                "Check the bridge's URL, max_file_size and file_quota",
            ),
            Self::NoToken(_) => Problem::new(scope.min(Scope::Service), self.to_string(), remedy),
            Self::Code(_) => Problem::new(scope, self.to_string(), remedy),
        };
        problem.is_rejection = scope == Scope::Settings;
        problem
    }

    /// The least pause before the next attempt. WeChat counts requests by the minute.
    pub(super) fn pause(&self) -> Duration {
        match self {
            Self::Temporary(_, pause) => *pause,
            _ => Duration::from_secs(if self.code() == 45011 { 60 } else { 0 }),
        }
    }

    /// Whether the error lasts only until an outage ends or an administrator acts. Others get only a few retries.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Temporary(..) | Self::NoToken(_))
            || classify_code(self.code()).0 < Scope::Device
    }

    /// Why nothing reaches this follower until the follower writes again.
    pub(super) fn holds(&self) -> Option<Held> {
        let Self::Code(code) = self else { return None };
        match code {
            45015 => Some(Held::WindowClosed),
            45047 => Some(Held::AllowanceSpent),
            40003 | 43004 | 43019 | 48002 => Some(Held::Unreachable),
            _ => None,
        }
    }

    /// Whether this text or picture will never be accepted.
    pub(super) fn is_content_error(&self) -> bool {
        matches!(
            self,
            Self::Code(40004..=40009 | 40033 | 40137 | 44001..=44004 | 45001 | 45002 | 87014)
        )
    }
}
