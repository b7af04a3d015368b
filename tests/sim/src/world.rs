//! The simulation loop: gives each component its turn, and starts and ends faults.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use roost_storage::fs::sim::Trouble;
use roost_storage::parts::PartName;
use roost_storage::store::Store;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::backend::Backend;
use crate::causes::DeletionChecker;
use crate::client::{Client, Clients};
use crate::clocks::Clocks;
use crate::damage;
use crate::invariants::Invariants;
use crate::net::{Host, Net};
use crate::node::{Environment, MembershipState, Node, Running};
use crate::plan::{Fault, Kind, Plan, Since, WARMUP_MS};
use crate::random::Random;
use crate::record::Record;
use crate::reference::Reference;
use crate::roster::MembershipQueue;
use crate::slowness::Elections;
use crate::space::Disks;
use crate::tokens::{token_keys, tokens};
use crate::trace::Trace;
use crate::webhooks::Receiver;

/// How long a stopped node stays down before its operator starts it again, in milliseconds.
const OPERATOR_MS: u64 = 400;
/// Deadline for a node to stop after a disk failure, in milliseconds.
const STOP_MS: u64 = 2_000;
/// For how long the disk of a node that was away stays full, in milliseconds.
const FULL_MS: u64 = 4_000;

/// The whole state of a simulation run.
pub(crate) struct World {
    /// The seed's plan.
    pub(crate) plan: Plan,
    pub(crate) trace: Trace,
    /// The clients' history.
    pub(crate) record: Record,
    pub(crate) net: Net,
    pub(crate) nodes: Vec<Node>,
    /// State shared by clients.
    pub(crate) clients: Clients,
    /// The clients' runtime.
    pub(crate) client_runtime: Runtime,
    /// Their tasks, and the backend's.
    pub(crate) tasks: Vec<JoinHandle<()>>,
    pub(crate) backend: Backend,
    pub(crate) reference: Reference,
    /// The environment shared by all nodes.
    pub(crate) environment: Environment,
    /// The latest time that a clock has shown.
    pub(crate) clocks: Clocks,
    /// Simulated milliseconds since the beginning.
    pub(crate) now_ms: u64,
    /// The number of turns begun, read by the watchdog thread.
    pub(crate) turns: Arc<AtomicU64>,
    /// The simulated operator's pending membership changes.
    pub(crate) roster: MembershipQueue,
    pub(crate) random: Random,
    pub(crate) elections: Elections,
    /// In a run with files: the random source for bit flips, and the corrupted parts.
    pub(crate) part_flips: Option<(Random, BTreeSet<PartName>)>,
    invariants: Invariants,
    /// Faults that have begun, with their end.
    active: Vec<(u64, Fault)>,
    next_fault: usize,
    /// Disk faults to inject after a node's next start: the trigger, and the operation count.
    faults_after_restart: Vec<(Host, Trouble, Since, u64)>,
}

impl World {
    /// The world of a seed, before its first turn.
    pub(crate) fn new(
        seed: u64,
        plan: Plan,
        trace: Trace,
        turns: Arc<AtomicU64>,
    ) -> anyhow::Result<Self> {
        let random = Random::new(seed);
        let keys = token_keys(random.fork("token"))?;
        let record = Record::new(trace.clone());
        let net = Net::new(random.fork("net"), plan.conditions.clone(), trace.clone());
        net.set_round_trip(plan.slowness.round_trip_ms);
        let clients = Clients {
            net: net.clone(),
            record: record.clone(),
            nodes: plan.nodes + plan.newcomers,
            users: Arc::new(tokens(&keys, (1..=plan.users).map(|n| format!("user-{n}")))?),
            groups: Arc::default(),
            silent_members: plan.work.silent_members(),
            messages: Arc::default(),
            other_ops_percent: plan.work.other_ops_percent,
            stop: Arc::new(AtomicBool::new(false)),
            pause_ms: plan.pause_ms,
        };
        let receiver = Receiver::new(random.fork("receiver"), record.clone(), trace.clone());
        let disks = Disks::new(plan.work.shortage.clone(), record.clone());
        let (causes, coverage) = (DeletionChecker::new(disks.clone()), record.coverage.clone());
        let reference = Reference::new(&plan, causes, receiver.clone(), coverage, trace.clone())?;
        let backend = Backend::new(reference.store.clone(), clients.stop.clone(), record.clone());
        let all = 1..=plan.nodes + plan.newcomers;
        let nodes = all.map(|id| Node::new(id, &plan, &random)).collect();
        let client_runtime =
            Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let mut world = Self {
            random: random.fork("world"),
            roster: MembershipQueue::default(),
            part_flips: None,
            invariants: Invariants::default(),
            elections: Elections::default(),
            active: Vec::new(),
            next_fault: 0,
            faults_after_restart: Vec::new(),
            now_ms: 0,
            turns,
            plan,
            trace,
            record,
            net,
            nodes,
            clients,
            client_runtime,
            tasks: Vec::new(),
            backend,
            reference,
            environment: Environment {
                keys,
                receiver,
                disks,
                bucket: Default::default(),
                links: Vec::new(),
            },
            clocks: Clocks::default(),
        };
        for process in 1..=world.plan.clients {
            world.add_client(process, &random);
        }
        world.start_workload(&random)?;
        Ok(world)
    }

