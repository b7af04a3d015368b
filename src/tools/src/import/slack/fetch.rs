//! Downloads the files of a Slack export, which has only their links.
//!
//! A file is saved under Slack's ID. An unfinished one ends with `.part`, and is continued by the next attempt.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use futures_util::stream::{self, StreamExt as _};
use reqwest::header::{CONTENT_RANGE, CONTENT_TYPE, HeaderName, RANGE, RETRY_AFTER};
use reqwest::{Client, Response, StatusCode, Url, redirect};
use roost_config::limits::MAX_UPLOAD_BYTES;
use roost_config::path_parser;
use roost_slack::text;
use serde_json::Value;

use super::archive::{self, Archive};
use super::entry::files_of;
use crate::import::findings::Findings;
use crate::progress::Progress;

const SLACK_DOMAINS: [&str; 4] =
    ["slack.com", "slack-files.com", "slack-edge.com", "slack-gov.com"];
const CONCURRENCY: usize = 4;
/// Attempts in a row that bring no byte, and the pause after the first.
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(120);
/// The longest wait for a connection, or for the next bytes.
const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_REDIRECTS: usize = 5;
/// Files in a row for which the server cannot be reached, after which no other is tried.
const MAX_UNREACHED: usize = 8;
const SIGN_IN: &str =
    "Slack wants a sign-in; export again for fresh links, or give --slack-token-file";

#[derive(Debug, Args)]
pub(crate) struct Fetching {
    /// Download the files into this directory, and import them; those that are there are not fetched again
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    pub(crate) fetch_files: Option<PathBuf>,
    /// A file with a Slack token that has the scope files:read, for links that have none
    #[arg(long, value_name = "FILE", requires = "fetch_files", value_parser = path_parser())]
    slack_token_file: Option<PathBuf>,
    /// Ask this server instead of Slack's, such as https://mirror.example.org; it gets the token
    #[arg(long, value_name = "URL", requires = "fetch_files", value_parser = parse_server)]
    fetch_from: Option<Url>,
}

fn parse_server(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text)
        .ok()
        .filter(|it| matches!(it.scheme(), "http" | "https") && it.path() == "/");
    url.ok_or("expected a scheme, a host and perhaps a port, such as https://mirror.example.org")
}

fn is_slack(url: &Url) -> bool {
    let is_under = |domain: &str| {
        url.domain()
            .and_then(|it| it.strip_suffix(domain))
            .is_some_and(|it| it.is_empty() || it.ends_with('.'))
    };
    url.scheme() == "https" && url.port().is_none() && SLACK_DOMAINS.into_iter().any(is_under)
}

/// Whether a request may go there.
fn is_allowed(server: Option<&Url>, url: &Url) -> bool {
    server.map_or_else(|| is_slack(url), |server| server.origin() == url.origin())
}

/// Why a file was not saved.
enum Failure {
    /// It may pass, perhaps after the time that the server asks for.
    Passing(anyhow::Error, Option<Duration>),
    Final(anyhow::Error),
}

impl From<std::io::Error> for Failure {
    fn from(why: std::io::Error) -> Self {
        Self::Final(why.into())
    }
}

impl From<reqwest::Error> for Failure {
    /// A link may have a token, so it is left out.
    fn from(why: reqwest::Error) -> Self {
        if why.is_redirect() {
            Self::Final(why.without_url().into())
        } else {
            Self::Passing(why.without_url().into(), None)
        }
    }
}

struct Wanted {
    url: Url,
    name: String,
    is_html: bool,
}

