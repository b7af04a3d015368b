//! Encodes user profiles for storage in size-limited metadata records.
//!
//! A valid profile may exceed the limit as JSON, where escaping takes up to six bytes per byte and each map entry six
//! more. Such a profile uses a packed format, which older releases treat as absent. All others are stored as JSON, which
//! every release reads.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_protocol::{CompactString, Profile};
use roost_storage::limits::MAX_METADATA_BYTES;

/// The first byte of a packed profile, which is also its version. No JSON begins with it.
const PACKED: char = '\u{1}';

/// Encodes a profile: JSON if that fits, else packed.
///
/// The packed form is UTF-8, in which a number is the character with that code. After [`PACKED`] come the name and the
/// picture, each as its length plus one (0 if absent) and its bytes. Then come the entries of `data`, grouped by size:
/// the length of the keys, the length of the values, their count, and their bytes. There can be over 1,000 entries, but
/// fewer than 200 sizes.
pub(crate) fn encode_profile(profile: &Profile) -> Bytes {
    // The kind is part of the user's access.
    let profile = &roost_protocol::build!(Profile { kind: None, ..profile.clone() });
    let json = serde_json::to_vec(profile).expect("a profile has only text keys");
    if json.len() <= MAX_METADATA_BYTES {
        return json.into();
    }
    // A profile past its limits stays JSON, which the store refuses.
    pack(profile).map_or_else(|| json.into(), Bytes::from)
}

/// Reads a profile in either form.
pub fn decode_profile(record: &[u8]) -> Option<Profile> {
    let text = std::str::from_utf8(record).ok()?;
    text.strip_prefix(PACKED).map_or_else(|| serde_json::from_str(text).ok(), unpack)
}

fn pack(Profile { name, picture, data, .. }: &Profile) -> Option<String> {
    let number = |value: usize| char::from_u32(value.try_into().ok()?);
    let mut record = String::from(PACKED);
    for text in [name, picture] {
        record.push(number(text.as_ref().map_or(0, |text| text.len() + 1))?);
        record.push_str(text.as_deref().unwrap_or_default());
    }
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (key, value) in data {
        groups.entry((key.len(), value.len())).or_default().push([key.as_str(), value.as_str()]);
    }
    for ((key_bytes, value_bytes), entries) in groups {
        record.extend([number(key_bytes)?, number(value_bytes)?, number(entries.len())?]);
        record.extend(entries.into_iter().flatten());
    }
    Some(record)
}

fn unpack(mut rest: &str) -> Option<Profile> {
    let mut profile = Profile::default();
    for text in [&mut profile.name, &mut profile.picture] {
        if let Some(bytes) = take_number(&mut rest)?.checked_sub(1) {
            *text = Some(take_text(&mut rest, bytes)?);
        }
    }
    while !rest.is_empty() {
        let (key_bytes, value_bytes) = (take_number(&mut rest)?, take_number(&mut rest)?);
        for _ in 0..take_number(&mut rest)? {
            profile
                .data
                .insert(take_text(&mut rest, key_bytes)?, take_text(&mut rest, value_bytes)?);
        }
    }
    Some(profile)
}

fn take_number(rest: &mut &str) -> Option<usize> {
    let mut characters = rest.chars();
    let number = characters.next()?;
    *rest = characters.as_str();
    Some(number as usize)
}

fn take_text(rest: &mut &str, bytes: usize) -> Option<CompactString> {
    let (text, after) = rest.split_at_checked(bytes)?;
    *rest = after;
    Some(text.into())
}

#[cfg(test)]
mod tests {
    use roost_protocol::build;
    use roost_protocol::limits::{
        MAX_DATA_BYTES, MAX_ID_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PUSH_TOKEN_BYTES,
    };
    use roost_protocol::size::MAX_PAGE_BYTES;

    use super::*;
    use crate::limits::PROFILES_THAT_FIT;
    use crate::notifications::push::PushToken;

    fn escapes(bytes: usize) -> CompactString {
        "\0".repeat(bytes).into()
    }

