//! Physical erasure: deleted text must be gone from all of a node's files within a deadline.
//!
//! This module has the deadline setting and the store's stages of an erasure pass: wait for deletions, checkpoint, and
//! compact.

use serde::{Deserialize, Serialize};

use super::ExpirySearch;
use super::limits::{EXPIRED_KEPT_MS, RELEASE_STEP};
use super::policy::{Backlogs, DeletionPolicy, Reasons};
use super::retained::Retained as _;
use crate::Fault;
use crate::engine::{Compacted, Goal};
use crate::files::FileSearch;
use crate::model::{ConversationId, SettingId};
use crate::store::lookup::Lookup;
use crate::store::{MetadataKey, Store, View};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// The deadline unless one is set, in milliseconds (30 days).
pub const DEFAULT_DEADLINE_MS: u64 = 30 * DAY_MS;
/// The shortest deadline (10 minutes). A pass waits over a minute for messages that have just expired.
pub const MIN_DEADLINE_MS: u64 = 10 * 60 * 1_000;
/// The longest deadline (365 days).
pub const MAX_DEADLINE_MS: u64 = 365 * DAY_MS;

/// The cluster's setting, stored as JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Setting {
    /// How long deleted text may stay in a node's files.
    pub deadline_ms: u64,
    /// When an operator last asked for a pass. It differs for each request.
    pub requested_ms: Option<u64>,
}

impl Default for Setting {
    fn default() -> Self {
        Self { deadline_ms: DEFAULT_DEADLINE_MS, requested_ms: None }
    }
}

impl Setting {
    /// Its metadata record.
    pub fn key() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("erasure").expect("a short name"))
    }

    /// When the next pass is due after one that began at `began_ms`. It has the other half of the deadline to finish.
    pub fn next_pass_ms(self, began_ms: u64) -> u64 {
        began_ms.saturating_add(self.deadline_ms / 2)
    }
}

/// The stage of the store's erasure pass. It is persisted, so new variants go last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Waits for the leader to finish deleted users and expired messages.
    #[default]
    Deletions,
    /// Waits for the leader to apply retention to the conversations after this one.
    Releases(Option<ConversationId>),
    /// Writes those deletions to the engine.
    Checkpoint,
    /// Trims the oldest segments of the conversations after this one.
    Segments(Option<ConversationId>),
    /// Compacts from this key on.
    Tables(Vec<u8>),
    /// The engine's files have no deleted text.
    Erased,
    /// The engine cannot erase, or has no disk space for its rebuild.
    Unsupported,
}

/// The reason that a pass is blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// A node runs an older version, or older messages are still being indexed.
    Upgrade,
    /// This node is not known to have all deletions.
    Leader,
    /// The leader is still deleting.
    Deletions,
    /// A backup or snapshot reads the old tables.
    Reader,
    /// There is no disk space for a step.
    DiskSpace,
    /// A peer or a backup needs the old log.
    Log,
    /// The search index is being purged.
    Search,
}

impl Stage {
    /// Whether it depends on the leader.
    pub fn awaits_leader(&self) -> bool {
        matches!(self, Self::Deletions | Self::Releases(_))
    }

    /// Whether the store has done what it can.
    pub fn has_ended(&self) -> bool {
        matches!(self, Self::Erased | Self::Unsupported)
    }

    /// Takes a bounded step towards erasing what was deleted or had expired by `cutoff_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn advance(&mut self, store: &Store, cutoff_ms: u64) -> Result<Option<Obstacle>, Fault> {
        *self = match self {
            Self::Deletions => match store.view(|view| view.unfinished_deletions(cutoff_ms))? {
                None => Self::Releases(None),
                obstacle => return Ok(obstacle),
            },
            Self::Releases(after) => {
                let before = after.clone();
                if !store.view(|view| view.skip_purged_conversations(after, cutoff_ms))? {
                    return Ok(Some(Obstacle::Deletions));
                }
                if *after != before {
                    return Ok(None);
                }
                // File records contain file names, and are deleted shortly after their messages.
                let files =
                    store.view(|view| view.unheld_files(&mut FileSearch::default(), cutoff_ms))?;
                if !files.is_empty() {
                    return Ok(Some(Obstacle::Deletions));
                }
                Self::Checkpoint
            }
            Self::Checkpoint => store.checkpoint().map(|_| Self::Segments(None))?,
            Self::Segments(after) => match store.trim_segments(after.as_ref())? {
                None => Self::Tables(Vec::new()),
                last => Self::Segments(last),
            },
            Self::Tables(from) => match store.compact(from, Goal::Erasure)? {
                Compacted::UpTo(next) => Self::Tables(next),
                Compacted::Done => Self::Erased,
                Compacted::HeldByReader => return Ok(Some(Obstacle::Reader)),
                Compacted::NeedsSpace => return Ok(Some(Obstacle::DiskSpace)),
                _ => Self::Unsupported,
            },
            Self::Erased | Self::Unsupported => return Ok(None),
        };
        Ok(None)
    }
}

impl View<'_> {
    /// The erasure setting.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn erasure_setting(&self) -> Result<Setting, Fault> {
        let stored = self.metadata(&Setting::key())?;
        Ok(stored.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default())
    }

    fn unfinished_deletions(&self, cutoff_ms: u64) -> Result<Option<Obstacle>, Fault> {
        if self.has_unindexed_expiry()? {
            return Ok(Some(Obstacle::Upgrade));
        }
        let mut is_done = self.being_deleted(1)?.is_empty()
            && self.garbage_step()?.is_none()
            && self.preserved_sweep()?.is_none()
            && self.stream_steps().is_empty();
        let mut search = ExpirySearch::default();
        while is_done && !search.has_ended() {
            is_done =
                self.expired(&mut search, cutoff_ms.saturating_add(EXPIRED_KEPT_MS))?.is_empty();
        }
        Ok((!is_done).then_some(Obstacle::Deletions))
    }

    /// Moves `after` past the next conversations that have released all that was due by `cutoff_ms`. False if one has not.
    fn skip_purged_conversations(
        &self,
        after: &mut Option<ConversationId>,
        cutoff_ms: u64,
    ) -> Result<bool, Fault> {
        let (state, mut backlogs) = (self.state(), Backlogs::default());
        let policy = DeletionPolicy::new(
            self,
            &state,
            Reasons::Settings,
            cutoff_ms.saturating_add(EXPIRED_KEPT_MS),
        )?;
        for id in self.stored_conversations(after.as_ref(), RELEASE_STEP)? {
            if let Some(record) = Lookup::conversation(self, &id)? {
                let next = record.gone_to() + 1;
                let is_due = policy.messages_to(&id, &record, next, Some(&mut backlogs))? == next
                    && self
                        .remaining_messages(&id, next, next)?
                        .iter()
                        .any(|it| it.at_ms <= cutoff_ms);
                if is_due || self.has_purgeable_data(&id, &record, record.gone_to())? {
                    return Ok(false);
                }
            }
            *after = Some(id);
            if self.is_step_over(&[]) {
                break;
            }
        }
        Ok(true)
    }
}
