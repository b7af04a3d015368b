//! Applies the hub's conversations at a site.
//!
//! The hub's messages arrive in the hub's order. A site remembers how far it has come in each conversation, so it notices a gap
//! and asks for a fill. State is ignored for a message with an unconfirmed request, and asked for again afterwards.

pub(super) mod header;
pub(super) mod members;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub(crate) use self::members::forget_stay;
use super::copies::{self, NewCopy};
use super::{
    Arrival, Content, Header, MAX_LISTED, MessageCopy, MessageId, MessageState, Origin, Want, keys,
    listed, outbox, positions, rejection_of, roster, wants,
};
use crate::command::Rejection;
use crate::conversations::create::{self, NewConversation};
use crate::conversations::{ConversationKind, delete};
use crate::files::awaited;
use crate::governance::{GovernanceLookup as _, Switch};
use crate::members::query::MemberLookup as _;
use crate::messages::Message;
use crate::messages::revise::{recall, visible_message};
use crate::messages::send::record_outsider;
use crate::model::{ConversationId, SiteId};
use crate::planted::Bug;
use crate::reactions::{self, Reacting};
use crate::retention::release::store_retention;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::threads::IndexEntries;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, planted};

/// A conversation, and the site's name.
type At<'a> = (&'a ConversationId, &'a SiteId);

/// What a site has of a conversation, in the hub's sequences.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holding {
    /// The first message that came down; 0 before that.
    pub first: u64,
    /// The last message that came down or was skipped.
    pub last: u64,
    /// Whether its first fill is under way, in which the site's order is the hub's.
    pub is_new: bool,
    /// Whether a restored hub has lost it. It is then read-only.
    pub is_orphan: bool,
    /// The first and last message whose copies may differ from the hub's, which could not send them. Each repair has these whole.
    pub withheld: Option<(u64, u64)>,
    /// The last message that was skipped, which nobody has read here.
    pub skipped_to: u64,
    /// The site's sequence at which the [run](super::positions) of `last` begins.
    pub run: u64,
    /// Whether a legal hold covers it.
    pub is_held: bool,
}

impl Holding {
    /// Where a repair begins, if the site has any message.
    pub(super) fn oldest(self) -> Option<u64> {
        let first = (self.first > 0).then_some(self.first);
        first.into_iter().chain(self.withheld.map(|(from, _)| from)).min()
    }
}

pub(super) fn holding(store: &impl Lookup, id: &ConversationId) -> Result<Option<Holding>, Fault> {
    store.decoded("what a site has of a conversation", &keys::holding(id))
}

pub(super) fn held_conversations(store: &impl Lookup) -> Result<Vec<ConversationId>, Fault> {
    let records = store.metadata_after(keys::holdings(), &[], usize::MAX)?;
    records.into_iter().map(|record| Ok(metadata::with_trailing_id(record)?.0)).collect()
}

fn put(tx: &mut Tx<'_>, id: &ConversationId, holding: Holding) -> Result<(), Fault> {
    metadata::put_value(tx, keys::holding(id), Some(&holding))
}

fn change(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    edit: impl FnOnce(&mut Holding),
) -> Result<(), Fault> {
    let Some(mut holding) = holding(tx, id)? else { return Ok(()) };
    edit(&mut holding);
    put(tx, id, holding)
}

pub(super) fn is_dropping(tx: &Tx<'_>, id: &ConversationId) -> Result<bool, Fault> {
    Ok(matches!(wants::of(tx, id)?, Some(Want::Drop(_))))
}

/// The holding of a conversation that is not being dropped.
pub(super) fn live(tx: &Tx<'_>, id: &ConversationId) -> Result<Option<Holding>, Fault> {
    if is_dropping(tx, id)? { Ok(None) } else { holding(tx, id) }
}

pub(super) fn check_writable(tx: &Tx<'_>, id: &ConversationId) -> Result<(), Refusal> {
    let holding = holding(tx, id)?;
    if holding.is_some_and(|it| it.is_orphan) {
        let reason = "the hub has lost this conversation in a restore, so it is read-only";
        return Err(Rejection::Forbidden(reason.to_owned()).into());
    }
    // A send would start a direct conversation again while its members are still on their way.
    let is_arriving = holding.is_some_and(|it| it.is_new) && id.is_direct();
    if is_arriving || is_dropping(tx, id)? { Err(Rejection::needs_hub().into()) } else { Ok(()) }
}

/// Records a conversation that a site's own write may have created, and in which the site's order may now differ.
pub(super) fn hold_own(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    match holding(tx, id)? {
        Some(held) if !held.is_new => Ok(()),
        held => put(tx, id, Holding { is_new: false, ..held.unwrap_or_default() }),
    }
}

