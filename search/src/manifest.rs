//! The index manifest: its segments, and the store state that they reflect.
//!
//! It has two lines: the XXH3-64 of the second one in hexadecimal, and JSON.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::{Error, variants};

/// The version of the files, the schema and the tokens. An index of another version is rebuilt.
pub(crate) const FORMAT_VERSION: u32 = 2;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// See [`format()`].
    pub(crate) format: String,
    /// The segments reflect all log entries below this index; `None` if a comparison with the store had not ended.
    pub(crate) covered: Option<u64>,
    /// The index after the newest entry that the store had applied.
    pub(crate) seen: u64,
    /// The store's resume token (epoch and position) at that time, which detects a restore.
    pub(crate) mark: Option<(u64, u64)>,
    pub(crate) segments: Vec<Entry>,
}

/// A segment in a manifest.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The name of its subfolder.
    pub(crate) number: u64,
    /// The checksum of all its files.
    pub(crate) checksum: u64,
    /// Its deleted documents, as runs.
    pub(crate) deleted: Vec<(u32, u32)>,
}

/// Identifies everything that the index format depends on. A new version of Unicode changes how some texts are split.
pub(crate) fn format() -> String {
    let ((standard, ..), (normalization, ..)) =
        (char::UNICODE_VERSION, unicode_normalization::UNICODE_VERSION);
    format!(
        "{FORMAT_VERSION}; Unicode {standard}/{normalization}; OpenCC {:x}; tantivy {}",
        variants::checksum(),
        tantivy::INDEX_FORMAT_VERSION
    )
}

impl Manifest {
    pub(crate) fn encode(&self) -> String {
        let json = serde_json::to_string(self).expect("a manifest has no maps");
        format!("{:016x}\n{json}", xxh3_64(json.as_bytes()))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let lines = std::str::from_utf8(bytes).ok().and_then(|text| text.split_once('\n'));
        let is_intact = |(sum, json): &(&str, &str)| {
            u64::from_str_radix(sum, 16) == Ok(xxh3_64(json.as_bytes()))
        };
        let (_, json) =
            lines.filter(is_intact).ok_or_else(|| Error::index("its manifest is corrupt"))?;
        let manifest = serde_json::from_str(json).ok().filter(|it: &Self| it.format == format());
        manifest.ok_or_else(|| Error::index("it is of another version"))
    }
}
