//! A reference store, to which the simulation applies every committed entry.
//!
//! It has no faults and rarely checkpoints, so it defines every node's expected state ([`readback`](crate::readback)).
//! It also exposes the state before and after each entry, so [`causes`](crate::causes) and [`webhooks`](crate::webhooks)
//! need not guess unknown outcomes.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use roost_cluster::entry_payload;
use roost_storage::command::{Command, Effect, Reply};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::limits::MAX_ENTRY_BYTES;
use roost_storage::log::LogEntry;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{Payload, Store, StoreOptions, View};
use roost_storage::{Fault, codec};

use crate::causes::DeletionChecker;
use crate::coverage::Coverage;
use crate::files::causes::FileDeletionChecker;
use crate::node::{Node, STATE_FOLDER};
use crate::plan::Plan;
use crate::trace::Trace;
use crate::webhooks::Receiver;

/// Payload bytes that are read from a log at a time.
const READ_BYTES: usize = 4 * 1024 * 1024;

/// Sees the state after a batch, with the entry's index and the commands that were accepted.
pub(crate) type Observer =
    Box<dyn FnMut(&View<'_>, u64, &[(&Command, &Reply)]) -> Result<(), Fault>>;

/// The reference store and its checks.
pub(crate) struct Reference {
    /// The store, which has applied every entry that any node has.
    pub(crate) store: Arc<Store>,
    /// Its disk.
    pub(crate) disk: Arc<SimDisk>,
    /// Every user whose queue ever had an item.
    pub(crate) users: BTreeSet<UserId>,
    /// Every conversation that a reply named.
    pub(crate) conversations: BTreeSet<ConversationId>,
    /// Checks that deletions are justified.
    pub(crate) causes: DeletionChecker,
    pub(crate) file_causes: FileDeletionChecker,
    /// The most dirty memory that one entry has added. A small entry may change large messages.
    pub(crate) largest_growth: usize,
    /// Whether a leader whose clock was far behind has set the log's time back. No client need have seen that entry.
    pub(crate) was_set_back: bool,
    pub(crate) observers: Vec<Observer>,
    /// The index of the next entry.
    next: u64,
    receiver: Receiver,
    coverage: Coverage,
    trace: Trace,
}

impl Reference {
    /// Creates an empty reference store.
    pub(crate) fn new(
        plan: &Plan,
        causes: DeletionChecker,
        receiver: Receiver,
        coverage: Coverage,
        trace: Trace,
    ) -> Result<Self, Fault> {
        let options = StoreOptions {
            inline_checkpoints: true,
            thresholds: plan.thresholds,
            ..StoreOptions::default()
        };
        let (disk, engine) = (Arc::new(SimDisk::new()), Arc::new(MemoryEngine::whole()));
        let store = Arc::new(Store::open(disk.clone(), Path::new(STATE_FOLDER), engine, options)?);
        let (users, conversations) = Default::default();
        Ok(Self {
            store,
            disk,
            users,
            conversations,
            causes,
            file_causes: FileDeletionChecker::default(),
            largest_growth: 0,
            was_set_back: false,
            observers: Vec::new(),
            next: 0,
            receiver,
            coverage,
            trace,
        })
    }

    /// Continues from a restored state, carrying over the old cluster's checker state.
    pub(crate) fn inherit_from(&mut self, old: &mut Self) {
        self.next = self.store.applied_state().applied.map_or(0, |last| last.index + 1);
        std::mem::swap(&mut self.causes, &mut old.causes);
        std::mem::swap(&mut self.file_causes, &mut old.file_causes);
        std::mem::swap(&mut self.users, &mut old.users);
    }

    /// Applies what a node has applied in its turn, if it is the first to do so.
    pub(crate) fn follow(&mut self, node: &Node) {
        let Some(running) = &node.running else { return };
        let Some(applied) = running.store.applied_state().applied else { return };
        while self.next <= applied.index && self.trace.violation().is_none() {
            // Where this node's disk has failed, another node has the entries.
            let entries = running.log.read(self.next, applied.index + 1, READ_BYTES);
            let entries = entries.unwrap_or_default();
            if entries.first().is_none_or(|first| first.position.index != self.next) {
                return;
            }
            for entry in entries {
                if let Err(fault) = self.apply(&entry) {
                    let what = format!("entry {} in the reference store: {fault}", self.next);
                    return self.trace.violate("read back", what);
                }
                self.next += 1;
            }
        }
    }

    fn apply(&mut self, entry: &LogEntry) -> Result<(), Fault> {
        let payload = entry_payload(entry).ok_or_else(|| Fault::Engine("unknown kind".into()))?;
        let Payload::Batch(bytes) = payload else {
            return self.store.apply(entry.position, payload).map(drop);
        };
        let batch = codec::decode_batch(bytes)?;
        let before = self.store.view(|view| self.causes.before(view, &batch))?;
        self.file_causes.before(&self.store, &batch)?;
        // Rewriting a dirty message adds nothing here, but does on a node that has checkpointed it. This keeps that
        // difference within the margin of the check.
        if self.store.tier_stats().dirty_bytes > MAX_ENTRY_BYTES {
            self.store.checkpoint()?;
        }
        let dirty = self.store.tier_stats().dirty_bytes;
        let before_ms = self.store.now_ms();
        let applied = self.store.apply(entry.position, payload)?;
        if self.store.now_ms() < before_ms {
            self.was_set_back = true;
            if before_ms <= batch.at_ms.saturating_add(CLOCK_SKEW_MS) {
                let what = format!("entry {} went back from {before_ms} ms", entry.position.index);
                self.trace.violate("log time", what);
            }
        }
        let growth = self.store.tier_stats().dirty_bytes.saturating_sub(dirty);
        self.largest_growth = self.largest_growth.max(growth);
        let index = entry.position.index;
        if let Some(what) = self.store.view(|view| self.causes.after(view, &before))? {
            self.trace.violate("cause of deletion", format!("entry {index}: {what}"));
        }
        if let Some(what) = self.file_causes.after(&self.store, &batch)? {
            self.trace.violate("cause of deletion", format!("entry {index}: {what}"));
        }
        if let Some(what) = self.receiver.check_cursors(&self.store)? {
            self.trace.violate("webhooks", format!("entry {index}: {what}"));
        }
        let outcomes = batch.commands.iter().zip(&applied.outcomes);
        let accepted: Vec<_> =
            outcomes.filter_map(|(command, it)| Some((command, it.as_ref().ok()?))).collect();
        for observer in &mut self.observers {
            self.store.view(|view| observer(view, index, &accepted))?;
        }
        for (command, reply) in accepted {
            self.coverage.record_command(command);
            if let Reply::Sent { conversation, .. } | Reply::Created { conversation, .. } = reply {
                self.conversations.insert(conversation.clone());
            }
        }
        for effect in applied.effects {
            if let Effect::QueueGrew { user, .. } = effect {
                self.users.insert(user);
            }
        }
        Ok(())
    }
}
