//! Every relative link and anchor in the repository's Markdown files resolves.
//!
//! The files are found by walking the tree, because an exported archive has no Git index.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::sources::root;

/// Directories with dependencies, build output or run-time data.
const SKIPPED: [&str; 5] = ["node_modules", "target", "roost-data", "roost-dev", "roost-proof"];
/// Files that mark a cache or a Python environment, whatever its name.
const MARKERS: [&str; 2] = ["CACHEDIR.TAG", "pyvenv.cfg"];

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

fn collect(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder of the repository can be read") {
        let path = entry.expect("a folder of the repository can be read").path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if path.is_dir() {
            let marked = MARKERS.iter().any(|marker| path.join(marker).exists());
            if !marked && !name.starts_with('.') && !SKIPPED.contains(&name) {
                collect(&path, found);
            }
        } else if is_markdown(&path) {
            found.push(path);
        }
    }
}

/// The text with the lines of fenced code blocks left empty.
fn without_code_blocks(text: &str) -> String {
    let mut kept = String::new();
    let mut fence: Option<&str> = None;
    for line in text.lines() {
        let trimmed = line.trim();
        let rest = trimmed.trim_start_matches(['`', '~']);
        let marks = &trimmed[..trimmed.len() - rest.len()];
        match fence {
            Some(open) if rest.is_empty() && marks.starts_with(open) => fence = None,
            Some(_) => {}
            None if marks.len() >= 3 && !rest.contains('`') => fence = Some(marks),
            None => kept.push_str(line),
        }
        kept.push('\n');
    }
    kept
}

fn without_code_spans(paragraph: &str) -> String {
    let mut kept = String::new();
    let mut rest = paragraph;
    while let Some(start) = rest.find('`') {
        kept.push_str(&rest[..start]);
        let inside = rest[start..].trim_start_matches('`');
        let marks = &rest[start..rest.len() - inside.len()];
        rest = inside.split_once(marks).map_or(inside, |(_, after)| after);
    }
    kept + rest
}

/// The targets of inline links, images, link definitions and HTML attributes.
fn targets(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for paragraph in without_code_blocks(text).split("\n\n").map(without_code_spans) {
        let mut written = Vec::new();
        for (open, close) in [("](", ')'), (" href=\"", '"'), (" src=\"", '"')] {
            written.extend(paragraph.split(open).skip(1).filter_map(|it| it.split(close).next()));
        }
        for line in paragraph.lines().filter(|line| line.starts_with('[')) {
            let after_label = line.split_once(']').filter(|(label, _)| !label.starts_with("[^"));
            written.extend(after_label.and_then(|(_, rest)| rest.strip_prefix(": ")));
        }
        // A title may follow the target.
        for target in written.into_iter().filter_map(|it| it.split_whitespace().next()) {
            found.push(target.trim_matches(['<', '>']).replace("%20", " "));
        }
    }
    found
}

/// The anchors that GitHub gives to the headings, and those written in HTML.
fn anchors(text: &str) -> BTreeSet<String> {
    let text = without_code_blocks(text);
    let mut found = BTreeSet::new();
    for line in text.lines().filter(|line| line.starts_with('#')) {
        let Some(heading) = line.trim_start_matches('#').strip_prefix(' ') else { continue };
        // Of a link, only the text counts.
        let mut parts = heading.trim().split("](");
        let mut title = parts.next().unwrap_or_default().to_owned();
        title.extend(parts.map(|part| part.split_once(')').map_or(part, |(_, after)| after)));
        let mut slug = title.to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !found.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    for open in [" id=\"", " name=\""] {
        let names = text.split(open).skip(1).filter_map(|rest| rest.split('"').next());
        found.extend(names.map(str::to_owned));
    }
    found
}

/// Why a link in the file `page` of the repository at `base` is broken, if it is.
fn problem(base: &Path, page: &Path, target: &str) -> Option<&'static str> {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    if file.contains(':') || file.starts_with("//") {
        return None;
    }
    let mut path = page.to_owned();
    if !file.is_empty() {
        path.pop();
        if file.starts_with('/') {
            base.clone_into(&mut path);
        }
        for part in file.split('/').filter(|part| !matches!(*part, "" | ".")) {
            if part == ".." {
                path.pop();
            } else {
                path.push(part);
            }
        }
    }
    if !path.starts_with(base) {
        // The data and documents beside the repository are optional.
        let shared = path.starts_with(base.with_file_name("shared"));
        return (!shared).then_some("is outside the repository");
    }
    if !path.exists() {
        return Some("does not exist");
    }
    if anchor.is_empty() || !is_markdown(&path) {
        return None;
    }
    let text = fs::read_to_string(&path).expect("pages are UTF-8");
    (!anchors(&text).contains(anchor)).then_some("has no such anchor")
}

#[test]
fn every_link_resolves() {
    let base = root();
    let mut pages = Vec::new();
    collect(&base, &mut pages);
    pages.sort();
    assert!(pages.len() > 20, "the walk found only {} pages", pages.len());
    let mut broken = Vec::new();
    for page in &pages {
        let name = page.strip_prefix(&base).expect("the walk starts at the root").display();
        for target in targets(&fs::read_to_string(page).expect("pages are UTF-8")) {
            if let Some(why) = problem(&base, page, &target) {
                broken.push(format!("{name}: {target} {why}"));
            }
        }
    }
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}

#[test]
fn links_are_found_outside_code_only() {
    let text = "[`a`](a.md#x) `[b](b)` ![c](c.png \"C\")\n\n```js\nd[0](d)\n\n```\n[e]: e.md\n<img src=\"f\">";
    assert_eq!(targets(text), ["a.md#x", "c.png", "f", "e.md"]);
}

#[test]
fn headings_get_the_anchors_of_github() {
    let text = "# `set_push`, [CORS](x.md)\n## Twice\n## Twice\n```sh\n# comment\n```\n";
    let found: Vec<String> = anchors(text).into_iter().collect();
    assert_eq!(found, ["set_push-cors", "twice", "twice-1"]);
}

#[test]
fn a_broken_link_is_noticed() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let base = directory.path();
    let page = base.join("a.md");
    fs::write(&page, "# Title\n").expect("it is writable");
    for good in ["#title", "./a.md#title", "/a.md", "../shared/absent.md", "https://example.org"] {
        assert_eq!(problem(base, &page, good), None, "{good}");
    }
    for bad in ["#other", "a.md#other", "b.md", "../other/a.md"] {
        assert!(problem(base, &page, bad).is_some(), "{bad}");
    }
}
