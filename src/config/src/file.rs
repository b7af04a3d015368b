//! Finds and reads `roost.toml`.

use std::io::ErrorKind;
use std::path::Path;

use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use crate::{ConfigError, DEFAULT_DATA, FILE_NAME, parse_toml, read_text};

/// Reads `config`, which must exist. Without it, reads `./roost.toml` or else the one in `data`, if either exists.
pub(crate) fn find<T: Default>(
    config: Option<&Path>,
    data: Option<&Path>,
    read: impl Fn(&Path) -> Result<T, ConfigError>,
) -> Result<T, ConfigError> {
    if let Some(path) = config {
        return read(path);
    }
    if let Some(found) = if_there(read(Path::new(FILE_NAME)))? {
        return Ok(found);
    }
    let in_data = data.unwrap_or(Path::new(DEFAULT_DATA)).join(FILE_NAME);
    Ok(if_there(read(&in_data))?.unwrap_or_default())
}

pub(crate) fn if_there<T>(read: Result<T, ConfigError>) -> Result<Option<T>, ConfigError> {
    match read {
        Err(ConfigError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

pub(crate) fn read(path: &Path) -> Result<Zeroizing<String>, ConfigError> {
    read_text(path).map_err(|source| ConfigError::Read { path: path.to_owned(), source })
}

pub(crate) fn parse<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, ConfigError> {
    parse_toml(text)
        .map_err(|source| ConfigError::File { path: path.to_owned(), source: Box::new(source) })
}
