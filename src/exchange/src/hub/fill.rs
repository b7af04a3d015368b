//! Serves what a site has asked for: fills of conversations, and the lists that find them.

use roost_storage::Fault;
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::ConversationId;
use roost_storage::relations::Relation;
use roost_storage::sites::{
    Arrival, Fill, Header, Holding, Item, MessageId, Progress, Stage, Subject, Want,
};
use roost_storage::store::View;

use super::page::{Page, Readable};
use crate::Ask;

/// A conversation arrives with at most so many earlier messages.
pub const HISTORY_MESSAGES: u64 = 500;
/// And with none that is older, in milliseconds.
pub const HISTORY_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
/// Records that are read at a time.
const STEP: usize = 100;
/// Open conversations in one item, each with up to some kilobytes of data.
const LISTED_STEP: usize = 16;

pub(super) fn serve(page: &mut Page<'_>, ask: &Ask) -> Result<(), Fault> {
    let view = page.view;
    let rest = match &ask.want {
        Want::Conversations(user, after) if page.is_reader(user) => {
            let ids = view.conversations_of(user, after.as_ref(), MAX_PAGE)?;
            let rest = ids
                .get(MAX_PAGE - 1)
                .map(|last| Want::Conversations(user.clone(), Some(last.clone())));
            ids.into_iter().for_each(|id| page.push(Item::Offer(id, None)));
            rest
        }
        Want::Relations(user, after) if page.is_reader(user) => {
            let (mut relations, more) = view.relations(user, after.as_ref(), STEP)?;
            let last = relations.last().filter(|_| more).map(|(other, _)| other.clone());
            for (other, relation) in &mut relations {
                page.name(other);
                if page.is_deleted(other)? {
                    *relation = Relation::default();
                }
            }
            page.push(Item::Relations {
                user: user.clone(),
                after: after.clone(),
                relations,
                is_last: !more,
            });
            last.map(|last| Want::Relations(user.clone(), Some(last)))
        }
        Want::Users(after) => {
            let mut after = after.clone();
            loop {
                let users = view.users_after(after.as_ref(), STEP)?;
                after = users.get(STEP - 1).cloned();
                page.charge(STEP);
                users.into_iter().try_for_each(|user| page.push_user(user))?;
                if after.is_none() || page.is_full() {
                    break after.map(|last| Want::Users(Some(last)));
                }
            }
        }
        Want::Fill(id, fill) => conversation(page, id, fill.clone(), ask.holding)?,
        Want::Message(conversation, _) => {
            ask.id.iter().try_for_each(|id| message(page, conversation, id))?;
            None
        }
        Want::Past(conversation, _) => {
            if let Some(id) = &ask.id
                && view.seq_of(conversation, id)?.is_none()
                && page.open(conversation)?.is_some()
            {
                page.push(Item::Drop { conversation: conversation.clone(), is_deleted: false });
            }
            None
        }
        Want::Listed(after) => listed(page, after.clone())?,
        Want::State(subject, _) => {
            state(page, subject)?;
            None
        }
        Want::Conversations(..) | Want::Relations(..) | Want::Drop(_) | Want::Read(..) => None,
    };
    // Last, so that the site asks again after an interrupted answer.
    page.push(Item::Progress(Box::new(Progress { asked: ask.want.clone(), rest })));
    Ok(())
}

/// Adds the next open conversations, and returns what is left of them.
fn listed(page: &mut Page<'_>, mut after: Option<ConversationId>) -> Result<Option<Want>, Fault> {
    let (view, mut passed) = (page.view, after.clone());
    while !page.is_full() {
        let ids = view.listed_after(passed.as_ref(), LISTED_STEP)?;
        let (is_last, mut conversations) = (ids.len() < LISTED_STEP, Vec::new());
        for id in ids {
            if let Some(record) = view.conversation(&id)?
                && page.may_find(&id)?
            {
                let header = view.header((&id, &record), |user| page.is_person(user))?;
                let header = Header { pinned: Vec::new(), is_held: false, ..header };
                conversations.push((id.clone(), header, view.member_count(&id)? as u64));
            }
            passed = Some(id);
        }
        let last = conversations.last().map(|(id, ..)| id.clone());
        if last.is_some() || is_last {
            page.push(Item::Listed {
                after: std::mem::replace(&mut after, last),
                conversations,
                is_last,
            });
        }
        if is_last {
            return Ok(None);
        }
    }
    Ok(Some(Want::Listed(after)))
}

/// Adds the state of something that the site has changed.
fn state(page: &mut Page<'_>, subject: &Subject) -> Result<(), Fault> {
    match subject {
        Subject::Member(id, user) => {
            if page.open(id)?.is_some() {
                let state = page.view.member_state(id, user, page.now_ms)?;
                page.push(Item::Member(id.clone(), user.clone(), state));
            } else if !id.is_derived() && page.view.knows_conversation(id)? {
                // Its last reader may have left it at the site, and then gone home.
                page.push(Item::Drop { conversation: id.clone(), is_deleted: false });
            }
        }
        Subject::Header(id) => {
            if let Some(of) = page.open(id)? {
                page.push(Item::Header(id.clone(), page.header(&of)?));
            }
        }
        Subject::Profile(user) => page.push_user(user.clone())?,
        Subject::Relation(user, other) => page.push_relation(user, other)?,
    }
    Ok(())
}

