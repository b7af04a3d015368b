//! Accessors for store-wide state: the state machine version, log time, read counters, epochs and removed nodes.
//!
//! An *epoch* is a random ID that a process logs when it first leads. A client's resume token ([`Mark`]) includes one,
//! which reveals whether the cluster was since restored from a backup.

use std::sync::atomic::Ordering;

use super::epochs::FIRST_VERSION;
use super::health::Diagnosis;
use super::lookup::Lookup as _;
use super::query::View;
use super::{Mark, Store, Times};
use crate::Divergence;
use crate::model::UserId;
use crate::version;

impl Store {
    /// The active state machine version, from [`FIRST_VERSION`] on.
    pub fn active_version(&self) -> u32 {
        self.hot.read().state.versioned.version.max(FIRST_VERSION)
    }

    /// Whether the active version is too old to serve clients: see [`version::FLOOR`].
    pub fn is_below_floor(&self) -> bool {
        self.active_version() < version::FLOOR
    }

    /// Whether a full disk is the [fault](Self::fault) that stopped the store.
    pub fn ran_out_of_space(&self) -> bool {
        self.health.diagnosis() == Some(Diagnosis::FullDisk)
    }

    /// Whether corruption is the [fault](Self::fault) that stopped the store. Unlike [`Self::damage`], it reads nothing.
    pub fn met_corruption(&self) -> bool {
        matches!(
            self.health.diagnosis(),
            Some(Diagnosis::Damage | Diagnosis::Diverged(Divergence::State))
        )
    }

    /// How this node differs from others, if that is the [fault](Self::fault) that stopped the store.
    pub fn divergence(&self) -> Option<Divergence> {
        match self.health.diagnosis()? {
            Diagnosis::Diverged(divergence) => Some(divergence),
            _ => None,
        }
    }

    /// A number that grows with each change of a [setting](crate::store::MetadataKey::Setting); `None` before version 6.
    /// Settings that are read after this call are at least as new as it.
    pub fn settings_version(&self) -> Option<u64> {
        let hot = self.hot.read();
        hot.state.since(version::CONDITIONS).then_some(hot.settings_version)
    }

    /// A number that grows with each change of a setting, and with each sign-out, suspension and deletion of this user, or of
    /// any. It grows before any later command's records can be read. Each node has its own.
    pub fn access_version(&self, user: Option<&UserId>) -> u64 {
        let hot = self.hot.read();
        hot.settings_version + hot.access.of(user)
    }

    /// The counter of assigned IDs. Deleting a user increments it, as does creating a group or channel.
    pub fn id_counter(&self) -> u64 {
        let state = &self.hot.read().state;
        state.assigned
    }

    /// The log's clocks as of the last applied entry.
    pub fn times(&self) -> Times {
        let state = &self.hot.read().state;
        Times { now_ms: state.now_ms, settled_ms: state.settled_ms() }
    }

    /// The number of records read by `apply` and by queries since the store was opened, from memory or disk.
    pub fn records_read(&self) -> u64 {
        self.records_read_in_foreground() + self.records_read_by_jobs.load(Ordering::Relaxed)
    }

    /// Like [`Self::records_read`], without the queries of [background jobs](crate::background::is_job).
    pub fn records_read_in_foreground(&self) -> u64 {
        self.records_read.load(Ordering::Relaxed)
    }

    /// Whether any conversation is large enough to use a shared [event stream](crate::streams).
    pub fn has_streams(&self) -> bool {
        !self.hot.read().streams.is_empty()
    }

    /// Whether the epoch with this ID is recorded in the state. `life` is the public API's name for an epoch.
    pub fn knows_epoch(&self, id: u64) -> bool {
        self.hot.read().state.knows_epoch(id)
    }

    /// The IDs of removed nodes, ascending.
    pub fn retired_nodes(&self) -> Vec<u64> {
        self.hot.read().state.retired().to_vec()
    }
}

impl View<'_> {
    /// The log's time for hiding expired messages, in milliseconds since the Unix epoch. A reader whose clock is behind
    /// uses this instead.
    pub fn shown_ms(&self) -> u64 {
        self.in_hot(|hot| hot.state.shown_ms())
    }

    /// The current resume token for clients; `None` before version 2.
    pub fn mark(&self) -> Option<Mark> {
        self.in_hot(|hot| hot.state.mark())
    }

    /// Whether the resume token belongs to this state's history. A lagging node does not know the newest tokens, so call
    /// this after a read barrier.
    pub fn has_issued(&self, mark: Mark) -> bool {
        self.in_hot(|hot| hot.state.has_issued(mark))
    }
}

impl Store {
    /// Starts or stops reporting [`Effect::MessagesChanged`](crate::command::Effect::MessagesChanged). It waits for the
    /// entry that is being applied, and returns the index of the first entry that is affected.
    pub fn report_message_changes(&self, on: bool) -> u64 {
        let _between_entries = self.applier.lock();
        self.reports_messages.store(on, Ordering::Relaxed);
        self.hot.read().state.applied.map_or(0, |position| position.index + 1)
    }
}
