//! No program, page or SDK decides by the wording of an error. It uses a code, a reason or a type.
//!
//! The scan knows an error's text by the usual names of its variable. An exception that is no longer needed fails the test.

use std::collections::BTreeSet;

use crate::sources::{Source, files_ending};

const ENDINGS: [&str; 7] = [".rs", ".js", ".ts", ".py", ".kt", ".dart", ".swift"];
/// Folders of tests, and of generated or vendored code.
const SKIPPED: [&str; 8] =
    ["test", "tests", "Tests", "benches", "build", "bundle", "miniprogram", "vendor"];

/// The names of an error's text.
const TEXTS: [&str; 9] =
    ["message", "why", "reason", "refusal", "error", "fault", "failure", "cause", "detail"];
/// What leaves a text a text.
const CONVERSIONS: [&str; 8] = [
    "?",
    ".to_string()",
    ".as_str()",
    ".toString()",
    ".orEmpty()",
    ".lower()",
    ".toLowerCase()",
    ".to_lowercase()",
];
/// The methods that search a text, in lower case and without underscores.
const SEARCHES: [&str; 9] = [
    "contains",
    "includes",
    "startswith",
    "endswith",
    "hasprefix",
    "hassuffix",
    "match",
    "indexof",
    "splitonce",
];
/// The calls that apply a pattern to their argument.
const PATTERN_CALLS: [&str; 6] =
    [".test(", ".exec(", "\").find(", ".firstMatch(", ".search(", ".is_match("];

/// The files that may read an error's text, and why.
const EXCEPTIONS: &[(&str, &str)] = &[
    ("raft/src/history.rs", "the peer protocol encodes this refusal as text"),
    ("storage/src/command/cause.rs", "stored rejections encode their causes as text"),
    ("storage/src/retention/policy.rs", "a stored pause encodes its cause as text"),
    ("src/schedule/src/health.rs", "a stored pause encodes its cause as text"),
    ("src/backups/src/bucket/objects.rs", "object_store's text"),
    ("src/outbound/src/health.rs", "rustls's and hyper's texts"),
    ("src/tools/src/api.rs", "rustls's texts"),
    ("src/tools/src/connect.rs", "rustls's text"),
    ("sdk/js/src/wechat.js", "WeChat's text"),
    ("sdk/kotlin/src/main/kotlin/im/roost/SqlStore.kt", "SQLite's texts"),
];

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Whether `rest` begins by searching the text before it, or by comparing that with a sentence or a constant.
fn is_searched(name: &str, rest: &str) -> bool {
    if let Some((method, _)) = rest.strip_prefix('.').and_then(|call| call.split_once('(')) {
        return SEARCHES.contains(&method.replace('_', "").to_lowercase().as_str());
    }
    if !rest.starts_with(" ==") && !rest.starts_with(" !=") {
        return false;
    }
    let other = rest.trim_start_matches([' ', '=', '!']);
    if let Some(literal) = other.strip_prefix(['"', '\'']) {
        return literal.split(['"', '\'']).next().is_some_and(|text| text.contains(' '));
    }
    // A strict comparison of anything but a message is one of objects.
    let is_identity = rest[3..].starts_with('=') && name != "message";
    let constant = other.split(|c| !is_word(c)).next().unwrap_or_default();
    !is_identity
        && constant.len() > 3
        && constant.chars().all(|c| c.is_ascii_uppercase() || c == '_')
}

/// Whether `before` ends by applying a pattern to the text after it.
fn is_matched(before: &str) -> bool {
    let before = before.trim_end_matches(|c| is_word(c) || c == '.' || c == '&');
    PATTERN_CALLS.iter().any(|call| before.ends_with(call))
        || ["\" in ", "\" in str(", "\" not in ", "{ it in "]
            .iter()
            .any(|end| before.ends_with(end))
}

fn reads_wording(line: &str) -> bool {
    let line = CONVERSIONS.iter().fold(line.to_owned(), |line, it| line.replace(it, ""));
    TEXTS.iter().flat_map(|name| line.match_indices(name)).any(|(at, name)| {
        let (before, rest) = (&line[..at], &line[at + name.len()..]);
        let is_whole = !before.ends_with(char::is_alphanumeric) && !rest.starts_with(is_word);
        // In the SDKs, a bare `message` is usually a chat message, and `in` looks for its fields.
        let is_field_lookup = name == "message" && before.ends_with(" in ");
        let is_argument = !rest.starts_with('.') && !is_field_lookup && is_matched(before);
        is_whole && (is_searched(name, rest) || is_argument)
    })
}

fn is_product(file: &Source) -> bool {
    !file.path.ends_with("tests.rs") && !file.path.split('/').any(|part| SKIPPED.contains(&part))
}

#[test]
fn nothing_decides_by_the_wording_of_an_error() {
    let mut unused: BTreeSet<_> = EXCEPTIONS.iter().map(|(path, _)| *path).collect();
    let mut found = Vec::new();
    for file in files_ending(&ENDINGS).into_iter().filter(is_product) {
        let production = file.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for (index, line) in production.lines().enumerate().filter(|(_, line)| reads_wording(line))
        {
            unused.remove(file.path.as_str());
            if EXCEPTIONS.iter().all(|(path, _)| *path != file.path) {
                found.push(format!("{}:{}: {}", file.path, index + 1, line.trim()));
            }
        }
    }
    assert!(found.is_empty(), "use a code, a reason or a type:\n{}", found.join("\n"));
    assert!(unused.is_empty(), "these need no exception: {unused:?}");
}

#[test]
fn each_way_to_read_wording_is_noticed() {
    for line in [
        "if why.contains(DIFFERENT) {",
        "error.to_string().starts_with(\"no space\")",
        "why.message != WRONG_SIGNATURE",
        "if (error?.message?.includes('quota'))",
        "failure.message === 'no node answers'",
        "/^[A-Z]/.test(message)",
        "RegExp('^a').firstMatch(error.message)",
        "message.startswith(STOPS)",
        "if \"quota\" in error.message:",
        "if \"quota\" in str(error):",
        "message.hasPrefix(\"this\")",
    ] {
        assert!(reads_wording(line), "{line}");
    }
    for line in [
        "error.reason === 'over_quota'",
        "why.reason == Some(Reason::Muted)",
        "error !== RESTORED",
        "message.mentions.includes(user)",
        "if \"thread\" in message:",
    ] {
        assert!(!reads_wording(line), "{line}");
    }
}
