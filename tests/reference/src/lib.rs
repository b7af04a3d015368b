//! Markdown helpers and the staleness check for the generated pages in `docs/reference/`.
//!
//! Each page is rendered by a test beside the private definitions that it describes: commands,
//! settings and errors in `roost::cli::reference`, metrics in `roost_service::metrics::reference`, and
//! `openapi.json` in `roost_edge::http`.
//! `just reference` rewrites the pages.

use std::path::Path;
use std::{env, fs};

/// With this variable set to 1, the tests write the pages instead of comparing them.
const UPDATE: &str = "ROOST_UPDATE_REFERENCE";

/// The repository's root.
pub fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Fails unless `docs/reference/{name}.md` consists of these blocks.
pub fn check(name: &str, blocks: &[String]) {
    let blocks: Vec<&str> =
        blocks.iter().map(|block| block.trim()).filter(|block| !block.is_empty()).collect();
    let page = format!(
        "<!-- Generated from the code by `just reference`. Do not edit. -->\n\n{}\n",
        blocks.join("\n\n")
    );
    check_file(&format!("{name}.md"), &page);
}

/// Fails unless `docs/reference/{name}` has this content.
pub fn check_file(name: &str, page: &str) {
    let folder = root().join("docs/reference");
    let path = folder.join(name);
    if env::var(UPDATE).is_ok_and(|value| value == "1") {
        fs::create_dir_all(&folder).expect("the directory can be created");
        fs::write(&path, page).expect("the page can be written");
        return;
    }
    let stored = fs::read_to_string(&path).unwrap_or_default();
    let equal = stored.lines().zip(page.lines()).take_while(|(old, new)| old == new).count();
    assert!(
        stored == page,
        "docs/reference/{name} is out of date from line {}: run `just reference`",
        equal + 1
    );
}

/// A table whose cells are Markdown; empty if there are no rows.
pub fn table<const N: usize>(header: [&str; N], rows: &[[String; N]]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut lines = vec![header.join(" | "), ["---"; N].join(" | ")];
    for row in rows {
        let cells: Vec<String> = row.iter().map(|cell| cell.replace('|', "\\|")).collect();
        lines.push(cells.join(" | "));
    }
    format!("| {} |", lines.join(" |\n| "))
}

/// Plain text as one line of Markdown. Code spans are kept.
pub fn prose(text: &str) -> String {
    let mut escaped = String::new();
    let mut in_code = false;
    for character in text.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        in_code ^= character == '`';
        if !in_code && matches!(character, '\\' | '<' | '*' | '[' | '~') {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Text that ends with a full stop, unless it is empty.
pub fn sentence(text: &str) -> String {
    if text.is_empty() || text.ends_with('.') { text.to_owned() } else { format!("{text}.") }
}

/// Code spans, separated by commas.
pub fn code_list(items: &[String]) -> String {
    items.iter().map(|item| format!("`{item}`")).collect::<Vec<_>>().join(", ")
}

/// A block of preformatted text.
pub fn code_block(text: &str) -> String {
    format!("```text\n{}\n```", text.trim_end())
}

#[test]
fn markup_in_plain_text_is_escaped() {
    assert_eq!(prose("ROOST_* or\n  `<a>*` in <DIR>"), "ROOST_\\* or `<a>*` in \\<DIR>");
    assert_eq!(table(["A"], &[["x|y".to_owned()]]), "| A |\n| --- |\n| x\\|y |");
}
