//! One request to a sender's push service, and what its response means.

use std::time::Duration;

use roost_outbound::{Problem, Scope, is_temporary};

use super::notification::Notification;
use super::settings::Credentials;
use super::{apns, fcm, web};
use crate::PushSenders;
use crate::needs::EdgeOptions;
use crate::needs::outbound::Answer;

/// Why a push service did not accept a notification.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The token was invalid at this time, in milliseconds since the Unix epoch, or will never work again.
    #[error("the token is no longer valid: {0}")]
    InvalidToken(String, Option<u64>),
    /// This notification will never be accepted. The cause may be the sender's settings, so the token stays.
    #[error("{0}")]
    Refused(Problem),
    /// Nothing will be accepted with these credentials.
    #[error("the credentials were rejected: {0}")]
    Credentials(Problem),
    /// A temporary failure, with the minimum retry delay.
    #[error("{0}")]
    Temporary(Problem, Duration),
    /// Like `Temporary`, but the device may be sent other notifications meanwhile.
    #[error("{0}")]
    Deferred(Problem, Duration),
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Temporary(Problem::new(Scope::Request, why, "See this node's log"), Duration::ZERO)
    }
}

impl From<roost_outbound::Error> for Failure {
    fn from(why: roost_outbound::Error) -> Self {
        Self::Temporary(why.into(), Duration::ZERO)
    }
}

pub(super) fn unusable_token(why: String) -> Failure {
    Failure::Refused(Problem::new(
        Scope::Device,
        why,
        "Check the sender's kind and --hosts against what devices register",
    ))
}

/// Determines an error's scope and remedy. `code` is the push service's error code.
pub(super) fn problem(answer: &Answer, code: &str) -> Problem {
    let mut problem = Problem::of_status(Scope::Request, describe(answer, code), answer.status);
    (problem.scope, problem.remedy) = match code {
        "BadDeviceToken" => (
            Scope::Device,
            "The tokens may be of the other APNs environment: only development builds need --sandbox",
        ),
        "DeviceTokenNotForTopic" => (Scope::Device, "Set --topic to the app's bundle ID"),
        "BadTopic" | "TopicDisallowed" => (Scope::Settings, "Set --topic to the app's bundle ID"),
        "ExpiredProviderToken" => (Scope::Service, "Correct this node's clock"),
        "SENDER_ID_MISMATCH" => {
            (Scope::Device, "Use a service account of the app's Firebase project")
        }
        "THIRD_PARTY_AUTH_ERROR" => (
            Scope::Settings,
            "Upload a valid APNs or Web Push key in the Firebase project's settings",
        ),
        "BadJwtToken" => (
            Scope::Settings,
            "Set --subject to an address at a public domain, not localhost, and check this node's clock",
        ),
        _ if problem.is_rejection => {
            (Scope::Settings, "Check them in the vendor's console, and run `roost push set` again")
        }
        _ if is_temporary(answer.status) => return problem,
        _ => (Scope::Device, problem.remedy),
    };
    problem.is_rejection = problem.scope <= Scope::Service;
    problem
}

/// Classifies a response from any of the three services.
pub(super) fn classify(answer: &Answer, code: &str) -> Result<(), Failure> {
    if answer.status.is_success() {
        return Ok(());
    }
    // Microsoft's service throttles with 406.
    let is_retryable = is_temporary(answer.status) || answer.status == 406 || code == "IdleTimeout";
    Err(match problem(answer, code) {
        why if why.is_rejection => Failure::Credentials(why),
        why if is_retryable => Failure::Temporary(why, answer.retry_after.unwrap_or_default()),
        why => Failure::Refused(why),
    })
}

pub(super) fn describe(answer: &Answer, code: &str) -> String {
    format!("the push service returned {} {code}", answer.status.as_u16()).trim_end().to_owned()
}

/// A sender's client.
pub(crate) enum Transport {
    WebPush(web::Client),
    Apns(apns::Client),
    Fcm(fcm::Client),
}

impl Transport {
    pub(crate) fn new(service: &PushSenders, credentials: Credentials) -> Result<Self, String> {
        match credentials {
            Credentials::WebPush(web) => web::Client::new(service, web).map(Self::WebPush),
            Credentials::Apns(apns) => apns::Client::new(service, apns).map(Self::Apns),
            Credentials::Fcm(fcm) => fcm::Client::new(service, fcm).map(Self::Fcm),
        }
    }

    /// The service that a token leads to.
    pub(super) fn destination(&self, token: &str) -> String {
        match self {
            Self::WebPush(client) => client.destination(token),
            Self::Apns(_) => "APNs".to_owned(),
            Self::Fcm(_) => "FCM".to_owned(),
        }
    }

    /// Asks the service whether it accepts the credentials, where that is possible without a notification.
    pub(crate) async fn check(&self) -> Result<(), Failure> {
        match self {
            Self::Fcm(client) => client.access_token(None).await.map(drop),
            Self::WebPush(_) | Self::Apns(_) => Ok(()),
        }
    }

    pub(crate) async fn send(
        &self,
        token: &str,
        notification: &Notification,
    ) -> Result<(), Failure> {
        match self {
            Self::WebPush(client) => client.send(token, notification).await,
            Self::Apns(client) => client.send(token, notification).await,
            Self::Fcm(client) => client.send(token, notification).await,
        }
    }
}

/// Says why a sender with these credentials cannot use a token.
pub(crate) fn check_token(
    options: &EdgeOptions,
    credentials: &Credentials,
    token: &str,
) -> Result<(), String> {
    match credentials {
        Credentials::WebPush(settings) => web::check_token(options, settings, token),
        Credentials::Apns(_) => apns::check_token(token),
        Credentials::Fcm(_) => Ok(()),
    }
}
