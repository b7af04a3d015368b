//! One entry of a Slack conversation as the fields of a `message` line.

use std::collections::HashMap;

use roost_storage::limits::{MAX_MENTIONS, MAX_REACTION_BYTES, MAX_REACTIONS};
use serde_json::{Value, json};

use super::markup;
use crate::import::findings::Findings;

/// The subtypes that somebody wrote. All others, such as `channel_join`, are Slack's own notices.
const WRITTEN: [&str; 8] = [
    "bot_message",
    "me_message",
    "file_share",
    "file_comment",
    "file_mention",
    "thread_broadcast",
    "reply_broadcast",
    "slackbot_response",
];

/// A string that is not empty.
pub(super) fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// The elements of a list, if it is one.
pub(super) fn each(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Seconds, such as `"1433558319.000002"`, as milliseconds.
pub(super) fn millis(value: &Value) -> Option<u64> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let (seconds, fraction) = text.split_once('.').unwrap_or((&text, ""));
    format!("{seconds}{fraction:0<3.3}").parse().ok()
}

/// The text of layout blocks and attachments.
fn gather<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    if let Some(text) = text(value).or_else(|| text(&value["fallback"])) {
        texts.push(text);
    } else if value.is_object() {
        for field in ["pretext", "title", "text", "value", "url", "fields", "elements", "blocks"] {
            gather(&value[field], texts);
        }
    } else {
        each(value).for_each(|element| gather(element, texts));
    }
}

pub(super) fn message(
    it: &Value,
    names: &HashMap<String, String>,
    findings: &mut Findings,
) -> Value {
    let (own, mut texts, mut mentions) = (text(&it["text"]), Vec::<&str>::new(), Vec::new());
    // Rich text repeats the text. Beside other blocks, the text is only a summary for notifications.
    for block in each(&it["blocks"]).filter(|block| own.is_none() || block["type"] != "rich_text") {
        gather(block, &mut texts);
    }
    if let Some(own) = own {
        texts.retain(|part| !own.contains(*part));
        texts.insert(0, own);
    }
    // A bot's attachments and forwarded messages are content. Others only preview links.
    let are_content = texts.is_empty() || text(&it["bot_id"]).is_some();
    for one in each(&it["attachments"]).filter(|one| are_content || one["is_share"] == true) {
        gather(one, &mut texts);
    }
    let mut body = markup::plain(&texts.join("\n"), names, &mut mentions);
    mentions.truncate(MAX_MENTIONS);
    for file in each(&it["files"]).chain(it.get("file").filter(|file| file.is_object())) {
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
    for one in each(&it["reactions"]) {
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
        sender.is_none() || text(&it["subtype"]).is_some_and(|it| !WRITTEN.contains(&it));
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
        let section = |said: &str| json!({ "type": "section", "text": { "text": said } });
        let rich = json!({ "type": "rich_text", "elements": [{ "text": "a & b" }] });
        let shared = json!({ "is_share": true, "fallback": "bob: hi" });
        for (entry, due) in [
            (json!({ "text": "a &amp; b", "blocks": [rich] }), "a & b"),
            (json!({ "text": "CI", "blocks": [section("CI"), section("failed")] }), "CI\nfailed"),
            (
                json!({ "text": "see", "attachments": [{ "title": "preview" }, shared] }),
                "see\nbob: hi",
            ),
        ] {
            assert_eq!(message(&entry, &HashMap::new(), &mut Findings::default())["body"], due);
        }
    }
}
