//! A workload of random commands from the model test's generator, submitted at any node during faults.
//!
//! It has separate users, which the history checker does not see. The [reference store](crate::reference) checks the
//! results.

use std::time::Duration;

use roost_cluster::SubmitError;
use roost_generator::{Burst, Generator, Kind, Options};
use roost_storage::command::{Command, Reply, Retired};
use roost_storage::retention::erasure::Setting;
use roost_storage::version;
use tokio::time::sleep;

use crate::backend::Backend;
use crate::random::Random;
use crate::webhooks::URL;

/// Commands that the generator must not issue here: they would lie to the nodes about their clocks, leaders, members and
/// disks, and about the bytes of files, or end the feed that is checked.
/// The nodes and [`space`](crate::space) issue them, and [`coverage`](crate::coverage) checks that they do.
const EXCLUDED_KINDS: [Kind; 11] = [
    Kind::Feed,
    Kind::Clock,
    Kind::BeginEpoch,
    Kind::RetireNode,
    Kind::SetEviction,
    Kind::Evict,
    Kind::AddParts,
    Kind::Bucket,
    Kind::Forwarded,
    Kind::Pipelined,
    Kind::Restored,
];
/// Commands of a burst that are submitted without waiting for each other.
const IN_FLIGHT: u64 = 80;
/// The largest burst. Larger ones are left to the model test, which pays for one store and not for six.
const LARGEST_BURST: usize = 120;
/// The largest burst of maximum-size messages: more than one log entry holds.
const LONG_MESSAGES: usize = 20;
/// The largest burst of webhooks. Three such bursts leave slots for those of [`webhooks`](crate::webhooks).
const WEBHOOKS: usize = 6;
/// The share of commands for which every kind is equally likely. A run is too short for the rare ones otherwise.
const UNWEIGHTED_PERCENT: u64 = 25;
/// The share of accepted commands that get their [`follow_up`].
const FOLLOWED_PERCENT: u64 = 70;

/// The seeded parameters of generated commands.
#[derive(Debug, Clone)]
pub(crate) struct Generated {
    /// The maximum pause between groups of commands.
    pause_ms: u64,
    /// Each burst with its start time.
    bursts: Vec<(u64, Burst)>,
}

impl Generated {
    /// Draws the parameters for a run whose faults end at `end_ms`.
    pub(crate) fn new(random: &mut Random, end_ms: u64) -> Self {
        let mut bursts = Vec::new();
        for _ in 0..random.within(0, 3) {
            bursts.push((random.within(0, end_ms), *random.pick(Burst::ALL)));
        }
        if random.percent(50) {
            bursts.push((random.within(0, end_ms / 2), Burst::FullMessages));
        }
        for _ in 0..random.within(0, 2) {
            bursts.push((random.within(0, end_ms / 2), Burst::LargeGroups));
        }
        bursts.sort_by_key(|(at_ms, _)| *at_ms);
        Self { pause_ms: *random.pick(&[100, 300, 600]), bursts }
    }

    /// Issues commands until the faults end.
    pub(crate) async fn run(self, backend: Backend, mut random: Random) {
        let options = Options {
            prefix: "gen-".to_owned(),
            kinds: Kind::ALL
                .iter()
                .copied()
                .filter(|kind| !EXCLUDED_KINDS.contains(kind))
                .collect(),
            shared: false,
            url: URL.to_owned(),
            ..Options::default()
        };
        let kinds = options.kinds.clone();
        let mut generator = Generator::new(random.next(), options);
        let mut bursts = self.bursts.into_iter().peekable();
        let mut next = Vec::new();
        backend.ready().await;
        while !backend.stopping() {
            let is_due = |(at_ms, _): &(u64, Burst)| {
                !generator.in_burst()
                    && *at_ms <= backend.now_ms()
                    && generator.conversations().next().is_some()
            };
            if let Some((_, burst)) = bursts.next_if(is_due) {
                let max = match burst {
                    Burst::LongMessages => LONG_MESSAGES,
                    Burst::Webhooks => WEBHOOKS,
                    Burst::LargeGroups => 3,
                    _ => LARGEST_BURST,
                };
                generator.begin(burst, burst.past_step().min(max));
                // Request an erasure, which runs concurrently with the burst and the faults.
                if backend.store.active_version() >= version::ERASURE {
                    drop(backend.submit(erasure_request(backend.store.now_ms())).await);
                }
            }
            generator.observe(&backend.store).expect("the reference store meets no fault");
            let (now_ms, in_burst) = (backend.store.now_ms(), generator.in_burst());
            let mut commands = std::mem::take(&mut next);
            for _ in 0..random.within(1, if in_burst { IN_FLIGHT } else { 4 }) {
                if !in_burst && random.percent(UNWEIGHTED_PERCENT) {
                    commands.push(generator.draw_kind(*random.pick(&kinds), now_ms));
                } else if generator.in_burst() == in_burst {
                    commands.push(generator.draw(now_ms));
                }
            }
            // Otherwise the leader's own job nearly always comes first.
            if let Some(Command::Retired(Retired::DeleteUser { user, .. })) = commands.last() {
                commands.push(Command::Retired(Retired::Erase { user: user.clone() }));
            }
            let outcomes = backend.submit_all(commands.clone()).await;
            for (command, outcome) in commands.iter().zip(outcomes) {
                match outcome {
                    Ok(committed) => {
                        generator.learn(command, &Ok(committed.reply.clone()));
                        if !in_burst && random.percent(FOLLOWED_PERCENT) {
                            next.extend(follow_up(
                                &mut generator,
                                command,
                                committed.reply,
                                now_ms,
                            ));
                        }
                    }
                    Err(SubmitError::Rejected(why)) => generator.learn(command, &Err(why)),
                    Err(_) => {}
                }
            }
            sleep(Duration::from_millis(random.within(1, self.pause_ms))).await;
        }
    }
}

/// A follow-up that succeeds only after this command, and so would be rare in a short run.
fn follow_up(
    generator: &mut Generator,
    command: &Command,
    reply: Reply,
    now_ms: u64,
) -> Vec<Command> {
    match (command, reply) {
        (Command::Retired(Retired::BeginFile { owner, .. }), Reply::File { id, .. }) => {
            vec![Command::SetProfile { user: owner.clone(), profile: "{}".into(), picture: id }]
        }
        (Command::LinkWithMedia { .. }, Reply::Sent { conversation, seq, .. }) => {
            vec![
                generator.draw_kind(Kind::AttachMedia, now_ms),
                Command::AttachMedia { conversation, seq, file: None },
            ]
        }
        (Command::Link(_), _) => {
            (0..4).map(|_| generator.draw_kind(Kind::LinkWithMedia, now_ms)).collect()
        }
        _ => Vec::new(),
    }
}

/// An operator's request for an erasure pass on all nodes.
pub(crate) fn erasure_request(at_ms: u64) -> Command {
    let setting = format!(r#"{{"requested_ms":{at_ms}}}"#);
    Command::SetMetadata { about: Setting::key(), value: Some(setting.into()) }
}
