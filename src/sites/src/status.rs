//! What an administrator reads about sites, at either end. It needs no leader.

use roost_api::sites::{
    self as api, LostChoice, LostMessages, RefusedQuery, RefusedWrite, RefusedWrites,
    SiteState as State, SiteStatus,
};
use roost_exchange::wire::VERSION;
use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::model::{SiteId, UserId};
use roost_storage::sites::{
    Choice, Link, MAX_LISTED, Place, Refused, RefusedAction, Site, SiteState, Trouble,
};
use roost_storage::store::View;

use crate::needs::Admin;
use crate::needs::errors::bad_request;
use crate::{Sites, wait_of};

/// How late a quiet site's next call may be before its link counts as down, in milliseconds.
const GRACE_MS: u64 = 10_000;
/// About the most bytes of text in a page of refusals.
const PAGE_BYTES: usize = 1 << 20;

fn names(users: &[UserId]) -> Vec<String> {
    users.iter().map(UserId::to_string).collect()
}

/// A site's state by its hub's record alone, in which no link is up.
pub(crate) fn recorded_state(site: &Site) -> State {
    match site.state {
        SiteState::Invited => State::Invited,
        SiteState::Paused => State::Paused,
        SiteState::Revoked => State::Revoked,
        SiteState::Joined if ![0, VERSION].contains(&site.contact.version) => State::Outdated,
        SiteState::Joined if site.contact.stopped_at_ms.is_some() => State::Diverged,
        SiteState::Joined => State::Down,
    }
}

fn of_site(view: &View<'_>, name: &SiteId, site: &Site) -> Result<SiteStatus, Fault> {
    let (contact, is_linked) = (site.contact, site.key.is_some());
    let events = view.queue_bounds(&UserId::feed())?.tail;
    let is_access_pending = is_linked
        && (view.roster(name)?.hash() != contact.roster
            || !view.erasures_after(contact.erasures)?.is_empty());
    let (unsent, age_ms) = contact.backlog;
    Ok(SiteStatus {
        name: name.to_string(),
        state: recorded_state(site),
        people: names(&view.site_people(name)?),
        contact_ms: Some(contact.at_ms).filter(|ms| *ms > 0),
        unsent,
        unsent_since_ms: (unsent > 0).then(|| contact.at_ms.saturating_sub(age_ms)),
        incoming: if is_linked { events.saturating_sub(contact.cursor) } else { 0 },
        current_to_ms: Some(site.settled.at_ms).filter(|ms| *ms > 0),
        is_access_pending,
        refused: site.refused,
        waiting_files: view.files_due_from(name, MAX_LISTED)?.0.len() as u64,
        version: Some(contact.version).filter(|version| *version > 0),
        skew_ms: (contact.version > 0).then_some(contact.skew_ms),
        lost: site.gap.filter(|_| is_linked).map(|gap| LostMessages {
            count: gap.messages,
            choice: gap.choice.map(|choice| match choice {
                Choice::Trust => LostChoice::Trust,
                Choice::Discard => LostChoice::Discard,
            }),
        }),
        ..SiteStatus::default()
    })
}

fn of_link(view: &View<'_>, link: &Link) -> Result<SiteStatus, Fault> {
    Ok(SiteStatus {
        name: link.name.to_string(),
        state: match link.trouble {
            None => State::Down,
            Some(Trouble::Diverged) => State::Diverged,
            Some(Trouble::Revoked) => State::Revoked,
            Some(Trouble::Paused(_)) => State::Paused,
            Some(Trouble::Outdated) => State::Outdated,
        },
        people: names(&view.local_people()?),
        contact_ms: Some(link.contact_ms),
        unsent: link.written.count - link.confirmed.count,
        unsent_since_ms: view.request_at(link.confirmed.count + 1)?.map(|(_, at_ms)| at_ms),
        incoming: view.count_wants()? as u64,
        refused: view.refused_writes(0)?.len() as u64,
        skipped: link.skipped,
        waiting_files: view.files_due_from(&SiteId::hub(), MAX_LISTED)?.0.len() as u64,
        ..SiteStatus::default()
    })
}

