//! Anonymous temporary files of records, which even a killed process does not leave behind, and an external sort.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write as _};
use std::os::unix::fs::FileExt as _;

use anyhow::Context as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The sort buffer's size. Merging also needs 8 KiB for each run.
const RUN_BYTES: usize = 24 * 1024 * 1024;

fn unwritable() -> String {
    format!(
        "cannot write a temporary file in {}; set TMPDIR to another directory",
        std::env::temp_dir().display()
    )
}

/// Records that are written once, and then read from any of their offsets.
pub(super) struct Spool {
    file: BufWriter<File>,
    /// The offset of the next record.
    pub(super) end: u64,
}

impl Spool {
    pub(super) fn new() -> anyhow::Result<Self> {
        Ok(Self { file: BufWriter::new(tempfile::tempfile().with_context(unwritable)?), end: 0 })
    }

    pub(super) fn push(&mut self, record: &impl Serialize) -> anyhow::Result<()> {
        self.push_bytes(&serde_json::to_vec(record)?)
    }

    fn push_bytes(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        let length = u32::try_from(bytes.len())?.to_le_bytes();
        self.end += (length.len() + bytes.len()) as u64;
        self.file
            .write_all(&length)
            .and_then(|()| self.file.write_all(bytes))
            .with_context(unwritable)
    }

    /// Makes all records readable.
    pub(super) fn flush(&mut self) -> anyhow::Result<()> {
        self.file.flush().with_context(unwritable)
    }

    pub(super) fn read(&self, offset: u64) -> Reader<'_> {
        Reader {
            input: BufReader::new(FileCursor(self.file.get_ref(), offset)),
            offset,
            end: self.end,
        }
    }
}

/// Reads a shared file at an independent offset.
struct FileCursor<'a>(&'a File, u64);

impl Read for FileCursor<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read_at(buffer, self.1).inspect(|count| self.1 += *count as u64)
    }
}

pub(super) struct Reader<'a> {
    input: BufReader<FileCursor<'a>>,
    /// The next record's offset.
    pub(super) offset: u64,
    end: u64,
}

impl Reader<'_> {
    pub(super) fn next<T: DeserializeOwned>(&mut self) -> anyhow::Result<Option<T>> {
        (self.offset < self.end).then(|| self.expect()).transpose()
    }

    /// The next record, which must exist.
    pub(super) fn expect<T: DeserializeOwned>(&mut self) -> anyhow::Result<T> {
        Ok(serde_json::from_slice(&self.bytes()?)?)
    }

    /// Up to `max` records; `None` at the end.
    pub(super) fn chunk<T: DeserializeOwned>(
        &mut self,
        max: usize,
    ) -> anyhow::Result<Option<Vec<T>>> {
        let records = std::iter::from_fn(|| self.next().transpose()).take(max);
        Ok(Some(records.collect::<anyhow::Result<Vec<T>>>()?).filter(|all| !all.is_empty()))
    }

    pub(super) fn skip(&mut self, records: u64) -> anyhow::Result<()> {
        (0..records).try_for_each(|_| self.bytes().map(drop))
    }

    fn bytes(&mut self) -> anyhow::Result<Vec<u8>> {
        const UNREADABLE: &str = "cannot read a temporary file";
        let mut length = [0; 4];
        self.input.read_exact(&mut length).context(UNREADABLE)?;
        let mut bytes = vec![0; u32::from_le_bytes(length) as usize];
        self.input.read_exact(&mut bytes).context(UNREADABLE)?;
        self.offset += (length.len() + bytes.len()) as u64;
        Ok(bytes)
    }
}

/// Sorts records by their keys. Those with equal keys keep their order.
pub(super) struct Sorter {
    run_bytes: usize,
    bytes: Vec<u8>,
    /// For each record in `bytes`: where its key begins, where its value begins, and where that ends.
    records: Vec<[usize; 3]>,
    spool: Spool,
    runs: Vec<(u64, u64)>,
}

impl Sorter {
    pub(super) fn new() -> anyhow::Result<Self> {
        let (bytes, records, runs) = Default::default();
        Ok(Self { run_bytes: RUN_BYTES, bytes, records, spool: Spool::new()?, runs })
    }

    pub(super) fn push(&mut self, key: &[&[u8]], record: &impl Serialize) -> anyhow::Result<()> {
        let start = self.bytes.len();
        key.iter().for_each(|part| self.bytes.extend_from_slice(part));
        let value = self.bytes.len();
        serde_json::to_writer(&mut self.bytes, record)?;
        self.records.push([start, value, self.bytes.len()]);
        if self.bytes.len() + size_of_val(&self.records[..]) >= self.run_bytes {
            self.write_run()?;
        }
        Ok(())
    }

    fn write_run(&mut self) -> anyhow::Result<()> {
        let offset = self.spool.end;
        self.records.sort_unstable_by_key(|&[start, value, _]| (&self.bytes[start..value], start));
        for [start, value, end] in self.records.drain(..) {
            self.spool.push_bytes(&self.bytes[start..value])?;
            self.spool.push_bytes(&self.bytes[value..end])?;
        }
        self.bytes.clear();
        self.runs.push((offset, self.spool.end));
        self.spool.flush()
    }

    pub(super) fn sorted(&mut self) -> anyhow::Result<Merge<'_>> {
        self.write_run()?;
        (self.bytes, self.records) = Default::default();
        let runs = self.runs.iter().map(|&(offset, end)| Reader { end, ..self.spool.read(offset) });
        let mut merge = Merge { runs: runs.collect(), keys: BinaryHeap::new() };
        (0..self.runs.len()).try_for_each(|run| merge.read_key(run))?;
        Ok(merge)
    }
}

pub(super) struct Merge<'a> {
    runs: Vec<Reader<'a>>,
    /// The next key of each run that has one.
    keys: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
}

impl Merge<'_> {
    fn read_key(&mut self, run: usize) -> anyhow::Result<()> {
        let reader = &mut self.runs[run];
        if reader.offset < reader.end {
            self.keys.push(Reverse((reader.bytes()?, run)));
        }
        Ok(())
    }

    /// The next record's key.
    pub(super) fn peek(&self) -> Option<&[u8]> {
        self.keys.peek().map(|Reverse((key, _))| &key[..])
    }

    /// The next record, if its key starts with `prefix`.
    pub(super) fn next<T: DeserializeOwned>(&mut self, prefix: &[u8]) -> anyhow::Result<Option<T>> {
        let fits = self.peek().is_some_and(|key| key.starts_with(prefix));
        let Some(Reverse((_, run))) = fits.then(|| self.keys.pop()).flatten() else {
            return Ok(None);
        };
        let record = self.runs[run].expect()?;
        self.read_key(run)?;
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_runs_merge_like_a_stable_sort() {
        let mut sorter = Sorter { run_bytes: 500, ..Sorter::new().unwrap() };
        let mut all: Vec<(u8, u32)> = (0..1_000).map(|n| ((n * 37 % 11) as u8, n)).collect();
        for record in &all {
            sorter.push(&[&[record.0]], record).unwrap();
            assert!(sorter.bytes.len() < 500);
        }
        all.sort_by_key(|(key, _)| *key);
        let mut merge = sorter.sorted().unwrap();
        assert_eq!(merge.next::<(u8, u32)>(&[1]).unwrap(), None);
        assert!(std::iter::from_fn(|| merge.next::<(u8, u32)>(&[]).unwrap()).eq(all));
    }
}
