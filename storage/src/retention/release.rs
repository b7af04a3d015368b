//! Changes a conversation's retention, and purges the oldest messages that it no longer keeps. Public names call
//! purging *release*.

use super::limits::{RELEASE_STEP, RELEASED_PER_COMMAND};
use super::model::{Released, Retention};
use super::policy::{Backlogs, DeletionPolicy, Reasons};
use super::retained::Retained as _;
use super::{ages, expiry, keys};
use crate::command::{Actor, Command, Rejection, Reply};
use crate::conversations::update::notify_changed;
use crate::conversations::{ConversationKind, ConversationRecord};
use crate::files::holders;
use crate::legal_holds::{Loss, copies};
use crate::limits::MAX_TRIMS;
use crate::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use crate::members::rights::{Action, permit};
use crate::messages::Message;
use crate::messages::send::check_ttl;
use crate::model::ConversationId;
use crate::planted::Bug;
use crate::retention::default;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;
use crate::store::records::State;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::{Fault, planted, reactions, threads, version};

/// The progress of a scan of all conversations.
#[derive(Debug, Default)]
pub struct ReleaseSearch {
    /// The last conversation scanned.
    after: Option<ConversationId>,
    ended: bool,
    reasons: Reasons,
    backlogs: Backlogs,
    /// Conversations per step, if not [`RELEASE_STEP`].
    step: Option<usize>,
    /// The conversation that had more to purge than one step covers, and its first sequence at that time.
    unfinished: Option<(ConversationId, u64)>,
}

impl ReleaseSearch {
    /// A scan for the messages that the running eviction round covers. The default scan uses retention.
    pub fn for_eviction() -> Self {
        Self { reasons: Reasons::Eviction, ..Self::default() }
    }

    /// A retention scan with this many conversations per step.
    pub fn in_steps_of(conversations: usize) -> Self {
        Self { step: Some(conversations), ..Self::default() }
    }

    /// The last ID scanned.
    pub fn position(&self) -> Option<&ConversationId> {
        self.after.as_ref()
    }

    /// Continues after the [position](Self::position) of an earlier search.
    pub fn resume(&mut self, position: Option<ConversationId>) {
        self.after = position;
    }

    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        self.ended
    }
}

/// The highest sequence that one scan step may purge in a conversation.
fn purgeable_to(
    policy: &DeletionPolicy<'_, View<'_>>,
    cache: &mut Backlogs,
    id: &ConversationId,
    record: &ConversationRecord,
) -> Result<u64, Fault> {
    let gone_to = record.gone_to();
    if policy.messages_to(id, record, gone_to + 1, Some(cache))? == gone_to {
        return Ok(gone_to);
    }
    if planted::is(Bug::StaleRelease)
        && matches!(record.retention, Retention::UntilDelivered { .. })
    {
        return Ok(record.tail);
    }
    // The cache may be stale, so recheck without it.
    policy.messages_to(id, record, gone_to + MAX_TRIMS as u64 * RELEASED_PER_COMMAND, None)
}

/// Changes a conversation's retention, including for existing messages. A user of a direct conversation shortens it only for
/// later ones, since the earlier ones are also the other user's.
pub(crate) fn retain(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    requested: Retention,
) -> Result<Reply, Refusal> {
    check_ttl(requested.ttl_ms())?;
    let (head, _) = permit(tx, actor.user(), conversation, Action::SetRetention)?;
    let members = tx.member_set(conversation)?.len();
    check_member_count(requested, members)?;
    let by_backend = actor.user().is_none() || tx.ledger.by_backend;
    default::check_change(tx, by_backend)?;
    let spares_earlier = !tx.before(version::SAFE_DEFAULTS)
        && !by_backend
        && head.kind == ConversationKind::Direct
        && members > 1
        && head.tail > head.gone_to;
    let retention = if spares_earlier { at_least(head.retention, requested)? } else { requested };
    let new_ttl_ms = requested.ttl_ms().filter(|_| retention != requested);
    default::record_choice(tx, conversation, requested, by_backend)?;
    store_retention(tx, conversation, retention, new_ttl_ms)?;
    Ok(Reply::Done)
}

/// Stores a conversation's retention and the lifetime of its new messages, and tells its members of a change.
pub(crate) fn store_retention(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    retention: Retention,
    new_ttl_ms: Option<u64>,
) -> Result<(), Fault> {
    let slot = tx.conversation_slot(conversation)?;
    let mut record = tx.hot.active.conversations[slot].record.clone();
    if (record.retention, record.new_ttl_ms) == (retention, new_ttl_ms) {
        return Ok(());
    }
    record.new_ttl_ms = new_ttl_ms;
    if record.retention != retention {
        replace_retention(tx, conversation, &mut record, retention)?;
    }
    tx.load_members(slot)?;
    tx.write(|to| {
        to.change_conversation(slot, |stored| *stored = record);
        notify_changed(to, slot);
    });
    Ok(())
}

