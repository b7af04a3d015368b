//! Constructors for the reference model's rejections. Their messages are empty, since only the kind is compared.

use roost_storage::command::{Outcome, Rejection, Reply};

pub(super) fn no_conversation() -> Rejection {
    Rejection::NotFound("conversation".to_owned())
}

/// Rejections are compared by kind; the texts are for people.
pub(crate) fn kind(outcome: &Outcome) -> Outcome {
    let plain = |rejection| match rejection {
        Rejection::BadRequest(_) => bad_request(),
        Rejection::Forbidden(_) => forbidden(),
        Rejection::TooLarge(_) => too_large(),
        Rejection::NotYet(_) => unsupported_version(),
        other => other,
    };
    match outcome.clone() {
        Ok(Reply::Refused(all)) => Ok(Reply::Refused(all.into_iter().map(plain).collect())),
        other => other.map_err(plain),
    }
}

pub(super) fn bad_request() -> Rejection {
    Rejection::BadRequest(String::new())
}

pub(super) fn forbidden() -> Rejection {
    Rejection::Forbidden(String::new())
}

pub(super) fn unsupported_version() -> Rejection {
    Rejection::NotYet(0)
}

pub(super) fn too_large() -> Rejection {
    Rejection::TooLarge(String::new())
}
