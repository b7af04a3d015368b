//! Simulates years of chat with retention, expiry, recalls and deletions, on a node's maintenance schedule. Checks
//! bounds on peak disk use, and that deleted text leaves the files.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use roost_generator::Rng;
use roost_storage::command::{Batch, Command, Reply, Retired};
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::fjall::testing::BlobEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::model::LogPosition;
use roost_storage::retention::erasure::{Obstacle, Setting, Stage};
use roost_storage::retention::{EXPIRED_KEPT_MS, RetentionLimits};
use roost_storage::store::{Chore, LogTail, MetadataKey, NEWEST_VERSION, Schedule, Store};

use crate::erasure::{due_deletions, due_trims, mark, marks_in, retain_for, with_lifetime};
use crate::support::*;

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

/// Samples a folder's disk usage until dropped.
pub(crate) struct DiskWatch(Arc<Mutex<Samples>>);

#[derive(Default)]
struct Samples {
    folder: PathBuf,
    peak_bytes: u64,
    peak_files: usize,
    /// The largest size of each file that was ever seen.
    sizes: BTreeMap<PathBuf, u64>,
}

impl DiskWatch {
    pub(crate) fn start(folder: &Path) -> Self {
        let samples =
            Arc::new(Mutex::new(Samples { folder: folder.to_owned(), ..Samples::default() }));
        let weak = Arc::downgrade(&samples);
        std::thread::spawn(move || {
            while let Some(samples) = weak.upgrade() {
                samples.lock().unwrap().sample();
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        Self(samples)
    }

    pub(crate) fn peak_bytes(&self) -> u64 {
        let mut samples = self.0.lock().unwrap();
        samples.sample();
        samples.peak_bytes
    }
}

impl Samples {
    fn sample(&mut self) {
        // List files first, so that a slow sample does not add up files that never coexisted.
        let (mut folders, mut files) = (vec![self.folder.clone()], Vec::new());
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
                let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
                if is_folder { &mut folders } else { &mut files }.push(entry.path());
            }
        }
        self.peak_files = self.peak_files.max(files.len());
        let mut bytes = 0;
        for (size, path) in
            files.into_iter().filter_map(|it| Some((it.metadata().ok()?.blocks() * 512, it)))
        {
            bytes += size;
            self.sizes.insert(path, size);
        }
        self.peak_bytes = self.peak_bytes.max(bytes);
    }
}

/// A day of one channel: each message's minute, sender and text.
type Day = Vec<(u64, String, String)>;

/// Two hours of chat among 60 of 600 people, with a message every ten seconds.
fn generated_day(rng: &mut Rng) -> Day {
    let first = rng.below(540);
    let line = |n: u64| {
        let words: Vec<_> =
            (0..1 + rng.below(14)).map(|_| format!("{:x}", rng.below(300) * 7_919)).collect();
        (n / 6, format!("u{}", first + rng.below(60)), words.join(" "))
    };
    (0..720).map(line).collect()
}

/// The days of the English trace. Some have a 12-hour clock, so only the time from one message to the next counts.
fn real_days() -> Vec<Day> {
    let folder = std::env::var("ROOST_TRACE_DIR").expect("ROOST_TRACE_DIR names the traces");
    let trace = Path::new(&folder).join("ubuntu-irc.tsv.gz");
    let output = std::process::Command::new("gzip").arg("-dc").arg(trace).output().unwrap();
    assert!(output.status.success());
    let (text, mut days, mut previous) =
        (String::from_utf8(output.stdout).unwrap(), BTreeMap::<_, Day>::new(), 0);
    for line in text.lines() {
        if let [day, clock, "say", who, body] = line.splitn(5, '\t').collect::<Vec<_>>()[..] {
            let clock =
                clock.split(':').fold(0, |sum, part| 60 * sum + part.parse::<u64>().unwrap());
            let day = days.entry(day).or_default();
            let minute = day.last().map_or(0, |(last, ..)| last + (clock + 1_440 - previous) % 720);
            day.push((minute.min(1_400), who.to_owned(), body.to_owned()));
            previous = clock;
        }
    }
    days.into_values().collect()
}

/// A store with a node's maintenance schedule.
struct SimulatedNode {
    store: Store,
    /// Lets background compaction catch up with the simulated clock.
    compact: Box<dyn Fn()>,
    /// `None` for a checkpoint every minute, as in ede8f65.
    schedule: Option<Schedule>,
    watch: DiskWatch,
    now_ms: u64,
    index: u64,
    log: LogTail,
    /// For each marked message: its group, its sender, and when it ends.
    marks: Vec<(String, String, u64)>,
    deleted_users: BTreeSet<String>,
    sent: u64,
    peak_messages: u64,
}

impl SimulatedNode {
    fn new(folder: &Path, is_old_release: bool) -> Self {
        let (engine, compact): (Arc<dyn Engine>, Box<dyn Fn()>) = if is_old_release {
            let engine = Arc::new(BlobEngine::open(folder).unwrap());
            (engine.clone(), Box::new(move || engine.tidy().unwrap()))
        } else {
            let engine = Arc::new(FjallEngine::with_small_tables(folder).unwrap().without_thread());
            (engine.clone(), Box::new(move || engine.await_compaction().unwrap()))
        };
        let (store, watch) = (open(&SimDisk::new(), &engine, &options()), DiskWatch::start(folder));
        let schedule = (!is_old_release).then(|| Schedule::new(100_000, 20_000));
        let (index, log, marks, deleted_users, sent, peak_messages) = Default::default();
        Self {
            store,
            compact,
            schedule,
            watch,
            now_ms: DAY,
            index,
            log,
            marks,
            deleted_users,
            sent,
            peak_messages,
        }
    }

