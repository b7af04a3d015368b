//! Power-loss tests of the store alone. After each crash it must match a reference store that never failed.
//!
//! Entries are derived from the seed and their index, so they can be replayed like a log. The writer applies them from
//! the store's applied index, checkpoints under pressure on a separate thread as a node does, and occasionally installs
//! its own snapshot. The reader verifies the store (`StoreOptions::verify`) and prints its digest and index, which are
//! compared with those of an in-memory store. The engine's trace (`engine_trace`) shows which layer is at fault.
//! sled may lose anything, so it is not traced. Its store is opened as a node does, and is also rebuilt now and then.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use anyhow::{Context as _, bail};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_storage::command::{Actor, Attempt, Batch, Command};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{self, Engine, EngineKind, Goal};
use roost_storage::fs::Disk;
use roost_storage::fs::real::RealDisk;
use roost_storage::fs::sim::SimDisk;
use roost_storage::messages::Target;
use roost_storage::model::{ConversationId, DeviceId, LogPosition, UserId};
use roost_storage::retention::Retention;
use roost_storage::store::{AppliedState, Payload, SledStore, Store, StoreOptions};
use roost_storage::{Fault, codec};

use crate::crash_cycles::{Part, Subject};
use crate::engine_trace::{ExpectedContents, TracedEngine};

/// A low threshold, to force frequent checkpoints.
const DIRTY_BYTES: usize = 256 * 1024;
/// Entries, on average, between two snapshots.
const SNAPSHOT_EVERY: u32 = 3_000;
/// Entries, on average, between two rebuilds of sled.
const REBUILD_EVERY: u32 = 1_000;
/// Lost keys that are shown for each disk.
const MAX_SHOWN: usize = 3;
/// Printed once the reader has dumped the engine, before it opens the store.
const DUMPED: &str = "looked at\n";
/// The store's folder on the disk.
const DIR: &str = "state";
/// Log time between entries, chosen so that the dedup window advances within a crash cycle.
const ENTRY_MS: u64 = 60_000;

/// The state reported as durable, and the reference store.
pub(crate) struct Reported {
    engine: ExpectedContents,
    /// Entries that are durable: their indexes are below this.
    durable: u64,
    /// The recovered store's position and digest, or the error.
    recovered: Result<(u64, String), String>,
    reference: Store,
    /// The reference's digest after each entry.
    digests: Vec<String>,
}

impl Default for Reported {
    fn default() -> Self {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
        let options = StoreOptions { inline_checkpoints: true, ..StoreOptions::default() };
        let reference = Store::open(disk, Path::new(DIR), Arc::new(MemoryEngine::new()), options);
        let reference = reference.expect("an empty store in memory opens");
        let recovered = Err("it was never read".to_owned());
        Self {
            engine: ExpectedContents::default(),
            durable: 0,
            recovered,
            reference,
            digests: Vec::new(),
        }
    }
}

impl Reported {
    /// The expected digest after `entries` entries.
    fn expected_digest(&mut self, seed: u64, entries: u64) -> anyhow::Result<Option<&str>> {
        while (self.digests.len() as u64) < entries {
            apply(&self.reference, seed, self.digests.len() as u64)?;
            self.digests.push(self.reference.digest().1.to_string());
        }
        Ok(entries.checked_sub(1).map(|last| self.digests[last as usize].as_str()))
    }
}

impl Subject for Reported {
    const WRITER: &'static str = "store-writer";
    const READER: &'static str = "store-reader";

    fn next(&self) -> u64 {
        self.durable
    }

    fn parse_output(&mut self, _seed: u64, output: &str) -> anyhow::Result<()> {
        for line in output.lines() {
            match line.split_once(' ') {
                Some(("durable", entries)) => self.durable = entries.parse()?,
                Some(("refused", why)) => self.recovered = Err(why.to_owned()),
                Some(("stands", index)) => {
                    let (entries, digest) =
                        index.split_once(' ').context("a place is two words")?;
                    self.recovered = Ok((entries.parse()?, digest.to_owned()));
                }
                _ if self.engine.parse_output(line)? => {}
                _ => bail!("a store's process said {line:?}"),
            }
        }
        Ok(())
    }