    fn add_client(&mut self, process: u64, random: &Random) {
        let user = usize::try_from((process - 1) % self.plan.users).expect("a few users");
        let device = format!("device-{}", (process - 1) / self.plan.users);
        let random = random.fork(&format!("client {process}"));
        let client = Client::new(self.clients.clone(), process, user, &device, random);
        self.tasks.push(self.client_runtime.spawn(client.run()));
    }

    /// Runs until the faults end, or until a violation.
    pub(crate) fn run(&mut self) {
        while self.now_ms < self.plan.faults_end_ms && self.trace.violation().is_none() {
            self.turn_with_faults();
        }
    }

    /// Ends and begins the faults that are due, and takes a turn.
    pub(crate) fn turn_with_faults(&mut self) {
        self.net.set_fault_free(self.now_ms < WARMUP_MS);
        self.end_faults();
        self.begin_faults();
        self.test_files();
        self.record.coverage.count(!self.active.is_empty());
        self.turn();
    }

    /// Heals all faults and starts every intact node.
    pub(crate) fn heal(&mut self) {
        self.trace.line("all faults end");
        self.net.set_fault_free(true);
        self.record.coverage.count(false);
        self.environment.receiver.heal();
        self.environment.disks.heal();
        self.active.clear();
        self.faults_after_restart.clear();
        self.next_fault = self.plan.faults.len();
        self.net.cut(BTreeSet::new());
        for node in &mut self.nodes {
            node.paused_until = None;
            node.set_sync_ms(self.plan.sync_ms);
            node.clock.ppm = 0;
            node.clear_disk_faults();
            if node.running.is_none() && node.start_at != Some(u64::MAX) && node.should_run() {
                node.start_at = Some(self.now_ms);
            }
        }
    }

    /// Signals clients to stop.
    pub(crate) fn stop_clients(&self) {
        self.clients.stop.store(true, Ordering::Relaxed);
    }

    /// Creates an extra client for external checks.
    pub(crate) fn probe_client(&self, process: u64, user: usize, random: &Random) -> Client {
        let random = random.fork(&format!("visitor {process}"));
        let device = format!("visitor-{process}");
        let mut client = Client::new(self.clients.clone(), process, user, &device, random);
        client.timeout = Duration::from_secs(2);
        client
    }

    /// Whether all clients have stopped.
    pub(crate) fn clients_stopped(&self) -> bool {
        self.tasks.iter().all(JoinHandle::is_finished)
    }

    /// The members with intact disks.
    pub(crate) fn intact_nodes(&self) -> Vec<Host> {
        self.nodes.iter().filter(|node| node.is_intact_member()).map(|node| node.id).collect()
    }

    /// A node's components, if it is running.
    pub(crate) fn running(&self, id: Host) -> Option<&Running> {
        self.nodes.iter().find(|node| node.id == id)?.running.as_ref()
    }

    /// Whether all intact nodes are running and have the same applied index.
    pub(crate) fn nodes_agree(&self) -> bool {
        let applied = |node: &Node| {
            let position = node.running.as_ref()?.store.applied_state().applied?;
            Some(position.index)
        };
        let mut able = self.nodes.iter().filter(|node| node.is_intact_member()).map(applied);
        let committed = self.reference.store.applied_state().applied.map_or(0, |last| last.index);
        match able.next() {
            Some(Some(first)) => first >= committed && able.all(|other| other == Some(first)),
            _ => false,
        }
    }

    /// Whether the predicate holds for the store of every node that can run.
    pub(crate) fn all_stores(&self, predicate: impl Fn(&Store) -> bool) -> bool {
        let mut running = self.intact_nodes().into_iter().filter_map(|id| self.running(id));
        running.all(|running| predicate(&running.store))
    }

    /// Describes the nodes' status, for diagnostics.
    pub(crate) fn describe_nodes(&self) -> String {
        let describe = |node: &Node| match &node.running {
            Some(running) => {
                let status = running.cluster.status();
                format!(
                    "{}: {} of term {}, last {:?}, applied {:?}",
                    node.id, status.role, status.term, status.last_log, status.applied
                )
            }
            None if node.lost => format!("{}: lost", node.id),
            None if node.membership != MembershipState::Member => {
                format!("{}: {:?}", node.id, node.membership)
            }
            None => format!("{}: down", node.id),
        };
        self.nodes.iter().map(describe).collect::<Vec<_>>().join("; ")
    }

