//! Backup file names, which suffice to list, choose and prune backups without reading or decrypting them.
//!
//! ```text
//! full backup   roost-TIME-CLUSTER-LIFE-END.backup[.sealed]
//! log part      roost-TIME-CLUSTER-LIFE-START-END.log[.sealed]
//! keys          the full backup's name, ending in .keys.sealed
//! label         the full backup's name and .scheduled: an empty file, which lets the schedule remove it
//! ```
//!
//! A log part is an incremental backup, and `.sealed` means encrypted. `TIME` is UTC, rounded up, so the file has no
//! later data. `LIFE` (the epoch) and `END` (the log position) are the last entry's [`Mark`], which identifies the
//! history. `START` is the `END` of the preceding file. Earlier releases wrote only `TIME`.

use std::time::{Duration, UNIX_EPOCH};

use roost_storage::store::Mark;

const PREFIX: &str = "roost-";
const FULL: &str = ".backup";
const PART: &str = ".log";
const SEALED: &str = ".sealed";
const KEYS: &str = ".keys.sealed";
/// The ending of the label of a full backup that the schedule made.
pub const SCHEDULED: &str = ".scheduled";
/// Hexadecimal digits in a cluster's id.
const CLUSTER_DIGITS: usize = 12;
/// The number of those digits that a restored cluster inherits.
const FAMILY_DIGITS: usize = 4;
/// The placeholder for files without a cluster ID.
pub const NO_CLUSTER: &str = "none";

/// The source of a backup file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// The ID of the cluster that wrote it.
    pub cluster: String,
    /// Its end position in the log.
    pub mark: Mark,
    /// For a log part: where the file before it ends.
    pub start: Option<u64>,
}

/// The name of a full backup or a log part.
#[derive(Debug, Clone, Eq)]
pub struct Name {
    /// The file name.
    pub text: String,
    /// In milliseconds since the Unix epoch. In a catalog, no later than that of a file that continues this one.
    pub time_ms: u64,
    /// Whether it is a log part.
    pub is_part: bool,
    /// Whether it is encrypted.
    pub is_sealed: bool,
    /// `None` for files of earlier releases.
    pub origin: Option<Origin>,
}

impl PartialEq for Name {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Name {
    /// Names a new file.
    pub(crate) fn new(time_ms: u64, origin: Option<Origin>, is_sealed: bool) -> Self {
        let time_ms = time_ms.next_multiple_of(1_000);
        let time = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(time_ms));
        // Some file systems allow no colons.
        let time = time.to_string().replace(':', "");
        let is_part = origin.as_ref().is_some_and(|origin| origin.start.is_some());
        let tag = origin.as_ref().map_or_else(String::new, |Origin { cluster, mark, start }| {
            let start = start.map_or_else(String::new, |start| format!("-{start}"));
            // In a `Mark`, `life` is the epoch and `at` the log position.
            format!("-{cluster}-{:016x}{start}-{}", mark.epoch, mark.at)
        });
        let (kind, sealed) =
            (if is_part { PART } else { FULL }, if is_sealed { SEALED } else { "" });
        let text = format!("{PREFIX}{time}{tag}{kind}{sealed}");
        Self { text, time_ms, is_part, is_sealed, origin }
    }

    /// `None` for any other file.
    pub fn parse(text: &str) -> Option<Self> {
        let rest = text.strip_prefix(PREFIX)?;
        let is_sealed = rest.ends_with(SEALED);
        let rest = rest.strip_suffix(SEALED).unwrap_or(rest);
        let is_part = rest.ends_with(PART);
        let (time, tag) = rest.strip_suffix(if is_part { PART } else { FULL })?.split_once('Z')?;
        let (date, time) = time.split_once('T')?;
        let (hour, minute, second) = (time.get(0..2)?, time.get(2..4)?, time.get(4..)?);
        let time = humantime::parse_rfc3339(&format!("{date}T{hour}:{minute}:{second}Z")).ok()?;
        let time_ms = u64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()?;
        let origin = match (&tag.split('-').collect::<Vec<_>>()[..], is_part) {
            ([""], _) => None,
            (["", cluster, epoch, end], false) => Some(origin(cluster, epoch, None, end)?),
            (["", cluster, epoch, start, end], true) => {
                Some(origin(cluster, epoch, Some(start.parse().ok()?), end)?)
            }
            _ => return None,
        };
        Some(Self { text: text.to_owned(), time_ms, is_part, is_sealed, origin })
    }

