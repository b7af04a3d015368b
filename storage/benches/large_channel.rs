//! Measures the cost of a large channel's log entries, and of reading a backlog from streams.
//!
//! ```sh
//! cargo bench -p roost-storage --bench large_channel -- [MEMBERS]
//! ```
//!
//! The store is on fjall. It is checkpointed and opened again before each step, so that the step finds nothing in
//! memory.
//! Printed is the CPU time of the thread that applies or reads. Linux only.
#![allow(clippy::print_stdout, reason = "it prints figures")]

use std::path::{Path, PathBuf};
use std::sync::Arc;

use roost_storage::codec;
use roost_storage::command::{Actor, Attempt, Batch, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::engine::{self, EngineKind};
use roost_storage::fs::real::RealDisk;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::messages::Target;
use roost_storage::model::{ConversationId, LogPosition, UserId};
use roost_storage::retention::Retention;
use roost_storage::store::{Payload, Store, StoreOptions};
use roost_storage::streams::{MEMBERS_PER_STEP, STREAM_MEMBERS};
use roost_storage::version;

/// Items of the backlog, and the conversations that they come from in turn.
const BACKLOG: (usize, usize) = (15_000, 5);

/// The CPU time of this thread, in milliseconds.
fn cpu_ms() -> f64 {
    // The kernel books a thread's time when it schedules.
    std::thread::yield_now();
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").expect("Linux");
    let nanos = stat.split(' ').next().and_then(|text| text.parse::<u64>().ok());
    nanos.expect("schedstat starts with nanoseconds") as f64 / 1e6
}

fn user(n: usize) -> UserId {
    format!("u{n:06}").parse().expect("a short id")
}

struct Bench {
    folder: PathBuf,
    store: Store,
    index: u64,
}

impl Bench {
    fn open(folder: &Path, index: u64) -> Self {
        let engine = engine::open(EngineKind::Fjall, &folder.join("engine")).expect("fjall opens");
        let disk = Arc::new(RealDisk::open(folder.to_owned()).expect("a folder to write to"));
        let options = StoreOptions { inline_checkpoints: true, ..StoreOptions::default() };
        let store =
            Store::open(disk, Path::new("state"), engine, options).expect("the store opens");
        Self { folder: folder.to_owned(), store, index }
    }

    fn restarted(self) -> Self {
        self.store.checkpoint().expect("no fault");
        drop(self.store);
        Self::open(&self.folder, self.index)
    }

    /// Applies a command as an entry of its own; returns its reply and the milliseconds that it took.
    fn run(&mut self, command: Command) -> (Reply, f64) {
        let batch = Batch { at_ms: self.index, commands: vec![command] };
        let bytes = codec::encode_batch(&batch).expect("a small batch");
        let (position, began) = (LogPosition { term: 1, index: self.index }, cpu_ms());
        let mut applied = self.store.apply(position, Payload::Batch(&bytes)).expect("no fault");
        self.index += 1;
        (applied.outcomes.remove(0).expect("it is accepted"), cpu_ms() - began)
    }

    fn channel(&mut self, members: usize) -> ConversationId {
        let create = Command::CreateConversation {
            owner: user(0),
            kind: ConversationKind::Channel,
            members: Vec::new(),
            name: None,
            retention: Retention::Forever,
            client_id: self.index.to_string().parse().expect("a short id"),
            attempt: Attempt(1),
        };
        let (Reply::Created { conversation, .. }, _) = self.run(create) else { unreachable!() };
        let users: Vec<UserId> = (1..members).map(user).collect();
        for members in users.chunks(MAX_MEMBERS_PER_COMMAND).map(<[_]>::to_vec) {
            let conversation = conversation.clone();
            self.run(Command::AddMembers { actor: Actor::Admin, conversation, members });
        }
        conversation
    }

    fn send(&self, to: &ConversationId) -> Command {
        Command::Send {
            sender: user(0),
            target: Target::Conversation(to.clone()),
            client_id: self.index.to_string().parse().expect("a short id"),
            attempt: Attempt(1),
            body: vec![b'x'; 200].into(),
            content_type: None,
            ttl_ms: None,
        }
    }

    /// Takes all steps that a leader would propose; returns how many they were, and the longest.
    fn settle(&mut self) -> (usize, f64) {
        let (mut steps, mut longest) = (0, 0.0_f64);
        while let Some(step) =
            self.store.view(|view| Ok(view.stream_steps())).expect("no fault").pop()
        {
            (steps, longest) = (steps + 1, longest.max(self.run(step).1));
        }
        (steps, longest)
    }
}

fn entries(folder: &Path, members: usize) {
    let mut bench = Bench::open(folder, 0);
    bench.run(Command::Activate { version: version::PERMISSIONS });
    let id = bench.channel(members);
    bench.run(Command::Activate { version: version::STREAMS });
    let conversation = || id.clone();
    for (name, command) in [
        (
            "conversion",
            Command::Convert { conversation: conversation(), members: MEMBERS_PER_STEP },
        ),
        ("send", bench.send(&id)),
        (
            "pin",
            Command::Pin { actor: Actor::Admin, conversation: conversation(), seq: 1, on: true },
        ),
        ("the owner leaves", Command::Leave { user: user(0), conversation: conversation() }),
        ("deletion", Command::DeleteConversation { conversation: conversation() }),
    ] {
        bench = bench.restarted();
        let (_, first) = bench.run(command);
        let (steps, longest) = bench.settle();
        println!("{name:<18} {:>4} entries, the longest {:.2} ms", steps + 1, first.max(longest));
    }
}

/// The time in milliseconds for a member to read a backlog under this version: the best of five runs.
fn backlog(folder: &Path, version: u32) -> f64 {
    let mut bench = Bench::open(folder, 0);
    bench.run(Command::Activate { version });
    let ids: Vec<_> = (0..BACKLOG.1).map(|_| bench.channel(STREAM_MEMBERS + 1)).collect();
    bench.settle();
    for id in ids.iter().cycle().take(BACKLOG.0) {
        bench.run(bench.send(id));
    }
    let mut min = f64::MAX;
    for _ in 0..5 {
        bench = bench.restarted();
        let (began, mut after) = (cpu_ms(), 0);
        while let Some(last) =
            bench.store.queue_page(&user(1), after, 64, 0).expect("no fault").items.pop()
        {
            after = last.seq;
        }
        min = min.min(cpu_ms() - began);
    }
    min
}

fn main() {
    let argument = std::env::args().skip(1).find(|text| text != "--bench");
    let members = argument.map_or(100_000, |text| text.parse().expect("a number"));
    let folder = || tempfile::tempdir().expect("a temporary folder");
    entries(folder().path(), members);
    let [written, streams] = [7, 8].map(|version| backlog(folder().path(), version));
    println!(
        "a backlog of {} items: {written:.1} ms written, {streams:.1} ms from streams",
        BACKLOG.0
    );
}
