//! Readable messages for S3 errors.

use object_store::Error;
use roost_config::quote::{excerpt, remote_error};

/// The code for an object that a lifecycle rule has archived.
pub(super) const ARCHIVED: &str = "InvalidObjectState";

/// A non-retryable S3 error.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(crate) struct PermanentError {
    pub(crate) code: String,
    text: String,
}

impl PermanentError {
    /// Whether it is about one object, which is missing, empty or archived.
    pub(crate) fn is_about_object(&self) -> bool {
        ["NoSuchKey", "InvalidRange", ARCHIVED].contains(&&*self.code)
    }
}

/// The text of an XML element.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    xml.split_once(&format!("<{name}>"))?.1.split('<').next()
}

/// The service's own code and message in a response, to follow a sentence.
pub(super) fn quote(xml: &str) -> String {
    let code = element(xml, "Code").map(|code| format!(" ({})", excerpt(code)));
    let message = element(xml, "Message")
        .filter(|it| !it.is_empty())
        .map(|it| format!(": {}", remote_error(it)));
    code.into_iter().chain(message).collect()
}

/// S3's code for an error, with what it means. The library's text differs for each request, and hides the code at its end.
pub(super) fn explain(error: &Error) -> PermanentError {
    let text = error.to_string();
    let code = element(&text, "Code");
    let meaning = match (code, error) {
        (Some(ARCHIVED), _) => "the object is archived; restore it in the bucket",
        (Some("NoSuchKey"), _) => "the object was not found",
        (Some("NoSuchBucket"), _) => "the bucket does not exist",
        (
            Some("InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken" | "InvalidToken"),
            _,
        ) => "the credentials are rejected; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        (Some("RequestTimeTooSkewed"), _) => "this node's clock is wrong",
        (Some("AuthorizationHeaderMalformed" | "PermanentRedirect"), _) => {
            "the region is wrong; check AWS_REGION"
        }
        (Some("AccessDenied"), _)
        | (_, Error::PermissionDenied { .. } | Error::Unauthenticated { .. }) => {
            "permission denied"
        }
        (Some(_), _) => "the request was refused",
        (None, Error::NotFound { .. }) => "this address is unknown there; check AWS_ENDPOINT",
        (None, _) => &remote_error(text.trim_start_matches("Generic S3 error: ")),
    };
    PermanentError {
        code: code.unwrap_or_default().to_owned(),
        text: format!("{meaning}{}", quote(&text)),
    }
}
