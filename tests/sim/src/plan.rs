//! The plan derived from a seed: the cluster, network conditions and fault schedule.
//!
//! Each kind of fault has its own count, often zero, so that seeds differ in kind and not only in detail. Faults are
//! listed, so that a failing seed can be rerun with some omitted.

use std::collections::BTreeSet;
use std::fmt;

use roost_protocol::limits::DEDUP_WINDOW_MS;
use roost_storage::fs::sim::Trouble;
use roost_storage::store::Thresholds;

use crate::epilogue::Epilogue;
use crate::net::{CLIENTS, Host};
use crate::random::Random;
use crate::replicas::{REPLICAS, VOTERS};
use crate::slowness::Slowness;
use crate::workload::Workload;

/// The largest clock jump.
const LONGEST_JUMP_MS: u64 = 2 * 3_600_000;
/// The initial fault-free period, in which the cluster forms.
pub(crate) const WARMUP_MS: u64 = 2_500;

/// The sync time of a disk that completes nothing until its fault ends.
pub(crate) const HUNG: u64 = u64::MAX;

/// Network conditions.
#[derive(Debug, Clone)]
pub(crate) struct NetworkConditions {
    /// The minimum and the usual maximum message delay, in milliseconds.
    pub(crate) delay_ms: (u64, u64),
    /// The rate of heavily delayed messages, per thousand.
    pub(crate) late_permille: u64,
    /// The rate of lost messages, per thousand.
    pub(crate) lost_permille: u64,
    /// The rate of duplicated requests, per thousand.
    pub(crate) duplicated_permille: u64,
}

/// Where a bit is flipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flip {
    /// In the log, below its newest frame.
    Log,
    /// In the checkpoint journal or a snapshot file.
    State,
}

/// When a returning node starts counting disk operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Since {
    /// Its start.
    Start,
    /// A snapshot's arrival.
    Snapshot,
}

/// An operator's membership action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// A new node joins; it may die in the middle, and is started again.
    Join { node: Host, dies_after_ms: Option<u64> },
    /// A new node joins as a replica.
    JoinReplica { node: Host },
    /// A replica becomes a voter.
    Promote { node: Host },
    /// A voter becomes a replica.
    Demote { node: Host },
    /// A node leaves, which may be dead.
    Leave { node: Host, dead: bool },
    /// A node restarts on an empty disk under its old identity.
    Wipe { node: Host },
    /// A node is killed, its disk is copied, and it runs on until all others have seen that.
    Copy { node: Host },
    /// A running node's machine is copied, and it runs on until all others have seen later steps.
    Snapshot { node: Host },
    /// A node is started on that copy, until another one notices. After a snapshot, it continues the same run.
    Rewind { node: Host },
}

/// A fault.
#[derive(Debug, Clone)]
pub(crate) enum Kind {
    /// Nodes die; what their disks had not synced is lost, kept or torn.
    Crash { nodes: Vec<Host>, power: bool },
    /// One of a node's next disk operations fails.
    Disk { node: Host, after: u64, trouble: Trouble },
    /// A node's engine fails partway through an upcoming operation, and at all later ones, as on a full disk.
    Engine { node: Host, after: u64 },
    /// A node dies, a bit of its files is flipped, and it is started again.
    Flip { node: Host, place: Flip },
    /// A node stays down until it needs a snapshot, then hits a disk fault while catching up.
    Away { node: Host, since: Since, after: u64, trouble: Trouble },
    /// A graceful restart: the node redirects its clients, and transfers leadership if it leads.
    Restart { node: Host },
    /// Nodes are paused.
    Pause { nodes: Vec<Host> },
    /// Directions are cut; with `flap_ms`, on and off.
    Cut { directions: BTreeSet<(Host, Host)>, flap_ms: Option<u64> },
    /// All clocks advance by over a day, so that the dedup window and TTLs expire.
    Day { by_ms: i64 },
    /// A node's clock jumps.
    Jump { node: Host, by_ms: i64 },
    /// A node's clock runs fast or slow.
    Drift { node: Host, ppm: i64 },
    /// A node's syncs take long, or [hang](HUNG).
    SlowDisk { node: Host, sync_ms: u64 },
    /// A sequence of membership changes.
    Members { steps: Vec<Step> },
}