impl Fetching {
    /// The name under which a file is saved, and its address, if it is to be fetched.
    pub(super) fn source<'a>(&self, file: &'a Value) -> Option<(&'a str, Url)> {
        let id = text(&file["id"])
            .filter(|id| id.len() < 64 && id.bytes().all(|it| it.is_ascii_alphanumeric()))?;
        let mut url =
            Url::parse(text(&file["url_private_download"]).or(text(&file["url_private"]))?).ok()?;
        if let Some(server) = self.fetch_from.as_ref().filter(|_| is_slack(&url)) {
            let link = std::mem::replace(&mut url, server.clone());
            url.set_path(link.path());
            url.set_query(link.query());
        }
        let is_wanted = self.fetch_files.is_some() && file["is_external"] != true;
        (is_wanted && is_allowed(self.fetch_from.as_ref(), &url)).then_some((id, url))
    }

    /// Downloads the files that are missing. Each failure is a problem.
    pub(super) async fn run(
        &self,
        archive: &mut Archive,
        findings: &mut Findings,
    ) -> anyhow::Result<()> {
        let Some(folder) = &self.fetch_files else { return Ok(()) };
        let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        created.with_context(|| format!("cannot create {}", folder.display()))?;
        let (missing, downloader) = (self.missing(archive, folder)?, self.downloader()?);
        let progress = Progress::new("fetching files", missing.len() as u64);
        let mut all = stream::iter(&missing)
            .map(async |(id, file)| (id, file, downloader.save(file, &folder.join(id)).await))
            .buffer_unordered(CONCURRENCY);
        let mut unreached = 0;
        while let Some((id, file, outcome)) = all.next().await {
            progress.add(1);
            unreached =
                if matches!(outcome, Err(Failure::Passing(..))) { unreached + 1 } else { 0 };
            match outcome {
                Ok(()) => findings.count("Slack files fetched"),
                Err(Failure::Passing(why, _) | Failure::Final(why)) => {
                    findings.problem_without_line(&format!(
                        "cannot fetch {} ({id}): {why:#}",
                        file.name
                    ));
                }
            }
            ensure!(
                unreached < MAX_UNREACHED,
                "the files' server does not answer; run this again to resume"
            );
        }
        progress.finish();
        Ok(())
    }

    fn missing(
        &self,
        archive: &mut Archive,
        folder: &Path,
    ) -> anyhow::Result<BTreeMap<String, Wanted>> {
        let mut missing = BTreeMap::new();
        for path in archive.days() {
            for entry in archive::entries(&path, &archive.read(&path)?)?.flatten() {
                for file in
                    files_of(&entry).filter_map(|(file, is_shared)| is_shared.then_some(file))
                {
                    let Some((id, url)) =
                        self.source(file).filter(|(id, _)| !folder.join(id).is_file())
                    else {
                        continue;
                    };
                    let name = text(&file["name"]).unwrap_or_default().to_owned();
                    let is_html = file["mimetype"] == "text/html" || file["filetype"] == "html";
                    missing.insert(id.to_owned(), Wanted { url, name, is_html });
                }
            }
        }
        Ok(missing)
    }

    fn downloader(&self) -> anyhow::Result<Downloader> {
        let read = |path: &Path| {
            roost_config::read_text(path).with_context(|| format!("cannot read {}", path.display()))
        };
        let token =
            self.slack_token_file.as_deref().map(read).transpose()?.map(|it| it.trim().to_owned());
        let is_token = |it: &String| !it.is_empty() && it.bytes().all(|it| it.is_ascii_graphic());
        ensure!(
            token.as_ref().is_none_or(is_token),
            "the file of --slack-token-file must have one token, and nothing else"
        );
        let server = self.fetch_from.clone();
        let policy = redirect::Policy::custom(move |attempt| match attempt.url() {
            url if url.query_pairs().any(|(name, _)| name == "redir") => attempt.error(SIGN_IN),
            url if !is_allowed(server.as_ref(), url) => attempt.error("it leads to another host"),
            _ if attempt.previous().len() > MAX_REDIRECTS => attempt.error("too many redirects"),
            _ => attempt.follow(),
        });
        let mut http = roost_outbound::builder()
            .tls_certs_merge(roost_outbound::public_roots())
            .redirect(policy)
            .referer(false)
            .connect_timeout(TIMEOUT)
            .read_timeout(TIMEOUT);
        if self.fetch_from.is_some() {
            http = http.no_proxy();
        }
        Ok(Downloader { http: http.build()?, token })
    }
}

struct Downloader {
    http: Client,
    token: Option<String>,
}

