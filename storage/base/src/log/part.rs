//! A range of the log exported to a file, for incremental backups.
//!
//! ```text
//! file  "ROOSTPRT" | version u8 | history | committed: what the part follows | entry | … | committed: its last entry
//! history, since version 2   length u32 | crc32c u32 | bytes that say which history the entries belong to
//! ```
//!
//! Records have the checksummed [segment](super::format) format. A file without the final record is truncated.

use std::io::{ErrorKind, Read, Write};

use super::format::{MAX_RECORD_BYTES, RECORD_HEADER_BYTES, Record};
use super::{Log, LogEntry};
use crate::Fault;
use crate::limits::MAX_DECODE_BYTES;
use crate::model::LogPosition;

const MAGIC: [u8; 8] = *b"ROOSTPRT";
/// The newest format.
const VERSION: u8 = 2;
/// The format without a history.
const FIRST_VERSION: u8 = 1;
/// Payload that is read from the log at a time.
const READ_BYTES: usize = 1024 * 1024;

impl Log {
    /// Writes the entries after `after`, up to and including `upto`. Returns the last position, which is `after` if
    /// there are none, or `None` if the log begins later or has another entry at `after`. Without a `history`, uses the
    /// first format.
    ///
    /// # Errors
    /// A read or write failed.
    pub fn write_part(
        &self,
        after: LogPosition,
        upto: u64,
        history: Option<&[u8]>,
        to: &mut dyn Write,
    ) -> Result<Option<LogPosition>, Fault> {
        let purged = self.state().purged;
        let follows = match purged {
            Some(purged) if purged.index >= after.index => purged == after,
            _ => {
                let found = self.read(after.index, after.index + 1, 0)?;
                found.first().is_some_and(|entry| entry.position == after)
            }
        };
        if !follows {
            return Ok(None);
        }
        let mut bytes = match history {
            None => [&MAGIC[..], &[FIRST_VERSION]].concat(),
            Some(history) => {
                let length = (history.len() as u32).to_be_bytes();
                let checksum = crc32c::crc32c(history).to_be_bytes();
                [&MAGIC[..], &[VERSION], &length, &checksum, history].concat()
            }
        };
        Record::Committed(Some(after)).encode(&mut bytes);
        let mut last = after;
        while last.index < upto {
            let entries = self.read(last.index + 1, upto + 1, READ_BYTES)?;
            for entry in entries {
                if entry.position.index != last.index + 1 {
                    return Ok(None);
                }
                last = entry.position;
                Record::Entry(entry).encode(&mut bytes);
            }
            // No progress means that the entries were purged concurrently.
            if bytes.is_empty() {
                return Ok(None);
            }
            put(to, &mut bytes)?;
        }
        Record::Committed(Some(last)).encode(&mut bytes);
        put(to, &mut bytes)?;
        Ok(Some(last))
    }
}

fn put(to: &mut dyn Write, bytes: &mut Vec<u8>) -> Result<(), Fault> {
    to.write_all(bytes).map_err(|error| Fault::io("write a part of the log", error))?;
    bytes.clear();
    Ok(())
}

/// The start and end positions of a part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartEnds {
    /// The entry that it follows.
    pub after: LogPosition,
    /// Its last entry.
    pub last: LogPosition,
}

/// Passes every entry of a part to `each`. If that returns `false`, the rest is not read.
///
/// # Errors
/// [`Fault::Corrupt`] if the file is not a log part, or is truncated or modified; any error from `each`.
pub fn read_part(
    mut from: impl Read,
    mut each: impl FnMut(LogEntry) -> Result<bool, Fault>,
) -> Result<PartEnds, Fault> {
    read_part_history(&mut from)?;
    let Record::Committed(Some(after)) = record(&mut from)? else {
        return Err(Fault::corrupt("it does not name the entry that it follows"));
    };
    let mut last = after;
    loop {
        match record(&mut from)? {
            Record::Entry(entry) if entry.position.index == last.index + 1 => {
                last = entry.position;
                if !each(entry)? {
                    return Ok(PartEnds { after, last });
                }
            }
            Record::Committed(Some(end)) if end == last => return Ok(PartEnds { after, last }),
            _ => {
                return Err(Fault::corrupt(format!(
                    "unexpected record after entry {}",
                    last.index
                )));
            }
        }
    }
}

/// Reads the beginning of a part, and gives its history; `None` for the first format.
///
/// # Errors
/// [`Fault::Corrupt`] if it is no such file, was cut or changed.
pub fn read_part_history(from: &mut impl Read) -> Result<Option<Vec<u8>>, Fault> {
    let mut start = [0; MAGIC.len() + 1];
    read(from, &mut start)?;
    match start.strip_prefix(&MAGIC) {
        Some([FIRST_VERSION]) => return Ok(None),
        Some([VERSION]) => {}
        Some([version]) => {
            let what = format!("it has version {version}, and this build reads {VERSION}");
            return Err(Fault::corrupt(what));
        }
        _ => return Err(Fault::corrupt("it is not a log part")),
    }
    let (mut length, mut checksum) = ([0; 4], [0; 4]);
    read(from, &mut length)?;
    read(from, &mut checksum)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > MAX_DECODE_BYTES {
        return Err(Fault::corrupt("it was modified: its history is too long"));
    }
    let mut history = vec![0; length];
    read(from, &mut history)?;
    if crc32c::crc32c(&history) != u32::from_be_bytes(checksum) {
        return Err(Fault::corrupt("it was modified"));
    }
    Ok(Some(history))
}

fn record(from: &mut impl Read) -> Result<Record, Fault> {
    let mut bytes = vec![0; RECORD_HEADER_BYTES];
    read(from, &mut bytes)?;
    let body = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize;
    let length = RECORD_HEADER_BYTES + body;
    if length > MAX_RECORD_BYTES {
        return Err(Fault::corrupt("it was modified: a record is too long"));
    }
    bytes.resize(length, 0);
    read(from, &mut bytes[RECORD_HEADER_BYTES..])?;
    let record = Record::decode(&bytes).map_err(|_| Fault::corrupt("it was modified"))?;
    Ok(record.0)
}

fn read(from: &mut impl Read, bytes: &mut [u8]) -> Result<(), Fault> {
    from.read_exact(bytes).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => Fault::corrupt("it is truncated"),
        _ => Fault::io("read a part of the log", error),
    })
}
