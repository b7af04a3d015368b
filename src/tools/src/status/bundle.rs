//! `roost status --bundle`: what a supporter needs, in one file without messages, tokens or keys.
//!
//! Nothing is copied unless it is listed here. Texts that quote an outside service may quote a message, and are left out.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use roost_api::health::METRICS_PATH;
use roost_api::verdict::Verdict;
use roost_config::{FILE_NAME, LAST_VERDICT_FILE};
use serde_json::Value;
use tokio::time::timeout;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::api::Api;
use crate::folder::{CLUSTER_FILE, NODE_FILE};
use crate::limits::append_response;
use crate::survey::Answer;
use crate::target::Target;

/// The files of a data directory that hold only IDs, addresses and descriptions of faults.
const COPIED: [&str; 12] = [
    NODE_FILE,
    CLUSTER_FILE,
    LAST_VERDICT_FILE,
    "identity.toml",
    "neighbours.toml",
    "lost.toml",
    "repairs.toml",
    "damaged",
    "outdated",
    "replacing",
    "fault.txt",
    "ENGINE",
];
/// The settings whose text is no secret. Numbers and switches never are.
const PLAIN_SETTINGS: [&str; 13] = [
    "data",
    "keys",
    "listen",
    "advertise",
    "peer_listen",
    "peers",
    "peer_latency",
    "engine",
    "memory",
    "max_disk",
    "min_free",
    "log",
    "plain_http",
];
/// The warnings whose text Roost writes alone.
const PLAIN_WARNINGS: [&str; 9] = [
    "disk_",
    "voter_",
    "replica_",
    "peer_",
    "state_",
    "store_",
    "clock_",
    "cluster_",
    "backup_key",
];
const OMITTED: &str = "(omitted)";
/// The listing shows this many files of a folder, and the total of the others.
const MAX_LISTED: usize = 50;
const MAX_DEPTH: usize = 5;
const METRICS_TIMEOUT: Duration = Duration::from_secs(5);

const ABOUT: &str = "This bundle has the verdict, each node's status and metrics, the settings without secrets, and the names and sizes of the \
data directory's files. It has no message, token or key, but it names addresses, webhooks and paths.\n\n\
The log is not included, since it names users and quotes outside services. Read it before you send it.\n";

type Files = Vec<(String, String)>;

/// Writes the bundle, which only its owner can read.
pub(super) async fn write(
    path: &Path,
    target: &Target,
    answers: &[Answer],
    verdict: &Verdict,
) -> anyhow::Result<()> {
    let mut status = serde_json::to_value(answers)?;
    status.as_array_mut().into_iter().flatten().for_each(omit_quotes);
    let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
    let kernel = roost_config::read_start(Path::new("/proc/version")).unwrap_or_default();
    let now = crate::output::time(roost_cluster::host::unix_ms());
    let mut files = vec![
        ("README.txt".to_owned(), ABOUT.to_owned()),
        (
            "system.txt".to_owned(),
            format!("roost {}\n{os} {arch}\n{now}\n{kernel}", roost_config::BUILD_VERSION),
        ),
        ("verdict.json".to_owned(), serde_json::to_string_pretty(verdict)?),
        ("status.json".to_owned(), serde_json::to_string_pretty(&status)?),
    ];
    files.extend(
        join_all(answers.iter().map(|answer| metrics(target, answer))).await.into_iter().flatten(),
    );
    let data = target.folders.data()?;
    let mut listing = String::new();
    walk(&data, Path::new("data"), &mut listing, &mut files);
    files.push(("files.txt".to_owned(), listing));
    let places = [data.join(FILE_NAME), FILE_NAME.into(), Path::new("/etc/roost").join(FILE_NAME)];
    let places = std::env::var_os("ROOST_CONFIG").map(Into::into).into_iter().chain(places);
    files.extend(
        places
            .enumerate()
            .filter_map(|(n, it)| Some((format!("settings-{n}.toml"), settings(&it)?))),
    );

    let save = || {
        let file =
            File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        let mut zip = ZipWriter::new(file);
        for (name, text) in &files {
            zip.start_file(name, SimpleFileOptions::default())?;
            zip.write_all(text.as_bytes())?;
        }
        anyhow::Ok(zip.finish().map(drop)?)
    };
    save().with_context(|| format!("cannot write {}", path.display()))
}

fn omit_quotes(node: &mut Value) {
    for warning in node.get_mut("warnings").and_then(Value::as_array_mut).into_iter().flatten() {
        let code = warning["code"].as_str().unwrap_or_default();
        if !PLAIN_WARNINGS.iter().any(|plain| code.starts_with(plain)) {
            warning["message"] = OMITTED.into();
        }
    }
    if let Some(reason) = node.pointer_mut("/backups/reason").filter(|it| !it.is_null()) {
        *reason = OMITTED.into();
    }
}

async fn metrics(target: &Target, answer: &Answer) -> Option<(String, String)> {
    let node = answer.status.as_ref()?.node;
    let api = Api::of_node(&answer.address, &target.access().ok()?).ok()?;
    let mut text = Vec::new();
    let read = api.each_part(METRICS_PATH, |part| append_response(&mut text, part));
    timeout(METRICS_TIMEOUT, read).await.ok()?.ok()?;
    Some((format!("metrics-{node}.txt"), String::from_utf8(text).ok()?))
}

/// Lists a folder, and copies the files that are known to be harmless.
fn walk(folder: &Path, shown: &Path, listing: &mut String, files: &mut Files) {
    let mut entries: Vec<_> = fs::read_dir(folder).into_iter().flatten().flatten().collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    let mut rest = (0, 0);
    for (number, entry) in entries.iter().enumerate() {
        let (Ok(about), name) = (entry.metadata(), entry.file_name()) else { continue };
        let path = shown.join(&name);
        if about.is_file() && COPIED.iter().any(|copied| name == *copied) {
            files.extend(
                roost_config::read_start(&entry.path())
                    .ok()
                    .map(|text| (path.display().to_string(), text)),
            );
        }
        if number >= MAX_LISTED {
            rest = (rest.0 + 1, rest.1 + about.len());
        } else if about.is_dir() && name != "files" && shown.components().count() <= MAX_DEPTH {
            walk(&entry.path(), &path, listing, files);
        } else {
            listing.push_str(&format!("{:>14} {}\n", about.len(), path.display()));
        }
    }
    if let (count @ 1.., bytes) = rest {
        listing.push_str(&format!("{bytes:>14} {} ({count} more)\n", shown.display()));
    }
}

/// A settings file without its comments, and without the values that may be secret.
fn settings(path: &Path) -> Option<String> {
    let mut table: toml::Table =
        roost_config::parse_toml(&roost_config::read_text(path).ok()?).ok()?;
    for (name, value) in &mut table {
        if !(value.is_integer() || value.is_bool() || PLAIN_SETTINGS.contains(&name.as_str())) {
            *value = OMITTED.into();
        }
    }
    Some(format!("# {}\n{table}", path.display()))
}
