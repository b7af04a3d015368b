//! No import cycle spans the modules of the crates in [`ACYCLIC`].
//!
//! Each file is a module. It imports another if a `use` or a path in its code leads there, and a name that `lib.rs`
//! re-exports leads to the module that it comes from. `mod` declarations, comments and unit tests do not count.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::sources::{code_only, rust_files};

/// The folders of the crates that must have no cycle.
const ACYCLIC: &[&str] = &["cluster", "protocol"];

/// The segments of a path. A module's path starts at its crate's root, whose own is empty.
type Path = Vec<String>;

/// The names that one file defines and imports.
#[derive(Default)]
struct Module {
    imports: Vec<Import>,
    /// The paths outside `use` declarations, single names included.
    mentions: Vec<Path>,
    /// The names of its items.
    items: BTreeSet<String>,
}

/// One leaf of a `use` declaration.
struct Import {
    path: Path,
    /// The name that it binds, or `*`.
    name: String,
    is_public: bool,
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Words, `::`, `..` and single punctuation marks.
pub(crate) fn tokens(code: &str) -> Vec<&str> {
    let (mut rest, mut found) = (code.trim_start(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let len = match rest.find(|c| !is_word(c)).unwrap_or(rest.len()) {
            0 if rest.starts_with("::") || rest.starts_with("..") => 2,
            0 => first.len_utf8(),
            word => word,
        };
        found.push(&rest[..len]);
        rest = rest[len..].trim_start();
    }
    found
}

/// Splits the tokens after a `{` into those before its `}` and those after it.
fn block<'a, 'b>(tokens: &'a [&'b str]) -> (&'a [&'b str], &'a [&'b str]) {
    let mut depth = 1;
    let end = tokens.iter().position(|token| {
        depth += i32::from(*token == "{") - i32::from(*token == "}");
        depth == 0
    });
    let end = end.expect("braces are balanced");
    (&tokens[..end], &tokens[end + 1..])
}

/// Takes a use tree or a plain path from the front of `rest`; returns each leaf with the name that it binds.
pub(crate) fn leaves(rest: &mut &[&str], mut path: Path) -> Vec<(Path, String)> {
    let first = *rest.split_off_first().expect("a path has an end");
    if first == "{" {
        let mut found = Vec::new();
        while rest[0] != "}" {
            found.extend(leaves(rest, path.clone()));
            *rest = rest.strip_prefix(&[","]).unwrap_or(rest);
        }
        *rest = &rest[1..];
        return found;
    }
    if first != "self" || path.is_empty() {
        path.push(first.to_owned());
    }
    match *rest {
        ["::", after @ ..] => {
            *rest = after;
            leaves(rest, path)
        }
        ["as", name, "," | "}" | ";", ..] => {
            *rest = &rest[2..];
            vec![(path, (*name).to_owned())]
        }
        _ => vec![(path.clone(), path[path.len() - 1].clone())],
    }
}

impl Module {
    /// Reads code that is `depth` inline modules deep in this file.
    fn scan(&mut self, mut rest: &[&str], depth: usize) {
        let in_file = |mut path: Path| {
            path.drain(..path.iter().take(depth).take_while(|it| *it == "super").count());
            path
        };
        loop {
            rest = match rest {
                [] => return,
                ["#", "[", "cfg", "(", "test", ")", "]", "mod", _, "{", after @ ..] => {
                    block(after).1
                }
                ["mod", _, "{", after @ ..] => {
                    let (inside, after) = block(after);
                    self.scan(inside, depth + 1);
                    after
                }
                ["use", tree @ ..]
                | ["pub", "use", tree @ ..]
                | ["pub", "(", _, ")", "use", tree @ ..] => {
                    let (mut after, is_public) = (tree, rest[0] == "pub");
                    for (path, name) in leaves(&mut after, Path::new()) {
                        self.imports.push(Import { path: in_file(path), name, is_public });
                    }
                    after
                }
                ["'", "static", after @ ..] => after,
                ["const" | "enum" | "fn" | "static" | "struct" | "trait" | "type", name, ..] => {
                    self.items.insert((*name).to_owned());
                    &rest[1..]
                }
                ["pub", "(", "crate" | "super", ")", after @ ..]
                | ["pub", "(", "in", _, after @ ..]
                | ["." | "::", _, after @ ..] => after,
                [word, ..] if word.starts_with(is_word) => {
                    let paths = leaves(&mut rest, Path::new());
                    self.mentions.extend(paths.into_iter().map(|(path, _)| in_file(path)));
                    rest
                }
                [_, after @ ..] => after,
            };
        }
    }
}

/// A crate's modules.
struct Crate(BTreeMap<Path, Module>);