pub(super) fn end_fill(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    change(tx, id, |it| it.is_new = false)
}

pub(super) fn orphan(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    // Its members were deleted before it went up, or have not arrived, so nobody here will ever read it.
    if !id.is_derived() && live(tx, id)?.is_some() && tx.member_set(id)?.len() == 0 {
        return begin_drop(tx, id);
    }
    positions::forget(tx, id)?;
    // The next message starts a pair's conversation again.
    change(tx, id, |it| *it = Holding { is_orphan: !id.is_derived(), ..Holding::default() })
}

pub(super) fn forget_sequences(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    positions::forget(tx, id)?;
    change(tx, id, |it| *it = Holding { first: 0, last: 0, skipped_to: 0, is_new: false, ..*it })
}

pub(super) fn withhold(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    (from, to): (u64, u64),
) -> Result<(), Fault> {
    change(tx, id, |it| {
        let (old_from, old_to) = it.withheld.unwrap_or((from, to));
        it.withheld = Some((from.min(old_from), to.max(old_to)));
    })
}

/// Returns how many messages it leaves out between those that the site has.
pub(super) fn skip(tx: &mut Tx<'_>, id: &ConversationId, to: u64) -> Result<u64, Fault> {
    let Some(old) = live(tx, id)?.filter(|it| it.last < to) else { return Ok(0) };
    put(tx, id, Holding { last: to, skipped_to: to, is_new: old.is_new && old.first == 0, ..old })?;
    Ok(if old.first == 0 { 0 } else { to - old.last })
}

pub(super) fn begin(tx: &mut Tx<'_>, at @ (id, _): At<'_>, header: Header) -> Result<(), Refusal> {
    match holding(tx, id)? {
        Some(held) if (1..=header.restarted_after).contains(&held.first) => begin_drop(tx, id)?,
        Some(held) => {
            put(tx, id, Holding { is_orphan: false, ..held })?;
            // Only the hub knows whether the messages here reached it before or after the deletion.
            let head = tx.require_conversation(id)?;
            if held.first == 0 && header.restarted_after > 0 && head.gone_to < head.tail {
                wants::put(tx, &Want::Past(id.clone(), head.gone_to + 1))?;
            }
        }
        None => {
            create_empty(tx, id, header.kind)?;
            listed::forget(tx, id)?;
            // Without a fill, its members follow at once.
            let is_new = wants::of(tx, id)?.is_some();
            put(tx, id, Holding { is_new, ..Holding::default() })?;
        }
    }
    describe(tx, at, header)
}

/// Creates a conversation without members, unless the site has its empty shell.
pub(super) fn create_empty(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    kind: ConversationKind,
) -> Result<(), Refusal> {
    let empty = NewConversation::empty(kind);
    match tx.head(id)? {
        None => drop(create::insert_conversation(tx, id, empty)?),
        Some(head) if head.deleted => drop(create::recreate(tx, id, empty)?),
        Some(_) => {}
    }
    Ok(())
}

pub(super) fn describe(tx: &mut Tx<'_>, at @ (id, _): At<'_>, new: Header) -> Result<(), Refusal> {
    let Some(held) = live(tx, id)? else { return Ok(()) };
    put(tx, id, Holding { is_held: new.is_held, ..held })?;
    let pinned = new.pinned.iter().filter_map(|pin| copies::find(tx, at, pin).transpose());
    let pinned = pinned.map(|it| it.map(|message| message.seq)).collect::<Result<_, _>>()?;
    members::remove_early(tx, id, &new.banned)?;
    let (retention, new_ttl_ms) = (new.retention, new.new_ttl_ms);
    header::store(tx, id, new, Some(pinned))?;
    Ok(store_retention(tx, id, retention, new_ttl_ms)?)
}