/// A fault, with its time.
#[derive(Debug, Clone)]
pub(crate) struct Fault {
    /// When it begins, in milliseconds.
    pub(crate) at_ms: u64,
    /// How long it lasts.
    pub(crate) for_ms: u64,
    /// The kind of fault.
    pub(crate) kind: Kind,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {} ms for {} ms: {:?}", self.at_ms, self.for_ms, self.kind)
    }
}

/// All parameters derived from a seed.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// Nodes at the beginning, numbered from 1.
    pub(crate) nodes: u64,
    /// How many of them become replicas.
    pub(crate) replicas: u64,
    /// Nodes that join later, numbered after the initial ones.
    pub(crate) newcomers: u64,
    /// How long one turn of every node is.
    pub(crate) tick_ms: u64,
    /// When the faults end.
    pub(crate) faults_end_ms: u64,
    /// Users, each with a device or two.
    pub(crate) users: u64,
    /// Sessions that clients keep.
    pub(crate) clients: u64,
    /// The maximum pause between a client's calls.
    pub(crate) pause_ms: u64,
    /// Network conditions.
    pub(crate) conditions: NetworkConditions,
    /// How long a sync takes at most.
    pub(crate) sync_ms: u64,
    /// Latencies that apply to the whole run.
    pub(crate) slowness: Slowness,
    /// Entries after which a checkpoint is due.
    pub(crate) checkpoint_entries: u64,
    /// Entries kept in the log behind a checkpoint.
    pub(crate) log_keep_entries: u64,
    /// A log segment's size.
    pub(crate) segment_bytes: u64,
    /// The store's bound on dirty memory.
    pub(crate) dirty_bytes: usize,
    /// The stores' thresholds: mostly small ones, which a few users reach.
    pub(crate) thresholds: Thresholds,
    /// Whether the engine writes checkpoints atomically.
    pub(crate) whole_checkpoints: bool,
    /// Snapshot installation time, during which a node answers no Raft calls.
    pub(crate) install_ms: u64,
    /// Maximum commands in flight per node.
    pub(crate) max_commands: usize,
    /// How long a client may read nothing, in milliseconds.
    pub(crate) write_timeout_ms: u64,
    /// Whether the event feed is enabled.
    pub(crate) has_feed: bool,
    /// The item limit of each queue; `None` is unlimited.
    pub(crate) kept_items: Option<u64>,
    /// Workloads other than plain chat.
    pub(crate) work: Workload,
    /// What follows the final checks.
    pub(crate) epilogue: Option<Epilogue>,
    /// The faults, by time.
    pub(crate) faults: Vec<Fault>,
}

