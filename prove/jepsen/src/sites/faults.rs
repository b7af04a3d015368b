//! What happens to the places and their links during an episode.

use std::fmt;
use std::fs;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use reqwest::Method;
use roost_checker::sites::{Ending, Period, Span};
use tokio::time::{Instant, sleep, sleep_until};

use super::people::{self, Author, text_of};
use super::place::Place;
use super::scene::{Leaver, Scene};
use super::{Site, operator};

/// The messages among which an edit at both ends of a cut link looks for its own.
const SEARCHED: usize = 100;

/// An episode's faults, besides the cuts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Theme {
    /// Also changes of members and of access.
    Kills,
    SiteRestore,
    HubRestore,
}

impl Theme {
    pub(super) const ALL: [Self; 3] = [Self::Kills, Self::SiteRestore, Self::HubRestore];
}

impl fmt::Display for Theme {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::Kills => "kills, bans and leavers",
            Self::SiteRestore => "a restored site",
            Self::HubRestore => "a restored hub",
        })
    }
}

/// How a leaver's access ends.
#[derive(Debug, Clone, Copy)]
pub(super) enum Leaving {
    Suspended,
    SignedOut,
    Deleted,
}

impl Leaving {
    pub(super) const ALL: [Self; 3] = [Self::Suspended, Self::SignedOut, Self::Deleted];
}

fn seconds(rng: &mut StdRng, least: f64, most: f64) -> Duration {
    Duration::from_secs_f64(rng.random_range(least..most))
}

/// Has people write under the scene's faults. All links are up afterwards, and all nodes have started.
pub(super) async fn play(
    scene: &Scene<'_>,
    time: Duration,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let (company, deadline) = (scene.company, Instant::now() + time);
    let mut fork = || StdRng::seed_from_u64(rng.random());
    let chats =
        try_join_all(company.places().map(|place| people::chat(scene, place, deadline, fork())));
    let cuts =
        try_join_all(company.sites.iter().map(|site| cut_at_random(scene, site, deadline, fork())));
    let watches =
        company.sites.iter().map(|site| people::watch_leavers(scene, &site.place, deadline));
    let mut rng = fork();
    let site = company.sites.choose(&mut rng).context("a hub has a site")?;
    let themed = async {
        match scene.theme {
            Theme::Kills => tokio::try_join!(
                kill_at_random(scene, deadline, rng),
                change_members(scene, site, time)
            )
            .map(drop),
            Theme::SiteRestore => restore(scene, &site.place, time).await,
            Theme::HubRestore => restore(scene, &company.hub, time).await,
        }
    };
    tokio::try_join!(chats, cuts, try_join_all(watches), themed).map(drop)
}

/// During each cut, the site and then the hub edit one message, and a leaver's access ends.
async fn cut_at_random(
    scene: &Scene<'_>,
    Site { place, link }: &Site,
    deadline: Instant,
    mut rng: StdRng,
) -> anyhow::Result<()> {
    let company = scene.company;
    let mut leavers = scene.leavers.iter().filter(|it| it.site == place.name);
    while Instant::now() < deadline {
        let contested = {
            let _history = place.history.read().await;
            Author { scene, place, id: &scene.everybody }.send(None, None).await
        };
        // A site notices a working link within some seconds.
        sleep_until(deadline.min(Instant::now() + seconds(&mut rng, 2.0, 7.0))).await;
        link.cut().await;
        let (from_us, end) = (company.now_us(), Instant::now() + seconds(&mut rng, 1.0, 4.0));
        for place in [place, &company.hub] {
            edit(scene, place, contested).await?;
        }
        sleep_until(end).await;
        if let Some(leaver) = leavers.next() {
            end_access(scene, leaver).await?;
        }
        let span = Span { from_us, to_us: company.now_us() };
        link.reconnect();
        scene.episode.lock().outages.push(Period { place: place.name.to_owned(), span });
        company.record_fault(format!("the link of {} is cut", place.name), Vec::new(), from_us);
    }
    Ok(())
}

async fn edit(scene: &Scene<'_>, place: &Place, message: u64) -> anyhow::Result<()> {
    let (id, _history) = (&scene.everybody, place.history.read().await);
    let newest = place.newest(id, SEARCHED).await?;
    if let Some(shown) =
        newest.iter().find(|it| text_of(it).is_some_and(|it| it.message == message))
    {
        Author { scene, place, id }.edit(shown).await;
    }
    Ok(())
}

