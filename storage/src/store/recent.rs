//! A cache of records that recently left the hot tier, always equal to the cold tier.
//!
//! Nearly every record that `apply` reads is one that it changed a few checkpoints ago. With many users, such table
//! lookups would dominate `apply`, since a send needs one for each member.
//!
//! Lookups try the hot tier, this cache, and then the cold tier. A generation is added after its checkpoint and before
//! it leaves the hot tier, so a cached record is current unless the hot tier has a newer one. Readers add no records,
//! since what they read from the cold tier may be stale by then.
//!
//! The cache is bounded in bytes, with approximately LRU eviction.

use compact_str::CompactString;
use parking_lot::RwLock;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{Equivalent, OptionsBuilder, Weighter};

use super::hot::Generation;
use crate::conversations::ConversationRecord;
use crate::members::MembershipRecord;
use crate::members::set::MemberSet;
use crate::model::{ConversationId, UserId};
use crate::planted;
use crate::planted::Bug;
use crate::streams::model::Block;
use crate::streams::subscriptions::StoredUser;

/// Shards per record kind, each with its own lock. A shard blocks its readers while it grows.
const SHARDS: usize = 64;
/// Overhead per entry: eviction order, hash table and spare capacity.
const ENTRY_BYTES: usize = 40;
/// The share of ghost entries: recently evicted records that are remembered by hash.
const GHOST_SHARE: f64 = 0.1;
/// Memory per conversation member, in a map that was filled in order.
const MEMBER_BYTES: usize = 64;

/// The cache.
#[derive(Debug)]
pub(crate) struct Recent {
    bytes: usize,
    /// Replaced rather than cleared, which would keep their tables' memory.
    kinds: RwLock<Kinds>,
}

/// The records, by kind.
#[derive(Debug)]
struct Kinds {
    users: Records<UserId, StoredUser>,
    conversations: Records<ConversationId, ConversationRecord>,
    members: Records<ConversationId, MemberSet>,
    memberships: Records<(UserId, ConversationId), MembershipRecord>,
    /// Full blocks of streams. They are immutable, so readers may cache them.
    blocks: Records<(ConversationId, u64), Block>,
}

impl Kinds {
    fn with_capacity(bytes: usize) -> Self {
        // Users are small but far outnumber conversations; member lists are large.
        Self {
            users: with_capacity(bytes / 2),
            conversations: with_capacity(bytes / 8),
            members: with_capacity(bytes / 4),
            memberships: with_capacity(bytes / 8),
            blocks: with_capacity(bytes / 16),
        }
    }
}

impl Recent {
    /// A cache of about `bytes`.
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self { bytes, kinds: RwLock::new(Kinds::with_capacity(bytes)) }
    }

    /// Adds a checkpointed generation before it leaves the hot tier. Calls `step` for each entry.
    pub(super) fn absorb(&self, generation: &Generation, mut step: impl FnMut()) {
        let kinds = self.kinds.read();
        for (id, entry) in &generation.conversations {
            kinds.conversations.insert(id.clone(), entry.record.clone());
            if let Some(members) = &entry.members {
                kinds.members.insert(id.clone(), members.clone());
            }
            step();
        }
        for (id, entry) in &generation.users {
            if !planted::is(Bug::RecentNotRenewed) || kinds.users.get(id).is_none() {
                kinds.users.insert(id.clone(), entry.stored());
            }
            for (conversation, slot) in &entry.memberships {
                match generation.membership(*slot) {
                    Some(record) => {
                        kinds
                            .memberships
                            .insert((id.clone(), conversation.clone()), record.clone());
                    }
                    None => drop(kinds.memberships.remove(&MembershipKeyRef(id, conversation))),
                }
            }
            step();
        }
    }

    /// Empties it. Never call this during [`Self::absorb`], since readers would wait for both.
    pub(crate) fn clear(&self) {
        let empty = Kinds::with_capacity(self.bytes);
        // Freed after the lock is released.
        let _old = std::mem::replace(&mut *self.kinds.write(), empty);
    }

    /// A user's record.
    pub(crate) fn user(&self, id: &UserId) -> Option<StoredUser> {
        self.kinds.read().users.get(id)
    }

    /// A conversation, even if deleted.
    pub(crate) fn conversation(&self, id: &ConversationId) -> Option<ConversationRecord> {
        self.kinds.read().conversations.get(id)
    }

    /// A conversation's members.
    pub(crate) fn members(&self, id: &ConversationId) -> Option<MemberSet> {
        self.kinds.read().members.get(id)
    }

    /// A full block of a stream.
    pub(crate) fn block(&self, id: &ConversationId, block: u64) -> Option<Block> {
        self.kinds.read().blocks.get(&(id.clone(), block))
    }

    /// Caches a full block.
    pub(crate) fn cache_block(&self, id: &ConversationId, block: u64, events: &Block) {
        self.kinds.read().blocks.insert((id.clone(), block), Block::clone(events));
    }

    /// A user's membership, if there is one.
    pub(crate) fn membership(
        &self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Option<MembershipRecord> {
        self.kinds.read().memberships.get(&MembershipKeyRef(user, conversation))
    }
}