/// The retention closest to `requested` that keeps each message as long as `current` does.
fn at_least(current: Retention, requested: Retention) -> Result<Retention, Rejection> {
    use Retention::{Forever, Ttl, UntilDelivered};
    Ok(match (current, requested) {
        (UntilDelivered { ttl_ms: current }, UntilDelivered { ttl_ms }) => {
            UntilDelivered { ttl_ms: ttl_ms.max(current) }
        }
        (_, UntilDelivered { .. }) => {
            let reason = "`until_delivered` would delete the other user's earlier messages, so only the backend sets it now";
            return Err(Rejection::Forbidden(reason.to_owned()));
        }
        (Forever, _) | (_, Forever) => Forever,
        (Ttl { ttl_ms: current } | UntilDelivered { ttl_ms: current }, Ttl { ttl_ms }) => {
            Ttl { ttl_ms: ttl_ms.max(current) }
        }
    })
}

/// Changes the retention in a copy of a conversation's record.
fn replace_retention(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    record: &mut ConversationRecord,
    retention: Retention,
) -> Result<(), Fault> {
    // Expired messages stay expired.
    let state = &tx.ledger.state;
    let shown_ms = state.shown_ms();
    let cutoff_ms =
        record.retention.ttl_ms().filter(|ttl_ms| !state.is_out_of_order(*ttl_ms, shown_ms));
    let cutoff_ms = cutoff_ms.and_then(|ttl_ms| shown_ms.checked_sub(ttl_ms));
    let first = tx.first_after(conversation, record.gone_to() + 1, record.tail, cutoff_ms)?;
    let Released { places, to, former } = record.released;
    let former = former.or(record.retention.ttl_ms().map(|ttl_ms| (record.tail, ttl_ms)));
    // If retention was unlimited until now, all stored lifetimes were set by senders, regardless of later settings.
    let former = former.or((!tx.before(version::EVICTION)).then_some((0, 0)));
    record.released = Released { places, to: to.max(first - 1), former };
    if matches!(record.retention, Retention::UntilDelivered { .. })
        && !tx.before(version::DELIVERED_MESSAGES)
    {
        metadata::put_value(tx, keys::delivered_to(conversation), Some(&record.gone_to()))?;
    }
    record.retention = retention;
    Ok(())
}

/// Rejects `UntilDelivered` retention for too many members.
pub(crate) fn check_member_count(retention: Retention, members: usize) -> Result<(), Rejection> {
    let awaits_delivery = matches!(retention, Retention::UntilDelivered { .. });
    let max = if awaits_delivery { MAX_MEMBERS_TOLD_OF_CHANGES } else { usize::MAX };
    check_size(
        "members of a conversation that keeps messages until they are delivered",
        members,
        max,
    )
}

/// Releases a conversation's messages up to this one, as far as its retention or the running eviction round allows
/// it now, and records when they were sent.
pub(crate) fn release_due(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    to: u64,
) -> Result<Reply, Refusal> {
    let state = &tx.ledger.state;
    let missing = || Rejection::NotFound("conversation".to_owned());
    let record = tx.conversation(conversation)?.ok_or_else(missing)?;
    let last = to.min(record.tail).min(record.head() + (RELEASED_PER_COMMAND - 1));
    let policy = DeletionPolicy::new(&*tx, state, Reasons::All, state.settled_ms())?;
    let to = match record.retention {
        Retention::UntilDelivered { .. } if planted::is(Bug::StaleRelease) => last,
        _ => policy.messages_to(conversation, &record, last, None)?,
    };
    // The newest message keeps its slot, and so its time.
    let last_removed = to.min(record.tail.saturating_sub(1));
    if last_removed >= record.head() {
        let released = tx.messages(conversation, record.head(), last_removed)?;
        let marks = ages::with_purged(&*tx, conversation, &released)?;
        metadata::put(tx, keys::purged_send_times(conversation), Some(marks))?;
    }
    release(tx, conversation, to)
}

