//! Extracts identifiers and crate names from source code.

/// Whether code names the crate: as the head of a path, or in a `use` of its own.
pub(crate) fn names_crate(code: &str, krate: &str) -> bool {
    let found: Vec<(usize, &str)> = words(code).collect();
    let is_local_module = found.windows(2).any(|pair| pair[0].1 == "mod" && pair[1].1 == krate);
    found.iter().enumerate().any(|(n, &(at, word))| {
        if word != krate || is_local_module {
            return false;
        }
        let before = code[..at].trim_end();
        let after = code[at + word.len()..].trim_start();
        let heads_path = after.starts_with("::") && !is_inner_segment(before);
        let previous = n.checked_sub(1).map_or("", |n| found[n].1);
        heads_path || matches!(previous, "use" | "crate") && after.starts_with([';', ' ', 'a'])
    })
}

/// Whether the preceding text makes a word an inner path segment. After a leading `::`, it is a crate name.
fn is_inner_segment(before: &str) -> bool {
    before
        .strip_suffix("::")
        .is_some_and(|head| head.ends_with(|c: char| c.is_alphanumeric() || c == '_' || c == '>'))
}

/// The words of code, with where each begins.
pub(crate) fn words(code: &str) -> impl Iterator<Item = (usize, &str)> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
        .map(|word| (word.as_ptr() as usize - code.as_ptr() as usize, word))
}
