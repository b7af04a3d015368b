//! Text from users and other services in errors, logs and terminals: escaped, and of bounded length.

use std::borrow::Cow;
use std::fmt::Write as _;

use crate::limits::{MAX_ERROR_BYTES, MAX_EXCERPT_BYTES, MAX_REMOTE_ERROR_BYTES};

/// Marks truncated text.
const ELLIPSIS: &str = "…";
/// A longer run of characters without white space is a quoted value, not a path or a URL.
const MAX_WORD_BYTES: usize = 512;

/// Whether a character controls a terminal, ends a line, or changes the direction of the text after it.
pub fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A text with its [controls](is_control) escaped, except for `kept`.
pub fn escape_except<'a>(text: &'a str, kept: &[char]) -> Cow<'a, str> {
    let is_escaped = |character: char| is_control(character) && !kept.contains(&character);
    if !text.contains(is_escaped) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        if is_escaped(character) {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped.into()
}

/// A text on one line, with its [controls](is_control) escaped.
pub fn escape(text: &str) -> Cow<'_, str> {
    escape_except(text, &[])
}

/// Escapes the control characters that JSON writers leave unescaped, without changing the value.
pub fn escape_json(json: String) -> String {
    let is_escaped = |character: char| is_control(character) && character != '\n';
    if !json.contains(is_escaped) {
        return json;
    }
    let mut escaped = String::with_capacity(json.len() + 8);
    for character in json.chars() {
        if is_escaped(character) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// The longest start of a text that has at most `max` bytes.
fn start(text: &str, max: usize) -> &str {
    (0..=max.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// A text of at most `max` bytes; a longer one loses its end.
pub fn truncate(text: &str, max: usize) -> Cow<'_, str> {
    if text.len() <= max {
        return text.into();
    }
    format!("{}{ELLIPSIS}", start(text, max.saturating_sub(ELLIPSIS.len()))).into()
}

/// A text of at most `max` bytes; a longer one loses its middle, because errors end with their cause.
pub fn shorten(text: &str, max: usize) -> Cow<'_, str> {
    if text.len() <= max {
        return text.into();
    }
    let half = max.saturating_sub(ELLIPSIS.len()) / 2;
    let end = (text.len() - half..=text.len()).find_map(|from| text.get(from..));
    format!("{}{ELLIPSIS}{}", start(text, half), end.unwrap_or_default()).into()
}

/// The start of a value, for an error message about it.
pub fn excerpt(value: &str) -> String {
    truncate(&escape(start(value, 2 * MAX_EXCERPT_BYTES)), MAX_EXCERPT_BYTES).into_owned()
}

/// An error that repeats another service's words, on one line.
pub fn remote_error(text: &str) -> String {
    shorten(&escape(text), MAX_REMOTE_ERROR_BYTES).into_owned()
}

/// An error message of bounded length, whatever it quotes.
pub fn abridge(message: String) -> String {
    if message.len() <= MAX_WORD_BYTES {
        return message;
    }
    let words = message.split_inclusive(char::is_whitespace).map(|word| match word.len() {
        0..=MAX_WORD_BYTES => word.into(),
        _ => shorten(word, MAX_EXCERPT_BYTES),
    });
    shorten(&words.collect::<String>(), MAX_ERROR_BYTES).into_owned()
}

/// The `--data` flag of a command that is printed for a shell, with a leading space.
pub fn data_flag(data: &std::path::Path) -> String {
    let text = data.display().to_string();
    let plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    if plain {
        format!(" --data {text}")
    } else {
        format!(" --data '{}'", text.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_cut_between_characters_and_within_its_limit() {
        let text = "a€😀é".repeat(20);
        for max in ELLIPSIS.len()..text.len() {
            for cut in [truncate(&text, max), shorten(&text, max)] {
                assert!(cut.len() <= max && cut.contains(ELLIPSIS), "{max}: {cut}");
            }
        }
        assert_eq!(truncate(&text, text.len()), text);
        assert_eq!(shorten("abcdefghij", 7), "ab…ij");
    }

    #[test]
    fn an_excerpt_is_short_and_has_no_controls() {
        assert_eq!(excerpt("a\n\u{1b}[2J\u{202e}"), r"a\n\u{1b}[2J\u{202e}");
        let long = excerpt(&"\n".repeat(1_000));
        assert!(long.len() <= MAX_EXCERPT_BYTES && long.ends_with(ELLIPSIS), "{long}");
    }

    #[test]
    fn an_abridged_message_keeps_its_own_words() {
        let message = abridge(format!("invalid value '{}' for --to", "x".repeat(100_000)));
        assert!(message.len() < 120 && message.ends_with("x' for --to"), "{message}");
        assert!(abridge("x ".repeat(100_000)).len() <= MAX_ERROR_BYTES);
    }
}
