//! Read-modify-write of a cluster setting over HTTP, without losing concurrent changes.

use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tokio::time::{Instant, sleep};

use super::api::{Api, ApiError};
use super::connect::CALL_TIMEOUT;

/// The longest pause after a conflict, in milliseconds.
const MAX_BACKOFF_MS: u64 = 50;

/// Reads a setting from the path `get_path`, applies `change`, and writes it conditionally to the path `put_path`, retrying on
/// conflict. Returns the write's response. Fields that `T` lacks, such as a later release's, are written back unchanged;
/// a node ignores read-only ones.
pub(crate) async fn change<T: Serialize + DeserializeOwned, R: DeserializeOwned>(
    api: &Api,
    (get_path, put_path): (&str, &str),
    change: impl Fn(&mut T) -> anyhow::Result<()>,
) -> anyhow::Result<R> {
    let deadline = Instant::now() + CALL_TIMEOUT;
    loop {
        let read = api.call(0, Method::GET, get_path, None, Instant::now() + CALL_TIMEOUT).await?;
        let requested = Some(changed(&read.body, &change)?);
        let api = api.if_match(read.headers.get(reqwest::header::ETAG).cloned());
        match api
            .call(read.node, Method::PUT, put_path, requested, Instant::now() + CALL_TIMEOUT)
            .await
        {
            Err(ApiError::Changed) if Instant::now() < deadline => {}
            Err(ApiError::Changed) => {
                bail!("this setting keeps being changed concurrently: try again")
            }
            answer => return Ok(api.decode(&answer?)?),
        }
        sleep(Duration::from_millis(rand::random_range(0..MAX_BACKOFF_MS))).await;
    }
}

/// Parses a boolean setting.
pub(crate) fn yes_or_no(value: &str) -> anyhow::Result<bool> {
    match value.to_lowercase().as_str() {
        "yes" | "true" | "on" => Ok(true),
        "no" | "false" | "off" | "none" => Ok(false),
        _ => bail!("expected yes or no"),
    }
}

fn changed<T: Serialize + DeserializeOwned>(
    read: &[u8],
    change: impl Fn(&mut T) -> anyhow::Result<()>,
) -> anyhow::Result<Bytes> {
    let invalid = "invalid response from the node";
    let mut fields: Map<String, Value> = serde_json::from_slice(read).context(invalid)?;
    let mut setting: T = serde_json::from_slice(read).context(invalid)?;
    change(&mut setting)?;
    if let Value::Object(known) = serde_json::to_value(setting)? {
        fields.extend(known);
    }
    Ok(serde_json::to_vec(&fields)?.into())
}

#[cfg(test)]
mod tests {
    use roost_api::queues::QueueLimits;

    use super::*;

    #[test]
    fn unknown_fields_are_written_back() {
        let written = changed(br#"{"items":1,"later":true,"ms":2}"#, |limits: &mut QueueLimits| {
            limits.items = None;
            Ok(())
        });
        assert_eq!(written.unwrap(), r#"{"items":null,"later":true,"ms":2}"#);
    }
}
