//! `roost search`: finding messages, and operating the nodes' search indexes.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use anyhow::bail;
use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::search::{
    SEARCH_PATH, SEARCH_REBUILD_PATH, SEARCH_SETTINGS_PATH, SEARCH_STATUS_PATH, SearchRequest,
    SearchSettings, SearchState, SearchStatus,
};
use roost_client::Calls as _;
use roost_client::protocol;
use roost_client::protocol::limits::{DEFAULT_SEARCH_HITS, MAX_SEARCH_HITS};
use roost_client::protocol::{CompactString, SearchHit, SearchPage};
use roost_storage::model::{ConversationId, UserId};
use tokio::time::sleep;

use super::api::Api;
use super::connect::as_user;
use super::exit::{Cause, Failure};
use super::moment::{since, until};
use super::output::{json_line, name, note, print_table, say, styled_line, text, time};
use super::target::{Actor, Link, Target, dashed};

/// Poll interval of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The escape codes for bold red, as in `grep`, and for reset.
const HIGHLIGHT: (&str, &str) = ("\x1b[1;31m", "\x1b[0m");

/// Search messages, or operate the search index
///
/// Prints the messages whose text or file names have all terms, the newest first, with conversation, sequence number,
/// time and sender. Quotes mark a phrase, and a trailing * a prefix. Without --as or --token, it searches all
/// conversations.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    disable_help_subcommand = true
)]
#[command(after_help = "\
Examples:
  roost search enable                        once, for the whole cluster
  roost search --as bob 北京 deplo*
  roost search refund --sender alice --since 7d --json
  roost search status")]
pub struct Search {
    #[command(subcommand)]
    command: Option<SearchCommand>,
    /// The query; several arguments are joined with spaces
    #[arg(value_name = "TEXT", required = true)]
    words: Vec<String>,
    /// Search what this user can see [default: the token's user, else everything]
    #[arg(long = "as", value_name = "USER", allow_hyphen_values = true, value_parser = dashed::<UserId>)]
    user: Option<UserId>,
    /// Search everything, with a --token that is a backend's or an administrator's
    #[arg(long, conflicts_with = "user")]
    all: bool,
    /// Search only this conversation
    #[arg(long, visible_alias = "in", value_name = "ID")]
    conversation: Option<ConversationId>,
    /// Show only this user's messages
    #[arg(long, visible_alias = "from", value_name = "USER", allow_hyphen_values = true, value_parser = dashed::<UserId>)]
    sender: Option<UserId>,
    /// Show only messages from this time on: a date or time in UTC, or a duration before now such as 7d
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<u64>,
    /// Show only messages up to this time; a date includes its whole day
    #[arg(long, value_name = "TIME", value_parser = until)]
    until: Option<u64>,
    /// The maximum number of messages
    #[arg(long, value_name = "N", default_value_t = DEFAULT_SEARCH_HITS as u32, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
    /// Print each hit as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    link: Link,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Subcommand)]
enum SearchCommand {
    /// Turn search on for all nodes; each builds its index in the background
    Enable(Nodes),
    /// Turn search off for all nodes, and delete their indexes
    Disable(Nodes),
    /// Show each node's index, and the progress of its build
    Status(Nodes),
    /// Discard the indexes and build them again; results are incomplete meanwhile
    Rebuild {
        /// Only this node's [default: all]
        #[arg(long, value_name = "ID")]
        node: Option<u64>,
        #[command(flatten)]
        nodes: Nodes,
    },
}

#[derive(Debug, Args)]
struct Nodes {
    /// Wait until no node that answers is building or deleting its index
    #[arg(long)]
    wait: bool,
    /// Print each node's state as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Search {
    pub async fn run(mut self) -> anyhow::Result<()> {
        match self.command.take() {
            None => self.find().await,
            Some(SearchCommand::Enable(nodes)) => nodes.switch(true).await,
            Some(SearchCommand::Disable(nodes)) => nodes.switch(false).await,
            Some(SearchCommand::Status(nodes)) => nodes.show(None).await,
            Some(SearchCommand::Rebuild { node, nodes }) => {
                if nodes.query_nodes(Method::POST, SEARCH_REBUILD_PATH, node).await?.is_empty() {
                    bail!("there is no node {}", node.unwrap_or_default());
                }
                nodes.show(None).await
            }
        }
    }

