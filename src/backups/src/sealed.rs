//! Authenticated encryption of backups. Modified or truncated files are rejected.
//!
//! ```text
//! file    "ROOSTENC" | version u8 (1) | nonce (19 bytes) | part | part | …
//! part    64 KiB of the backup, the last one less, by XChaCha20-Poly1305 in the STREAM construction (32-bit counter,
//!         big-endian): 16 bytes more
//! ```

use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use aead_stream::{NewStream as _, StreamBE32, StreamPrimitive as _};
use anyhow::Context as _;
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305};
use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::source::Raw;

const MAGIC: &[u8; 8] = b"ROOSTENC";
const VERSION: u8 = 1;
/// The nonce without the counter and the mark of the last part.
const NONCE_BYTES: usize = 19;
const PART_BYTES: usize = 64 * 1024;
const TAG_BYTES: usize = 16;
const HEADER_BYTES: usize = MAGIC.len() + 1 + NONCE_BYTES;

/// The encrypted size of `len` bytes.
pub(crate) fn encrypted_len(len: u64) -> u64 {
    HEADER_BYTES as u64 + len + (len / PART_BYTES as u64 + 1) * TAG_BYTES as u64
}

/// The key's name in the key folder.
pub const KEY_FILE: &str = "backup.key";

const DIRECTORY_KEY: &str = "files.key";

/// The backup encryption key: 32 bytes, stored as hexadecimal.
#[derive(Clone)]
pub struct Key(pub(crate) Zeroizing<[u8; 32]>);

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.fingerprint())
    }
}

impl Key {
    /// Reads a key from a file.
    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let text = roost_config::read_text(file)
            .with_context(|| format!("{} can't be read", file.display()))?;
        Self::parse(&text).with_context(|| {
            format!("{} is not a backup key: expected 64 hexadecimal digits", file.display())
        })
    }

    /// Reads the text of a key file.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.trim();
        let mut key = Zeroizing::new([0; 32]);
        let has_valid_length = digits.len() == 64 && digits.is_ascii();
        let read = has_valid_length
            && key.iter_mut().enumerate().all(|(index, byte)| {
                let pair = &digits[2 * index..2 * index + 2];
                u8::from_str_radix(pair, 16).map(|read| *byte = read).is_ok()
            });
        read.then_some(Self(key))
    }

    /// Reads a key directory's backup key, creating it if missing.
    pub fn open_or_make(folder: &Path) -> anyhow::Result<Self> {
        Self::read_or_make(&folder.join(KEY_FILE))
    }

    /// The key that a directory of unencrypted backups has for the files of an encrypted bucket. It is no secret from who can
    /// read those backups, which contain the bucket's own key.
    pub(crate) fn of_directory(folder: &Path) -> Option<Self> {
        Self::read(&folder.join(DIRECTORY_KEY)).ok()
    }

    /// The key for a backup's uploaded files: its own key, or else for encrypted ones the directory's.
    pub fn for_files(
        backup: Option<&Self>,
        location: &crate::Location,
        are_encrypted: bool,
    ) -> anyhow::Result<Option<Self>> {
        let Some(folder) = location.folder().filter(|_| are_encrypted && backup.is_none()) else {
            return Ok(backup.cloned());
        };
        if !folder.join(DIRECTORY_KEY).try_exists()? {
            let scratch = crate::Scratch::new(folder)?;
            Self::read_or_make(&scratch.file(DIRECTORY_KEY))?;
            // A link never replaces the key of a concurrent backup. Not every file system has links.
            if std::fs::hard_link(scratch.file(DIRECTORY_KEY), folder.join(DIRECTORY_KEY)).is_ok() {
                File::open(folder)?.sync_all()?;
            }
        }
        Self::read_or_make(&folder.join(DIRECTORY_KEY)).map(Some)
    }

    fn read_or_make(file: &Path) -> anyhow::Result<Self> {
        if !file.try_exists()? {
            let key: [u8; 32] = rand::random();
            let digits = HEXLOWER.encode(&key);
            roost_config::keys::replace(file, format!("{digits}\n").as_bytes())?;
        }
        Self::read(file)
    }

    /// Identifies a key without revealing it.
    pub fn fingerprint(&self) -> String {
        let digest = Sha256::new().chain_update(MAGIC).chain_update(self.0.as_slice()).finalize();
        HEXLOWER.encode(&digest[..8])
    }

    fn stream(&self, nonce: &[u8; NONCE_BYTES]) -> StreamBE32<XChaCha20Poly1305> {
        StreamBE32::from_aead(XChaCha20Poly1305::new((&*self.0).into()), nonce.into())
    }
}

