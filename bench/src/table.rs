//! The figures of `targets`, and their Markdown tables: medians, and ratios of medians.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use super::channels::SMALL;
use super::lines::median;
use super::targets::System;
use crate::lines::print_table_header;

/// A measured workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    /// Deliveries in groups of this size, or in direct chats.
    Deliveries {
        ack_at_once: bool,
        group: Option<usize>,
    },
    Lone,
    Sends,
    Offline {
        restarted: bool,
        members: usize,
    },
    Readers {
        online: usize,
        members: usize,
    },
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |count: usize| format_number(Some(count as f64), 0);
        match *self {
            Self::Deliveries { ack_at_once, group } => {
                match group {
                    Some(size) => write!(f, "Deliveries, groups of {size}")?,
                    None => f.write_str("Deliveries, direct chats")?,
                }
                f.write_str(if ack_at_once { ", acknowledged at once" } else { "" })
            }
            Self::Lone => f.write_str("A lone message"),
            Self::Sends => f.write_str("Sends"),
            Self::Offline { restarted, members } => {
                let state = if restarted { "after a restart" } else { "warm" };
                write!(f, "A send to {} offline members, {state}", count(members))
            }
            Self::Readers { online, members } => {
                write!(
                    f,
                    "One message at a time to {} of {} members",
                    count(online),
                    count(members)
                )
            }
        }
    }
}

/// The result of one run. Rates and CPU time are for a delivery or a send, as the row says.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Figures {
    pub(crate) per_s: Option<f64>,
    pub(crate) cpu_us: Option<f64>,
    pub(crate) p50_us: Option<f64>,
    pub(crate) p99_us: Option<f64>,
    pub(crate) items_per_frame: Option<f64>,
    pub(crate) memory_mib: Option<f64>,
    /// The load generator's CPU use, in percent of one core.
    pub(crate) driver_percent: Option<f64>,
}

type Column = fn(&Figures) -> Option<f64>;
type Key = (Row, System);

/// All runs of one invocation.
#[derive(Default)]
pub(crate) struct Table(BTreeMap<Key, Vec<Figures>>);

impl Table {
    pub(crate) fn add(&mut self, row: Row, system: System, figures: Figures) {
        self.0.entry((row, system)).or_default().push(figures);
    }

    fn median(&self, key: Key, column: Column) -> Option<f64> {
        median(self.0.get(&key)?.iter().filter_map(column).collect())
    }

    pub(crate) fn print(&self) {
        print_table_header(
            "| Workload | System | Per second (range) | Server CPU for each, µs | p50, ms | p99, ms | Items per frame \
             | Memory, MiB | Generator CPU, % | Runs |",
        );
        for (&key @ (row, system), runs) in &self.0 {
            let rates = || runs.iter().filter_map(|run| run.per_s);
            let rate = match self.median(key, |run| run.per_s) {
                rate if rates().count() < 2 => format_number(rate, 0),
                rate => {
                    let [rate, min, max] =
                        [rate, rates().reduce(f64::min), rates().reduce(f64::max)]
                            .map(|rate| format_number(rate, 0));
                    format!("{rate} ({min} to {max})")
                }
            };
            let columns: [(Column, usize); 6] = [
                (|run| run.cpu_us, 1),
                (|run| Some(run.p50_us? / 1e3), 2),
                (|run| Some(run.p99_us? / 1e3), 2),
                (|run| run.items_per_frame, 1),
                (|run| run.memory_mib, 0),
                (|run| run.driver_percent, 0),
            ];
            let cells =
                columns.map(|(column, decimals)| format_number(self.median(key, column), decimals));
            println!("| {row} | {system} | {rate} | {} | {} |", cells.join(" | "), runs.len());
        }
        print_table_header(
            "\n| Workload | Ratio | Per second | Server CPU for each | p50 | p99 | Memory |",
        );
        for &key in self.0.keys() {
            for &other in self.0.keys() {
                let Some(name) = comparison(key, other) else { continue };
                let columns: [Column; 5] = [
                    |run| run.per_s,
                    |run| run.cpu_us,
                    |run| run.p50_us,
                    |run| run.p99_us,
                    |run| run.memory_mib,
                ];
                let ratio = |column| Some(self.median(key, column)? / self.median(other, column)?);
                let cells = columns.map(|column| format_number(ratio(column), 2));
                println!("| {} | {name} | {} |", key.0, cells.join(" | "));
            }
        }
    }
}

/// The name of the ratio of `key` to `other`, if that ratio is of interest.
fn comparison((row, system): Key, (other_row, other): Key) -> Option<String> {
    if row == other_row {
        let compared = match system {
            _ if matches!(other, System::Redis | System::RedisPipelined) => {
                system == System::Roost1
            }
            System::Roost3 => other.nodes().is_none() || other == System::Baseline3,
            System::Roost1 => other == System::Baseline1,
            _ => false,
        };
        return compared.then(|| format!("{system} / {other}"));
    }
    match (row, other_row) {
        _ if system != other => None,
        (Row::Offline { restarted, .. }, Row::Offline { restarted: same, members: SMALL })
            if restarted == same =>
        {
            Some(format!("{system} / a channel of {SMALL}"))
        }
        (Row::Readers { .. }, Row::Readers { members, .. }) if other_row < row => {
            Some(format!("{system} / a group of {members}"))
        }
        _ => None,
    }
}

/// A number with thousands separators; empty if there is none.
fn format_number(value: Option<f64>, decimals: usize) -> String {
    let Some(value) = value.filter(|value| value.is_finite()) else { return String::new() };
    let mut text = format!("{value:.decimals$}");
    let digits = text.find('.').unwrap_or(text.len());
    for position in (1..digits).rev().skip(2).step_by(3) {
        text.insert(position, ',');
    }
    text
}