pub(super) fn message(
    tx: &mut Tx<'_>,
    at @ (id, _): At<'_>,
    MessageCopy { seq, id: message_id, state }: MessageCopy,
    arrival: Arrival,
) -> Result<(), Fault> {
    let Some(held) = live(tx, id)? else {
        // An import leaves no event, so its conversation arrives with its first later message.
        let is_unannounced = arrival == Arrival::InOrder && wants::of(tx, id)?.is_none();
        return if is_unannounced { wants::fill(tx, id, None, None) } else { Ok(()) };
    };
    let is_due = arrival == Arrival::InOrder && seq > held.last;
    let is_next = is_due && seq == held.last + 1;
    let known = copies::find(tx, at, &message_id)?;
    let mut stored_as = known.as_ref().map(|it| it.seq);
    if let MessageState::Written { sender, written_at_ms, content } = state {
        // The hub has refused the recall. A tombstone stays one, so the message returns as the newest,
        // unless that would show it to a member who may not read it.
        let returns = arrival == Arrival::Asked
            && content.is_some()
            && known.as_ref().is_some_and(Message::is_recalled)
            && !members::is_hidden_from_any(tx, id, seq)?;
        match known {
            Some(old) if returns && outbox::is_unconfirmed(tx, id, old.seq)? => {
                wants::put(tx, &Want::Message(id.clone(), old.seq))?;
            }
            Some(old) if !returns => {
                // If the site has it from before a restore of the hub, the hub may have lost its reactions.
                if is_next && old.more.as_ref().is_some_and(|more| !more.reactions.is_empty()) {
                    wants::put(tx, &Want::Message(id.clone(), old.seq))?;
                }
                update(tx, id, &old, content, arrival)?;
            }
            _ if is_next || returns => {
                let deletion = tx.deletion(&sender)?;
                let copy = NewCopy {
                    sender: deletion.as_ref().map_or(&sender, |it| &it.successor),
                    origin: Origin { id: message_id, written_at_ms, is_refused: false },
                    content: content
                        .filter(|_| deletion.as_ref().is_none_or(|it| it.keeps_messages)),
                    source: &SiteId::hub(),
                    at_ms: arrival_ms(tx, id, held.is_new.then_some(written_at_ms))?,
                    hidden_to: 0,
                };
                copies::append(tx, at, copy)?;
                stored_as = tx.head(id)?.map(|head| head.tail);
            }
            _ => {}
        }
    }
    if let Some(local) = stored_as.filter(|_| is_next) {
        let run = positions::record(tx, (id, held), (local, seq))?;
        let first = if held.first == 0 { seq } else { held.first };
        put(tx, id, Holding { first, last: seq, run, ..held })
    } else if is_due {
        wants::fill(tx, id, Some(seq), None)
    } else {
        Ok(())
    }
}

/// History keeps its times, as far as they stay in order, which retention needs.
fn arrival_ms(tx: &Tx<'_>, id: &ConversationId, history_ms: Option<u64>) -> Result<u64, Fault> {
    let (Some(history_ms), Some(head)) = (history_ms, tx.head(id)?) else { return Ok(tx.now_ms()) };
    let previous = if head.tail == 0 { None } else { tx.messages(id, head.tail, head.tail)?.pop() };
    Ok(history_ms.max(previous.map_or(0, |it| it.at_ms)).min(tx.now_ms()))
}

/// The message, if it is shown and has no unconfirmed request. With one, its state is wanted later.
fn settled(tx: &mut Tx<'_>, id: &ConversationId, seq: u64) -> Result<Option<Message>, Fault> {
    if outbox::is_unconfirmed(tx, id, seq)? && !planted::is(Bug::StateOverUnconfirmed) {
        return wants::put(tx, &Want::Message(id.clone(), seq)).map(|()| None);
    }
    shown(tx, id, seq)
}

pub(super) fn shown(tx: &Tx<'_>, id: &ConversationId, seq: u64) -> Result<Option<Message>, Fault> {
    Ok(tx.head(id)?.map(|head| visible_message(tx, id, &head, seq)).transpose()?.flatten())
}

fn update(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    old: &Message,
    content: Option<Box<Content>>,
    arrival: Arrival,
) -> Result<(), Fault> {
    let Some(content) = content else {
        // A recall is final.
        return shown(tx, id, old.seq)?.map_or(Ok(()), |old| recall(tx, id, &old, old.recalled()));
    };
    let Some(mut old) = settled(tx, id, old.seq)? else { return Ok(()) };
    if arrival == Arrival::Asked {
        // The hub may have rewritten it, or have lacked what it refers to.
        let mut new = Message { content_type: content.content_type, ..old.clone() };
        if let Some(more) = &mut new.more {
            more.extras.reply_to.take_if(|_| content.reply_to.is_none());
            more.extras.thread.take_if(|_| content.thread.is_none());
        }
        if new.thread() != old.thread() {
            IndexEntries::of(&old).map_or(Ok(()), |entries| entries.set(tx, id, false))?;
        }
        if new != old {
            copies::revise(tx, id, &old, new)?;
            old = shown(tx, id, old.seq)?.unwrap_or(old);
        }
    }
    // A bridge attaches its file later.
    if old.files().is_empty() && !content.files.is_empty() {
        let mut new = old.clone();
        let files = awaited::attach(tx, (id, old.seq), &content.files, (&SiteId::hub(), None))?;
        new.more.get_or_insert_default().extras.files = files;
        copies::revise(tx, id, &old, new)?;
        old = shown(tx, id, old.seq)?.unwrap_or(old);
    }
    copies::edit(tx, id, &old, content.text)
}

