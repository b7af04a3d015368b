//! A text file's lines, as editors and spreadsheets save them: with a byte-order mark, in UTF-16,
//! with the line ends of Windows or of old Macs. Whatever it was, it reads like the plain file.

use std::io::{BufRead, Cursor, Read};

use anyhow::{Context as _, bail};

/// The most bytes that tell a file's kind.
const HEAD_BYTES: u64 = 4;

/// What a file begins with, and the whole of it. Pipes can't be read twice.
pub(super) fn begun<'a>(
    mut input: impl BufRead + 'a,
) -> std::io::Result<(Vec<u8>, Box<dyn BufRead + 'a>)> {
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(Cursor::new(head).chain(input))))
}

/// The lines of a text.
pub(super) struct Lines<'a> {
    input: Box<dyn BufRead + 'a>,
    /// What ends a line, unless it follows `\r`.
    end: u8,
}

impl<'a> Lines<'a> {
    /// Finds out how a text is written.
    pub(super) fn new(input: impl BufRead + 'a) -> anyhow::Result<Self> {
        let (head, mut input) = begun(input)?;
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
        // The head is a buffer of its own, too short to have a line end as a rule.
        let mut start = Vec::new();
        input.by_ref().take(HEAD_BYTES).read_to_end(&mut start)?;
        start.extend_from_slice(input.fill_buf()?);
        let ends_like_old_macs = start.contains(&b'\r') && !start.contains(&b'\n');
        let end = if ends_like_old_macs { b'\r' } else { b'\n' };
        start.truncate(HEAD_BYTES as usize);
        Ok(Self { input: Box::new(Cursor::new(start).chain(input)), end })
    }

    /// Reads the next line, of `most` bytes at most, with `\n` for its end if it has one; whether there
    /// was one.
    pub(super) fn next(&mut self, line: &mut Vec<u8>, most: u64) -> anyhow::Result<bool> {
        line.clear();
        if self.input.by_ref().take(most).read_until(self.end, line)? == 0 {
            return Ok(false);
        }
        if line.len() as u64 == most && line.last() != Some(&self.end) {
            bail!("it has more than {most} bytes");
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

/// A text in UTF-16 as one in UTF-8, without the mark.
fn utf16<'a>(
    mut input: Box<dyn BufRead + 'a>,
    unit: fn([u8; 2]) -> u16,
) -> anyhow::Result<Box<dyn BufRead + 'a>> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    let (units, rest) = bytes.as_chunks::<2>();
    let units: Vec<u16> = units.iter().skip(1).map(|bytes| unit(*bytes)).collect();
    let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
    Ok(Box::new(Cursor::new(
        text.context("it has a UTF-16 byte order mark, but is not valid UTF-16")?,
    )))
}
