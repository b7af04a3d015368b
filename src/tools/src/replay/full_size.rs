//! The fields that `--full-size` adds to a trace's messages: maximal `data` on each, and maximal mentions and reactions
//! on every hundredth.
//!
//! They derive from the trace alone, so the verifier can recompute them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use roost_storage::limits::MAX_ID_BYTES;
use roost_storage::messages::{MAX_DATA_BYTES, MAX_MENTIONS};
use roost_storage::reactions::{MAX_MEMBERS_TOLD_OF_REACTIONS, MAX_REACTION_BYTES, MAX_REACTIONS};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use super::text::Text;
use super::trace::{Day, Trace, TraceMessage};

/// One message in this many has mentions and reactions.
const FULL_SIZE_EVERY: usize = 100;
/// The name of the one entry of `data`.
const DATA_NAME: &str = "filler";
/// The number of filler offsets at which a message's `data` may begin; a prime.
const FILLER_STARTS: u64 = 1_048_573;

/// Text without repetitions, of which each message's `data` is a slice.
static FILLER: LazyLock<String> = LazyLock::new(|| {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let bytes = (0_u32..).flat_map(|block| Sha256::digest(block.to_le_bytes()));
    let text = bytes.map(|byte| char::from(DIGITS[usize::from(byte) % DIGITS.len()]));
    text.take(FILLER_STARTS as usize + MAX_DATA_BYTES).collect()
});

/// The reactions of a message that has them, in the order in which they are sent.
static REACTIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    (0..MAX_REACTIONS).map(|position| format!("{position:_>MAX_REACTION_BYTES$}")).collect()
});

/// Ids of the greatest length, mentioned where a group has too few members.
static NON_MEMBERS: LazyLock<Vec<String>> = LazyLock::new(|| {
    (0..MAX_MENTIONS).map(|position| format!("{position:x>MAX_ID_BYTES$}")).collect()
});

/// The optional fields of a message that was read back.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Extras<'a> {
    /// Its `data`, if it has any.
    pub(crate) data: Option<&'a BTreeMap<Text<'a>, Text<'a>>>,
    /// The mentioned users.
    pub(crate) mentions: &'a [Text<'a>],
    /// Its reactions.
    pub(crate) reactions: &'a [Reaction<'a>],
}

/// A reaction, as a message shows it.
#[derive(Debug, Deserialize)]
pub(crate) struct Reaction<'a> {
    #[serde(borrow)]
    text: Text<'a>,
    count: u32,
}

/// The extra fields of one trace message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FullSizeFields<'a> {
    trace: &'a Trace,
    day: &'a Day,
    message: &'a TraceMessage,
}

impl<'a> FullSizeFields<'a> {
    /// This message's extra fields. Empty unless the trace is replayed at full size.
    pub(crate) fn to(trace: &'a Trace, day: usize, message_index: usize) -> Self {
        let day = &trace.days[day];
        Self { trace, day, message: &day.messages[message_index] }
    }

    /// The one entry of its `data`.
    pub(crate) fn data(self) -> Option<(&'static str, &'static str)> {
        let start = (self.message.line.wrapping_mul(2_053) % FILLER_STARTS) as usize;
        let entry = || (DATA_NAME, &FILLER[start..start + MAX_DATA_BYTES - DATA_NAME.len()]);
        self.trace.full_size.then(entry)
    }

    /// The mentioned users: members, as long as there are enough.
    pub(crate) fn mentions(self) -> impl Iterator<Item = &'a str> {
        let members = (0..self.day.members.len()).map(move |index| self.member(index));
        let members = members.map(move |user| self.trace.users[user as usize].as_str());
        let all = members.chain(NON_MEMBERS.iter().map(String::as_str));
        all.take(if self.is_hundredth() { MAX_MENTIONS } else { 0 })
    }

    /// Its reactions in order, each with the user who reacts.
    pub(crate) fn reactions(self) -> impl ExactSizeIterator<Item = (u32, &'static str)> {
        let count = if self.is_hundredth() { MAX_REACTIONS } else { 0 };
        (0..count).map(move |index| (self.member(index), REACTIONS[index].as_str()))
    }

    /// Whether a member's queue gets an item for a reaction of `by`.
    pub(crate) fn notifies(self, member: u32, by: u32) -> bool {
        self.day.members.len() <= MAX_MEMBERS_TOLD_OF_REACTIONS
            || [by, self.message.user].contains(&member)
    }

    /// Whether `found` equals these fields.
    pub(crate) fn matches_extras(self, found: Extras<'_>) -> bool {
        let data = found.data.into_iter().flatten();
        let reactions = found.reactions.iter().map(|one| (one.text.as_str(), one.count));
        data.map(|(name, value)| (name.as_str(), value.as_str())).eq(self.data())
            && found.mentions.iter().map(Text::as_str).eq(self.mentions())
            && reactions.eq(self.reactions().map(|(_, text)| (text, 1)))
    }

    fn is_hundredth(self) -> bool {
        self.trace.full_size && self.message.number.is_multiple_of(FULL_SIZE_EVERY)
    }

    /// Picks the day's members round-robin, starting at a different one for each message.
    fn member(self, index: usize) -> u32 {
        self.day.members[(self.message.number / FULL_SIZE_EVERY + index) % self.day.members.len()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_at_its_limit_throughout_and_the_rest_on_every_hundredth_message() {
        let text: String = (0..200).map(|n| format!("d\t00:00\tsay\tu{}\thi\n", n % 3)).collect();
        let mut trace = Trace::parse(text.as_bytes(), usize::MAX).unwrap();
        assert!(FullSizeFields::to(&trace, 0, 99).matches_extras(Extras::default()));
        trace.full_size = true;
        for message_index in 0..200 {
            let added = FullSizeFields::to(&trace, 0, message_index);
            let (name, value) = added.data().unwrap();
            assert_eq!(name.len() + value.len(), MAX_DATA_BYTES);
            assert_ne!(
                added.data(),
                FullSizeFields::to(&trace, 0, (message_index + 1) % 200).data()
            );
            let expected =
                if message_index % 100 == 99 { (MAX_MENTIONS, MAX_REACTIONS) } else { (0, 0) };
            assert_eq!((added.mentions().count(), added.reactions().len()), expected);
            assert!(added.mentions().skip(3).all(|user| user.len() == MAX_ID_BYTES));
            assert!(added.reactions().all(|(_, text)| text.len() == MAX_REACTION_BYTES));
        }
    }
}
