//! A hub's half of the exchange. It keeps nothing about a call: the site names its cursors each time.

mod page;
mod concerns;
mod feed;
mod fill;
mod files;
mod estimate;

use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::{SiteId, UserId};
use roost_storage::sites::{
    Action, Contact, Item, MAX_LISTED, Position, Request, Site, SiteChange, SiteState, Trouble,
    Want,
};
use roost_storage::store::View;

pub use self::concerns::Concerns;
pub use self::estimate::{Estimate, estimate};
pub use self::files::{awaited, supply};
pub use self::fill::{HISTORY_MESSAGES, HISTORY_MS};
use self::page::Page;
use crate::{Answer, Call, Mode, RECORD_INTERVAL_MS, heartbeat_ms, wire};

/// The hub's policy for profiles.
pub trait Profiles {
    /// Whether everybody but a guest reads all of them. Otherwise a profile comes down with the conversation that makes it readable.
    fn are_public(&self) -> bool;

    fn may_read(&self, view: &View<'_>, reader: &UserId, owner: &UserId) -> Result<bool, Fault>;
}

/// The command that records what a call says about the site's [gap](roost_storage::sites::Gap): its first count, or its end.
pub fn count((name, site): (&SiteId, &Site), call: &Call) -> Option<Command> {
    let (gap, told) = site.gap.zip(call.gap).filter(|(gap, told)| gap.matches(told))?;
    let is_news = told.messages? == 0 || gap.messages.is_none();
    let change = SiteChange::Count { key: site.key?, told };
    is_news.then(|| Command::Site { site: name.clone(), change: Box::new(change) })
}

/// Refuses the call of a paused site. Until its gap is settled, no state goes down, and requests wait for the site to know the choice.
///
/// Returns whether the call keeps its requests.
pub fn admit(site: &Site, call: &mut Call) -> Result<bool, Trouble> {
    if site.state == SiteState::Paused {
        return Err(Trouble::Paused(site.gap.map(|gap| gap.cutoff)));
    }
    let Some(gap) = site.gap else {
        // A site's new leader may have begun the recovery again.
        call.requests.retain(|it| !matches!(it.action, Action::Recover(_)));
        return Ok(true);
    };
    if call.mode != Mode::Stopped {
        call.mode = Mode::Replay;
    }
    let knows_choice = gap.choice.is_some() && call.gap.is_some_and(|told| told.matches(&gap));
    if !knows_choice {
        call.requests.clear();
    }
    Ok(knows_choice)
}

/// The call's requests that continue the site's position, each with the position before it.
pub fn new_requests(site: &Site, call: &mut Call) -> Vec<(Position, Request)> {
    let mut position = call.after;
    let chained = std::mem::take(&mut call.requests).into_iter().map(|request| {
        let next = request.advance(position);
        (std::mem::replace(&mut position, next), request)
    });
    chained.skip_while(|(before, _)| *before != site.position).collect()
}

/// Whether the site's cursors are from this hub's history.
fn continues(view: &View<'_>, call: &Call) -> bool {
    call.history.is_none_or(|mark| view.has_issued(mark))
}

fn erasures(view: &View<'_>, site: &Site, call: &Call) -> u64 {
    call.erasures.filter(|_| continues(view, call)).unwrap_or(site.contact.erasures)
}

/// The command that records a call, if one is due. `called_ms` is when the call came.
pub fn contact(
    view: &View<'_>,
    (name, site): (&SiteId, &Site),
    (call, called_ms): (&Call, u64),
    now_ms: u64,
) -> Option<Command> {
    let old = site.contact;
    let settled = call.settled.filter(|_| continues(view, call));
    let contact = match call.mode {
        // A copy that has stopped says nothing about the one that runs.
        Mode::Stopped => Contact { stopped_at_ms: Some(now_ms), ..old },
        _ => Contact {
            at_ms: called_ms.max(old.at_ms),
            cursor: call.cursor.filter(|_| continues(view, call)).unwrap_or(0),
            roster: call.roster,
            erasures: erasures(view, site, call),
            backlog: call.backlog,
            skew_ms: call.now_ms.cast_signed().saturating_sub(called_ms.cast_signed()),
            version: wire::VERSION,
            is_settled: settled.is_some(),
            stopped_at_ms: None,
        },
    };
    let facts =
        |it: &Contact| (it.cursor, it.roster, it.erasures, it.backlog.0, it.is_settled, it.version);
    let has_changed = facts(&contact) != facts(&old)
        || settled.is_some_and(|it| it.logical > site.settled.logical);
    let (last_ms, interval_ms) = match call.mode {
        Mode::Stopped => (old.stopped_at_ms.unwrap_or(0), heartbeat_ms(site.warn_after_ms)),
        // A waiting call that a later one has overtaken.
        _ if called_ms < old.at_ms => return None,
        _ if has_changed => (old.at_ms, RECORD_INTERVAL_MS),
        _ if called_ms == old.at_ms => return None,
        _ => (old.at_ms, heartbeat_ms(site.warn_after_ms)),
    };
    let change = Box::new(SiteChange::Contact { key: site.key?, contact, settled });
    (now_ms.abs_diff(last_ms) >= interval_ms).then(|| Command::Site { site: name.clone(), change })
}

/// The commands that move the read positions which a call reports. None moves over a message that the site has skipped.
pub fn reads(
    view: &View<'_>,
    name: &SiteId,
    call: &Call,
    now_ms: u64,
) -> Result<Vec<Command>, Fault> {
    let (mut commands, mut people) = (Vec::new(), None);
    for ask in call.asks.iter().take(MAX_LISTED).filter(|_| continues(view, call)) {
        let (Want::Read(id, user, _), Some((after, seq))) = (&ask.want, ask.covered) else {
            continue;
        };
        let people = match &mut people {
            Some(known) => known,
            none => none.insert(view.site_people(name)?),
        };
        if people.contains(user)
            && !view.access(user)?.is_locked_out(now_ms)
            && let Some((record, (read, _))) =
                view.conversation(id)?.zip(view.reader_state(id, user)?)
            && (read + 1..=record.tail).contains(&seq)
            && after < view.first_readable(id, &record, Some(user), now_ms)?.max(read + 1)
        {
            commands.push(Command::ReadPrivately {
                user: user.clone(),
                conversation: id.clone(),
                seq,
            });
        }
    }
    Ok(commands)
}

/// The answer to a call whose requests and [`reads`] are applied, without its download and `has_taken_all`. Read `site` first, since the state must be at least as new as its position.
pub fn answer(
    view: &View<'_>,
    (name, site): (&SiteId, &Site),
    call: &Call,
    (profiles, concerns): (&dyn Profiles, &Concerns),
    now_ms: u64,
) -> Result<Answer, Fault> {
    let (moment, bounds) = (view.moment(), view.queue_bounds(&UserId::feed())?);
    let outcomes = view.site_outcomes(name, call.after.count)?;
    let roster = view.roster(name)?;
    let mut page = Page::new(view, name, &roster, profiles, now_ms);
    // A name's release must not wait behind a roster that has the next owner.
    let heard = erasures(view, site, call);
    // The site stores this, since the hub's record may be ahead of a restored site.
    let mut items =
        Vec::from_iter((call.erasures != Some(heard)).then_some(Item::ErasuresAfter(heard)));
    let changes = view.erasures_after(heard)?.into_iter();
    items.extend(changes.map(|(number, erasure)| Item::Erasure(number, erasure)));
    if roster.hash() != call.roster {
        items.push(Item::Roster(roster.clone()));
    }
    let are_reused = !continues(view, call);
    let cursor =
        call.cursor.filter(|it| !are_reused && (bounds.head - 1..=bounds.tail).contains(it));
    let mut is_caught_up = false;
    match cursor {
        _ if matches!(call.mode, Mode::Replay | Mode::Stopped) => {}
        None => items.push(Item::Reset { cursor: bounds.tail, are_reused }),
        // These go alone, so that they arrive at once.
        Some(_) if !items.is_empty() => {}
        Some(cursor) if call.asks.iter().all(|ask| matches!(ask.want, Want::Read(..))) => {
            call.asks.iter().try_for_each(|ask| fill::serve(&mut page, ask))?;
            let listed = concerns.after(view, (name, &roster), cursor)?;
            is_caught_up = feed::read(&mut page, (cursor, bounds.tail), listed.as_deref())?;
        }
        Some(_) => {
            for ask in &call.asks {
                if !page.is_full() && !matches!(ask.want, Want::Drop(_)) {
                    fill::serve(&mut page, ask)?;
                }
            }
        }
    }
    let state = page.finish()?;
    // After a reset and before all state, so that an interrupted answer leaves the two consistent.
    if !(items.is_empty() && state.is_empty()) && matches!(call.mode, Mode::Exchange | Mode::Wait) {
        items.extend(view.mark().map(Item::History));
    }
    items.extend(state);
    let (moment, awaited) = (is_caught_up.then_some(moment), awaited(view, name)?);
    let Site { position, gap, .. } = *site;
    Ok(Answer { position, outcomes, items, moment, awaited, gap, ..Answer::default() })
}
