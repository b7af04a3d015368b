//! A site's half of the exchange.

mod recovery;

use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::files::{Due, Holder};
use roost_storage::model::ConversationId;
use roost_storage::sites::{Gap, Item, Link, MAX_LISTED, Moment, Trouble, Want};
use roost_storage::store::View;

pub use self::recovery::Recovery;
use crate::{
    Answer, Ask, Call, Download, FileOffset, Mode, PAGE_BYTES, RECORD_INTERVAL_MS, ShownBy,
    heartbeat_ms,
};

/// The most wants in one call.
const MAX_ASKS: usize = 100;

/// What a site does next.
#[derive(Debug)]
pub enum Step {
    /// Commits these, in order.
    Apply(Vec<Command>),
    Call(Box<Outgoing>),
}

/// A call, and the link as it was then.
#[derive(Debug, Clone)]
pub struct Outgoing {
    pub call: Call,
    pub link: Link,
    /// The file that the call downloads.
    pub due: Option<Due>,
    /// The recovery as it was then, and how many of its messages the call has.
    recovery: Option<(Recovery, usize)>,
}

/// What a site does with an answer.
#[derive(Debug)]
pub struct Received {
    pub commands: Vec<Command>,
    /// These two hold once the commands are committed.
    pub known: Known,
    pub recovery: Option<Recovery>,
}

/// What the last call has shown. Forgetting it costs one more call.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Known {
    /// The next call is a short one, so that a suspension does not wait behind a page of the outbox.
    #[default]
    Nothing,
    Answered,
    /// At this step of its link, the site has all that happened before the moment.
    CaughtUp(u64, Moment),
}

/// The commands that apply these items, and the link's step after them.
fn commands(link: &Link, items: Vec<Item>) -> (Vec<Command>, u64) {
    let (mut commands, mut next) = (Vec::new(), link.step);
    for item in items {
        let step = next;
        next = item.step_after(step);
        commands.push(Command::FromHub { step, item: Box::new(item) });
    }
    (commands, next)
}

/// Whether the hub may still await a file. A drop would delete that.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Uploads {
    #[default]
    Unknown,
    /// As of the last answer.
    Awaited(Option<FileOffset>),
}

/// The next item of a drop, if it can take one.
fn drop_step(view: &View<'_>, id: ConversationId, uploads: Uploads) -> Result<Option<Item>, Fault> {
    if uploads == Uploads::Awaited(None) || !view.has_files(&id)? {
        return Ok(Some(Item::Purge(id)));
    }
    Ok((!id.is_derived() && view.member_count(&id)? > 0).then_some(Item::Dismiss(id)))
}

/// The next step; `None` unless this cluster is a site.
pub fn step(
    view: &View<'_>,
    (known, uploads, recovery): (Known, Uploads, Option<Recovery>),
    now_ms: u64,
) -> Result<Option<Step>, Fault> {
    let Some(link) = view.link_to_hub()? else { return Ok(None) };
    let caught_up = match known {
        Known::CaughtUp(step, moment) if step == link.step => Some(moment),
        _ => None,
    };
    let (mut asks, mut drops) = (Vec::new(), Vec::new());
    for want in view.wants(MAX_ASKS)? {
        let mut ask = Ask { want, holding: None, id: None, covered: None };
        match &ask.want {
            Want::Drop(id) => {
                drops.extend(drop_step(view, id.clone(), uploads)?);
                continue;
            }
            Want::Fill(id, _) => ask.holding = view.holding(id)?,
            Want::Message(id, seq) | Want::Past(id, seq) => {
                ask.id = view.message_id((id, &link.name), *seq)?;
            }
            // Until then the site may not know where the hub has put its messages.
            Want::Read(..) if caught_up.is_none() => continue,
            Want::Read(id, _, seq) => ask.covered = view.covered_at_hub(id, *seq)?,
            _ => {}
        }
        asks.push(ask);
    }
    if !drops.is_empty() {
        return Ok(Some(Step::Apply(commands(&link, drops).0)));
    }
    let unconfirmed = link.written.count - link.confirmed.count;
    let settled = caught_up.filter(|_| unconfirmed == 0 && asks.is_empty());
    let mode = match settled {
        _ if link.trouble == Some(Trouble::Diverged) => Mode::Stopped,
        _ if link.confirmed.count < link.replays_to => Mode::Replay,
        Some(_) => Mode::Wait,
        None => Mode::Exchange,
    };
    let sends = known != Known::Nothing && mode != Mode::Stopped;
    let oldest = view.request_at(link.confirmed.count + 1)?;
    let own = if sends { view.outbox(&link, PAGE_BYTES, now_ms)? } else { Vec::new() };
    let (requests, recovered) = match recovery.as_ref().filter(|_| sends) {
        Some(recovery) => recovery.merge(view, (&link, own), now_ms)?,
        None => (own, 0),
    };
    let call = Call {
        mode,
        after: link.confirmed,
        requests,
        backlog: (unconfirmed, oldest.map_or(0, |(_, at_ms)| now_ms.saturating_sub(at_ms))),
        now_ms,
        history: link.history,
        cursor: link.cursor,
        roster: link.roster,
        erasures: link.erasures,
        settled,
        asks,
        awaited: if let Uploads::Awaited(awaited) = uploads { awaited } else { None },
        upload: None,
        download: None,
        gap: recovery.as_ref().map(Recovery::gap),
    };
    let recovery = recovery.map(|it| (it, recovered));
    Ok(Some(Step::Call(Box::new(Outgoing { call, link, due: None, recovery }))))
}

