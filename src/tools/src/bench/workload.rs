//! The benchmark's workload: users, conversations and message bodies.
//!
//! Users are numbered. On average, each is in five conversations of each size. Conversation `n` belongs to session `n`
//! modulo the number of sessions. That session's user is its first member and only sender, since a connection can send
//! only as its own user. Other members are drawn from all users. Seeds are fixed, so a repeated run reuses the
//! conversations.
//!
//! Members and send targets follow a uniform or a Zipf distribution.

use std::str::FromStr;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use rand_distr::{Distribution as _, Zipf};
use roost_client::protocol::{Body, CompactString, format_compact, limits};

/// Conversations of each size that a user is in, on average.
const CONVERSATIONS_PER_USER: usize = 5;
/// Bodies are slices of a random pool, which is this much longer than a body.
const POOL_BYTES: usize = 65_536;
const ALPHABET: &[u8] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 .";

/// How many members the conversations have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Group {
    /// Half the sends go to conversations of 2, half to groups of 10.
    Mix,
    /// All conversations have this many members.
    Of(usize),
}

impl Group {
    /// The conversation sizes. A send picks one uniformly.
    pub(crate) fn sizes(self) -> Vec<usize> {
        match self {
            Self::Mix => vec![2, 10],
            Self::Of(size) => vec![size],
        }
    }
}

impl FromStr for Group {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let max = limits::MAX_USERS_PER_REQUEST;
        match text.parse() {
            _ if text == "mix" => Ok(Self::Mix),
            Ok(size) if (2..=max).contains(&size) => Ok(Self::Of(size)),
            _ => Err(format!("expected mix, or a number of members from 2 to {max}")),
        }
    }
}

impl std::fmt::Display for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Mix => f.write_str("mix"),
            Self::Of(size) => write!(f, "{size}"),
        }
    }
}

/// A user's id.
pub(crate) fn user_name(user: usize) -> CompactString {
    // Up to 24 bytes are stored inline.
    format_compact!("bench-{user}")
}

/// All conversations of one size.
#[derive(Debug)]
pub(crate) struct SizeClass {
    /// Members per conversation.
    pub(crate) size: usize,
    /// The conversation IDs, filled in during setup.
    pub(crate) ids: Vec<CompactString>,
}

/// The plan of a run.
#[derive(Debug)]
pub(crate) struct Workload {
    /// How many users there are.
    pub(crate) users: usize,
    /// How many sessions send; session `n` is user `n`.
    pub(crate) sessions: usize,
    /// The conversations by size.
    pub(crate) size_classes: Vec<SizeClass>,
    /// This run's ID, which prefixes its client IDs.
    run: u32,
    body_bytes: usize,
    /// The Zipf exponent; 0 is uniform.
    skew: f64,
    pool: bytes::Bytes,
}

/// A randomly chosen conversation to send to.
#[derive(Debug)]
pub(crate) struct SendTarget<'a> {
    pub(crate) conversation: &'a CompactString,
    /// The number of queue entries that the send creates.
    pub(crate) references: u64,
}

impl Workload {
    /// Plans the users' conversations: `conversations` of each size, if given. Their IDs are still empty.
    pub(crate) fn new(
        users: usize,
        sessions: usize,
        group: Group,
        conversations: Option<usize>,
        body_bytes: usize,
        skew: f64,
    ) -> Self {
        let size_classes = group.sizes().into_iter().map(|size| {
            let default_count = users * CONVERSATIONS_PER_USER / size;
            let count = conversations.unwrap_or(default_count).max(sessions);
            SizeClass { size, ids: vec![CompactString::default(); count] }
        });
        let mut rng = SmallRng::seed_from_u64(1);
        let pool = (0..POOL_BYTES + body_bytes)
            .map(|_| ALPHABET[rng.random_range(0..ALPHABET.len())])
            .collect::<Vec<u8>>();
        Self {
            users,
            sessions,
            size_classes: size_classes.collect(),
            run: rand::random(),
            body_bytes,
            skew,
            pool: pool.into(),
        }
    }

    /// A random index below `count`, which must be positive. With skew, low ones are likelier.
    fn pick(&self, count: usize, rng: &mut SmallRng) -> usize {
        let zipf = (self.skew > 0.0).then(|| Zipf::new(count as f64, self.skew));
        match zipf {
            Some(Ok(zipf)) => (zipf.sample(rng) as usize).clamp(1, count) - 1,
            _ => rng.random_range(0..count),
        }
    }

    /// The members of a conversation, the sending one first.
    pub(crate) fn members(&self, size: usize, index: usize) -> Vec<usize> {
        let mut rng = SmallRng::seed_from_u64((size as u64) << 40 ^ index as u64);
        let mut members = Vec::with_capacity(size);
        members.push(index % self.sessions);
        while members.len() < size {
            let user = self.pick(self.users, &mut rng);
            // A linear search is fast enough at these sizes.
            if !members.contains(&user) {
                members.push(user);
            }
        }
        members
    }

