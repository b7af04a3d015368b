//! The HTTP client for services that the node's own settings name: the ACME directory and identity providers.

use std::error::Error;
use std::time::Duration;

use reqwest::{Client, Proxy};

use super::EdgeOptions;
use super::events::call::public_client;

/// A client that uses `outbound_proxy`, if that is set, and gives each request this much time.
pub(crate) fn client(options: &EdgeOptions, timeout: Duration) -> reqwest::Result<Client> {
    let mut http = public_client().timeout(timeout);
    if let Some(proxy) = &options.outbound_proxy {
        http = http.proxy(Proxy::all(proxy.clone())?);
    }
    http.build()
}

/// An error with its root cause, which is the part that names a refused connection or an unknown certificate.
pub(crate) fn with_cause(error: &(dyn Error + 'static)) -> String {
    match std::iter::successors(error.source(), |&cause| cause.source()).last() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}
