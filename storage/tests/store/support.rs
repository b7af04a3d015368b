//! Store test helpers: command constructors, and a node with its log.

use std::path::Path;
use std::sync::Arc;

use roost_storage::codec;
use roost_storage::command::{Actor, Attempt, Batch, Command, Outcome, Reply, Retired};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::sled::SledEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::fs::{Disk as _, OpenMode};
use roost_storage::members::MemberChange;
use roost_storage::messages::{Message, Revision, Target};
use roost_storage::model::{ClientId, ConversationId, DeviceId, LogPosition, UserId};
use roost_storage::queues::{Item, ItemContent};
use roost_storage::retention::Retention;
use roost_storage::store::{Applied, Payload, Store, StoreOptions, Thresholds};

pub(crate) const DIR: &str = "store";
pub(crate) const SMALL: Thresholds = Thresholds::SMALL;

pub(crate) fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

pub(crate) fn users(names: &[&str]) -> Vec<UserId> {
    names.iter().map(|name| user(name)).collect()
}

pub(crate) fn device(name: &str) -> DeviceId {
    name.parse().unwrap()
}

pub(crate) fn conversation(name: &str) -> ConversationId {
    name.parse().unwrap()
}

pub(crate) fn client_id(name: &str) -> ClientId {
    name.parse().unwrap()
}

/// Activates a state machine version.
pub(crate) fn activate_version(version: u32) -> Command {
    Command::Activate { version }
}

pub(crate) fn send(sender: &str, to: &str, name: &str, body: &str) -> Command {
    send_as(sender, Target::Conversation(conversation(to)), name, 1, body)
}

pub(crate) fn send_to(sender: &str, to: &str, name: &str, body: &str) -> Command {
    send_as(sender, Target::User(user(to)), name, 1, body)
}

pub(crate) fn send_as(
    sender: &str,
    target: Target,
    name: &str,
    attempt: u64,
    body: &str,
) -> Command {
    Command::Send {
        sender: user(sender),
        target,
        client_id: client_id(name),
        attempt: Attempt(attempt),
        body: body.as_bytes().to_vec().into(),
        content_type: None,
        ttl_ms: None,
    }
}

pub(crate) fn create(owner: &str, kind: ConversationKind, members: &[&str], name: &str) -> Command {
    Command::CreateConversation {
        owner: user(owner),
        kind,
        members: users(members),
        name: Some("a name".to_owned()),
        retention: Retention::Forever,
        client_id: client_id(name),
        attempt: Attempt(1),
    }
}

pub(crate) fn group(owner: &str, members: &[&str], name: &str) -> Command {
    create(owner, ConversationKind::Group, members, name)
}

pub(crate) fn add(actor: Actor, to: &str, members: &[&str]) -> Command {
    Command::AddMembers { actor, conversation: conversation(to), members: users(members) }
}

pub(crate) fn remove(actor: Actor, from: &str, members: &[&str]) -> Command {
    Command::RemoveMembers { actor, conversation: conversation(from), members: users(members) }
}

pub(crate) fn leave(who: &str, from: &str) -> Command {
    Command::Leave { user: user(who), conversation: conversation(from) }
}

pub(crate) fn delete(id: &str) -> Command {
    Command::DeleteConversation { conversation: conversation(id) }
}

pub(crate) fn register(who: &str, name: &str) -> Command {
    Command::RegisterDevice { user: user(who), device: device(name), kind: DeviceKind::App }
}

pub(crate) fn acknowledge(who: &str, name: &str, seq: u64) -> Command {
    Command::Acknowledge { user: user(who), device: device(name), seq }
}

pub(crate) fn edit(who: &str, at: &str, seq: u64, name: &str, body: &str) -> Command {
    revise(who, at, seq, name, Revision::Edit { body: body.as_bytes().to_vec().into() })
}

pub(crate) fn recall(who: &str, at: &str, seq: u64, name: &str) -> Command {
    revise(who, at, seq, name, Revision::Recall)
}

fn revise(who: &str, at: &str, seq: u64, name: &str, revision: Revision) -> Command {
    Command::Revise {
        user: user(who),
        conversation: conversation(at),
        seq,
        client_id: client_id(name),
        attempt: Attempt(1),
        revision,
    }
}

pub(crate) fn read(who: &str, at: &str, seq: u64) -> Command {
    Command::Retired(Retired::Read { user: user(who), conversation: conversation(at), seq })
}

pub(crate) fn by(name: &str) -> Actor {
    Actor::User(user(name))
}

/// One log entry: a batch, or nothing.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) position: LogPosition,
    pub(crate) batch: Option<Batch>,
}

impl Entry {
    pub(crate) fn apply(&self, store: &Store) -> Result<Applied, roost_storage::Fault> {
        match &self.batch {
            None => store.apply(self.position, Payload::Blank),
            Some(batch) => {
                let bytes = codec::encode_batch(batch).unwrap();
                store.apply(self.position, Payload::Batch(&bytes))
            }
        }
    }
}