async fn end_access(
    scene: &Scene<'_>,
    Leaver { user, leaving, .. }: &Leaver,
) -> anyhow::Result<()> {
    let (method, path) = match leaving {
        Leaving::Suspended => (Method::PUT, format!("/v1/users/{user}/suspension")),
        Leaving::SignedOut => (Method::POST, format!("/v1/users/{user}/sign-out")),
        Leaving::Deleted => (Method::DELETE, format!("/v1/users/{user}")),
    };
    scene.company.hub.call(method, &path, None).await?;
    let ending = Ending { user: user.clone(), at_us: scene.company.now_us() };
    scene.episode.lock().endings.push(ending);
    Ok(())
}

/// Kills a place's leader, any of its nodes, or all of them.
async fn kill_at_random(
    scene: &Scene<'_>,
    deadline: Instant,
    mut rng: StdRng,
) -> anyhow::Result<()> {
    let places: Vec<_> = scene.company.places().collect();
    loop {
        sleep_until(deadline.min(Instant::now() + seconds(&mut rng, 1.0, 5.0))).await;
        if Instant::now() >= deadline {
            return Ok(());
        }
        let Place { name, cluster, .. } = places.choose(&mut rng).context("there is a hub")?;
        let any = cluster.any_node(&mut rng);
        let nodes = match rng.random_range(0..5) {
            0 => cluster.numbers(),
            1 => vec![any],
            _ => vec![cluster.leader().await.unwrap_or(any)],
        };
        let from_us = scene.company.now_us();
        try_join_all(nodes.iter().map(|node| cluster.kill(*node))).await?;
        sleep(seconds(&mut rng, 0.2, 2.0)).await;
        cluster.launch_all().await?;
        scene.company.record_fault(format!("a kill at {name}"), nodes, from_us);
    }
}

/// Conversations begin at the sites, and one comes to a site later. Then each site's person is banned from one.
async fn change_members(scene: &Scene<'_>, late: &Site, time: Duration) -> anyhow::Result<()> {
    let (company, start) = (scene.company, Instant::now());
    let hub = &company.hub;
    let (joined, mut left) = (scene.create(hub, "group", []).await?, Vec::new());
    for Site { place, .. } in &company.sites {
        left.push((scene.create(hub, "group", [place]).await?, scene.person(place)));
        scene.create(place, "group", company.places()).await?;
        tokio::try_join!(
            scene.create(place, "direct", [hub]),
            scene.create(hub, "direct", [place])
        )?;
    }
    sleep_until(start + time / 2).await;
    let user = scene.person(&late.place);
    hub.call(Method::PUT, &format!("/v1/conversations/{joined}/members/{user}"), None).await?;
    scene.record_stay(&joined, user);
    for (id, user) in left {
        hub.call(Method::PUT, &format!("/v1/conversations/{id}/banned/{user}"), None).await?;
        let mut episode = scene.episode.lock();
        let stay = episode.stays.iter_mut().find(|it| it.conversation == id && it.user == user);
        stay.context("the member was recorded")?.banned_us = Some(company.now_us());
    }
    Ok(())
}

/// Takes a place back to a backup. People write there for a while before an administrator acts.
async fn restore(scene: &Scene<'_>, place: &Place, time: Duration) -> anyhow::Result<()> {
    let company = scene.company;
    let folder = company.folder.join(format!("backup-{}", scene.number));
    fs::create_dir_all(&folder)?;
    let file = folder.join("backup");
    sleep(time / 10).await;
    let from_us = company.now_us();
    place.cluster.back_up_to(&file).await?;
    sleep(time * 3 / 10).await;
    let history = place.history.write().await;
    place.cluster.restore_from(&file).await?;
    let span = Span { from_us, to_us: company.now_us() };
    drop(history);
    scene.episode.lock().restores.push(Period { place: place.name.to_owned(), span });
    let name = format!("a backup of {}, until it is restored from that", place.name);
    company.record_fault(name, place.cluster.numbers(), from_us);
    sleep(time / 5).await;
    // A link may be cut now, and the end of the episode acts again.
    let _ = operator::act_on_status(company).await;
    Ok(())
}
