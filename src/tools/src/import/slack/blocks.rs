//! Extracts the text of Slack layout blocks and attachments, as Slack markup. Every nested object
//! is visited, so unknown block types lose no text.

use serde_json::Value;

use super::entry::{elements, text};

/// The fields whose strings are shown, in reading order. Other strings are IDs, styles and the addresses of icons.
const VISIBLE_FIELDS: [&str; 22] = [
    "pretext",
    "author_name",
    "author_subname",
    "title",
    "subtitle",
    "title_link",
    "title_url",
    "label",
    "text",
    "body",
    "description",
    "value",
    "url",
    "fields",
    "elements",
    "blocks",
    "rows",
    "accessory",
    "alt_text",
    "image_url",
    "video_url",
    "footer",
];
/// Shown only after a click.
const HIDDEN_FIELDS: [&str; 3] = ["confirm", "style", "workflow"];

/// Appends a line for each text.
pub(super) fn collect_text(value: &Value, lines: &mut Vec<String>) {
    let Some(object) = value.as_object() else {
        return elements(value).for_each(|it| collect_text(it, lines));
    };
    let (kind, before) = (text(&value["type"]).unwrap_or_default(), lines.len());
    match kind {
        "rich_text_section" | "rich_text_quote" | "rich_text_preformatted" => {
            lines.push(elements(&value["elements"]).map(inline).collect());
        }
        "plain_text" | "raw_text" | "markdown" => {
            lines.extend(text(&value["text"]).map(|it| it.replace('<', "&lt;")));
        }
        "table" if value["rows"].is_array() => lines.extend(elements(&value["rows"]).map(row)),
        _ => {
            // The value of a button or an option is the app's own data.
            let has_label = object.contains_key("text");
            for field in VISIBLE_FIELDS
                .iter()
                .filter(|name| **name != "value" || !has_label)
                .map(|name| &value[name])
            {
                match field {
                    Value::String(text) if !text.is_empty() => lines.push(text.clone()),
                    Value::Number(number) => lines.push(number.to_string()),
                    nested => collect_text(nested, lines),
                }
            }
            // A shared message has its text once more as blocks.
            let is_other = |name: &str| {
                !VISIBLE_FIELDS.contains(&name)
                    && !HIDDEN_FIELDS.contains(&name)
                    && (name != "message_blocks" || text(&value["text"]).is_none())
            };
            object
                .iter()
                .filter(|(name, _)| is_other(name))
                .for_each(|(_, nested)| collect_text(nested, lines));
        }
    }
    if lines.len() == before {
        lines.extend(text(&value["fallback"]).map(str::to_owned));
    }
}

/// A table's row. Empty cells keep their place.
fn row(cells: &Value) -> String {
    let cell = |it| {
        let mut lines = Vec::new();
        collect_text(it, &mut lines);
        lines.join(" ")
    };
    match cells.as_array() {
        Some(cells) => cells.iter().map(cell).collect::<Vec<_>>().join(" | "),
        None => cell(cells),
    }
}

/// One element of rich text.
fn inline(it: &Value) -> String {
    let field = |name: &str| {
        text(&it[name])
            .unwrap_or_default()
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
    };
    match text(&it["type"]).unwrap_or_default() {
        "user" => format!("<@{}>", field("user_id")),
        "channel" => format!("<#{}>", field("channel_id")),
        "usergroup" => format!("@{}", field("usergroup_id")),
        "broadcast" => format!("<!{}>", field("range")),
        "link" => format!("<{}|{}>", field("url"), field("text")),
        "emoji" => {
            super::markup::reaction(&it["skin_tone"].as_u64().map_or_else(
                || field("name"),
                |tone| format!("{}::skin-tone-{tone}", field("name")),
            ))
        }
        _ => ["text", "fallback", "value", "url"]
            .map(field)
            .into_iter()
            .find(|it| !it.is_empty())
            .unwrap_or_default(),
    }
}
