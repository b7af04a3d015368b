//! Converts a Slack export (<https://slack.com/help/articles/220556107>) into import lines.
//!
//! Every entry becomes a message, is counted with the reason why it does not, or is reported as a problem. Nobody gets more access
//! than in Slack.

mod archive;
mod entry;
mod fetch;
mod people;

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

use clap::Args;
use roost_slack::{elements, text};
use roost_storage::messages::MAX_DATA_BYTES;
use serde_json::{Value, json};
use unicode_normalization::UnicodeNormalization as _;

use self::archive::{Archive, split};
use self::entry::millis;
use self::fetch::Fetching;
use self::people::{Naming, People};
use super::findings::Findings;

/// Takes a line, with the number of the entry that it comes from.
pub(super) type Sink<'a> = dyn FnMut(&mut Findings, u64, &Value) -> anyhow::Result<()> + 'a;

#[derive(Debug, Args)]
pub(super) struct Source {
    /// The ZIP file, as it was downloaded
    #[arg(value_parser = roost_config::path_parser())]
    pub(super) export: PathBuf,
    #[command(flatten)]
    naming: Naming,
    #[command(flatten)]
    fetching: Fetching,
}

impl Source {
    /// The directory that the paths of files start from.
    pub(super) fn folder(&self) -> &Path {
        self.fetching.fetch_files.as_deref().unwrap_or(Path::new("."))
    }

    pub(super) async fn convert(
        &self,
        findings: &mut Findings,
        sink: &mut Sink<'_>,
    ) -> anyhow::Result<()> {
        let mut archive = Archive::open(&self.export)?;
        let people = People::read(&mut archive, &self.naming, findings)?;
        findings.verdict(false)?;
        self.fetching.run(&mut archive, findings).await?;
        let (users, lists, days) = (
            archive.named(&archive::USERS),
            archive.named(&archive::CONVERSATIONS),
            archive.days(),
        );
        let is_organization = archive.named(&["channels.json"]).len() > 1;
        let (number, names, guests, folders, pins, seen) = Default::default();
        let fetching = &self.fetching;
        let mut slack = Slack {
            archive,
            findings,
            sink,
            people,
            fetching,
            is_organization,
            number,
            names,
            guests,
            folders,
            pins,
            seen,
        };
        for path in &users {
            slack.entries(path, &Slack::user)?;
        }
        for path in &lists {
            slack.entries(path, &|slack, it| slack.conversation(path, it))?;
        }
        let mut previous = "";
        for path in &days {
            let folder = split(path).0;
            if std::mem::replace(&mut previous, folder) != folder {
                slack.seen.clear();
            }
            slack.entries(path, &|slack, it| slack.message(folder, it))?;
        }
        Ok(())
    }
}

struct Slack<'a, 'b> {
    archive: Archive,
    findings: &'a mut Findings,
    sink: &'a mut Sink<'b>,
    people: People,
    fetching: &'a Fetching,
    /// Whether it has several workspaces, whose public channels are not open to each other.
    is_organization: bool,
    /// The current entry's number, counted across all files.
    number: u64,
    /// The names of users and conversations, by Slack's ID.
    names: HashMap<String, String>,
    guests: HashSet<Value>,
    /// The conversation of each folder, and its users if it is a direct one.
    folders: HashMap<String, (String, Vec<Value>)>,
    /// Pinned messages, as (conversation ID, timestamp).
    pins: HashSet<(String, String)>,
    /// The timestamps in the current folder.
    seen: HashSet<roost_protocol::CompactString>,
}

impl Slack<'_, '_> {
    fn entries(
        &mut self,
        path: &str,
        take: &dyn Fn(&mut Self, &Value) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let json = self.archive.read(path)?;
        self.findings.enter(self.number, path);
        for entry in archive::entries(path, &json)? {
            self.number += 1;
            match entry {
                Ok(entry) => take(self, &entry)?,
                Err(why) => self.findings.problem(self.number, format_args!("invalid JSON: {why}")),
            }
        }
        Ok(())
    }

    fn emit(&mut self, kind: &str, mut fields: Value) -> anyhow::Result<()> {
        if let Some(fields) = fields.as_object_mut() {
            fields.retain(|_, it| {
                !it.is_null() && *it != false && *it != json!([]) && *it != json!({})
            });
        }
        (self.sink)(self.findings, self.number, &json!({ kind: fields }))
    }

    /// Returns whether the ID is new. An organization's export lists some in several workspaces.
    fn register_name(&mut self, id: &str, name: Option<&str>) -> bool {
        !self.names.contains_key(id)
            && self.names.insert(id.to_owned(), name.unwrap_or(id).to_owned()).is_none()
    }

    fn user(&mut self, it: &Value) -> anyhow::Result<()> {
        if text(&it["id"]).is_some_and(|id| !self.register_name(id, people::name_of(it))) {
            return Ok(());
        }
        self.guests.extend(people::is_guest(it).then(|| it["id"].clone()));
        let line = self.people.line(it, self.findings);
        self.emit("user", line)
    }

    /// The settings of a group, by the list that has it.
    fn terms(&mut self, list: &str, it: &Value) -> Value {
        let mut terms = json!({ "notices": true, "quiet_threads": true });
        if matches!(list, "mpims.json" | "dms.json") {
            // In Slack, nobody owns it or adds to it.
            (terms["managed"], terms["add"]) = (true.into(), "backend".into());
        } else {
            terms["change"] = "admins".into();
        }
        if list == "channels.json" && it["is_private"] != true {
            match self.is_organization {
                true => self.findings.count("Slack public channels that stay private, since the export has several workspaces"),
                false => (terms["join"], terms["listed"]) = ("anyone".into(), true.into()),
            }
        }
        if it["is_archived"] == true {
            terms["archived"] = true.into();
        }
        if it["properties"]["posting_restricted_to"].is_object() {
            terms["write"] = "admins".into();
        }
        terms
    }