    /// A conversation of a session, drawn at random.
    pub(crate) fn draw(&self, session: usize, rng: &mut SmallRng) -> SendTarget<'_> {
        let kind = match self.size_classes.as_slice() {
            [only] => only,
            size_classes => &size_classes[rng.random_range(0..size_classes.len())],
        };
        // Those of this session are `session`, `session + sessions`, …
        let own = (kind.ids.len() - session).div_ceil(self.sessions);
        let index = session + self.pick(own, rng) * self.sessions;
        SendTarget { conversation: &kind.ids[index], references: kind.size as u64 }
    }

    /// A random message body.
    pub(crate) fn body(&self, rng: &mut SmallRng) -> Body {
        let from = rng.random_range(0..POOL_BYTES);
        self.pool.slice(from..from + self.body_bytes).into()
    }

    /// A client ID that is unique across sends and runs.
    pub(crate) fn client_id(&self, session: usize, count: u64) -> CompactString {
        format_compact!("{:x}-{session:x}-{count:x}", self.run)
    }

    /// A client ID of this run, namespaced by `purpose`.
    pub(crate) fn client_id_for(&self, purpose: &str, session: usize, count: u64) -> CompactString {
        format_compact!("{:x}-{purpose}-{session:x}-{count:x}", self.run)
    }

    /// The client ID that creates a conversation. It is the same in every run.
    pub(crate) fn creation_id(&self, size: usize, index: usize) -> CompactString {
        let (users, sessions) = (self.users, self.sessions);
        match self.skew > 0.0 {
            false => format_compact!("bench-{users}-{sessions}-{size}-{index}"),
            true => format_compact!("bench-{users}-{sessions}-{size}-{index}-{}", self.skew),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_read_and_written_alike() {
        for text in ["mix", "2", "10", "1000"] {
            assert_eq!(text.parse::<Group>().unwrap().to_string(), text);
        }
        for text in ["", "1", "1001", "half"] {
            assert!(text.parse::<Group>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_conversation_has_its_session_and_others_and_is_the_same_each_time() {
        let plan = || Workload::new(50, 4, Group::Of(10), None, 200, 0.0);
        let members = plan().members(10, 7);
        assert_eq!((members[0], members.len()), (3, 10));
        let mut sorted = members.clone();
        sorted.sort_unstable();
        sorted.dedup();
        assert_eq!(sorted.len(), 10);
        assert_eq!(plan().members(10, 7), members);
        assert_eq!(plan().creation_id(10, 7), plan().creation_id(10, 7));
        assert_ne!(plan().client_id(0, 7), plan().client_id(0, 7));
    }

    #[test]
    fn a_session_draws_its_own_conversations_of_each_size() {
        let mut plan = Workload::new(100, 7, Group::Mix, Some(40), 200, 0.0);
        for kind in &mut plan.size_classes {
            for index in 0..kind.ids.len() {
                kind.ids[index] = format!("{}-{index}", kind.size).into();
            }
        }
        let mut rng = SmallRng::seed_from_u64(3);
        let mut references = std::collections::BTreeSet::new();
        for _ in 0..1_000 {
            let draw = plan.draw(5, &mut rng);
            let index: usize = draw.conversation.split_once('-').unwrap().1.parse().unwrap();
            assert_eq!(index % 7, 5);
            references.insert(draw.references);
        }
        assert_eq!(references.into_iter().collect::<Vec<_>>(), [2, 10]);
        assert_eq!(plan.body(&mut rng).len(), 200);
    }

    #[test]
    fn with_a_skew_the_first_are_likelier_and_all_are_there() {
        let count = |skew| {
            let plan = Workload::new(50, 1, Group::Of(2), None, 1, skew);
            let mut rng = SmallRng::seed_from_u64(5);
            let mut counts = vec![0; 50];
            for _ in 0..10_000 {
                counts[plan.pick(50, &mut rng)] += 1;
            }
            counts
        };
        let (even, skewed) = (count(0.0), count(1.0));
        assert!(even.iter().all(|count| (100..300).contains(count)), "{even:?}");
        // Under Zipf's law with exponent 1, the first of 50 has probability 1/4.5.
        assert!((2_000..2_450).contains(&skewed[0]), "{skewed:?}");
        assert!(skewed.iter().all(|count| *count > 10), "{skewed:?}");
        let skewed = Workload::new(50, 1, Group::Of(2), None, 1, 1.0);
        assert_ne!(
            skewed.creation_id(2, 7),
            Workload::new(50, 1, Group::Of(2), None, 1, 0.0).creation_id(2, 7)
        );
    }

    #[test]
    fn few_users_still_give_each_session_a_conversation() {
        let plan = Workload::new(100, 64, Group::Of(100), None, 1, 0.0);
        assert_eq!(plan.size_classes[0].ids.len(), 64);
    }
}
