//! Notifications for large conversations, which must not delay all others.
//!
//! One such event requires a scan of many members. So a webhook's calls skip these events, and add them to its *backlog*
//! before they count as delivered. One slice of the backlog is processed between two calls. Progress is replicated, so
//! the next leader repeats at most one slice, or those since the oldest notification that is [held](super::grace).

use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::model::{UserId, WebhookId};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};

use super::scan::ScanPosition;
use crate::settings;
use crate::webhooks::receiver::Receiver;

/// The range of feed events that may still need notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    first: u64,
    /// The member after which the first event resumes.
    after: Option<UserId>,
    last: u64,
}

/// How many events a webhook's backlog spans.
pub(crate) fn len(view: &View<'_>, id: &WebhookId) -> Result<u64, Fault> {
    let record = view.metadata(&MetadataKey::WebhookBacklog(id.clone()))?;
    let backlog = settings::decode::<Record>(record.as_ref());
    Ok(backlog.map_or(0, |it| it.last.saturating_add(1).saturating_sub(it.first)))
}

/// A webhook's backlog at the leader.
pub(super) struct Backlog {
    /// The read position, which is beyond `last` if all is read.
    next: ScanPosition,
    last: u64,
    stored: Option<Record>,
}

impl Backlog {
    pub(super) async fn load(to: &Receiver<'_>) -> Result<Self, ErrorBody> {
        let key = MetadataKey::WebhookBacklog(to.id.clone());
        let stored: Option<Record> = settings::read(to.service, key).await?;
        let Record { first, after, last } =
            stored.clone().unwrap_or(Record { first: 1, after: None, last: 0 });
        Ok(Self { next: ScanPosition { seq: first, after }, last, stored })
    }

    pub(super) fn is_stored(&self) -> bool {
        self.stored.is_some()
    }

    /// The position and the last event of what is still to be read.
    pub(super) fn unread(&self) -> Option<(ScanPosition, u64)> {
        (self.next.seq <= self.last).then(|| (self.next.clone(), self.last))
    }

    /// Adds events, in ascending order.
    pub(super) fn add(&mut self, events: &[u64]) {
        let Some((first, last)) = events.first().zip(events.last()) else { return };
        if self.next.seq > self.last.min(*first) {
            self.next = ScanPosition::at(*first);
        }
        self.last = self.last.max(*last);
    }

    pub(super) fn advance(&mut self, next: ScanPosition) {
        self.next = next;
    }

    /// Stores what is unread, and all from the oldest held notification on.
    pub(super) async fn save(
        &mut self,
        to: &Receiver<'_>,
        held: Option<&ScanPosition>,
    ) -> Result<(), ErrorBody> {
        let ScanPosition { seq, after } = held.map_or(&self.next, |it| it.min(&self.next)).clone();
        let record = (seq <= self.last).then_some(Record { first: seq, after, last: self.last });
        if record != self.stored {
            let key = MetadataKey::WebhookBacklog(to.id.clone());
            settings::keep(to.service, key, record.as_ref()).await?;
            self.stored = record;
        }
        Ok(())
    }
}
