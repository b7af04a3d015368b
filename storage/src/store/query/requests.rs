//! Looks up whether a client ID (idempotency key) is still in the deduplication window.

use super::View;
use crate::Fault;
use crate::conversations::direct::Direct as _;
use crate::limits::DEDUP_WINDOW_MS;
use crate::model::{ClientId, UserId};
use crate::store::dedup::DedupKeyRef;
use crate::store::lookup::{Lookup as _, stored};
use crate::store::{keys, records};

/// A record this close to expiry counts as expired, since it may be by the time the result is used.
const MARGIN_MS: u64 = 60_000;

impl View<'_> {
    /// Whether the dedup window has an accepted request with this ID. `clock_ms` is the current time in milliseconds
    /// since the Unix epoch, since log time does not advance without writes.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn remembers(
        &self,
        sender: &UserId,
        client_id: &ClientId,
        clock_ms: u64,
    ) -> Result<bool, Fault> {
        let key = DedupKeyRef { sender, client_id };
        let hash = key.hash();
        let (known, head, now_ms) = self.in_hot(|hot| {
            let known = hot.find(|tier| tier.dedup.find(&hash, key));
            (
                known.map(|(number, record)| (number, record.at_ms)),
                hot.state.dedup_head,
                hot.state.now_ms.max(clock_ms),
            )
        });
        let known = match known {
            Some(known) => Some(known),
            None => self.stored_request(key, head)?,
        };
        let Some((number, at_ms)) = known else { return Ok(false) };
        let is_own = self.reuse(sender)?.is_none_or(|reuse| number >= reuse.first_request);
        Ok(is_own && now_ms.saturating_sub(at_ms) + MARGIN_MS < DEDUP_WINDOW_MS)
    }

    /// The number of a request that left the hot tier, and when it was accepted.
    fn stored_request(&self, key: DedupKeyRef<'_>, head: u64) -> Result<Option<(u64, u64)>, Fault> {
        let target = keys::dedup(&key.hash());
        let number: Option<u64> = stored(self.cold(), "a place in the dedup index", &target)?;
        let Some(number) = number.filter(|number| *number >= head) else { return Ok(None) };
        let (start, end) = (keys::dedup_records(0), keys::dedup_records(number + 1));
        // A checkpoint may have removed it meanwhile.
        let Some((first, bytes)) = self.cold().scan_back(&start, &end, 1)?.pop() else {
            return Ok(None);
        };
        let first = keys::Parts::of(&first)?.last_number()?;
        let segment = records::dedup(&bytes)?;
        let record = usize::try_from(number - first).ok().and_then(|target| segment.get(target));
        Ok(record.filter(|record| key.matches(&record.key)).map(|record| (number, record.at_ms)))
    }
}
