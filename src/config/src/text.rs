//! Text files as people save them: with a byte-order mark, in Windows' UTF-16, with other line ends.

use std::fs;
use std::io;
use std::path::Path;

use zeroize::Zeroizing;

/// Reads a text file, which may hold a secret. Its lines end with `\n` alone, whatever saved it.
///
/// # Errors
/// The operating system's, and [`io::ErrorKind::InvalidData`] with what to do for what is no text.
pub fn read_text(path: &Path) -> io::Result<Zeroizing<String>> {
    let bytes = Zeroizing::new(fs::read(path)?);
    decode(&bytes).ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8 text; save it as UTF-8")
    })
}

/// Bytes as text, by their mark if they have one, else as UTF-8.
pub(crate) fn decode(bytes: &[u8]) -> Option<Zeroizing<String>> {
    let text = match bytes {
        [0xFF, 0xFE, units @ ..] => utf16(units, u16::from_le_bytes)?,
        [0xFE, 0xFF, units @ ..] => utf16(units, u16::from_be_bytes)?,
        [0xEF, 0xBB, 0xBF, text @ ..] | text => String::from_utf8(text.to_vec()).ok()?,
    };
    let text = Zeroizing::new(text);
    // Every other character of UTF-16 without a mark is one.
    if text.contains('\0') {
        return None;
    }
    if !text.contains('\r') {
        return Some(text);
    }
    let lines = Zeroizing::new(text.replace("\r\n", "\n"));
    Some(Zeroizing::new(lines.replace('\r', "\n")))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, rest) = bytes.as_chunks();
    let units = Zeroizing::new(pairs.iter().map(|pair| unit(*pair)).collect::<Vec<_>>());
    rest.is_empty().then(|| String::from_utf16(&units).ok())?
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
    fn what_says_nothing_of_its_encoding_is_not_guessed() {
        let unmarked: Vec<u8> = "a = 1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for wrong in [&unmarked[..], b"a = '\xe9'", b"\xff\xfea", b"\0"] {
            assert_eq!(decode(wrong), None, "{wrong:?}");
        }
    }
}
