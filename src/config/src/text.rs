//! Reads text files, tolerating byte-order marks, UTF-16 and any line endings.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use serde::de::{DeserializeOwned, Error as _};
use zeroize::Zeroizing;

use crate::limits::{MAX_ERROR_BYTES, MAX_EXCERPT_BYTES, MAX_FILE_BYTES};
use crate::quote::{excerpt, shorten};

/// A file's bytes, up to one more than the limit. Devices and pipes do not tell their length.
fn read_limited(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let (file, max) = (File::open(path)?, MAX_FILE_BYTES as u64 + 1);
    // A buffer that grows leaves copies of a secret behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(file.metadata()?.len().min(max) as usize));
    file.take(max).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a small file, which may hold a secret.
///
/// # Errors
/// Any I/O error, and [`io::ErrorKind::FileTooLarge`] past [`MAX_FILE_BYTES`].
pub fn read_bytes(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let bytes = read_limited(path)?;
    if bytes.len() > MAX_FILE_BYTES {
        let why = format!("it is longer than the limit of {MAX_FILE_BYTES} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Reads the start of a marker file, which counts whatever it contains.
///
/// # Errors
/// If the file cannot be read.
pub fn read_start(path: &Path) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&read_limited(path)?).into_owned())
}

/// Parses TOML.
///
/// # Errors
/// The parser's. It would quote the whole line and value, so long ones are replaced by excerpts.
pub fn parse_toml<T: DeserializeOwned>(text: &str) -> Result<T, toml::de::Error> {
    toml::from_str(text).map_err(|error| with_excerpts(error, text))
}

fn with_excerpts(error: toml::de::Error, text: &str) -> toml::de::Error {
    let at = error.span().map_or(0, |span| span.start).min(text.len().saturating_sub(1));
    let index = text.as_bytes()[..at].iter().filter(|byte| **byte == b'\n').count();
    let line = text.split('\n').nth(index).unwrap_or_default();
    if line.len() <= 2 * MAX_EXCERPT_BYTES && error.message().len() <= MAX_ERROR_BYTES / 2 {
        return error;
    }
    let (line, why) = (excerpt(line), shorten(error.message(), 2 * MAX_EXCERPT_BYTES));
    toml::de::Error::custom(format!("TOML parse error at line {} (`{line}`): {why}", index + 1))
}

/// Reads a text file, which may hold a secret. Its lines end with `\n` alone, whatever saved it.
///
/// # Errors
/// Those of [`read_bytes`], and [`io::ErrorKind::InvalidData`] with a remedy if the file is not text.
pub fn read_text(path: &Path) -> io::Result<Zeroizing<String>> {
    decode(&read_bytes(path)?).ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8 text; save it as UTF-8")
    })
}

/// Decodes by the byte-order mark, or else as UTF-8.
pub fn decode(bytes: &[u8]) -> Option<Zeroizing<String>> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let text = Zeroizing::new(text.into_owned());
    // NULs indicate UTF-16 without a byte-order mark.
    if is_malformed || text.contains('\0') {
        return None;
    }
    if !text.contains('\r') {
        return Some(text);
    }
    let lines = Zeroizing::new(text.replace("\r\n", "\n"));
    Some(Zeroizing::new(lines.replace('\r', "\n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_however_it_was_saved() {
        let text = "a = 'é'\nb = 1\n";
        let utf16 = |mark: char, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("{mark}{text}").encode_utf16().flat_map(bytes).collect()
        };
        for saved in [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            utf16('\u{feff}', u16::to_le_bytes),
            utf16('\u{feff}', u16::to_be_bytes),
        ] {
            assert_eq!(decode(&saved).as_deref().map(String::as_str), Some(text), "{saved:?}");
        }
    }

    #[test]
    fn an_undeclared_encoding_is_not_guessed() {
        let unmarked: Vec<u8> = "a = 1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for invalid in [&unmarked[..], b"a = '\xe9'", b"\xff\xfea", b"\0"] {
            assert_eq!(decode(invalid), None, "{invalid:?}");
        }
    }
}
