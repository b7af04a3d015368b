//! Reads Slack's message format, for the import and for incoming webhooks.
//!
//! A message's text, layout blocks and attachments become one body: CommonMark if it has formatting, and plain text otherwise.

mod blocks;
mod emoji;
mod json;
mod markup;

use std::collections::HashMap;

use serde_json::Value;

use self::blocks::collect_text;
pub use self::emoji::reaction;
pub use self::json::{elements, parse, replace_lone_surrogates, text};
use self::markup::Converted;

/// The fields by which an attachment previews a link.
const LINK_FIELDS: [&str; 5] =
    ["from_url", "original_url", "app_unfurl_url", "is_app_unfurl", "service_name"];

/// What a message says.
#[derive(Debug)]
pub struct Text {
    pub body: String,
    /// The IDs of the mentioned users, each once.
    pub mentions: Vec<String>,
    pub mentions_all: bool,
    /// How many previews of links were left out.
    pub previews: usize,
    is_markdown: bool,
}

impl Text {
    pub fn content_type(&self) -> Option<&'static str> {
        self.is_markdown.then_some("text/markdown")
    }

    /// Appends a line that is shown as it is, with a link if there is one.
    pub fn push_line(&mut self, line: &str, link: Option<&str>) {
        if !self.body.is_empty() {
            self.body += if self.is_markdown { "\n\n" } else { "\n" };
        }
        self.body += &match (self.is_markdown, link) {
            (true, Some(link)) => markup::link(line, link),
            (true, None) => markup::escaped(line),
            (false, Some(link)) => format!("{line} ({link})"),
            (false, None) => line.to_owned(),
        };
    }
}

/// Converts markup to plain text, in which signs such as those of `*bold*` are kept. `names` has users and conversations by ID.
pub fn plain(markup: &str, names: &HashMap<String, String>) -> String {
    Converted::new(markup, names).plain
}

/// The text of a message that a person or an app wrote.
pub fn text_of(message: &Value, is_app: bool, names: &HashMap<String, String>) -> Text {
    let (own, mut texts) = (text(&message["text"]), Vec::<String>::new());
    // A user's rich text repeats the text. An app's text may be only a summary for notifications.
    for block in elements(&message["blocks"])
        .filter(|block| own.is_none() || is_app || block["type"] != "rich_text")
    {
        collect_text(block, &mut texts);
    }
    if let Some(own) = own {
        let bare = |text: &str| {
            plain(text, names).replace(|it: char| it.is_whitespace() || "*_~`>•◦▪".contains(it), "")
        };
        if !texts.is_empty() {
            let lines: std::collections::HashSet<_> = own.lines().chain([own]).map(bare).collect();
            let is_repeated = bare(own) == bare(&texts.concat());
            texts.retain(|part| !is_repeated && !lines.contains(&bare(part)));
        }
        texts.insert(0, own.to_owned());
    }
    // A bot's attachments and forwarded messages are content. So is any other that previews no link, such as a pasted table.
    // A preview stays only if the message would be empty without it.
    let is_preview = |one: &Value| {
        one["is_share"] != true && LINK_FIELDS.iter().any(|name| !one[name].is_null())
    };
    let are_content =
        is_app || texts.is_empty() && elements(&message["attachments"]).all(is_preview);
    let mut previews = 0;
    for one in elements(&message["attachments"]) {
        match are_content || !is_preview(one) {
            true => collect_text(one, &mut texts),
            false => previews += 1,
        }
    }
    let Converted { plain, markdown, is_formatted, mentions, mentions_all, .. } =
        Converted::new(&texts.join("\n"), names);
    let is_markdown = is_formatted && message["mrkdwn"] != false;
    Text {
        body: if is_markdown { markdown } else { plain },
        mentions,
        mentions_all,
        previews,
        is_markdown,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
        let alert = json!({ "title": "[FIRING:1] Disk", "title_link": "http://am/#/alerts", "text": "*full*" });
        let item = |text: &str| json!({ "type": "rich_text_section", "elements": [{ "text": text, "style": { "bold": true } }] });
        let list = json!({ "type": "rich_text_list", "style": "ordered", "elements": [item("a "), item("b")] });
        for (entry, expected) in [
            (
                json!({ "attachments": [alert] }),
                "[\\[FIRING:1\\] Disk](http://am/#/alerts)\n**full**",
            ),
            (json!({ "blocks": [list] }), "1. **a** \n2. **b**"),
            (json!({ "text": "*as is*", "mrkdwn": false }), "*as is*"),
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
            assert_eq!(text_of(&entry, false, &HashMap::new()).body, expected);
        }
    }
}