impl Plan {
    /// The plan of a seed, for voters alone or with [replicas](crate::replicas).
    pub(crate) fn new(seed: u64, has_replicas: bool) -> Self {
        let mut random = Random::new(seed).fork("plan");
        let nodes = match random.percent(20) {
            _ if has_replicas => VOTERS + REPLICAS,
            // An even number has a larger majority for its size.
            true if Random::new(seed).fork("even").percent(50) => 4,
            true => 5,
            false => 3,
        };
        let faults_end_ms = WARMUP_MS + random.within(8_000, 25_000);
        let quiet = random.percent(25);
        let conditions = NetworkConditions {
            delay_ms: (1, random.within(1, 15)),
            late_permille: if quiet { 0 } else { random.within(0, 15) },
            lost_permille: if quiet { 0 } else { random.within(0, 15) },
            duplicated_permille: if quiet { 0 } else { random.within(0, 25) },
        };
        let mut plan = Self {
            nodes,
            replicas: if has_replicas { REPLICAS } else { 0 },
            newcomers: 0,
            tick_ms: random.within(3, 8),
            faults_end_ms,
            users: random.within(3, 7),
            clients: random.within(3, 9),
            pause_ms: *random.pick(&[20, 60, 150, 400]),
            conditions,
            sync_ms: random.within(0, 8),
            slowness: Slowness::draw(seed, nodes),
            checkpoint_entries: *random.pick(&[5, 20, 80, 400]),
            log_keep_entries: *random.pick(&[0, 5, 30, 200, 5_000]),
            segment_bytes: *random.pick(&[8 * 1024, 32 * 1024, 256 * 1024]),
            dirty_bytes: *random.pick(&[16 * 1024, 256 * 1024, 4 * 1024 * 1024]),
            thresholds: match Random::new(seed).fork("thresholds").percent(25) {
                true => Thresholds::SHIPPED,
                false => Thresholds::SMALL,
            },
            whole_checkpoints: Random::new(seed).fork("whole checkpoints").percent(50),
            install_ms: *Random::new(seed).fork("install").pick(&[0, 0, 100, 900, 2_500]),
            max_commands: *random.pick(&[2, 5, 64, 16_384]),
            write_timeout_ms: *random.pick(&[1_000, 20_000]),
            has_feed: Random::new(seed).fork("feed").percent(50),
            kept_items: *Random::new(seed).fork("queues").pick(&[
                None,
                None,
                None,
                None,
                Some(3),
                Some(60),
            ]),
            work: Workload::new(seed, nodes, faults_end_ms),
            epilogue: Epilogue::draw(seed),
            faults: Vec::new(),
        };
        plan.draw_faults(&mut random);
        // Separate random streams keep existing seeds' other choices unchanged.
        plan.draw_engine_faults(&mut Random::new(seed).fork("engine"));
        plan.draw_snapshot_faults(&mut Random::new(seed).fork("snapshot"));
        plan.draw_restarts(&mut Random::new(seed).fork("restart"));
        plan.draw_hung_disks(&mut Random::new(seed).fork("hung disks"));
        let draw_members = if has_replicas { Self::draw_roles } else { Self::draw_members };
        draw_members(&mut plan, &mut Random::new(seed).fork("members"));
        plan.faults.sort_by_key(|fault| fault.at_ms);
        plan
    }

    /// Replaces the faults by those that lose no node and no dedup window, for the present nodes and time.
    pub(crate) fn redraw_passing_faults(&mut self, random: &mut Random) {
        self.draw_faults(random);
        self.draw_engine_faults(random);
        self.draw_restarts(random);
        self.faults.retain(|it| !matches!(it.kind, Kind::Flip { .. } | Kind::Day { .. }));
        self.faults.sort_by_key(|fault| fault.at_ms);
    }

    /// How many nodes may lose what they fsynced.
    fn minority(&self) -> u64 {
        (self.nodes - self.replicas - 1) / 2
    }

    fn draw_faults(&mut self, random: &mut Random) {
        let mut faults = Vec::new();
        let kinds: [(&str, u64); 10] = [
            ("crash", 6),
            ("disk", 4),
            ("flip", self.minority()),
            ("away", 2),
            ("pause", 5),
            ("cut", 5),
            ("jump", 4),
            ("drift", 2),
            ("slow", 3),
            ("day", 1),
        ];
        for (name, max) in kinds {
            let count = if random.percent(45) { 0 } else { random.within(1, max) };
            let mut flipped = BTreeSet::new();
            for _ in 0..count {
                let kind = self.draw(random, name);
                if let Kind::Flip { node, .. } = &kind
                    && !flipped.insert(*node)
                {
                    continue;
                }
                let long = matches!(kind, Kind::Away { .. });
                let at_ms = random.within(WARMUP_MS, self.faults_end_ms);
                let for_ms =
                    if long { random.within(3_000, 9_000) } else { random.within(40, 4_000) };
                faults.push(Fault { at_ms, for_ms, kind });
            }
        }
        self.faults = faults;
    }

    fn draw_engine_faults(&mut self, random: &mut Random) {
        let count = if random.percent(60) { 0 } else { random.within(1, 3) };
        for _ in 0..count {
            let at_ms = random.within(WARMUP_MS, self.faults_end_ms);
            let for_ms = random.within(1_000, 6_000);
            let node = random.within(1, self.nodes);
            let kind = Kind::Engine { node, after: random.within(0, 12) };
            self.faults.push(Fault { at_ms, for_ms, kind });
        }
    }

