//! Maps rejections and failures to client errors.

use roost_cluster::SubmitError;
use roost_config::quote::abridge;
use roost_protocol::{ErrorBody, ErrorCode, Reason, ReasonValues, build};
use roost_storage::Fault;
use roost_storage::command::{Cause, Rejection};

/// How long a client should wait before it tries again at an overloaded node, in milliseconds.
pub const OVERLOADED_RETRY_MS: u64 = 500;

/// Retry delay when a disk is full, in milliseconds.
const DISK_FULL_RETRY_MS: u64 = 5_000;

/// An error with the code's default `retry` flag, and a message of bounded length.
pub fn error(code: ErrorCode, message: impl Into<String>) -> ErrorBody {
    ErrorBody::new(code, abridge(message.into()))
}

/// A `bad_request`.
pub fn bad_request(message: impl Into<String>) -> ErrorBody {
    error(ErrorCode::BadRequest, message)
}

/// A `rate_limited` at one of a user's limits. The SDKs of 0.1.5 read the limit's name from the start of the message.
pub(crate) fn limit_reached(limit: &str, explanation: &str) -> ErrorBody {
    error(ErrorCode::RateLimited, format!("{limit}: {explanation}"))
        .because(Reason::LimitReached)
        .with_values(build!(ReasonValues { limit: Some(limit.to_owned()) }))
}

/// The error for a backend that requests a connection-only operation.
pub(crate) fn needs_connection() -> ErrorBody {
    bad_request("this operation is only available to connected devices")
}

/// Adds a field's name to an error.
pub fn field<T>(name: &str, read: Result<T, ErrorBody>) -> Result<T, ErrorBody> {
    read.map_err(|why| ErrorBody { message: format!("`{name}`: {}", why.message), ..why })
}

/// Converts a failed command or read barrier into a client error.
pub fn submit_error(why: &SubmitError) -> ErrorBody {
    match why {
        SubmitError::Rejected(rejection) => rejected(rejection),
        // Another node will do: the client may retry there.
        SubmitError::NotAvailable | SubmitError::Stopped => {
            error(ErrorCode::NotAvailable, why.to_string())
        }
        SubmitError::DeadlineExceeded => error(ErrorCode::DeadlineExceeded, why.to_string()),
        SubmitError::Overloaded => {
            error(ErrorCode::Overloaded, why.to_string()).after_ms(OVERLOADED_RETRY_MS)
        }
        SubmitError::NoDiskSpace(_) => {
            error(ErrorCode::Overloaded, why.to_string()).after_ms(DISK_FULL_RETRY_MS)
        }
        SubmitError::RateLimited => {
            error(ErrorCode::RateLimited, why.to_string()).after_ms(OVERLOADED_RETRY_MS)
        }
    }
}

fn rejected(rejection: &Rejection) -> ErrorBody {
    let code = match rejection {
        Rejection::BadRequest(_) => ErrorCode::BadRequest,
        Rejection::Forbidden(_) => ErrorCode::Forbidden,
        // Not `rate_limited`, at which an outbox would hold back the user's other conversations.
        Rejection::TooSoon(ms) => {
            return error(ErrorCode::Forbidden, rejection.to_string())
                .because(Reason::SlowMode)
                .after_ms(*ms);
        }
        Rejection::Outdated => ErrorCode::AlreadyExists,
        Rejection::NotAMember => ErrorCode::NotAMember,
        Rejection::NotFound(_) => ErrorCode::NotFound,
        Rejection::ClientIdReused => ErrorCode::ClientIdReused,
        Rejection::TooLarge(_) => ErrorCode::TooLarge,
        Rejection::NotYet(_) | Rejection::Changed => ErrorCode::NotAvailable,
        Rejection::Blocked(_) => ErrorCode::Blocked,
    };
    let reason = rejection.cause().map(|cause| match cause {
        Cause::Stopped => Reason::ReplyStopped,
        Cause::Muted => Reason::Muted,
        Cause::Banned => Reason::Banned,
        Cause::Archived => Reason::Archived,
        Cause::Guest => Reason::Guest,
        Cause::OverQuota => Reason::OverQuota,
        Cause::NeedsHub => Reason::NeedsHub,
    });
    ErrorBody { reason, ..error(code, rejection.to_string()) }
}

/// Logs a store fault, and returns a generic error. The node stops by itself.
pub(crate) fn fault(fault: &Fault) -> ErrorBody {
    tracing::error!(%fault, "reading the store failed");
    error(ErrorCode::Internal, "this node cannot read its store")
}

/// The error for a reply that does not match its command.
pub(crate) fn unexpected_reply() -> ErrorBody {
    error(ErrorCode::Internal, "unexpected reply")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_has_its_code() {
        let code = |why: SubmitError| submit_error(&why).code;
        assert_eq!(code(Rejection::NotAMember.into()), ErrorCode::NotAMember);
        assert_eq!(code(Rejection::ClientIdReused.into()), ErrorCode::ClientIdReused);
        assert_eq!(code(Rejection::NotFound("conversation".into()).into()), ErrorCode::NotFound);
        assert_eq!(code(Rejection::TooLarge("x".into()).into()), ErrorCode::TooLarge);
        assert_eq!(code(Rejection::Forbidden("x".into()).into()), ErrorCode::Forbidden);
        assert_eq!(code(Rejection::BadRequest("x".into()).into()), ErrorCode::BadRequest);
        assert_eq!(code(SubmitError::Stopped), ErrorCode::NotAvailable);
    }

    #[test]
    fn transient_errors_are_retryable() {
        for why in [
            SubmitError::NotAvailable,
            SubmitError::DeadlineExceeded,
            SubmitError::Overloaded,
            SubmitError::RateLimited,
            SubmitError::NoDiskSpace(1),
            SubmitError::Stopped,
        ] {
            assert!(submit_error(&why).retry, "{why}");
        }
        assert!(!submit_error(&Rejection::NotAMember.into()).retry);
    }
}
