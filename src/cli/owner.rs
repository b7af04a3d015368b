//! Makes files that root creates in another user's data or key folder belong to that user.
//!
//! The process takes the owner's user and group IDs before it starts a thread, and keeps root's capabilities. So it can
//! still read everything, and even a killed command leaves no file that the service cannot open.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::ArgMatches;
use clap::parser::ValueSource;
use roost_config::{DEFAULT_DATA, Settings};
use roost_node::IDENTITY_FILE;
use roost_tools::target::Folders;

/// The commands that may write into a data folder or a key folder.
const WRITERS: [&str; 9] =
    ["serve", "join", "restore", "dev", "recover", "check", "node", "keys", "backup"];

/// Becomes the owner of the command's folders, if root runs it and they are somebody else's.
pub(super) fn adopt(matches: &ArgMatches) -> anyhow::Result<()> {
    let Some((command, mut matches)) = matches.subcommand() else { return Ok(()) };
    if !rustix::process::getuid().is_root() || !WRITERS.contains(&command) {
        return Ok(());
    }
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let Some((folder, owner)) = owned_folder(command, matches) else { return Ok(()) };
    become_user(owner.uid(), owner.gid()).with_context(|| {
        let (folder, user) = (folder.display(), owner.uid());
        format!(
            "{folder} belongs to user {user}: run this as that user (sudo -u '#{user}' roost …)"
        )
    })
}

/// The folder whose owner to adopt. The command itself reports unreadable settings.
fn owned_folder(command: &str, matches: &ArgMatches) -> Option<(PathBuf, fs::Metadata)> {
    let path = |id: &str| {
        let path = matches.try_get_one::<PathBuf>(id).ok()??;
        (matches.value_source(id) != Some(ValueSource::DefaultValue)).then(|| path.clone())
    };
    let out = path("out");
    let (mut data, mut keys) = (path("data"), out.clone().or_else(|| path("keys")));
    let has_settings = ["serve", "join", "restore"].contains(&command);
    if has_settings {
        let settings = Settings { data, keys, ..Settings::default() };
        Settings { data, keys, .. } = settings.merged(path("config").as_deref()).ok()?;
    }
    let may_create = has_settings || ["dev", "keys"].contains(&command);
    // An explicitly named new folder inherits its parent's owner.
    let parent = out.or_else(|| data.clone()).filter(|new| may_create && !new.exists());
    let parent =
        parent.and_then(|new| new.ancestors().find(|folder| folder.exists()).map(Path::to_owned));
    let data = match has_settings || command == "dev" {
        true => data.unwrap_or_else(|| DEFAULT_DATA.into()),
        false => Folders { data, keys: None }.data().ok()?,
    };
    // The service itself runs as root, on a volume that somebody else owns.
    if fs::metadata(data.join(IDENTITY_FILE)).is_ok_and(|file| file.uid() == 0) {
        return None;
    }
    [Some(data), keys, parent].into_iter().flatten().find_map(|folder| {
        let found = fs::metadata(&folder).ok().filter(|found| found.uid() != 0)?;
        Some((folder, found))
    })
}

#[cfg(target_os = "linux")]
fn become_user(user: u32, group: u32) -> std::io::Result<()> {
    use rustix::process::{Gid, Uid};
    use rustix::thread::{
        CapabilitySets, capabilities, set_capabilities, set_thread_res_gid, set_thread_res_uid,
    };

    // The real user stays root, so the permitted capabilities stay. Later threads inherit all of this.
    set_thread_res_gid(None, Gid::from_raw(group), None)?;
    set_thread_res_uid(None, Uid::from_raw(user), None)?;
    let current = capabilities(None)?;
    Ok(set_capabilities(None, CapabilitySets { effective: current.permitted, ..current })?)
}

#[cfg(not(target_os = "linux"))]
fn become_user(_: u32, _: u32) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}