    /// Hangs one node's disk, or all of them, as on shared storage.
    fn draw_hung_disks(&mut self, random: &mut Random) {
        if random.percent(25) {
            let at_ms = random.within(WARMUP_MS, self.faults_end_ms);
            let (for_ms, one) = (random.within(1_000, 12_000), random.within(1, self.nodes));
            let nodes = if random.percent(25) { 1..=self.nodes } else { one..=one };
            let kinds = nodes.map(|node| Kind::SlowDisk { node, sync_ms: HUNG });
            self.faults.extend(kinds.map(|kind| Fault { at_ms, for_ms, kind }));
        }
    }

    /// Schedules these early, so that the transfer precedes the end of the faults, and shortens the log to force it.
    fn draw_snapshot_faults(&mut self, random: &mut Random) {
        let count = if random.percent(75) { 0 } else { random.within(1, 2) };
        for _ in 0..count {
            self.checkpoint_entries = *random.pick(&[5, 20]);
            self.log_keep_entries = *random.pick(&[0, 5]);
            let at_ms = random.within(WARMUP_MS, WARMUP_MS + (self.faults_end_ms - WARMUP_MS) / 2);
            let for_ms = random.within(1_500, 6_000);
            let node = random.within(1, self.nodes);
            let trouble =
                *random.pick(&[Trouble::Eio, Trouble::Eio, Trouble::Power, Trouble::Full]);
            let after = random.within(0, 8);
            let kind = Kind::Away { node, since: Since::Snapshot, after, trouble };
            self.faults.push(Fault { at_ms, for_ms, kind });
        }
    }

    /// Schedules single restarts, or a rolling restart.
    fn draw_restarts(&mut self, random: &mut Random) {
        if random.percent(60) {
            return;
        }
        let mut restart = |at_ms, node, random: &mut Random| {
            let for_ms = random.within(40, 3_000);
            self.faults.push(Fault { at_ms, for_ms, kind: Kind::Restart { node } });
        };
        if random.percent(50) {
            let mut at_ms = random.within(WARMUP_MS, self.faults_end_ms);
            let pause_ms = random.within(200, 5_000);
            for node in 1..=self.nodes {
                restart(at_ms, node, random);
                at_ms += pause_ms;
            }
        } else {
            for _ in 0..random.within(1, 4) {
                let at_ms = random.within(WARMUP_MS, self.faults_end_ms);
                restart(at_ms, random.within(1, self.nodes), random);
            }
        }
    }

    /// Schedules joins, removals and replacements. The cluster is only briefly below its initial size.
    fn draw_members(&mut self, random: &mut Random) {
        let times = if random.percent(65) { 0 } else { random.within(1, 3) };
        // A damaged disk already uses up the fault tolerance.
        let has_disk_damage =
            self.faults.iter().any(|fault| matches!(fault.kind, Kind::Flip { .. }));
        let mut members: Vec<Host> = (1..=self.nodes).collect();
        let mut at_ms = random.within(WARMUP_MS, WARMUP_MS + (self.faults_end_ms - WARMUP_MS) / 2);
        for _ in 0..times {
            self.newcomers += 1;
            let node = self.nodes + self.newcomers;
            let dies_after_ms = random.percent(40).then(|| random.within(50, 2_500));
            let join = Step::Join { node, dies_after_ms };
            random.shuffle(&mut members);
            let departing = members.pop().expect("there is always one");
            let (wiped, dead) = (random.percent(30), random.percent(50));
            let steps = match random.within(0, 3) {
                0 => {
                    members.push(departing);
                    vec![join]
                }
                _ if !has_disk_damage && random.fork("snapshot").percent(25) => vec![
                    Step::Snapshot { node: departing },
                    Step::Rewind { node: departing },
                    Step::Leave { node: departing, dead: false },
                    join,
                ],
                _ if wiped && !has_disk_damage && random.fork("copy").percent(50) => vec![
                    Step::Copy { node: departing },
                    Step::Rewind { node: departing },
                    Step::Leave { node: departing, dead: false },
                    join,
                ],
                _ if wiped && !has_disk_damage => {
                    vec![
                        Step::Wipe { node: departing },
                        Step::Leave { node: departing, dead: false },
                        join,
                    ]
                }
                _ => vec![join, Step::Leave { node: departing, dead: dead && !has_disk_damage }],
            };
            members.push(node);
            self.faults.push(Fault { at_ms, for_ms: 0, kind: Kind::Members { steps } });
            at_ms += random.within(100, 6_000);
        }
    }

