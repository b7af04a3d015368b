//! One run: its places, what the checks remember, and its faults.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_exchange::Answer;
use roost_exchange::site::{Known, Outgoing, Recovery, Uploads};
use roost_storage::command::Command;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::sites::{Choice, Link, MessageId, Secret, SiteChange, Trouble};
use roost_storage::store::MetadataKey;

use crate::node::{Node, TRACES};

pub(crate) const USERS: [&str; 7] = ["ann", "bob", "cat", "dan", "eve", "fay", "gus"];
const START_MS: u64 = 1_800_000_000_000;
const STEPS: usize = 400;
const HOUR_MS: u64 = 3_600_000;

pub(crate) fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

pub(crate) struct Site {
    pub(crate) name: SiteId,
    pub(crate) node: Node,
    pub(crate) known: Known,
    pub(crate) uploads: Uploads,
    pub(crate) recovery: Option<Recovery>,
    /// An answer that is on its way.
    pub(crate) late: Option<(Outgoing, Result<Answer, Trouble>)>,
    /// The body of each message's last edit here.
    pub(crate) edits: BTreeMap<(ConversationId, MessageId), Bytes>,
    /// The requests that the hub has refused.
    pub(crate) refused: BTreeSet<u64>,
    /// The last message of each conversation that was skipped since none of its people could read it.
    pub(crate) hidden_to: BTreeMap<ConversationId, u64>,
    /// The length of its log when it last joined.
    pub(crate) joined_at: usize,
}

