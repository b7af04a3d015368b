//! What a hub's sends lose to its sites.
//!
//! Each simulated site has its own people and group, keeps its cursors and stores nothing. The sends are among other users,
//! so the hub finds nothing for any site in its feed.

use std::process::Command;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::Args;
use futures_util::future::try_join_all;
use reqwest::Client;
use roost_exchange::{Answer, Call, Mode, wire};
use roost_storage::sites::{Item, Trouble};
use serde_json::{Value, json};

use super::cluster::{Cluster, Roost};

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct ManySites {
    /// The number of sites
    #[arg(long, default_value_t = 200)]
    sites: u32,
    /// The people of each
    #[arg(long, default_value_t = 30)]
    people: u32,
    /// The duration of each run of sends, in seconds
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// Runs with sites, and as many without
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    #[command(flatten)]
    roost: Roost,
}

struct Hub {
    client: Client,
    url: String,
    token: String,
}

/// A site's name and credential.
type Site = (String, String);

impl Hub {
    async fn post(&self, path: &str, body: Value) -> anyhow::Result<Value> {
        let request = self.client.post(format!("{}{path}", self.url)).bearer_auth(&self.token);
        Ok(request.json(&body).send().await?.error_for_status()?.json().await?)
    }

    async fn add_site(&self, number: u32, people: u32) -> anyhow::Result<Site> {
        let name = format!("site-{number}");
        let users: Vec<_> = (0..people).map(|person| format!("{name}-{person}")).collect();
        self.post("/v1/conversations", json!({ "kind": "group", "members": users })).await?;
        let made = self.post(&format!("/v1/sites/{name}/invitation"), json!({})).await?;
        let secret = made["invitation"].as_str().and_then(|text| text.rsplit('.').next());
        let key = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        self.post(&format!("/v1/sites/{name}/people"), json!({ "users": users })).await?;
        let join = json!({ "secret": secret, "key": key });
        self.post(&format!("/v1/site-links/{name}/join"), join).await?;
        Ok((name, key))
    }

    /// Calls as a site does, from the feed's end, until it is dropped.
    async fn follow(&self, (name, key): &Site) -> anyhow::Result<()> {
        let mut call = Call::default();
        loop {
            let request = self.client.post(format!("{}/v1/site-links/{name}", self.url));
            let response = request.bearer_auth(key).body(wire::encode(&call)).send().await?;
            let body = response.error_for_status()?.bytes().await?;
            let answer =
                wire::decode(&body, wire::MAX_ANSWER_BYTES).and_then(Result::<_, Trouble>::ok);
            let Answer { items, moment, .. } = answer.context("the hub refuses a site")?;
            for item in items {
                match item {
                    Item::Roster(roster) => call.roster = roster.hash(),
                    Item::Reset { cursor, .. } | Item::Cursor(cursor) => call.cursor = Some(cursor),
                    Item::ErasuresAfter(number) | Item::Erasure(number, _) => {
                        call.erasures = Some(number);
                    }
                    _ => {}
                }
            }
            call.settled = moment;
            call.mode = if moment.is_some() { Mode::Wait } else { Mode::Exchange };
        }
    }
}

impl ManySites {
    /// Prints one line of JSON.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let cluster = self.roost.start(1)?;
        let mut token = Command::new(cluster.program());
        let token = token.args(["token", "--admin", "--keys"]).arg(cluster.keys()).output()?.stdout;
        let hub = Hub {
            client: roost_outbound::builder().no_proxy().build()?,
            url: format!("http://127.0.0.1:{}", self.roost.port),
            token: String::from_utf8(token)?.trim().to_owned(),
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let add = |number| runtime.block_on(hub.add_site(number, self.people));
        let sites = (0..self.sites).map(add).collect::<anyhow::Result<Vec<_>>>()?;
        let (mut alone, mut with_sites) = (Vec::new(), Vec::new());
        for _ in 0..self.rounds {
            alone.push(self.sends(&cluster)?);
            let (done, finished) = tokio::sync::oneshot::channel();
            with_sites.push(std::thread::scope(|scope| {
                scope.spawn(|| done.send(self.sends(&cluster)));
                runtime.block_on(async {
                    tokio::select! {
                        rate = finished => rate?,
                        ended = try_join_all(sites.iter().map(|site| hub.follow(site))) => ended.map(|_| 0.0),
                    }
                })
            })?);
            // Closes the connections of the calls that were waiting.
            runtime.block_on(async { tokio::time::sleep(super::cluster::POLL_INTERVAL).await });
        }
        let ratio = with_sites.iter().sum::<f64>() / alone.iter().sum::<f64>();
        println!("{}", json!({ "feed_alone": alone, "with_sites": with_sites, "ratio": ratio }));
        Ok(())
    }

    /// Sends a second.
    fn sends(&self, cluster: &Cluster) -> anyhow::Result<f64> {
        let result = cluster.bench(&[format!("--seconds={}", self.seconds)])?;
        result["sends_per_s"].as_f64().context("`roost bench` has printed no rate")
    }
}