    fn draw(&self, random: &mut Random, name: &str) -> Kind {
        let node = random.within(1, self.nodes);
        match name {
            "crash" => Kind::Crash { nodes: self.random_nodes(random), power: random.percent(70) },
            "disk" => {
                let trouble = *random.pick(&[Trouble::Eio, Trouble::Full, Trouble::Power]);
                Kind::Disk { node, after: random.within(1, 60), trouble }
            }
            "flip" => Kind::Flip { node, place: *random.pick(&[Flip::Log, Flip::State]) },
            "away" => {
                let trouble =
                    *random.pick(&[Trouble::Power, Trouble::Power, Trouble::Eio, Trouble::Full]);
                Kind::Away { node, since: Since::Start, after: random.within(1, 40), trouble }
            }
            "pause" => Kind::Pause { nodes: self.random_nodes(random) },
            "cut" => {
                let flap_ms = random.percent(25).then(|| random.within(50, 700));
                Kind::Cut { directions: self.directions(random), flap_ms }
            }
            "jump" => {
                let by_ms = random.within(1, *random.clone().pick(&[500, 30_000, LONGEST_JUMP_MS]));
                let by_ms = i64::try_from(by_ms).expect("hours in milliseconds");
                Kind::Jump { node, by_ms: if random.percent(50) { by_ms } else { -by_ms } }
            }
            "day" => {
                // Data stamped by a fast clock is then also a day old.
                let more = 2 * LONGEST_JUMP_MS + random.within(0, 3_600_000);
                let by_ms = DEDUP_WINDOW_MS + more;
                Kind::Day { by_ms: i64::try_from(by_ms).expect("a day in milliseconds") }
            }
            "drift" => {
                let ppm = i64::try_from(random.within(1, 200_000)).expect("parts of a million");
                Kind::Drift { node, ppm: if random.percent(50) { ppm } else { -ppm } }
            }
            _ => Kind::SlowDisk { node, sync_ms: random.within(20, 900) },
        }
    }

    /// One node, several, or all.
    fn random_nodes(&self, random: &mut Random) -> Vec<Host> {
        let mut nodes: Vec<Host> = (1..=self.nodes).collect();
        random.shuffle(&mut nodes);
        let count = match random.within(0, 9) {
            0 => self.nodes,
            1 | 2 => random.within(1, self.nodes),
            _ => 1,
        };
        nodes.truncate(usize::try_from(count).expect("a few nodes"));
        nodes
    }

    /// Which directions a partition cuts: one node off, a split, a ring, one way, or any.
    fn directions(&self, random: &mut Random) -> BTreeSet<(Host, Host)> {
        let mut nodes: Vec<Host> = (1..=self.nodes).collect();
        random.shuffle(&mut nodes);
        let with_clients = random.percent(40);
        let sides = |at: usize| nodes.split_at(at);
        let mut cut = BTreeSet::new();
        let mut cut_both_ways = |a: Host, b: Host| cut.extend([(a, b), (b, a)]);
        match random.within(0, 4) {
            0 => nodes[1..].iter().for_each(|&other| cut_both_ways(nodes[0], other)),
            1 => {
                let (minority, majority) = sides(nodes.len() / 2);
                minority.iter().for_each(|&a| majority.iter().for_each(|&b| cut_both_ways(a, b)));
            }
            2 => {
                // Each node reaches only the adjacent nodes in a ring.
                for (i, &a) in nodes.iter().enumerate() {
                    for (j, &b) in nodes.iter().enumerate().skip(i + 1) {
                        if j - i != 1 && !(i == 0 && j == nodes.len() - 1 && nodes.len() > 3) {
                            cut_both_ways(a, b);
                        }
                    }
                }
            }
            3 => cut.extend(nodes[1..].iter().map(|&other| (nodes[0], other))),
            _ => cut.extend(nodes[1..].iter().map(|&other| (other, nodes[0]))),
        }
        if with_clients {
            cut.extend([(CLIENTS, nodes[0]), (nodes[0], CLIENTS)]);
        }
        cut
    }
}
