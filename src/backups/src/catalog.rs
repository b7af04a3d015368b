//! Groups a destination's backup files into chains: a full backup, and the incremental backups ("log parts") that
//! continue it.
//!
//! Only [file names](super::name) are read. A restore verifies the contents.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, bail};
use roost_storage::store::Mark;
use serde::Serialize;

use super::dates;
use super::list::{COMPLETE, PENDING};
use super::name::{NO_CLUSTER, Name, Origin, SCHEDULED, are_related, backup_of_keys, name_of_keys};

/// Tolerated clock skew: a new file is dated after another cluster's file that is at most this far in the future.
const MAX_CLOCK_SKEW_MS: u64 = 10_000;

/// The backups at a destination.
#[derive(Debug)]
pub struct Catalog {
    /// Full backups and log parts, the oldest first.
    files: Vec<Name>,
    others: Vec<String>,
}

/// A full backup, and the log parts after it in their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain<'a> {
    /// The full backup.
    pub full: &'a Name,
    /// The log parts, the oldest first.
    pub parts: Vec<&'a Name>,
}

/// The times to which a chain restores.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Span<'a> {
    /// The cluster's ID.
    pub cluster: &'a str,
    /// The full backup's file name.
    pub backup: &'a str,
    /// The earliest time, in milliseconds since the Unix epoch.
    pub from_ms: u64,
    /// The latest time, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// How many log parts lie between them.
    pub log_parts: usize,
    pub(crate) encrypted: bool,
    /// Whether some of its uploaded files are yet to be copied.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_files: bool,
    /// The first part that cannot be restored, since the one before it is missing.
    pub gap_before: Option<&'a str>,
}

impl<'a> Chain<'a> {
    /// How many parts follow the full backup without a gap.
    fn linked(&self) -> usize {
        let mut reached = self.full.end();
        let follows = |part: &&&Name| {
            let start = part.origin.as_ref().and_then(|origin| origin.start);
            let follows = start.is_none_or(|start| start <= reached);
            reached = reached.max(part.end());
            follows
        };
        self.parts.iter().take_while(follows).count()
    }

    /// The file that reaches furthest, unless there is a gap.
    pub fn last(&self) -> Option<&'a Name> {
        let last = self.files().max_by_key(|file| file.end());
        last.filter(|_| self.linked() == self.parts.len())
    }

    /// The full backup, then the parts.
    pub fn files(&self) -> impl Iterator<Item = &'a Name> {
        std::iter::once(self.full).chain(self.parts.iter().copied())
    }
}

impl Catalog {
    /// Sorts the names of a destination.
    pub(crate) fn new(names: Vec<String>) -> Self {
        let (mut files, mut others) = (Vec::new(), Vec::new());
        for name in names {
            match Name::parse(&name) {
                Some(name) => files.push(name),
                None => others.push(name),
            }
        }
        dates::correct(&mut files);
        files.sort_by_key(Name::order);
        Self { files, others }
    }

    /// Full backups and log parts, the oldest first.
    pub fn files(&self) -> &[Name] {
        &self.files
    }

    /// The names of all other files.
    pub fn others(&self) -> &[String] {
        &self.others
    }

    /// The full backups and log parts whose uploaded files are yet to be copied, the oldest first.
    pub fn incomplete(&self) -> Vec<&Name> {
        let [pending, complete] = [PENDING, COMPLETE].map(|ending| {
            BTreeSet::from_iter(self.others.iter().filter_map(|it| it.strip_suffix(ending)))
        });
        self.files
            .iter()
            .filter(|it| pending.contains(&*it.text) && !complete.contains(&*it.text))
            .collect()
    }

