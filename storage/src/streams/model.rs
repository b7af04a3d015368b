//! Streams: a large conversation stores each event once, and the end of a member's queue is computed from it.
//!
//! A member's queue is its materialized part, followed by the later events of the streams that it subscribes to, merged
//! by global sequence number. All streams share that counter, so a new event always comes last and nothing is
//! renumbered. Before anything else enters the queue, and before a subscription ends, the computed end is materialized
//! (*sealed*) as one [`StreamSpan`]. The queue is therefore, item for item, what a fan-out would have written.
//!
//! A member without a subscription is *written*: it gets its own reference to each event. That holds until conversion
//! reaches it, and for a user who already has [`MAX_SUBSCRIPTIONS`](crate::streams::MAX_SUBSCRIPTIONS).
//!
//! In reading order: `subscriptions`, `write`, `read`, `jobs` (what the leader proposes), `check`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::keys;
use super::subscriptions::Subscriptions;
use crate::cold::Pairs;
use crate::model::{ConversationId, UserId};
use crate::planted::Bug;
use crate::queues::item::SpanContent;
use crate::store::{records, recount};
use crate::{Fault, Gather as _, codec, planted, store};

/// An event for all members of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Event {
    /// Its position among the events of all streams.
    pub(crate) global_seq: u64,
    /// One reference, without its conversation. `None` stands for the user who reads it.
    pub(crate) content: SpanContent<(), Option<UserId>>,
}

impl Event {
    /// Converts the event to a reference in a reader's queue.
    pub(crate) fn reference(&self, stream: &ConversationId, reader: &UserId) -> SpanContent {
        let user = |named: &Option<UserId>| named.as_ref().unwrap_or(reader).clone();
        self.content.as_ref().map(|()| stream.clone(), user)
    }
}

/// Consecutive events of one stream.
pub(crate) type Block = Arc<Vec<Event>>;

/// Decodes a full block.
pub(super) fn decode_block(record: &[u8]) -> Result<Block, Fault> {
    let events: Vec<Event> = records::record("a block of a stream", record)?;
    let is_single = |event: &Event| {
        !matches!(event.content, SpanContent::StreamSpan(_)) && event.content.count() == 1
    };
    if events.iter().all(is_single) {
        return Ok(Arc::new(events));
    }
    Err(Fault::corrupt("a stream has an event that is not one reference"))
}

/// The events of one stream in a [`StreamSpan`]. Events are numbered from 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) stream: ConversationId,
    pub(crate) first: u64,
    /// At least one.
    pub(crate) count: u64,
}

/// Consecutive items of a queue: the events of these runs, merged by global sequence number.
pub(crate) type StreamSpan = Box<[Run]>;

/// The pending work for a stream's members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// The members after this one, or all, are still to be subscribed and indexed.
    Converting(Option<UserId>),
    Converted,
    /// The conversation was deleted. The memberships after this user, or all, are still stored, and count as ended.
    RemovingMembers(Option<UserId>),
    /// The conversation's records after this key are still to be removed.
    RemovingMetadata(Vec<u8>),
    /// Only queues still refer to it.
    Deleted,
}

impl Stage {
    pub(super) fn has_ended_members(&self) -> bool {
        matches!(self, Self::RemovingMembers(_))
    }

    /// Whether the indexes of written members, owner and admins are kept for this user.
    pub(super) fn indexes(&self, user: &UserId) -> bool {
        match self {
            Self::Converting(after) => after.as_ref().is_some_and(|after| user <= after),
            Self::Converted => true,
            Self::RemovingMembers(_) | Self::RemovingMetadata(_) | Self::Deleted => false,
        }
    }
}

/// A stream's stored metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StreamRecord {
    /// Events in a full block; fixed when the stream is created.
    pub(super) block_events: u64,
    /// The oldest block that is kept.
    pub(super) floor: u64,
    /// The total number of events ever appended.
    pub(crate) tail: u64,
    pub(crate) subscribers: u64,
    /// The open block's reference count: the subscriptions and runs that begin in it. Full blocks have separate count
    /// records. A block is kept while it or an older one is referenced.
    pub(crate) holders: u64,
    pub(crate) stage: Stage,
}

impl StreamRecord {
    /// The block that takes the next event.
    pub(super) fn open_block(&self) -> u64 {
        self.tail / self.block_events
    }
}

/// A stream, as it is always in memory.
#[derive(Debug, Clone)]
pub(crate) struct Stream {
    pub(crate) record: StreamRecord,
    /// The events after the last full block.
    pub(crate) open: Block,
    /// Its record, as of the last whole entry.
    pub(super) stored: Option<Bytes>,
}

impl Stream {
    pub(super) fn encode(&self) -> Bytes {
        codec::encode(&(&self.record, &*self.open)).into()
    }

    fn decode(metadata: Bytes) -> Result<Self, Fault> {
        let (record, open): (StreamRecord, Vec<Event>) = records::record("a stream", &metadata)?;
        if record.tail.checked_rem(record.block_events) != Some(open.len() as u64) {
            return Err(Fault::corrupt("a stream's newest events do not match its tail"));
        }
        Ok(Self { record, open: Arc::new(open), stored: Some(metadata) })
    }
}

