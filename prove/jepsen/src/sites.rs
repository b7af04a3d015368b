//! Runs a hub and its sites through *episodes*, each with new people and conversations. In each, people write at all
//! places while the links are cut at random. Then the links become idle, and the [checker](roost_checker::sites) judges it.
//!
//! | module | |
//! | --- | --- |
//! | [`place`] | a cluster and its HTTP API |
//! | [`link`] | carries a site's calls, and notes the texts that it is sent |
//! | [`scene`] | an episode's people, conversations and record |
//! | [`people`] | their writes |
//! | [`faults`] | cuts, kills and restores, and the changes of access at the hub |
//! | [`operator`] | joins the sites, and does what their status asks for |
//! | [`finish`] | waits for idle links, and reads everything |

mod place;
mod link;
mod scene;
mod people;
mod faults;
mod operator;
mod finish;

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use roost_checker::Stage;
use roost_checker::history::Fault;
use roost_checker::sites::{Act, Episode, HUB, Write, check};
use tokio::time::Instant;

use self::faults::Theme;
use self::link::Link;
use self::place::Place;
use self::scene::Scene;
use crate::cluster::Cluster;
use crate::links::Links;
use crate::options::Options;
use crate::page::RoundResult;
use crate::run::{conclude, keep_evidence, lines, print_line};
use crate::tried::{Gap, OperationCounts};

const SITE_NAMES: [&str; 4] = ["ship", "mine", "shop", "camp"];
/// Short enough that no conversation gets more history than a site is sent.
const MAX_EPISODE: Duration = Duration::from_secs(40);
/// Long enough for a backup, a cut and a restore with writes between them.
const MIN_EPISODE: Duration = Duration::from_secs(10);
/// The violations of an episode that the report shows.
const MAX_SHOWN: usize = 10;
const NOT_TRIED: [&str; 7] = [
    "files",
    "read positions",
    "a site's changes of members, names, pins and profiles",
    "open channels, guests and holds",
    "a clone of a site",
    "an absence for longer than the feed",
    "the faults of one cluster, other than kills",
];

struct Site {
    place: Place,
    link: Link,
}

/// What lasts for a round.
struct Company {
    hub: Place,
    sites: Vec<Site>,
    folder: PathBuf,
    start: Instant,
    faults: Mutex<Vec<Fault>>,
}

impl Company {
    async fn start(options: &Options, folder: &Path, links: &Arc<Links>) -> anyhow::Result<Self> {
        let start = async |index: usize, name: &'static str| {
            let (first, folder) = (1 + index as u64 * options.nodes, folder.join(name));
            fs::create_dir_all(&folder)?;
            anyhow::Ok(Place::new(
                name,
                Cluster::start(options, first, folder, links.clone()).await?,
            ))
        };
        let (hub, mut sites) = (start(0, HUB).await?, Vec::new());
        for (index, name) in (1..=options.sites as usize).zip(SITE_NAMES) {
            let (place, link) = (start(index, name).await?, Link::to(&hub.cluster).await?);
            sites.push(Site { place, link });
        }
        let folder = folder.to_owned();
        Ok(Self { hub, sites, folder, start: Instant::now(), faults: Mutex::default() })
    }

    fn places(&self) -> impl Iterator<Item = &Place> {
        [&self.hub].into_iter().chain(self.sites.iter().map(|site| &site.place))
    }

    fn now_us(&self) -> u64 {
        self.start.elapsed().as_micros() as u64
    }

    /// Records a fault that has just ended.
    fn record_fault(&self, name: String, nodes: Vec<u64>, from_us: u64) {
        let (began_ns, ended_ns) = (from_us * 1_000, Some(self.now_us() * 1_000));
        self.faults.lock().push(Fault { name, nodes, began_ns, ended_ns });
    }
}

/// Runs one hub and its sites; returns whether they kept their promises.
pub(crate) async fn run_round(
    options: &Options,
    seed: u64,
    (folder, out): (&Path, &Path),
    links: &Arc<Links>,
) -> anyhow::Result<bool> {
    print_line(&title(options, seed));
    let company = Company::start(options, folder, links).await?;
    let outcome = Box::pin(run_episodes(options, seed, &company, out)).await;
    for place in company.places() {
        keep_evidence(&place.cluster, out, !matches!(outcome, Ok(true))).await?;
    }
    outcome
}

fn title(Options { sites, nodes, .. }: &Options, seed: u64) -> String {
    let names = SITE_NAMES[..*sites as usize].join(", ");
    format!("round with seed {seed}: a hub and its sites ({names}), of {nodes} nodes each")
}

async fn run_episodes(
    options: &Options,
    seed: u64,
    company: &Company,
    out: &Path,
) -> anyhow::Result<bool> {
    try_join_all(company.sites.iter().map(|site| operator::join(company, site))).await?;
    let count =
        (options.time.div_duration_f64(MAX_EPISODE).ceil() as u32).max(Theme::ALL.len() as u32);
    let (time, mut rng) = ((options.time / count).max(MIN_EPISODE), StdRng::seed_from_u64(seed));
    let mut text = format!("{}\n", title(options, seed));
    let (mut problems, succeeded) = (Vec::new(), OperationCounts::default());
    for (number, theme) in (1..=count).zip(Theme::ALL.into_iter().cycle()) {
        let scene = Scene::set_up(company, number, theme).await?;
        Box::pin(faults::play(&scene, time, &mut rng)).await?;
        let episode = finish::finish(scene).await?;
        fs::write(out.join(format!("episode-{number}.json")), serde_json::to_vec(&episode)?)?;
        let violations = check(&episode);
        let line = format!(
            "episode {number}, {theme}: {}; {} violations",
            summarize(&episode),
            violations.len()
        );
        print_line(&line);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{line}");
        count_successes(&episode, &succeeded);
        problems.extend(violations.iter().take(MAX_SHOWN).map(ToString::to_string));
        problems.extend(company.places().flat_map(|place| place.cluster.take_exits()));
        if !problems.is_empty() {
            break;
        }
    }
    let passed = problems.is_empty();
    let tried = succeeded.successes();
    let untried = format!("Not tried: {}", NOT_TRIED.join("; "));
    let verdict =
        if passed { "promises 2 to 8 for sites were kept" } else { "a promise was broken" };
    let listed = lines("", &problems);
    let summary =
        format!("Operations that succeeded: {tried}\n{untried}\n{listed}verdict: {verdict}\n");
    let gaps = [Gap { title: "At a site", names: NOT_TRIED.map(str::to_owned).into() }];
    let result = RoundResult {
        options,
        seed,
        passed,
        problems: &problems,
        tried: &tried,
        gaps: &gaps,
        text: &text,
    };
    let mut faults = std::mem::take(&mut *company.faults.lock());
    faults.sort_by_key(|fault| fault.began_ns);
    conclude(&result, (&text, &summary), &faults, out)
}

fn summarize(episode: &Episode) -> String {
    let is_listed = |write: &&Write| {
        let holdings = episode.places.get(&write.place);
        matches!(write.act, Act::Send { .. })
            && holdings.is_some_and(|it| it.refused.contains(&write.message))
    };
    let refused = episode.writes.iter().filter(is_listed).count();
    let (writes, cuts) = (episode.writes.len(), episode.outages.len());
    format!("{writes} writes, {cuts} cuts, {refused} sends refused by the hub")
}

fn count_successes(episode: &Episode, counts: &OperationCounts) {
    for write in &episode.writes {
        counts.record_outcome(people::operation(&write.act), write.outcome == Stage::Ok);
    }
    episode.endings.iter().for_each(|_| counts.record_outcome("end an access", true));
}
