//! openraft's state machine over [`Store`].
//!
//! Entries are applied in order. Small ones are applied inline, since a thread switch would cost more. Large ones go to
//! a dedicated thread (`applier`), as do all while the store is at its memory limit and awaits a checkpoint. An entry
//! whose records wait for the disk first has them [prefetched](crate::prefetch). The state is updated before anyone is
//! notified: first the store, then the applied index, the observer, and the proposer's reply.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use futures_util::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use roost_storage::activity::Activity;
use roost_storage::command::{Batch, Effect};
use roost_storage::log::Log;
use roost_storage::model::LogPosition;
use roost_storage::planted::{self, Bug};
use roost_storage::store::{Applied, AppliedState, Payload, Store};
use roost_storage::{Fault, codec};
use tokio::sync::watch;

use crate::applier::Applier;
use crate::snapshot::{SnapshotData, SnapshotSource, membership_of};
use crate::timeline::{Step, Timeline};
use crate::types::{Entry, LogId, Response, StoredMembership, TypeConfig, log_id, position};
use crate::{host, prefetch};

/// Entries applied between yields to the async runtime.
const APPLY_CHUNK: usize = 64;

/// Bytes of proposals applied inline between yields to the async runtime.
const INLINE_BYTES: usize = 64 * 1024;

/// Entries to apply, with whoever waits for each.
type Chunk = VecDeque<(Entry, Option<ApplyResponder<TypeConfig>>)>;

/// Why the first of the remaining entries was not applied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pause {
    /// It needs the thread, or none remains.
    Thread,
    Prefetch,
}

/// Observes applied entries. Called in order on the apply path, so it must not block.
pub trait ApplyObserver: Send + Sync + 'static {
    /// An entry was applied.
    fn applied(&self, index: u64, effects: &[Effect]);
    /// A snapshot replaced the whole state.
    fn state_replaced(&self);
}

/// The store, as openraft sees it.
#[derive(Clone)]
pub struct StateMachine {
    source: SnapshotSource,
    observer: Arc<dyn ApplyObserver>,
    applied: Arc<watch::Sender<Option<u64>>>,
    /// The index after the newest snapshot that openraft was given.
    snapshot_end: Arc<AtomicU64>,
    timeline: Timeline,
    /// Has the entries behind the one that is being applied.
    log: Option<Arc<Log>>,
    applier: Applier,
    pub(crate) activity: Activity,
    /// Unset while openraft replays the log at startup. The replay can exceed the memory limit, and then has to
    /// checkpoint by itself.
    pub(crate) has_checkpoint_job: Arc<AtomicBool>,
}

impl StateMachine {
    /// Wraps an open store with its disk. `applied` is kept at the newest applied index.
    pub fn new(
        source: SnapshotSource,
        observer: Arc<dyn ApplyObserver>,
        applied: Arc<watch::Sender<Option<u64>>>,
    ) -> Self {
        let index = source.store().applied_state().applied.map(|position| position.index);
        applied.send_replace(index);
        let snapshot_end = AtomicU64::new(next_index(&source.store().checkpoint_state()));
        let (timeline, applier, activity) = Default::default();
        Self {
            source,
            observer,
            applied,
            snapshot_end: Arc::new(snapshot_end),
            timeline,
            log: None,
            applier,
            activity,
            has_checkpoint_job: Arc::default(),
        }
    }

    /// Records apply times in `timeline`, and reads ahead in `log`.
    pub(crate) fn of_replica(self, timeline: Timeline, log: Arc<Log>) -> Self {
        Self { timeline, log: Some(log), ..self }
    }

    fn store(&self) -> &Arc<Store> {
        self.source.store()
    }

    /// Applies the first entry. Unless it `is_prefetched`, returns `false` instead if its reads are slow.
    fn apply_first(&self, chunk: &mut Chunk, is_prefetched: bool) -> Result<bool, Fault> {
        let Some((entry, _)) = chunk.front() else { return Ok(false) };
        let index = entry.log_id.index();
        let ended = self.timeline.begin(Step::Apply, index..=index);
        let store = self.store();
        let applied = with_payload(entry, |position, payload| {
            if is_prefetched {
                return store.apply(position, payload).map(Some);
            }
            match store.try_apply(position, payload, || false)? {
                // On this thread, whose CPU then has the records cached.
                None => {
                    host::in_place(|| store.try_apply(position, payload, prefetch::while_fast()))
                }
                applied => Ok(applied),
            }
        });
        let Some(applied) = applied? else { return Ok(false) };
        ended();
        self.applied.send_replace(Some(index));
        self.observer.applied(index, &applied.effects);
        if let Some((_, Some(responder))) = chunk.pop_front() {
            responder.send(Response { outcomes: applied.outcomes });
        }
        Ok(true)
    }

    /// Applies the leading entries that are fast.
    fn apply_inline(&self, chunk: &mut Chunk) -> Result<Pause, Fault> {
        let mut bytes = 0;
        while let Some((entry, _)) = chunk.front() {
            if let EntryPayload::Normal(proposal) = &entry.payload {
                bytes += proposal.0.len();
            }
            if bytes > INLINE_BYTES || !self.store().has_room() {
                break;
            }
            if !self.apply_first(chunk, false)? {
                return Ok(Pause::Prefetch);
            }
        }
        Ok(Pause::Thread)
    }

