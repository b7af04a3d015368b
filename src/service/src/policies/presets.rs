//! Presets: named sets of policies.

use roost_api::policies::{GroupVisibility, Recipients};

use super::{Blocks, Edits, Policies, PushTokens, Whom};

const MIB: u64 = 1024 * 1024;

/// The policies for open sign-up. Each of the current ones that is stricter stays.
pub(super) fn public(current: &Policies) -> Policies {
    fn at_most<T: Ord + Copy>(limit: &mut Option<T>, max: T) {
        *limit = Some(limit.map_or(max, |limit| limit.min(max)));
    }
    let mut it = current.clone();
    // Anybody can begin a direct conversation, so `shared` would not hide presence.
    if matches!(it.presence, Whom::Anyone | Whom::Shared) {
        it.presence = Whom::Contacts;
    }
    if it.profile_readers == Whom::Anyone {
        it.profile_readers = Whom::Shared;
    }
    it.edits = Edits::Writers;
    it.blocks = Blocks::Strict;
    it.push_tokens = PushTokens::Exclusive;
    it.group_visibility = GroupVisibility::Members;
    it.recipients = Recipients::Known;
    at_most(&mut it.user_rate, 600);
    at_most(&mut it.connection_rate, 600);
    at_most(&mut it.user_request_rate, 6_000);
    at_most(&mut it.user_upload_rate, 600);
    at_most(&mut it.user_bytes_per_day, 16 * MIB);
    at_most(&mut it.user_file_bytes_per_day, 256 * MIB);
    at_most(&mut it.user_conversations_per_day, 200);
    at_most(&mut it.user_recipients_per_day, 2_000);
    at_most(&mut it.user_contact_requests_per_day, 100);
    at_most(&mut it.user_devices_per_day, 200);
    it
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policies::metering::{limits_in, values};

    #[test]
    fn the_public_preset_sets_every_limit_and_loosens_nothing() {
        let preset = public(&Policies::default());
        assert!(values(&mut limits_in(&preset)).iter().all(|limit| limit.is_some()));
        assert_eq!(public(&preset), preset);
        let mut strict = preset;
        strict.direct = Whom::Contacts;
        strict.presence = Whom::BackEnd;
        strict.user_rate = Some(1);
        assert_eq!(public(&strict), strict);
    }
}
