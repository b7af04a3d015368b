//! The table of round trips and sync times in `roost status`.

use super::statuses;
use crate::output::{aligned, name, say};
use crate::survey::Answer;

const COLUMNS: [&str; 4] = ["node", "round trip to", "sync", "peer-latency"];

pub(super) fn print(answers: &[Answer]) {
    let mut rows = vec![COLUMNS.map(str::to_owned)];
    for status in statuses(answers) {
        let Some(latency) = &status.latency else { continue };
        let mut peers: Vec<_> = latency.peers.iter().collect();
        // IDs are decimal text.
        peers.sort_by_key(|(id, _)| id.len());
        let peers = peers.into_iter();
        let trips: Vec<_> =
            peers.map(|(id, peer)| format!("{}: {:.1} ms", name(id), peer.round_trip_ms)).collect();
        let avoids = if latency.avoids_leading { " (avoids leading)" } else { "" };
        rows.push([
            status.node.to_string(),
            if trips.is_empty() { "-".to_owned() } else { trips.join(", ") },
            latency.sync_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1} ms")),
            format!("{}ms{avoids}", latency.expected_ms),
        ]);
    }
    if rows.len() > 1 {
        aligned(&rows).iter().for_each(|line| say!("{line}"));
        say!("");
    }
}
