//! Converts a Slack message entry into the fields of a `message` import line.

use std::collections::HashMap;

use roost_storage::messages::MAX_MENTIONS;
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};
use serde_json::{Value, json};

use super::blocks::collect_text;
use super::markup;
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

/// The fields by which an attachment previews a link.
const LINK_FIELDS: [&str; 5] =
    ["from_url", "original_url", "app_unfurl_url", "is_app_unfurl", "service_name"];

/// A string that is not empty.
pub(super) fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// The elements of a list, if it is one.
pub(super) fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Seconds, such as `"1433558319.000002"`, as milliseconds.
pub(super) fn millis(value: &Value) -> Option<u64> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let (seconds, fraction) = text.split_once('.').unwrap_or((&text, ""));
    format!("{seconds}{fraction:0<3.3}").parse().ok()
}

pub(super) fn message(
    it: &Value,
    names: &HashMap<String, String>,
    findings: &mut Findings,
) -> Value {
    let (own, mut texts, mut mentions) = (text(&it["text"]), Vec::<String>::new(), Vec::new());
    // A user's rich text repeats the text. An app's text may be only a summary for notifications.
    let is_app = text(&it["bot_id"]).is_some();
    for block in elements(&it["blocks"])
        .filter(|block| own.is_none() || is_app || block["type"] != "rich_text")
    {
        collect_text(block, &mut texts);
    }
    if let Some(own) = own {
        let bare = |text: &str| {
            markup::plain(text, names, &mut Vec::new())
                .replace(|it: char| it.is_whitespace() || "*_~`>".contains(it), "")
        };
        if !texts.is_empty() {
            let own_text = bare(own);
            let is_repeated = own_text == bare(&texts.concat());
            texts.retain(|part| {
                !is_repeated && !own.lines().chain([own]).any(|line| bare(line) == bare(part))
            });
        }
        texts.insert(0, own.to_owned());
    }
    // A bot's attachments and forwarded messages are content. So is any other that previews no link, such as a pasted table.
    // A preview stays only if the message would be empty without it.
    let is_preview = |one: &Value| {
        one["is_share"] != true && LINK_FIELDS.iter().any(|name| !one[name].is_null())
    };
    let are_content = is_app || texts.is_empty() && elements(&it["attachments"]).all(is_preview);
    for one in elements(&it["attachments"]) {
        match are_content || !is_preview(one) {
            true => collect_text(one, &mut texts),
            false => findings.count("Slack previews of links, left out"),
        }
    }
    let mut body = markup::plain(&texts.join("\n"), names, &mut mentions);
    mentions.truncate(MAX_MENTIONS);
    for file in elements(&it["files"]).chain(it.get("file").filter(|file| file.is_object())) {
        findings.count("Slack files kept as links, since an export has no bytes");
        // The query of a private address is an access token.
        let link =
            text(&file["permalink"]).or_else(|| text(&file["url_private"])?.split('?').next());
        if link.is_none_or(|link| !body.contains(link)) {
            let name = text(&file["name"]).or(text(&file["title"])).unwrap_or("[unavailable file]");
            body += if body.is_empty() { "" } else { "\n" };
            body += &link.map_or_else(|| name.to_owned(), |link| format!("{name} ({link})"));
        }
    }
    let mut reactions = Vec::new();
    for one in elements(&it["reactions"]) {
        let reaction =
            text(&one["name"]).map(markup::reaction).filter(|it| it.len() <= MAX_REACTION_BYTES);
        match reaction.filter(|_| reactions.len() < MAX_REACTIONS && one["users"].is_array()) {
            Some(reaction) => {
                reactions.push(json!({ "reaction": reaction, "users": one["users"] }));
            }
            None => findings.count("Slack reactions past a limit, left out"),
        }
    }
    let sender = [&it["user"], &it["comment"]["user"], &it["bot_id"]].into_iter().find_map(text);
    let is_system =
        sender.is_none() || text(&it["subtype"]).is_some_and(|it| !USER_SUBTYPES.contains(&it));
    json!({
        "id": it["ts"],
        "sender": sender,
        "at_ms": millis(&it["ts"]),
        "body": body,
        "thread": (it["thread_ts"] != it["ts"]).then_some(&it["thread_ts"]),
        "mentions": (!is_system).then_some(mentions),
        "reactions": reactions,
        "edited_at_ms": millis(&it["edited"]["ts"]),
        "system": is_system,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_has_what_the_text_alone_lacks() {
        let section = |own_text: &str| json!({ "type": "section", "text": { "text": own_text } });
        let rich = json!({ "type": "rich_text", "elements": [{ "text": "a & b" }] });
        let shared = json!({ "is_share": true, "fallback": "bob: hi" });
        let preview = json!({ "title": "preview", "from_url": "https://example.org" });
        let ticket = json!({ "fallback": "New", "title": "T7", "fields": [{ "title": "Rank", "value": 1 }], "blocks": [section("late")] });
        let cell = json!({ "type": "rich_text_section", "elements": [{ "text": "<b> " }, { "type": "user", "user_id": "U1" }] });
        let table =
            json!({ "type": "table", "rows": [[{ "type": "raw_text", "text": "a" }, null, cell]] });
        let novel = json!({ "type": "novel", "block_id": "x", "sides": [{ "text": { "text": "Go" }, "value": "secret" }] });
        for (entry, expected) in [
            (json!({ "attachments": [ticket] }), "T7\nRank\n1\nlate"),
            (
                json!({ "text": "see", "attachments": [{ "blocks": [table] }] }),
                "see\na |  | <b> @U1",
            ),
            (json!({ "blocks": [table, novel] }), "a |  | <b> @U1\nGo"),
            (json!({ "attachments": [preview, { "blocks": [table] }] }), "a |  | <b> @U1"),
            (json!({ "text": "a &amp; b", "blocks": [rich] }), "a & b"),
            (json!({ "text": "CI", "blocks": [section("CI"), section("failed")] }), "CI\nfailed"),
            (json!({ "text": "see", "attachments": [preview, shared] }), "see\nbob: hi"),
        ] {
            assert_eq!(
                message(&entry, &HashMap::new(), &mut Findings::default())["body"],
                expected
            );
        }
    }
}
