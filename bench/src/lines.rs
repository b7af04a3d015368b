//! JSON Lines files, and medians of their values.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use serde_json::Value;

/// Adds a line.
pub(crate) fn append(path: &Path, line: &Value) -> anyhow::Result<()> {
    let mut file = OpenOptions::new()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| format!("cannot write {}", path.display()))?;
    Ok(writeln!(file, "{line}")?)
}

/// A number in a line, by its path: `/lat/p50_us`. A list of numbers counts as their sum.
pub(crate) fn number_at(line: &Value, path: &str) -> Option<f64> {
    match line.pointer(path)? {
        Value::Array(parts) => parts.iter().map(Value::as_f64).sum(),
        value => value.as_f64(),
    }
}

/// The median, averaging the middle two if needed; `None` if empty.
pub(crate) fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    match values.len() {
        0 => None,
        count if count % 2 == 1 => Some(values[middle]),
        _ => Some((values[middle - 1] + values[middle]) / 2.0),
    }
}

/// Prints the heading row of a Markdown table, and the rule below it.
pub(crate) fn print_table_header(row: &str) {
    println!("{row}\n|{}", " --- |".repeat(row.matches(" |").count()));
}
