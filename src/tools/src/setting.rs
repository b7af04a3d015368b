//! Changing a part of a cluster setting over HTTP without losing somebody else's change of another part.

use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::api::{Api, ApiError};
use super::connect::PATIENCE;

/// The longest pause after a conflict, in milliseconds.
const LONGEST_PAUSE_MS: u64 = 50;

/// Reads a setting at `shown`, and writes what `change` makes of it to `set` if it has not changed meanwhile;
/// otherwise again. Returns the answer to the write.
pub(crate) async fn change<T: DeserializeOwned>(
    api: &Api,
    (shown, set): (&str, &str),
    change: impl Fn(T) -> anyhow::Result<Value>,
) -> anyhow::Result<Bytes> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let read = api.call(0, Method::GET, shown, None, Instant::now() + PATIENCE).await?;
        let known = serde_json::from_slice(&read.body).context("invalid response from the node")?;
        let wanted = Some(Bytes::from(change(known)?.to_string()));
        let api = api.if_match(read.tag);
        match api.call(read.node, Method::PUT, set, wanted, Instant::now() + PATIENCE).await {
            Err(ApiError::Changed) if Instant::now() < deadline => {}
            Err(ApiError::Changed) => {
                bail!("this setting keeps being changed concurrently: try again")
            }
            answer => return Ok(answer?.body),
        }
        sleep(Duration::from_millis(rand::random_range(0..LONGEST_PAUSE_MS))).await;
    }
}
