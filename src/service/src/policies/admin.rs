//! Reading and changing the [policies](crate::policies).

use roost_api::policies::{GroupVisibility, Whom};
use roost_protocol::ErrorBody;
use roost_storage::version;

use super::{Policies, metadata_key};
use crate::admin::{ChangeError, Precondition, Tagged};
use crate::errors::bad_request;
use crate::settings::change::change;
use crate::{Admin, Service, settings};

impl Service {
    /// The policies.
    pub async fn policies(&self, _: &Admin) -> Result<Tagged<Policies>, ErrorBody> {
        self.read_barrier().await?;
        Ok(Tagged::new(settings::read(self, metadata_key()).await?.unwrap_or_default()))
    }

    /// Replaces the policies.
    pub async fn set_policies(
        &self,
        by: &Admin,
        expected: &Precondition,
        request: Policies,
    ) -> Result<Tagged<Policies>, ChangeError> {
        validate(&request)?;
        if request.profile_readers != Whom::Anyone
            || request.group_visibility != GroupVisibility::Anyone
        {
            self.read_barrier().await?;
            self.require_version(version::CONCEALMENT)?;
        }
        change(self, metadata_key(), |policies: &mut Option<Policies>| {
            expected.check(&policies.replace(request.clone()).unwrap_or_default())
        })
        .await?;
        tracing::info!(by = by.user.as_str(), policies = ?request, "changed the policies");
        Ok(Tagged::new(request))
    }
}

fn validate(policies: &Policies) -> Result<(), ErrorBody> {
    for (name, audience) in [("groups", policies.groups), ("profiles", policies.profiles)] {
        if matches!(audience, Whom::Shared | Whom::Contacts) {
            return Err(bad_request(format!("`{name}` must be `anyone` or `back_end`")));
        }
    }
    if [policies.user_rate, policies.connection_rate].contains(&Some(0)) {
        return Err(bad_request("a rate limit must be at least 1"));
    }
    Ok(())
}