    fn check_recovery(&mut self, seed: u64, read: &str) -> anyhow::Result<Option<String>> {
        let (before, after) = read.split_at(read.find(DUMPED).context("it is looked at")?);
        self.parse_output(seed, before)?;
        let mut lost = self.engine.lost();
        // The store's recovery writes to the engine, which then must hold that as well.
        self.parse_output(seed, &after[DUMPED.len()..])?;
        lost.extend(self.engine.lost());
        let shown = lost[..lost.len().min(MAX_SHOWN)].join(", ");
        let whose = match lost.len() {
            0 => "the engine holds all that it said to be durable".to_owned(),
            lost => format!("the engine lost {lost} keys ({shown})"),
        };
        let problems = match self.recovered.clone() {
            Err(why) => format!("refused: {why}"),
            Ok((entries, _)) if entries < self.durable => {
                format!("{entries} entries are left of {}", self.durable)
            }
            Ok((entries, digest)) => match self.expected_digest(seed, entries)? {
                Some(due) if due != digest => {
                    format!("after {entries} entries the state is {digest}, not {due}")
                }
                _ if lost.is_empty() => return Ok(None),
                _ => "the store stands where it should, by its journal or by luck".to_owned(),
            },
        };
        Ok(Some(format!("{whose}; {problems}")))
    }
}

/// Applies and checkpoints until it is killed or fails; says how many entries are durable.
pub(crate) fn write(part: &Part) -> anyhow::Result<()> {
    let store = Arc::new(match part.engine {
        EngineKind::Fjall => open(part, Arc::new(TracedEngine(engine(part)?)))?,
        EngineKind::Sled => open_on_sled(part)?,
    });
    // Installing a snapshot must not roll back a newer checkpoint.
    let alone = Arc::new(Mutex::new(()));
    let (checkpointed, alone_too) = (store.clone(), alone.clone());
    let checkpoints = thread::spawn(move || -> anyhow::Result<()> {
        while checkpointed.wait_for_pressure() {
            let _guard = alone_too.lock();
            let durable = entries(&checkpointed.checkpoint()?);
            writeln!(std::io::stdout().lock(), "durable {durable}")?;
        }
        Ok(())
    });
    let failed = apply_entries(part, &store, &alone).err();
    store.stop();
    if let Ok(Err(fault)) = checkpoints.join() {
        return Err(fault);
    }
    failed.map_or(Ok(()), Err)
}

fn apply_entries(part: &Part, store: &Store, alone: &Mutex<()>) -> anyhow::Result<()> {
    loop {
        let next = entries(&store.applied_state());
        apply(store, part.seed, next)?;
        if entry_rng(part.seed, next).random_ratio(1, SNAPSHOT_EVERY) {
            let _guard = alone.lock();
            let exported = part.folder.join(store.export_snapshot()?.path);
            let incoming = store.incoming_snapshot_path();
            fs::copy(exported, part.folder.join(&incoming))?;
            store.import_snapshot(&incoming)?;
        }
        if part.engine == EngineKind::Sled
            && entry_rng(!part.seed, next).random_ratio(1, REBUILD_EVERY)
        {
            store.compact(&[], Goal::Erasure)?;
        }
    }
}

/// Dumps the engine, verifies the store, and prints its position and the engine's later changes.
pub(crate) fn read(part: &Part) -> anyhow::Result<()> {
    let is_traced = part.engine == EngineKind::Fjall;
    let traced = is_traced.then(|| engine(part).map(TracedEngine)).transpose()?;
    traced.iter().try_for_each(TracedEngine::dump)?;
    write!(std::io::stdout().lock(), "{DUMPED}")?;
    let opened = traced.clone().map_or_else(|| open_on_sled(part), |it| open(part, Arc::new(it)));
    let output = match opened {
        Ok(store) => format!("stands {} {}", entries(&store.applied_state()), store.digest().1),
        Err(why) => format!("refused {why}"),
    };
    writeln!(std::io::stdout().lock(), "{output}")?;
    Ok(traced.iter().try_for_each(TracedEngine::dump)?)
}

fn engine(part: &Part) -> Result<Arc<dyn Engine>, Fault> {
    engine::open(part.engine, &part.folder.join("engine"))
}

fn disk(part: &Part) -> Result<RealDisk, Fault> {
    RealDisk::open(part.folder.clone()).map_err(|error| Fault::io("open the folder", error))
}

fn open(part: &Part, engine: Arc<dyn Engine>) -> Result<Store, Fault> {
    let options =
        StoreOptions { dirty_bytes: DIRTY_BYTES, verify: true, ..StoreOptions::default() };
    Store::open(Arc::new(disk(part)?), Path::new(DIR), engine, options)
}