    /// Applies entries until one needs a prefetch. Returns those from that one on.
    fn apply_on_thread(&self, mut chunk: Chunk, mut is_prefetched: bool) -> Result<Chunk, Fault> {
        while !chunk.is_empty() {
            if !self.has_checkpoint_job.load(Ordering::Relaxed) && !self.store().has_room() {
                self.store().checkpoint()?;
            }
            if !self.apply_first(&mut chunk, std::mem::take(&mut is_prefetched))? {
                break;
            }
        }
        Ok(chunk)
    }

    fn snapshot(&self) -> io::Result<Option<SnapshotOf<TypeConfig, SnapshotData>>> {
        let state = self.store().checkpoint_state();
        if state.applied.is_none() {
            return Ok(None);
        }
        Ok(Some(SnapshotOf::<TypeConfig, _> {
            meta: snapshot_meta(&state)?,
            snapshot: SnapshotData::Checkpoint(self.source.clone()),
        }))
    }
}

/// Applies an entry to a store.
pub(crate) fn apply(store: &Store, entry: &Entry) -> Result<Applied, Fault> {
    with_payload(entry, |position, payload| store.apply(position, payload))
}

fn with_payload<T>(entry: &Entry, apply: impl FnOnce(LogPosition, Payload<'_>) -> T) -> T {
    let position = position(&entry.log_id);
    match &entry.payload {
        EntryPayload::Blank => apply(position, Payload::Blank),
        EntryPayload::Normal(proposal) => {
            let restamped = planted::is(Bug::ClockInApply).then(|| restamped(&proposal.0));
            apply(position, Payload::Batch(restamped.as_deref().unwrap_or(&proposal.0)))
        }
        EntryPayload::Membership(membership) => {
            apply(position, Payload::Membership(&codec::encode(membership)))
        }
    }
}

/// The index after the newest entry of a state.
fn next_index(state: &AppliedState) -> u64 {
    state.applied.map_or(0, |position| position.index + 1)
}

/// The batch with this node's time.
fn restamped(bytes: &[u8]) -> Vec<u8> {
    let at_ms = host::unix_ms();
    let batch = codec::decode_batch(bytes).map(|batch| Batch { at_ms, ..batch });
    batch.ok().and_then(|batch| codec::encode_batch(&batch).ok()).unwrap_or_else(|| bytes.to_vec())
}

fn snapshot_meta(state: &AppliedState) -> io::Result<SnapshotMetaOf<TypeConfig>> {
    Ok(SnapshotMetaOf::<TypeConfig> {
        last_log_id: state.applied.map(log_id),
        last_membership: membership_of(state)?,
    })
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let state = self.store().applied_state();
        Ok((state.applied.map(log_id), membership_of(&state)?))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut chunks = entries.ready_chunks(APPLY_CHUNK);
        while let Some(chunk) = chunks.next().await {
            let mut chunk = chunk.into_iter().collect::<io::Result<Chunk>>()?;
            let _step = self.activity.begin();
            let mut pause = self.apply_inline(&mut chunk)?;
            while let Some((entry, _)) = chunk.front() {
                let (is_cold, left) = (pause == Pause::Prefetch, chunk.len());
                if is_cold {
                    prefetch::for_entry(self.store(), self.log.clone(), entry).await?;
                    pause = self.apply_inline(&mut chunk)?;
                }
                if chunk.len() == left {
                    let machine = self.clone();
                    chunk =
                        self.applier.run(move || machine.apply_on_thread(chunk, is_cold)).await?;
                    pause = Pause::Prefetch;
                }
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<TypeConfig>,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        let file = match snapshot {
            SnapshotData::File(file) => file,
            // Our own checkpoint is what we recover from anyway.
            SnapshotData::Checkpoint(source) if Arc::ptr_eq(source.store(), self.store()) => {
                return Ok(());
            }
            SnapshotData::Checkpoint(source) => self.source.copy_from(&source).await?,
        };
        host::install_time().await;
        let state = host::blocking(move || file.install()).await?;
        if state.applied.map(log_id) != meta.last_log_id {
            return Err(
                Fault::corrupt("the snapshot file is not the one that was announced").into()
            );
        }
        self.applied.send_replace(state.applied.map(|position| position.index));
        self.snapshot_end.store(next_index(&state), Ordering::Relaxed);
        self.observer.state_replaced();
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<TypeConfig, SnapshotData>>, io::Error> {
        self.snapshot()
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;

    /// A checkpoint is the snapshot: one that was made since the last snapshot, else a new one. A
    /// second one right after the first would be nearly empty, and take its place in memory.
    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, SnapshotData>, io::Error> {
        let store = self.store().clone();
        let mut state = store.checkpoint_state();
        if next_index(&state) <= self.snapshot_end.load(Ordering::Relaxed) {
            state = host::background(move || store.checkpoint()).await?;
        }
        self.snapshot_end.store(next_index(&state), Ordering::Relaxed);
        Ok(SnapshotOf::<TypeConfig, _> {
            meta: snapshot_meta(&state)?,
            snapshot: SnapshotData::Checkpoint(self.source.clone()),
        })
    }
}