    /// Refuses a time that a chain does not reach.
    pub fn check_reach(&self, chain: &Chain<'_>, until_ms: u64) -> anyhow::Result<()> {
        let last = chain.files().max_by_key(|file| file.order()).unwrap_or(chain.full);
        let mark = |file: &Name| file.origin.as_ref().map(|origin| origin.mark);
        let next = self.fulls().find(|it| it.cluster() == last.cluster() && it.time_ms >= until_ms);
        // An equal log position means that nothing was written in between.
        if last.time_ms >= until_ms || next.and_then(mark).is_some_and(|it| Some(it) == mark(last))
        {
            return Ok(());
        }
        let time = |file: &Name| {
            humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(file.time_ms))
        };
        let later = next.map(|it| format!(" or {}", time(it))).unwrap_or_default();
        bail!(
            "no saved log reaches that time; the nearest that --until can restore is {}{later}. `roost backup list` shows all",
            time(last)
        )
    }

    /// The full backups, the oldest first.
    pub fn fulls(&self) -> impl DoubleEndedIterator<Item = &Name> {
        self.files.iter().filter(|file| !file.is_part)
    }

    /// Names a new file. It sorts after the cluster's other files, whatever their writers' clocks said.
    pub fn next_name(&self, now_ms: u64, origin: Option<Origin>, is_sealed: bool) -> Name {
        let new = Name::new(now_ms, origin, is_sealed);
        let earliest = self.files.iter().filter_map(|file| match file.cluster() == new.cluster() {
            // Two parts without commands would have the same name.
            true if new.is_part && !(file.is_part && file.end() == new.end()) => Some(file.time_ms),
            false if file.time_ms > now_ms + MAX_CLOCK_SKEW_MS => None,
            _ => Some(file.time_ms + 1_000),
        });
        Name::new(earliest.fold(now_ms, u64::max), new.origin, is_sealed)
    }

    /// Like [`Self::next_name`], for a clock that is not behind. After a clock that was ahead, it returns to the true
    /// time as soon as the new file [shows](dates) that the others are older.
    pub fn next_name_at(&self, now_ms: u64, origin: Option<Origin>, is_sealed: bool) -> Name {
        let (ordered, dated) = (
            self.next_name(now_ms, origin.clone(), is_sealed),
            Name::new(now_ms, origin, is_sealed),
        );
        if ordered.time_ms <= now_ms + MAX_CLOCK_SKEW_MS {
            return ordered;
        }
        let own = self.files.iter().filter(|file| file.cluster() == dated.cluster());
        let with_it = Self::new(own.chain([&dated]).map(|file| file.text.clone()).collect());
        let is_last = with_it.files.last() == Some(&dated) && !self.files.contains(&dated);
        if is_last { dated } else { ordered }
    }

    /// A full backup with all of its cluster's later parts, also those past the next full backup.
    pub fn chain<'a>(&'a self, full: &'a Name) -> Chain<'a> {
        // In a `Mark`, `life` is the epoch and `at` the log position.
        let epoch = |file: &Name| file.origin.as_ref().map(|origin| origin.mark.epoch);
        let continues = |part: &&Name| match part.order() > full.order() {
            true => part.end() >= full.end(),
            // Saved while the full backup was being written.
            false => part.end() > full.end() && epoch(part) == epoch(full),
        };
        let parts = self.files.iter().filter(|it| it.is_part && it.cluster() == full.cluster());
        Chain { full, parts: parts.filter(continues).collect() }
    }

    /// The last file of each cluster that reaches beyond this one: of its own cluster, and of related ones whose end
    /// it does not `descend_from`.
    pub fn beyond(&self, file: &Name, descends_from: impl Fn(Mark) -> bool) -> Vec<&Name> {
        let last = BTreeMap::from_iter(self.files.iter().map(|it| (it.cluster(), it)));
        let reaches_beyond = |other: &&Name| match &other.origin {
            None => false,
            Some(_) if other.cluster() == file.cluster() => other.end() > file.end(),
            Some(it) => are_related(other.cluster(), file.cluster()) && !descends_from(it.mark),
        };
        last.into_values().filter(reaches_beyond).collect()
    }

    /// The newest chain of a cluster.
    pub fn newest(&self, cluster: &str) -> Option<Chain<'_>> {
        self.fulls().rfind(|full| full.cluster() == cluster).map(|full| self.chain(full))
    }

    /// The full backup of the same cluster that comes next.
    fn after(&self, full: &Name) -> Option<&Name> {
        self.fulls().find(|next| next.cluster() == full.cluster() && next.order() > full.order())
    }

    /// A chain up to the next full backup, with the part that spans that one if there is no gap before it.
    pub fn section<'a>(&'a self, full: &'a Name) -> Chain<'a> {
        let mut chain = self.chain(full);
        if let Some(next) = self.after(full) {
            let before = chain.parts.partition_point(|part| part.order() < next.order());
            chain.parts.truncate(before + usize::from(chain.linked() > before));
        }
        chain
    }

    /// What can be restored, the oldest first.
    pub fn spans(&self) -> Vec<Span<'_>> {
        let incomplete = self.incomplete();
        let span = |full| {
            let chain = self.section(full);
            let (linked, rest) = chain.parts.split_at(chain.linked());
            let until_ms = linked.iter().map(|part| part.time_ms).fold(full.time_ms, u64::max);
            Span {
                cluster: chain.full.cluster(),
                backup: &chain.full.text,
                from_ms: full.time_ms,
                until_ms: self.after(full).map_or(until_ms, |next| until_ms.min(next.time_ms)),
                log_parts: linked.len(),
                encrypted: chain.files().any(|file| file.is_sealed),
                lacks_files: chain.files().any(|file| incomplete.contains(&file)),
                gap_before: rest.first().map(|part| part.text.as_str()),
            }
        };
        self.fulls().map(span).collect()
    }

    /// The newest chain that begins by `until_ms`, with the parts up to that time.
    ///
    /// # Errors
    /// There is none; or no `cluster` is named, and the files are not those of one cluster and its successors.
    pub fn choose(&self, cluster: Option<&str>, until_ms: u64) -> anyhow::Result<Chain<'_>> {
        if cluster.is_none() {
            self.refuse_mixed()?;
        }
        let matches = |full: &&Name| cluster.is_none_or(|cluster| full.cluster() == cluster);
        let oldest = self.fulls().find(matches).with_context(|| match cluster {
            Some(cluster) => format!("it has no full backup of cluster {cluster}"),
            None => "it has no full backup".to_owned(),
        })?;
        let full = self.fulls().filter(matches).rfind(|full| full.time_ms <= until_ms);
        let full = full.with_context(|| {
            format!("it has no backup from before that time; the oldest is {}", oldest.text)
        })?;
        let mut chain = self.section(full);
        if let Some(last) = self.files.iter().rfind(|file| file.cluster() == full.cluster())
            && cluster.is_none()
            && self.fulls().next_back() == Some(full)
        {
            // During an upgrade, a leader of the earlier release may have continued the chain.
            let untagged = self.files.iter().filter(|file| file.is_part && file.origin.is_none());
            chain.parts.extend(untagged.filter(|part| part.time_ms > last.time_ms));
        }
        Ok(up_to(chain, until_ms))
    }

    /// Refuses files of clusters that are unrelated, or that ran at the same time.
    fn refuse_mixed(&self) -> anyhow::Result<()> {
        let mut periods = BTreeMap::<&str, (u64, u64)>::new();
        for file in self.files.iter().filter(|file| !file.is_part || file.origin.is_some()) {
            periods.entry(file.cluster()).or_insert((file.time_ms, 0)).1 = file.time_ms;
        }
        let Some((newest, (began, _))) = periods.iter().max_by_key(|(_, (_, last))| *last) else {
            return Ok(());
        };
        let is_succeeded = |(other, (_, last)): (&&str, &(u64, u64))| {
            other == newest || are_related(other, newest) && last <= began
        };
        if !periods.iter().all(is_succeeded) {
            let ids = periods.keys().copied().collect::<Vec<_>>().join(", ");
            bail!(
                "it has backups of several clusters ({ids}): name one with --cluster; `roost backup list` shows them"
            );
        }
        Ok(())
    }

    /// The file with the keys for a full backup: its own, else the newest that its cluster saved.
    pub fn keys(&self, backup: &str) -> Option<&str> {
        let own = self.others.iter().find(|name| **name == name_of_keys(backup));
        let newest = || {
            let backup = Name::parse(backup).filter(|name| name.cluster() != NO_CLUSTER)?;
            let is_own = |name: &&String| {
                backup_of_keys(name).is_some_and(|of| of.cluster() == backup.cluster())
            };
            self.others.iter().filter(is_own).max()
        };
        own.or_else(newest).map(String::as_str)
    }

    /// The files of a cluster's scheduled chains that are older than its newest `keep`. Only files whose mark `is_own` count.
    /// Any other full backup stays, with its log up to the next one. Parts come first, the newest first, so that an interrupted removal leaves no gap.
    pub fn expired(&self, cluster: &str, is_own: impl Fn(Mark) -> bool, keep: usize) -> Vec<&Name> {
        let own = self.files.iter().filter(|file| {
            file.origin.as_ref().is_some_and(|it| it.cluster == cluster && is_own(it.mark))
        });
        let (parts, fulls): (Vec<_>, Vec<_>) = own.partition(|file| file.is_part);
        let labels =
            BTreeSet::from_iter(self.others.iter().filter_map(|it| it.strip_suffix(SCHEDULED)));
        let (scheduled, manual): (Vec<_>, Vec<_>) =
            fulls.into_iter().partition(|full| labels.contains(&*full.text));
        let (old, kept) = scheduled.split_at(scheduled.len().saturating_sub(keep.max(1)));
        let of_manual = manual.iter().flat_map(|full| self.section(full).parts);
        let of_manual = BTreeSet::from_iter(of_manual.map(|part| &part.text));
        let is_needed = |part: &Name| {
            kept.is_empty()
                || of_manual.contains(&part.text)
                || kept.iter().any(|full| part.order() > full.order() || part.end() > full.end())
        };
        parts.into_iter().rev().filter(|part| !is_needed(part)).chain(old.iter().copied()).collect()
    }
}

