//! Simulation runs with three voters and two non-voting replicas. Faults hit all five, while roles are swapped and nodes
//! replaced.

use crate::net::Host;
use crate::plan::{Fault, Kind, Plan, Step, WARMUP_MS};
use crate::random::Random;
use crate::world::World;

/// The number of voters once all membership changes are done.
pub(crate) const VOTERS: u64 = 3;
/// The number of non-voting replicas.
pub(crate) const REPLICAS: u64 = 2;

impl Plan {
    /// Plans role changes: two of the first five nodes become replicas early, and later changes preserve the counts.
    pub(crate) fn draw_roles(&mut self, random: &mut Random) {
        let mut voters: Vec<Host> = (1..=self.nodes).collect();
        random.shuffle(&mut voters);
        let mut replicas = voters.split_off(VOTERS as usize);
        let steps = replicas.iter().map(|node| Step::Demote { node: *node }).collect();
        self.faults.push(Fault { at_ms: WARMUP_MS / 2, for_ms: 0, kind: Kind::Members { steps } });
        // A node whose disk is damaged may never come back, to be promoted or to make a majority.
        let damage = self.faults.iter().any(|fault| matches!(fault.kind, Kind::Flip { .. }));
        let mut at_ms = WARMUP_MS;
        for _ in 0..random.within(0, 3) {
            random.shuffle(&mut voters);
            random.shuffle(&mut replicas);
            let (voter, replica) = (voters[0], replicas[0]);
            let new = self.nodes + self.newcomers + 1;
            let dead = random.percent(50);
            let steps = match random.within(0, 3) {
                0 | 1 if !damage => {
                    (voters[0], replicas[0]) = (replica, voter);
                    let mut steps =
                        vec![Step::Promote { node: replica }, Step::Demote { node: voter }];
                    random.shuffle(&mut steps);
                    steps
                }
                2 => {
                    (voters[0], self.newcomers) = (new, self.newcomers + 1);
                    let join = Step::Join { node: new, dies_after_ms: None };
                    vec![join, Step::Leave { node: voter, dead: dead && !damage }]
                }
                _ => {
                    (replicas[0], self.newcomers) = (new, self.newcomers + 1);
                    vec![Step::JoinReplica { node: new }, Step::Leave { node: replica, dead }]
                }
            };
            at_ms += random.within(100, 5_000);
            self.faults.push(Fault { at_ms, for_ms: 0, kind: Kind::Members { steps } });
        }
    }
}

impl World {
    /// Checks, once the nodes agree, that each knows the roles that the operator gave.
    pub(crate) fn check_roles(&self) {
        for id in self.intact_nodes() {
            let Some(running) = self.running(id) else { continue };
            for (member, info) in running.cluster.status().nodes {
                let requested = self.roster.replicas.contains(&member);
                if (info.replica, info.voter) != (requested, !requested) {
                    let what = format!("node {id} has node {member} as {info:?}");
                    return self.trace.violate("roles", what);
                }
            }
        }
    }
}
