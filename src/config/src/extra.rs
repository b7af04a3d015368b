//! The settings that [`Settings`](crate::Settings) cannot take: programs construct that, so it cannot gain a field.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use clap::builder::BoolishValueParser;
use clap::{Args, Command};
use serde::Deserialize;
use toml::{Spanned, Value};

use crate::values::listen_address;
use crate::{ConfigError, encryption, file, values};

/// Further settings of a node. They have the same sources and the same file as the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ExtraSettings {
    /// A TCP address that serves only /metrics, without a token; the client port then shows metrics only to
    /// administrators [default: the client port also shows them on loopback, unless through a proxy]
    #[arg(long, env = "ROOST_METRICS_LISTEN", value_name = "IP:PORT", value_parser = listen_address)]
    #[serde(deserialize_with = "values::listen_in_file")]
    pub metrics_listen: Option<SocketAddr>,
    /// Whether to refuse a data or key directory that fscrypt does not encrypt [default: false]
    #[arg(long, env = "ROOST_REQUIRE_ENCRYPTION", value_name = "BOOL", value_parser = BoolishValueParser::new())]
    pub require_encryption: Option<bool>,
    /// For the nodes of `roost prove` and of the project's tests: no user reaches a limit that has its default
    #[arg(long, env = "ROOST_RAISE_DEFAULT_LIMITS", hide = true, value_parser = BoolishValueParser::new())]
    #[serde(skip)]
    pub raise_default_limits: Option<bool>,
}

impl ExtraSettings {
    /// Fills what is not set here from the file that [`Settings::load`](crate::Settings::load) reads.
    ///
    /// # Errors
    /// [`ConfigError`] naming the file or the setting.
    pub fn merged(self, config: Option<&Path>, data: Option<&Path>) -> Result<Self, ConfigError> {
        let file = file::find(config, data, |path| file::parse::<Self>(path, &file::read(path)?))?;
        Ok(Self {
            metrics_listen: self.metrics_listen.or(file.metrics_listen),
            require_encryption: self.require_encryption.or(file.require_encryption),
            raise_default_limits: self.raise_default_limits,
        })
    }

    /// Checks [`Self::require_encryption`]. Call it before anything is written.
    ///
    /// # Errors
    /// Names a directory that is not encrypted, or is locked.
    pub fn check_encryption(&self, data: &Path, keys: &Path) -> anyhow::Result<()> {
        match self.require_encryption {
            Some(true) => encryption::check(data, keys),
            _ => Ok(()),
        }
    }

    /// A file's text with spaces in place of these settings, so that the errors of the others keep their positions.
    pub(crate) fn blank_out(text: &str) -> String {
        let own = Self::augment_args(Command::new("roost"));
        let entries: BTreeMap<Spanned<String>, Spanned<Value>> =
            toml::from_str(text).unwrap_or_default();
        let mut rest = text.to_owned();
        for (key, value) in entries {
            let range = key.span().start..value.span().end;
            if own.get_arguments().any(|argument| argument.get_id() == key.get_ref())
                && let Some(entry) = text.get(range.clone())
            {
                let blank = entry.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' });
                rest.replace_range(range, &blank.collect::<String>());
            }
        }
        rest
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    #[test]
    fn one_file_has_both_kinds_of_settings() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(crate::FILE_NAME);
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            let extra = ExtraSettings::default().merged(None, Some(folder.path()));
            (extra.map(|it| it.metrics_listen), Settings::from_file(&path).map(|it| it.node_id))
        };
        let (extra, own) =
            read("\u{feff}'metrics_listen' = ' localhost:9 ' # é\r\nnode_id = 4\r\n");
        assert_eq!((extra.unwrap(), own.unwrap()), ("127.0.0.1:9".parse().ok(), Some(4)));
        let (extra, own) = read("metrics_listen = 'é'\nmetric_listen = 1\n");
        assert!(extra.unwrap_err().to_string().contains("not an IP address with a port"));
        assert!(own.unwrap_err().to_string().contains("line 2"));
    }
}
