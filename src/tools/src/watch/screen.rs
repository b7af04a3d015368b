//! Renders the dashboard.

use std::time::Duration;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize as _};
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Block, Cell, Paragraph, Row, Sparkline, Table, Wrap};
use roost_api::verdict::{Finding, Severity};

use super::Dashboard;
use super::figures::Sample;
use crate::output::{name, number};
use crate::status::{statuses, verdict};
use crate::survey::Answer;

/// The table's columns, with their widths.
const COLUMNS: [(&str, u16); 10] = [
    ("node", 4),
    ("address", 21),
    ("role", 11),
    ("behind", 9),
    ("disk", 9),
    ("memory", 8),
    ("files", 11),
    ("clock", 8),
    ("reaches", 9),
    ("build", 20),
];

pub(super) fn draw(frame: &mut Frame<'_>, dashboard: &Dashboard) {
    let findings = verdict::findings(&dashboard.answers);
    let nodes = u16::try_from(dashboard.answers.len()).unwrap_or(u16::MAX);
    let [head, table, chart, help, foot] = Layout::vertical([
        Constraint::Length(2),
        Constraint::Length(nodes.saturating_add(3)),
        Constraint::Length(7),
        Constraint::Min(3),
        Constraint::Length(1),
    ])
    .areas(frame.area());

    let summary = match findings.iter().map(|finding| finding.severity).max() {
        None | Some(Severity::Info) => " All is well ".black().on_green(),
        Some(Severity::Warning) => " See the warnings ".black().on_yellow(),
        _ => " Needs attention ".white().on_red(),
    };
    let title_line =
        Line::from(vec!["roost ".bold(), summary.bold(), "  ".into(), stored_totals(dashboard)]);
    frame.render_widget(title_line, head);
    draw_nodes(frame, table, dashboard, &findings);
    draw_chart(frame, chart, dashboard);

    let lines = findings.iter().flat_map(|finding| {
        let lines = verdict::lines(finding).into_iter().enumerate();
        lines.map(
            |(index, line)| {
                if index == 0 { line.red().into() } else { Line::from(format!("  {line}")) }
            },
        )
    });
    let lines = match findings.is_empty() {
        true => vec![Line::from("Nothing: all nodes answer, serve, and have the same state.")],
        false => lines.collect(),
    };
    let remedies = Paragraph::new(Text::from(lines)).wrap(Wrap { trim: false });
    frame.render_widget(remedies.block(Block::bordered().title(" What to do ")), help);
    frame.render_widget("q to quit".dim(), foot);
}

/// Stored totals, from the node that has the most.
fn stored_totals(dashboard: &Dashboard) -> Span<'static> {
    let newest = statuses(&dashboard.answers).max_by_key(|status| status.applied);
    let Some(status) = newest else { return Span::default() };
    let devices: f64 = dashboard.figures.iter().filter_map(|figures| figures.devices).sum();
    let counts = &status.counts;
    let [users, messages, online] = [counts.users, counts.messages, devices as u64].map(number);
    Span::raw(format!("{users} users, {online} devices connected, {messages} messages"))
}

fn draw_nodes(frame: &mut Frame<'_>, area: Rect, dashboard: &Dashboard, findings: &[Finding]) {
    let newest = statuses(&dashboard.answers).filter_map(|status| status.last_log).max();
    let rows = dashboard.answers.iter().zip(&dashboard.figures);
    let rows = rows.map(|(answer, figures)| row(answer, figures, newest.unwrap_or(0), findings));
    let header = Row::new(COLUMNS.map(|(title, _)| title)).bold();
    let table = Table::new(rows, COLUMNS.map(|(_, width)| Constraint::Max(width)));
    frame.render_widget(table.header(header).block(Block::bordered().title(" Nodes ")), area);
}

