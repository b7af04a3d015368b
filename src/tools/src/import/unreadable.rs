//! Error hints and best-effort inspection for import lines that fail to parse.

use super::fields::{Object, fields, key, time};
use super::fingerprint;

/// The fingerprint of a message's conversation and ID, with its time.
pub(super) fn message_time(line: &str) -> Option<(u64, u64)> {
    let Object(outer) = serde_json::from_str(line).ok()?;
    let (_, json) = outer.iter().find(|(kind, _)| kind == "message")?;
    let (found, _) = fields(json, |f| {
        let [conversation, id] =
            ["conversation", "id"].map(|name| f.required(name, |json| key(json, usize::MAX)));
        (fingerprint((conversation, id)), f.required("at_ms", time))
    });
    found
}

pub(super) fn not_json(line: &str, why: &serde_json::Error) -> String {
    let (before, rest) = line.split_at_checked(why.column().saturating_sub(1)).unwrap_or_default();
    let is_at = |starts: &[&str]| starts.iter().any(|start| rest.starts_with(start));
    let hint = match () {
        () if is_at(&["```"]) => "; remove the Markdown code fence",
        () if is_at(&["//", "/*", "#"]) => "; JSON has no comments",
        () if is_at(&["NaN", "Infinity"]) => {
            "; JSON has no NaN or Infinity, so write a number or null"
        }
        () if is_at(&["'"]) => "; JSON has double quotes, not single ones",
        () if !why.is_eof()
            && (rest == "," || is_at(&["}", "]"]) && before.trim_end().ends_with(',')) =>
        {
            "; remove the trailing comma"
        }
        () if why.is_eof() => "; it ends early, but each record must be on one line",
        () if line.starts_with("JSON_OBJECT") => "; run the SQL client with --skip-column-names",
        () if line.contains("\\\\\"") => {
            "; if an SQL client doubled its backslashes, run that with --raw"
        }
        () => "",
    };
    format!("invalid JSON at column {}{hint}", why.column())
}

/// Whether a line sets a field that restricts somebody who would be imported without it.
pub(super) fn may_restrict(line: &str) -> bool {
    let is_set = |rest: &str| {
        let value = rest
            .trim_start_matches(['\\', '"', '\'', ' '])
            .strip_prefix(':')
            .map(|it| it.trim_start_matches([' ', '\\', '"']));
        value.is_some_and(|it| {
            !["null", "false", "0", ",", "}"].iter().any(|unset| it.starts_with(unset))
        })
    };
    let names = [
        "cleared_to",
        "blocked",
        "suspended",
        "signed_out_at_ms",
        "signed_out_devices",
        "deleted_at_ms",
        "left",
    ];
    !line.chars().take(16).collect::<String>().contains("message")
        && names.iter().any(|name| line.split(name).skip(1).any(is_set))
}
