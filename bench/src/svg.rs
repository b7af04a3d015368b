//! Plots of a sweep: one file per series and one panel per metric, with a logarithmic x axis.

use std::fs;
use std::path::Path;

use anyhow::Context as _;
use plotters::coord::Shift;
use plotters::prelude::*;
use serde_json::Value;

use super::lines::{median, number_at, read};

/// A panel's width and height, in pixels.
const PANEL: (u32, u32) = (340, 200);

/// A panel's title, the JSON path of its metric, and its divisor.
struct Panel(&'static str, &'static str, f64);

/// A plot's series, x label and panels.
struct Plot(&'static str, &'static str, &'static [Panel]);

const RATE: Panel = Panel("sends/s", "/sends_per_s", 1.0);
const REFERENCES: Panel = Panel("references/s", "/refs_per_s", 1.0);
const P50: Panel = Panel("acknowledged after, p50, ms", "/lat/p50_us", 1_000.0);
const CPU: Panel = Panel("CPU of all nodes a send, µs", "/server_cpu_us_per_send", 1.0);
const MEMORY: Panel = Panel("memory of all nodes, MiB", "/rss_mb", 1.0);
const PULLS: Panel = Panel("pulls of 50 a second", "/pull/pulls_per_s", 1.0);

const PLOTS: [Plot; 7] = [
    Plot("users", "users", &[RATE, CPU, MEMORY]),
    Plot("group", "members of each conversation", &[RATE, REFERENCES, CPU]),
    Plot("body", "bytes of a message's body", &[RATE, P50, CPU]),
    Plot("connections", "connections that send", &[RATE, P50, CPU]),
    Plot(
        "idle",
        "idle connections",
        &[
            Panel("memory of the nodes for each, KiB", "/connect/rss_bytes_each", 1_024.0),
            Panel("memory of all nodes, MiB", "/connect/rss_mb", 1.0),
            Panel("push after ack beside them, p50, ms", "/push/ack_to_push/p50_us", 1_000.0),
        ],
    ),
    Plot("queue", "items of each queue", &[RATE, PULLS, MEMORY]),
    Plot("stored", "messages stored", &[RATE, PULLS, MEMORY]),
];

/// Draws each series that the file has.
pub(crate) fn plot(file: &Path, folder: &Path) -> anyhow::Result<()> {
    let lines = read(file)?;
    fs::create_dir_all(folder)?;
    for Plot(series, x_name, panels) in &PLOTS {
        let of_series: Vec<&Value> =
            lines.iter().filter(|line| line["series"].as_str() == Some(series)).collect();
        if of_series.is_empty() {
            continue;
        }
        let path = folder.join(format!("{series}.svg"));
        draw(&path, x_name, panels, &of_series)
            .with_context(|| format!("cannot write {}", path.display()))?;
        println!("{}", path.display());
    }
    Ok(())
}

fn draw(path: &Path, x_name: &str, panels: &[Panel], lines: &[&Value]) -> anyhow::Result<()> {
    let size = (PANEL.0 * u32::try_from(panels.len())?, PANEL.1);
    let page = SVGBackend::new(path, size).into_drawing_area();
    page.fill(&WHITE)?;
    for (panel, area) in panels.iter().zip(page.split_evenly((1, panels.len()))) {
        panel.draw(&area, x_name, lines)?;
    }
    Ok(page.present()?)
}

impl Panel {
    /// The median of each x's runs, in the order of x.
    fn points(&self, lines: &[&Value]) -> Vec<(f64, f64)> {
        let mut found: Vec<(f64, Vec<f64>)> = Vec::new();
        for line in lines {
            let (Some(x), Some(y)) = (number_at(line, "/x"), number_at(line, self.1)) else {
                continue;
            };
            match found.iter_mut().find(|(known, _)| *known == x) {
                Some((_, values)) => values.push(y / self.2),
                None => found.push((x, vec![y / self.2])),
            }
        }
        found.sort_by(|one, other| one.0.total_cmp(&other.0));
        found.into_iter().filter_map(|(x, values)| Some((x, median(values)?))).collect()
    }

    fn draw(
        &self,
        area: &DrawingArea<SVGBackend<'_>, Shift>,
        x_name: &str,
        lines: &[&Value],
    ) -> anyhow::Result<()> {
        // A logarithmic axis has no 0.
        let points: Vec<_> = self.points(lines).iter().map(|(x, y)| (x.max(1.0), *y)).collect();
        let (Some(first), Some(last)) = (points.first(), points.last()) else { return Ok(()) };
        let top = 1.1 * points.iter().map(|point| point.1).fold(1.0, f64::max);
        let mut chart = ChartBuilder::on(area)
            .caption(self.0, ("sans-serif", 14))
            .margin(10)
            .x_label_area_size(32)
            .y_label_area_size(44)
            .build_cartesian_2d((first.0..last.0.max(2.0 * first.0)).log_scale(), 0.0..top)?;
        let label = |value: &f64| abbreviate(*value);
        let mut mesh = chart.configure_mesh();
        mesh.x_desc(x_name).x_labels(5).y_labels(4).max_light_lines(0);
        mesh.x_label_formatter(&label).y_label_formatter(&label).draw()?;
        chart.draw_series(LineSeries::new(points, BLUE.filled().stroke_width(2)).point_size(3))?;
        Ok(())
    }
}

/// A number in a few characters.
fn abbreviate(value: f64) -> String {
    match value {
        value if value >= 1e6 => format!("{}M", trimmed(value / 1e6)),
        value if value >= 1e3 => format!("{}k", trimmed(value / 1e3)),
        value => trimmed(value),
    }
}

fn trimmed(value: f64) -> String {
    let text = if value >= 100.0 { format!("{value:.0}") } else { format!("{value:.2}") };
    match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        false => text,
    }
}