/// The records of one kind. One that outgrows its shard is dropped, together with its old value.
type Records<K, V> = Cache<K, V, EntryWeighter, ahash::RandomState>;

fn with_capacity<K, V>(bytes: usize) -> Records<K, V>
where
    K: Weigh + Eq + std::hash::Hash,
    V: Weigh + Clone,
{
    let smallest = size_of::<K>() + size_of::<V>() + ENTRY_BYTES;
    let options = OptionsBuilder::new()
        .estimated_items_capacity(bytes / smallest)
        .weight_capacity(bytes as u64)
        .ghost_allocation(GHOST_SHARE)
        .shards(SHARDS)
        .build()
        .expect("all that it asks for is set");
    Cache::with_options(
        options,
        EntryWeighter,
        ahash::RandomState::new(),
        DefaultLifecycle::default(),
    )
}

/// A membership's key, borrowed.
#[derive(Hash)]
struct MembershipKeyRef<'a>(&'a UserId, &'a ConversationId);

impl Equivalent<(UserId, ConversationId)> for MembershipKeyRef<'_> {
    fn equivalent(&self, key: &(UserId, ConversationId)) -> bool {
        *self.0 == key.0 && *self.1 == key.1
    }
}

/// Estimates a record's size, with upper bounds for what clients can influence.
#[derive(Debug, Clone, Copy)]
struct EntryWeighter;

impl<K: Weigh, V: Weigh> Weighter<K, V> for EntryWeighter {
    fn weight(&self, key: &K, value: &V) -> u64 {
        (size_of::<K>() + size_of::<V>() + ENTRY_BYTES + key.heap() + value.heap()) as u64
    }
}

pub(crate) trait Weigh {
    /// Its heap use in bytes.
    fn heap(&self) -> usize {
        0
    }
}

impl Weigh for MembershipRecord {}

impl Weigh for (ConversationId, u64) {}

impl Weigh for StoredUser {
    fn heap(&self) -> usize {
        self.subscriptions.memory()
    }
}

impl Weigh for Block {
    fn heap(&self) -> usize {
        size_of_val(self.as_slice())
    }
}

/// Short IDs are stored inline.
fn text_heap(text: &str) -> usize {
    if text.len() > size_of::<CompactString>() { text.len() } else { 0 }
}

impl Weigh for UserId {
    fn heap(&self) -> usize {
        text_heap(self.as_str())
    }
}

impl Weigh for ConversationId {
    fn heap(&self) -> usize {
        text_heap(self.as_str())
    }
}

impl Weigh for (UserId, ConversationId) {
    fn heap(&self) -> usize {
        self.0.heap() + self.1.heap()
    }
}