    fn run(&mut self, command: Command) -> Reply {
        let batch = Some(Batch { at_ms: self.now_ms, commands: vec![command] });
        let entry = Entry { position: LogPosition { term: 1, index: self.index }, batch };
        (self.index, self.log.entries) = (self.index + 1, self.log.entries + 1);
        entry.apply(&self.store).unwrap().outcomes.remove(0).unwrap()
    }

    fn pass_time(&mut self, until_ms: u64) {
        while self.now_ms < until_ms {
            self.now_ms += MINUTE;
            let now = Duration::from_millis(self.now_ms);
            let chore = match &mut self.schedule {
                Some(schedule) => schedule.next(&self.store, now, self.log, false),
                None => (self.log.entries > 0).then_some(Chore::Checkpoint),
            };
            let Some(chore) = chore else { continue };
            self.store.checkpoint().unwrap();
            self.schedule.iter_mut().for_each(|schedule| schedule.checkpointed(now));
            self.log = LogTail::default();
            self.watch.peak_bytes();
            if let Chore::Reclaim(goal) = chore {
                self.store.reclaim_for(goal).unwrap();
            }
            (self.compact)();
        }
    }

    /// Plays a day in a new group. Every 25th message has a marker to search the files for. Of those,
    /// a third is recalled and a third expires.
    fn simulate_day(&mut self, day: &Day, retention_ms: u64) -> String {
        let lines: Vec<_> =
            day.iter().filter(|(_, who, _)| !self.deleted_users.contains(who)).collect();
        let members: BTreeSet<&str> = lines.iter().map(|(_, who, _)| who.as_str()).collect();
        let created = self.run(group("owner", &Vec::from_iter(members), &self.index.to_string()));
        let Reply::Created { conversation, .. } = created else { panic!("{created:?}") };
        let (id, began_ms, mut recalls) = (conversation.to_string(), self.now_ms, Vec::new());
        self.run(retain_for(&id, retention_ms));
        for (seq, (minute, who, text)) in (1..).zip(lines) {
            self.pass_time(began_ms + minute * MINUTE);
            self.sent += 1;
            let name = format!(
                "{:032x}",
                u128::from(self.sent).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
            );
            if seq % 25 != 0 {
                self.run(send(who, &id, &name, text));
                continue;
            }
            let number = self.marks.len() as u64 + 1;
            let (mut command, mut ends_ms) =
                (send(who, &id, &name, &(mark(number) + text)), self.now_ms + retention_ms);
            match number % 3 {
                0 => recalls.push((self.marks.len(), recall(who, &id, seq, &number.to_string()))),
                1 => (command, ends_ms) = (with_lifetime(command, DAY), self.now_ms + DAY),
                _ => {}
            }
            self.run(command);
            self.marks.push((id.clone(), who.clone(), ends_ms));
        }
        for (index, command) in recalls {
            self.run(command);
            self.marks[index].2 = self.now_ms;
        }
        self.peak_messages = self.peak_messages.max(self.store.counts().messages);
        id
    }

    /// Deletes a group or a user of this name.
    fn delete(&mut self, name: &str, command: Command) {
        self.run(command);
        for (_, _, ends_ms) in
            self.marks.iter_mut().filter(|(id, who, _)| id == name || who == name)
        {
            *ends_ms = self.now_ms.min(*ends_ms);
        }
    }

    fn run_jobs(&mut self) {
        self.run(Command::Clock { shared: true, ran_ms: 0 });
        while let found = due_deletions(&self.store, self.now_ms)
            && !found.is_empty()
        {
            found.into_iter().for_each(|command| drop(self.run(command)));
        }
    }