pub(super) fn reactions(
    tx: &mut Tx<'_>,
    at @ (id, _): At<'_>,
    message: &MessageId,
    users: Vec<Reacting>,
    is_complete: bool,
) -> Result<(), Fault> {
    let (Some(_), Some(found)) = (live(tx, id)?, copies::find(tx, at, message)?) else {
        return Ok(());
    };
    let Some(message) = settled(tx, id, found.seq)? else { return Ok(()) };
    let mut wanted = BTreeMap::from_iter(users);
    if is_complete {
        for user in reactions::users(tx, id, &message)? {
            wanted.entry(user).or_default();
        }
    }
    let slot = tx.conversation_slot(id)?;
    // A whole list tells the members once.
    let tells_each = wanted.len() == 1;
    let before = tx.ledger.state.digest;
    for (user, texts) in wanted {
        let Some(message) = shown(tx, id, found.seq)? else { break };
        if tx.deletion(&user)?.is_some() {
            continue;
        }
        if tx.membership(&user, id)?.is_none() {
            record_outsider(tx, &user, (id, slot))?;
        }
        let own = reactions::texts_of(tx, &user, id, &message)?;
        let removed = own.iter().filter(|it| !texts.contains(it)).map(|it| (it, false));
        for (text, on) in
            removed.chain(texts.iter().filter(|it| !own.contains(it)).map(|it| (it, true)))
        {
            let Some(message) = shown(tx, id, found.seq)? else { break };
            // Refused reactions may have used up the message's slots here.
            let _ = rejection_of(reactions::store(
                tx,
                (&user, id),
                &message,
                (text.clone(), on),
                tells_each,
            ))?;
        }
    }
    if !tells_each
        && tx.ledger.state.digest != before
        && let Some(message) = shown(tx, id, found.seq)?
    {
        tx.load_members(slot)?;
        tx.write(|to| to.revise(slot, &message, message.clone()));
    }
    Ok(())
}

pub(super) fn begin_drop(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    if holding(tx, id)?.is_some() { wants::put(tx, &Want::Drop(id.clone())) } else { Ok(()) }
}

/// Removes the next members of a group that is being dropped.
pub(super) fn dismiss(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Refusal> {
    if !is_dropping(tx, id)? || id.is_derived() {
        return Ok(());
    }
    let leaving = tx.members_after(id, None, MAX_LISTED)?.into_iter().map(|(user, _)| user);
    members::remove(tx, id, &leaving.collect(), false)
}

/// Takes the next step of a drop. A group stays as an empty shell, which a later fill uses again.
pub(super) fn purge(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Refusal> {
    if !is_dropping(tx, id)? || outbox::first_unconfirmed(tx, id)?.is_some() {
        return Ok(());
    }
    if id.is_derived() {
        delete::delete(tx, id)?;
    } else {
        dismiss(tx, id)?;
        if tx.member_set(id)?.len() > 0 {
            return Ok(());
        }
        // The list has left it out while the site held it.
        if tx.controls(id)?.is_on(Switch::Listed) || roster::hub_settings(tx)?.listing > 0 {
            wants::put(tx, &Want::Listed(None))?;
        }
        header::clear(tx, id)?;
        let slot = tx.conversation_slot(id)?;
        tx.write(|to| {
            // The scan for retention frees the space.
            to.change_conversation(slot, |record| record.released.to = record.tail);
            let tail = to.active.conversations[slot].record.tail;
            to.record_messages(slot, 1, tail, true);
            to.journals.fewer_unread.push(id.clone(), to.thresholds);
        });
    }
    positions::forget(tx, id)?;
    metadata::put(tx, keys::holding(id), None)?;
    wants::remove(tx, &Want::Drop(id.clone()))?;
    // What came for it during the drop was ignored.
    Ok(wants::fill(tx, id, None, None)?)
}

#[cfg(test)]
mod tests {
    use super::Holding;
    use crate::codec::encode;

    #[test]
    fn a_holding_keeps_its_bytes() {
        let (withheld, skipped_to, run) = (Some((4, 5)), 6, 7);
        let holding = Holding {
            first: 2,
            last: 3,
            is_new: true,
            is_orphan: false,
            withheld,
            skipped_to,
            run,
            is_held: true,
        };
        assert_eq!(encode(&holding), [1, 2, 3, 1, 0, 1, 4, 5, 6, 7, 1]);
    }
}
