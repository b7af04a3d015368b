//! The plan of a run with sites: the three clusters with their faults, and the faults of the two links.

use crate::plan::{NetworkConditions, Plan as Cluster, WARMUP_MS};
use crate::random::Random;
use crate::run::Settings;
use crate::slowness::Slowness;
use crate::workload::Workload;

/// All users.
pub(crate) const USERS: [&str; 7] = ["ann", "bob", "cat", "dan", "eve", "fay", "gus"];
/// The hub's name, and the users of its clients. No place ever loses its first user, and nobody suspends that one.
pub(super) const HUB: (&str, &[&str]) = ("hub", &["gus", "cat", "bob", "eve"]);
/// Likewise for the sites.
pub(super) const SITES: [(&str, &[&str]); 2] =
    [("ship", &["ann", "cat", "bob", "eve"]), ("mine", &["dan", "cat", "eve", "fay"])];
/// So many of a site's users belong to it from the start.
pub(super) const FIRST_PEOPLE: usize = 3;

const HOUR_MS: i64 = 3_600_000;

/// What is wrong with a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LinkTrouble {
    Cut,
    LosesRequests,
    LosesResponses,
    Slow { round_trip_ms: u64 },
}

#[derive(Debug, Clone)]
pub(super) struct LinkFault {
    pub(super) at_ms: u64,
    pub(super) for_ms: u64,
    pub(super) trouble: LinkTrouble,
}

#[derive(Debug, Clone)]
pub(super) struct SitePlan {
    pub(super) cluster: Cluster,
    /// How far its clocks are ahead of the hub's, in milliseconds.
    pub(super) skew_ms: i64,
    /// It decides how long a call waits for news.
    pub(super) warn_after_ms: u64,
    /// The link's conditions, apart from its faults.
    pub(super) conditions: NetworkConditions,
    pub(super) link_faults: Vec<LinkFault>,
}

/// All parameters derived from a seed.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// When the faults end.
    pub(crate) faults_end_ms: u64,
    /// Clients at each place.
    pub(crate) clients: u64,
    /// The maximum pause between two changes of the hub's administrator.
    pub(super) admin_pause_ms: u64,
    pub(super) hub: Cluster,
    pub(super) sites: [SitePlan; 2],
}

impl Plan {
    /// The plan of the settings. Faults are numbered from the hub's, with each site's own before those of its link.
    pub(crate) fn new(settings: &Settings) -> Self {
        let random = &mut Random::new(settings.seed).fork("sites");
        let (end_ms, tick_ms) = (WARMUP_MS + random.within(4_000, 9_000), random.within(8, 15));
        let mut plan = Self {
            faults_end_ms: settings.until_ms.unwrap_or(end_ms),
            clients: random.within(2, 4),
            admin_pause_ms: *random.pick(&[200, 600, 2_000]),
            hub: draw_cluster(random, end_ms, tick_ms),
            sites: [(); 2].map(|()| draw_site(random, end_ms, tick_ms)),
        };
        plan.clients = settings.clients.unwrap_or(plan.clients);
        if let Some(keep) = &settings.keep {
            let mut numbers = 0..;
            let mut is_kept = || numbers.next().is_some_and(|number| keep.contains(&number));
            plan.hub.faults.retain(|_| is_kept());
            for site in &mut plan.sites {
                site.cluster.faults.retain(|_| is_kept());
                site.link_faults.retain(|_| is_kept());
            }
        }
        plan
    }

    pub(crate) fn count_faults(&self) -> usize {
        let sites = self.sites.iter().map(|it| it.cluster.faults.len() + it.link_faults.len());
        self.hub.faults.len() + sites.sum::<usize>()
    }
}

/// A cluster with the usual variety of settings, but without its own clients.
fn draw_cluster(random: &mut Random, faults_end_ms: u64, tick_ms: u64) -> Cluster {
    let mut cluster = Cluster {
        nodes: *random.pick(&[1, 1, 3]),
        newcomers: 0,
        tick_ms,
        faults_end_ms,
        users: 0,
        clients: 0,
        pause_ms: *random.pick(&[300, 600, 1_200]),
        slowness: Slowness::default(),
        has_feed: false,
        kept_items: None,
        work: Workload::default(),
        epilogue: None,
        ..Cluster::new(random.next(), false)
    };
    cluster.redraw_passing_faults(random);
    // With all faults at all places, little would cross a link.
    let kept_percent = *random.pick(&[0, 15, 30, 60]);
    cluster.faults.retain(|_| random.percent(kept_percent));
    cluster
}

fn draw_site(random: &mut Random, end_ms: u64, tick_ms: u64) -> SitePlan {
    let permille = *random.pick(&[0, 10, 40]);
    SitePlan {
        cluster: draw_cluster(random, end_ms, tick_ms),
        skew_ms: *random.pick(&[0, 0, -HOUR_MS, HOUR_MS]),
        warn_after_ms: *random.pick(&[10_000, 60_000, HOUR_MS.unsigned_abs()]),
        conditions: NetworkConditions {
            delay_ms: (1, *random.pick(&[10, 100, 300])),
            late_permille: permille,
            lost_permille: permille / 2,
            duplicated_permille: 2 * permille,
        },
        link_faults: (0..random.within(0, 3)).map(|_| draw_link_fault(random, end_ms)).collect(),
    }
}

fn draw_link_fault(random: &mut Random, end_ms: u64) -> LinkFault {
    let trouble = match random.within(0, 39) {
        0..10 => LinkTrouble::Cut,
        10..16 => LinkTrouble::LosesRequests,
        16..28 => LinkTrouble::LosesResponses,
        28..39 => LinkTrouble::Slow { round_trip_ms: random.within(600, 4_000) },
        // The site gives up on a call that the hub still gets.
        _ => LinkTrouble::Slow { round_trip_ms: 34_000 },
    };
    LinkFault {
        at_ms: random.within(WARMUP_MS, end_ms),
        for_ms: random.within(100, 4_000),
        trouble,
    }
}