pub(crate) struct World {
    pub(crate) rng: StdRng,
    pub(crate) hub: Node,
    pub(crate) sites: Vec<Site>,
    pub(crate) conversations: Vec<ConversationId>,
    /// For each message, the newest one that its place had when it was written.
    pub(crate) seen: Vec<(ConversationId, MessageId, MessageId)>,
    /// Counts the writes, for texts and client IDs.
    pub(crate) count: u64,
    pub(crate) was_hub_restored: bool,
    /// Whether a backup of the hub had an open gap. A site then takes the groups since the earlier restore for lost.
    pub(crate) has_nested_gap: bool,
    /// The hub's own messages that a site has offered, and that the hub could not take back.
    pub(crate) unrecovered: BTreeSet<MessageId>,
    pub(crate) was_site_restored: bool,
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut hub = Node::new(1, START_MS);
        for name in USERS {
            let value = Some(format!(r#"{{"name":"{name}"}}"#).into());
            hub.must(Command::SetMetadata { about: MetadataKey::User(user(name)), value });
        }
        let site = |name: &str, epoch, now_ms| Site {
            name: name.parse().unwrap(),
            node: Node::new(epoch, now_ms),
            known: Known::Nothing,
            uploads: Uploads::Unknown,
            recovery: None,
            late: None,
            edits: BTreeMap::new(),
            refused: BTreeSet::new(),
            hidden_to: BTreeMap::new(),
            joined_at: 0,
        };
        // One clock is an hour behind.
        let sites = vec![site("ship", 2, START_MS), site("mine", 3, START_MS - HOUR_MS)];
        let (conversations, seen, count, was_hub_restored, was_site_restored) = Default::default();
        let rng = StdRng::seed_from_u64(seed);
        let mut world = Self {
            rng,
            hub,
            sites,
            conversations,
            seen,
            count,
            was_hub_restored,
            has_nested_gap: false,
            unrecovered: BTreeSet::new(),
            was_site_restored,
        };
        for (site, people) in [["ann", "bob", "cat"], ["cat", "dan", "eve"]].into_iter().enumerate()
        {
            world.join(site);
            world.change_site(site, SiteChange::Add(people.map(user).into())).unwrap();
        }
        world
    }

    pub(crate) fn change_site(
        &mut self,
        site: usize,
        change: SiteChange,
    ) -> roost_storage::command::Outcome {
        self.hub
            .run(Command::Site { site: self.sites[site].name.clone(), change: Box::new(change) })
    }

    pub(crate) fn link(&self, site: usize) -> Link {
        self.sites[site].node.view(|view| view.link_to_hub()).unwrap()
    }

    /// Joins with a new invitation.
    pub(crate) fn join(&mut self, site: usize) {
        let (invitation, key): (Secret, Secret) = self.rng.random();
        let position = self.sites[site].node.view(|view| view.link_to_hub()).map(|it| it.confirmed);
        let invite =
            SiteChange::Invite { invitation, expires_ms: u64::MAX, warn_after_ms: HOUR_MS };
        self.change_site(site, invite).unwrap();
        self.change_site(site, SiteChange::Join { invitation, key, position }).unwrap();
        let Site { name, node, refused, joined_at, .. } = &mut self.sites[site];
        node.must(Command::JoinHub(Box::new(Link::new(name.clone(), String::new(), key, HOUR_MS))));
        refused.clear();
        *joined_at = node.log.len();
    }

    pub(crate) fn pass(&mut self, ms: u64) {
        let nodes = self.sites.iter_mut().map(|site| &mut site.node).chain([&mut self.hub]);
        nodes.for_each(|node| node.now_ms += ms);
    }

    /// Lets days pass, with an entry on each, so that no place takes them for a jump of its clock.
    pub(crate) fn pass_days(&mut self, days: u64) {
        for _ in 0..days {
            self.pass(24 * HOUR_MS);
            for place in [None, Some(0), Some(1)] {
                self.node(place).must(Command::Clock { shared: true, ran_ms: 24 * HOUR_MS });
            }
        }
    }

    /// The hub with `None`.
    pub(crate) fn node(&mut self, place: Option<usize>) -> &mut Node {
        place.map_or(&mut self.hub, |site| &mut self.sites[site].node)
    }

    /// Replaces a place by its state after so many entries. A clone differs from a restore only in its command.
    pub(crate) fn restore(&mut self, place: Option<usize>, entries: usize, is_clone: bool) {
        let (epoch, skip) = (self.rng.random(), self.rng.random_range(1 << 20..1 << 30));
        let node = self.node(place);
        if *TRACES {
            eprintln!("restore {place:?} to {entries} entries");
        }
        *node = Node::of(node.log[..entries].to_vec(), node.now_ms);
        let has_gap = node.view(|view| view.sites()).iter().any(|(_, it)| it.gap.is_some());
        let restored = (!is_clone).then_some(Command::Restored(skip));
        let commands = [Command::BeginEpoch { id: epoch }].into_iter().chain(restored);
        node.run_entry(commands.collect()).unwrap();
        for (index, site) in self.sites.iter_mut().enumerate() {
            if place.is_none_or(|place| place == index) {
                site.refused.clear();
                site.edits.clear();
            }
            if place == Some(index) {
                (site.known, site.uploads, site.late) = (Known::Nothing, Uploads::Unknown, None);
                site.recovery = None;
            }
        }
        self.has_nested_gap |= has_gap;
        self.was_hub_restored |= place.is_none();
        self.was_site_restored |= place.is_some();
    }

    pub(crate) fn run(seed: u64) {
        let mut world = Self::new(seed);
        let (restores_sites, restores_hub) = (seed % 4 == 1, seed % 4 == 3);
        let (mut is_up, hub_start) = ([true; 2], world.hub.log.len());
        for _ in 0..STEPS {
            let site = world.rng.random_range(0..2);
            let place = world.rng.random_bool(0.55).then_some(site);
            let ms = world.rng.random_range(0..2_000);
            world.pass(ms);
            match world.rng.random_range(0..200) {
                0..72 => world.write(place),
                72..100 => world.change(place),
                100..117 => world.administer(),
                117..122 => world.administer_team(),
                122..172 if is_up[site] => world.exchange(site, true),
                172..180 => is_up[site] ^= true,
                180..188 => drop(world.node(place).work()),
                188..192 => drop(world.node(place).store.checkpoint().unwrap()),
                192 => {
                    world.node(place).restart();
                    place.into_iter().for_each(|site| world.sites[site].recovery = None);
                }
                193..195 if restores_sites => {
                    let Site { joined_at, node, .. } = &world.sites[site];
                    let entries = world.rng.random_range(*joined_at..=node.log.len());
                    let is_clone = world.rng.random();
                    world.restore(Some(site), entries, is_clone);
                }
                193 if restores_hub => {
                    let entries = world.rng.random_range(hub_start..=world.hub.log.len());
                    world.restore(None, entries, false);
                }
                195..200 => world.repair(site),
                _ => {}
            }
        }
        world.converge();
        world.check_copies();
        world.check_everyday();
        for place in [None, Some(0), Some(1)] {
            world.node(place).store.checkpoint().unwrap();
            world.node(place).restart();
        }
    }

    /// Does what the site's finding says.
    fn repair(&mut self, site: usize) {
        match self.link(site).trouble {
            Some(Trouble::Paused(_)) => {
                let choice =
                    [None, Some(Choice::Trust), Some(Choice::Discard)][self.rng.random_range(0..3)];
                drop(self.change_site(site, SiteChange::Resume(choice)));
            }
            Some(trouble) => {
                assert!(
                    self.was_site_restored || self.was_hub_restored,
                    "promise 8: {trouble:?} without a cause"
                );
                self.join(site);
            }
            None => {}
        }
    }

    /// Runs all links and jobs until nothing is left to do.
    pub(crate) fn converge(&mut self) {
        for _ in 0..300 {
            let mut is_quiet = true;
            for place in [None, Some(0), Some(1)] {
                is_quiet &= !self.node(place).work();
            }
            let before = self.hub.store.queue_bounds(&UserId::feed()).unwrap();
            for site in 0..2 {
                self.sites[site].late = None;
                self.exchange(site, false);
                self.repair(site);
                let Site { node, known, uploads, .. } = &self.sites[site];
                let link = self.link(site);
                is_quiet &= matches!(known, Known::CaughtUp(..))
                    && link.written == link.confirmed
                    && *uploads == Uploads::Awaited(None)
                    && node.view(|view| Ok(view.count_wants()? + view.erasures()?.len())) == 0;
            }
            is_quiet &= (0..2).all(|site| self.next_download(site).is_none());
            if is_quiet && before == self.hub.store.queue_bounds(&UserId::feed()).unwrap() {
                return;
            }
        }
        let wants = |site: &Site| site.node.view(|view| view.wants(9));
        panic!(
            "promise 8: no end: {:?}",
            [0, 1].map(|site| (self.link(site), wants(&self.sites[site])))
        );
    }
}
