//! Recomputes the digest and counts by a full scan, with integrity checks that a digest cannot make.
//!
//! The scan finds errors that two nodes could share: gaps in queues, dangling message references, and members without a
//! membership. It reads one unchanging checkpoint, page by page.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::Counts;
use super::digest::SetDigest;
use super::keys::{Parts, Table};
use super::records::State;
use super::{digest, keys, records};
use crate::cold::Pairs;
use crate::conversations::ConversationRecord;
use crate::devices::DeviceRecord;
use crate::files::check::FileCheck;
use crate::members::set::MemberSet;
use crate::members::{Member, MembershipRecord};
use crate::messages::endings::Endings;
use crate::messages::{Message, Progress, endings};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::queues::item::SpanContent;
use crate::queues::runs;
use crate::queues::runs::Span;
use crate::streams::check::StreamCheck;
use crate::streams::subscriptions::StoredUser;
use crate::{Fault, members, signals, threads};

/// Pairs read at once.
const SCAN_PAIRS: usize = 64;

/// Visits all pairs from one key to another.
pub(crate) fn each_pair(
    cold: &dyn Pairs,
    (mut start, end): (Vec<u8>, Vec<u8>),
    visit: &mut Visit<'_>,
) -> Result<(), Fault> {
    loop {
        let pairs = cold.scan(&start, &end, SCAN_PAIRS)?;
        let full = pairs.len() == SCAN_PAIRS;
        for (key, value) in pairs {
            visit(&key, &value)?;
            start = keys::after(key);
        }
        if !full {
            return Ok(());
        }
    }
}

/// Scans the cold tier, whose state is `state`.
pub(super) fn recount(cold: &dyn Pairs, state: &State) -> Result<(SetDigest, Counts), Fault> {
    let streams = StreamCheck::new(cold)?;
    let (sum, counts, files, index_keys) = Default::default();
    let mut scan = Scan { cold, sum, counts, streams, files, index_keys };
    let bounds = scan.conversations()?;
    scan.members()?;
    scan.messages(&bounds)?;
    let users = scan.users()?;
    scan.queues(users, &bounds)?;
    scan.devices()?;
    scan.dedup(state)?;
    scan.endings()?;
    scan.departures()?;
    scan.metadata_records()?;
    scan.index_keys()?;
    scan.streams.finish(cold, state.global_seq, |id| bounds.get(id).map(|(_, tail)| *tail))?;
    scan.files.finish(cold, state.since(crate::version::FILE_LIFECYCLE))?;
    Ok((scan.sum, scan.counts))
}

/// Verifies the cold tier against `state`, that of its latest checkpoint.
///
/// The digest is a running sum. If the engine returned a stale record, the next change would subtract a hash that is not
/// in the sum, and the digest would diverge permanently.
pub(super) fn verify(cold: &dyn Pairs, state: &State) -> Result<(), Fault> {
    let data_loss = |what: &str| {
        Fault::corrupt(format!(
            "the store does not hold what its newest checkpoint says ({what}): its engine lost data \
             that it had reported as durable"
        ))
    };
    let (sum, counts) = recount(cold, state).map_err(|fault| match fault {
        Fault::Corrupt(what) => data_loss(&what),
        fault => fault,
    })?;
    match (sum == state.digest, counts == state.counts) {
        (true, true) => Ok(()),
        (_, false) => Err(data_loss("the counts differ")),
        (false, true) => Err(data_loss("the content differs")),
    }
}

struct Scan<'a> {
    cold: &'a dyn Pairs,
    sum: SetDigest,
    counts: Counts,
    streams: StreamCheck,
    files: FileCheck,
    /// The keys of the index entries for thread replies and streaming messages.
    index_keys: BTreeSet<Vec<u8>>,
}

/// The first and the last message of each conversation.
type MessageBounds = BTreeMap<ConversationId, (u64, u64)>;

/// A queue's bounds from its user record, and the scan's progress through it.
struct QueueProgress {
    head: u64,
    tail: u64,
    next: u64,
}

/// Takes a key and its value.
type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Result<(), Fault> + 'a;