    async fn find(&self) -> anyhow::Result<()> {
        let is_user = self.user.is_some() || self.target.given_token().is_some() && !self.all;
        if let [word] = &self.words[..]
            && self.user.is_none()
            && SearchCommand::has_subcommand(word)
        {
            let message = format!(
                "put `{word}` directly after `roost search`, or search for the word with '\"{word}\"'"
            );
            return Err(Failure::new(Cause::Usage, message).into());
        }
        let is_complete = if is_user {
            let options = Actor::new(self.user.clone(), self.link.clone(), self.target.clone())
                .call_options()?;
            let pages = as_user(&options, async |client| {
                self.pages(async |page| client.search(page).await).await
            });
            self.print(&pages.await?)?
        } else {
            let api = self.target.api()?;
            let ask = async |page| api.submit(Method::POST, SEARCH_PATH, &for_backend(page)).await;
            self.print(&self.pages(ask).await?)?
        };
        if !is_complete {
            note!(
                "the index is being built or is behind, so messages may be missing; see `roost search status`"
            );
        }
        Ok(())
    }

    /// Fetches pages until there are enough hits.
    async fn pages<E>(
        &self,
        ask: impl AsyncFn(protocol::Search) -> Result<SearchPage, E>,
    ) -> Result<Vec<SearchPage>, E> {
        let mut request = protocol::Search::new(self.words.join(" "));
        request.conversation = self.conversation.clone().map(CompactString::from);
        request.sender = self.sender.clone().map(CompactString::from);
        (request.from_ms, request.to_ms) = (self.since, self.until);
        let (mut pages, mut missing) = (Vec::new(), self.limit);
        loop {
            request.limit = Some(missing.min(MAX_SEARCH_HITS as u32));
            let page = ask(request.clone()).await?;
            missing = missing.saturating_sub(page.hits.len() as u32);
            request.after.clone_from(&page.next);
            pages.push(page);
            if missing == 0 || request.after.is_none() {
                return Ok(pages);
            }
        }
    }

    /// Prints the hits; returns whether all pages were complete.
    fn print(&self, pages: &[SearchPage]) -> anyhow::Result<bool> {
        let has_colour = io::stdout().is_terminal()
            && std::env::var_os("NO_COLOR").is_none_or(|it| it.is_empty());
        for hit in pages.iter().flat_map(|page| &page.hits) {
            match self.json {
                true => json_line(hit)?,
                false => styled_line(&line(hit, if has_colour { HIGHLIGHT } else { ("", "") })),
            }
        }
        if !self.json && pages.last().is_some_and(|page| page.more) {
            note!("there are more: raise --limit");
        }
        Ok(pages.iter().all(|page| page.complete))
    }
}

fn for_backend(page: protocol::Search) -> SearchRequest {
    let protocol::Search { text, conversation, sender, from_ms, to_ms, after, limit, .. } = page;
    SearchRequest { text, conversation, sender, from_ms, to_ms, after, limit, ..Default::default() }
}

/// A hit as one line, with its matches between two marks. All else in it is escaped.
fn line(hit: &SearchHit, marks: (&str, &str)) -> String {
    let message = &hit.message;
    let mut line = format!(
        "{} {} {} {}:",
        name(&hit.conversation),
        message.seq,
        time(message.at_ms),
        name(&message.sender)
    );
    match message.body.text() {
        Some("") => {}
        Some(body) => line += &format!(" {}", highlighted(body, &hit.ranges, marks)),
        None => line += &format!(" ({} bytes)", message.body.len()),
    }
    for (index, file) in (0..).zip(&message.files) {
        let ranges = hit.files.iter().find(|it| it.index == index).map_or(&[][..], |it| &it.ranges);
        line += &format!(" [file {} {}]", name(&file.id), highlighted(&file.name, ranges, marks));
    }
    line
}

fn highlighted(whole: &str, ranges: &[(u32, u32)], (open, close): (&str, &str)) -> String {
    let (mut shown, mut done) = (String::new(), 0);
    for (start, end) in ranges.iter().map(|(start, end)| (*start as usize, *end as usize)) {
        if let Some((before, found)) = whole.get(done..start).zip(whole.get(start..end)) {
            shown.extend([&*text(before), open, &text(found), close]);
            done = end;
        }
    }
    shown + &text(&whole[done..])
}

/// Turns search on or off for a cluster.
async fn set(api: &Api, enabled: bool) -> anyhow::Result<()> {
    let request = SearchSettings { enabled };
    api.submit::<SearchSettings>(Method::PUT, SEARCH_SETTINGS_PATH, &request).await.map(drop)
}

/// Turns search on, unless somebody has set it before.
pub(crate) async fn enable_by_default(api: &Api) -> anyhow::Result<()> {
    let status: SearchStatus = api.fetch(Method::GET, SEARCH_STATUS_PATH).await?;
    if status.configured { Ok(()) } else { set(api, true).await }
}

impl Nodes {
    async fn switch(&self, enabled: bool) -> anyhow::Result<()> {
        set(&self.target.api()?, enabled).await?;
        if self.wait || self.json {
            return self.show(Some(enabled)).await;
        }
        match enabled {
            true => {
                say!("search is on; each node builds its index, which `roost search status` shows");
            }
            false => say!("search is off; each node deletes its index"),
        }
        Ok(())
    }

