//! Which limits a user has: those of the policies, unless its own replace them.

use roost_api::usage::UserLimits;

use super::Policies;

/// The value of a [raised](crate::EdgeOptions::raises_default_limits) limit.
const UNREACHABLE: u64 = 1 << 50;

/// The limits that a node enforces under these policies; `None` if there are none.
pub(crate) fn enforced(policies: &Policies, raises_defaults: bool) -> Option<UserLimits> {
    let (mut limits, mut defaults) = (limits_in(policies), limits_in(&Policies::default()));
    for (limit, default) in values(&mut limits).into_iter().zip(values(&mut defaults)) {
        if raises_defaults && limit == default {
            *limit = limit.and(Some(UNREACHABLE));
        }
    }
    Some(limits).filter(|limits| *limits != UserLimits::default())
}

/// The limits that these policies set.
pub(crate) fn limits_in(policies: &Policies) -> UserLimits {
    UserLimits {
        user_rate: policies.user_rate.map(u64::from),
        connection_rate: policies.connection_rate.map(u64::from),
        user_request_rate: policies.user_request_rate,
        user_upload_rate: policies.user_upload_rate,
        user_bytes_per_day: policies.user_bytes_per_day,
        user_file_bytes_per_day: policies.user_file_bytes_per_day,
        user_conversations_per_day: policies.user_conversations_per_day,
        user_recipients_per_day: policies.user_recipients_per_day,
        user_contact_requests_per_day: policies.user_contact_requests_per_day,
        user_devices_per_day: policies.user_devices_per_day,
    }
}

/// Each limit.
pub(super) fn values(limits: &mut UserLimits) -> [&mut Option<u64>; 10] {
    [
        &mut limits.user_rate,
        &mut limits.connection_rate,
        &mut limits.user_request_rate,
        &mut limits.user_upload_rate,
        &mut limits.user_bytes_per_day,
        &mut limits.user_file_bytes_per_day,
        &mut limits.user_conversations_per_day,
        &mut limits.user_recipients_per_day,
        &mut limits.user_contact_requests_per_day,
        &mut limits.user_devices_per_day,
    ]
}

/// A user's own limits replace those that the policies set.
pub(super) fn with_own(mut limits: UserLimits, own: Option<UserLimits>) -> UserLimits {
    if let Some(mut own) = own {
        for (limit, own) in values(&mut limits).into_iter().zip(values(&mut own)) {
            *limit = limit.and(own.or(*limit));
        }
    }
    limits
}