    fn conversation(&mut self, list: &str, it: &Value) -> anyhow::Result<()> {
        let ((root, list), id, name) =
            (split(list), text(&it["id"]).unwrap_or_default(), text(&it["name"]));
        let mut members: Vec<Value> =
            elements(&it["members"]).map(|it| self.people.id(it)).collect();
        members.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
        members.dedup();
        let is_direct = list == "dms.json" && matches!(members.len(), 1 | 2);
        let users: Vec<Value> =
            members.iter().cycle().take(if is_direct { 2 } else { 0 }).cloned().collect();
        for folder in [id].into_iter().chain(name) {
            let folder: String = folder.nfc().collect();
            self.folders.insert(format!("{root}{folder}/"), (id.to_owned(), users.clone()));
        }
        self.pins.extend(
            elements(&it["pins"])
                .filter_map(|pin| Some((id.to_owned(), text(&pin["id"])?.to_owned()))),
        );
        if !self.register_name(id, name) {
            return Ok(());
        }
        let mut line = json!({ "id": id, "kind": "direct", "users": users, "created_at_ms": millis(&it["created"]) });
        if is_direct {
            return self.emit("conversation", line);
        }
        line["kind"] = "group".into();
        // The name of a direct message between several users is only a list of their handles.
        line["name"] = name.filter(|_| list != "mpims.json").into();
        for field in ["topic", "purpose"] {
            match text(&it[field]["value"]).map(|it| roost_slack::plain(it, &self.names)) {
                Some(text) if field.len() + text.len() <= MAX_DATA_BYTES / 2 => {
                    // Most channels have only a purpose, which then is their topic.
                    let field = if line["data"].is_null() { "topic" } else { field };
                    line["data"][field] = text.into();
                }
                Some(_) => {
                    self.findings.count("Slack topics and purposes past the limit, left out");
                }
                None => {}
            }
        }
        line["terms"] = self.terms(list, it);
        let creator = (line["terms"]["managed"] != true).then(|| self.people.id(&it["creator"]));
        // Slack lists nobody in an archived channel.
        if members.is_empty()
            && line["terms"]["listed"] == true
            && !self.guests.contains(&it["creator"])
        {
            members.extend(creator.clone().filter(Value::is_string));
        }
        self.findings.add(
            "Slack channels without members, which nobody reads until one is added",
            (members.is_empty() && line["terms"]["listed"] != true).into(),
        );
        self.emit("conversation", line)?;
        for user in members {
            let role = (Some(&user) == creator.as_ref()).then_some("owner");
            self.emit("member", json!({ "conversation": id, "user": user, "role": role }))?;
        }
        Ok(())
    }

    fn message(&mut self, folder: &str, it: &Value) -> anyhow::Result<()> {
        self.findings.count("Slack entries");
        let Some((conversation, users)) = self.folders.get(folder).cloned() else {
            match split(folder.trim_end_matches('/')).1.starts_with("FC:") {
                true => self.findings.count("Slack entries left out as comments on canvases"),
                false => {
                    let why = "no list of conversations has this folder; if unpacking changed its name, use the ZIP file as it was downloaded";
                    self.findings.problem(self.number, why);
                }
            }
            return Ok(());
        };
        let ts = text(&it["ts"]).unwrap_or_default();
        if matches!(
            text(&it["subtype"]),
            Some("message_changed" | "message_deleted" | "message_replied")
        ) {
            self.findings.count("Slack entries left out as records of an edit or deletion");
        } else if millis(&it["ts"]).is_none() || ts.is_empty() {
            self.findings.problem(self.number, "`ts` is missing, or is no timestamp");
        } else if !self.seen.insert(ts.into()) {
            self.findings.count("Slack entries left out as repetitions");
        } else {
            let mut line =
                entry::message(it, (&self.names, &self.people, self.fetching), self.findings);
            // Bots and the users of other workspaces are in no list.
            let name =
                [&it["user_profile"]["real_name"], &it["bot_profile"]["name"], &it["username"]]
                    .into_iter()
                    .find_map(text);
            if name.is_some() && entry::sender_of(it).is_some_and(|id| self.register_name(id, name))
            {
                let is_bot = text(&it["bot_id"]).is_some() && it["user_profile"].is_null()
                    || line["sender"] == "USLACKBOT";
                let is_guest = !is_bot && self.people.are_listed();
                self.emit(
                    "user",
                    json!({ "id": line["sender"], "name": name, "bot": is_bot, "guest": is_guest }),
                )?;
            }
            if !users.is_empty() && !users.contains(&line["sender"]) {
                line["system"] = true.into();
            }
            self.findings.count(match line["system"] == true {
                true => "Slack entries that are system messages",
                false => "Slack entries that are messages",
            });
            let is_pinned = elements(&it["pinned_to"]).any(|id| *id == conversation);
            line["pinned"] =
                (is_pinned || self.pins.contains(&(conversation.clone(), ts.to_owned()))).into();
            line["conversation"] = conversation.into();
            self.emit("message", line)?;
        }
        Ok(())
    }
}