fn row(answer: &Answer, figures: &Sample, newest: u64, findings: &[Finding]) -> Row<'static> {
    let id = answer.node().map_or_else(|| "-".to_owned(), |node| node.to_string());
    let address = name(&answer.address).into_owned();
    let Some(status) = &answer.status else {
        let silent = if answer.refuses { "refuses" } else { "no answer" };
        return Row::new([id, address, silent.to_owned()]).red();
    };
    let behind = newest.saturating_sub(status.applied.unwrap_or(0));
    let disk = status.disk_space.map_or_else(String::new, |space| {
        format!("{} %", space.used.saturating_mul(100) / space.max.max(1))
    });
    let memory =
        figures.memory.map_or_else(String::new, |bytes| format!("{:.0} MiB", bytes / 1048576.0));
    let files = figures.files.map_or_else(String::new, |(open, max)| format!("{open:.0}/{max:.0}"));
    // The largest clock offset between this node and any peer.
    let ahead =
        status.peers.values().filter_map(|peer| peer.clock_ahead_ms).max_by_key(|ms| ms.abs());
    let clock = ahead.map_or_else(String::new, |ms| format!("±{:.1} s", ms.abs() as f64 / 1e3));
    let reached = status.peers.values().filter(|peer| peer.reached).count();
    let (reaches, cut) =
        (format!("{reached} of {}", status.peers.len()), reached < status.peers.len());
    let build = status.build.as_deref().map_or_else(String::new, |build| name(build).into_owned());
    let marked = |text: String, is_bad: bool| {
        Cell::from(text).style(if is_bad { Style::new().fg(Color::Red) } else { Style::new() })
    };
    let role = name(&status.role).into_owned();
    let low_disk = findings.iter().any(|finding| {
        ["disk_low", "eviction_blocked", "disk_full"].contains(&finding.code.as_str())
            && finding.nodes.contains(&status.node)
    });
    let near_file_limit = figures.files.is_some_and(|(open, max)| open > max * 0.9);
    Row::new([
        id.into(),
        address.into(),
        if role == "leader" { Cell::from(role).bold() } else { role.into() },
        number(behind).into(),
        marked(disk, low_disk),
        memory.into(),
        marked(files, near_file_limit),
        clock.into(),
        marked(reaches, cut),
        build.into(),
    ])
}

fn draw_chart(frame: &mut Frame<'_>, area: Rect, dashboard: &Dashboard) {
    let rate = dashboard.rates.back().copied().unwrap_or(0);
    let time = |seconds: Option<f64>| match seconds {
        None => "-".to_owned(),
        Some(seconds) if seconds.is_infinite() => "over 8 s".to_owned(),
        Some(seconds) => format!("{:.1?}", Duration::from_secs_f64(seconds)),
    };
    let Sample { commit_latency, sync_latency, .. } = &dashboard.delta;
    let title = format!(
        " {} changes a second, half acknowledged within {}, 99 % within {}; 99 % of fsyncs take {} ",
        number(rate),
        time(commit_latency.quantile(0.5)),
        time(commit_latency.quantile(0.99)),
        time(sync_latency.quantile(0.99)),
    );
    let block = Block::bordered().title(title);
    let width = usize::from(area.width.saturating_sub(2));
    let shown = dashboard.rates.iter().skip(dashboard.rates.len().saturating_sub(width)).copied();
    frame.render_widget(Sparkline::default().data(shown).block(block).cyan(), area);
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;

    use super::*;
    use crate::survey::tests::{answer, silence};

    fn shown(answers: Vec<Answer>) -> String {
        let mut dashboard = Dashboard::default();
        let figures = vec![Sample::default(); answers.len()];
        dashboard.add_sample(answers, figures, Duration::from_secs(1));
        let mut terminal = Terminal::new(TestBackend::new(130, 24)).unwrap();
        terminal.draw(|frame| draw(frame, &dashboard)).unwrap();
        terminal.backend().to_string()
    }

    #[test]
    fn the_screen_shows_health_and_remedies() {
        let members = ["a:1", "a:2", "a:3"];
        let three = || [1, 2, 3].map(|node| answer(members[node as usize - 1], node, members));
        let healthy = shown(three().into());
        assert!(
            healthy.contains("All is well") && healthy.contains("Nothing: all nodes"),
            "{healthy}"
        );
        let [mut first, second, _] = three();
        let lost = roost_api::cluster::PeerStatus { reached: false, clock_ahead_ms: None };
        first.status.as_mut().unwrap().peers.insert(3, lost);
        let third = Answer { silent: Some(3), ..silence("a:3") };
        let degraded = shown(vec![first, second, third]);
        assert!(degraded.contains("Needs attention"), "{degraded}");
        assert!(degraded.contains("roost node replace 3"), "{degraded}");
    }
}
