//! A backup of a simulated node, and the new cluster that the product's restore makes of it.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use roost_cluster::{MemberNode, replay, state_part};
use roost_node::begin_restored_history;
use roost_storage::files::bucket::ObjectName;
use roost_storage::fs::sim::{CrashPolicy, SimDisk};
use roost_storage::fs::{Disk, OpenMode};
use roost_storage::log::{Log, LogOptions};
use roost_storage::model::LogPosition;
use roost_storage::parts::{Found, PartName, Parts};
use roost_storage::store::{Counts, Store};

use crate::files::stored;
use crate::net::Host;
use crate::node::LOG_FOLDER;
use crate::plan::Plan;
use crate::workload::Workload;
use crate::world::World;

/// A backup's contents.
pub(super) struct Backup {
    node: Host,
    state: Vec<u8>,
    /// The last entry of that state.
    last: LogPosition,
    /// The log after it.
    log: Option<Vec<u8>>,
    parts: Vec<(PartName, Bytes)>,
}

/// All that a store has applied, as the bytes of a snapshot file.
fn export(store: &Store) -> anyhow::Result<Vec<u8>> {
    let (mut state, mut begun) = (Vec::new(), None);
    loop {
        let (part, snapshot) = state_part(store, begun)?;
        if part.is_empty() {
            return Ok(state);
        }
        state.extend(part);
        begun = Some(snapshot);
    }
}

fn import(store: &Store, disk: &SimDisk, state: &[u8]) -> anyhow::Result<()> {
    let path = store.incoming_snapshot_path();
    let file = disk.open(&path, OpenMode::Truncate)?;
    file.write_at(0, state)?;
    file.sync()?;
    store.import_snapshot(&path)?;
    Ok(())
}

impl Backup {
    /// A full backup of a node.
    pub(super) fn take(world: &mut World, node: Host) -> anyhow::Result<Self> {
        // Use a copy, since opening removes temporary files.
        let disk = Parts::open(Arc::new(world.node(node).disk.crash(CrashPolicy::KeepAll)))?;
        let running = world.running(node).context("the node is down")?;
        let last = running.store.applied_state().applied.context("the node has no state")?;
        running.cluster.keep_for_backup(Some(last.index + 1));
        let mut parts = Vec::new();
        for (name, part) in stored(&running.store)?.into_iter().flat_map(|(_, parts)| parts) {
            let moved = running.store.view(|view| view.bucket_copy(name.file))?;
            let moved = moved.and_then(|(_, of)| {
                world
                    .environment
                    .bucket
                    .0
                    .lock()
                    .objects
                    .get(&ObjectName::new(of, name.number))
                    .cloned()
            });
            let Found::Intact(bytes) = moved.map_or_else(|| disk.read(name, &part), Found::Intact)
            else {
                bail!("node {node} lacks {name}")
            };
            parts.push((name, bytes));
        }
        Ok(Self { node, state: export(&running.store)?, last, log: None, parts })
    }

    /// Adds what its node has applied since. If that node's log does not reach back, it becomes a new full backup.
    pub(super) fn extend(self, world: &mut World) -> anyhow::Result<Self> {
        let (running, mut log) =
            (world.running(self.node).context("the node is down")?, Vec::new());
        match running.cluster.write_log_part(self.last, true, &mut log)? {
            Some(_) => Ok(Self { log: Some(log), ..self }),
            None => Self::take(world, self.node),
        }
    }

    /// Replaces the world's cluster by a restored one: node 1, on a machine with the clock of any old node. Node 2 may join.
    pub(super) fn restore(&self, world: &mut World) -> anyhow::Result<()> {
        let members = world.intact_nodes();
        let machine = *world.random.pick(&members);
        let clock = world.node(machine).clock;
        let plan = Plan {
            nodes: 1,
            replicas: 0,
            newcomers: 1,
            clients: 0,
            kept_items: None,
            work: Workload::default(),
            faults: Vec::new(),
            ..world.plan.clone()
        };
        let mut new =
            World::new(world.random.next(), plan, world.trace.clone(), world.turns.clone())?;
        new.now_ms = world.now_ms;
        new.elections.record_cause(world.now_ms);
        new.environment.keys = world.environment.keys.clone();
        new.environment.receiver.inherit_from(&world.environment.receiver);
        for node in &mut new.nodes {
            // A real process picks a random incarnation.
            (node.clock, node.incarnation) = (clock, world.random.next() / 2);
        }

        let node = &new.nodes[0];
        let (disk, store) = (Arc::new(node.disk.clone()), node.open_store(&new.plan)?);
        import(&store, &disk, &self.state)?;
        if let Some(log) = &self.log {
            replay(&store, log.as_slice(), u64::MAX)?;
        }
        let parts = Parts::open(disk.clone())?;
        self.parts.iter().try_for_each(|(name, bytes)| parts.write(*name, bytes))?;
        let options = LogOptions {
            segment_bytes: new.plan.segment_bytes,
            zeros_ahead: false,
            ..LogOptions::default()
        };
        let log = Log::open(disk, Path::new(LOG_FOLDER), options)?;
        let [peer_addr, client_addr] = ["node-1"; 2].map(str::to_owned);
        let own = MemberNode { peer_addr, client_addr, store_id: node.store_id, replica: false };
        // Any entry removes some of the deduplication keys whose window has ended.
        let counts = || Counts { dedup: 0, ..store.counts() };
        let saved = counts();
        begin_restored_history(node.id, own, &log, &store)?;
        ensure!(counts() == saved, "{saved:?} were restored as {:?}", counts());

        let bucket = store.view(|view| view.bucket())?;
        ensure!(
            bucket.destination.is_none() && !bucket.is_in_use(),
            "it uses the old cluster's objects: {bucket:?}"
        );
        import(&new.reference.store, &new.reference.disk, &export(&store)?)?;
        new.reference.inherit_from(&mut world.reference);
        drop((log, store));
        // Anything that the restore did not sync is lost.
        new.kill(1, true, 0);
        for id in 1..=world.nodes.len() as u64 {
            world.kill(id, false, u64::MAX);
        }
        *world = new;
        Ok(())
    }
}
