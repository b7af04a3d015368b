//! Promises 6 and 7: the end of an access overtakes a site's backlog, and a site is sent only what its people may read.

use super::timeline::Timeline;
use super::{Act, Admission, Findings, Text, Write};

pub(super) fn check_endings(timeline: &Timeline<'_>, found: &mut Findings) {
    let episode = timeline.episode;
    for Admission { site, user, after } in &episode.admissions {
        let send = after.and_then(|message| timeline.send_of(message));
        let crossed_us =
            send.map_or(u64::MAX, |it| timeline.earliest_crossing_us(site, it.span.from_us));
        let has_ended = episode.endings.iter().any(|it| it.user == *user && it.at_us < crossed_us);
        found.require(6, !has_ended, || match after {
            Some(message) => {
                format!("{site} got message {message} before the end of {user}'s access")
            }
            None => format!("{site} still admits {user}"),
        });
    }
}

fn has_written(write: &Write, text: Text) -> bool {
    match write.act {
        Act::Send { .. } => text.version == 0,
        Act::Edit { version } => text.version == version,
        Act::Recall | Act::React { .. } => false,
    }
}

pub(super) fn check_disclosure(timeline: &Timeline<'_>, found: &mut Findings) {
    let episode = timeline.episode;
    for (site, texts) in &episode.carried {
        let people = episode.people.get(site).map_or(&[][..], Vec::as_slice);
        for text in texts {
            let Some(write) = timeline.writes_of(text.message).find(|it| has_written(it, *text))
            else {
                continue;
            };
            let has_reader = episode.stays.iter().any(|stay| {
                stay.conversation == write.conversation
                    && people.contains(&stay.user)
                    && stay.banned_us.is_none_or(|banned_us| write.span.from_us <= banned_us)
            });
            found.require(7, has_reader, || {
                format!(
                    "{site} was sent {text} of {}, which none of its people may read",
                    write.conversation
                )
            });
        }
    }
}
