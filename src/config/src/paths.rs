//! Normalizes paths: expands `~`, and strips what `.env` files leave around them.

use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use serde::{Deserialize, Deserializer};

use super::values::plain;

/// Reads a path from a flag or a variable, by the rules of [`path`].
pub fn path_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(path)
}

/// Expands `~/x` to the current user's home, unless the literal path exists.
///
/// # Errors
/// If the home is another user's or unknown; the message suggests a replacement.
pub fn path(input: PathBuf) -> Result<PathBuf, String> {
    if input.exists() {
        return Ok(input);
    }
    resolve(input, std::env::home_dir().as_deref())
}

fn resolve(input: PathBuf, home: Option<&Path>) -> Result<PathBuf, String> {
    let Some(text) = input.to_str().map(plain) else { return Ok(input) };
    if text.starts_with('$') {
        return Err(format!("{text:?}: no shell has expanded this; write the full path"));
    }
    let Some(rest) = text.strip_prefix('~') else { return Ok(text.into()) };
    let home = home.filter(|home| home.is_absolute());
    match (rest.strip_prefix('/'), home) {
        (Some(inside), Some(home)) => Ok(home.join(inside.trim_start_matches('/'))),
        (None, Some(home)) if rest.is_empty() => Ok(home.to_owned()),
        (None, _) if !rest.is_empty() => Err(format!(
            "{text:?}: only ~/ (the current user's home directory) is expanded; write the \
                 full path"
        )),
        (_, _) => Err(format!("{text:?}: HOME is not set; write the full path")),
    }
}

/// Applies [`path`] to a value in the configuration file. An empty value counts as unset.
pub(crate) fn in_file<'de, D: Deserializer<'de>>(file: D) -> Result<Option<PathBuf>, D::Error> {
    let input = PathBuf::deserialize(file)?;
    if input.as_os_str().is_empty() {
        return Ok(None);
    }
    path(input).map(Some).map_err(serde::de::Error::custom)
}

/// Applies [`path`] to a list in the configuration file.
pub(crate) fn all_in_file<'de, D: Deserializer<'de>>(
    file: D,
) -> Result<Option<Vec<PathBuf>>, D::Error> {
    let input = Vec::<PathBuf>::deserialize(file)?;
    let paths = input.into_iter().map(path).collect::<Result<_, _>>();
    paths.map(Some).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_home_is_found_and_nothing_else_is_guessed() {
        let home = Some(Path::new("/home/ops"));
        let at = |text: &str, home| resolve(text.into(), home).ok();
        for (input, expected) in [
            ("~", "/home/ops"),
            ("~/roost", "/home/ops/roost"),
            ("~//roost", "/home/ops/roost"),
            (" \"/srv/a b\" ", "/srv/a b"),
            ("./~", "./~"),
            ("/srv/~x", "/srv/~x"),
        ] {
            assert_eq!(at(input, home), Some(expected.into()), "{input}");
        }
        assert_eq!(at("~alice/roost", home), None);
        assert_eq!(at("$HOME/roost", home), None);
        assert_eq!(at("~/roost", None), None);
    }
}