/// Removes the content and slots of messages up to the given one, within the limit of one command.
pub(crate) fn release(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    to: u64,
) -> Result<Reply, Refusal> {
    let missing = || Rejection::NotFound("conversation".to_owned());
    let head = tx.head(conversation)?.ok_or_else(missing)?;
    let to = to.min(head.tail).min(head.first + (RELEASED_PER_COMMAND - 1));
    if to < head.first {
        return Ok(Reply::Done);
    }
    let mut purged = tx.messages(conversation, head.first, to)?;
    copies::keep(tx, conversation, &purged, Loss::Released)?;
    // The newest message keeps its slot.
    let newest = if to == head.tail { purged.pop() } else { None };
    for message in purged.iter().chain(&newest) {
        reactions::forget(tx, conversation, message)?;
        expiry::forget(tx, conversation, message)?;
        holders::release_oldest(tx, (conversation, &head), message)?;
    }
    purged.iter().try_for_each(|old| crate::sites::copies::forget(tx, conversation, old))?;
    for seq in [head.first, to] {
        tx.load_endings(conversation, seq)?;
    }
    let slot = tx.conversation_slot(conversation)?;
    tx.write(|writer| {
        writer.release(slot, &purged, to);
        if let Some(newest) = newest.as_ref().filter(|newest| newest.has_content()) {
            writer.replace(slot, newest, newest.emptied());
        }
    });
    purged.iter().chain(&newest).try_for_each(|old| threads::forget(tx, conversation, old))?;
    Ok(Reply::Done)
}

impl View<'_> {
    pub(crate) fn state(&self) -> State {
        self.in_hot(|hot| hot.state.clone())
    }

    /// The newest message that was released when a conversation last left `UntilDelivered`, or 0. Devices may hold the only
    /// copies up to it, also those that never saw that retention.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn delivered_to(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
    ) -> Result<u64, Fault> {
        if record.gone_to() == record.deleted_to() {
            return Ok(0);
        }
        let to = self.decoded_or_default("the last delivered message", &keys::delivered_to(id))?;
        Ok(if to > record.deleted_to() { to } else { 0 })
    }

    /// Scans the next conversations. Returns the commands that release what is due at `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn needless(&self, search: &mut ReleaseSearch, now_ms: u64) -> Result<Vec<Command>, Fault> {
        let state = self.state();
        let policy = DeletionPolicy::new(self, &state, search.reasons, now_ms)?;
        let step = search.step.unwrap_or(RELEASE_STEP);
        let ids = self.stored_conversations(search.after.as_ref(), step)?;
        search.ended = ids.len() < step;
        let mut commands = Vec::new();
        let default = default::stored(self)?.filter(|_| search.reasons == Reasons::Settings);
        for id in ids {
            let record = Lookup::conversation(self, &id)?;
            if let Some((default, record)) = default.zip(record.as_ref())
                && default.changes(self, &id, record)?
            {
                commands.push(Command::FollowDefault { conversation: id.clone() });
            } else if let Some(record) = record {
                let to = purgeable_to(&policy, &mut search.backlogs, &id, &record)?;
                if to > record.gone_to()
                    || search.reasons == Reasons::Settings
                        && self.has_purgeable_data(&id, &record, to)?
                {
                    let steps = (to + 1 - record.head()).div_ceil(RELEASED_PER_COMMAND);
                    let release = Command::ReleaseDue { conversation: id.clone(), to };
                    commands.extend((0..steps).map(|_| release.clone()).take(MAX_TRIMS));
                    // The next step goes on with it, as long as the commands take effect.
                    let position = (id.clone(), record.head());
                    if steps >= MAX_TRIMS as u64
                        && search.unfinished.replace(position.clone()) != Some(position)
                    {
                        search.ended = false;
                        break;
                    }
                }
            }
            search.after = Some(id);
            if self.is_step_over(&commands) {
                search.ended = false;
                break;
            }
        }
        Ok(commands)
    }

    /// Whether the deleted messages up to `to` still use storage: a tombstone, or the newest one's content and files.
    pub(super) fn has_purgeable_data(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        to: u64,
    ) -> Result<bool, Fault> {
        Ok(match to.checked_sub(record.head()) {
            None => false,
            Some(0) if to == record.tail => {
                self.messages(id, to, to)?.iter().any(Message::has_content)
            }
            Some(_) => true,
        })
    }

    /// How many more messages a different retention would delete at `now_ms`; `None` if the conversation does not exist.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn would_release(
        &self,
        id: &ConversationId,
        retention: Retention,
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(None) };
        let first = self.first_visible(id, &record, now_ms)?;
        let cutoff_ms = retention.ttl_ms().and_then(|ttl_ms| now_ms.checked_sub(ttl_ms));
        let to = self.first_after(id, first, record.tail, cutoff_ms)? - 1;
        let changed = ConversationRecord {
            retention,
            released: Released { to, ..record.released },
            ..record
        };
        let state = self.state();
        let policy = DeletionPolicy::new(self, &state, Reasons::Settings, now_ms)?;
        Ok(Some(policy.messages_to(id, &changed, changed.tail, None)? + 1 - first))
    }
}
