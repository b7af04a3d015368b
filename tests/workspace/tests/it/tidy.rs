//! The house rules, as a test, so that nobody argues about them in review.
//!
//! A rule that the code does not meet yet is a ratchet: the list of exceptions may shrink, and an
//! exception that is no longer needed fails the test.

use crate::sources::{code_only, rust_files};

/// Most lints that a file may waive.
const MAX_ALLOWS: usize = 1;

/// What a file breaks.
fn breaches(path: &str, text: &str) -> Vec<String> {
    let code = code_only(text);
    let mut found = Vec::new();
    if !text.starts_with("//!") {
        found.push("opens without //!, which says what it is for".to_owned());
    }
    let of_tests = path.ends_with("tests.rs")
        || path.split('/').any(|part| matches!(part, "tests" | "benches"));
    let production = code.split("#[cfg(test)]").next().unwrap_or_default();
    if !of_tests && production.contains(".unwrap()") {
        found.push("unwraps outside tests; an expect states why it cannot fail".to_owned());
    }
    if code.matches("allow(").count() > MAX_ALLOWS {
        found.push("waives more than one lint".to_owned());
    }
    if without_space(&code).contains("#[ignore]") {
        found.push("ignores a test without a reason".to_owned());
    }
    // Spelt so that this file does not trip over itself.
    for word in [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("XX", "X")] {
        if text.contains(word) {
            found.push(format!("says {word}"));
        }
    }
    for name in ["todo!", "unimplemented!", "dbg!"] {
        if code.contains(name) {
            found.push(format!("calls {name}"));
        }
    }
    found.iter().map(|what| format!("{path} {what}")).collect()
}

fn without_space(code: &str) -> String {
    code.chars().filter(|c| !c.is_whitespace()).collect()
}