/// A store on a simulated disk, with the log that made its state.
pub(crate) struct Node {
    pub(crate) disk: SimDisk,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) options: StoreOptions,
    pub(crate) store: Arc<Store>,
    pub(crate) log: Vec<Entry>,
}

impl Node {
    pub(crate) fn new() -> Self {
        Self::with(Arc::new(MemoryEngine::new()), options())
    }

    pub(crate) fn with_thresholds(thresholds: Thresholds) -> Self {
        Self::with(Arc::new(MemoryEngine::new()), StoreOptions { thresholds, ..options() })
    }

    pub(crate) fn with(engine: Arc<dyn Engine>, options: StoreOptions) -> Self {
        let disk = SimDisk::new();
        let store = Arc::new(open(&disk, &engine, &options));
        Self { disk, engine, options, store, log: Vec::new() }
    }

    /// The position of the next entry.
    pub(crate) fn next(&self) -> LogPosition {
        LogPosition { term: 1, index: self.log.len() as u64 }
    }

    pub(crate) fn apply_at(&mut self, at_ms: u64, commands: Vec<Command>) -> Applied {
        let entry = Entry { position: self.next(), batch: Some(Batch { at_ms, commands }) };
        self.log.push(entry.clone());
        entry.apply(&self.store).unwrap()
    }

    /// Applies an entry as a node does. Also returns the reads from the engine that `apply` made itself.
    pub(crate) fn apply_prefetched(
        &mut self,
        at_ms: u64,
        commands: Vec<Command>,
    ) -> (Applied, u64) {
        let bytes = codec::encode_batch(&Batch { at_ms, commands: commands.clone() }).unwrap();
        let mut upcoming = roost_storage::store::Upcoming::of([Payload::Batch(&bytes)]);
        // Otherwise `apply` would make this checkpoint, which moves records out of memory.
        if !self.store.has_room() {
            self.store.checkpoint().unwrap();
        }
        for _ in 0..8 {
            self.store.reads_for(&mut upcoming).iter().for_each(|read| self.store.prefetch(read));
        }
        let before = self.store.cold_reads().missed;
        let applied = self.apply_at(at_ms, commands);
        (applied, self.store.cold_reads().missed - before)
    }

    /// Applies one command as an entry of its own.
    pub(crate) fn run(&mut self, command: Command) -> Outcome {
        self.run_at(0, command)
    }

    pub(crate) fn run_at(&mut self, at_ms: u64, command: Command) -> Outcome {
        self.apply_at(at_ms, vec![command]).outcomes.pop().unwrap()
    }

    /// Creates a group and returns its ID.
    pub(crate) fn group(&mut self, owner: &str, members: &[&str]) -> String {
        let name = format!("make-{}", self.log.len());
        match self.run(group(owner, members, &name)) {
            Ok(Reply::Created { conversation, .. }) => conversation.as_str().to_owned(),
            other => panic!("{other:?}"),
        }
    }

    /// Opens the store again, from its checkpoint and the log.
    pub(crate) fn reopen(&mut self) {
        self.store = Arc::new(open(&self.disk, &self.engine, &self.options));
        replay(&self.store, &self.log);
    }

    /// Exports a snapshot, and opens a new node with it.
    pub(crate) fn clone_by_snapshot(&self, engine: Arc<dyn Engine>) -> Self {
        let mut other = Self::with(engine, self.options.clone());
        let snapshot = self.store.export_snapshot().unwrap();
        let path = other.store.incoming_snapshot_path();
        copy(&self.disk, &snapshot.path, &other.disk, &path);
        let state = other.store.import_snapshot(&path).unwrap();
        assert_eq!(state, snapshot.state);
        assert_eq!(other.store.applied_state(), state);
        other.log.clone_from(&self.log);
        replay(&other.store, &other.log);
        other
    }

    /// Whether the engine has a text anywhere in its values.
    pub(crate) fn contains_text(&self, text: &str) -> bool {
        let pairs = self.engine.scan(&[0], &[0xff], usize::MAX).unwrap();
        let has = |value: &[u8]| value.windows(text.len()).any(|part| part == text.as_bytes());
        pairs.iter().any(|(_, value)| has(value))
    }

    /// All items of a queue, in short form.
    pub(crate) fn queue(&self, who: &str) -> Vec<String> {
        queue(&self.store, who, self.store.now_ms()).iter().map(describe_item).collect()
    }
}

/// Runs a scenario on every engine kind, passing it a factory for empty engines.
pub(crate) fn on_each_engine(scenario: fn(&mut dyn FnMut() -> Arc<dyn Engine>)) {
    scenario(&mut || Arc::new(MemoryEngine::new()));
    let folder = tempfile::tempdir().unwrap();
    let mut n = 0;
    let mut path = || {
        n += 1;
        folder.path().join(n.to_string())
    };
    scenario(&mut || Arc::new(FjallEngine::open(&path()).unwrap()));
    scenario(&mut || Arc::new(SledEngine::open(&path()).unwrap()));
}

