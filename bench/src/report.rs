//! Medians of repeated runs, and ratios of the first configuration to the others.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;

use super::lines::{median, number_at, read};
use crate::lines::print_table_header;

/// Runs of one group, by configuration, in order of first appearance.
type Runs = Vec<(String, Vec<Value>)>;

/// Prints a table for each group.
pub(crate) fn print(file: &Path) -> anyhow::Result<()> {
    let mut groups: BTreeMap<(usize, String), Runs> = BTreeMap::new();
    for line in read(file)? {
        let text = |key: &str| line[key].as_str().unwrap_or_default().to_owned();
        let (group, configuration) = (text("group"), text("configuration"));
        let runs = groups.entry((group.parse().unwrap_or(usize::MAX), group)).or_default();
        match runs.iter_mut().find(|(name, _)| *name == configuration) {
            Some((_, lines)) => lines.push(line),
            None => runs.push((configuration, vec![line])),
        }
    }
    for ((_, group), runs) in groups {
        println!("\n### Group {group}\n");
        print_table_header(&format!(
            "| configuration | sends/s (least, most) | references/s | p50 ms | p99 ms | servers' CPU a send, µs | driver's CPU, % | pulls/s | errors | runs | {}: times |",
            runs[0].0
        ));
        let first = median_at(&runs[0].1, "/sends_per_s");
        for (configuration, lines) in &runs {
            println!("{}", row(configuration, lines, first));
        }
    }
    Ok(())
}

fn row(configuration: &str, lines: &[Value], first: Option<f64>) -> String {
    let rates: Vec<f64> = lines.iter().filter_map(|line| number_at(line, "/sends_per_s")).collect();
    let min = rates.iter().copied().reduce(f64::min);
    let max = rates.iter().copied().reduce(f64::max);
    let rate = median_at(lines, "/sends_per_s");
    let ms = |path| median_at(lines, path).map(|us| us / 1_000.0);
    // Converts CPU percent and sends per second to microseconds per send.
    let cpu = lines.iter().filter_map(|line| {
        Some(number_at(line, "/cpu_servers_pct")? * 10_000.0 / number_at(line, "/sends_per_s")?)
    });
    let errors: f64 = lines.iter().filter_map(|line| number_at(line, "/errors")).sum();
    let ratio = first.zip(rate).map(|(first, rate)| first / rate);
    format!(
        "| {configuration} | {} ({}, {}) | {} | {} | {} | {} | {} | {} | {errors} | {} | {} |",
        format_integer(rate),
        format_integer(min),
        format_integer(max),
        format_integer(median_at(lines, "/refs_per_s")),
        format_decimal(ms("/lat/p50_us")),
        format_decimal(ms("/lat/p99_us")),
        format_decimal(median(cpu.collect())),
        format_decimal(median_at(lines, "/cpu_driver_pct")),
        format_integer(median_at(lines, "/pull/pulls_per_s")),
        lines.len(),
        format_decimal(ratio),
    )
}

fn median_at(lines: &[Value], path: &str) -> Option<f64> {
    median(lines.iter().filter_map(|line| number_at(line, path)).collect())
}

fn format_integer(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| format!("{value:.0}"))
}

fn format_decimal(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| format!("{value:.2}"))
}
