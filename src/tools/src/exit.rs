//! Exit codes: one for each cause that a script can act on.
//!
//! They are listed in `roost --help` ([`CODES`]) and `docs/command-line.md`.

use roost_client::ClientError;
use roost_client::protocol::{CloseCode, ErrorCode};
use roost_config::ConfigError;

use super::api::ApiError;

/// The exit code section of `roost --help`.
pub const CODES: &str = "\
Exit codes:
  0  success
  1  other failure
  2  invalid command line
  3  no node answers, or none can serve now
  4  the token or keys are invalid or lack the rights
  5  refused: not found, or not allowed in the current state
  6  timeout: the request may have taken effect
  7  nodes are down, or their data is inconsistent
  8  invalid configuration
  130, 143  interrupted by Ctrl-C or SIGTERM";

/// Why a command failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// None of the others.
    Other,
    /// The arguments contradict each other.
    Usage,
    /// No node responds or can serve now. The request had no effect.
    Unreachable,
    /// The token is missing, invalid, expired or lacks the rights.
    Unauthorized,
    /// A node rejected the request permanently.
    Refused,
    /// The request may have taken effect.
    Unknown,
    /// The cluster is unhealthy.
    Unhealthy,
    /// The configuration is invalid.
    Settings,
    /// Interrupted by this signal.
    Signal(u8),
}

impl Cause {
    fn code(self) -> u8 {
        match self {
            Self::Other => 1,
            Self::Usage => 2,
            Self::Unreachable => 3,
            Self::Unauthorized => 4,
            Self::Refused => 5,
            Self::Unknown => 6,
            Self::Unhealthy => 7,
            Self::Settings => 8,
            Self::Signal(number) => 128 + number,
        }
    }

    /// Maps a protocol error code to a cause.
    pub fn of(code: ErrorCode) -> Self {
        match code {
            ErrorCode::Unauthorized | ErrorCode::Forbidden => Self::Unauthorized,
            code if code.outcome_unknown() => Self::Unknown,
            code if code.retry() => Self::Unreachable,
            _ => Self::Refused,
        }
    }
}

/// An error with an explicit exit cause.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub(crate) cause: Cause,
    message: String,
}

impl Failure {
    /// Creates an error with a human-readable message.
    pub fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: message.into() }
    }
}

/// The exit code for an error.
pub fn code(error: &anyhow::Error) -> u8 {
    error.chain().find_map(cause).unwrap_or(Cause::Other).code()
}

fn cause(error: &(dyn std::error::Error + 'static)) -> Option<Cause> {
    if let Some(failure) = error.downcast_ref::<Failure>() {
        return Some(failure.cause);
    }
    if let Some(error) = error.downcast_ref::<ClientError>() {
        return Some(of_client(error));
    }
    if let Some(error) = error.downcast_ref::<ApiError>() {
        return Some(match error {
            ApiError::Refused { code, .. } => Cause::of(ErrorCode::from_text(code)),
            ApiError::NoAnswer(_) => Cause::Unreachable,
            ApiError::Unexpected { .. } | ApiError::Changed => Cause::Other,
        });
    }
    error.is::<ConfigError>().then_some(Cause::Settings)
}

fn of_client(error: &ClientError) -> Cause {
    match error {
        ClientError::Refused(error) => Cause::of(error.code),
        ClientError::Closed(reason) if reason.code == Some(CloseCode::Unauthorized) => {
            Cause::Unauthorized
        }
        ClientError::Closed(reason) if reason.code == Some(CloseCode::Replaced) => Cause::Other,
        ClientError::Closed(_) | ClientError::Connect { .. } => Cause::Unreachable,
        ClientError::Invalid(_) => Cause::Other,
        error if error.outcome_unknown() => Cause::Unknown,
        _ => Cause::Other,
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Context as _;
    use roost_client::protocol::ErrorBody;

    use super::*;

    #[test]
    fn a_cause_is_found_below_added_context() {
        let refused = |code| ClientError::Refused(ErrorBody::new(code, "no"));
        for (error, code) in [
            (anyhow::anyhow!("anything"), 1),
            (ClientError::DeadlineExceeded.into(), 6),
            (refused(ErrorCode::NotAMember).into(), 5),
            (refused(ErrorCode::Forbidden).into(), 4),
            (refused(ErrorCode::Overloaded).into(), 3),
            (ConfigError::Invalid("x".into()).into(), 8),
            (Failure::new(Cause::Signal(15), "stopped").into(), 143),
        ] {
            assert_eq!(super::code(&error), code, "{error}");
            let error = Err::<(), _>(error).context("more").unwrap_err().context("and more");
            assert_eq!(super::code(&error), code);
        }
    }
}
