//! Reading and changing the settings of the [message filter](crate::filter).

use roost_api::Removed;
use roost_api::filter::{FilterSet, FilterStatus, NewFilter, Otherwise};
use roost_protocol::{ErrorBody, ErrorCode};

use super::Settings;
use crate::errors::{bad_request, error};
use crate::limits::MAX_FILTER_TIMEOUT_MS;
use crate::settings::active;
use crate::settings::change::change;
use crate::webhooks::admin::{rotate, validate_url};
use crate::webhooks::delivery::new_secret;
use crate::{Admin, Service};

const DEFAULT_TIMEOUT_MS: u64 = 1_000;

impl Service {
    /// The filter's settings, and its health at this node.
    pub async fn filter_status(&self, _: &Admin) -> Result<FilterStatus, ErrorBody> {
        let fresh = active::fresh(self, self.deadline()).await?;
        let Settings { url, timeout_ms, otherwise, back_ends: backends, kinds, secrets: _ } =
            fresh.filter.clone().ok_or_else(missing)?;
        let status = self.filter.status();
        let (is_circuit_open, last_error) = (status.is_breaker_open(), status.error);
        Ok(FilterStatus {
            url,
            timeout_ms,
            otherwise,
            back_ends: backends,
            kinds,
            last_error,
            is_circuit_open,
        })
    }

    /// Sets or changes the filter. Only a new one gets a secret.
    pub async fn set_filter(&self, _: &Admin, request: NewFilter) -> Result<FilterSet, ErrorBody> {
        let NewFilter { url, timeout_ms, otherwise, back_ends: backends, kinds } = request;
        validate_url(self, &url)?;
        let timeout_ms = timeout_ms.unwrap_or(DEFAULT_TIMEOUT_MS);
        if !(1..=MAX_FILTER_TIMEOUT_MS).contains(&timeout_ms) {
            return Err(bad_request(format!(
                "`timeout_ms` must be between 1 and {MAX_FILTER_TIMEOUT_MS}"
            )));
        }
        let otherwise = otherwise.unwrap_or(Otherwise::Pass);
        let secret = change(self, Settings::metadata_key(), |filter: &mut Option<Settings>| {
            let new = filter.is_none().then(new_secret);
            let secrets =
                filter.take().map_or_else(|| new.iter().cloned().collect(), |known| known.secrets);
            let (url, kinds) = (url.clone(), kinds.clone());
            let settings =
                Settings { url, secrets, timeout_ms, otherwise, back_ends: backends, kinds };
            *filter = Some(settings.with_default_kinds());
            Ok::<_, ErrorBody>(new)
        })
        .await?;
        Ok(FilterSet { url, secret })
    }

    /// Gives the filter a new secret. The previous one also signs, until the next rotation.
    pub async fn renew_filter_secret(&self, _: &Admin) -> Result<FilterSet, ErrorBody> {
        let secret = new_secret();
        let url = change(self, Settings::metadata_key(), |filter: &mut Option<Settings>| {
            let settings = filter.as_mut().ok_or_else(missing)?;
            rotate(&mut settings.secrets, &secret);
            Ok::<_, ErrorBody>(settings.url.clone())
        })
        .await?;
        Ok(FilterSet { url, secret: Some(secret) })
    }

    /// Removes the filter.
    pub async fn remove_filter(&self, _: &Admin) -> Result<Removed, ErrorBody> {
        change(self, Settings::metadata_key(), |filter: &mut Option<Settings>| {
            filter.take().ok_or_else(missing)
        })
        .await?;
        Ok(Removed { deleted: true })
    }
}

fn missing() -> ErrorBody {
    error(ErrorCode::NotFound, "no filter is set")
}
