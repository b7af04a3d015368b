//! Reads the feed's notifications in bounded steps, for webhooks and push senders.

use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::store::View;
use serde::{Deserialize, Serialize};

use super::access::Judge;
use super::push::{self, Notice, Style};
use crate::webhooks::batch::Source;

/// A read stops at this many notifications.
const MAX_NOTICES: usize = 200;
/// Maximum store scans per read: for small conversations, whose events mostly cause no notification, and for large ones.
const MAX_SCANS: (usize, usize) = (2_000, 200);
/// A full page of members counts as this many scans.
const PAGE_SCANS: usize = 25;

/// A resume position: a feed event, and the last notified member of its conversation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScanPosition {
    pub seq: u64,
    pub after: Option<UserId>,
}

impl ScanPosition {
    pub fn at(seq: u64) -> Self {
        Self { seq, after: None }
    }

    /// The position after a scan that stopped at this member, or finished the event.
    fn then(&self, member: Option<UserId>) -> Self {
        Self { seq: self.seq + u64::from(member.is_none()), after: member }
    }
}

/// Where the feed was read to find a notification. Large conversations are read apart, so that they delay no others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    pub position: ScanPosition,
    pub is_large: bool,
}

/// The result of one read.
#[derive(Debug)]
pub struct Scanned {
    pub notices: Vec<(Origin, Notice)>,
    /// Users whose unread count may be lower, and from when on, in milliseconds since the Unix epoch.
    pub badge_checks: Vec<(UserId, u64)>,
    /// The events of large conversations that were passed over.
    pub skipped: Vec<u64>,
    /// Where to resume.
    pub next: ScanPosition,
}

/// The context for store reads.
#[derive(Clone)]
pub struct Scanner {
    pub source: Source,
    pub style: Style,
    pub judge: Judge,
    /// Only the devices that use this push sender, or else all.
    pub sender: Option<String>,
    pub now_ms: u64,
}

impl Scanner {
    /// Those of these that are for its sender, as far as their devices may receive them.
    fn admitted(&self, view: &View<'_>, notices: Vec<Notice>) -> Result<Vec<Notice>, Fault> {
        let is_wanted = |notice: &Notice| {
            self.sender.as_ref().is_none_or(|name| notice.event["service"] == *name)
        };
        let wanted = notices.into_iter().filter(is_wanted);
        wanted.filter_map(|notice| self.judge.admit(view, notice).transpose()).collect()
    }

    /// A user's notifications of an event, as far as they are still wanted.
    pub fn reread(&self, view: &View<'_>, seq: u64, user: &UserId) -> Result<Vec<Notice>, Fault> {
        let found = push::notices_for_user(view, &self.source, seq, user, self.style, self.now_ms)?;
        self.admitted(view, found)
    }

    /// Scans some events of small conversations.
    pub fn small(&self, view: &View<'_>, from: ScanPosition) -> Result<Scanned, Fault> {
        // The feed may have been trimmed while the receiver was paused.
        let bounds = view.queue_bounds(&UserId::feed())?;
        self.scan(view, from.max(ScanPosition::at(bounds.head)), bounds.tail, false)
    }

    /// Scans some events of large conversations, up to `last`.
    pub fn large(&self, view: &View<'_>, from: ScanPosition, last: u64) -> Result<Scanned, Fault> {
        self.scan(view, from, last, true)
    }

    fn scan(
        &self,
        view: &View<'_>,
        mut position: ScanPosition,
        last: u64,
        is_large: bool,
    ) -> Result<Scanned, Fault> {
        let style = if is_large { self.style } else { self.style.without_large() };
        let (mut notices, mut badge_checks, mut skipped) = (Vec::new(), Vec::new(), Vec::new());
        let (mut work, max_work) = (0, if is_large { MAX_SCANS.1 } else { MAX_SCANS.0 });
        while position.seq <= last && work < max_work && notices.len() < MAX_NOTICES {
            work += 1;
            if is_large {
                match push::next_large(view, position.seq..=last, self.now_ms)? {
                    Ok(seq) => position = position.max(ScanPosition::at(seq)),
                    Err(scanned) => {
                        position = ScanPosition::at(scanned.min(last) + 1);
                        continue;
                    }
                }
            }
            let (seq, after) = (position.seq, position.after.as_ref());
            let page = push::notices_for_event(view, &self.source, seq, after, style, self.now_ms)?;
            work += page.found.len() + if page.next.is_some() { PAGE_SCANS } else { 0 };
            let wanted = self.admitted(view, page.found)?.into_iter();
            notices.extend(wanted.map(|it| (Origin { position: position.clone(), is_large }, it)));
            badge_checks.extend(page.badge_checks);
            skipped.extend(page.is_large.then_some(seq));
            position = position.then(page.next);
        }
        Ok(Scanned { notices, badge_checks, skipped, next: position })
    }
}
