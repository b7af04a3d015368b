//! `roost status --watch`: a live dashboard.

mod figures;
mod screen;

use std::collections::VecDeque;
use std::io::{IsTerminal as _, stdout};
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyModifiers};
use reqwest::Method;
use roost_api::health::METRICS_PATH;
use roost_cluster::host;
use tokio::time::Instant;

use self::figures::Sample;
use super::access::Access;
use super::api::Api;
use super::survey::{Answer, ask_all};

/// Refresh interval.
const INTERVAL: Duration = Duration::from_secs(2);
/// Scrape timeout.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Samples in the chart.
const CHART_SAMPLES: usize = 120;

/// The dashboard's data.
#[derive(Default)]
struct Dashboard {
    answers: Vec<Answer>,
    /// Each node's `/metrics` sample, in the order of the responses.
    figures: Vec<Sample>,
    /// The change since the previous sample, summed over all nodes.
    delta: Sample,
    /// Stored changes a second, the newest last.
    rates: VecDeque<u64>,
}

impl Dashboard {
    /// Adds a sample, taken `since` after the last.
    fn add_sample(&mut self, answers: Vec<Answer>, figures: Vec<Sample>, since: Duration) {
        let is_first = self.figures.is_empty();
        let mut recent = Sample::default();
        for (answer, now) in answers.iter().zip(&figures) {
            let known = self.answers.iter().position(|known| known.address == answer.address);
            // A new node counts from the next sample on.
            if let Some(before) = known.and_then(|index| self.figures.get(index)) {
                recent.add(&now.since(before));
            }
        }
        if !is_first {
            let rate = recent.commit_latency.count() as f64 / since.as_secs_f64().max(0.001);
            self.rates.push_back(rate.round() as u64);
            self.rates.drain(..self.rates.len().saturating_sub(CHART_SAMPLES));
        }
        (self.answers, self.figures, self.delta) = (answers, figures, recent);
    }
}

/// Runs the dashboard until the user quits.
pub(crate) async fn run(addresses: Vec<String>, access: &Access) -> anyhow::Result<()> {
    if !stdout().is_terminal() {
        bail!("--watch needs a terminal; `roost status --json` is for programs");
    }
    // Report setup errors before taking over the screen.
    let first = ask_all(addresses.clone(), access).await?;
    let mut terminal = ratatui::try_init().context("the terminal can't be used")?;
    let watched = async {
        let mut dashboard = Dashboard::default();
        let (mut answers, mut sampled_at) = (first, Instant::now());
        loop {
            let figures = fetch_sample(&answers, access).await?;
            dashboard.add_sample(answers, figures, sampled_at.elapsed());
            sampled_at = Instant::now();
            loop {
                terminal.draw(|frame| screen::draw(frame, &dashboard))?;
                match host::run_blocking(move || key(sampled_at + INTERVAL)).await?? {
                    Action::Quit => return Ok(()),
                    Action::Draw => {}
                    Action::Refresh => break,
                }
            }
            answers = ask_all(addresses.clone(), access).await?;
        }
    };
    let ended = watched.await;
    ratatui::restore();
    ended
}

/// The dashboard's next action.
enum Action {
    Quit,
    /// The terminal was resized.
    Draw,
    /// The next refresh is due.
    Refresh,
}

/// Waits for a key or the next refresh.
fn key(until: Instant) -> std::io::Result<Action> {
    while event::poll(until.saturating_duration_since(Instant::now()))? {
        match event::read()? {
            Event::Key(KeyEvent { code: KeyCode::Char('q') | KeyCode::Esc, .. }) => {
                return Ok(Action::Quit);
            }
            Event::Key(KeyEvent { code: KeyCode::Char('c'), modifiers, .. })
                if modifiers.contains(KeyModifiers::CONTROL) =>
            {
                return Ok(Action::Quit);
            }
            Event::Resize(..) => return Ok(Action::Draw),
            _ => {}
        }
    }
    Ok(Action::Refresh)
}

/// Asks each node that answers for its `/metrics`.
async fn fetch_sample(answers: &[Answer], access: &Access) -> anyhow::Result<Vec<Sample>> {
    let asked = answers.iter().map(|answer| async {
        if answer.status.is_none() {
            return Ok(Sample::default());
        }
        let api = Api::of_node(&answer.address, access)?;
        let output = api.call(0, Method::GET, METRICS_PATH, None, Instant::now() + TIMEOUT).await;
        // A node that is too busy to respond has an empty sample.
        Ok(output.map_or_else(|_| Sample::default(), |output| Sample::read(&output.body)))
    });
    join_all(asked).await.into_iter().collect()
}
