//! Decides promises 2 to 8 of `docs/sites.md` for an [`Episode`]: what people did at a hub and its sites, and what each
//! place showed once the links were idle.
//!
//! A write is *certain* if it was acknowledged, and neither a restore nor a ban can have undone it. Any other write that
//! was not refused may have taken effect or not.

mod episode;
mod timeline;
mod writes;
mod copies;
mod access;

use std::fmt;

pub use self::episode::{
    Act, Admission, Conversation, Ending, Episode, Holdings, Period, Shown, Span, Stay, Text, Write,
};
use self::timeline::Timeline;

/// The hub's name among the places.
pub const HUB: &str = "hub";

/// A broken promise.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    /// The promise's number in `docs/sites.md`.
    pub promise: u8,
    /// A description of the contradiction.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "promise {}: {}", self.promise, self.what)
    }
}

#[derive(Default)]
struct Findings(Vec<Violation>);

impl Findings {
    fn require(&mut self, promise: u8, holds: bool, what: impl FnOnce() -> String) {
        self.0.extend((!holds).then(|| Violation { promise, what: what() }));
    }
}

/// All violations, by promise.
pub fn check(episode: &Episode) -> Vec<Violation> {
    let (timeline, mut found) = (Timeline::new(episode), Findings::default());
    access::check_endings(&timeline, &mut found);
    access::check_disclosure(&timeline, &mut found);
    // The copies of an episode without an end prove nothing more.
    match (&episode.stall, episode.places.get(HUB)) {
        (None, Some(hub)) => {
            writes::check_effects(&timeline, hub, &mut found);
            writes::check_feed(episode, hub, &mut found);
            copies::check(&timeline, hub, &mut found);
        }
        (why, _) => found.require(8, false, || {
            format!("the links did not become idle: {}", why.as_deref().unwrap_or("no hub"))
        }),
    }
    found.0.sort();
    found.0
}