    /// Advances all nodes and clients by one tick.
    pub(crate) fn turn(&mut self) {
        self.turns.fetch_add(1, Ordering::Relaxed);
        self.trace.set_time(self.now_ms);
        self.record.set_time(self.now_ms);
        self.net.deliver(self.now_ms);
        self.watch_clocks();
        let mut order: Vec<usize> = (0..self.nodes.len()).collect();
        self.random.shuffle(&mut order);
        for at in order {
            self.start_if_due(at);
            let node = &mut self.nodes[at];
            node.turn(self.now_ms, self.plan.tick_ms);
            self.reference.follow(node);
            let dirty_bytes = self.plan.dirty_bytes + self.reference.largest_growth;
            self.invariants.check_node(node, dirty_bytes, &self.trace);
            self.operate(at);
        }
        self.deliver_commands();
        self.advance_roster();
        self.watch_elections(!self.active.is_empty(), self.invariants.newest_leader());
        let tick = Duration::from_millis(self.plan.tick_ms);
        self.client_runtime.block_on(async { sleep(tick).await });
        self.now_ms += self.plan.tick_ms;
    }

    fn start_if_due(&mut self, at: usize) {
        let now_ms = self.now_ms;
        let node = &mut self.nodes[at];
        if !node.is_due(now_ms) {
            return;
        }
        let id = node.id;
        node.excused = false;
        match node.start(&self.plan, &self.net, &self.environment, now_ms) {
            Ok(()) => {
                self.trace.line(&format!("node {id} starts"));
                self.invariants.started(id);
                let faults_after_restart =
                    self.faults_after_restart.iter().position(|(node, ..)| *node == id);
                if let Some((_, fault, since, after)) =
                    faults_after_restart.map(|at| self.faults_after_restart.remove(at))
                {
                    node.inject_disk_fault(fault, since, after);
                    self.schedule_free_space(id, fault);
                }
            }
            Err(reason) if node.damaged => {
                self.trace.line(&format!("node {id} refuses its damaged disk: {reason}"));
                node.lost = true;
                node.kill(&self.net, false);
            }
            Err(reason) => {
                self.trace.violate("recovery", format!("node {id} does not start: {reason}"));
            }
        }
    }

    /// Schedules the end of a full-disk fault.
    fn schedule_free_space(&mut self, node: Host, trouble: Trouble) {
        if trouble == Trouble::Full {
            let kind = Kind::Disk { node, after: 0, trouble };
            let fault = Fault { at_ms: self.now_ms, for_ms: FULL_MS, kind };
            self.active.push((self.now_ms + FULL_MS, fault));
        }
    }

    /// Restarts a node that stopped on a fault, as an operator would.
    fn operate(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        if node.is_dead() {
            self.trace.line(&format!("node {}'s power went", node.id));
            node.kill(&self.net, true);
            node.start_at = Some(self.now_ms + OPERATOR_MS);
            return;
        }
        // A removed node serves nothing, so its disk failures do not matter.
        if !node.is_removed() && node.failed_for_ms(self.now_ms) > STOP_MS {
            let what = format!("node {} went on after its disk failed", node.id);
            self.trace.violate("fail-stop", what);
        }
        if node.is_stopping() && (node.failed_ms.is_none() || node.is_removed()) {
            return self.advance_stop(at);
        }
        let fault = node.running.as_ref().and_then(|running| running.cluster.fault());
        let Some(reason) = fault.map(str::to_owned) else { return };
        let id = node.id;
        // It stays up to report its removal.
        if node.is_removed() {
            return;
        }
        self.trace.line(&format!("node {id} stopped: {reason}"));
        // No crash and no failed disk may make a node look like an older copy of itself.
        let is_outdated = node.running.as_ref().is_some_and(|it| it.cluster.outdated().is_some());
        let has_reason = if is_outdated { node.is_rewound } else { node.excused };
        node.lost |= is_outdated && node.damaged;
        if !has_reason && !node.damaged {
            self.trace.violate("fail-stop", format!("node {id} stopped for no reason: {reason}"));
        }
        // A process crash loses no writes; only a power cut does.
        let power = self.random.percent(50);
        node.kill(&self.net, power);
        node.start_at = (!node.lost).then_some(self.now_ms + OPERATOR_MS);
    }

