//! Finding queues that exceed their limits, and removing their oldest items.

use super::ages::SendTimeBound;
use super::limits::{TRIM_STEP, TRIM_STEP_USERS};
use super::model::RetentionLimits;
use super::policy::{DeletionPolicy, Reasons};
use super::{ages, keys, policy};
use crate::command::{Command, Rejection, Reply};
use crate::limits::{MAX_PAGE, STEP_COMMANDS};
use crate::model::UserId;
use crate::queues::item::SpanContent;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, metadata};
use crate::{Fault, store, streams};

/// Consecutive items scanned for a message before the search switches to sampling.
const SCANNED_ITEMS: u64 = 2 * TRIM_STEP;

/// The progress of a scan of all queues.
#[derive(Debug, Default)]
pub struct TrimSearch {
    /// The last user scanned.
    after: Option<UserId>,
    ended: bool,
    reasons: Reasons,
}

impl TrimSearch {
    /// A scan for the items that the running eviction round covers. The default scan uses the queue limits.
    pub fn for_eviction() -> Self {
        Self { reasons: Reasons::Eviction, ..Self::default() }
    }

    /// The last ID scanned.
    pub fn position(&self) -> Option<&UserId> {
        self.after.as_ref()
    }

    /// Continues after the [position](Self::position) of an earlier search.
    pub fn resume(&mut self, position: Option<UserId>) {
        self.after = position;
    }

    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

/// Advances a queue's head towards `head`, within the limit of one command.
pub(crate) fn trim(tx: &mut Tx<'_>, user: &UserId, head: u64) -> Result<Reply, Refusal> {
    let record = tx.user(user)?.ok_or_else(|| Rejection::NotFound("user".to_owned()))?;
    let first = head.min(record.tail + 1).min(record.head + TRIM_STEP);
    if first > record.head {
        remove_before(tx, user, record.head, first)?;
    }
    Ok(Reply::Done)
}

/// Like [`trim`], but only as far as the queue's limits or the running eviction round now allow.
pub(crate) fn trim_due(tx: &mut Tx<'_>, user: &UserId, head: u64) -> Result<Reply, Refusal> {
    let state = &tx.ledger.state;
    let head = DeletionPolicy::new(&*tx, state, Reasons::All, state.settled_ms())?
        .queue_head(user, head)?;
    trim(tx, user, head)
}

/// Takes the references before `first` out of a queue that begins at `head`.
pub(crate) fn remove_before(
    tx: &mut Tx<'_>,
    owner: &UserId,
    head: u64,
    first: u64,
) -> Result<(), Fault> {
    let slot = tx.user_slot(owner)?;
    if first - 1 > tx.hot.active.users[slot].record.tail {
        tx.write(|to| to.seal(slot));
    }
    let spans = tx.written_spans(owner, head, first - 1)?;
    tx.write(|to| to.trim_queue(slot, &spans, first));
    for span in spans.iter().filter(|span| span.last() < first) {
        if let SpanContent::StreamSpan(runs) = &span.content {
            streams::apply::release(tx, runs)?;
        }
    }
    Ok(())
}

impl View<'_> {
    /// A user's queue limits.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn retention_limits(&self, user: &UserId) -> Result<RetentionLimits, Fault> {
        policy::configured_limits(self, user)
    }

    /// Scans the next queues. Returns the commands that trim them to their limits at `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn overfull(&self, search: &mut TrimSearch, now_ms: u64) -> Result<Vec<Command>, Fault> {
        let state = self.state();
        let policy = DeletionPolicy::new(self, &state, search.reasons, now_ms)?;
        let after = search.after.as_ref();
        let scans_all_users =
            search.reasons == Reasons::Eviction || self.metadata(&MetadataKey::Queues)?.is_some();
        let users = match scans_all_users {
            true => self.users_after(after, TRIM_STEP_USERS)?,
            false => self.users_with_own_limits(after, TRIM_STEP_USERS)?,
        };
        search.ended = users.len() < TRIM_STEP_USERS;
        let mut commands = Vec::new();
        for user in users {
            let (first, head) = self.trim_range(&policy, &user, self.retention_limits(&user)?)?;
            for _ in 0..(head - first).div_ceil(TRIM_STEP) {
                if commands.len() == STEP_COMMANDS {
                    // The next step goes on with this user.
                    search.ended = false;
                    return Ok(commands);
                }
                commands.push(Command::TrimDue { user: user.clone(), head });
            }
            search.after = Some(user);
            if self.is_step_over(&commands) {
                search.ended = false;
                break;
            }
        }
        Ok(commands)
    }

    /// How many items a user's queue would lose at `now_ms` under these limits.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn would_trim(
        &self,
        user: &UserId,
        limits: RetentionLimits,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let state = self.state();
        let policy = DeletionPolicy::new(self, &state, Reasons::Settings, now_ms)?;
        self.trim_range(&policy, user, limits).map(|(first, head)| head - first)
    }

    /// Like [`Self::would_trim`], for each of the next queues without limits of their own.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn would_trim_next(
        &self,
        search: &mut TrimSearch,
        limits: RetentionLimits,
        now_ms: u64,
    ) -> Result<Vec<u64>, Fault> {
        let mut users = self.users_after(search.after.as_ref(), TRIM_STEP_USERS)?;
        search.ended = users.len() < TRIM_STEP_USERS;
        let mut counts = Vec::new();
        for user in &users {
            if self.metadata(&MetadataKey::Queue(user.clone()))?.is_none() {
                counts.push(self.would_trim(user, limits, now_ms)?);
            }
        }
        search.after = users.pop();
        Ok(counts)
    }

    /// The next users, in the order of their ids.
    pub fn users_after(&self, after: Option<&UserId>, limit: usize) -> Result<Vec<UserId>, Fault> {
        self.ids_after(store::keys::Table::User, after.map(store::keys::user), limit)
    }

    /// The next users who have their own queue limits.
    fn users_with_own_limits(
        &self,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<UserId>, Fault> {
        let after = after
            .map(|user| store::keys::metadata(&MetadataKey::Queue(user.clone())))
            .unwrap_or_default();
        let entries = self.metadata_after(keys::all_queue_limits(), &after, limit)?;
        entries.into_iter().map(|value| Ok(metadata::with_trailing_id(value)?.0)).collect()
    }

    /// A queue's current head, and its head after trimming to these limits.
    fn trim_range(
        &self,
        policy: &DeletionPolicy<'_, Self>,
        user: &UserId,
        limits: RetentionLimits,
    ) -> Result<(u64, u64), Fault> {
        let Some(record) = self.user(user)?.filter(|_| !user.is_feed()) else { return Ok((0, 0)) };
        let (mut low, cutoff_ms) = policy.queue_limits(record, limits);
        let Some(cutoff_ms) = cutoff_ms else { return Ok((record.head, low)) };
        // The oldest item is usually new enough.
        let (mut middle, mut high, mut is_first) = (low, record.tail + 1, true);
        while low < high {
            match self.next_message(policy, user, middle, high - 1)? {
                Some((seq, sent)) if sent.at_ms <= cutoff_ms => low = seq + 1,
                // Its time is only an upper bound: a later item may prove that it is old enough.
                Some((_, sent)) if !sent.is_exact && is_first => {}
                _ => high = middle,
            }
            (middle, is_first) = (low.midpoint(high), false);
        }
        Ok((record.head, low))
    }

    /// The first item in `from..=to` that is a message, and when that was sent. Items without a time of their own, such
    /// as who joined, go with the next message. Past [`SCANNED_ITEMS`] of those it only takes samples, and may find a later
    /// message: then the items stay until that one is old enough.
    fn next_message(
        &self,
        policy: &DeletionPolicy<'_, Self>,
        user: &UserId,
        mut from: u64,
        to: u64,
    ) -> Result<Option<(u64, SendTimeBound)>, Fault> {
        let (start, mut page) = (from, 8);
        while from <= to {
            let last = to.min(from + page - 1);
            for span in policy.remaining_spans(user, from, last)? {
                if let SpanContent::Messages { conversation, first_seq, .. } = &span.content {
                    return Ok(Some((
                        span.first,
                        ages::send_time_bound(self, conversation, *first_seq)?,
                    )));
                }
            }
            page = (4 * page).min(MAX_PAGE as u64);
            let scanned = last + 1 - start;
            from = match scanned < SCANNED_ITEMS {
                true => last + 1,
                false => (last + scanned).min(to.saturating_sub(page)).max(last) + 1,
            };
        }
        Ok(None)
    }
}
