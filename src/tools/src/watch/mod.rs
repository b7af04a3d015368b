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

use self::figures::Figures;
use super::access::Access;
use super::api::Api;
use super::survey::{Answer, ask_all};

/// Refresh interval.
const EVERY: Duration = Duration::from_secs(2);
/// Scrape timeout.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Samples in the chart.
const REMEMBERED: usize = 120;

/// The dashboard's data.
#[derive(Default)]
struct Picture {
    answers: Vec<Answer>,
    /// What each node's `/metrics` say, in the order of the answers.
    figures: Vec<Figures>,
    /// The change since the previous sample, summed over all nodes.
    lately: Figures,
    /// Stored changes a second, the newest last.
    rates: VecDeque<u64>,
}

impl Picture {
    /// Adds a sample, taken `since` after the last.
    fn look(&mut self, answers: Vec<Answer>, figures: Vec<Figures>, since: Duration) {
        let is_first = self.figures.is_empty();
        let mut lately = Figures::default();
        for (answer, now) in answers.iter().zip(&figures) {
            let known = self.answers.iter().position(|known| known.address == answer.address);
            // A new node counts from the next sample on.
            if let Some(before) = known.and_then(|place| self.figures.get(place)) {
                lately.add(&now.since(before));
            }
        }
        if !is_first {
            let rate = lately.acknowledged.count() as f64 / since.as_secs_f64().max(0.001);
            self.rates.push_back(rate.round() as u64);
            self.rates.drain(..self.rates.len().saturating_sub(REMEMBERED));
        }
        (self.answers, self.figures, self.lately) = (answers, figures, lately);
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
        let mut picture = Picture::default();
        let (mut answers, mut looked) = (first, Instant::now());
        loop {
            let figures = ask_figures(&answers, access).await?;
            picture.look(answers, figures, looked.elapsed());
            looked = Instant::now();
            loop {
                terminal.draw(|frame| screen::draw(frame, &picture))?;
                match host::apart(move || key(looked + EVERY)).await?? {
                    Wish::End => return Ok(()),
                    Wish::Draw => {}
                    Wish::Look => break,
                }
            }
            answers = ask_all(addresses.clone(), access).await?;
        }
    };
    let ended = watched.await;
    ratatui::restore();
    ended
}

/// What to do next.
enum Wish {
    End,
    /// The terminal was resized.
    Draw,
    /// The next refresh is due.
    Look,
}

/// Waits for a key or the next refresh.
fn key(until: Instant) -> std::io::Result<Wish> {
    while event::poll(until.saturating_duration_since(Instant::now()))? {
        match event::read()? {
            Event::Key(KeyEvent { code: KeyCode::Char('q') | KeyCode::Esc, .. }) => {
                return Ok(Wish::End);
            }
            Event::Key(KeyEvent { code: KeyCode::Char('c'), modifiers, .. })
                if modifiers.contains(KeyModifiers::CONTROL) =>
            {
                return Ok(Wish::End);
            }
            Event::Resize(..) => return Ok(Wish::Draw),
            _ => {}
        }
    }
    Ok(Wish::Look)
}

/// Asks each node that answers for its `/metrics`.
async fn ask_figures(answers: &[Answer], access: &Access) -> anyhow::Result<Vec<Figures>> {
    let asked = answers.iter().map(|answer| async {
        if answer.status.is_none() {
            return Ok(Figures::default());
        }
        let api = Api::new(std::slice::from_ref(&answer.address), access)?;
        let told = api.call(0, Method::GET, METRICS_PATH, None, Instant::now() + TIMEOUT).await;
        // One that is too busy to tell shows none.
        Ok(told.map_or_else(|_| Figures::default(), |told| Figures::read(&told.body)))
    });
    join_all(asked).await.into_iter().collect()
}
