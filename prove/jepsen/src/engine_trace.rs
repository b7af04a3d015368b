//! Traces an engine's operations to standard output, and derives its expected contents. This attributes a loss to the
//! engine or to the layer above it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io::Write as _;
use std::ops::ControlFlow;
use std::sync::Arc;

use anyhow::Context as _;
use roost_storage::Fault;
use roost_storage::engine::{Change, ChangeRef, Direction, Engine, Feed, Visitor};

/// An upper bound for all keys.
pub(crate) const END: [u8; 1] = [0xff];

/// An engine wrapper that prints each change before applying it.
#[derive(Debug, Clone)]
pub(crate) struct TracedEngine(pub(crate) Arc<dyn Engine>);

impl TracedEngine {
    /// Prints the engine's entire contents.
    pub(crate) fn dump(&self) -> Result<(), Fault> {
        let mut result = Ok(());
        self.0.visit(&[], &END, Direction::Ascending, &mut |key, value| {
            result = print_line(&format!("found {} {:x}", hex(key), hash(value)));
            if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        result
    }
}

fn trace_change(change: ChangeRef<'_>) -> Result<(), Fault> {
    match change {
        ChangeRef::Put(key, value) => print_line(&format!("put {} {:x}", hex(key), hash(value))),
        ChangeRef::Delete(key) => print_line(&format!("put {} -", hex(key))),
    }
}

fn print_line(line: &str) -> Result<(), Fault> {
    writeln!(std::io::stdout().lock(), "{line}").map_err(|error| Fault::io("note a change", error))
}

fn hex(key: &[u8]) -> String {
    key.iter().fold(String::new(), |mut text, byte| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn hash(value: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl Engine for TracedEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.0.get(key)
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        self.0.visit(start, end, direction, visitor)
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        changes.iter().try_for_each(|change| trace_change(change.as_ref()))?;
        self.0.write(changes)
    }

    fn write_sorted(&self, feed: &mut Feed<'_>) -> Result<(), Fault> {
        self.0.write_sorted(&mut |sink| {
            feed(&mut |change| {
                trace_change(change)?;
                sink(change)
            })
        })?;
        if self.writes_sorted_whole() { print_line("flushed") } else { Ok(()) }
    }

    fn writes_sorted_whole(&self) -> bool {
        self.0.writes_sorted_whole()
    }

    fn merge_bytes(&self) -> usize {
        self.0.merge_bytes()
    }

    fn flush(&self) -> Result<(), Fault> {
        self.0.flush()?;
        print_line("flushed")
    }

    fn clear(&self) -> Result<(), Fault> {
        print_line("clear")?;
        self.0.clear()
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.0.disk_bytes()
    }
}

/// A value's hash; `None` where there is none.
type Value = Option<u64>;

/// An engine's expected contents.
#[derive(Default)]
pub(crate) struct ExpectedContents {
    /// The expected contents, if nothing was lost.
    current: BTreeMap<String, u64>,
    /// For each key changed since the last flush, its flushed and later values. A crash may leave any of them.
    unflushed: BTreeMap<String, BTreeSet<Value>>,
    /// The contents actually found.
    found: BTreeMap<String, u64>,
}

impl ExpectedContents {
    /// Processes a line; `false` if it is not part of an engine trace.
    pub(crate) fn parse_output(&mut self, line: &str) -> anyhow::Result<bool> {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["put", key, "-"] => self.change(key, None),
            ["put", key, value] => self.change(key, Some(parse_hash(value)?)),
            ["clear"] => {
                for key in self.current.keys().cloned().collect::<Vec<_>>() {
                    self.change(&key, None);
                }
            }
            ["flushed"] => self.unflushed.clear(),
            ["found", key, value] => {
                self.found.insert(key.to_owned(), parse_hash(value)?);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn change(&mut self, key: &str, to: Value) {
        let before = self.current.get(key).copied();
        self.unflushed.entry(key.to_owned()).or_insert_with(|| BTreeSet::from([before])).insert(to);
        match to {
            Some(value) => self.current.insert(key.to_owned(), value),
            None => self.current.remove(key),
        };
    }

    /// The keys with unexpected values since the last check, each with a description.
    pub(crate) fn lost(&mut self) -> Vec<String> {
        let found = std::mem::take(&mut self.found);
        let keys: BTreeSet<&String> = self.current.keys().chain(found.keys()).collect();
        let lost = keys.into_iter().filter_map(|key| {
            let (actual, expected) = (found.get(key).copied(), self.current.get(key).copied());
            let is_allowed = self
                .unflushed
                .get(key)
                .map_or(actual == expected, |values| values.contains(&actual));
            (!is_allowed).then(|| match (actual, expected) {
                (None, _) => format!("{key} is gone"),
                (_, None) => format!("{key} is back"),
                _ => format!("{key} has another value"),
            })
        });
        let lost = lost.collect();
        self.current = found;
        lost
    }
}

fn parse_hash(text: &str) -> anyhow::Result<u64> {
    u64::from_str_radix(text, 16).with_context(|| format!("{text:?} is no hash"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The losses found after parsing `output`, if the keys have these values.
    fn lost(
        contents: &mut ExpectedContents,
        output: &[&str],
        found: &[(&str, u64)],
    ) -> Vec<String> {
        for line in output {
            assert!(contents.parse_output(line).unwrap(), "{line}");
        }
        for (key, value) in found {
            assert!(contents.parse_output(&format!("found {key} {value:x}")).unwrap());
        }
        contents.lost()
    }

    #[test]
    fn only_what_was_not_flushed_may_go_back() {
        let contents = &mut ExpectedContents::default();
        let output = ["put a 1", "put b 1", "flushed", "put b 2", "put c 2"];
        assert!(lost(contents, &output, &[("a", 1), ("b", 1)]).is_empty());
        // A recovered state may regress further until it is flushed.
        assert!(lost(contents, &[], &[("a", 1), ("b", 2), ("c", 2)]).is_empty());
        assert_eq!(
            lost(contents, &["flushed"], &[("b", 1), ("c", 2)]),
            ["a is gone", "b has another value"]
        );
    }

    #[test]
    fn a_clear_may_be_left_half_way() {
        let contents = &mut ExpectedContents::default();
        let output = ["put a 1", "put b 1", "flushed", "clear", "put a 2"];
        assert!(lost(contents, &output, &[("b", 1), ("a", 2)]).is_empty());
        assert_eq!(lost(contents, &["flushed"], &[("a", 2), ("b", 3)]), ["b has another value"]);
        assert_eq!(lost(contents, &["put a -", "flushed"], &[("a", 2), ("b", 3)]), ["a is back"]);
    }
}