/// What the store says about the links.
#[derive(Default)]
struct Recorded {
    hub: Option<String>,
    /// Each link, with its site's name and its `warn_after_ms`.
    all: Vec<(SiteStatus, SiteId, u64)>,
}

fn recorded(view: &View<'_>) -> Result<Recorded, Fault> {
    if view.place()? == Place::Alone {
        return Ok(Recorded::default());
    }
    let (link, mut all) = (view.link_to_hub()?, Vec::new());
    for (name, site) in view.sites()? {
        all.push((of_site(view, &name, &site)?, name, site.warn_after_ms));
    }
    if let Some(link) = &link {
        all.push((of_link(view, link)?, link.name.clone(), link.warn_after_ms));
    }
    Ok(Recorded { hub: link.map(|link| link.url), all })
}

fn refused_out(refused: Refused) -> RefusedWrite {
    let Refused { user, conversation, action, written_at_ms, refused_at_ms, reason, text, .. } =
        refused;
    let conversation = action.is_in_conversation().then(|| conversation.to_string());
    let action = match action {
        RefusedAction::Send => "send",
        RefusedAction::Edit => "edit",
        RefusedAction::Recall => "recall",
        RefusedAction::React => "react",
        RefusedAction::Create => "create",
        RefusedAction::Add => "add",
        RefusedAction::Remove => "remove",
        RefusedAction::Leave => "leave",
        RefusedAction::Join => "join",
        RefusedAction::Describe => "change",
        RefusedAction::Pin => "pin",
        RefusedAction::Profile => "profile",
        RefusedAction::Relate => "relation",
        RefusedAction::Report => "report",
        RefusedAction::RemoveFile => "delete_file",
    };
    RefusedWrite {
        user: user.to_string(),
        conversation,
        action: action.to_owned(),
        written_at_ms,
        refused_at_ms,
        reason,
        text: text.map(|text| String::from_utf8_lossy(&text).into_owned()),
    }
}

impl Sites {
    /// A hub's sites, or a site itself.
    pub async fn status(&self, _: &Admin) -> Result<api::Sites, ErrorBody> {
        self.own_status().await
    }

    pub(crate) async fn own_status(&self) -> Result<api::Sites, ErrorBody> {
        Ok(self.with_contacts(self.core.reads.view(recorded).await?))
    }

    /// Like [`Self::status`], on the calling thread.
    pub fn status_inline(&self) -> Result<api::Sites, ErrorBody> {
        Ok(self.with_contacts(self.core.reads.read_inline(recorded)?))
    }

    /// Adds what this node knows from its own calls.
    fn with_contacts(&self, Recorded { hub, all }: Recorded) -> api::Sites {
        let now_ms = self.now_ms();
        let (contacts, error) = (self.contacts.lock(), self.error.lock());
        let sites = all.into_iter().map(|(mut status, name, warn_after_ms)| {
            let own_ms = contacts.get(&name).copied();
            let period_ms = wait_of(warn_after_ms).as_millis() as u64 + GRACE_MS;
            let is_up = error.is_none() && own_ms.is_some_and(|ms| now_ms < ms + period_ms);
            if is_up && status.state == State::Down {
                status.state = State::Up;
            }
            SiteStatus { contact_ms: status.contact_ms.max(own_ms), error: error.clone(), ..status }
        });
        api::Sites { hub, sites: sites.collect() }
    }

    /// A page of this site's writes that its hub has refused.
    pub async fn refused(
        &self,
        _: &Admin,
        query: RefusedQuery,
    ) -> Result<RefusedWrites, ErrorBody> {
        let read = self.core.reads.view(move |view| {
            view.link_to_hub()?.map(|_| view.refused_writes(query.after.unwrap_or(0))).transpose()
        });
        let found = read.await?.ok_or_else(|| {
            bad_request("this cluster is no site; each site keeps its own refused writes")
        })?;
        let (mut page, mut bytes) = (RefusedWrites::default(), 0);
        for (number, refused) in found {
            bytes += refused.text.as_ref().map_or(0, |text| text.len());
            page.refused.push(refused_out(refused));
            if bytes >= PAGE_BYTES || page.refused.len() == MAX_LISTED {
                page.next = Some(number);
                break;
            }
        }
        Ok(page)
    }
}