    /// A profile at every limit, with as many entries of these sizes as fit.
    fn full(sizes: impl Iterator<Item = (usize, usize)>) -> Profile {
        let (name, picture) = (Some(escapes(MAX_NAME_BYTES)), Some(escapes(MAX_PICTURE_BYTES)));
        let (mut data, mut left) = (BTreeMap::new(), MAX_DATA_BYTES);
        for (key_bytes, value_bytes) in sizes {
            let Some(rest) = left.checked_sub(key_bytes + value_bytes) else { break };
            let key = |number: u32| -> CompactString {
                let digit = |index| number.checked_shr(7 * index as u32).unwrap_or(0) as u8 & 127;
                (0..key_bytes).map(|index| char::from(digit(index))).collect()
            };
            if let Some(key) = (0..1_100).map(key).find(|key| !data.contains_key(key)) {
                data.insert(key, escapes(value_bytes));
                left = rest;
            }
        }
        build!(Profile { name, picture, data })
    }

    #[test]
    fn every_profile_within_its_limits_fits_in_a_metadata_record() {
        let max_entries = full([(0, 0)].into_iter().chain([(1, 0); 128]).chain([(2, 0); 960]));
        assert_eq!(max_entries.data.len(), 1_089);
        let max_sizes = full((0..).flat_map(|sum| (0..=sum).map(move |key| (key, sum - key))));
        assert!(max_sizes.data.len() > 150);
        for profile in [max_entries, max_sizes, full([(1, MAX_DATA_BYTES - 1)].into_iter())] {
            let record = encode_profile(&profile);
            assert!(record.len() <= MAX_METADATA_BYTES, "{}", record.len());
            assert_eq!(decode_profile(&record), Some(profile));
        }
        let texts = MAX_ID_BYTES + MAX_NAME_BYTES + MAX_PICTURE_BYTES + MAX_DATA_BYTES;
        assert!(PROFILES_THAT_FIT * (6 * (texts + 1_089) + 64) <= MAX_PAGE_BYTES);
    }

    #[test]
    fn the_stored_forms_of_a_profile_do_not_change() {
        let data = [("a", "é"), ("b", "xy"), ("key", "")].map(|(k, v)| (k.into(), v.into())).into();
        let profile = build!(Profile { name: Some("Ann".into()), picture: None, data });
        let json = r#"{"name":"Ann","data":{"a":"é","b":"xy","key":""}}"#;
        assert_eq!(encode_profile(&profile), json);
        let packed = "\x01\x04Ann\x00\x01\x02\x02aébxy\x03\x00\x01key";
        assert_eq!(pack(&profile).unwrap(), packed);
        assert_eq!(decode_profile(packed.as_bytes()), Some(profile));
        assert_eq!(decode_profile(&packed.as_bytes()[..packed.len() - 1]), None);
        // Released nodes cannot parse it.
        assert!(serde_json::from_str::<Profile>(packed).is_err());
    }

    #[test]
    fn every_push_registration_within_its_limits_fits_in_a_metadata_record() {
        for quotes in 0..=MAX_PUSH_TOKEN_BYTES {
            let token = "\"".repeat(quotes) + &"x".repeat(MAX_PUSH_TOKEN_BYTES - quotes);
            let push = PushToken { token: token.into(), service: Some(escapes(MAX_ID_BYTES)) };
            let record = serde_json::to_vec(&push).unwrap();
            assert!(record.len() <= MAX_METADATA_BYTES, "{quotes}: {}", record.len());
            assert_eq!(serde_json::from_slice::<PushToken>(&record).unwrap(), push);
        }
        let push = PushToken { token: "hi".into(), service: None };
        assert_eq!(serde_json::to_string(&push).unwrap(), r#"{"token":"hi"}"#);
        let encoded = serde_json::from_str::<PushToken>(r#"{"token":{"base64":"aGk="}}"#);
        assert_eq!(encoded.unwrap(), push);
    }
}
