//! Exported log ranges: their contents, and rejection of truncated or corrupt files.

use roost_storage_base::Fault;
use roost_storage_base::fs::sim::SimDisk;
use roost_storage_base::log::{Log, LogEntry, PartEnds, read_part, read_part_history};

use crate::log_support::{Op, at, entry, open, run};

/// A part as the first version wrote it.
const GOLDEN: &str = include_str!("../golden/log-part-v1.hex");

fn log() -> Log {
    let log = open(SimDisk::new(), 1 << 16, 1 << 16).unwrap();
    let entries = (0..8).map(|index| entry(1 + index / 4, index, format!("\u{1}entry {index}")));
    run(&log, &Op::Append(entries.collect())).unwrap();
    run(&log, &Op::Purge(at(1, 2))).unwrap();
    log
}

fn read(part: &[u8]) -> Result<(Vec<LogEntry>, PartEnds), Fault> {
    let mut entries = Vec::new();
    let ends = read_part(part, |entry| {
        entries.push(entry);
        Ok(true)
    })?;
    Ok((entries, ends))
}

#[test]
fn a_part_has_what_came_after_an_entry_up_to_another_one() {
    let log = log();
    let mut part = Vec::new();
    assert_eq!(log.write_part(at(1, 2), 6, None, &mut part).unwrap(), Some(at(2, 6)));
    let (entries, ends) = read(&part).unwrap();
    assert_eq!(ends, PartEnds { after: at(1, 2), last: at(2, 6) });
    assert_eq!(entries, log.read(3, 7, usize::MAX).unwrap());
    let hex: String = part.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(hex, GOLDEN.trim());

    let mut nothing = Vec::new();
    assert_eq!(log.write_part(at(2, 6), 6, None, &mut nothing).unwrap(), Some(at(2, 6)));
    assert!(read(&nothing).unwrap().0.is_empty());
    for elsewhere in [at(1, 1), at(1, 4), at(2, 9)] {
        assert_eq!(
            log.write_part(elsewhere, 7, None, &mut Vec::new()).unwrap(),
            None,
            "{elsewhere:?}"
        );
    }
}

#[test]
fn the_second_version_puts_the_history_before_the_same_records() {
    let (mut first, mut second) = (Vec::new(), Vec::new());
    log().write_part(at(1, 2), 6, None, &mut first).unwrap();
    log().write_part(at(1, 2), 6, Some(b"123456789"), &mut second).unwrap();
    let golden = b"ROOSTPRT\x02\0\0\0\x09\xe3\x06\x92\x83123456789";
    assert_eq!(second, [golden, &first[9..]].concat());
    assert_eq!(read(&second).unwrap(), read(&first).unwrap());
    assert_eq!(read_part_history(&mut &second[..]).unwrap().unwrap(), b"123456789");
    assert_eq!(read_part_history(&mut &first[..]).unwrap(), None);
}

#[test]
fn a_part_that_was_cut_or_changed_is_refused() {
    let mut part = Vec::new();
    log().write_part(at(1, 2), 7, Some(b"history"), &mut part).unwrap();
    for end in 0..part.len() {
        assert!(matches!(read(&part[..end]), Err(Fault::Corrupt(_))), "cut at {end}");
    }
    for index in 0..part.len() {
        let mut changed = part.clone();
        changed[index] ^= 1;
        assert!(matches!(read(&changed), Err(Fault::Corrupt(_))), "changed at {index}");
    }
}