/// A folder's disk usage.
pub(crate) fn disk_usage(folder: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt as _;
    let Ok(entries) = std::fs::read_dir(folder) else { return 0 };
    let sizes = entries.flatten().filter_map(|entry| Some((entry.metadata().ok()?, entry.path())));
    sizes
        .map(|(found, path)| if found.is_dir() { disk_usage(&path) } else { found.blocks() * 512 })
        .sum()
}

pub(crate) fn options() -> StoreOptions {
    StoreOptions { inline_checkpoints: true, ..StoreOptions::default() }
}

pub(crate) fn open(disk: &SimDisk, engine: &Arc<dyn Engine>, options: &StoreOptions) -> Store {
    let disk = Arc::new(disk.clone());
    Store::open(disk, Path::new(DIR), Arc::clone(engine), options.clone()).unwrap()
}

/// Applies what the store does not have yet.
pub(crate) fn replay(store: &Store, log: &[Entry]) {
    let next = store.applied_state().applied.map_or(0, |applied| applied.index + 1);
    for entry in &log[usize::try_from(next).unwrap()..] {
        entry.apply(store).unwrap();
    }
}

pub(crate) fn copy(from: &SimDisk, source: &Path, to: &SimDisk, target: &Path) {
    let source = from.open(source, OpenMode::Existing).unwrap();
    let mut bytes = vec![0; usize::try_from(source.len().unwrap()).unwrap()];
    source.read_at(0, &mut bytes).unwrap();
    let file = to.open(target, OpenMode::CreateNew).unwrap();
    file.write_at(0, &bytes).unwrap();
}

/// Strips a message's change position, which the model cannot predict.
pub(crate) fn normalized_message(message: Message) -> Message {
    Message { changed: None, ..message }
}

pub(crate) fn normalized_item(item: Item) -> Item {
    let content = match item.content {
        ItemContent::Message { conversation, message } => {
            ItemContent::Message { conversation, message: normalized_message(message) }
        }
        ItemContent::Edited { conversation, message } => {
            ItemContent::Edited { conversation, message: normalized_message(message) }
        }
        ItemContent::Finished { conversation, message } => {
            ItemContent::Finished { conversation, message: normalized_message(message) }
        }
        ItemContent::Recalled { conversation, message } => {
            ItemContent::Recalled { conversation, message: normalized_message(message) }
        }
        other => other,
    };
    Item { content, ..item }
}

/// A whole queue, in pages of an odd size.
pub(crate) fn queue(store: &Store, who: &str, now_ms: u64) -> Vec<Item> {
    let mut items: Vec<Item> = Vec::new();
    loop {
        let after = items.last().map_or(0, |item| item.seq);
        let page = store.queue_page(&user(who), after, 7, now_ms).unwrap();
        items.extend(page.items.into_iter().map(normalized_item));
        if !page.more {
            assert_eq!(items.len() as u64, page.bounds.tail + 1 - page.bounds.head);
            return items;
        }
    }
}

/// Recounts all records, including the feed's queue, and compares them with the digest.
pub(crate) fn assert_integrity(node: &Node) {
    let (applied, digest) = node.store.digest();
    let (counted, found, _) = node.store.recount().unwrap();
    assert_eq!((counted, found), (applied, digest));
}

/// An item as a short text.
pub(crate) fn describe_item(item: &Item) -> String {
    let what = match &item.content {
        ItemContent::Message { conversation, message } => {
            let body = String::from_utf8_lossy(&message.body);
            format!("{conversation}#{} {}: {body}", message.seq, message.sender)
        }
        ItemContent::Member { conversation, user, change } => {
            let change = match change {
                MemberChange::Joined => "joined",
                MemberChange::Left => "left",
                MemberChange::Removed => "removed from",
                MemberChange::Role => "has a new role in",
            };
            format!("{user} {change} {conversation}")
        }
        ItemContent::Edited { conversation, message } => {
            let body = String::from_utf8_lossy(&message.body);
            format!("{conversation}#{} edited: {body}", message.seq)
        }
        ItemContent::Recalled { conversation, message } => {
            assert!(message.body.is_empty());
            format!("{conversation}#{} of {} recalled", message.seq, message.sender)
        }
        ItemContent::Read { conversation, user, seq } => {
            format!("{user} read {conversation} up to {seq}")
        }
        ItemContent::Reaction { conversation, message, user, reaction, on } => {
            let change = if *on { "reacts" } else { "no longer reacts" };
            format!("{user} {change} to {conversation}#{message}: {}", reaction.text)
        }
        ItemContent::Conversation { conversation, change } => format!("{conversation} {change:?}"),
        ItemContent::User { user, change } => format!("{user} {change:?}"),
        ItemContent::Relation { user, other } => format!("{user} and {other}"),
        ItemContent::Finished { conversation, message } => {
            format!("{conversation}#{} finished", message.seq)
        }
        ItemContent::Report { id } => format!("report {id}"),
        ItemContent::Expired => "expired".to_owned(),
    };
    format!("{} {what}", item.seq)
}