impl Scan<'_> {
    fn scan_table(
        &mut self,
        table: Table,
        mut visit: impl FnMut(&mut Self, Parts<'_>, &[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.scan_range(keys::table(table), |scan, key, value| visit(scan, Parts::of(key)?, value))
    }

    fn scan_range(
        &mut self,
        range: (Vec<u8>, Vec<u8>),
        mut visit: impl FnMut(&mut Self, &[u8], &[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        each_pair(self.cold, range, &mut |key, value| visit(self, key, value))
    }

    fn conversations(&mut self) -> Result<MessageBounds, Fault> {
        let mut bounds = MessageBounds::new();
        self.scan_table(Table::Conversation, |scan, key, value| {
            let id: ConversationId = key.last_id()?;
            let record: ConversationRecord = records::record("a conversation", value)?;
            scan.counts.conversations += u64::from(!record.is_deleted());
            scan.sum.add(digest::conversation(digest::id(id.as_str()), &record));
            bounds.insert(id, (record.head(), record.tail));
            Ok(())
        })?;
        Ok(bounds)
    }

    /// Both sides of each membership, which must agree.
    fn members(&mut self) -> Result<(), Fault> {
        let (mut roles, mut expected_counts) = (BTreeMap::new(), BTreeMap::new());
        self.scan_table(Table::Members, |scan, key, value| {
            let conversation: ConversationId = key.last_id()?;
            let members = match records::record("a conversation's members", value)? {
                MemberSet::Inline(members) => members,
                MemberSet::Counted(count) => {
                    expected_counts.insert(conversation, count);
                    return Ok(());
                }
            };
            let hash = digest::id(conversation.as_str());
            for (user, member) in Arc::unwrap_or_clone(members) {
                scan.sum.add(digest::member(hash, digest::id(user.as_str()), &member));
                roles.insert((user, conversation.clone()), member.role);
            }
            Ok(())
        })?;
        // These are digested with the other metadata records.
        self.scan_range(members::keys::members_of_all(), |_, key, value| {
            let mut key = Parts::of_metadata(key)?;
            let (conversation, user): (ConversationId, UserId) = (key.id()?, key.last_id()?);
            let unknown = || Fault::corrupt("a member of a conversation that does not count it");
            *expected_counts.get_mut(&conversation).ok_or_else(unknown)? -= 1;
            let metadata: Bytes = records::record("a note", value)?;
            let member: Member = records::record("a member", &metadata)?;
            roles.insert((user, conversation), member.role);
            Ok(())
        })?;
        if expected_counts.into_values().any(|left| left != 0) {
            return Err(Fault::corrupt("a conversation that counts other members than it has"));
        }
        self.scan_table(Table::Membership, |scan, mut key, value| {
            let user: UserId = key.id()?;
            let conversation: ConversationId = key.last_id()?;
            let record: MembershipRecord = records::record("a membership", value)?;
            let (user_hash, hash) = (digest::id(user.as_str()), digest::id(conversation.as_str()));
            scan.sum.add(digest::membership(user_hash, hash, &record));
            scan.streams.member(&conversation, &user, record.role);
            match roles.remove(&(user, conversation)) {
                Some(role) if role == record.role => Ok(()),
                _ => Err(Fault::corrupt("a membership that its conversation does not know")),
            }
        })?;
        match roles.is_empty() {
            true => Ok(()),
            false => Err(Fault::corrupt("a member without a membership")),
        }
    }

    fn messages(&mut self, bounds: &MessageBounds) -> Result<(), Fault> {
        let mut next: Option<(ConversationId, u64)> = None;
        let finish = |run: Option<(ConversationId, u64)>, found: &mut usize| match run {
            Some((id, next)) if bounds.get(&id).is_some_and(|(_, tail)| *tail == next - 1) => {
                *found += 1;
                Ok(())
            }
            Some((id, _)) => Err(Fault::corrupt(format!("conversation {id} ends elsewhere"))),
            None => Ok(()),
        };
        let mut found = 0;
        let mut revised = self.revised()?;
        self.scan_table(Table::Messages, |scan, mut key, value| {
            let id: ConversationId = key.id()?;
            let first = key.last_number()?;
            let head = bounds.get(&id).map_or(1, |(head, _)| *head);
            if next.as_ref().is_none_or(|(last, _)| *last != id) {
                finish(next.take(), &mut found)?;
                next = Some((id.clone(), head));
            }
            let (_, expected) = next.as_mut().expect("set above");
            // The oldest segment may begin with released messages.
            if first != *expected && !(*expected == head && first < head) {
                return Err(Fault::corrupt(format!("conversation {id} has a gap at {expected}")));
            }
            let hash = digest::id(id.as_str());
            let stored = records::messages(first, value)?.into_iter();
            for message in stored.filter(|message| message.seq >= head) {
                let current = revised.remove(&(id.clone(), message.seq)).unwrap_or(message);
                scan.sum.add(digest::message(hash, &current));
                scan.files.message(&current);
                scan.index_keys.extend(
                    current.thread().map(|root| threads::keys::reply(&id, root, current.seq)),
                );
                if current.progress() == Progress::Streaming {
                    scan.index_keys.insert(signals::keys::streaming(&id, current.seq));
                }
                scan.counts.messages += 1;
                *expected += 1;
            }
            Ok(())
        })?;
        finish(next, &mut found)?;
        if let Some((id, seq)) = revised.into_keys().next() {
            return Err(Fault::corrupt(format!(
                "conversation {id} has no message {seq} to change"
            )));
        }
        let with_messages = bounds.values().filter(|(_, tail)| *tail > 0).count();
        if found == with_messages {
            return Ok(());
        }
        Err(Fault::corrupt("a conversation lacks its messages"))
    }

    /// The current versions of edited or recalled messages.
    fn revised(&mut self) -> Result<BTreeMap<(ConversationId, u64), Message>, Fault> {
        let mut revised = BTreeMap::new();
        self.scan_table(Table::Revision, |_, mut key, value| {
            let id: ConversationId = key.id()?;
            revised.insert((id, key.last_number()?), records::record("a changed message", value)?);
            Ok(())
        })?;
        Ok(revised)
    }

    fn users(&mut self) -> Result<BTreeMap<UserId, QueueProgress>, Fault> {
        let mut users = BTreeMap::new();
        self.scan_table(Table::User, |scan, key, value| {
            let id: UserId = key.last_id()?;
            let StoredUser { record, subscriptions } = records::record("a user", value)?;
            scan.counts.references += scan.streams.subscriber(&id, &subscriptions)?;
            scan.counts.users += 1;
            scan.sum.add(digest::subscriber(digest::id(id.as_str()), &record, &subscriptions));
            users.insert(
                id,
                QueueProgress { head: record.head, tail: record.tail, next: record.head },
            );
            Ok(())
        })?;
        Ok(users)
    }

    fn queues(
        &mut self,
        mut users: BTreeMap<UserId, QueueProgress>,
        bounds: &MessageBounds,
    ) -> Result<(), Fault> {
        self.scan_table(Table::Queue, |scan, mut key, value| {
            let user: UserId = key.id()?;
            let first = key.last_number()?;
            let gap = || Fault::corrupt(format!("the queue of {user} has a gap before {first}"));
            let QueueProgress { head, next, .. } = users.get_mut(&user).ok_or_else(gap)?;
            // The oldest segment may begin with trimmed items.
            if first != *next && !(next == head && first < *head) {
                return Err(gap());
            }
            let stored = runs::decode(first, value)?;
            for span in stored.iter().filter_map(|span| span.clip(*head, u64::MAX)) {
                check_reference(&user, &span, bounds)?;
                if let SpanContent::StreamSpan(runs) = &span.content {
                    scan.streams.stream_span(runs)?;
                }
                span.content.hashes().add_to(&mut scan.sum, digest::id(user.as_str()), span.first);
                scan.counts.references += span.last() + 1 - span.first.max(*head);
                *next = span.last() + 1;
            }
            Ok(())
        })?;
        let incomplete = users.iter().find(|(_, queue)| queue.next != queue.tail + 1);
        match incomplete {
            None => Ok(()),
            Some((user, _)) => Err(Fault::corrupt(format!("the queue of {user} ends elsewhere"))),
        }
    }

    fn endings(&mut self) -> Result<(), Fault> {
        self.scan_table(Table::Ending, |scan, mut key, value| {
            let id: ConversationId = key.id()?;
            let (hash, block) = (digest::id(id.as_str()), key.last_number()?);
            for (seq, ends_ms) in records::record::<Endings>("ends of messages", value)? {
                if endings::block_of(seq) != block {
                    return Err(Fault::corrupt("the end of a message in another one's place"));
                }
                scan.sum.add(digest::ending(hash, seq, ends_ms));
            }
            Ok(())
        })
    }

    fn index_keys(&mut self) -> Result<(), Fault> {
        let mismatch = || Fault::corrupt("replies or streaming messages are others than are noted");
        for prefix in [threads::keys::all_replies(), signals::keys::all_streaming()] {
            self.scan_range((prefix.clone(), keys::after_prefix(prefix)), |scan, key, _| {
                if scan.index_keys.remove(key) { Ok(()) } else { Err(mismatch()) }
            })?;
        }
        if self.index_keys.is_empty() { Ok(()) } else { Err(mismatch()) }
    }

    fn departures(&mut self) -> Result<(), Fault> {
        self.scan_table(Table::Departure, |scan, mut key, value| {
            let user: UserId = key.id()?;
            let conversation: ConversationId = key.last_id()?;
            let (user, conversation) =
                (digest::id(user.as_str()), digest::id(conversation.as_str()));
            let change = records::record("a departure", value)?;
            scan.sum.add(digest::departure(user, conversation, change));
            Ok(())
        })
    }

    fn metadata_records(&mut self) -> Result<(), Fault> {
        self.scan_range(keys::table(Table::Metadata), |scan, key, value| {
            let record: Bytes = records::record("a note", value)?;
            scan.sum.add(digest::metadata(key, &record));
            Ok(())
        })
    }

    fn devices(&mut self) -> Result<(), Fault> {
        self.scan_table(Table::Device, |scan, mut key, value| {
            let user: UserId = key.id()?;
            let device: DeviceId = key.last_id()?;
            let record: DeviceRecord = records::record("a device", value)?;
            scan.counts.devices += 1;
            scan.sum.add(digest::device(digest::id(user.as_str()), &device, &record));
            Ok(())
        })
    }

    /// The window's records, and the index, which must lead to the newest of each request and to
    /// nothing else.
    fn dedup(&mut self, state: &State) -> Result<(), Fault> {
        let mut reached = state.dedup_head;
        let mut newest = BTreeMap::new();
        self.scan_table(Table::DedupRecords, |scan, key, value| {
            let first = key.last_number()?;
            for (number, record) in (first..).zip(records::dedup(value)?) {
                if number >= state.dedup_head {
                    scan.sum.add(digest::dedup(number, &record));
                    scan.counts.dedup += 1;
                    newest.insert(record.key.as_ref().hash(), number);
                    reached = number + 1;
                }
            }
            Ok(())
        })?;
        if reached != state.dedup_next {
            return Err(Fault::corrupt("the dedup window ends elsewhere"));
        }
        self.scan_table(Table::Dedup, |_, key, value| {
            let number: u64 = records::record("a place in the dedup index", value)?;
            match newest.remove(&key.last_hash()?) {
                Some(known) if known == number => Ok(()),
                _ => Err(Fault::corrupt("the dedup index leads to no record in the window")),
            }
        })?;
        match newest.is_empty() {
            true => Ok(()),
            false => Err(Fault::corrupt("a dedup record that the index does not lead to")),
        }
    }
}

/// Rejects a dangling reference.
fn check_reference(user: &UserId, span: &Span, bounds: &MessageBounds) -> Result<(), Fault> {
    let Some((conversation, newest)) = span.content.needs() else { return Ok(()) };
    if bounds.get(conversation).is_some_and(|(_, tail)| newest <= *tail) {
        return Ok(());
    }
    Err(Fault::corrupt(format!("the queue of {user} refers to nothing at {}", span.first)))
}