/// Whether a file is encrypted, by its first bytes.
pub(crate) fn is_sealed(file: &Path) -> anyhow::Result<bool> {
    let read = File::open(file).and_then(|file| begins_sealed(&Raw::File(file)));
    read.with_context(|| format!("{} can't be read", file.display()))
}

pub(crate) fn begins_sealed(file: &Raw) -> io::Result<bool> {
    let mut first = [0; MAGIC.len()];
    match file.read_exact_at(&mut first, 0) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        read => read.map(|()| first == *MAGIC),
    }
}

/// Writes a new file. With a key, only encrypted bytes reach the disk.
pub struct Writer(Encryptor<BufWriter<File>>);

impl Writer {
    /// Makes the file.
    pub fn create(path: &Path, key: Option<&Key>) -> anyhow::Result<Self> {
        Self::with_nonce(path, key, rand::random())
    }

    fn with_nonce(
        path: &Path,
        key: Option<&Key>,
        nonce: [u8; NONCE_BYTES],
    ) -> anyhow::Result<Self> {
        Ok(Self(Encryptor::new(BufWriter::new(create(path)?), key, nonce)?))
    }

    /// Ends the file, and makes it durable.
    pub fn finish(self) -> io::Result<()> {
        self.0.finish()?.into_inner()?.sync_all()
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Encrypts what is written through it, if it has a key.
pub(crate) struct Encryptor<W> {
    file: W,
    stream: Option<StreamBE32<XChaCha20Poly1305>>,
    /// The part that is being filled, and its number.
    part: Vec<u8>,
    number: u32,
}

impl<W: Write> Encryptor<W> {
    pub(crate) fn new(
        mut file: W,
        key: Option<&Key>,
        nonce: [u8; NONCE_BYTES],
    ) -> io::Result<Self> {
        if key.is_some() {
            file.write_all(&[&MAGIC[..], &[VERSION], &nonce].concat())?;
        }
        Ok(Self { file, stream: key.map(|key| key.stream(&nonce)), part: Vec::new(), number: 0 })
    }

    fn write_part(&mut self, is_last: bool) -> io::Result<()> {
        let Some(stream) = &self.stream else { return Ok(()) };
        let too_long = || io::Error::other("it is too long to be encrypted");
        stream
            .encrypt_in_place(self.number, is_last, &[], &mut self.part)
            .map_err(|_| too_long())?;
        self.number = self.number.checked_add(1).ok_or_else(too_long)?;
        let written = self.file.write_all(&self.part);
        self.part.clear();
        written
    }

    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.write_part(true)?;
        Ok(self.file)
    }
}

impl<W: Write> Write for Encryptor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.stream.is_none() {
            return self.file.write(bytes);
        }
        let taken = bytes.len().min(PART_BYTES - self.part.len());
        self.part.extend_from_slice(&bytes[..taken]);
        if self.part.len() == PART_BYTES {
            self.write_part(false)?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Decrypts a file with random access.
pub(crate) struct Decryptor {
    file: Raw,
    stream: StreamBE32<XChaCha20Poly1305>,
    /// The length of the plaintext.
    pub(crate) len: u64,
    /// The part that was read last, with its number.
    cached: Mutex<(u64, Vec<u8>)>,
}

impl fmt::Debug for Decryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opener").field("file", &self.file).finish_non_exhaustive()
    }
}

impl Decryptor {
    /// Checks the key, and that the file's end is there.
    pub(crate) fn new(key: &Key, file: Raw) -> io::Result<Self> {
        const SEALED_PART: u64 = (PART_BYTES + TAG_BYTES) as u64;
        let truncated = || io::Error::other("the encrypted file is truncated");
        let body = file.len()?.checked_sub(HEADER_BYTES as u64).ok_or_else(truncated)?;
        let mut header = [0; HEADER_BYTES];
        file.read_exact_at(&mut header, 0)?;
        let (version, nonce) = (header[MAGIC.len()], header.last_chunk().ok_or_else(truncated)?);
        if version != VERSION {
            let why = format!(
                "it uses encryption format version {version}, but this build supports version {VERSION}"
            );
            return Err(io::Error::other(why));
        }
        let last = (body % SEALED_PART).checked_sub(TAG_BYTES as u64).ok_or_else(truncated)?;
        let len = body / SEALED_PART * PART_BYTES as u64 + last;
        let mut decryptor = Self { file, stream: key.stream(nonce), len, cached: Mutex::default() };
        decryptor.cached = Mutex::new((0, decryptor.part(0)?));
        decryptor.part(len / PART_BYTES as u64)?;
        Ok(decryptor)
    }

