//! Extracts a message's searchable text.

use roost_storage::messages::Message;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::manifest::FORMAT_VERSION;

/// Part of every stored fingerprint.
const SALT: u32 = FORMAT_VERSION - 1;

/// A message's body, if that is UTF-8 and its media type is absent or `text/…`, in any case.
pub fn body_text(message: &Message) -> Option<&str> {
    let is_text = message.content_type.as_deref().is_none_or(|media_type| {
        media_type.trim_start().get(..5).is_some_and(|start| start.eq_ignore_ascii_case("text/"))
    });
    is_text.then(|| std::str::from_utf8(&message.body).ok()).flatten()
}

/// The searchable texts of a message: its body, which is empty unless it is text, and then the name of each file.
pub(crate) fn texts(message: &Message) -> Vec<&str> {
    let names = message.files().iter().map(|file| file.name.as_str());
    [body_text(message).unwrap_or_default()].into_iter().chain(names).collect()
}

/// A hash of what is indexed of a message with these texts; `None` if it needs no document.
pub(crate) fn fingerprint(message: &Message, texts: &[&str]) -> Option<u32> {
    let parts = texts.iter().copied().chain([message.sender.as_str()]);
    let hash = parts.fold(0, |hash, part| xxh3_64_with_seed(part.as_bytes(), hash));
    texts.iter().any(|text| !text.is_empty()).then_some(hash as u32 ^ SALT)
}

/// Whether a document was made from a message as it is now.
pub(crate) fn is_fingerprint_of(message: &Message, indexed: u32) -> bool {
    fingerprint(message, &texts(message)) == Some(indexed)
}