fn header(response: &Response, name: HeaderName) -> &str {
    response.headers().get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

impl Downloader {
    async fn save(&self, file: &Wanted, path: &Path) -> Result<(), Failure> {
        let (part, mut attempts) = (path.with_extension("part"), 0);
        let (size, mut most) = (|| part.metadata().map_or(0, |it| it.len()), 0);
        loop {
            match self.attempt(file, &part, size()).await {
                Ok(()) => return Ok(fs::rename(&part, path)?),
                Err(Failure::Passing(why, asked)) => {
                    attempts = if size() > most { 1 } else { attempts + 1 };
                    most = most.max(size());
                    if attempts == ATTEMPTS {
                        return Err(Failure::Passing(why, None));
                    }
                    tokio::time::sleep(
                        asked.unwrap_or(PAUSE * (1 << (attempts - 1))).min(MAX_PAUSE),
                    )
                    .await;
                }
                Err(why) => return Err(why),
            }
        }
    }

    /// Appends what follows the `have` bytes in `part`, or replaces them if the server sends all.
    async fn attempt(&self, file: &Wanted, part: &Path, mut have: u64) -> Result<(), Failure> {
        let mut request = self.http.get(file.url.clone());
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        if have > 0 {
            request = request.header(RANGE, format!("bytes={have}-"));
        }
        let mut response = request.send().await?;
        let status = response.status();
        let refused = anyhow!("the server answers {status}");
        match status {
            StatusCode::OK => have = 0,
            StatusCode::PARTIAL_CONTENT
                if header(&response, CONTENT_RANGE).starts_with(&format!("bytes {have}-")) => {}
            StatusCode::PARTIAL_CONTENT | StatusCode::RANGE_NOT_SATISFIABLE if have > 0 => {
                fs::remove_file(part)?;
                return Err(Failure::Passing(refused, None));
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                return Err(Failure::Final(anyhow!(SIGN_IN)));
            }
            _ if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() => {
                return Err(Failure::Passing(
                    refused,
                    header(&response, RETRY_AFTER).parse().ok().map(Duration::from_secs),
                ));
            }
            _ => return Err(Failure::Final(refused)),
        }
        // Slack answers an expired link with its sign-in page.
        if !file.is_html && header(&response, CONTENT_TYPE).starts_with("text/html") {
            return Err(Failure::Final(anyhow!(SIGN_IN)));
        }
        let mut out = OpenOptions::new().create(true).append(true).open(part)?;
        out.set_len(have)?;
        while let Some(bytes) = response.chunk().await? {
            have += bytes.len() as u64;
            if have > MAX_UPLOAD_BYTES {
                fs::remove_file(part)?;
                return Err(Failure::Final(anyhow!("it has more than {MAX_UPLOAD_BYTES} bytes")));
            }
            out.write_all(&bytes)?;
        }
        Ok(out.sync_all()?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_slack_or_the_named_server_is_asked() {
        let asked = |server: Option<&str>, link: &str| {
            let fetch_from = server.map(|it| parse_server(it).unwrap());
            let fetching =
                Fetching { fetch_files: Some("files".into()), slack_token_file: None, fetch_from };
            fetching
                .source(&json!({ "id": "F1", "url_private": link }))
                .map(|(_, url)| url.to_string())
        };
        let link = "https://files.slack.com/a?t=1";
        assert_eq!(asked(None, link).unwrap(), link);
        assert_eq!(
            asked(Some("http://mirror.test:8"), link).unwrap(),
            "http://mirror.test:8/a?t=1"
        );
        assert_eq!(
            asked(Some("http://mirror.test:8"), "http://mirror.test:8/b").unwrap(),
            "http://mirror.test:8/b"
        );
        for link in [
            "http://files.slack.com/a",
            "https://files.slack.com:8443/a",
            "https://notslack.com/a",
            "https://slack.com.example.org/a",
            "https://slack.com@example.org/a",
            "file:///etc/passwd",
            "http://mirror.test:9/b",
        ] {
            assert_eq!(
                [asked(None, link), asked(Some("http://mirror.test:8"), link)],
                [None, None],
                "{link}"
            );
        }
    }
}