    /// Calls a route at each node, or at one. It fails only if no node answers.
    async fn query_nodes(
        &self,
        method: Method,
        path: &str,
        only: Option<u64>,
    ) -> anyhow::Result<Vec<SearchStatus>> {
        let (found, failures) = self.target.at_each_node(method, path, only).await?;
        failures.iter().for_each(|why| note!("{why:#}"));
        Ok(found)
    }

    /// Prints each node's state. `enabled` is the setting that `--wait` waits for all nodes to have.
    async fn show(&self, enabled: Option<bool>) -> anyhow::Result<()> {
        let is_settled = |status: &SearchStatus| {
            enabled.is_none_or(|enabled| enabled == status.enabled)
                && status.state != SearchState::Building
                && (status.enabled || status.state == SearchState::Off)
        };
        let mut all = self.query_nodes(Method::GET, SEARCH_STATUS_PATH, None).await?;
        while self.wait && !all.iter().all(is_settled) {
            sleep(POLL_INTERVAL).await;
            all = self.query_nodes(Method::GET, SEARCH_STATUS_PATH, None).await?;
        }
        if self.json {
            return all.iter().try_for_each(json_line);
        }
        let header = ["node", "state", "messages", "MiB", "lag", "oldest deletion", "problem"];
        print_table(header, all.iter().map(row));
        Ok(())
    }
}

fn row(status: &SearchStatus) -> [String; 7] {
    let state = match status.state {
        SearchState::Off => "off".to_owned(),
        SearchState::Ready => "ready".to_owned(),
        SearchState::Paused => format!("paused at {} % for lack of disk space", status.percent),
        SearchState::Failed => "failed".to_owned(),
        _ => format!("building, {} %", status.percent),
    };
    let seconds =
        |ms: u64| if ms == 0 { "-".to_owned() } else { format!("{:.1} s", ms as f64 / 1_000.0) };
    [
        status.node.to_string(),
        state,
        status.messages.to_string(),
        format!("{:.1}", status.bytes as f64 / f64::from(1 << 20)),
        seconds(status.lag_ms),
        seconds(status.purge_age_ms),
        status.problem.as_deref().map_or("-".into(), text).into_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_are_marked_and_everything_else_is_escaped() {
        assert_eq!(
            highlighted("去北京\x1b[2J\nok", &[(3, 9), (14, 16)], ("<", ">")),
            r"去<北京>\u{1b}[2J\n<ok>"
        );
        assert_eq!(
            highlighted("北京", &[(1, 2), (3, 99)], ("<", ">")),
            "北京",
            "ranges that split a character"
        );
    }
}
