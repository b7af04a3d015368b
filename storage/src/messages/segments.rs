//! Reading messages by conversation and sequence.
//!
//! A group's members read the same messages in turn, so decoded segments are kept in a bounded cache. If a stored
//! segment grows, the cached part stays valid, and later sequences are looked up again. A segment is invalidated when
//! one of its messages changes in the cold tier.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::extras::MessageDetails;
use super::model::Message;
use crate::Fault;
use crate::model::ConversationId;
use crate::store::{View, lookup};

type Segment = Arc<Vec<Message>>;

/// A cache of decoded message segments, which evicts the oldest first.
#[derive(Debug, Default)]
pub(crate) struct SegmentCache {
    segments: BTreeMap<(ConversationId, u64), Segment>,
    order: VecDeque<(ConversationId, u64)>,
    bytes: usize,
    max_bytes: usize,
    /// Counts invalidations.
    epoch: u64,
}

impl SegmentCache {
    /// An empty cache with this capacity in bytes.
    pub(crate) fn within(max_bytes: usize) -> Self {
        Self { max_bytes, ..Self::default() }
    }

    /// Empties the cache.
    pub(crate) fn clear(&mut self) {
        *self = Self::within(self.max_bytes);
    }

    /// Invalidates the segments of conversations whose stored messages have changed.
    pub(crate) fn forget(&mut self, has_changed: impl Fn(&ConversationId) -> bool) {
        self.epoch += 1;
        self.segments.retain(|(conversation, _), segment| {
            let stays = !has_changed(conversation);
            self.bytes -= if stays { 0 } else { size_of_segment(segment) };
            stays
        });
        self.order.retain(|key| self.segments.contains_key(key));
    }

    fn get(&self, conversation: &ConversationId, seq: u64) -> Option<Segment> {
        let start = (conversation.clone(), 0);
        let end = (conversation.clone(), seq);
        let (_, segment) = self.segments.range(start..=end).next_back()?;
        covers(segment, seq).then(|| Arc::clone(segment))
    }

    /// Caches a segment, unless there was an invalidation since `epoch`.
    fn put(&mut self, conversation: &ConversationId, segment: &Segment, epoch: u64) {
        if self.epoch != epoch {
            return;
        }
        let key = (conversation.clone(), segment.first().map_or(0, |message| message.seq));
        self.bytes += size_of_segment(segment);
        match self.segments.insert(key.clone(), Arc::clone(segment)) {
            Some(old) => self.bytes -= size_of_segment(&old),
            None => self.order.push_back(key),
        }
        while self.bytes > self.max_bytes
            && let Some(oldest) = self.order.pop_front()
        {
            let old = self.segments.remove(&oldest);
            self.bytes -= old.as_deref().map_or(0, |old| size_of_segment(old));
        }
    }
}

fn covers(segment: &[Message], seq: u64) -> bool {
    segment.first().is_some_and(|first| first.seq <= seq)
        && segment.last().is_some_and(|last| seq <= last.seq)
}

fn size_of_segment(segment: &[Message]) -> usize {
    let more = |message: &Message| message.more.as_deref().map_or(0, MessageDetails::memory);
    let content: usize = segment.iter().map(|message| message.body.len() + more(message)).sum();
    content + size_of_val(segment)
}

impl View<'_> {
    /// The stored segment that contains a message, cached for later readers.
    pub(crate) fn cached_segment(
        &self,
        conversation: &ConversationId,
        seq: u64,
    ) -> Result<Segment, Fault> {
        let epoch = {
            let cache = self.segments.lock();
            if let Some(segment) = cache.get(conversation, seq) {
                return Ok(segment);
            }
            cache.epoch
        };
        let segment = Arc::new(lookup::segment(self.cold, conversation, seq)?);
        self.segments.lock().put(conversation, &segment, epoch);
        Ok(segment)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn what_was_read_before_a_change_is_not_kept_after_it() {
        let conversation: ConversationId = "g-0-1".parse().unwrap();
        let message = Message {
            seq: 1,
            sender: "al".parse().unwrap(),
            at_ms: 7,
            body: b"hi".to_vec().into(),
            content_type: None,
            client_id: "c".parse().unwrap(),
            expires_at_ms: None,
            changed: None,
            more: None,
        };
        let read: Segment = Arc::new(vec![message]);
        let mut cache = SegmentCache::within(1 << 20);
        let before = cache.epoch;
        cache.forget(|_| true);
        cache.put(&conversation, &read, before);
        assert!(cache.get(&conversation, 1).is_none());
        cache.put(&conversation, &read, cache.epoch);
        assert!(cache.get(&conversation, 1).is_some());
    }
}
