//! Log formatting: that of `tracing-subscriber`, with rate limits for warnings and errors.
//!
//! An error on every request would fill the disk and hide other lines. So each call site writes a limited number per
//! period, and then reports how many were suppressed. Other levels are not limited.
//!
//! Every event is one line without control characters.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roost_config::limits::MAX_LOG_TEXT_BYTES;
use roost_config::quote::{escape, escape_json, shorten};
use tracing::callsite::Identifier;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::{DefaultFields, Format, Full, Json, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// Maximum lines per call site within [`PERIOD`].
const MAX_LINES: u64 = 10;
const PERIOD: Duration = Duration::from_secs(10);

/// The format of the node's log.
#[derive(Debug)]
pub(crate) struct RateLimited<F = Format> {
    format: F,
    period: Duration,
    call_sites: Mutex<HashMap<Identifier, CallSite>>,
}

/// The rate limit state of one call site.
#[derive(Debug)]
struct CallSite {
    /// Its module.
    target: &'static str,
    since: Instant,
    lines: u64,
}

impl Default for RateLimited {
    fn default() -> Self {
        Self::around(Format::default())
    }
}

/// The message and fields of a line in the text formats: escaped, and of bounded length.
#[derive(Debug)]
pub(crate) struct Escaped;

impl<'writer> FormatFields<'writer> for Escaped {
    fn format_fields<R: RecordFields>(
        &self,
        mut writer: Writer<'writer>,
        fields: R,
    ) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&shorten(&escape(&text), MAX_LOG_TEXT_BYTES))
    }
}

/// The journald format: a priority prefix on each line, and no timestamp.
#[derive(Debug)]
pub(crate) struct Journal(Format<Full, ()>);

impl Default for Journal {
    fn default() -> Self {
        Self(Format::default().without_time().with_level(false).with_ansi(false))
    }
}

impl<S, N> FormatEvent<S, N> for Journal
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let urgency = match *event.metadata().level() {
            Level::ERROR => 3,
            Level::WARN => 4,
            Level::INFO => 6,
            _ => 7,
        };
        write!(writer, "<{urgency}>")?;
        self.0.format_event(context, writer, event)
    }
}

/// The JSON format: one object per line, with the node ID.
#[derive(Debug)]
pub(crate) struct JsonLines {
    format: Format<Json>,
    node: Arc<AtomicU64>,
}

impl JsonLines {
    /// The node ID is shared, because it changes if the node loses its log.
    pub(crate) fn of(node: Arc<AtomicU64>) -> Self {
        Self { format: Format::default().json().flatten_event(true), node }
    }
}

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.format.format_event(context, Writer::new(&mut line), event)?;
        let line = escape_json(line);
        let rest = line.strip_prefix('{').ok_or(fmt::Error)?;
        write!(writer, "{{\"node\":{},{rest}", self.node.load(Ordering::Relaxed))
    }
}

/// Reports the number of suppressed lines, in the log's format.
pub(crate) trait ReportSuppressed {
    /// Writes that `lines` lines of `target` were suppressed.
    fn report_suppressed(&self, writer: &mut Writer<'_>, target: &str, lines: u64) -> fmt::Result;
}

impl ReportSuppressed for Format {
    fn report_suppressed(&self, writer: &mut Writer<'_>, target: &str, lines: u64) -> fmt::Result {
        writeln!(writer, "… and {lines} more lines like the last of {target}")
    }
}

impl ReportSuppressed for Journal {
    fn report_suppressed(&self, writer: &mut Writer<'_>, target: &str, lines: u64) -> fmt::Result {
        writeln!(writer, "<4>… and {lines} more lines like the last of {target}")
    }
}

impl ReportSuppressed for JsonLines {
    fn report_suppressed(&self, writer: &mut Writer<'_>, target: &str, lines: u64) -> fmt::Result {
        let node = self.node.load(Ordering::Relaxed);
        writeln!(writer, r#"{{"node":{node},"target":"{target}","more_like_the_last":{lines}}}"#)
    }
}

impl<F: ReportSuppressed> RateLimited<F> {
    /// Wraps a format with rate limits for warnings and errors.
    pub(crate) fn around(format: F) -> Self {
        Self { format, period: PERIOD, call_sites: Mutex::default() }
    }

    /// Counts a line; whether it is to be written.
    fn admits(&self, event: &Event<'_>) -> bool {
        let metadata = event.metadata();
        // In `tracing`, more severe levels compare as less.
        if *metadata.level() > Level::WARN {
            return true;
        }
        let mut call_sites = self.call_sites.lock();
        let fresh = || CallSite { target: metadata.target(), since: Instant::now(), lines: 0 };
        let call_site = call_sites.entry(metadata.callsite()).or_insert_with(fresh);
        call_site.lines += 1;
        call_site.lines <= MAX_LINES
    }

