//! Repairs malformed JSON envelopes whose boundaries are clear.
//!
//! Truncating a string inside an emoji produces a lone surrogate escape, and hand-built JSON may contain unescaped
//! newlines. Such an envelope is repaired where the intent is clear. Either way its `id` is extracted, so that only that
//! request fails, not the whole connection. This runs only after the parser has rejected the input.

use std::fmt::Write as _;

/// The replacement for a lone surrogate.
pub(crate) const REPLACEMENT: char = '\u{fffd}';

/// A scanned envelope.
pub(crate) struct Repaired {
    /// The text with lone surrogates replaced and control characters escaped. It may still be invalid JSON.
    pub(crate) text: String,
    /// The request's id.
    pub(crate) id: u64,
}

/// Scans an envelope; `None` unless it is a complete object with an ID and no trailing data.
pub(crate) fn repair(text: &str) -> Option<Repaired> {
    let mut rest = text.trim_start().strip_prefix('{')?;
    let mut repaired = String::with_capacity(text.len());
    repaired.push('{');
    let (mut depth, mut id) = (1_usize, None);
    while depth > 0 {
        let at = rest.find(['"', '{', '}', '[', ']'])?;
        repaired.push_str(&rest[..=at]);
        let mark = rest.as_bytes()[at];
        rest = &rest[at + 1..];
        match mark {
            b'"' => {
                let string = rest;
                rest = repair_string(rest, &mut repaired)?;
                if depth == 1 && string.starts_with("id\"") {
                    id = number_of_key(rest).or(id);
                }
            }
            b'{' | b'[' => depth += 1,
            _ => depth -= 1,
        }
    }
    let id = id.filter(|_| rest.trim_start().is_empty())?;
    Some(Repaired { text: repaired, id })
}

/// The value after a key, if it is an unsigned integer.
fn number_of_key(rest: &str) -> Option<u64> {
    let value = rest.trim_start().strip_prefix(':')?.trim_start();
    let (number, _) = value.split_once([',', '}'])?;
    let number = number.trim_end();
    number.bytes().all(|byte| byte.is_ascii_digit()).then(|| number.parse().ok())?
}

/// Copies a string through its closing quote, and returns the remaining input.
fn repair_string<'t>(mut rest: &'t str, repaired: &mut String) -> Option<&'t str> {
    loop {
        let at = rest.find(|c: char| matches!(c, '"' | '\\' | '\0'..='\x1f'))?;
        repaired.push_str(&rest[..at]);
        rest = &rest[at..];
        let copied = match rest.as_bytes() {
            [b'"', ..] => {
                repaired.push('"');
                return Some(&rest[1..]);
            }
            [b'\\', ..] => match (unit(rest), rest.get(6..).and_then(unit)) {
                (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => 12,
                (Some(0xd800..=0xdfff), _) => {
                    repaired.push(REPLACEMENT);
                    rest = &rest[6..];
                    continue;
                }
                // The escaped character may be multi-byte.
                _ => 1 + rest[1..].chars().next()?.len_utf8(),
            },
            [control, ..] => {
                write!(repaired, "\\u{control:04x}").expect("memory takes every write");
                rest = &rest[1..];
                continue;
            }
            [] => return None,
        };
        repaired.push_str(&rest[..copied]);
        rest = &rest[copied..];
    }
}

/// The UTF-16 unit that an escape at the front stands for.
fn unit(text: &str) -> Option<u16> {
    let digits = text.strip_prefix("\\u")?.get(..4)?;
    let hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    hex.then(|| u16::from_str_radix(digits, 16).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn repaired(text: &str) -> Option<(u64, String)> {
        repair(text).map(|repaired| (repaired.id, repaired.text))
    }

    #[test]
    fn half_characters_and_control_characters_are_repaired_and_all_else_stays() {
        let cases = [
            (r#"{"id":7,"a":"x\ud83d"}"#, "{\"id\":7,\"a\":\"x\u{fffd}\"}"),
            (r#"{"id":7,"a":"\ude00\ud83dé"}"#, "{\"id\":7,\"a\":\"\u{fffd}\u{fffd}é\"}"),
            (r#"{"id":7,"a":"\ud83d\u0041"}"#, "{\"id\":7,\"a\":\"\u{fffd}\\u0041\"}"),
            ("{\"id\":7,\"a\":\"x\n\ty\"}", r#"{"id":7,"a":"x\u000a\u0009y"}"#),
            (
                r#" {"a":["\ud83d\ude00\\","\"}"],"id": 7 } "#,
                r#"{"a":["\ud83d\ude00\\","\"}"],"id": 7 }"#,
            ),
            (r#"{"id":7,"a":"\é\u12","b":NaN}"#, r#"{"id":7,"a":"\é\u12","b":NaN}"#),
        ];
        for (text, expected) in cases {
            assert_eq!(repaired(text), Some((7, expected.to_owned())), "{text}");
        }
    }

    #[test]
    fn what_is_cut_off_or_has_no_id_is_no_envelope() {
        for text in [
            "",
            "[]",
            r#"{"id":7,"ping"#,
            r#"{"id":7,"a":"\"#,
            r#"{"id":7,"a":"\ud8"#,
            r#"{"id":7,"ping":{}"#,
            r#"{"id":7} {"id":8}"#,
            r#"{"id":7.5}"#,
            r#"{"id":-7}"#,
            r#"{"id":"7"}"#,
            r#"{"x":"id","a":{"id":7}}"#,
        ] {
            assert_eq!(repaired(text), None, "{text}");
        }
    }
}
