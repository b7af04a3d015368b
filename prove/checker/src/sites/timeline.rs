//! What the times of an episode say about its writes.

use std::collections::BTreeMap;

use super::{Act, Episode, HUB, Period, Write};
use crate::Stage;

pub(super) struct Timeline<'a> {
    pub(super) episode: &'a Episode,
    /// The writes that may have taken effect, by message.
    writes: BTreeMap<u64, Vec<&'a Write>>,
}

impl<'a> Timeline<'a> {
    pub(super) fn new(episode: &'a Episode) -> Self {
        let mut writes = BTreeMap::<_, Vec<_>>::new();
        for write in episode.writes.iter().filter(|it| it.outcome != Stage::Fail) {
            writes.entry(write.message).or_default().push(write);
        }
        Self { episode, writes }
    }

    pub(super) fn writes_of(&self, message: u64) -> impl Iterator<Item = &'a Write> + Clone {
        self.writes.get(&message).into_iter().flatten().copied()
    }

    pub(super) fn send_of(&self, message: u64) -> Option<&'a Write> {
        self.writes_of(message).find(|it| matches!(it.act, Act::Send { .. }))
    }

    pub(super) fn sends(&self) -> impl Iterator<Item = &'a Write> {
        self.writes.keys().filter_map(|message| self.send_of(*message))
    }

    pub(super) fn recalls_of(&self, message: u64) -> impl Iterator<Item = &'a Write> {
        self.writes_of(message).filter(|it| it.act == Act::Recall)
    }

    /// Whether a restore has taken its place back to before it.
    pub(super) fn may_be_lost(&self, write: &Write) -> bool {
        self.episode.restores.iter().any(|Period { place, span }| {
            *place == write.place
                && span.from_us <= write.span.to_us
                && write.span.from_us <= span.to_us
        })
    }

    /// Whether it was acknowledged, and its place still has it.
    pub(super) fn is_kept(&self, write: &Write) -> bool {
        write.outcome == Stage::Ok && !self.may_be_lost(write)
    }

    pub(super) fn is_certain(&self, write: &Write) -> bool {
        let is_banned = self.episode.stays.iter().any(|stay| {
            stay.conversation == write.conversation
                && stay.user == write.user
                && stay.banned_us.is_some()
        });
        self.is_kept(write) && !is_banned
    }

    /// Whether any place was restored after this write began, so that a site may have offered it twice.
    pub(super) fn precedes_a_restore(&self, write: &Write) -> bool {
        self.episode.restores.iter().any(|it| write.span.from_us <= it.span.to_us)
    }

    pub(super) fn was_hub_restored(&self) -> bool {
        self.episode.restores.iter().any(|it| it.place == HUB)
    }

    /// The earliest time at which something from `from_us` can cross a site's link.
    pub(super) fn earliest_crossing_us(&self, site: &str, from_us: u64) -> u64 {
        let mut outages = self.episode.outages.iter().filter(|it| it.place == site);
        let current = outages.find(|it| (it.span.from_us..=it.span.to_us).contains(&from_us));
        current.map_or(from_us, |it| it.span.to_us)
    }

    /// Whether the hub has certainly decided `earlier` before `later`.
    pub(super) fn is_ordered(&self, earlier: &Write, later: &Write) -> bool {
        if earlier.outcome != Stage::Ok {
            return false;
        }
        if earlier.place == later.place {
            return earlier.span.to_us < later.span.from_us;
        }
        earlier.place == HUB
            && earlier.span.to_us < self.earliest_crossing_us(&later.place, later.span.from_us)
    }
}
