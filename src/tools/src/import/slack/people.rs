//! The people of a Slack export: their IDs here, their rights, and the list for invitations.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use roost_slack::text;
use roost_storage::conversations::MAX_PICTURE_BYTES;
use roost_storage::model::UserId;
use serde_json::{Value, json};

use super::archive::{self, Archive};
use crate::import::findings::Findings;
use crate::invite::cell;
use crate::names::label;

/// The people whom one refusal names.
const MAX_NAMED: usize = 10;

#[derive(Debug, Args)]
pub(crate) struct Naming {
    /// What people's user IDs are made of; those who have no address or handle keep Slack's ID
    #[arg(long, value_enum, default_value = "slack")]
    ids: Ids,
    /// The user ID of one person; may be repeated
    #[arg(long = "id", value_name = "SLACK_ID=USER", value_parser = parse_exception)]
    exceptions: Vec<(String, UserId)>,
    /// Write the active people to this file, for `roost user invite --csv`
    #[arg(long, value_name = "FILE", value_parser = roost_config::path_parser())]
    people: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Ids {
    /// Slack's IDs, such as U061A1R2R
    Slack,
    /// E-mail addresses, in lower case
    Email,
    /// Slack's user names
    Handle,
}

fn parse_exception(text: &str) -> Result<(String, UserId), String> {
    let (slack, user) =
        text.split_once('=').ok_or("expected SLACK_ID=USER, such as U061A1R2R=ann")?;
    Ok((slack.to_owned(), UserId::new(user).map_err(|why| why.to_string())?))
}

pub(super) fn name_of(it: &Value) -> Option<&str> {
    let profile = &it["profile"];
    [&profile["display_name"], &profile["real_name"], &it["real_name"], &it["name"]]
        .into_iter()
        .find_map(text)
}

fn is_bot(it: &Value) -> bool {
    it["is_bot"] == true || it["is_workflow_bot"] == true || it["id"] == "USLACKBOT"
}

/// People of other organizations are guests too.
pub(super) fn is_guest(it: &Value) -> bool {
    !is_bot(it)
        && ["is_restricted", "is_ultra_restricted", "is_stranger"]
            .iter()
            .any(|name| it[name] == true)
}

/// The listed people's user IDs, by Slack's.
pub(super) struct People(HashMap<String, String>);

impl People {
    /// Chooses the IDs. Those that are invalid, or that several people would have, are problems that cannot be skipped.
    pub(super) fn read(
        archive: &mut Archive,
        naming: &Naming,
        findings: &mut Findings,
    ) -> anyhow::Result<Self> {
        let (mut ids, mut holders, mut list) =
            (HashMap::new(), BTreeMap::<_, Vec<_>>::new(), Vec::new());
        let mut exceptions: BTreeMap<_, _> =
            naming.exceptions.iter().map(|(slack, id)| (slack.as_str(), id)).collect();
        for path in archive.named(&archive::USERS) {
            for it in archive::entries(&path, &archive.read(&path)?)?.flatten() {
                let Some(slack) = text(&it["id"]).filter(|id| !ids.contains_key(*id)) else {
                    continue;
                };
                let email = text(&it["profile"]["email"]).map(|it| it.trim().to_lowercase());
                let chosen = exceptions.remove(slack).map(ToString::to_string).or_else(|| {
                    match naming.ids {
                        Ids::Email if !is_bot(&it) => email.clone(),
                        Ids::Handle if !is_bot(&it) => text(&it["name"]).map(str::to_owned),
                        _ => Some(slack.to_owned()),
                    }
                });
                if chosen.is_none() {
                    findings.count_and_print(
                        "Slack people without an address or handle, who keep Slack's ID",
                        format_args!("{} keeps Slack's ID", label(slack, name_of(&it))),
                    );
                }
                let id = chosen.unwrap_or_else(|| slack.to_owned());
                holders.entry(id.clone()).or_default().push(label(slack, name_of(&it)));
                if !is_bot(&it) && it["deleted"] != true {
                    list.push(
                        [id.as_str(), name_of(&it).unwrap_or_default(), &email.unwrap_or_default()]
                            .map(cell),
                    );
                }
                ids.insert(slack.to_owned(), id);
            }
        }
        let problems = findings.problems;
        for slack in exceptions.keys() {
            findings.fatal(&format!("--id names {slack}, which is no Slack ID in this export"));
        }
        holders.iter().for_each(|(id, holders)| check(id, holders, findings));
        if let Some(path) = naming.people.as_ref().filter(|_| findings.problems == problems) {
            write_list(path, &list).with_context(|| format!("cannot write {}", path.display()))?;
        }
        Ok(Self(ids))
    }

    /// A user's ID here. Bots and people of other workspaces are in no list, and keep Slack's.
    pub(super) fn id(&self, slack: &Value) -> Value {
        slack
            .as_str()
            .and_then(|it| self.0.get(it))
            .map_or_else(|| slack.clone(), |id| id.as_str().into())
    }

    pub(super) fn are_listed(&self) -> bool {
        !self.0.is_empty()
    }

    /// The fields of a listed user's line.
    pub(super) fn line(&self, it: &Value, findings: &mut Findings) -> Value {
        let (profile, is_active) = (&it["profile"], it["deleted"] != true);
        let is_admin = is_active && (it["is_admin"] == true || it["is_owner"] == true);
        findings
            .add("Slack people who are deactivated, and are suspended here", (!is_active).into());
        findings.add(
            "Slack guests and people of other organizations, who are guests here",
            is_guest(it).into(),
        );
        findings.add("Slack administrators, who are ordinary users here", is_admin.into());
        let end =
            profile["guest_expiration_ts"].as_u64().filter(|seconds| *seconds > 0 && is_guest(it));
        json!({
            "id": self.id(&it["id"]),
            "name": name_of(it),
            "picture": text(&profile["image_192"]).filter(|url| url.len() <= MAX_PICTURE_BYTES),
            "suspended": !is_active,
            "guest": is_guest(it),
            "guest_until_ms": end.map(|seconds| seconds.saturating_mul(1_000)),
            "bot": is_bot(it),
        })
    }
}

fn check(id: &str, holders: &[String], findings: &mut Findings) {
    let mut named = holders[..holders.len().min(MAX_NAMED)].join(", ");
    if holders.len() > MAX_NAMED {
        named += &format!(" and {} others", holders.len() - MAX_NAMED);
    }
    let why = match UserId::new(id) {
        Err(why) => format!("cannot have the ID {id}: {why}"),
        Ok(user) if user == UserId::feed() || id == "system" => {
            format!("cannot have the ID {id}, which is reserved")
        }
        Ok(_) if holders.len() > 1 => format!("would all have the ID {id}"),
        Ok(_) => return,
    };
    findings.fatal(&format!(
        "{named} {why}; choose another --ids, or name single people with --id SLACK_ID=USER"
    ));
}

fn write_list(path: &Path, people: &[[String; 3]]) -> anyhow::Result<()> {
    // Without the byte-order mark, Excel assumes another encoding.
    let mut list = csv::Writer::from_writer("\u{feff}".as_bytes().to_vec());
    list.write_record(["id", "name", "email"])?;
    people.iter().try_for_each(|row| list.write_record(row))?;
    Ok(std::fs::write(path, list.into_inner()?)?)
}