impl Outgoing {
    /// Has the call ask for the next bytes of a file. Returns `false` if its message is gone.
    pub fn download(&mut self, view: &View<'_>, due: &Due, max_bytes: u32) -> Result<bool, Fault> {
        let shown_by = match due.holder.clone() {
            Holder::Message(id, seq) => match view.message_id((&id, &self.link.name), seq)? {
                Some(message) => ShownBy::Message(id, message),
                None => return Ok(false),
            },
            Holder::Conversation(id) => ShownBy::Conversation(id),
            Holder::Profile(user) => ShownBy::Profile(user),
        };
        self.call.download = Some(Download { at: (due.id, due.received), max_bytes, shown_by });
        self.due = Some(due.clone());
        Ok(true)
    }

    /// The recovery that an answer asks for.
    fn recovery_after(
        &self,
        view: &View<'_>,
        answer: &Result<Answer, Trouble>,
        now_ms: u64,
    ) -> Result<Option<Recovery>, Fault> {
        let end = self.call.requests.iter().fold(self.call.after, |at, it| it.advance(at));
        let (gap, is_taken) = match answer {
            Ok(answer) => (answer.gap, answer.has_taken_all && answer.position == end),
            Err(Trouble::Paused(cutoff)) => {
                (cutoff.map(|cutoff| Gap { cutoff, messages: None, choice: None }), false)
            }
            Err(_) => (None, false),
        };
        let earlier =
            self.recovery.clone().map(|(it, sent)| it.advance(if is_taken { sent } else { 0 }));
        gap.map(|gap| Recovery::of(view, gap, earlier, now_ms)).transpose()
    }
}

/// The command for a file that cannot come down for its holder. A download can ask for it again.
pub fn pass_over(Due { id, holder, .. }: Due) -> Command {
    Command::FromHub { step: 0, item: Box::new(Item::PassOver(id, holder)) }
}

/// Turns an answer into commands. One that another has overtaken has none.
pub fn receive(
    view: &View<'_>,
    sent: &Outgoing,
    answer: Result<Answer, Trouble>,
    now_ms: u64,
) -> Result<Received, Fault> {
    let Some(link) = view.link_to_hub()?.filter(|link| link.step == sent.link.step) else {
        let recovery = sent.recovery.clone().map(|(it, _)| it);
        return Ok(Received { commands: Vec::new(), known: Known::Answered, recovery });
    };
    let recovery = sent.recovery_after(view, &answer, now_ms)?;
    let (mut items, mut caught_up) = (Vec::new(), None);
    let trouble = match answer {
        Err(trouble) => Some(trouble),
        Ok(Answer { position, outcomes, items: state, moment, awaited, .. }) => {
            let continues = view.has_position(&link, position)?;
            let last_outcome = outcomes.get(MAX_LISTED - 1).map(|(number, _)| *number);
            let confirmed = last_outcome.unwrap_or(u64::MAX).min(position.count);
            // Otherwise the state may lack writes that the site takes to be confirmed.
            let takes_state =
                continues && link.replays_to <= confirmed && confirmed == position.count;
            let (access, state): (Vec<_>, Vec<_>) = state.into_iter().partition(is_about_access);
            items = access;
            if continues {
                for (number, outcome) in outcomes.into_iter().filter(|it| it.0 <= confirmed) {
                    let id = view.request_at(number)?.map(|(id, _)| id);
                    items.extend(id.map(|id| Item::Outcome(id, number, outcome)));
                }
                let steps = (link.confirmed.count..confirmed).step_by(MAX_LISTED).skip(1);
                let last = (confirmed != link.confirmed.count).then_some(confirmed);
                items.extend(steps.chain(last).map(Item::Confirm));
            }
            if takes_state {
                if awaited.is_none() && view.has_unsent_files(confirmed)? {
                    items.push(Item::Uploaded(confirmed));
                }
                items.extend(state);
                caught_up = moment;
            }
            (!continues).then_some(Trouble::Diverged)
        }
    };
    let discards = recovery.as_ref().map(Recovery::discards).unwrap_or_default();
    let recovery = recovery.map(|it| it.advance(discards.len()));
    items.extend(discards);
    let interval_ms =
        if items.is_empty() { heartbeat_ms(link.warn_after_ms) } else { RECORD_INTERVAL_MS };
    if trouble != link.trouble || now_ms.abs_diff(link.contact_ms) >= interval_ms {
        items.insert(0, Item::Contact(trouble));
    }
    let (commands, step) = commands(&link, items);
    let known = caught_up.map_or(Known::Answered, |moment| Known::CaughtUp(step, moment));
    Ok(Received { commands, known, recovery })
}

fn is_about_access(item: &Item) -> bool {
    matches!(item, Item::Roster(_) | Item::Erasure(..) | Item::ErasuresAfter(_))
}
