//! Corrects the times of files that were named while a clock was ahead.
//!
//! A file is no newer than one that continues it. Names prove that in two ways: a later position in the same epoch, and
//! a part that starts where the file ends. A position alone proves nothing, since a data directory may have gone back.

use std::collections::HashMap;

use super::name::{Name, Origin};

/// Lowers each file's time to that of the files that continue it.
pub(crate) fn correct(files: &mut [Name]) {
    let start = |file: &Name| file.origin.as_ref().and_then(|origin| origin.start);
    files.sort_by_key(|file| std::cmp::Reverse(file.end()));
    let (mut of_epoch, mut of_start) = (HashMap::new(), HashMap::new());
    for same_end in files.chunk_by_mut(|one, other| one.end() == other.end()) {
        for file in same_end.iter_mut() {
            let Some(Origin { cluster, mark, .. }) = &file.origin else { continue };
            // In a `Mark`, `life` is the epoch and `at` the log position.
            let later = [(&of_epoch, mark.epoch), (&of_start, mark.at)]
                .map(|(times, key): (&HashMap<_, u64>, u64)| times.get(&(cluster.clone(), key)));
            file.time_ms = later.into_iter().flatten().fold(file.time_ms, |ms, it| ms.min(*it));
        }
        for file in &*same_end {
            let Some(Origin { cluster, mark, .. }) = &file.origin else { continue };
            for (times, key) in [(&mut of_epoch, Some(mark.epoch)), (&mut of_start, start(file))] {
                if let Some(key) = key {
                    let earliest = times.entry((cluster.clone(), key)).or_insert(file.time_ms);
                    *earliest = file.time_ms.min(*earliest);
                }
            }
        }
    }
}