    fn erase(&mut self) {
        let mut stage = Stage::default();
        while !stage.has_ended() {
            let obstacle = stage.advance(&self.store, self.now_ms - EXPIRED_KEPT_MS).unwrap();
            assert!(matches!(obstacle, None | Some(Obstacle::Reader)), "{obstacle:?}");
        }
        (self.compact)();
    }

    /// Asserts that the files have no text past the deadline, and that the search finds what is kept.
    fn check_files(&self, folder: &Path, deadline_ms: u64) {
        let found = marks_in(folder);
        for (number, (.., ends_ms)) in (1..).zip(&self.marks) {
            assert!(
                ends_ms + deadline_ms > self.now_ms || !found.contains(&number),
                "{number} is not erased"
            );
            assert!(*ends_ms <= self.now_ms || found.contains(&number), "{number} is lost");
        }
    }
}

/// Simulates these days, and returns the bounds that were exceeded.
fn simulate(
    days: impl Iterator<Item = Day>,
    retention_days: u64,
    is_old_release: bool,
) -> Vec<&'static str> {
    let folder = tempfile::tempdir().unwrap();
    let (mut node, setting) =
        (SimulatedNode::new(folder.path(), is_old_release), Setting::default());
    node.run(activate_version(NEWEST_VERSION));
    let queues = RetentionLimits { items: None, ms: Some(retention_days * DAY) };
    node.run(Command::SetMetadata {
        about: MetadataKey::Queues,
        value: Some(queues.to_metadata()),
    });
    let (mut groups, mut erased_ms) = (Vec::new(), node.now_ms);
    for (number, day) in (1..).zip(days) {
        let end_ms = node.now_ms + DAY;
        groups.push(node.simulate_day(&day, retention_days * DAY));
        if number % 5 == 0 {
            let id = groups.remove(groups.len() - 4);
            node.delete(&id, delete(&id));
        }
        let (_, who, _) = &day[day.len() / 2];
        if number % 7 == 0 && node.deleted_users.insert(who.clone()) {
            node.delete(
                who,
                Command::Retired(Retired::DeleteUser { user: user(who), keeps_messages: false }),
            );
        }
        node.pass_time(end_ms);
        node.run_jobs();
        // A pass reads every user's queue, so a long run makes one a week. That only raises the peak.
        if number % (retention_days / 50).max(1) == 0 {
            for command in due_trims(&node.store, node.now_ms) {
                node.run(command);
            }
        }
        if node.now_ms >= setting.next_pass_ms(erased_ms) {
            node.erase();
            println!(
                "day {number}: {} messages, peak of {} bytes",
                node.store.counts().messages,
                node.watch.peak_bytes()
            );
            // What ends from now on waits for the next pass, which is within the deadline too.
            node.check_files(folder.path(), 2 * MINUTE);
            assert!(
                node.now_ms - std::mem::replace(&mut erased_ms, node.now_ms) < setting.deadline_ms
            );
        }
    }
    let (position, digest) = node.store.digest();
    assert_eq!(node.store.recount().unwrap(), (position, digest, node.store.counts()));

    let Samples { peak_bytes, peak_files, sizes, .. } = &*node.watch.0.lock().unwrap();
    let written = sizes.values().sum::<u64>() / node.sent;
    let bounds = [
        ("disk space", *peak_bytes, (1 << 20) + 350 * node.peak_messages),
        ("files", *peak_files as u64, 50 + node.peak_messages / 400),
        ("writes", written, 2_500),
    ];
    println!(
        "{} messages, {} at once; peaks and their bounds: {bounds:?}",
        node.sent, node.peak_messages
    );
    bounds.into_iter().filter(|(_, found, max)| found > max).map(|(what, ..)| what).collect()
}

fn generated_days(days: usize) -> impl Iterator<Item = Day> {
    let mut rng = Rng::new(1);
    (0..days).map(move |_| generated_day(&mut rng))
}

#[test]
fn six_weeks_stay_within_the_bounds() {
    assert_eq!(simulate(generated_days(45), 21, false), [""; 0]);
}

#[test]
fn blob_files_and_a_checkpoint_every_minute_exceed_them_within_days() {
    assert_eq!(simulate(generated_days(5), 30, true), ["disk space", "files", "writes"]);
}

#[test]
#[ignore = "it takes minutes, and needs the real traces"]
fn three_years_of_real_chat_stay_within_the_bounds() {
    assert_eq!(simulate(real_days().into_iter().cycle().take(3 * 365), 365, false), [""; 0]);
}
