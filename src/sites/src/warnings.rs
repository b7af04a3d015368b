//! What the [health model](roost_api::judge) is told about sites. The texts use only replicated facts, so all nodes' are one finding.

use roost_api::Warning;
use roost_api::sites::SiteState as State;
use roost_storage::Fault;
use roost_storage::model::{SiteId, UserId};
use roost_storage::sites::{Link, Site, Trouble};
use roost_storage::store::View;

use crate::Sites;
use crate::needs::date;
use crate::status::recorded_state;

/// A clock that differs by more than this gets a warning, in milliseconds.
const MAX_SKEW_MS: u64 = 5 * 60 * 1_000;

fn warning(name: &SiteId, code: &str, message: String, action: &str, next: &str) -> Warning {
    let is_stopped = matches!(code, "site_stopped" | "site_paused");
    let warning = Warning::new(code, message, &action.replace("NAME", name.as_str()), is_stopped);
    let next = Some(format!("site {}", next.replace("NAME", name.as_str())));
    Warning { name: Some(name.to_string()), next, ..warning }
}

const HELD_UP: &str =
    "A slow link catches up by itself. Otherwise check the hub's filter and disk space";

impl Sites {
    /// This node's warnings about its hub or its sites.
    pub fn warnings(&self) -> Vec<Warning> {
        let read = self.core.reads.read_inline(|view| {
            let mut all = Vec::new();
            if let Some(link) = view.link_to_hub()? {
                all.extend(self.about_hub(view, &link)?);
            }
            for (name, site) in view.sites()? {
                all.extend(self.about_site(view, &name, &site)?);
                all.extend(about_installation(&name, &site));
            }
            Ok(all)
        });
        read.unwrap_or_default()
    }

    fn is_silent(&self, name: &SiteId, recorded_ms: u64, warn_after_ms: u64) -> bool {
        let contact_ms = recorded_ms.max(self.contacts.lock().get(name).copied().unwrap_or(0));
        self.now_ms().saturating_sub(contact_ms) > warn_after_ms
    }

    fn about_hub(&self, view: &View<'_>, link: &Link) -> Result<Option<Warning>, Fault> {
        let oldest_ms = view.request_at(link.confirmed.count + 1)?.map(|(_, at_ms)| at_ms);
        let late_ms = oldest_ms.filter(|ms| self.now_ms().saturating_sub(*ms) > link.warn_after_ms);
        let (code, message, action) = match (link.trouble, late_ms) {
            (Some(Trouble::Diverged), _) => (
                "site_stopped",
                "this site was restored or cloned, so its link has stopped".to_owned(),
                "Stop any other copy of it. Then run `roost site invite NAME` at the hub, and `roost site join` here",
            ),
            (Some(Trouble::Revoked), _) => (
                "site_stopped",
                "the hub does not accept this site's credential: it was revoked or replaced"
                    .to_owned(),
                "If this site is to go on, run `roost site invite NAME` and `roost site add` with all its people at the hub, and `roost site join` here",
            ),
            (Some(Trouble::Outdated), _) => (
                "site_stopped",
                "this site and its hub run versions that cannot exchange".to_owned(),
                "Upgrade the hub, and then this site. It keeps its unsent writes meanwhile",
            ),
            (Some(Trouble::Paused(_)), _) => (
                "site_paused",
                "the hub was restored, and has paused this site".to_owned(),
                "Run `roost site resume NAME` at the hub",
            ),
            _ if self.is_silent(&link.name, link.contact_ms, link.warn_after_ms) => (
                "site_silent",
                format!("the hub has not answered since {}", date(link.contact_ms)),
                "Check the link. People here keep chatting, and their writes wait",
            ),
            (None, Some(ms)) => (
                "site_backlog",
                format!("the hub has not taken this site's writes since {}", date(ms)),
                HELD_UP,
            ),
            (None, None) => return Ok(None),
        };
        Ok(Some(warning(&link.name, code, message, action, "status")))
    }

    fn about_site(
        &self,
        view: &View<'_>,
        name: &SiteId,
        site: &Site,
    ) -> Result<Option<Warning>, Fault> {
        let contact = site.contact;
        let (code, message, action, next) = match recorded_state(site) {
            State::Invited | State::Revoked => return Ok(None),
            State::Paused if let Some(count) = site.gap.and_then(|gap| gap.messages) => (
                "site_paused",
                format!(
                    "site {name} is paused, since this cluster was restored; messages that only the site still has: {count}"
                ),
                "First repeat the suspensions, deletions and revocations since the backup. Then take the messages back with `--trust`, or remove them there with `--discard`",
                "resume NAME",
            ),
            State::Paused => (
                "site_paused",
                format!("site {name} is paused, since this cluster was restored"),
                "First repeat the suspensions, deletions and revocations since the backup",
                "resume NAME",
            ),
            State::Outdated => (
                "site_stopped",
                format!("site {name} runs a version that cannot exchange with this one"),
                "Upgrade the hub, and then the site. It keeps its unsent writes meanwhile",
                "status",
            ),
            State::Diverged => (
                "site_stopped",
                format!("site {name} was restored or cloned, so that copy's link has stopped"),
                "To continue with that copy, have it join with a new invitation. If it is gone, `roost site resume NAME` clears this",
                "invite NAME",
            ),
            _ if self.is_silent(name, contact.at_ms, site.warn_after_ms) => {
                let refill = match contact.cursor + 1 < view.queue_bounds(&UserId::feed())?.head {
                    true => "; that is longer than the feed, so it will copy everything again",
                    false => "",
                };
                (
                    "site_silent",
                    format!("site {name} has not called since {}{refill}", date(contact.at_ms)),
                    "Check its link. It hears of no suspension meanwhile. If it was installed again, it needs a new invitation",
                    "status",
                )
            }
            _ if contact.backlog.1 > site.warn_after_ms => (
                "site_backlog",
                format!("site {name} has old writes that still wait"),
                HELD_UP,
                "status",
            ),
            _ if contact.skew_ms.unsigned_abs() > MAX_SKEW_MS => (
                "site_clock",
                format!("the clock of site {name} is off by {} minutes", contact.skew_ms / 60_000),
                "Set its clocks with NTP",
                "status",
            ),
            _ => return Ok(None),
        };
        Ok(Some(warning(name, code, message, action, next)))
    }
}

fn about_installation(name: &SiteId, site: &Site) -> Option<Warning> {
    let since = date(site.lost_since_ms.filter(|_| site.key.is_some())?);
    let message =
        format!("site {name} was installed again, so its writes since {since} may be lost");
    let action = "Tell its people, and then clear this";
    Some(warning(name, "site_reinstalled", message, action, "resume NAME"))
}