fn open_on_sled(part: &Part) -> Result<Store, Fault> {
    let (files, shard) = (part.folder.join("engine/sled"), StoreOptions::default().shard);
    let store =
        SledStore { disk: &disk(part)?, dir: Path::new(DIR), shard, files: &files, purged: None };
    store.open(|| open(part, engine(part)?))
}

/// The number of applied entries, which is also the next index.
fn entries(state: &AppliedState) -> u64 {
    state.applied.map_or(0, |position| position.index + 1)
}

fn apply(store: &Store, seed: u64, index: u64) -> anyhow::Result<()> {
    let entry = codec::encode_batch(&entry(seed, index))?;
    store.apply(LogPosition { term: 1, index }, Payload::Batch(&entry))?;
    Ok(())
}

/// The random generator for one entry.
fn entry_rng(seed: u64, index: u64) -> StdRng {
    StdRng::seed_from_u64(seed.wrapping_mul(1_000_003).wrapping_add(index))
}

fn entry(seed: u64, index: u64) -> Batch {
    let mut rng = entry_rng(seed, index);
    let commands = (0..rng.random_range(1..8)).map(|position| match rng.random_range(0..20) {
        // A retry by a client that got no response.
        0 => command(seed, index.saturating_sub(rng.random_range(1..2_000)), position, 2),
        _ => command(seed, index, position, 1),
    });
    Batch { commands: commands.collect(), at_ms: (index + 1) * ENTRY_MS }
}

/// Generates the command at a position in an entry, or an alternative for it.
fn command(seed: u64, index: u64, position: u64, attempt: u64) -> Command {
    let mut rng = entry_rng(seed ^ (position + 1).rotate_left(40), index);
    let attempt = Attempt(attempt);
    let client_id = id(&format!("{index}-{position}"));
    match rng.random_range(0..100) {
        0..60 => Command::Send {
            sender: user(&mut rng),
            target: match rng.random_bool(0.8) {
                true => Target::Conversation(conversation(&mut rng)),
                false => Target::User(user(&mut rng)),
            },
            client_id,
            attempt,
            body: vec![position as u8; body_bytes(&mut rng)].into(),
            content_type: None,
            ttl_ms: rng.random_bool(0.1).then_some(3 * ENTRY_MS),
        },
        60..65 => Command::CreateConversation {
            owner: user(&mut rng),
            kind: ConversationKind::Group,
            members: users(&mut rng, 50),
            name: None,
            retention: Retention::Forever,
            client_id,
            attempt,
        },
        65..68 => Command::AddMembers {
            actor: Actor::Admin,
            conversation: conversation(&mut rng),
            members: users(&mut rng, 10),
        },
        68..70 => Command::RemoveMembers {
            actor: Actor::Admin,
            conversation: conversation(&mut rng),
            members: users(&mut rng, 5),
        },
        70..72 => Command::Leave { user: user(&mut rng), conversation: conversation(&mut rng) },
        72 => Command::DeleteConversation { conversation: conversation(&mut rng) },
        73..78 => Command::RegisterDevice {
            user: user(&mut rng),
            device: device(&mut rng),
            kind: DeviceKind::Web,
        },
        _ => Command::Acknowledge {
            user: user(&mut rng),
            device: device(&mut rng),
            // An ack below the cursor is accepted; one above the tail is rejected.
            seq: rng.random_range(0..=index),
        },
    }
}

/// Usually a typical message size; occasionally larger than an engine stores inline.
fn body_bytes(rng: &mut StdRng) -> usize {
    match rng.random_range(0..50) {
        0 => rng.random_range(4_000..40_000),
        _ => rng.random_range(5..300),
    }
}

fn user(rng: &mut StdRng) -> UserId {
    id(&format!("u{}", rng.random_range(0..80)))
}

fn users(rng: &mut StdRng, max: usize) -> Vec<UserId> {
    (0..rng.random_range(1..max)).map(|_| user(rng)).collect()
}

fn device(rng: &mut StdRng) -> DeviceId {
    id(&format!("d{}", rng.random_range(0..3)))
}

/// The ID of one of the first groups, which may not exist yet.
fn conversation(rng: &mut StdRng) -> ConversationId {
    id(&format!("g-0-{:x}", rng.random_range(1..60)))
}

fn id<T: std::str::FromStr>(text: &str) -> T {
    text.parse().ok().expect("a short id of plain letters")
}
