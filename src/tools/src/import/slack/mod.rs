//! Converts a Slack export (<https://slack.com/help/articles/220556107>) into import lines.
//!
//! The archive has lists of users and conversations, and a folder for each conversation with a file of entries for each day. Every
//! entry becomes a message, is counted with the reason why it does not, or is reported as a problem.

mod blocks;
mod entry;
mod markup;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use roost_storage::conversations::MAX_PICTURE_BYTES;
use roost_storage::messages::MAX_DATA_BYTES;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use unicode_normalization::UnicodeNormalization as _;
use zip::ZipArchive;

use self::entry::{elements, millis, text};
use super::fields::replace_lone_surrogates;
use super::findings::Findings;
use crate::limits::MAX_SLACK_FILE_BYTES;

const USERS: [&str; 2] = ["users.json", "org_users.json"];
const CONVERSATIONS: [&str; 4] = ["channels.json", "groups.json", "mpims.json", "dms.json"];

/// Takes a line, with the number of the entry that it comes from.
pub(super) type Sink<'a> = dyn FnMut(&mut Findings, u64, &Value) -> anyhow::Result<()> + 'a;

pub(super) fn convert(
    path: &Path,
    findings: &mut Findings,
    sink: &mut Sink<'_>,
) -> anyhow::Result<()> {
    ensure!(
        !path.is_dir(),
        "{} is a directory; name the ZIP file, or zip it again",
        path.display()
    );
    let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
    let archive = ZipArchive::new(BufReader::new(file));
    let mut archive =
        archive.with_context(|| format!("{} is not a complete ZIP file", path.display()))?;
    let mut files = BTreeMap::new();
    for index in 0..archive.len() {
        // Slack's file names are UTF-8, but are not always flagged as such.
        let name =
            String::from_utf8_lossy(archive.by_index_raw(index)?.name_raw()).replace('\\', "/");
        // macOS decomposes accents and Korean syllables, so normalize to NFC.
        files.insert(name.as_str().nfc().collect::<String>(), index);
    }
    let named = |names: &'static [&str]| {
        files.iter().filter(move |(path, _)| names.contains(&split(path).1))
    };
    ensure!(
        named(&CONVERSATIONS).next().is_some(),
        "this is no Slack export in JSON: it has no channels.json"
    );
    let (number, names, folders, pins, seen) = Default::default();
    let mut slack = Slack { archive, findings, sink, number, names, folders, pins, seen };
    for file in named(&USERS) {
        slack.entries(file, &Slack::user)?;
    }
    for file in named(&CONVERSATIONS) {
        slack.entries(file, &|slack, it| slack.conversation(file.0, it))?;
    }
    let mut previous = "";
    for file in &files {
        let (folder, name) = split(file.0);
        let day = name.strip_suffix(".json").filter(|it| it.len() == "2020-01-31".len());
        if day.is_some_and(|day| day.bytes().all(|it| it.is_ascii_digit() || it == b'-')) {
            if std::mem::replace(&mut previous, folder) != folder {
                slack.seen.clear();
            }
            slack.entries(file, &|slack, it| slack.message(folder, it))?;
        }
    }
    Ok(())
}

/// A path's folder, with its slash, and its name.
fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

struct Slack<'a, 'b> {
    archive: ZipArchive<BufReader<File>>,
    findings: &'a mut Findings,
    sink: &'a mut Sink<'b>,
    /// The current entry's number, counted across all files.
    number: u64,
    /// The names of users and conversations, by ID.
    names: HashMap<String, String>,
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
        (name, index): (&String, &usize),
        take: &dyn Fn(&mut Self, &Value) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (mut json, unreadable) =
            (String::new(), || format!("cannot read {name} in the archive"));
        let file = self.archive.by_index(*index).with_context(unreadable)?;
        file.take(MAX_SLACK_FILE_BYTES as u64 + 1)
            .read_to_string(&mut json)
            .with_context(unreadable)?;
        ensure!(
            json.len() <= MAX_SLACK_FILE_BYTES,
            "{name} is longer than {MAX_SLACK_FILE_BYTES} bytes"
        );
        self.findings.enter(self.number, name);
        let entries: Vec<&RawValue> =
            serde_json::from_str(json.trim_start_matches('\u{feff}')).with_context(unreadable)?;
        for entry in entries {
            self.number += 1;
            match serde_json::from_str(&replace_lone_surrogates(entry.get())) {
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
        let profile = &it["profile"];
        let name = [&profile["display_name"], &profile["real_name"], &it["real_name"], &it["name"]]
            .into_iter()
            .find_map(text);
        let picture = text(&profile["image_192"]).filter(|url| url.len() <= MAX_PICTURE_BYTES);
        if text(&it["id"]).is_some_and(|id| !self.register_name(id, name)) {
            return Ok(());
        }
        self.emit("user", json!({ "id": it["id"], "name": name, "picture": picture }))
    }

    fn conversation(&mut self, list: &str, it: &Value) -> anyhow::Result<()> {
        let ((root, list), id, name) =
            (split(list), text(&it["id"]).unwrap_or_default(), text(&it["name"]));
        let mut members: Vec<Value> = elements(&it["members"]).cloned().collect();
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
            match text(&it[field]["value"])
                .map(|it| markup::plain(it, &self.names, &mut Vec::new()))
            {
                Some(text) if field.len() + text.len() <= MAX_DATA_BYTES / 2 => {
                    line["data"][field] = text.into();
                }
                Some(_) => {
                    self.findings.count("Slack topics and purposes past the limit, left out");
                }
                None => {}
            }
        }
        if it["is_archived"] == true {
            line["terms"]["write"] = "admins".into();
        }
        self.emit("conversation", line)?;
        // Slack lists nobody in an archived channel.
        if members.is_empty() {
            members.extend(text(&it["creator"]).map(Value::from));
        }
        for user in members {
            let role = (user == it["creator"]).then_some("owner");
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
            let mut line = entry::message(it, &self.names, self.findings);
            // Bots and the users of other workspaces are in no list.
            let name =
                [&it["user_profile"]["real_name"], &it["bot_profile"]["name"], &it["username"]]
                    .into_iter()
                    .find_map(text);
            if name.is_some()
                && text(&line["sender"]).is_some_and(|id| self.register_name(id, name))
            {
                self.emit("user", json!({ "id": line["sender"], "name": name }))?;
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
