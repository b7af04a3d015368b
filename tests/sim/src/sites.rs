//! A hub and two sites: three [`World`]s that take their turns together, joined by simulated links.
//!
//! Each cluster has its own faults, [invariants](crate::invariants) and [reference store](crate::reference). The checks
//! here read those stores, and name the promises of `docs/sites.md` by their numbers.
//!
//! | module | |
//! | --- | --- |
//! | [`plan`] | the places, their people, and the faults of a seed |
//! | [`link`] | carries a site's calls to its hub |
//! | [`admin`] | joins the sites, and changes members and people at the hub |
//! | [`disclosure`] | checks each answer of the hub: promises 6 and 7 |
//! | [`ledger`] | follows each write to the hub: promises 3 and 5 |
//! | [`copies`] | compares a site with the hub: promises 2 and 4 |
//! | [`finale`] | ends the faults, and checks promises 1 and 8 |

mod plan;
mod link;
mod admin;
mod disclosure;
mod ledger;
mod copies;
mod finale;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use roost_storage::Fault;
use roost_storage::model::SiteId;
use roost_storage::store::View;

use self::disclosure::Disclosure;
pub(crate) use self::ledger::Ledger;
use self::link::Link;
pub(crate) use self::link::LinkEnd;
use self::plan::{HUB, SITES};
pub(crate) use self::plan::{Plan, USERS};
use crate::client::Resident;
use crate::coverage::Coverage;
use crate::random::Random;
use crate::run::{Outcome, Settings};
use crate::trace::Trace;
use crate::world::World;

/// One of the clusters.
struct Place {
    name: SiteId,
    /// Its clients' users, as in the plan.
    users: &'static [&'static str],
    world: World,
}

impl Place {
    /// Reads its reference store.
    fn view<T>(&self, ask: impl FnOnce(&View<'_>) -> Result<T, Fault>) -> T {
        self.world.reference.store.view(ask).expect("the reference store meets no fault")
    }
}

struct Site {
    place: Place,
    link: Link,
    disclosure: Disclosure,
}

/// The whole state of a run.
struct Company {
    plan: Plan,
    hub: Place,
    sites: Vec<Site>,
    ledger: Ledger,
    trace: Trace,
}

/// Runs a seed.
#[expect(clippy::needless_pass_by_value, reason = "it has the signature of a run of one cluster")]
pub(crate) fn simulate(
    settings: &Settings,
    trace: &Trace,
    turns: Arc<AtomicU64>,
) -> anyhow::Result<Outcome> {
    let mut company = Company::new(settings, trace, &turns)?;
    trace.line(&format!("seed {}: {:?}", settings.seed, company.plan));
    while company.now_ms() < company.plan.faults_end_ms && trace.violation().is_none() {
        company.turn_with_faults();
    }
    if trace.violation().is_none()
        && let Err((rule, what)) = finale::finish(&mut company)
    {
        trace.violate(rule, what);
    }
    Ok(Outcome {
        violation: trace.violation(),
        hash: trace.hash(),
        simulated: Duration::from_millis(company.now_ms()),
        real: Duration::ZERO,
        calls: company.ledger.count_acknowledged(),
        delivered: company.places().map(|place| place.world.net.delivered()).sum(),
        coverage: Coverage::default(),
        evidence: company.describe(),
    })
}

impl Company {
    fn new(settings: &Settings, trace: &Trace, turns: &Arc<AtomicU64>) -> anyhow::Result<Self> {
        let (plan, ledger) = (Plan::new(settings), Ledger::default());
        let random = Random::new(settings.seed).fork("company");
        let place = |(name, users): (&str, _), cluster: &crate::plan::Plan| {
            let (seed, trace) = (random.fork(name).next(), trace.of_place(name));
            let mut world = World::new(seed, cluster.clone(), trace.clone(), turns.clone())?;
            let name = SiteId::new(name)?;
            world.reference.observers.push(ledger.observer(name.clone(), trace));
            anyhow::Ok(Place { name, users, world })
        };
        let (mut hub, mut sites) = (place(HUB, &plan.hub)?, Vec::new());
        for (names, site) in SITES.into_iter().zip(&plan.sites) {
            let mut place = place(names, &site.cluster)?;
            place.world.nodes.iter_mut().for_each(|node| node.clock.offset_ms = site.skew_ms);
            place.world.reference.observers.push(finale::watch_link(place.world.trace.clone()));
            let disclosure = Disclosure::new(place.name.clone(), place.world.trace.clone());
            hub.world.reference.observers.push(disclosure.observer());
            let link = Link::new(site, &random.fork(names.0), place.world.trace.clone());
            hub.world.environment.links.push(link.hub_end(disclosure.clone()));
            place.world.environment.links.push(link.site_end(plan.hub.nodes));
            sites.push(Site { place, link, disclosure });
        }
        let mut company = Self { plan, hub, sites, ledger, trace: trace.clone() };
        admin::start(&mut company, random.fork("admin"));
        company.start_clients(&random);
        Ok(company)
    }

    fn start_clients(&mut self, random: &Random) {
        let (clients, ledger, mut process) = (self.plan.clients, self.ledger.clone(), 0);
        for Place { users, world, .. } in self.places_mut() {
            for (_, user) in (0..clients).zip(*users) {
                process += 1;
                let resident = Resident::new(world, process, user, ledger.clone(), random);
                world.start(resident.run());
            }
        }
    }

    fn now_ms(&self) -> u64 {
        self.hub.world.now_ms
    }

    fn places(&self) -> impl Iterator<Item = &Place> {
        [&self.hub].into_iter().chain(self.sites.iter().map(|site| &site.place))
    }

    fn places_mut(&mut self) -> impl Iterator<Item = &mut Place> {
        [&mut self.hub].into_iter().chain(self.sites.iter_mut().map(|site| &mut site.place))
    }

    fn turn_with_faults(&mut self) {
        let now_ms = self.now_ms();
        for (site, plan) in self.sites.iter_mut().zip(&self.plan.sites) {
            site.link.follow(&plan.link_faults, now_ms);
        }
        self.turn(World::turn_with_faults);
    }

    /// Advances all links by one tick, and all places by this function.
    fn turn(&mut self, turn: fn(&mut World)) {
        let now_ms = self.now_ms();
        self.sites.iter().for_each(|site| site.link.deliver(now_ms));
        self.places_mut().for_each(|place| turn(&mut place.world));
        self.sites.iter().for_each(|site| site.disclosure.check());
    }

    /// A line for each site, with how far it has come.
    fn describe(&self) -> String {
        let describe = |Site { place, .. }: &Site| {
            let Some(link) = place.view(|view| view.link_to_hub()) else {
                return format!("{} has not joined\n", place.name);
            };
            format!(
                "{}: {} of {} requests confirmed, {} refused; it is at event {:?}; wants {:?}\n",
                place.name,
                link.confirmed.count,
                link.written.count,
                place.view(|view| view.refused_writes(0)).len(),
                link.cursor,
                place.view(|view| view.wants(3)),
            )
        };
        self.sites.iter().map(describe).collect()
    }
}
