//! Tells an operator beforehand what this build changes for a cluster of 0.1.5 or older.

use std::time::Duration;

use reqwest::Method;
use roost_api::backups::BACKUPS_PATH;
use roost_api::filter::FILTER_PATH;
use roost_api::policies::{POLICIES_PATH, PolicySet};
use roost_config::NodeConfig;
use roost_storage::version;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::api::{Api, ApiError};
use crate::folder::last_supported_version;
use crate::output::say;
use crate::survey::{Answer, NodeStatus};
use crate::target::{Folders, Target};

/// The time for a node to show its settings.
const TIMEOUT: Duration = Duration::from_secs(3);

/// What changes for every cluster.
const ALWAYS: [&str; 3] = [
    "A send no longer marks earlier messages as read.",
    "A user's retention in a direct conversation covers only later messages. A backend's still covers all.",
    "A user's files take at most a tenth of the disk, unless `file_quota` is above 1GiB. From 80 % of the disk, the users who \
     have stored most are held back first.",
];

/// A cluster's settings, as an older node shows them. `None` is what could not be read, and may be affected.
#[derive(Default)]
struct Settings {
    policies: Option<Value>,
    /// Null if there is no filter.
    filter: Option<Value>,
    backups: Option<Value>,
    /// The policies at an upgraded node, if there is one.
    new_policies: Option<Value>,
    has_metrics_port: bool,
}

impl Settings {
    async fn read(api: anyhow::Result<Api>) -> Self {
        let Ok(api) = api.map(|api| api.failing_fast()) else { return Self::default() };
        let read = async |path| {
            let found: Result<Value, ApiError> =
                timeout(TIMEOUT, api.fetch(Method::GET, path)).await.ok()?;
            found.map_or_else(|why| why.is_not_found().then_some(Value::Null), Some)
        };
        let (policies, filter, backups) =
            tokio::join!(read(POLICIES_PATH), read(FILTER_PATH), read(BACKUPS_PATH));
        Self { policies, filter, backups, ..Self::default() }
    }

    fn changes(&self) -> Vec<String> {
        let new = self.new_policies.clone().unwrap_or_else(|| json!(PolicySet::default()));
        let mut lines = policy_changes(self.policies.as_ref().unwrap_or(&Value::Null), &new);
        let names_no_kinds = |filter: &Value| {
            !filter.is_null() && filter["kinds"].as_array().is_none_or(Vec::is_empty)
        };
        let conditional = [
            (
                self.filter.as_ref().is_none_or(names_no_kinds),
                "A filter that names no kinds also gets profiles, conversations, contact requests and reactions, which have no \
                 `body`. To keep it as it is, set it again with `--kinds message`.",
            ),
            (
                !self.has_metrics_port,
                "/metrics on the client port needs an administrator's token, except on loopback without a proxy. For a remote \
                 Prometheus, set `metrics_listen`.",
            ),
            (
                self.backups.as_ref().is_none_or(|backups| !backups["to"].is_null()),
                "The backup schedule no longer prunes manual backups. Remove those yourself.",
            ),
        ];
        lines.extend(
            conditional.iter().filter(|(applies, _)| *applies).map(|(_, it)| (*it).to_owned()),
        );
        lines.extend(ALWAYS.map(str::to_owned));
        lines
    }

    fn show(&self) {
        say!("");
        say!("This build changes the following for this cluster. CHANGELOG.md has all changes.");
        if self.policies.is_none() {
            say!(
                "The cluster's settings cannot be read now, so this assumes the defaults. Values that you chose stay."
            );
        }
        for line in self.changes() {
            say!("  - {line}");
        }
    }
}

/// The policies that have an earlier default, with their new values.
fn policy_changes(old: &Value, new: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, former, effect, can_stay) in [
        ("presence", "anyone", "strangers appear offline", true),
        (
            "push_tokens",
            "shared",
            "a push token notifies only the user who registered it last",
            true,
        ),
        (
            "blocks",
            "basic",
            "a blocked user causes no notifications, and sees no typing or read marks",
            false,
        ),
        ("edits", "senders", "only those who may send in a conversation edit there", false),
    ] {
        if (old[name].is_null() || old[name] == former) && new[name] != former {
            let new = new[name].as_str().unwrap_or_default();
            let step = match can_stay {
                true => {
                    format!("To keep it, run `roost policy {name}={former}` at an upgraded node.")
                }
                false => "This is no longer an option.".to_owned(),
            };
            lines.push(format!("{name}: {former} -> {new}: {effect}. {step}"));
        }
    }
    let limits = new.as_object().into_iter().flatten();
    let new_limits =
        limits.filter(|(name, default)| default.is_number() && old[name.as_str()].is_null());
    let new_limits: Vec<String> =
        new_limits.map(|(name, default)| format!("{name}={default}")).collect();
    if !new_limits.is_empty() {
        lines.push(format!(
            "Users get the limits {}. Backends are exempt. Raise a bot's with `roost user limits`, or remove all with `roost \
             policy preset unlimited` at an upgraded node.",
            new_limits.join(", ")
        ));
    }
    lines
}

/// Prints the changes, if one of these nodes has yet to be upgraded.
pub(super) async fn show_for_cluster(answers: &[Answer], target: &Target) {
    let addresses = |is_old: bool| -> Vec<String> {
        let has_age = |status: &NodeStatus| {
            is_old == (status.supported_version < Some(version::SAFE_DEFAULTS))
        };
        let nodes = answers.iter().filter(|it| it.status.as_ref().is_some_and(has_age));
        nodes.map(|it| it.address.clone()).collect()
    };
    let read = |addresses: Vec<String>| {
        Settings::read(target.access().and_then(|access| Api::new(&addresses, &access)))
    };
    let (old, upgraded) = (addresses(true), addresses(false));
    if !old.is_empty() {
        let new_policies = if upgraded.is_empty() { None } else { read(upgraded).await.policies };
        Settings { new_policies, ..read(old).await }.show();
    }
}

/// Prints the changes, if an older build ran last in this node's data folder. It asks that node, which may still run.
pub async fn show_for_node(config: &NodeConfig) {
    if last_supported_version(&config.data).is_some_and(|known| known < version::SAFE_DEFAULTS) {
        let folders = Folders { data: Some(config.data.clone()), keys: None };
        let target = Target { folders, addr: Vec::new(), token: None };
        let has_metrics_port = config.metrics_listen.is_some();
        Settings { has_metrics_port, ..Settings::read(target.api()).await }.show();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_has_an_earlier_default_is_named() {
        let policies = json!({
            "presence": "contacts", "push_tokens": "shared", "blocks": "strict", "edits": "senders",
            "user_rate": 60, "connection_rate": null,
        });
        let (filter, backups) = (Some(Value::Null), Some(json!({ "to": null })));
        let chosen = Settings {
            policies: Some(policies),
            filter,
            backups,
            new_policies: None,
            has_metrics_port: true,
        };
        let (text, all) = (chosen.changes().join("\n"), Settings::default().changes().join("\n"));
        for named in
            ["push_tokens: shared -> exclusive", "edits: ", "connection_rate=600", "as read"]
        {
            assert!(text.contains(named) && all.contains(named), "{named}: {text}");
        }
        for unaffected in ["presence: ", "blocks: ", "user_rate=", "filter", "/metrics", "backup"] {
            assert!(!text.contains(unaffected) && all.contains(unaffected), "{unaffected}: {text}");
        }
        let kept = Settings { new_policies: Some(json!({ "push_tokens": "shared" })), ..chosen };
        assert!(!kept.changes().join("\n").contains("push_tokens"));
    }
}
