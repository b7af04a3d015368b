//! The final report: a table, or one line of JSON.
//!
//! JSON names match those of the comparison drivers where they measure the same thing. The figures of `send` are at the
//! top level; other phases are nested under their names.

use roost_cluster::host::unix_ms;
use serde_json::{Map, Value, json};

use super::Bench;
use super::tally::Tally;
use crate::output::{number, say};

/// What one phase found, in both forms.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) figures: Map<String, Value>,
    pub(super) lines: Vec<String>,
}

impl Outcome {
    /// Adds the fields of a JSON object.
    pub(super) fn add_figures(&mut self, figures: Value) {
        if let Value::Object(figures) = figures {
            self.figures.extend(figures);
        }
    }

    /// Adds a line of text.
    pub(super) fn add_line(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    /// Adds the requests that failed.
    pub(super) fn add_failures(&mut self, tally: &Tally) {
        self.add_figures(json!({
            "errors": tally.errors.total(),
            "errors_by_code": tally.errors,
            "first_error": tally.first_error,
        }));
        if tally.errors.total() > 0 {
            self.add_line(format!("  failed: {}", tally.errors.describe()));
        }
        if let Some(error) = &tally.first_error {
            self.add_line(format!("  first error: {error}"));
        }
    }
}

impl Bench {
    /// The run's setup, which begins the JSON report.
    pub(super) fn setup_figures(&self, addresses: &[String]) -> Value {
        json!({
            "backend": "roost",
            "label": self.label,
            "group": self.group.to_string(),
            "c": self.concurrency,
            "rate": self.rate,
            "burst": self.burst,
            "skew": self.skew,
            "users": self.users,
            "body": self.body,
            "secs": self.seconds,
            "conns": self.send_connections(),
            "transport": self.transport_name(),
            "addresses": addresses,
            "at": unix_ms() / 1_000,
        })
    }

    /// Prints the run's setup.
    pub(super) fn print_setup(&self, nodes: usize) {
        let Self { group, body, seconds, .. } = self;
        let load = match self.rate {
            Some(rate) if self.burst > 1 => {
                format!("{} a second, {} at a time", whole(rate), number(self.burst as u64))
            }
            Some(rate) => format!("{} a second", whole(rate)),
            None => format!("{} in flight", self.concurrency),
        };
        let skew = match self.skew {
            0.0 => String::new(),
            skew => format!(" with a skew of {skew}"),
        };
        say!(
            "{} users{skew}, group {group}, {body} bytes, {load}, {} connections ({}), {nodes} nodes, {seconds} s",
            number(self.users as u64),
            self.send_connections(),
            self.transport_name(),
        );
    }

    fn transport_name(&self) -> &'static str {
        match (self.http, self.link.websocket) {
            (true, _) => "http",
            (false, true) => "websocket",
            (false, false) => "quic",
        }
    }
}

/// Formats a rate as a whole number.
pub(super) fn whole(rate: f64) -> String {
    number(rate as u64)
}