/// A chain without the parts that have nothing up to this time.
pub fn up_to(mut chain: Chain<'_>, until_ms: u64) -> Chain<'_> {
    let through = |time_ms: u64| {
        let last = chain.parts.iter().position(|part| part.time_ms >= time_ms);
        last.map_or(chain.parts.len(), |last| last + 1)
    };
    // Names are rounded up: a part may end up to a second before its time, and the next ones have the rest.
    let rest = through(until_ms.saturating_add(1_000)).min(chain.linked());
    let count = through(until_ms).max(rest);
    chain.parts.truncate(count);
    chain
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "aaaa00000001";
    const RESTORED: &str = "aaaa00000002";
    const OTHER: &str = "bbbb00000001";

    fn file(cluster: &str, second: u64, start: Option<u64>, end: u64) -> String {
        let origin =
            Origin { cluster: cluster.to_owned(), mark: Mark { epoch: 1, at: end }, start };
        Name::new(second * 1_000, Some(origin), false).text
    }

    fn full(cluster: &str, second: u64, end: u64) -> String {
        file(cluster, second, None, end)
    }

    fn part(cluster: &str, second: u64, start: u64, end: u64) -> String {
        file(cluster, second, Some(start), end)
    }

    fn untagged(second: u64, kind: &str) -> String {
        format!("roost-1970-01-01T0000{second:02}Z.{kind}")
    }

    fn chosen(files: &[String], cluster: Option<&str>, until_s: u64) -> Vec<String> {
        let catalog = Catalog::new(files.to_vec());
        let chain = catalog.choose(cluster, until_s * 1_000).unwrap();
        chain.files().map(|file| file.text.clone()).collect()
    }

    /// Two chains; the second part spans the second full backup.
    fn two_chains() -> Vec<String> {
        let parts = [part(A, 20, 10, 20), part(A, 40, 20, 40), part(A, 50, 40, 50)];
        let [first, second, third] = parts;
        vec![full(A, 10, 10), first, full(A, 30, 30), second, third]
    }

    #[test]
    fn the_newest_backup_before_a_time_is_taken_with_the_log_up_to_there() {
        let tagged = two_chains();
        let kinds = [(10, "backup"), (20, "log"), (30, "backup"), (40, "log.sealed"), (50, "log")];
        for files in [tagged, kinds.map(|(second, kind)| untagged(second, kind)).to_vec()] {
            assert_eq!(chosen(&files, None, 99), files[2..]);
            assert_eq!(chosen(&files, None, 35), files[2..4]);
            assert_eq!(chosen(&files, None, 19), files[..2]);
            assert_eq!(chosen(&files, None, 25), [&*files[0], &*files[1], &*files[3]]);
            assert!(Catalog::new(files).choose(None, 9_000).is_err());
        }
    }

    #[test]
    fn parts_of_one_second_are_all_taken_in_their_order() {
        let files = [
            full(A, 10, 6),
            part(A, 20, 6, 9),
            part(A, 20, 9, 9),
            part(A, 20, 9, 12),
            part(A, 21, 12, 15),
        ];
        let reversed: Vec<_> = files.iter().rev().cloned().collect();
        assert_eq!(chosen(&reversed, None, 20), files);
        let with_gap = [&files[..3], &files[4..]].concat();
        assert_eq!(chosen(&with_gap, None, 20), files[..3]);

        let empty = Name::parse(&files[2]).unwrap();
        let next = Catalog::new(files[..3].to_vec()).next_name(20_000, empty.origin, false);
        assert_eq!(next.text, part(A, 21, 9, 9), "it replaces no other part");
    }

    #[test]
    fn a_list_ends_at_a_gap() {
        let times = |files: Vec<String>| -> Vec<_> {
            let catalog = Catalog::new(files);
            let spans = catalog.spans().into_iter();
            spans
                .map(|it| (it.from_ms / 1_000, it.until_ms / 1_000, it.gap_before.is_some()))
                .collect()
        };
        let mut files = two_chains();
        assert_eq!(times(files.clone()), [(10, 30, false), (30, 50, false)]);
        files.remove(3);
        assert_eq!(Catalog::new(files.clone()).newest(A).unwrap().last(), None);
        assert_eq!(times(files), [(10, 20, false), (30, 30, true)]);
    }

    #[test]
    fn parts_that_were_saved_during_a_full_backup_belong_to_it() {
        let files = [full(A, 30, 15), part(A, 20, 10, 20), part(A, 40, 20, 40)];
        assert_eq!(chosen(&files, None, 99), files);
        assert!(
            Catalog::new([&files[..], &labels(&files)].concat()).expired(A, |_| true, 1).is_empty()
        );
    }

    #[test]
    fn a_successor_is_taken_and_other_clusters_are_never_guessed() {
        let with = |more: &[String]| [&two_chains()[..], more].concat();
        let successor = [full(RESTORED, 55, 31)];
        assert_eq!(chosen(&with(&successor), None, 99), successor);
        assert_eq!(chosen(&with(&successor), None, 54), two_chains()[2..]);
        for mixed in [full(OTHER, 55, 5), full(RESTORED, 45, 31), untagged(45, "backup")] {
            let files = with(&[mixed]);
            let why = Catalog::new(files.clone()).choose(None, u64::MAX).unwrap_err();
            assert!(why.to_string().contains("--cluster"), "{why}");
            assert_eq!(chosen(&files, Some(A), 99), two_chains()[2..]);
        }
        let upgraded = with(&[untagged(5, "backup"), untagged(6, "log"), untagged(55, "log")]);
        assert_eq!(chosen(&upgraded, None, 99)[1..], [&upgraded[3..5], &upgraded[7..]].concat());
    }

    fn labels(files: &[String]) -> Vec<String> {
        files.iter().map(|file| format!("{file}{SCHEDULED}")).collect()
    }

    #[test]
    fn backups_that_the_schedule_did_not_make_neither_count_nor_expire() {
        let scheduled = two_chains();
        let manual = [full(A, 5, 5), part(A, 6, 5, 10), full(A, 55, 55), full(A, 56, 56)];
        let expired = |files: &[&[String]], keep| -> Vec<String> {
            let catalog = Catalog::new(files.concat());
            catalog.expired(A, |_| true, keep).into_iter().map(|it| it.text.clone()).collect()
        };
        let all = [&scheduled[..], &manual, &labels(&scheduled)];
        assert!(expired(&all, 2).is_empty());
        assert_eq!(expired(&all, 1), [&*scheduled[0]], "the part after it spans it");
        let upgraded = [&scheduled[..], &labels(&scheduled[2..])];
        assert!(expired(&upgraded, 1).is_empty(), "the older chain keeps its log");
    }

    #[test]
    fn only_the_clusters_own_older_chains_expire() {
        let foreign =
            [full(OTHER, 1, 1), full(RESTORED, 58, 1), untagged(2, "backup"), untagged(3, "log")];
        let files =
            [&two_chains()[..], &foreign, &labels(&two_chains()), &labels(&foreign)].concat();
        let catalog = Catalog::new(files.clone());
        let expired = |is_own: fn(Mark) -> bool, keep| -> Vec<&str> {
            catalog.expired(A, is_own, keep).into_iter().map(|it| it.text.as_str()).collect()
        };
        assert_eq!(expired(|_| true, 1), [&files[1], &files[0]]);
        assert!(expired(|_| true, 2).is_empty());
        assert!(expired(|mark| mark.at < 30, 1).is_empty(), "the newer one has another history");
        assert!(expired(|mark| mark.at == 20, 1).is_empty(), "no full backup is left");
    }

    #[test]
    fn names_return_to_the_true_time_after_a_clock_was_ahead() {
        let mut files = vec![full(A, 10, 10), part(A, 9_000, 10, 20), full(A, 9_001, 20)];
        let name = |files: &[String], epoch, start, at| {
            let origin = Origin { cluster: A.to_owned(), mark: Mark { epoch, at }, start };
            Catalog::new(files.to_vec()).next_name_at(40_000, Some(origin), false)
        };
        assert_eq!(name(&files, 2, None, 30).time_ms, 9_002_000, "nothing links it to them");
        assert_eq!(name(&files, 1, None, 30).time_ms, 40_000);
        files.push(name(&files, 2, Some(20), 30).text);
        // The first part ends where the second full backup does, so it adds nothing.
        assert_eq!(chosen(&files, None, 99), [2, 1, 3].map(|at| files[at].clone()));
        assert_eq!(chosen(&files, None, 39)[..2], files[..2]);
        let catalog = Catalog::new(files);
        assert!(catalog.spans().iter().all(|span| span.until_ms == 40_000));
    }

    #[test]
    fn a_new_file_sorts_last_although_the_clock_is_behind() {
        let catalog = Catalog::new(two_chains());
        let origin =
            |start| Origin { cluster: A.to_owned(), mark: Mark { epoch: 1, at: 60 }, start };
        assert_eq!(catalog.next_name(5_000, Some(origin(Some(50))), false).time_ms, 50_000);
        assert_eq!(catalog.next_name(5_000, Some(origin(None)), false).time_ms, 51_000);
    }
}
