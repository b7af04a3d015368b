//! Reads lines of text, normalizing byte-order marks, UTF-16, and CRLF or CR line endings.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use anyhow::{Context as _, bail};
use flate2::bufread::MultiGzDecoder;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// Bytes needed to detect a file's format.
const HEAD_BYTES: u64 = 4;
/// How much of a text in UTF-16 is decoded at a time.
const UTF16_CHUNK_BYTES: u64 = 256 * 1024;

/// Opens a file, or stdin for `-`, decompressing gzip.
pub(crate) fn open(path: &Path) -> anyhow::Result<Box<dyn BufRead>> {
    let opened = match path == Path::new("-") {
        true => peek_header(io::stdin().lock()),
        false => File::open(path).and_then(|file| peek_header(BufReader::new(file))),
    };
    let (head, input) = opened.with_context(|| format!("cannot open {}", path.display()))?;
    Ok(if head.starts_with(&GZIP_MAGIC) {
        Box::new(BufReader::new(MultiGzDecoder::new(input)))
    } else {
        input
    })
}

/// Peeks at an input's first bytes, since pipes cannot be read twice.
pub(crate) fn peek_header<'a>(
    mut input: impl BufRead + 'a,
) -> io::Result<(Vec<u8>, Box<dyn BufRead + 'a>)> {
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(input))))
}

/// The lines of a text.
pub(crate) struct Lines<'a> {
    input: Box<dyn BufRead + 'a>,
    /// The line terminator, unless it follows `\r`.
    end: u8,
}

impl<'a> Lines<'a> {
    /// Detects the encoding and the line ending.
    pub(crate) fn new(input: impl BufRead + 'a) -> anyhow::Result<Self> {
        let (head, mut input) = peek_header(input)?;
        match *head {
            [0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff] => bail!("it is UTF-32: save it as UTF-8"),
            [0xff, 0xfe, ..] => input = utf16(input, u16::from_le_bytes)?,
            [0xfe, 0xff, ..] => input = utf16(input, u16::from_be_bytes)?,
            [0xef, 0xbb, 0xbf, ..] => input.consume(3),
            [0, _, ..] | [_, 0, ..] => {
                bail!("it is UTF-16 without a byte order mark: save it as UTF-8")
            }
            _ => {}
        }
        // The peeked header is a separate buffer, and usually too short to contain a line ending.
        let mut start = Vec::new();
        input.by_ref().take(HEAD_BYTES).read_to_end(&mut start)?;
        start.extend_from_slice(input.fill_buf()?);
        let uses_cr = start.contains(&b'\r') && !start.contains(&b'\n');
        let end = if uses_cr { b'\r' } else { b'\n' };
        start.truncate(HEAD_BYTES as usize);
        Ok(Self { input: Box::new(Cursor::new(start).chain(input)), end })
    }

    /// Reads the next line of at most `max` bytes, with its ending normalized to a line feed. Returns whether there was
    /// one.
    pub(crate) fn next(&mut self, line: &mut Vec<u8>, max: u64) -> anyhow::Result<bool> {
        line.clear();
        if self.input.by_ref().take(max).read_until(self.end, line)? == 0 {
            return Ok(false);
        }
        if line.len() as u64 == max && line.last() != Some(&self.end) {
            bail!("it has more than {max} bytes");
        }
        if self.end == b'\r' {
            if line.contains(&b'\n') {
                bail!(
                    "some lines end with CR, others with LF: save the file with consistent line \
                     endings"
                );
            }
            if let Some(end @ b'\r') = line.last_mut() {
                *end = b'\n';
            }
        } else if line.ends_with(b"\r\n") {
            line.truncate(line.len() - 2);
            line.push(b'\n');
        }
        Ok(true)
    }
}

/// Converts UTF-16 to UTF-8, without the byte-order mark.
fn utf16<'a>(
    mut input: Box<dyn BufRead + 'a>,
    unit: fn([u8; 2]) -> u16,
) -> io::Result<Box<dyn BufRead + 'a>> {
    input.read_exact(&mut [0; 2])?;
    Ok(Box::new(Utf16 { input, unit, decoded: Cursor::default() }))
}

/// A streaming UTF-16 decoder.
struct Utf16<'a> {
    input: Box<dyn BufRead + 'a>,
    unit: fn([u8; 2]) -> u16,
    decoded: Cursor<String>,
}

impl BufRead for Utf16<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.decoded.fill_buf()?.is_empty() {
            let mut bytes = Vec::new();
            self.input.by_ref().take(UTF16_CHUNK_BYTES).read_to_end(&mut bytes)?;
            // A surrogate pair stays together.
            if bytes.last_chunk().is_some_and(|last| (0xd800..0xdc00).contains(&(self.unit)(*last)))
            {
                self.input.by_ref().take(2).read_to_end(&mut bytes)?;
            }
            let (units, rest) = bytes.as_chunks::<2>();
            let units: Vec<u16> = units.iter().map(|bytes| (self.unit)(*bytes)).collect();
            let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
            let invalid = "it has a UTF-16 byte order mark, but is not valid UTF-16";
            self.decoded = Cursor::new(text.ok_or_else(|| io::Error::other(invalid))?);
        }
        self.decoded.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        self.decoded.consume(bytes);
    }
}

impl Read for Utf16<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.decoded.read(buffer)
    }
}