/// Adds how far the site's people have read, and who of them has turned notifications off.
fn readers(page: &mut Page<'_>, of: &Readable) -> Result<(), Fault> {
    for user in &of.readers {
        let Some((read, quiet)) = page.view.reader_state(&of.id, user)? else { continue };
        if read > 0 {
            page.push(Item::Read(of.id.clone(), user.clone(), read));
        }
        if let Some(has_mentions) = quiet {
            page.push(Item::Quiet(of.id.clone(), user.clone(), has_mentions));
        }
    }
    Ok(())
}

/// Adds the whole state of one message.
fn message(
    page: &mut Page<'_>,
    conversation: &ConversationId,
    id: &MessageId,
) -> Result<(), Fault> {
    let Some(of) = page.open(conversation)? else { return Ok(()) };
    let Some(seq) = page.view.seq_of(conversation, id)? else { return Ok(()) };
    if seq <= of.hidden_to {
        page.push(Item::Withheld(conversation.clone(), (seq, seq)));
    }
    for message in page.messages(&of, seq, seq)? {
        page.push_message(&of, &message, Arrival::Asked)?;
        page.push_reactions(&of, &message)?;
    }
    Ok(())
}

/// Continues a fill, and returns what is left of it.
fn conversation(
    page: &mut Page<'_>,
    id: &ConversationId,
    mut fill: Fill,
    holding: Option<Holding>,
) -> Result<Option<Want>, Fault> {
    let view = page.view;
    let Some(of) = page.open(id)? else {
        page.push(match view.knows_conversation(id)? {
            true => Item::Drop { conversation: id.clone(), is_deleted: false },
            false => Item::Unknown(id.clone()),
        });
        return Ok(None);
    };
    let held = holding.unwrap_or_default();
    let to = fill.to.unwrap_or(u64::MAX).max(held.last).min(of.record.tail);
    fill.to = Some(to);
    let visible = view.first_readable(id, &of.record, None, page.now_ms)?.max(of.hidden_to + 1);
    page.push(Item::Begin(id.clone(), page.header(&of)?));
    loop {
        fill.stage = match fill.stage {
            Stage::Header => {
                let next = if held.first == 0 {
                    history(view, id, (visible, to), page.now_ms)?
                } else {
                    held.last + 1
                };
                let first = next.min(fill.repairs_from.unwrap_or(next)).max(visible);
                // The site may have some of those from before a restore, or have written them.
                let unseen = fill.repairs_from.unwrap_or(held.last + 1);
                if holding.is_some_and(|it| it.first == 0 && !it.is_new) && unseen <= of.hidden_to {
                    page.push(Item::Withheld(id.clone(), (unseen, of.hidden_to)));
                }
                page.push(Item::Skip(id.clone(), first - 1));
                // An interrupted answer may have ended between the site's last message and its reactions.
                let from = if held.first == 0 { first } else { first.min(held.last).max(visible) };
                if holding.is_some() && first <= to {
                    Stage::Leavers(None, from)
                } else {
                    Stage::Messages(from)
                }
            }
            Stage::Leavers(after, first) => match page.push_members(&of, after)? {
                Some(last) => Stage::Leavers(Some(last), first),
                None => Stage::Messages(first),
            },
            Stage::Messages(next) if next > to => Stage::Members(None),
            Stage::Messages(next) => {
                if next < visible {
                    page.push(Item::Skip(id.clone(), visible - 1));
                }
                Stage::Messages(messages(page, &of, (next.max(visible), to), held)?)
            }
            Stage::Members(after) => match page.push_members(&of, after)? {
                Some(last) => Stage::Members(Some(last)),
                None => {
                    // Its pins name messages that have only now arrived.
                    if !view.card(id)?.pinned.is_empty() {
                        page.push(Item::Header(id.clone(), page.header(&of)?));
                    }
                    readers(page, &of)?;
                    return Ok(None);
                }
            },
        };
        if page.is_full() {
            return Ok(Some(Want::Fill(id.clone(), fill)));
        }
    }
}

/// Where the history of a conversation that is new to the site begins.
pub(super) fn history(
    view: &View<'_>,
    id: &ConversationId,
    (visible, to): (u64, u64),
    now_ms: u64,
) -> Result<u64, Fault> {
    let from = visible.max((to + 1).saturating_sub(HISTORY_MESSAGES));
    view.first_sent_after(id, (from, to), now_ms.saturating_sub(HISTORY_MS))
}

/// Adds some messages of a range, and returns the next one. Of those that the site has had, it adds only the ones that may differ.
fn messages(
    page: &mut Page<'_>,
    of: &Readable,
    (from, to): (u64, u64),
    held: Holding,
) -> Result<u64, Fault> {
    let end = to.min(from.saturating_add(STEP as u64 - 1));
    page.charge(STEP);
    for message in page.messages(of, from, end)? {
        let is_doubted = held.withheld.is_some_and(|(from, to)| (from..=to).contains(&message.seq));
        if message.seq > held.last {
            page.name(&message.sender);
            page.push_message(of, &message, Arrival::InOrder)?;
        } else if is_doubted || message.changed.is_some() || !message.is_shown(page.now_ms) {
            page.push_message(of, &message, Arrival::Changed)?;
        }
        if is_doubted || message.more.as_ref().is_some_and(|more| !more.reactions.is_empty()) {
            page.push_reactions(of, &message)?;
        }
        if page.is_full() {
            return Ok(message.seq + 1);
        }
    }
    Ok(end.max(from - 1) + 1)
}
