//! Converts a Slack message entry into the fields of a `message` import line.

use std::collections::HashMap;

use roost_slack::{elements, text};
use roost_storage::files::{MAX_FILE_NAME_BYTES, MAX_FILES_PER_MESSAGE};
use roost_storage::messages::MAX_MENTIONS;
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use serde_json::{Value, json};

use super::fetch::Fetching;
use super::people::People;
use crate::import::findings::Findings;

/// The subtypes that somebody wrote. All others, such as `channel_join`, are Slack's own notices.
const USER_SUBTYPES: [&str; 8] = [
    "bot_message",
    "me_message",
    "file_share",
    "file_comment",
    "file_mention",
    "thread_broadcast",
    "reply_broadcast",
    "slackbot_response",
];

/// Seconds, such as `"1433558319.000002"`, as milliseconds.
pub(super) fn millis(value: &Value) -> Option<u64> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let (seconds, fraction) = text.split_once('.').unwrap_or((&text, ""));
    format!("{seconds}{fraction:0<3.3}").parse().ok()
}

/// An entry's files, each with whether the entry shares it. A comment only refers to its file.
pub(super) fn files_of(it: &Value) -> impl Iterator<Item = (&Value, bool)> {
    let files = elements(&it["files"]).chain(it.get("file").filter(|file| file.is_object()));
    let is_shared = !matches!(
        text(&it["subtype"]),
        Some("file_comment" | "message_changed" | "message_deleted")
    );
    files.enumerate().map(move |(index, file)| (file, is_shared && index < MAX_FILES_PER_MESSAGE))
}

/// The import's description of a file that was fetched.
fn fetched(file: &Value, fetching: &Fetching) -> Option<Value> {
    let (id, _) = fetching
        .source(file)
        .filter(|(id, _)| fetching.fetch_files.as_ref().is_some_and(|it| it.join(id).is_file()))?;
    let name = text(&file["name"]).or(text(&file["title"])).unwrap_or(id);
    let end = (0..=name.len().min(MAX_FILE_NAME_BYTES)).rfind(|end| name.is_char_boundary(*end))?;
    let size = file["original_w"]
        .as_u64()
        .zip(file["original_h"].as_u64())
        .filter(|(width, height)| *width > 0 && *height > 0);
    let (width, height) = size.unzip();
    Some(
        json!({ "path": id, "name": name[..end], "content_type": text(&file["mimetype"]), "width": width, "height": height }),
    )
}

pub(super) fn sender_of(it: &Value) -> Option<&str> {
    [&it["user"], &it["comment"]["user"], &it["bot_id"]].into_iter().find_map(text)
}

pub(super) fn message(
    it: &Value,
    (names, people, fetching): (&HashMap<String, String>, &People, &Fetching),
    findings: &mut Findings,
) -> Value {
    let mut said = roost_slack::text_of(it, text(&it["bot_id"]).is_some(), names);
    findings.add("Slack previews of links, left out", said.previews as u64);
    let mut files = Vec::new();
    for (file, is_shared) in files_of(it) {
        if let Some(file) = fetched(file, fetching).filter(|_| is_shared) {
            files.push(file);
            continue;
        }
        findings.count(match fetching.fetch_files {
            None => "Slack files kept as links, since --fetch-files was not given",
            Some(_) if !is_shared => {
                "Slack files kept as links in comments, or past a message's limit"
            }
            Some(_) if fetching.source(file).is_some() => {
                "Slack files kept as links, since they could not be fetched"
            }
            Some(_) => "Slack files kept as links, since Slack does not have them",
        });
        // The query of a private address is an access token.
        let link =
            text(&file["permalink"]).or_else(|| text(&file["url_private"])?.split('?').next());
        if link.is_none_or(|link| !said.body.contains(link)) {
            said.push_line(
                text(&file["name"]).or(text(&file["title"])).unwrap_or("[unavailable file]"),
                link,
            );
        }
    }
    let mut reactions = Vec::new();
    for one in elements(&it["reactions"]) {
        let reaction = text(&one["name"])
            .map(roost_slack::reaction)
            .filter(|it| it.len() <= MAX_REACTION_BYTES);
        match reaction.filter(|_| reactions.len() < MAX_REACTIONS && one["users"].is_array()) {
            Some(reaction) => {
                reactions.push(json!({ "reaction": reaction, "users": Vec::from_iter(elements(&one["users"]).map(|it| people.id(it))) }));
            }
            None => findings.count("Slack reactions past a limit, left out"),
        }
    }
    let sender = sender_of(it);
    let mentions = said.mentions.iter().take(MAX_MENTIONS).map(|it| people.id(&it.as_str().into()));
    let is_system =
        sender.is_none() || text(&it["subtype"]).is_some_and(|it| !USER_SUBTYPES.contains(&it));
    json!({
        "id": it["ts"],
        "sender": people.id(&sender.into()),
        "at_ms": millis(&it["ts"]),
        "body": said.body,
        "content_type": said.content_type(),
        "thread": (it["thread_ts"] != it["ts"]).then_some(&it["thread_ts"]),
        "mentions": (!is_system).then(|| Vec::from_iter(mentions)),
        "mention_all": said.mentions_all && !is_system,
        "files": files,
        "reactions": reactions,
        "edited_at_ms": millis(&it["edited"]["ts"]),
        "system": is_system,
    })
}
