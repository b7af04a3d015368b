//! The headers of a download. Files share their origin with the console, so nothing that was uploaded may ever run there.

use std::ops::Range;

use axum::http::header::{
    ACCEPT_RANGES, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG,
    REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use roost_config::quote::is_control;
use roost_protocol::Attachment;

/// The characters to percent-encode in a parameter value: a superset of RFC 8187's.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

pub(super) fn entity_tag(file: &Attachment) -> String {
    format!("\"{}\"", file.id)
}

/// The type under which a browser may show a file: a picture, audio or video whose first bytes are of the declared format.
fn inline_type(declared: &str, bytes: &[u8]) -> Option<String> {
    sniff(declared, bytes).and_then(|(kind, matches)| matches.then_some(kind))
}

/// Whether the file may be shown inline, depending on its magic bytes.
pub(super) fn may_be_inline(file: &Attachment) -> bool {
    sniff(&file.content_type, &[]).is_some()
}

/// The declared type if it is such a format, and whether the bytes match it.
fn sniff(declared: &str, bytes: &[u8]) -> Option<(String, bool)> {
    let kind = declared.split(';').next()?.trim().to_ascii_lowercase();
    let at =
        |offset: usize, text: &[u8]| bytes.get(offset..).is_some_and(|rest| rest.starts_with(text));
    let is_mpeg_frame = matches!(bytes, [0xff, 0xe0..=0xff, ..]);
    let matches = match kind.as_str() {
        "image/png" => at(0, b"\x89PNG\r\n\x1a\n"),
        "image/jpeg" => at(0, b"\xff\xd8\xff"),
        "image/gif" => at(0, b"GIF87a") || at(0, b"GIF89a"),
        "image/webp" => at(0, b"RIFF") && at(8, b"WEBP"),
        "image/avif" | "audio/mp4" | "audio/x-m4a" | "video/mp4" | "video/quicktime" => {
            at(4, b"ftyp")
        }
        "audio/mpeg" | "audio/mp3" | "audio/aac" => at(0, b"ID3") || is_mpeg_frame,
        "audio/wav" | "audio/x-wav" => at(0, b"RIFF") && at(8, b"WAVE"),
        "audio/flac" => at(0, b"fLaC"),
        "audio/ogg" | "video/ogg" => at(0, b"OggS"),
        "audio/webm" | "video/webm" => at(0, b"\x1a\x45\xdf\xa3"),
        _ => return None,
    };
    Some((kind, matches))
}

/// `Content-Disposition`, with a file name stripped of path separators, leading dots and control characters.
fn disposition(kind: &str, name: &str) -> String {
    let name =
        name.trim_start_matches(['.', ' ']).replace(|c| is_control(c) || "/\\".contains(c), "_");
    let name = if name.is_empty() { "file" } else { &name };
    let plain = name.replace(|c: char| !c.is_ascii_alphanumeric() && !" .-_()".contains(c), "_");
    format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{}", utf8_percent_encode(name, ENCODED))
}

/// The headers of a file that begins with these bytes. Without them, the declared type counts, which is safe only without a body.
pub(super) fn of(file: &Attachment, beginning: Option<&[u8]>) -> HeaderMap {
    let inline = match beginning {
        Some(bytes) => inline_type(&file.content_type, bytes),
        None => sniff(&file.content_type, &[]).map(|(kind, _)| kind),
    };
    let all = [
        (
            CONTENT_DISPOSITION,
            disposition(if inline.is_some() { "inline" } else { "attachment" }, &file.name),
        ),
        (CONTENT_TYPE, inline.unwrap_or_else(|| "application/octet-stream".to_owned())),
        (X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        (CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'".to_owned()),
        (CACHE_CONTROL, "private, no-cache".to_owned()),
        (REFERRER_POLICY, "no-referrer".to_owned()),
        (ACCEPT_RANGES, "bytes".to_owned()),
        (ETAG, entity_tag(file)),
    ];
    let value = |text: String| HeaderValue::try_from(text).expect("all are printable ASCII");
    all.into_iter().map(|(name, text)| (name, value(text))).collect()
}

/// A parsed `Range` header.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RequestedRange {
    /// The whole file, because the header is malformed or has several ranges.
    All,
    Some(Range<u64>),
    Unsatisfiable,
}

/// Reads a `Range` header (RFC 9110, section 14.1.2).
pub(super) fn range(header: &str, size: u64) -> RequestedRange {
    // A number too long for 64 bits is past the end of any file.
    let number = |text: &str| {
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| text.parse().unwrap_or(u64::MAX))
    };
    let ends = header.split_once('=').filter(|(unit, _)| unit.eq_ignore_ascii_case("bytes"));
    let range = ends.and_then(|(_, ends)| match ends.trim().split_once('-')? {
        ("", last) => Some(size.saturating_sub(number(last)?)..size),
        (first, "") => Some(number(first)?..size),
        (first, last) => {
            let (first, last) =
                number(first).zip(number(last)).filter(|(first, last)| first <= last)?;
            Some(first..last.saturating_add(1).min(size))
        }
    });
    match range {
        None => RequestedRange::All,
        Some(range) if range.is_empty() => RequestedRange::Unsatisfiable,
        Some(range) => RequestedRange::Some(range),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_range_is_cut_to_the_file_and_anything_else_means_all() {
        for (header, expected) in [
            ("bytes=0-0", RequestedRange::Some(0..1)),
            ("bytes=90-", RequestedRange::Some(90..100)),
            ("Bytes=90-99999999999999999999999", RequestedRange::Some(90..100)),
            ("bytes=-10", RequestedRange::Some(90..100)),
            ("bytes=-1000", RequestedRange::Some(0..100)),
            ("bytes=100-", RequestedRange::Unsatisfiable),
            ("bytes=-0", RequestedRange::Unsatisfiable),
            ("bytes=0-1,5-6", RequestedRange::All),
            ("bytes=5-4", RequestedRange::All),
            ("bytes=+1-2", RequestedRange::All),
            ("lines=1-2", RequestedRange::All),
        ] {
            assert_eq!(range(header, 100), expected, "{header}");
        }
    }

    #[test]
    fn only_listed_formats_with_their_own_bytes_are_inline() {
        assert_eq!(
            inline_type("Image/PNG; x=1", b"\x89PNG\r\n\x1a\n..").as_deref(),
            Some("image/png")
        );
        for kind in ["image/png", "image/svg+xml", "text/html", "application/pdf", ""] {
            assert_eq!(inline_type(kind, b"<svg onload=alert(1)>"), None, "{kind}");
        }
    }

    #[test]
    fn a_name_is_only_text() {
        assert_eq!(
            disposition("attachment", "../a\"\r\n\u{202e}文.txt"),
            "attachment; filename=\"_a_____.txt\"; filename*=UTF-8''_a%22___%E6%96%87.txt"
        );
        assert!(disposition("inline", "..").ends_with("''file"));
    }
}