    fn part(&self, number: u64) -> io::Result<Vec<u8>> {
        let len = (self.len - number * PART_BYTES as u64).min(PART_BYTES as u64) as usize;
        let mut part = vec![0; len + TAG_BYTES];
        let offset = HEADER_BYTES as u64 + number * (PART_BYTES + TAG_BYTES) as u64;
        self.file.read_exact_at(&mut part, offset)?;
        let why = match number {
            0 => "cannot decrypt backup: wrong key or corrupt file",
            _ => "cannot decrypt backup: the file is corrupt or truncated",
        };
        let number = u32::try_from(number).map_err(io::Error::other)?;
        let opened = self.stream.decrypt_in_place(number, len < PART_BYTES, &[], &mut part);
        opened.map(|()| part).map_err(|_| io::Error::other(why))
    }

    /// Fills the buffer with the plaintext at an offset.
    pub(crate) fn read_at(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        if offset.saturating_add(buffer.len() as u64) > self.len {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let mut cached = self.cached.lock();
        while !buffer.is_empty() {
            let number = offset / PART_BYTES as u64;
            if cached.0 != number {
                *cached = (number, self.part(number)?);
            }
            offset += buffer.write(&cached.1[(offset % PART_BYTES as u64) as usize..])? as u64;
        }
        Ok(())
    }
}

/// Creates a file that only its owner can read, since backups contain messages and webhook secrets.
pub(crate) fn create(path: &Path) -> anyhow::Result<File> {
    let mut options = File::options();
    let file = options.write(true).create(true).truncate(true).mode(0o600).open(path);
    file.with_context(|| format!("{} can't be written", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn seal(key: &Key, plain: &[u8], to: &Path) {
        let mut writer = Writer::with_nonce(to, Some(key), [2; 19]).unwrap();
        plain.chunks(50_000).for_each(|chunk| writer.write_all(chunk).unwrap());
        writer.finish().unwrap();
    }

    fn open(key: &Key, from: &Path) -> io::Result<Vec<u8>> {
        let decryptor = Decryptor::new(key, Raw::File(File::open(from)?))?;
        let mut plain = vec![0; decryptor.len as usize];
        decryptor.read_at(0, &mut plain).map(|()| plain)
    }

    #[test]
    fn decryption_returns_all_the_plaintext_or_fails() {
        let folder = tempfile::tempdir().unwrap();
        let file = |name: &str| folder.path().join(name);
        let key = Key::open_or_make(folder.path()).unwrap();
        for len in [0, 1, PART_BYTES - 1, PART_BYTES, 3 * PART_BYTES + 7] {
            let plain: Vec<u8> = (0..len).map(|location| (location % 251) as u8).collect();
            fs::write(file("plain"), &plain).unwrap();
            seal(&key, &plain, &file("sealed"));
            assert!(is_sealed(&file("sealed")).unwrap() && !is_sealed(&file("plain")).unwrap());
            assert_eq!(open(&key, &file("sealed")).unwrap(), plain);

            let sealed = fs::read(file("sealed")).unwrap();
            let mut changed = sealed.clone();
            *changed.last_mut().unwrap() ^= 1;
            let cut_at_a_part = sealed.len().min(28 + PART_BYTES + TAG_BYTES);
            let mut broken =
                vec![changed, sealed[..sealed.len() - 1].to_vec(), sealed[..20].to_vec()];
            if cut_at_a_part < sealed.len() {
                broken.push(sealed[..cut_at_a_part].to_vec());
            }
            for broken in broken {
                fs::write(file("broken"), broken).unwrap();
                assert!(open(&key, &file("broken")).is_err());
            }
        }
        let other = Key(Zeroizing::new([7; 32]));
        let why = open(&other, &file("sealed")).unwrap_err().to_string();
        assert!(why.contains("wrong key"), "{why}");
    }

    #[test]
    fn the_format_is_stable() {
        let folder = tempfile::tempdir().unwrap();
        let file = |name: &str| folder.path().join(name);
        seal(&Key(Zeroizing::new([1; 32])), b"hi", &file("sealed"));
        let sealed = fs::read(file("sealed")).unwrap();
        assert_eq!(HEXLOWER.encode(&sealed), GOLDEN);
    }

    const GOLDEN: &str = "524f4f5354454e430102020202020202020202020202020202020202\
                          ef3e52f94a08935232e4d476fc983ef3db79";
}
