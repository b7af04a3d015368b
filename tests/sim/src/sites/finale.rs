//! The end of a run with sites. Each place must serve alone, the links must then catch up, and all places must agree.

use roost_storage::model::UserId;
use tokio::task::JoinHandle;

use super::plan::LinkTrouble;
use super::{Company, Place, Site, admin, copies};
use crate::client::Resident;
use crate::finale::{SERVE_MS, status};
use crate::random::Random;
use crate::readback;
use crate::reference::Observer;
use crate::trace::Trace;
use crate::world::World;

/// Deadline for a link to catch up, in milliseconds. A lost call that waits for news takes 65 seconds to fail.
const CATCH_UP_MS: u64 = 90_000;
/// Processes that probe are numbered from here.
const PROBE_PROCESSES: u64 = 1_000;

/// A broken rule, and its details.
type Broken = (&'static str, String);

/// For a site's reference store. Nothing in a run is a cause for a link to stop.
pub(super) fn watch_link(trace: Trace) -> Observer {
    Box::new(move |view, _, _| {
        if let Some(trouble) = view.link_to_hub()?.and_then(|link| link.trouble) {
            trace.violate("promise 8", format!("the link has stopped as {trouble:?}"));
        }
        Ok(())
    })
}

/// Ends all faults, and runs the final checks.
pub(super) fn finish(company: &mut Company) -> Result<(), Broken> {
    company.places_mut().for_each(|place| place.world.heal());
    company.serve_without_links()?;
    company.catch_up()?;
    let (hub, ledger) = (&company.hub, &company.ledger);
    let breaks = |rule| move |why: anyhow::Error| (rule, why.to_string());
    for Place { name, world, .. } in company.places() {
        readback::check(world).map_err(|what| ("read back", format!("{name}: {what}")))?;
        world.intact_nodes().into_iter().for_each(|id| status(world, id));
    }
    ledger.check_writes(company).map_err(breaks("promise 3"))?;
    for site in &company.sites {
        copies::check_holdings(hub, &site.place).map_err(breaks("promise 2"))?;
        copies::check_agreement(hub, &site.place).map_err(breaks("promise 4"))?;
    }
    company.places().try_for_each(|place| ledger.check_order(place)).map_err(breaks("promise 5"))
}

impl Site {
    /// Whether the hub has all of its writes, and it has nothing to ask for.
    fn is_idle(&self) -> bool {
        self.place.view(|view| {
            let is_confirmed = view.link_to_hub()?.is_some_and(|it| it.confirmed == it.written);
            Ok(is_confirmed && view.count_wants()? == 0)
        })
    }

    fn has_event(&self, event: u64) -> bool {
        self.place.view(|view| view.link_to_hub()).is_some_and(|link| link.cursor >= Some(event))
    }
}

impl Company {
    /// Advances the run until a condition holds, or fails with this rule and text.
    fn until(
        &mut self,
        limit_ms: u64,
        (rule, what): (&'static str, &str),
        condition: impl Fn(&Self) -> bool,
    ) -> Result<(), Broken> {
        let end_ms = self.now_ms() + limit_ms;
        while !condition(self) {
            if let Some(earlier) = self.trace.violation() {
                return Err((earlier.rule, earlier.what));
            }
            if self.now_ms() >= end_ms {
                let nodes =
                    self.places().map(|it| format!("{} ({})", it.name, it.world.describe_nodes()));
                let nodes = Vec::from_iter(nodes).join(", ");
                return Err((rule, format!("{what} within {limit_ms} ms: {nodes}")));
            }
            self.turn(World::turn);
        }
        Ok(())
    }

    fn set_links(&mut self, troubles: &[LinkTrouble]) {
        self.sites.iter_mut().for_each(|site| site.link.heal_except(troubles));
    }

    /// Promise 1: with both links cut, each place starts a conversation of each kind, and writes there.
    fn serve_without_links(&mut self) -> Result<(), Broken> {
        let have_people = |company: &Self| {
            company.sites.iter().all(|it| !it.place.view(|view| view.local_people()).is_empty())
        };
        if !have_people(self) {
            self.set_links(&[]);
            self.until(CATCH_UP_MS, ("promise 8", "a site did not get its people"), have_people)?;
        }
        self.set_links(&[LinkTrouble::Cut]);
        let probe = |(Place { world, users, .. }, process): (&Place, u64)| {
            let ledger = self.ledger.clone();
            let resident = Resident::new(world, process, users[0], ledger, &Random::new(0));
            world.client_runtime.spawn(Box::pin(resident.probe()))
        };
        let probes: Vec<_> = self.places().zip(PROBE_PROCESSES..).map(probe).collect();
        // A client's first attempt may go to a node that is still starting.
        self.until(2 * SERVE_MS, ("promise 1", "a place did not serve without its links"), |_| {
            probes.iter().all(JoinHandle::is_finished)
        })
    }

    /// Promise 8: the links return, and carry all that is left.
    fn catch_up(&mut self) -> Result<(), Broken> {
        self.set_links(&[]);
        self.places().for_each(|place| place.world.stop_clients());
        self.until(CATCH_UP_MS, ("liveness", "clients did not stop"), |company| {
            company.places().all(|place| place.world.clients_stopped())
        })?;
        self.until(CATCH_UP_MS, ("promise 8", "a site has more to send or to ask"), |company| {
            company.sites.iter().all(Site::is_idle)
        })?;
        self.announce("the backlog", CATCH_UP_MS)?;
        self.announce("news on an idle link", SERVE_MS)?;
        self.until(CATCH_UP_MS, ("promise 8", "the places did not come to rest"), |company| {
            let event = company.newest_event();
            company.sites.iter().all(|site| site.is_idle() && site.has_event(event))
                && company.places().all(|place| place.world.nodes_agree())
        })
    }

    fn newest_event(&self) -> u64 {
        self.hub.view(|view| view.queue_bounds(&UserId::feed())).tail
    }

    /// Adds an event that concerns all sites, and waits until they have it. Other events need not move their cursors.
    fn announce(&mut self, what: &str, limit_ms: u64) -> Result<(), Broken> {
        let (backend, event) = (self.hub.world.backend.clone(), self.newest_event() + 1);
        let command = admin::set_profile(self.hub.users[0], what);
        self.hub.world.start(async move { drop(backend.retry_until_known(command).await) });
        self.until(limit_ms, ("promise 8", &format!("{what} did not reach a site")), |company| {
            company.hub.world.clients_stopped()
                && company.sites.iter().all(|site| site.has_event(event))
        })
    }
}