impl Crate {
    /// Reads files, given by their path below `src/` and their text.
    fn of<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut modules = BTreeMap::new();
        for (file, text) in files {
            let segments = file.trim_end_matches(".rs").split('/');
            let path: Path =
                segments.filter(|it| !["lib", "mod"].contains(it)).map(str::to_owned).collect();
            if !path.iter().any(|segment| segment == "tests") {
                let mut module = Module::default();
                module.scan(&tokens(&code_only(text)), 0);
                modules.insert(path, module);
            }
        }
        Self(modules)
    }

    /// The module to which a path in `from` leads; `from` itself for one that leaves the crate.
    fn resolve(&self, from: &[String], path: &[String]) -> Path {
        let mut at = from.to_vec();
        for (position, segment) in path.iter().enumerate() {
            let child = [&at, &path[position..=position]].concat();
            match segment.as_str() {
                "crate" => at.clear(),
                "super" => drop(at.pop()),
                "self" => {}
                _ if self.0.contains_key(&child) => at = child,
                _ if position > 0 && !at.is_empty() => break,
                name => {
                    let Some(origin) = self.origin(&at, name) else { break };
                    let found = self.resolve(&at, &[&origin, &path[position + 1..]].concat());
                    return if found == at { from.to_vec() } else { found };
                }
            }
        }
        at
    }

    /// The path by which a module imports a name, or re-exports it with a glob.
    fn origin(&self, module: &[String], name: &str) -> Option<Path> {
        let imports =
            || self.0[module].imports.iter().filter(|it| name != "*" && it.path[0] != name);
        if let Some(import) = imports().find(|import| import.name == name) {
            return Some(import.path.clone());
        }
        imports().filter(|import| import.name == "*" && import.is_public).find_map(|glob| {
            // A glob of another crate or of an enum has no items of this one, and resolving it would lead back here.
            let head = &glob.path[..1];
            let is_local = ["crate", "super", "self"].contains(&&*head[0])
                || self.0.contains_key(&[module, head].concat());
            let source = is_local.then(|| self.resolve(module, &glob.path))?;
            let has_it = source != module
                && (self.0[&source].items.contains(name) || self.origin(&source, name).is_some());
            has_it.then(|| [&glob.path[..glob.path.len() - 1], &[name.to_owned()]].concat())
        })
    }

    /// The other modules that one imports.
    fn imported_by(&self, from: &Path) -> BTreeSet<Path> {
        let module = &self.0[from];
        let imports = module.imports.iter().filter(|import| !(from.is_empty() && import.is_public));
        // A single name that a child module has too is a variable, a field or its declaration.
        let mentions = module
            .mentions
            .iter()
            .filter(|path| path.len() > 1 || !self.0.contains_key(&[&from[..], path].concat()));
        let paths = imports.map(|import| &import.path).chain(mentions);
        paths.map(|path| self.resolve(from, path)).filter(|to| to != from).collect()
    }

    /// Cycles, each as `a -> b -> a`. Every module that is in any appears in one.
    fn cycles(&self) -> Vec<String> {
        let graph: BTreeMap<_, _> = self.0.keys().map(|it| (it, self.imported_by(it))).collect();
        let name = |it: &&Path| if it.is_empty() { "lib".to_owned() } else { it.join("::") };
        let mut cycles: Vec<Vec<&Path>> = Vec::new();
        for start in self.0.keys() {
            if !cycles.iter().any(|cycle| cycle.contains(&start)) {
                cycles.extend(shortest_cycle(&graph, start));
            }
        }
        cycles.iter().map(|cycle| cycle.iter().map(name).collect::<Vec<_>>().join(" -> ")).collect()
    }
}

fn shortest_cycle<'a>(
    graph: &'a BTreeMap<&Path, BTreeSet<Path>>,
    start: &'a Path,
) -> Option<Vec<&'a Path>> {
    let (mut walks, mut seen) = (VecDeque::from([vec![start]]), BTreeSet::new());
    while let Some(walk) = walks.pop_front() {
        for next in graph[walk.last()?].iter().filter(|next| seen.insert(*next)) {
            let longer = [&walk[..], &[next]].concat();
            if next == start {
                return Some(longer);
            }
            walks.push_back(longer);
        }
    }
    None
}

#[test]
fn no_import_cycle_spans_a_crates_modules() {
    let files = rust_files();
    for folder in ACYCLIC {
        let prefix = format!("{folder}/src/");
        let krate = Crate::of(
            files.iter().filter_map(|file| Some((file.path.strip_prefix(&prefix)?, &*file.text))),
        );
        assert!(krate.0.len() > 1, "{prefix} has no modules");
        let cycles = krate.cycles();
        assert!(cycles.is_empty(), "import cycles in {prefix}:\n{}", cycles.join("\n"));
    }
}

/// The cycles of a small crate whose `a.rs` has this text, and in which `b::c` imports `a`.
fn cycles_with(a: &str) -> Vec<String> {
    let lib = "mod a; mod b; pub use b::c::{C, C as Alias}; pub use b::c::*; pub use std::fmt::*; pub use std::io::Read; pub struct Top(C);";
    let c = "use super::super::a::A; pub struct C; pub const fn globbed() {}";
    Crate::of([
        ("lib.rs", lib),
        ("a.rs", a),
        ("b/mod.rs", "pub mod c; pub struct B { c: u8 }"),
        ("b/c.rs", c),
    ])
    .cycles()
}

#[test]
fn a_cycle_is_found_however_it_is_spelled() {
    for a in [
        "use crate::b::c::C;",
        "pub(crate) use super::b::c::*;",
        "use crate::{b::{B as Other, c::{self}}, Read};",
        "use crate::C;",
        "use crate::{Alias, Read};",
        "use crate::globbed;",
        "use crate::b::{self as other}; fn f(_: other::c::C) {}",
        "fn f() { 0..crate::b::c::globbed::<u8>() }",
        "fn f() { x as crate::C }",
        "mod inline { use super::super::C; }",
        "#[cfg(test)] mod tests { fn f() {} } use crate::C;",
    ] {
        assert_eq!(cycles_with(a), ["a -> b::c -> a"], "{a}");
    }
    assert_eq!(cycles_with("use crate::Top;"), ["lib -> b::c -> a -> lib"]);
}

#[test]
fn only_imports_of_product_code_count() {
    for a in [
        "use crate::{Read, b::B}; use other::b::c::C;",
        "pub(super) struct A; pub(crate) fn f() {} pub(in crate::b::c) fn g() {}",
        "/// [`crate::C`]\nconst A: &str = \"crate::C\";",
        "mod inline { use super::*; }",
        "#[cfg(test)] mod tests { use crate::C; }",
    ] {
        assert_eq!(cycles_with(a), [""; 0], "{a}");
    }
}
