//! Turns the hub's feed into the current state of what each event names.

use std::collections::BTreeSet;

use roost_storage::Fault;
use roost_storage::members::MemberChange;
use roost_storage::model::{ConversationId, SiteId, UserId};
use roost_storage::sites::{
    Arrival, Event, Item, MAX_LISTED, MessageCopy, MessageId, MessageState,
};

use super::page::{Page, Readable};

/// Events that are read at a time.
const STEP: usize = 500;

/// Adds the events after `cursor`, up to `tail`; if they are `listed`, only those. Returns whether it has reached that.
pub(super) fn read(
    page: &mut Page<'_>,
    (cursor, tail): (u64, u64),
    listed: Option<&[u64]>,
) -> Result<bool, Fault> {
    let ranges: Box<dyn Iterator<Item = (u64, u64)>> = match listed {
        Some(numbers) => Box::new(
            numbers.chunk_by(|one, next| one + 1 == *next).map(|run| (run[0], run[run.len() - 1])),
        ),
        None => Box::new((cursor + 1..=tail).step_by(STEP).map(|at| (at, at + STEP as u64 - 1))),
    };
    let (mut reader, mut last) = (Reader { page, announced: BTreeSet::new(), offered: None }, tail);
    'feed: for (from, to) in ranges.take_while(|(from, _)| *from <= tail) {
        if reader.page.is_full() {
            last = from - 1;
            break;
        }
        for (number, event) in reader.page.view.feed_events(from, to.min(tail))? {
            if reader.page.is_full() || !reader.event(event)? {
                last = number - 1;
                break 'feed;
            }
        }
        reader.page.charge((to - from + 1) as usize);
    }
    let is_offered = reader.offered.is_some();
    if last > cursor {
        page.push(Item::Cursor(last));
    }
    Ok(last == tail && !is_offered)
}

struct Reader<'a, 'b> {
    page: &'a mut Page<'b>,
    /// The conversations that this page has sent with all members.
    announced: BTreeSet<ConversationId>,
    /// The conversation that it has offered. The feed continues where that fill ends.
    offered: Option<ConversationId>,
}

impl Reader<'_, '_> {
    /// Returns whether it has taken the event.
    fn event(&mut self, event: Event) -> Result<bool, Fault> {
        let (view, page) = (self.page.view, &mut *self.page);
        match event {
            Event::User(user) => page.push_user(user)?,
            // The fill brings all members, so those who have joined together need only one.
            Event::Member(id, ..) if self.offered.as_ref() == Some(&id) => {}
            _ if self.offered.is_some() => return Ok(false),
            Event::Sent(id, seq) => {
                if let Some(of) = page.open(&id)?.filter(|it| it.joined_after < seq) {
                    sent(page, &of, seq)?;
                }
            }
            Event::Revised(id, seq) => {
                let Some(of) = page.open(&id)? else { return Ok(true) };
                for message in page.messages(&of, seq, seq)? {
                    page.push_message(&of, &message, Arrival::Changed)?;
                }
            }
            Event::Reacted(_, _, user) if page.is_deleted(&user)? => {}
            Event::Reacted(conversation, seq, user) => {
                let Some(of) = page.open(&conversation)? else { return Ok(true) };
                if let Some(message) = page.messages(&of, seq, seq)?.pop() {
                    let texts = view.reacts(&user, &conversation, &message)?;
                    let (id, users) =
                        (MessageId::of(&message, &SiteId::hub()), vec![(user, texts)]);
                    page.push(Item::Reactions { conversation, id, users, is_complete: false });
                }
            }
            Event::Member(id, user, change) => self.member(id, user, change)?,
            Event::Described(id) => {
                if let Some(of) = page.open(&id)? {
                    page.push(Item::Header(id, page.header(&of)?));
                }
            }
            Event::Relation(one, other) => {
                page.push_relation(&one, &other)?;
                page.push_relation(&other, &one)?;
            }
            Event::Read(id, user, seq) => {
                if page.is_reader(&user) && page.open(&id)?.is_some() {
                    page.push(Item::Read(id, user, seq));
                }
            }
        }
        Ok(true)
    }

    fn member(
        &mut self,
        id: ConversationId,
        user: UserId,
        change: MemberChange,
    ) -> Result<(), Fault> {
        let (view, page) = (self.page.view, &mut *self.page);
        let moves_person = change != MemberChange::Role && page.is_person(&user);
        let Some(of) = page.open(&id)? else {
            if moves_person {
                let is_deleted = view.conversation(&id)?.is_none();
                page.push(Item::Drop { conversation: id, is_deleted });
            }
            return Ok(());
        };
        let state = view.member_state(&id, &user, page.now_ms)?;
        match state.filter(|_| moves_person) {
            // A conversation without history needs no fill, so its first message arrives in the same answer.
            Some(state)
                if state.after <= of.record.gone_to() && view.member_count(&id)? < MAX_LISTED =>
            {
                if self.announced.insert(id.clone()) {
                    page.push(Item::Begin(id.clone(), page.header(&of)?));
                    page.push(Item::Skip(id, of.record.gone_to()));
                    page.push_members(&of, None)?;
                }
            }
            Some(state) => {
                page.push(Item::Offer(id.clone(), Some(state.after)));
                self.offered = Some(id);
            }
            None => {
                page.name(&user);
                page.push(Item::Member(id, user, state));
            }
        }
        Ok(())
    }
}

fn sent(page: &mut Page<'_>, of: &Readable, seq: u64) -> Result<(), Fault> {
    let Some(message) = page.messages(of, seq, seq)?.pop() else {
        page.push(Item::Skip(of.id.clone(), seq));
        return Ok(());
    };
    // A message goes up with its later edits, which the site may since have lost in a restore.
    let is_edited = message.more.as_ref().is_some_and(|more| more.edited_at_ms.is_some());
    let is_unchanged = message.changed.is_none() && !is_edited && message.is_shown(page.now_ms);
    match message.origin().filter(|origin| is_unchanged && origin.id.place == *page.site) {
        Some(origin) => {
            let copy = MessageCopy { seq, id: origin.id.clone(), state: MessageState::Unchanged };
            page.push(Item::Message(of.id.clone(), copy, Arrival::InOrder));
            Ok(())
        }
        None => page.push_message(of, &message, Arrival::InOrder),
    }
}
