//! Reads lines of text, normalizing byte-order marks, UTF-16, and CRLF or CR line endings.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::bufread::MultiGzDecoder;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// Bytes needed to detect a file's format.
const HEAD_BYTES: u64 = 4;
const BUFFER_BYTES: usize = 64 * 1024;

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
    is_utf16: bool,
}

impl<'a> Lines<'a> {
    /// Decodes by the byte-order mark, and finds the line ending.
    pub(crate) fn new(input: impl BufRead + 'a) -> anyhow::Result<Self> {
        let (head, input) = peek_header(input)?;
        let is_utf16 = matches!(head[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
        let decoded =
            DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
        let mut input = BufReader::with_capacity(BUFFER_BYTES, decoded);
        // The first read is usually too short to contain a line ending.
        let mut start = Vec::new();
        input.by_ref().take(HEAD_BYTES).read_to_end(&mut start)?;
        ensure!(
            !start.contains(&0),
            "it is UTF-32, or UTF-16 without a byte order mark: save it as UTF-8"
        );
        start.extend_from_slice(input.fill_buf()?);
        let uses_cr = start.contains(&b'\r') && !start.contains(&b'\n');
        let end = if uses_cr { b'\r' } else { b'\n' };
        start.truncate(HEAD_BYTES as usize);
        Ok(Self { input: Box::new(Cursor::new(start).chain(input)), end, is_utf16 })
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
        // The decoder replaces what is malformed, which would change a user's text.
        if self.is_utf16 && String::from_utf8_lossy(line).contains(char::REPLACEMENT_CHARACTER) {
            bail!("it is damaged UTF-16, or has the character U+FFFD: save it as UTF-8");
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
