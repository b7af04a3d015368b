//! Reading and changing the [policies](crate::policies), and users' own limits.

use roost_api::Freshness;
use roost_api::policies::{Directory, GroupVisibility, Recipients, Whom};
use roost_api::usage::UserLimits;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::version;

use super::metering::{limits_in, values};
use super::{Policies, metadata_key, presets};
use crate::admin::{ChangeError, Precondition, Tagged};
use crate::convert::user_id;
use crate::errors::{bad_request, error};
use crate::settings::change::change;
use crate::{Admin, Backend, Service, settings};

impl Service {
    /// The policies.
    pub async fn policies(&self, _: &Admin) -> Result<Tagged<Policies>, ErrorBody> {
        self.read_barrier().await?;
        Ok(Tagged::new(settings::read(self, metadata_key()).await?.unwrap_or_default()))
    }

    /// The policies as a preset would leave them, with the tag of the current ones.
    pub async fn preset(&self, by: &Admin, name: &str) -> Result<Tagged<Policies>, ErrorBody> {
        if name != "public" {
            return Err(error(ErrorCode::NotFound, "no such preset; the only one is `public`"));
        }
        Ok(self.policies(by).await?.map(|current| presets::public(&current)))
    }

    /// A user's own limits.
    pub async fn user_limits(
        &self,
        _: &Backend,
        user: &str,
        freshness: Freshness,
    ) -> Result<UserLimits, ErrorBody> {
        let user = user_id(user)?;
        self.read_barrier_unless(freshness.local).await?;
        let stored = self.reads.view(move |view| view.user_limits(&user)).await?;
        Ok(settings::decode(stored.as_ref()).unwrap_or_default())
    }

    /// Replaces a user's own limits.
    pub async fn set_user_limits(
        &self,
        _: &Backend,
        user: &str,
        request: UserLimits,
    ) -> Result<UserLimits, ErrorBody> {
        let user = user_id(user)?;
        check_not_zero(request)?;
        let limits = (request != UserLimits::default()).then(|| serde_json::to_vec(&request));
        let limits = limits.transpose().map_err(|why| bad_request(why.to_string()))?;
        self.commit(Command::SetLimits { user, limits: limits.map(Into::into) }).await?;
        Ok(request)
    }

    /// Replaces the policies.
    pub async fn set_policies(
        &self,
        by: &Admin,
        expected: &Precondition,
        request: Policies,
    ) -> Result<Tagged<Policies>, ChangeError> {
        validate(&request)?;
        // An older node would ignore these.
        if request.profile_readers != Whom::Anyone
            || request.group_visibility != GroupVisibility::Anyone
            || request.contact_requests != Whom::Anyone
            || request.recipients != Recipients::Anyone
            || request.directory != Directory::BackEnd
            || values(&mut limits_in(&request))[2..].iter().any(|limit| limit.is_some())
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
    if policies.contact_requests == Whom::Contacts {
        return Err(bad_request("`contact_requests` must be `anyone`, `shared` or `back_end`"));
    }
    check_not_zero(limits_in(policies))
}

fn check_not_zero(mut limits: UserLimits) -> Result<(), ErrorBody> {
    match values(&mut limits).contains(&&mut Some(0)) {
        true => Err(bad_request("a rate limit must be at least 1")),
        false => Ok(()),
    }
}