    /// The id of its cluster, or [`NO_CLUSTER`].
    pub fn cluster(&self) -> &str {
        self.origin.as_ref().map_or(NO_CLUSTER, |origin| &origin.cluster)
    }

    /// Its end index; 0 if the name has none.
    pub fn end(&self) -> u64 {
        self.origin.as_ref().map_or(0, |origin| origin.mark.at)
    }

    /// Sorts files from the oldest to the newest.
    pub(crate) fn order(&self) -> (u64, u64, bool, Option<u64>) {
        let start = self.origin.as_ref().and_then(|origin| origin.start);
        (self.time_ms, self.end(), self.is_part, start)
    }
}

fn origin(cluster: &str, epoch: &str, start: Option<u64>, end: &str) -> Option<Origin> {
    let mark = Mark { epoch: u64::from_str_radix(epoch, 16).ok()?, at: end.parse().ok()? };
    is_cluster_id(cluster).then(|| Origin { cluster: cluster.to_owned(), mark, start })
}

/// Whether a text has the form of a cluster's id.
pub fn is_cluster_id(text: &str) -> bool {
    text.len() == CLUSTER_DIGITS && text.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// A cluster's id, from a random number.
pub(crate) fn cluster_id(random: u64) -> String {
    format!("{random:016x}").split_off(16 - CLUSTER_DIGITS)
}

/// A new id for a cluster that was restored or copied from this one.
pub fn descendant(cluster: &str) -> String {
    let family = cluster.chars().take(FAMILY_DIGITS);
    family.chain(cluster_id(rand::random()).chars().skip(FAMILY_DIGITS)).collect()
}

/// Whether two clusters may have a common past.
pub(crate) fn are_related(one: &str, other: &str) -> bool {
    [one, other].contains(&NO_CLUSTER) || one.get(..FAMILY_DIGITS) == other.get(..FAMILY_DIGITS)
}

/// The name of the file with the keys that belong to a full backup.
pub fn name_of_keys(backup: &str) -> String {
    format!("{}{KEYS}", backup.trim_end_matches(SEALED).trim_end_matches(FULL))
}

/// The full backup that a file with keys was saved with.
pub(crate) fn backup_of_keys(keys: &str) -> Option<Name> {
    Name::parse(&format!("{}{FULL}{SEALED}", keys.strip_suffix(KEYS)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_stable() {
        let origin = |start| {
            Some(Origin { cluster: cluster_id(0xabc), mark: Mark { epoch: 255, at: 40 }, start })
        };
        for (origin, is_sealed, text) in [
            (None, false, "roost-2026-12-20T190500Z.backup"),
            (
                origin(None),
                true,
                "roost-2026-12-20T190500Z-000000000abc-00000000000000ff-40.backup.sealed",
            ),
            (
                origin(Some(7)),
                false,
                "roost-2026-12-20T190500Z-000000000abc-00000000000000ff-7-40.log",
            ),
        ] {
            let name = Name::new(1_797_793_499_001, origin, is_sealed);
            assert_eq!((name.text.as_str(), name.time_ms), (text, 1_797_793_500_000));
            assert_eq!(Name::parse(text), Some(name));
        }
        assert!(Name::parse("roost-2026-12-20T190500Z.log.sealed").unwrap().is_part);
        let keys = name_of_keys("roost-2026-12-20T190500Z.backup.sealed");
        assert_eq!(keys, "roost-2026-12-20T190500Z.keys.sealed");
        for other in
            [&keys, "notes.backup", "roost-x.backup", "roost-2026-12-20T190500Z-copy.backup", ""]
        {
            assert_eq!(Name::parse(other), None, "{other}");
        }
    }

    #[test]
    fn a_restored_cluster_has_another_id_of_the_same_family() {
        let (first, other) = (cluster_id(0x1111_0000_0000), cluster_id(0x2222_0000_0000));
        let second = descendant(&first);
        assert!(second != first && is_cluster_id(&second));
        assert!(are_related(&first, &second) && !are_related(&second, &other));
    }
}
