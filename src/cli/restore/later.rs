//! Finds the backups that follow a restored or recovered state, and says what was taken from them.

use roost_backups::{Key, Location, NO_CLUSTER, Name};
use roost_node::{CarriedOver, Later, Saved};
use roost_tools::output::{name, note, number};

use super::chosen::KeyFile;

/// The chains of a cluster, from its newest back to the one that begins with `oldest`. Files that cannot be opened are reported.
pub(in crate::cli) async fn find(
    location: &Location,
    (cluster, oldest): (&str, Option<&str>),
    key: KeyFile<'_>,
) -> anyhow::Result<Later> {
    let (catalog, mut later) = (location.catalog().await?, Later::default());
    let source = async |file: &Name| {
        let opened = location.source(&file.text, || Key::read(&key()?)).await;
        opened.inspect_err(|why| warn(&format!("{why:#}"))).ok()
    };
    // Files without a cluster ID may be anybody's.
    let is_own = |full: &&Name| {
        full.cluster() == cluster && (cluster != NO_CLUSTER || Some(&*full.text) == oldest)
    };
    for full in catalog.fulls().rev().filter(is_own) {
        let chain = catalog.section(full);
        let end = chain.files().max_by_key(|file| file.end()).and_then(|it| it.origin.as_ref());
        if let Some(file) = source(full).await {
            let mut log = Vec::new();
            for part in &chain.parts {
                let Some(part) = source(part).await else { break };
                log.push(part);
            }
            later.chains.push((Saved { file, log, until_ms: u64::MAX }, end.map(|it| it.mark)));
        }
        if Some(&*full.text) == oldest {
            break;
        }
    }
    Ok(later)
}

/// Reports backups that could not be read.
pub(in crate::cli) fn warn(why: &str) {
    note!("warning: later sign-outs and revocations may be missing: {why}");
}

pub(in crate::cli) fn report(CarriedOver { changes, deleted_users, problems }: &CarriedOver) {
    problems.iter().for_each(|why| warn(why));
    if *changes > 0 {
        note!(
            "applied from later backups: sign-outs, suspensions, removals and revocations ({} changes)",
            number(*changes as u64)
        );
    }
    for user in deleted_users {
        note!(
            "{} was deleted later, and is suspended: delete or unsuspend this user",
            name(user.as_str())
        );
    }
}
