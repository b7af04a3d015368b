//! The replicated state of eviction: deleting the oldest messages and queue items when they fill a node's disk.
//!
//! Eviction runs in rounds. A node that is low on space starts one by proposing a cutoff time. The leader deletes older
//! data and finishes the round. The node then reclaims the space and reports that. All of this is in the log, so
//! neither a restart nor a new leader deletes twice for one shortage.

use serde::{Deserialize, Serialize};

use super::eviction_plan::Evictions as _;
use super::keys;
use super::model::Oldest;
use crate::command::{Rejection, Reply};
use crate::messages::MAX_TTL_MS;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, metadata};
use crate::{codec, store};

/// The eviction state. Whether eviction is enabled is in [`Oldest`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eviction {
    /// Counts the changes of this state and of the settings. A step that was decided on another version is refused.
    pub version: u64,
    /// How many rounds have begun.
    pub rounds: u64,
    /// Nothing younger is evicted, in milliseconds; 0 for no minimum.
    pub min_age_ms: u64,
    /// The running round deletes what was sent before this time, in milliseconds since the Unix epoch; 0 between rounds.
    pub cutoff_ms: u64,
    /// The node that started the last round, until it has reclaimed the space.
    pub waiting: Option<Shortage>,
}

/// A node that is short of disk space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shortage {
    pub node: u64,
    /// The bytes that its store and log took when the round began.
    pub held: u64,
}

/// A step of eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EvictStep {
    /// Begins a round. Refused while eviction is disabled or a round runs.
    Begin {
        /// Messages sent before this time are evicted, in milliseconds since the Unix epoch.
        before_ms: u64,
        /// The node that is short of space.
        node: u64,
        /// The bytes that its store and log take.
        held: u64,
    },
    /// Ends the running round: nothing more is deleted for it.
    Finish,
    /// The node that started the last round has reclaimed the space.
    Recovered,
}

impl Eviction {
    /// Whether a round is deleting.
    pub fn is_running(self) -> bool {
        self.cutoff_ms > 0
    }

    /// The newest send time that the minimum age allows to evict at `now_ms`.
    pub fn old_enough_ms(self, now_ms: u64) -> Option<u64> {
        if self.min_age_ms == 0 { Some(u64::MAX) } else { now_ms.checked_sub(self.min_age_ms) }
    }

    /// The newest send time that the running round covers. While stamps are behind the cutoff, because a clock was set
    /// back, it would cover new messages, so it covers none.
    pub(crate) fn covers_to_ms(self, stamped_ms: u64, now_ms: u64) -> Option<u64> {
        let to_ms = self.cutoff_ms.checked_sub(1).filter(|to_ms| *to_ms < stamped_ms)?;
        Some(to_ms.min(self.old_enough_ms(now_ms)?))
    }
}

/// Updates the given settings. This cancels a running round, which was planned under the old ones. It may have freed
/// nothing, so no reclamation is awaited.
pub(crate) fn set(
    tx: &mut Tx<'_>,
    enabled: Option<bool>,
    min_age_ms: Option<u64>,
) -> Result<Reply, Refusal> {
    if min_age_ms.is_some_and(|min_age_ms| min_age_ms > MAX_TTL_MS) {
        return Err(bad(format!("a minimum age is at most {MAX_TTL_MS} ms")));
    }
    let (oldest, current) = (tx.oldest()?, tx.eviction()?);
    let oldest = Oldest { is_enabled: enabled.unwrap_or(oldest.is_enabled), ..oldest };
    let min_age_ms = min_age_ms.unwrap_or(current.min_age_ms);
    let unchanged = oldest == tx.oldest()? && min_age_ms == current.min_age_ms;
    let changed = Eviction { min_age_ms, cutoff_ms: 0, waiting: None, ..current };
    store(tx, Some(oldest), if unchanged { current } else { changed })
}

/// Applies a step, if the eviction state still has this version.
pub(crate) fn step(tx: &mut Tx<'_>, version: u64, step: EvictStep) -> Result<Reply, Refusal> {
    let current = tx.eviction()?;
    if version != current.version {
        return Err(bad("eviction has changed since this step was decided".to_owned()));
    }
    match step {
        EvictStep::Begin { before_ms, node, held } => {
            let oldest = tx.oldest()?;
            if !oldest.is_enabled || current.is_running() {
                return Err(bad("eviction is disabled, or a round is running".to_owned()));
            }
            // Messages that are sent from now on are never covered.
            let cutoff_ms = before_ms.min(tx.now_ms());
            let oldest = Oldest { before_ms: oldest.before_ms.max(cutoff_ms), ..oldest };
            let (rounds, waiting) = (current.rounds + 1, Some(Shortage { node, held }));
            store(tx, Some(oldest), Eviction { rounds, cutoff_ms, waiting, ..current })
        }
        EvictStep::Finish => store(tx, None, Eviction { cutoff_ms: 0, ..current }),
        EvictStep::Recovered => {
            store(tx, None, Eviction { cutoff_ms: 0, waiting: None, ..current })
        }
    }
}

fn bad(why: String) -> Refusal {
    Rejection::BadRequest(why).into()
}

fn store(tx: &mut Tx<'_>, oldest: Option<Oldest>, eviction: Eviction) -> Result<Reply, Refusal> {
    if let Some(oldest) = oldest {
        metadata::put(tx, store::keys::metadata(&MetadataKey::Oldest), Some(oldest.to_metadata()))?;
    }
    let eviction = Eviction { version: eviction.version + 1, ..eviction };
    metadata::put(tx, keys::eviction(), Some(codec::encode(&eviction).into()))?;
    Ok(Reply::Done)
}
