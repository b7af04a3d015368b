//! Lenient access to the JSON that Slack and its senders write.

use serde_json::Value;

/// Parses JSON in which a text may have been cut in the middle of an emoji.
pub fn parse(json: &str) -> serde_json::Result<Value> {
    serde_json::from_str(&replace_lone_surrogates(json.trim_start_matches('\u{feff}')))
}

/// Replaces each lone surrogate escape with U+FFFD, as a live send does.
pub fn replace_lone_surrogates(json: &str) -> String {
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let (mut out, mut rest) = (String::new(), json);
    while let Some(start) = rest.find('\\') {
        out += &rest[..start];
        rest = &rest[start..];
        let (kept, len) = match unit(rest) {
            Some(0xd800..0xdc00) if matches!(unit(&rest[6..]), Some(0xdc00..0xe000)) => {
                (&rest[..12], 12)
            }
            Some(0xd800..0xe000) => ("\\ufffd", 6),
            _ if rest.starts_with("\\\\") => ("\\\\", 2),
            _ => ("\\", 1),
        };
        out += kept;
        rest = &rest[len..];
    }
    out + rest
}

/// A string that is not empty.
pub fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// The elements of a list, if it is one.
pub fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
