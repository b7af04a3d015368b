//! Progress display: a bar on a terminal, and periodic lines elsewhere.

use std::io::IsTerminal as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::output::{note, number};

/// Interval between progress lines without a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// A progress counter that tasks can share.
#[derive(Debug)]
pub(crate) struct Progress {
    label: &'static str,
    total: u64,
    done: AtomicU64,
    started: Instant,
    bar: Option<ProgressBar>,
    /// When the next line is due, in milliseconds after the start.
    next_line_ms: AtomicU64,
}

impl Progress {
    /// Starts a counter. `total` is 0 if unknown.
    pub(crate) fn new(label: &'static str, total: u64) -> Self {
        let bar = std::io::stderr().is_terminal().then(|| {
            let template = match total {
                0 => "{msg} {human_pos} {per_sec:0}",
                _ => "{msg} {wide_bar} {human_pos}/{human_len} {per_sec:0} ETA {eta}",
            };
            let style = ProgressStyle::with_template(template)
                .unwrap_or_else(|_| ProgressStyle::default_bar());
            ProgressBar::new(total).with_style(style).with_message(label)
        });
        let next_line_ms = AtomicU64::new(LINE_INTERVAL.as_millis() as u64);
        Self { label, total, done: AtomicU64::new(0), started: Instant::now(), bar, next_line_ms }
    }

    /// Counts `steps` more.
    pub(crate) fn add(&self, steps: u64) {
        let done = self.done.fetch_add(steps, Ordering::Relaxed) + steps;
        match &self.bar {
            Some(bar) => bar.inc(steps),
            None => self.line(done),
        }
    }

    /// Removes the bar.
    pub(crate) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }

    fn line(&self, done: u64) {
        let elapsed = self.started.elapsed();
        let (now, due) = (elapsed.as_millis() as u64, self.next_line_ms.load(Ordering::Relaxed));
        let next = now + LINE_INTERVAL.as_millis() as u64;
        if now < due
            || self
                .next_line_ms
                .compare_exchange(due, next, Ordering::Relaxed, Ordering::Relaxed)
                .is_err()
        {
            return;
        }
        let rate = done as f64 / elapsed.as_secs_f64();
        let left_s = (self.total.saturating_sub(done) as f64 / rate.max(0.001)).ceil() as u64;
        let (label, left) = (self.label, humantime::format_duration(Duration::from_secs(left_s)));
        let [done, total, rate] = [done, self.total, rate as u64].map(number);
        match self.total {
            0 => note!("{label} {done} ({rate}/s)"),
            _ => note!("{label} {done} of {total} ({rate}/s), {left} left"),
        }
    }
}
