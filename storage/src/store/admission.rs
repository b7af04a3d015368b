//! How handlers use the [dedup window](super::dedup): recognizing retries, and removing expired records.

use super::dedup::{DedupHash, DedupKeyRef, DedupRecord};
use super::records::State;
use super::tx::{Admission, Refusal, Ticket, Tx};
use super::{dedup, keys, lookup, records};
use crate::command::{Attempt, Fingerprint};
use crate::conversations::direct::Direct as _;
use crate::limits::DEDUP_EXPIRE_PER_COMMAND;
use crate::messages::Change;
use crate::planted::Bug;
use crate::{Fault, planted};

/// A stored segment of dedup records, with its first number.
pub(super) type DedupSegment = (u64, Vec<DedupRecord>);

/// Why a dedup record is read.
#[derive(Debug, Clone, Copy)]
enum DedupRead {
    /// To check whether it has expired.
    Expiry,
    /// To check whether a request is a duplicate.
    Admission,
}

impl Tx<'_> {
    /// Asks the dedup window about a request.
    pub(crate) fn admit(
        &mut self,
        key: DedupKeyRef<'_>,
        fingerprint: Fingerprint,
        attempt: Attempt,
    ) -> Result<Admission, Refusal> {
        self.admit_either(key, fingerprint, &|| fingerprint, attempt)
    }

    /// Like [`Self::admit`], for a request whose earlier attempt may have an `alternative` fingerprint.
    pub(crate) fn admit_either(
        &mut self,
        key: DedupKeyRef<'_>,
        fingerprint: Fingerprint,
        alternative: &dyn Fn() -> Fingerprint,
        attempt: Attempt,
    ) -> Result<Admission, Refusal> {
        let mut memos = std::iter::from_fn(|| self.ledger.dedup_hashes.pop_front());
        let hash =
            memos.find(|(known, _)| key.matches(known)).map_or_else(|| key.hash(), |it| it.1);
        let known = self.dedup(&hash, key)?.filter(|_| !planted::is(Bug::NoDedup));
        if let Some((number, record)) = known
            && !self.expiry_check(number)(&record)
        {
            let fingerprint =
                if record.fingerprint == fingerprint { fingerprint } else { alternative() };
            // Requests of a name's previous owner do not apply to the new one. A node may still be retrying one, though.
            let is_retry = (record.fingerprint, record.attempt) == (fingerprint, attempt);
            if is_retry || self.reuse(key.sender)?.is_none_or(|reuse| number >= reuse.first_request)
            {
                return Ok(Admission::Duplicate(record.answer(&fingerprint, attempt)?));
            }
        }
        Ok(Admission::New(Ticket { key: key.to_key(), hash, fingerprint, attempt }))
    }

    /// The logical time at which a request was accepted, while the window has it.
    pub(crate) fn accepted_at(&mut self, key: DedupKeyRef<'_>) -> Result<Option<Change>, Fault> {
        let known = self.dedup(&key.hash(), key)?;
        let current = known.filter(|(number, record)| !self.expiry_check(*number)(record));
        Ok(current.map(|(number, _)| Change::after(number)))
    }

    /// Looks up what [`Self::admit`] needs, in a dry run.
    pub(super) fn look_up_request(&mut self, key: DedupKeyRef<'_>) {
        let hash = key.hash();
        self.ledger.dedup_hashes.push_back((key.to_key(), hash));
        if let Ok(Some(_)) = self.dedup(&hash, key) {
            let _ = self.reuse(key.sender);
        }
    }

    /// Looks up what [`Self::expire_dedup`] needs for this many records at this time, in a dry run.
    pub(super) fn look_up_expiring(&mut self, count: usize, at_ms: u64) -> Result<(), Fault> {
        let State { dedup_head: head, dedup_next, .. } = self.ledger.state;
        // After the clocks went back, a record expires before its own time says so.
        let latest_ms = self.ledger.state.latest_request_ms(head);
        let at_ms = at_ms.max(self.ledger.state.settled_ms());
        let is_expired = |record: &DedupRecord| dedup::expired(record.at_ms.min(latest_ms), at_ms);
        if head == dedup_next || !self.dedup_at(head, DedupRead::Expiry, is_expired)? {
            return Ok(());
        }
        let cached = self.ledger.dedup_segments[DedupRead::Expiry as usize].as_ref();
        let mut number = cached.map_or(head, |(first, all)| head.max(first + all.len() as u64));
        while number < dedup_next.min(head + count as u64)
            && self.hot.find(|tier| tier.dedup.at(number).map(drop)).is_none()
        {
            let (first, segment) = self.dedup_segment(number)?;
            number = (number + 1).max(first + segment.len() as u64);
        }
        Ok(())
    }

    /// Returns a predicate for whether the dedup record with this number has expired.
    fn expiry_check(&self, number: u64) -> impl Fn(&DedupRecord) -> bool + use<> {
        let state = &self.ledger.state;
        let (latest_request_ms, settled_ms) = (state.latest_request_ms(number), state.settled_ms());
        move |record| dedup::expired(record.at_ms.min(latest_request_ms), settled_ms)
    }

    /// The newest record of a request with its number, even if it has expired.
    fn dedup(
        &mut self,
        hash: &DedupHash,
        key: DedupKeyRef<'_>,
    ) -> Result<Option<(u64, DedupRecord)>, Fault> {
        if self.ledger.dedup_filter.is_new(hash, self.ledger.state.dedup_head) {
            return Ok(None);
        }
        if let Some(found) = self.hot.find(|tier| tier.dedup.find(hash, key)) {
            return Ok(Some(found).filter(|(number, _)| *number >= self.ledger.state.dedup_head));
        }
        match lookup::stored(self.cold, "a place in the dedup index", &keys::dedup(hash))? {
            Some(number) if number >= self.ledger.state.dedup_head => {
                let if_same_key = |record: &DedupRecord| {
                    key.matches(&record.key).then(|| (number, record.clone()))
                };
                self.dedup_at(number, DedupRead::Admission, if_same_key)
            }
            _ => Ok(None),
        }
    }

    /// Removes a few of the dedup records that have left the window.
    pub(crate) fn expire_dedup(&mut self) -> Result<(), Fault> {
        for _ in 0..DEDUP_EXPIRE_PER_COMMAND {
            let State { dedup_head: head, dedup_next, .. } = self.ledger.state;
            if head == dedup_next {
                break;
            }
            let is_expired = self.expiry_check(head);
            let if_expired = |record: &DedupRecord| is_expired(record).then(|| record.clone());
            let Some(record) = self.dedup_at(head, DedupRead::Expiry, if_expired)? else { break };
            self.write(|to| to.expire_dedup(head, &record));
        }
        Ok(())
    }

    /// Looks at the dedup record with this number, which has not left the window.
    fn dedup_at<T>(
        &mut self,
        number: u64,
        purpose: DedupRead,
        read: impl Fn(&DedupRecord) -> T,
    ) -> Result<T, Fault> {
        if let Some(found) = self.hot.find(|tier| tier.dedup.at(number).map(&read)) {
            return Ok(found);
        }
        let in_segment = |first: u64, segment: &[DedupRecord]| {
            let slot = usize::try_from(number.checked_sub(first)?).ok()?;
            segment.get(slot).map(&read)
        };
        let cached_segment = self.ledger.dedup_segments[purpose as usize].as_ref();
        if let Some(found) = cached_segment.and_then(|(first, segment)| in_segment(*first, segment))
        {
            return Ok(found);
        }
        let (first, segment) = self.dedup_segment(number)?;
        let found = in_segment(first, &segment).ok_or_else(|| missing(number))?;
        self.ledger.dedup_segments[purpose as usize] = Some((first, segment));
        Ok(found)
    }

    /// The stored segment that has this number.
    fn dedup_segment(&self, number: u64) -> Result<DedupSegment, Fault> {
        let (start, end) = (keys::dedup_records(0), keys::dedup_records(number + 1));
        let (key, bytes) =
            self.cold.scan_back(&start, &end, 1)?.pop().ok_or_else(|| missing(number))?;
        Ok((keys::Parts::of(&key)?.last_number()?, records::dedup(&bytes)?))
    }
}

fn missing(number: u64) -> Fault {
    Fault::invariant(format!("the dedup window has no number {number}"))
}