/// All streams. They are few, and a write must not read the disk.
#[derive(Debug, Default)]
pub(crate) struct Streams {
    pub(super) all: BTreeMap<ConversationId, Stream>,
    /// Deleted conversations whose memberships may still be stored. Every membership lookup checks this.
    pub(super) ended: Arc<BTreeSet<ConversationId>>,
}

impl Streams {
    /// Reads those of a checkpoint.
    pub(crate) fn load(cold: &dyn Pairs) -> Result<Self, Fault> {
        let mut streams = BTreeMap::new();
        let prefix = keys::all_streams();
        let range = (prefix.clone(), store::keys::after_prefix(prefix.clone()));
        recount::each_pair(cold, range, &mut |key, value| {
            let mut stream = Stream::decode(records::record("a note", value)?)?;
            if planted::is(Bug::WrittenAndSubscribed) && stream.record.stage == Stage::Converted {
                (stream.record.subscribers, stream.record.stage) = (0, Stage::Converting(None));
            }
            streams.insert(store::keys::id(&key[prefix.len()..])?, stream);
            Ok(())
        })?;
        let ended = streams.iter().filter(|(_, stream)| stream.record.stage.has_ended_members());
        let ended = Arc::new(ended.map(|(id, _)| ConversationId::clone(id)).gather());
        Ok(Self { all: streams, ended })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The record of a conversation's stream, if it has one.
    pub(crate) fn record(&self, id: &ConversationId) -> Option<&StreamRecord> {
        self.all.get(id).map(|stream| &stream.record)
    }

    /// How many of a conversation's members get no references of their own.
    pub(crate) fn subscribers(&self, id: &ConversationId) -> usize {
        self.record(id).map_or(0, |record| record.subscribers as usize)
    }

    /// Whether a conversation was deleted, and memberships of it may still be stored.
    pub(crate) fn has_ended(&self, id: &ConversationId) -> bool {
        self.ended.contains(id)
    }

    /// The deleted conversations whose memberships may still be stored.
    pub(crate) fn ended(&self) -> Arc<BTreeSet<ConversationId>> {
        Arc::clone(&self.ended)
    }

    /// For each subscription whose stream has moved: the stream, its first event that is not written, and their number.
    fn moved<'a>(
        &'a self,
        subscriptions: &'a Subscriptions,
    ) -> impl Iterator<Item = (&'a ConversationId, u64, u64)> {
        subscriptions.iter().filter_map(|(id, written)| {
            let count = self.record(id)?.tail.saturating_sub(*written);
            (count > 0).then_some((id, *written, count))
        })
    }

    /// How many items a queue has after its written ones.
    pub(crate) fn computed(&self, subscriptions: &Subscriptions) -> u64 {
        self.moved(subscriptions).map(|(.., count)| count).sum()
    }

    /// The stream events that follow a queue's written items; empty if there are none.
    pub(super) fn computed_end(&self, subscriptions: &Subscriptions) -> StreamSpan {
        let run =
            |(id, first, count): (&ConversationId, _, _)| Run { stream: id.clone(), first, count };
        self.moved(subscriptions).map(run).collect()
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::members::MemberChange;
    use crate::queues::runs::{Segment, Span};
    use crate::streams::subscriptions::StoredUser;
    use crate::users::UserRecord;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn streams_subscriptions_and_stretches_keep_their_bytes() {
        let id: ConversationId = "c-0-1".parse().unwrap();
        let message = SpanContent::Messages { conversation: (), first_seq: 9, count: 1 };
        let removed =
            SpanContent::Member { conversation: (), user: None, change: MemberChange::Removed };
        let open = vec![
            Event { global_seq: 7, content: message },
            Event { global_seq: 8, content: removed },
        ];
        let stage = Stage::RemovingMembers(Some("al".parse().unwrap()));
        let record = StreamRecord {
            block_events: 64,
            floor: 1,
            tail: 130,
            subscribers: 5,
            holders: 3,
            stage,
        };
        let stream = Stream { record, open: Arc::new(open), stored: None };
        assert_eq!(hex(&stream.encode()), "014001820503020102616c020700090108010002");
        let read = Stream::decode(stream.encode()).unwrap();
        assert_eq!((read.record, read.open), (stream.record, stream.open));

        let record = UserRecord { head: 1, tail: 40, devices: 2 };
        let mut user = StoredUser { record, subscriptions: Subscriptions::default() };
        assert_eq!(codec::encode(&user), codec::encode(&record));
        user.subscriptions.set(&id, Some(6));
        assert_eq!(hex(&codec::encode(&user)), "010128820105632d302d3106");
        assert_eq!(records::record::<StoredUser>("a user", &codec::encode(&user)).unwrap(), user);

        let runs = Box::new([Run { stream: id, first: 6, count: 124 }]);
        let span: Span = Span { first: 41, content: SpanContent::StreamSpan(runs) };
        assert_eq!(
            hex(&codec::encode(&Segment::of(&[span.by_ref()]))),
            "010001080105632d302d31067c"
        );
    }
}
