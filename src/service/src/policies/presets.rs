//! Presets: named changes of several policies.

use roost_api::policies::{GroupVisibility, Recipients};

use super::{Policies, PushTokens, Whom};

/// The policies as a preset leaves them; `None` for an unknown name.
pub(super) fn apply(name: &str, current: Policies) -> Option<Policies> {
    match name {
        "public" => Some(public(current)),
        "unlimited" => Some(unlimited(current)),
        "limited" => Some(limited(current)),
        _ => None,
    }
}

/// For open sign-up. Each of the current policies that is stricter stays.
fn public(mut it: Policies) -> Policies {
    // One reply to a stranger would show presence under `shared`.
    if matches!(it.presence, Whom::Anyone | Whom::Shared) {
        it.presence = Whom::Contacts;
    }
    if it.profile_readers == Whom::Anyone {
        it.profile_readers = Whom::Shared;
    }
    it.push_tokens = PushTokens::Exclusive;
    it.group_visibility = GroupVisibility::Members;
    it.recipients = Recipients::Known;
    it
}

/// For load tests: no limits.
fn unlimited(mut it: Policies) -> Policies {
    (it.user_rate, it.connection_rate) = (None, None);
    (it.user_request_rate, it.user_upload_rate) = (None, None);
    (it.user_bytes_per_day, it.user_file_bytes_per_day) = (None, None);
    (it.user_conversations_per_day, it.user_recipients_per_day) = (None, None);
    (it.user_contact_requests_per_day, it.user_devices_per_day) = (None, None);
    it
}

/// Gives each limit that is not set its default.
fn limited(current: Policies) -> Policies {
    let (presence, push_tokens) = (current.presence, current.push_tokens);
    let mut it = current.with_current_defaults();
    (it.presence, it.push_tokens) = (presence, push_tokens);
    it
}

#[cfg(test)]
mod tests {
    use roost_api::usage::UserLimits;

    use super::*;
    use crate::policies::limits::limits_in;

    #[test]
    fn the_public_preset_loosens_nothing() {
        let mut strict = public(Policies::default());
        strict.direct = Whom::Contacts;
        strict.presence = Whom::BackEnd;
        strict.user_rate = Some(1);
        assert_eq!(public(strict.clone()), strict);
    }

    #[test]
    fn every_limit_is_lifted_and_comes_back_and_nothing_else_changes() {
        let mut before = Policies::default();
        (before.presence, before.push_tokens) = (Whom::Anyone, PushTokens::Shared);
        let lifted = unlimited(before.clone());
        assert_eq!(limits_in(&lifted), UserLimits::default());
        assert_eq!(limited(lifted), before);
    }
}
