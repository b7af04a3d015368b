//! The stored form of the policies.
//!
//! All are stored together, so a record of 0.1.5 or older does not show whether its defaults were chosen. Later ones are
//! marked. An older node ignores the mark, reads every value, and drops the mark when it writes.

use bytes::Bytes;
use roost_protocol::ErrorBody;
use serde::{Deserialize, Serialize};

use super::Policies;
use crate::settings;

#[derive(Serialize)]
struct Marked<'a> {
    #[serde(flatten)]
    policies: &'a Policies,
    chosen: bool,
}

#[derive(Deserialize)]
struct Mark {
    chosen: bool,
}

/// The policies in effect, given their record.
pub(crate) fn decode(record: Option<&Bytes>) -> Policies {
    let policies: Policies = settings::decode(record).unwrap_or_default();
    let is_chosen = settings::decode::<Mark>(record).is_some_and(|mark| mark.chosen);
    if is_chosen { policies } else { policies.with_current_defaults() }
}

pub(super) fn encode(policies: &Policies) -> Result<Bytes, ErrorBody> {
    settings::change::encode(&Marked { policies, chosen: true })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::policies::{PushTokens, Whom};

    #[test]
    fn the_defaults_of_0_1_5_count_as_not_chosen() {
        let record = json!({
            "direct": "contacts", "presence": "anyone", "user_rate": 60, "connection_rate": null,
            "edits": "senders", "blocks": "basic", "push_tokens": "shared", "user_bytes_per_day": null,
        });
        let mut expected = Policies::default();
        (expected.direct, expected.user_rate) = (Whom::Contacts, Some(60));
        assert_eq!(decode(Some(&record.to_string().into())), expected);
        assert_eq!(decode(None), Policies::default());
    }

    #[test]
    fn a_later_choice_stays_and_older_nodes_read_the_safe_values() {
        let mut chosen = Policies::default();
        (chosen.presence, chosen.push_tokens) = (Whom::Anyone, PushTokens::Shared);
        chosen.user_rate = None;
        let record = encode(&chosen).unwrap();
        assert_eq!(decode(Some(&record)), chosen);
        let fields: Value = serde_json::from_slice(&record).unwrap();
        assert_eq!((&fields["edits"], &fields["blocks"]), (&json!("writers"), &json!("strict")));
    }
}
