//! Reading and changing the [policies](crate::policies), and users' own limits.

use roost_api::Freshness;
use roost_api::policies::{Blocks, Edits, Whom};
use roost_api::usage::UserLimits;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::store::MetadataKey;

use super::limits::{limits_in, values};
use super::{Policies, presets, stored, stored_in};
use crate::admin::{ChangeError, Precondition, Tagged};
use crate::convert::user_id;
use crate::errors::{bad_request, error};
use crate::settings::change::change_metadata;
use crate::{Admin, Backend, Service, settings};

impl Service {
    /// The policies.
    pub async fn policies(&self, _: &Admin) -> Result<Tagged<Policies>, ErrorBody> {
        self.read_barrier().await?;
        Ok(Tagged::new(self.reads.view(stored_in).await?))
    }

    /// The policies as a preset would leave them, with the tag of the current ones.
    pub async fn preset(&self, by: &Admin, name: &str) -> Result<Tagged<Policies>, ErrorBody> {
        let Tagged { value, tag } = self.policies(by).await?;
        let unknown = "no such preset; they are `public`, `unlimited` and `limited`";
        let value =
            presets::apply(name, value).ok_or_else(|| error(ErrorCode::NotFound, unknown))?;
        Ok(Tagged { value, tag })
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
        mut request: Policies,
    ) -> Result<Tagged<Policies>, ChangeError> {
        // A program for 0.1.5 may name one safe value, and that release's defaults for all other policies.
        if request.edits != Edits::Writers || request.blocks != Blocks::Strict {
            request = request.with_current_defaults();
        }
        validate(&request)?;
        change_metadata(self, MetadataKey::policies(), |old| {
            expected.check(&stored::decode(old))?;
            Ok::<_, ChangeError>((Some(stored::encode(&request)?), ()))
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
