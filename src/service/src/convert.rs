//! IDs and resume tokens, between their wire form and the types of the store.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_protocol::{CompactString, ErrorBody};
use roost_storage::model;
use roost_storage::store::Mark;

use crate::errors::bad_request;

// The protocol's limits must agree with the store's.
const _: () = {
    use roost_protocol::limits as published;
    use roost_storage::limits as taken;
    assert!(published::MAX_ID_BYTES == taken::MAX_ID_BYTES);
    assert!(published::MAX_BODY_BYTES == roost_storage::messages::MAX_BODY_BYTES);
    assert!(published::MAX_CONTENT_TYPE_BYTES == roost_storage::messages::MAX_CONTENT_TYPE_BYTES);
    assert!(published::MAX_NAME_BYTES == roost_storage::conversations::MAX_NAME_BYTES);
    assert!(published::MAX_USERS_PER_REQUEST == roost_storage::members::MAX_MEMBERS_PER_COMMAND);
    assert!(published::MAX_PAGE == taken::MAX_PAGE);
    assert!(published::MAX_PICTURE_BYTES == roost_storage::conversations::MAX_PICTURE_BYTES);
    assert!(published::MAX_GREETING_BYTES == roost_storage::relations::MAX_GREETING_BYTES);
    assert!(published::MAX_FILES_PER_MESSAGE == roost_storage::files::MAX_FILES_PER_MESSAGE);
    assert!(
        published::MAX_CONVERSATION_KEY_BYTES
            == roost_storage::conversations::MAX_CONVERSATION_KEY_BYTES
    );

    assert!(published::MAX_MENTIONS == roost_storage::messages::MAX_MENTIONS);
    assert!(published::MAX_DATA_BYTES == roost_storage::messages::MAX_DATA_BYTES);
    assert!(published::MAX_SOURCES_BYTES == roost_storage::messages::MAX_SOURCES_BYTES);
    assert!(published::MAX_LABEL_BYTES == roost_storage::governance::MAX_LABEL_BYTES);
    assert!(published::MAX_SLOW_MS == roost_storage::governance::MAX_SLOW_MS);
    assert!(published::MAX_REACTION_BYTES == roost_storage::reactions::MAX_REACTION_BYTES);
    assert!(published::DEDUP_WINDOW_MS == taken::DEDUP_WINDOW_MS);
};

/// Parses a user ID. The decoder has already checked its length.
pub fn user_id(text: &str) -> Result<model::UserId, ErrorBody> {
    let user = model::UserId::new(text).map_err(|why| bad_request(why.to_string()))?;
    if user.is_feed() { Err(bad_request("this user ID is reserved")) } else { Ok(user) }
}

/// Parses a device ID.
pub fn device_id(text: &str) -> Result<model::DeviceId, ErrorBody> {
    model::DeviceId::new(text).map_err(|why| bad_request(why.to_string()))
}

/// Parses a conversation ID.
pub(crate) fn conversation_id(text: &str) -> Result<model::ConversationId, ErrorBody> {
    model::ConversationId::new(text).map_err(|why| bad_request(why.to_string()))
}

/// Parses a client ID.
pub(crate) fn client_id(text: &str) -> Result<model::ClientId, ErrorBody> {
    model::ClientId::new(text).map_err(|why| bad_request(format!("`client_id`: {why}")))
}

/// Parses a list of user IDs.
pub(crate) fn user_ids(texts: &[CompactString]) -> Result<Vec<model::UserId>, ErrorBody> {
    texts.iter().map(|text| user_id(text)).collect()
}

/// Encodes a resume token as 22 opaque characters.
pub(crate) fn encode_resume_token(mark: Mark) -> CompactString {
    let mut bytes = [0; 16];
    // In a `Mark`, `life` is the epoch and `at` the log position.
    bytes[..8].copy_from_slice(&mark.epoch.to_be_bytes());
    bytes[8..].copy_from_slice(&mark.at.to_be_bytes());
    let mut text = [0; 22];
    URL_SAFE_NO_PAD.encode_slice(bytes, &mut text).expect("16 bytes make 22 characters");
    CompactString::from_utf8(text).expect("base64 is ASCII")
}

/// Decodes a resume token; `None` if it is not in the format of [`encode_resume_token`].
pub(crate) fn decode_resume_token(text: &str) -> Option<Mark> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (epoch, at) = bytes.split_first_chunk()?;
    Some(Mark { epoch: u64::from_be_bytes(*epoch), at: u64::from_be_bytes(at.try_into().ok()?) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_a_short_text_and_any_other_text_is_none() {
        for mark in [Mark { epoch: 0, at: 0 }, Mark { epoch: u64::MAX, at: 7 }] {
            let text = encode_resume_token(mark);
            assert_eq!((text.len(), decode_resume_token(&text)), (22, Some(mark)));
            for invalid in [&text[1..], &format!("{text}A"), &text.replace('A', "\u{e9}"), "", "7"]
            {
                assert_ne!(decode_resume_token(invalid), Some(mark), "{invalid}");
            }
        }
    }
}