    /// Completes a graceful shutdown, possibly followed by power loss.
    fn advance_stop(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let id = node.id;
        if node.is_slow_to_stop(&self.plan) {
            self.trace.violate("shutdown", format!("node {id} was told to stop, and did not"));
        }
        let Some(how) = node.has_stopped() else { return };
        self.trace.line(&format!("node {id} {how}"));
        let power = self.random.percent(50);
        let node = &mut self.nodes[at];
        node.kill(&self.net, power);
        let restart = self.active.iter().filter_map(|(end, fault)| match fault.kind {
            Kind::Restart { node } if node == id => Some(*end),
            _ => None,
        });
        node.start_at = Some(restart.max().unwrap_or(self.now_ms));
    }

    fn begin_faults(&mut self) {
        while let Some(fault) = self.plan.faults.get(self.next_fault) {
            if fault.at_ms > self.now_ms {
                return;
            }
            let fault = fault.clone();
            self.next_fault += 1;
            self.trace.line(&format!("fault {}: {fault}", self.next_fault - 1));
            self.begin(&fault);
            self.active.push((self.now_ms + fault.for_ms, fault));
        }
    }

    fn begin(&mut self, fault: &Fault) {
        let (now_ms, end_ms) = (self.now_ms, self.now_ms + fault.for_ms);
        match &fault.kind {
            Kind::Crash { nodes, power } => {
                for &id in nodes {
                    self.kill(id, *power, end_ms);
                }
            }
            Kind::Away { node, since, after, trouble } => {
                self.kill(*node, true, end_ms);
                self.faults_after_restart.push((*node, *trouble, *since, *after));
            }
            Kind::Flip { node, place: location } => {
                if !self.node(*node).lost {
                    self.kill(*node, true, now_ms + 50);
                    let mut random = self.random.fork(&format!("flip {now_ms}"));
                    let node = self.node(*node);
                    if let Some(what) = damage::flip(&node.disk, *location, &mut random) {
                        node.damaged = true;
                        self.trace.line(&what);
                    }
                }
            }
            Kind::Disk { node, after, trouble } => {
                let node = self.node(*node);
                if node.running.is_some() {
                    node.inject_disk_fault(*trouble, Since::Start, *after);
                }
            }
            Kind::Engine { node, after } => {
                let node = self.node(*node);
                if node.running.is_some() {
                    node.inject_engine_fault(*after);
                }
            }
            Kind::Restart { node } => self.node(*node).request_stop(),
            Kind::Pause { nodes } => {
                for &id in nodes {
                    self.node(id).paused_until = Some(end_ms);
                }
            }
            Kind::Day { by_ms } => {
                self.nodes.iter_mut().for_each(|node| node.clock.offset_ms += by_ms);
            }
            Kind::Jump { node, by_ms } => self.node(*node).clock.offset_ms += by_ms,
            Kind::Drift { node, ppm } => self.node(*node).clock.ppm = *ppm,
            Kind::SlowDisk { node, sync_ms } => self.node(*node).set_sync_ms(*sync_ms),
            Kind::Members { steps } => self.roster.plan(steps),
            Kind::Cut { .. } => {}
        }
        self.apply_cuts();
    }

    fn end_faults(&mut self) {
        let now_ms = self.now_ms;
        let (ended, active) =
            std::mem::take(&mut self.active).into_iter().partition(|(end, _)| *end <= now_ms);
        self.active = active;
        let ended: Vec<(u64, Fault)> = ended;
        for (_, fault) in &ended {
            match fault.kind {
                Kind::SlowDisk { node, .. } => {
                    let sync_ms = self.plan.sync_ms;
                    self.node(node).set_sync_ms(sync_ms);
                }
                Kind::Disk { node, trouble: Trouble::Full, .. } => {
                    self.node(node).disk.make_room();
                }
                _ => {}
            }
        }
        let flapping = self
            .active
            .iter()
            .any(|(_, fault)| matches!(fault.kind, Kind::Cut { flap_ms: Some(_), .. }));
        if flapping || !ended.is_empty() {
            self.apply_cuts();
        }
    }

    /// The directions that are cut now.
    fn apply_cuts(&self) {
        let mut cut = BTreeSet::new();
        for (_, fault) in &self.active {
            let Kind::Cut { directions, flap_ms } = &fault.kind else { continue };
            let on =
                flap_ms.is_none_or(|flap| ((self.now_ms - fault.at_ms) / flap).is_multiple_of(2));
            if on {
                cut.extend(directions.iter().copied());
            }
        }
        self.net.cut(cut);
    }

    pub(crate) fn node(&mut self, id: Host) -> &mut Node {
        &mut self.nodes[usize::try_from(id - 1).expect("a node's number")]
    }

    pub(crate) fn kill(&mut self, id: Host, power: bool, start_at: u64) {
        let net = self.net.clone();
        let node = self.node(id);
        if node.lost {
            return;
        }
        node.kill(&net, power);
        node.start_at = Some(node.start_at.unwrap_or(0).max(start_at));
    }
}
