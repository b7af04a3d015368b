//! The folder of an engine, marked with the engine's name.
//!
//! ```text
//! ENGINE        the engine's name and a line feed
//! sled/, fjall/ the engine's own files
//! ```
//!
//! The marker is durable before the engine creates its first file, so an engine never mistakes another engine's
//! directory for an empty one.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;
use std::sync::Arc;

use super::fjall::FjallEngine;
use super::sled::SledEngine;
use super::{Engine, EngineKind};
use crate::Fault;
use crate::fs::real::{make_folders, sync_folder};
use crate::limits::ENGINE_CACHE_BYTES;

const MARKER: &str = "ENGINE";
const MARKER_TEMP: &str = "ENGINE.tmp";

/// Opens the engine in a directory, creating and marking the directory if needed.
///
/// # Errors
/// [`Fault::Engine`] if the folder belongs to another engine, or the engine can't open its files;
/// [`Fault::Corrupt`] if they or the marker are damaged; [`Fault::Io`] if the folder can't be made or read.
pub fn open(kind: EngineKind, path: &Path) -> Result<Arc<dyn Engine>, Fault> {
    open_with_cache(kind, path, ENGINE_CACHE_BYTES)
}

/// Like [`open`], with the block cache size in bytes.
///
/// # Errors
/// See [`open`].
pub fn open_with_cache(
    kind: EngineKind,
    path: &Path,
    cache_bytes: usize,
) -> Result<Arc<dyn Engine>, Fault> {
    claim(kind, path)?;
    let files = path.join(kind.as_str());
    // The engines do not sync their directory's parent, so a power loss could lose everything.
    make_folders(&files).and_then(|()| sync_folder(path)).map_err(|error| {
        Fault::io(format!("create the engine's directory {}", files.display()), error)
    })?;
    Ok(match kind {
        EngineKind::Sled => Arc::new(SledEngine::with_cache(&files, cache_bytes)?),
        EngineKind::Fjall => Arc::new(FjallEngine::with_cache(&files, cache_bytes)?),
    })
}

/// The engine that owns the directory, if any.
///
/// # Errors
/// [`Fault::Corrupt`] if the marker names no engine; [`Fault::Io`] if it cannot be read.
pub fn owner(path: &Path) -> Result<Option<EngineKind>, Fault> {
    match fs::read(path.join(MARKER)) {
        Ok(name) => String::from_utf8_lossy(&name).trim_end().parse().map(Some).map_err(|_| {
            Fault::corrupt(format!(
                "{}: the {MARKER} marker names no engine{}",
                path.display(),
                remedy(path)
            ))
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Fault::io(format!("read the marker in {}", path.display()), error)),
    }
}

/// The end of an error message about the marker.
fn remedy(path: &Path) -> String {
    let advise = |kind| format!("; if nothing else is damaged, write \"{kind}\" into that file");
    whose_files(path).map(advise).unwrap_or_default()
}

/// Marks a new folder, and refuses one that is not this engine's.
fn claim(kind: EngineKind, path: &Path) -> Result<(), Fault> {
    let shown = path.display();
    let failed = |error| Fault::io(format!("prepare the engine's directory {shown}"), error);
    // The data folder above exists, but the folders between may be new: each must be durable.
    make_folders(path).map_err(failed)?;
    match owner(path)? {
        Some(owner) if owner == kind => Ok(()),
        Some(other) => Err(Fault::Engine(format!(
            "{shown} was created with the engine \"{other}\", but {kind} is configured: configure \
             {other} again, or start with another data directory"
        ))),
        None if is_new(path).map_err(failed)? => mark(kind, path).map_err(failed),
        None if whose_files(path).is_some() => {
            Err(Fault::corrupt(format!("{shown} has lost its {MARKER} marker{}", remedy(path))))
        }
        None => Err(Fault::Engine(format!(
            "{shown} has files but no {MARKER} marker: it is not a Roost directory"
        ))),
    }
}

/// Detects the engine from the directory's contents, ignoring the marker.
pub fn whose_files(path: &Path) -> Option<EngineKind> {
    [EngineKind::Fjall, EngineKind::Sled].into_iter().find(|kind| path.join(kind.as_str()).is_dir())
}

fn is_new(path: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(path)? {
        if entry?.file_name() != MARKER_TEMP {
            return Ok(false);
        }
    }
    Ok(true)
}

fn mark(kind: EngineKind, path: &Path) -> io::Result<()> {
    let draft = path.join(MARKER_TEMP);
    let mut file = File::create(&draft)?;
    file.write_all(format!("{kind}\n").as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, path.join(MARKER))?;
    sync_folder(path)
}
