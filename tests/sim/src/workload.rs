//! Workloads other than plain chat: their seeded parameters and startup.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use crate::client::{
    Client, Clients, DeletionPlan, DeletionScenario, Editor, GUEST, HOST, LISTENER, STREAMER,
    Streamer, toggle_member,
};
use crate::files::{Uploader, moves};
use crate::generated::Generated;
use crate::plan::{Kind, WARMUP_MS};
use crate::random::Random;
use crate::space::{self, Shortage};
use crate::tokens::tokens;
use crate::webhooks::{self, BOT, Webhooks};
use crate::world::World;
use crate::{bounded, delivery};

/// The processes of clients that the checker does not know are numbered from here.
const UNRECORDED: u64 = 900;
/// The processes that add and remove one member.
const TOGGLERS: [u64; 2] = [700, 701];

/// The seeded workload parameters.
#[derive(Debug, Clone, Default)]
pub(crate) struct Workload {
    /// The percentage of calls other than plain chat.
    pub(crate) other_ops_percent: u64,
    /// How disks run short of space, if they do.
    pub(crate) shortage: Option<Shortage>,
    /// Whether a client edits and recalls its messages.
    has_editor: bool,
    /// Whether a client streams messages, and another follows them.
    has_streamer: bool,
    /// Whether two users write in many `until_delivered` groups.
    has_delivery: bool,
    /// Whether a member is added and removed at different nodes, while responses are late.
    has_toggler: bool,
    /// Whether a user uploads and sends files.
    pub(crate) has_files: bool,
    generated: Option<Generated>,
    webhooks: Option<Webhooks>,
    leaving: Option<DeletionPlan>,
}

/// A span of time before `end_ms` that lasts `longest_ms` at most.
pub(crate) fn span(random: &mut Random, end_ms: u64, longest_ms: u64) -> Range<u64> {
    let from = random.within(0, end_ms);
    from..from + random.within(0, longest_ms)
}

impl Workload {
    /// Draws the workload of a run whose faults end at `end_ms`.
    pub(crate) fn new(seed: u64, nodes: u64, end_ms: u64) -> Self {
        let random = &mut Random::new(seed).fork("workload");
        let shortage = Shortage::draw(random, nodes, end_ms);
        // The editor and the streamer treat every missing message as lost.
        let keeps_all = !shortage.as_ref().is_some_and(Shortage::may_evict);
        let has_editor = random.percent(40) && keeps_all;
        Self {
            other_ops_percent: *random.pick(&[0, 0, 5, 20, 40]),
            shortage,
            has_editor,
            has_streamer: Random::new(seed).fork("streamer").percent(30) && keeps_all,
            has_delivery: random.percent(20),
            has_toggler: Random::new(seed).fork("toggler").percent(20),
            has_files: Random::new(seed).fork("files").percent(35),
            generated: random.percent(40).then(|| Generated::new(random, end_ms)),
            webhooks: random.percent(25).then(|| Webhooks {
                at_ms: random.within(0, 2 * WARMUP_MS),
                down_ms: span(random, end_ms, 7_000),
            }),
            leaving: random.percent(30).then(|| DeletionPlan {
                at_ms: random.within(1_000, end_ms),
                keeps_messages: random.percent(50),
            }),
        }
    }

    /// Users who may be in the clients' groups, and never write there.
    pub(crate) fn silent_members(&self) -> Vec<&'static str> {
        let guest = self.leaving.map(|_| GUEST);
        guest.into_iter().chain(self.webhooks.as_ref().map(|_| BOT)).collect()
    }
}

impl World {
    /// Starts the workload. Nobody reads these users' queues at the end, so the checker can't compare what nodes count
    /// then.
    pub(crate) fn start_workload(&mut self, random: &Random) -> anyhow::Result<()> {
        let Workload { shortage, has_editor, has_delivery, generated, webhooks, leaving, .. } =
            self.plan.work.clone();
        let (backend, keys) = (self.backend.clone(), self.environment.keys.clone());
        let users = Arc::new(tokens(
            &keys,
            ["editor", GUEST, HOST, STREAMER, LISTENER].map(str::to_owned),
        )?);
        let [editor, guest, host, streamer, listener] = [0, 1, 2, 3, 4].map(|user| {
            let (all, process) = (
                Clients { users: users.clone(), ..self.clients.clone() },
                UNRECORDED + user as u64,
            );
            Client::new(all, process, user, "phone", random.fork(&format!("client {process}")))
        });
        if has_editor {
            self.start(Editor::new(editor).run());
        }
        if self.plan.work.has_streamer {
            self.start(Streamer::run(streamer, listener, backend.clone()));
        }
        if self.plan.work.has_toggler {
            let devices = TOGGLERS.map(|process| {
                Client::new(
                    self.clients.clone(),
                    process,
                    0,
                    &format!("device-{process}"),
                    random.fork(&format!("client {process}")),
                )
            });
            self.start(toggle_member(devices, backend.clone()));
        }
        if let Some(leaving) = leaving {
            let may_evict = shortage.as_ref().is_some_and(Shortage::may_evict);
            let has_jumps = self
                .plan
                .faults
                .iter()
                .any(|it| matches!(it.kind, Kind::Jump { .. } | Kind::Day { .. }));
            self.start(DeletionScenario::new(guest, host, may_evict, has_jumps).run(
                backend.clone(),
                keys,
                leaving,
            ));
        }
        if let Some(items) = self.plan.kept_items {
            self.start(bounded::set_limit(backend.clone(), items));
        }
        if let Some(shortage) = shortage {
            self.start(space::set_eviction(backend.clone(), shortage));
        }
        if let Some(webhooks) = webhooks {
            self.start(webhooks::set(backend.clone(), self.environment.receiver.clone(), webhooks));
        }
        if has_delivery {
            self.start(delivery::run(backend.clone(), random.fork("delivery")));
        }
        if self.plan.work.has_files {
            self.start(
                Uploader::new(backend.clone(), random.fork("files"), self.trace.clone()).run(),
            );
            let (bucket, mut moves) = (self.environment.bucket.clone(), random.fork("bucket"));
            if moves.percent(60) {
                self.start(moves::operate(backend.clone(), bucket, moves, self.trace.clone()));
            }
            self.part_flips = Some((random.fork("part flips"), BTreeSet::new()));
        }
        if let Some(generated) = generated {
            self.start(generated.run(backend, random.fork("generated")));
        }
        Ok(())
    }

    pub(crate) fn start(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.push(self.client_runtime.spawn(Box::pin(task)));
    }
}