impl Weigh for ConversationRecord {
    fn heap(&self) -> usize {
        self.name.as_ref().map_or(0, String::capacity)
    }
}

impl Weigh for MemberSet {
    fn heap(&self) -> usize {
        match self {
            Self::Inline(members) => {
                members.keys().map(|member| MEMBER_BYTES + member.heap()).sum()
            }
            Self::Counted(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::conversations::{ConversationKind, Existence, Terms};
    use crate::members::{Member, Members, Role};
    use crate::retention::{Released, Retention};
    use crate::store::records::State;
    use crate::users::UserRecord;

    fn user(n: u64) -> UserId {
        format!("u{n:06}").parse().unwrap()
    }

    /// A generation of users, with the same tail.
    fn generation(users: std::ops::Range<u64>, tail: u64) -> Generation {
        let mut generation = Generation::after(&State::default());
        for n in users {
            generation.insert_user(user(n), UserRecord { head: 1, tail, devices: 0 }.into());
        }
        generation
    }

    fn tail(recent: &Recent, n: u64) -> Option<u64> {
        recent.user(&user(n)).map(|user| user.record.tail)
    }

    #[test]
    fn the_latest_absorbed_generation_wins() {
        let recent = Recent::with_capacity(1 << 20);
        recent.absorb(&generation(0..10, 1), || ());
        recent.absorb(&generation(5..6, 2), || ());
        assert_eq!(
            (tail(&recent, 4), tail(&recent, 5), tail(&recent, 10)),
            (Some(1), Some(2), None)
        );
        recent.clear();
        assert_eq!(tail(&recent, 4), None);
    }

    #[test]
    fn an_ended_membership_is_forgotten() {
        let recent = Recent::with_capacity(1 << 20);
        let conversation: ConversationId = "g-0-1".parse().unwrap();
        let member = MembershipRecord { role: Role::Member, joined_at_ms: 1, read: 0 };
        for record in [Some(member), None] {
            let mut generation = generation(0..1, 1);
            generation.set_membership(0, &conversation, record.clone());
            recent.absorb(&generation, || ());
            assert_eq!(recent.membership(&user(0), &conversation), record);
        }
    }

    #[test]
    fn a_record_that_outgrows_the_cache_leaves_no_stale_copy() {
        let recent = Recent::with_capacity(1 << 20);
        let id: ConversationId = "g-0-1".parse().unwrap();
        for (members, kept) in [(2, true), (5_000, false)] {
            let member = Member { role: Role::Member, joined_at_ms: 1 };
            let members: Members = (0..members).map(|n| (user(n), member.clone())).collect();
            let mut generation = generation(0..0, 0);
            let record = ConversationRecord {
                kind: ConversationKind::Group,
                name: None,
                retention: Retention::Forever,
                created_at_ms: 1,
                tail: 0,
                existence: Existence::Lasting,
                terms: Terms::default(),
                released: Released::default(),
                new_ttl_ms: None,
            };
            let slot = generation.insert_conversation(id.clone(), record);
            generation.conversations[slot].members = Some(MemberSet::Inline(Arc::new(members)));
            recent.absorb(&generation, || ());
            assert_eq!(recent.members(&id).is_some(), kept);
        }
    }

    #[test]
    fn the_cache_stays_within_its_capacity() {
        let capacity = 1 << 20;
        let recent = Recent::with_capacity(capacity);
        let mut steps = 0;
        recent.absorb(&generation(0..50_000, 1), || steps += 1);
        assert_eq!(steps, 50_000);
        let cached = (0..50_000).filter(|n| tail(&recent, *n).is_some()).count();
        // Users get half of the capacity.
        assert!((2_000..=capacity / 2 / 48).contains(&cached), "{cached}");
        // A zero-capacity cache keeps nothing, and still works.
        let none = Recent::with_capacity(0);
        none.absorb(&generation(0..10, 1), || ());
        assert_eq!(tail(&none, 1), None);
    }
}
