//! One call of a webhook, signed by the Standard Webhooks specification.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use hmac::{Hmac, KeyInit as _, Mac as _};
use reqwest::StatusCode;
use reqwest::header::CONTENT_TYPE;
use roost_cluster::host::unix_ms;
use roost_outbound::{Client, Error, Network, Problem, Profile, Scope, post};
use sha2::Sha256;

use crate::limits::MAX_RECEIVER_RESPONSE_BYTES;
use crate::{EdgeOptions, outbound};

/// The prefix of a secret, before its base64.
const SECRET_PREFIX: &str = "whsec_";
/// Timeout for a stalled transfer.
const STALL_TIMEOUT: Duration = Duration::from_secs(20);

/// A new secret.
pub(crate) fn new_secret() -> String {
    format!("{SECRET_PREFIX}{}", STANDARD.encode(rand::random::<[u8; 32]>()))
}

/// Decodes a secret's key; a secret in another format is used as it is.
fn key(secret: &str) -> Vec<u8> {
    let encoded = secret.strip_prefix(SECRET_PREFIX).and_then(|text| STANDARD.decode(text).ok());
    encoded.unwrap_or_else(|| secret.as_bytes().to_vec())
}

/// The signature header, with one signature per secret, so that a receiver can rotate at any time.
fn signatures(secrets: &[String], id: &str, seconds: u64, body: &str) -> String {
    let signed = secrets.iter().filter_map(|secret| {
        let mut mac = Hmac::<Sha256>::new_from_slice(&key(secret)).ok()?;
        mac.update(format!("{id}.{seconds}.{body}").as_bytes());
        Some(format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes())))
    });
    signed.collect::<Vec<_>>().join(" ")
}

/// Calls webhooks; cheap to clone.
#[derive(Clone)]
pub(crate) enum Caller {
    /// Calls over the network.
    Http(Arc<Client>),
    /// Calls a function, in the simulation.
    Local(LocalReceiver),
}

/// Takes webhook calls without a network. It gets a call's URL, id and body, and returns the response body, or the
/// HTTP status of a failure.
pub type LocalReceiver =
    Arc<dyn Fn(&str, &str, &str) -> BoxFuture<'static, Result<Vec<u8>, u16>> + Send + Sync>;

/// An outgoing webhook request.
pub(crate) struct Call<'a> {
    pub(crate) url: &'a str,
    pub(crate) secrets: &'a [String],
    pub(crate) id: &'a str,
    pub(crate) body: String,
    /// Whether to read the response body.
    pub(crate) expects_body: bool,
}

/// Why a call failed, or its response is unusable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    #[error("the endpoint returned 410 Gone")]
    Gone,
    #[error("the endpoint returned 413 Payload Too Large")]
    TooLarge,
    /// The receiver accepted the call, but its response is too long.
    #[error("the response is longer than {MAX_RECEIVER_RESPONSE_BYTES} bytes")]
    ResponseTooLong,
    /// A temporary failure, with the minimum retry delay.
    #[error("{why}")]
    Other { why: Problem, retry_after: Duration },
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        let why = Problem::new(Scope::Request, why, "Check the receiver's log, and this node's");
        Self::Other { why, retry_after: Duration::ZERO }
    }
}

impl From<Error> for Failure {
    fn from(why: Error) -> Self {
        match why {
            Error::TooLong(_) => Self::ResponseTooLong,
            why => Self::Other { why: why.into(), retry_after: Duration::ZERO },
        }
    }
}

impl Failure {
    pub(crate) fn problem(&self) -> Problem {
        match self {
            Self::Other { why, .. } => why.clone(),
            _ => {
                Problem::new(Scope::Request, self.to_string(), "Check the receiver and its limits")
            }
        }
    }
}

impl Caller {
    pub(crate) fn new(network: &Network, options: &EdgeOptions) -> Result<Self, String> {
        let profile = Profile::own(outbound::receivers(options), STALL_TIMEOUT);
        Ok(Self::Http(Arc::new(Client::new(network, profile)?)))
    }

    /// Calls a webhook. Returns the response body, if one is expected.
    pub(crate) async fn attempt(&self, call: Call<'_>) -> Result<Vec<u8>, Failure> {
        let http = match self {
            Self::Http(http) => http,
            Self::Local(receiver) => {
                let answer = receiver(call.url, call.id, &call.body).await;
                return answer.map_err(|status| match status {
                    413 => Failure::TooLarge,
                    _ => format!("the endpoint returned {status}").into(),
                });
            }
        };
        let seconds = unix_ms() / 1_000;
        let signature = signatures(call.secrets, call.id, seconds, &call.body);
        let request = post(call.url)
            .header(CONTENT_TYPE, "application/json")
            .header("webhook-id", call.id)
            .header("webhook-timestamp", seconds)
            .header("webhook-signature", signature)
            .body(call.body);
        // A filter gets no later attempt, and a user waits for a bot's reply.
        let mut answer = match call.expects_body {
            true => http.send_repeatable(request).await?,
            false => http.send(request).await?,
        };
        match answer.head.status() {
            StatusCode::GONE => Err(Failure::Gone),
            StatusCode::PAYLOAD_TOO_LARGE => Err(Failure::TooLarge),
            status if !status.is_success() => {
                let why = Problem::of_status(
                    Scope::Service,
                    format!("the endpoint returned {status}"),
                    status,
                );
                Err(Failure::Other { why, retry_after: answer.retry_after().unwrap_or_default() })
            }
            _ if !call.expects_body => Ok(Vec::new()),
            _ => Ok(answer.read(MAX_RECEIVER_RESPONSE_BYTES).await?.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of the specification's own libraries.
    #[test]
    fn calls_are_signed_as_the_specification_says() {
        let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw".to_owned();
        let found = signatures(
            &[secret],
            "msg_p5jXN8AQM9LWM0D4loKWxJek",
            1_614_265_330,
            "{\"test\": 2432232314}",
        );
        assert_eq!(found, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }
}