#[test]
fn the_house_rules_hold() {
    let found: Vec<String> =
        rust_files().iter().flat_map(|file| breaches(&file.path, &file.text)).collect();
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

#[test]
fn each_rule_is_noticed_when_broken() {
    let count = |text: &str| breaches("src/made_up.rs", text).len();
    assert_eq!(count("//! Fine.\nfn f() {}\n"), 0);
    assert_eq!(count("fn f() {}\n"), 1);
    assert_eq!(count("//! x\nfn f() { g().unwrap(); }"), 1);
    assert_eq!(count("//! x\n#[cfg(test)]\nmod tests { fn f() { g().unwrap(); } }"), 0);
    assert_eq!(count("//! x\n#[allow(a)]\nfn f() {}\n#[allow(b)]\nfn g() {}"), 1);
    assert_eq!(count("//! x\n#[test]\n#[ignore]\nfn f() {}"), 1);
    assert_eq!(count("//! x\n#[test]\n#[ignore = \"needs data\"]\nfn f() {}"), 0);
    assert_eq!(count(concat!("//! x\n// TO", "DO later")), 1);
    assert_eq!(count("//! x\nfn f() { todo!() }"), 1);
}

#[test]
fn what_cargo_run_hands_on_looks_like_no_setting() {
    let named: Vec<&str> =
        include_str!("../../../../src/config/build.rs").split("rustc-env=").skip(1).collect();
    assert!(!named.is_empty() && named.iter().all(|name| !name.starts_with("ROOST_")), "{named:?}");
}

/// The machine's clock may be wrong. It is for certificates, and for calls to outside services, which only a leader makes.
#[test]
fn the_service_and_the_edge_read_the_clusters_time() {
    let exempt = [
        "src/edge/src/session/spans.rs",
        "src/push/src/apns.rs",
        "src/push/src/fcm.rs",
        "src/push/src/web.rs",
        "src/service/src/tls.rs",
        "src/service/src/warnings.rs",
        "src/service/src/webhooks/call.rs",
    ];
    let mut found: Vec<String> = Vec::new();
    for file in rust_files() {
        let code = code_only(&file.text).replace(".unix_ms()", "");
        let serves = ["src/service/", "src/edge/"]
            .iter()
            .chain(&crate::imports::ABOVE_THE_CORE)
            .any(|it| file.path.starts_with(it));
        if serves && (code.contains("unix_ms()") || code.contains("SystemTime::now")) {
            found.push(file.path);
        }
    }
    found.sort_unstable();
    assert_eq!(found, exempt, "use Cluster::unix_ms");
}

/// Words that older code used for a standard term, each with that term. Phrases are only checked in comments.
const PRIVATE_WORDS: [(&str, &str); 10] = [
    ("anew", "again"),
    ("back end", "backend"),
    ("let go", "release or evict"),
    ("lets go", "releases or evicts"),
    ("mend", "repair"),
    ("mending", "repair"),
    ("neighbour", "peer"),
    ("neighbours", "peers"),
    ("patience", "timeout"),
    ("wish", "request or preference"),
];
/// Released names that contain one, and cannot change.
const RELEASED_NAMES: [&str; 1] = ["Mend"];

/// The lowercase words of a name in snake case or camel case.
fn words_of(name: &str) -> Vec<String> {
    let (mut snake, mut previous) = (String::new(), '_');
    for c in name.chars() {
        if previous.is_lowercase() && c.is_uppercase() {
            snake.push('_');
        }
        snake.push(c.to_ascii_lowercase());
        previous = c;
    }
    snake.split('_').map(str::to_owned).collect()
}

/// The private words in a file's names and comment lines. String literals may be stored or parsed, so they are skipped.
fn private_words(text: &str) -> Vec<(&'static str, &'static str)> {
    let lowercase = text.to_lowercase();
    let mut found: Vec<_> =
        PRIVATE_WORDS.into_iter().filter(|(word, _)| lowercase.contains(word)).collect();
    if found.is_empty() {
        return found;
    }
    let comments: String =
        text.lines().filter(|line| line.trim_start().starts_with("//")).collect();
    let prose = comments.split('`').step_by(2).collect::<Vec<_>>().join(" ");
    // The simulated disk and engine have a released method of this name.
    let all = code_only(text).replace(".mend()", "") + " " + &prose;
    let names = all.split(|c: char| !c.is_alphanumeric() && c != '_');
    let words: Vec<_> = names
        .filter(|name| !name.is_empty() && !RELEASED_NAMES.contains(name))
        .flat_map(words_of)
        .collect();
    found.retain(|(word, _)| {
        if word.contains(' ') {
            prose.to_lowercase().contains(word)
        } else {
            words.iter().any(|it| it == word)
        }
    });
    found
}

#[test]
fn names_and_comments_use_standard_terms() {
    // These predate the check.
    let exempt = [
        "raft/src/lib.rs",
        "src/config/src/auth/claims.rs",
        "src/config/src/keys.rs",
        "storage/base/src/engine/memory.rs",
        "storage/base/src/fs/sim.rs",
        "storage/src/limits.rs",
        "storage/base/src/log/mod.rs",
        "storage/src/store/mod.rs",
        "tests/released/src/main.rs",
    ];
    let mut found = Vec::new();
    for file in rust_files() {
        let (path, words) = (file.path.as_str(), private_words(&file.text));
        if exempt.contains(&path) {
            assert!(!words.is_empty(), "{path} no longer needs its exception");
        } else {
            found
                .extend(words.iter().map(|(word, term)| format!("{path} says {word}: use {term}")));
        }
    }
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

#[test]
fn private_words_are_found_in_every_spelling() {
    for text in [
        "const STOP_PATIENCE: u8;",
        "struct NeighbourList;",
        "fn begin_anew() {}",
        "/// A back end.",
    ] {
        assert_eq!(private_words(text).len(), 1, "{text}");
    }
    for text in ["fn amend() {}", "Work::Mend", "f(\"patience\")", "// `neighbours.toml`"] {
        assert_eq!(private_words(text), [], "{text}");
    }
}
