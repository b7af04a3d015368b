//! Caches an external service's access token. Concurrent callers share one fetch, and the token is renewed before it
//! expires.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// A token is renewed this long before it expires, or at half of a shorter lifetime.
const RENEWAL_MARGIN: Duration = Duration::from_secs(4 * 60);
/// The longest that a token is used.
const MAX_LIFETIME: Duration = Duration::from_secs(2 * 60 * 60);
/// How long a failure is cached, so that callers do not each wait for their own.
const FAILURE_TTL: Duration = Duration::from_secs(1);

/// The last result of fetching a token, and until when it is used.
pub struct AccessToken<E>(Mutex<Option<(Result<String, E>, Instant)>>);

impl<E> Default for AccessToken<E> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<E: Clone> AccessToken<E> {
    /// Returns the cached token, unless it has expired or is the `rejected` one. Otherwise awaits `fetch` for a new
    /// token and its lifetime.
    pub async fn get(
        &self,
        rejected: Option<&str>,
        fetch: impl Future<Output = Result<(String, Duration), E>>,
    ) -> Result<String, E> {
        let mut cached = self.0.lock().await;
        if let Some((result, until)) = &*cached
            && Instant::now() < *until
            && !result.as_ref().is_ok_and(|token| Some(token.as_str()) == rejected)
        {
            return result.clone();
        }
        let (result, ttl) = match fetch.await {
            Ok((token, lifetime)) => {
                (Ok(token), (lifetime - RENEWAL_MARGIN.min(lifetime / 2)).min(MAX_LIFETIME))
            }
            Err(why) => (Err(why), FAILURE_TTL),
        };
        *cached = Some((result.clone(), Instant::now() + ttl));
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_token_is_fetched_again_only_when_it_is_old_or_rejected() {
        let token = AccessToken::<()>::default();
        let fetch = async |name: &str| Ok((name.to_owned(), Duration::from_secs(3_600)));
        assert_eq!(token.get(None, fetch("a")).await.unwrap(), "a");
        assert_eq!(token.get(Some("older"), fetch("b")).await.unwrap(), "a");
        assert_eq!(token.get(Some("a"), fetch("b")).await.unwrap(), "b");
        tokio::time::sleep(Duration::from_secs(55 * 60)).await;
        assert_eq!(token.get(None, fetch("c")).await.unwrap(), "b");
        tokio::time::sleep(Duration::from_secs(2 * 60)).await;
        assert_eq!(token.get(None, fetch("c")).await.unwrap(), "c");
    }
}