    /// Reports the suppressed lines of expired periods.
    fn settle(&self, writer: &mut Writer<'_>) -> fmt::Result {
        let mut result = Ok(());
        self.call_sites.lock().retain(|_, call_site| {
            let has_elapsed = call_site.since.elapsed() >= self.period;
            if has_elapsed && call_site.lines > MAX_LINES {
                let (target, report_suppressed) = (call_site.target, call_site.lines - MAX_LINES);
                result =
                    result.and(self.format.report_suppressed(writer, target, report_suppressed));
            }
            !has_elapsed
        });
        result
    }
}

impl<S, N, F> FormatEvent<S, N> for RateLimited<F>
where
    F: FormatEvent<S, N> + ReportSuppressed,
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        self.settle(&mut writer)?;
        if self.admits(event) { self.format.format_event(context, writer, event) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, Write};
    use std::sync::Arc;

    use tracing_subscriber::fmt::format::JsonFields;

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn as_objects_every_line_names_its_node_and_those_left_out() {
        let (lines, period) = (Lines::default(), Duration::from_millis(200));
        let writer = lines.clone();
        let log = tracing_subscriber::fmt()
            .fmt_fields(JsonFields::new())
            .event_format(RateLimited {
                period,
                ..RateLimited::around(JsonLines::of(Arc::new(7.into())))
            })
            .with_writer(move || writer.clone())
            .finish();
        tracing::subscriber::with_default(log, || {
            let _client = tracing::info_span!("client", connection = 5).entered();
            (0..12).for_each(|number| tracing::error!(number, "the \"disk\" is gone"));
            std::thread::sleep(period);
            tracing::info!("an act");
        });
        let text = String::from_utf8(lines.0.lock().clone()).unwrap();
        let lines: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(lines.len(), 12, "{text}");
        assert!(lines.iter().all(|line| line["node"] == 7), "{text}");
        assert_eq!(lines[0]["message"], "the \"disk\" is gone");
        assert_eq!(lines[0]["span"]["connection"], 5);
        assert_eq!(lines[10]["more_like_the_last"], 2);
    }

    #[test]
    fn complaints_that_repeat_are_counted_and_nothing_else_is() {
        let (lines, period) = (Lines::default(), Duration::from_millis(200));
        let writer = lines.clone();
        let log = tracing_subscriber::fmt()
            .event_format(RateLimited { period, ..RateLimited::default() })
            .with_writer(move || writer.clone())
            .finish();
        tracing::subscriber::with_default(log, || {
            for number in 0..1_000 {
                tracing::error!(number, "the disk is gone");
            }
            (0..20).for_each(|_| tracing::info!("an act"));
            std::thread::sleep(period);
            tracing::warn!("another complaint");
        });
        let text = String::from_utf8(lines.0.lock().clone()).unwrap();
        let count = |word| text.lines().filter(|line| line.contains(word)).count();
        assert_eq!((count("the disk is gone"), count("an act")), (10, 20), "{text}");
        assert!(text.contains("and 990 more lines like the last of"), "{text}");
        assert!(text.trim_end().ends_with("another complaint"), "{text}");
    }

    #[test]
    fn no_text_adds_a_line_or_a_control_character() {
        let write = || {
            let name = "ann\nINFO forged\r\u{1b}[2J\u{9b}\u{202e}\u{2028}";
            let _span = tracing::info_span!("client", %name).entered();
            tracing::info!(%name, text = name, "{name}");
            tracing::info!("{}", "x".repeat(2 * MAX_LOG_TEXT_BYTES));
        };
        let (text, json) = (Lines::default(), Lines::default());
        let (to_text, to_json) = (text.clone(), json.clone());
        let log = tracing_subscriber::fmt().with_ansi(false).fmt_fields(Escaped);
        tracing::subscriber::with_default(log.with_writer(move || to_text.clone()).finish(), write);
        let log = tracing_subscriber::fmt().fmt_fields(JsonFields::new());
        let log = log.event_format(JsonLines::of(Arc::default()));
        tracing::subscriber::with_default(log.with_writer(move || to_json.clone()).finish(), write);
        assert!(text.0.lock().len() < MAX_LOG_TEXT_BYTES + 1_000);
        for lines in [text, json] {
            let log = String::from_utf8(lines.0.lock().clone()).unwrap();
            assert_eq!(log.matches(roost_config::quote::is_control).collect::<String>(), "\n\n");
        }
    }
}
