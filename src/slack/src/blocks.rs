//! Extracts the text of Slack layout blocks and attachments, as Slack markup. Every nested object
//! is visited, so unknown block types lose no text.

use serde_json::Value;

use crate::json::{elements, text};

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
pub(crate) fn collect_text(value: &Value, lines: &mut Vec<String>) {
    let Some(object) = value.as_object() else {
        return elements(value).for_each(|it| collect_text(it, lines));
    };
    let (kind, before) = (text(&value["type"]).unwrap_or_default(), lines.len());
    match kind {
        "rich_text_section" => lines.push(rich(value)),
        "rich_text_quote" => lines.extend(rich(value).lines().map(|line| format!("&gt; {line}"))),
        "rich_text_preformatted" => lines.push(format!("```{}```", rich(value))),
        "rich_text_list" => {
            let indent = "    ".repeat(value["indent"].as_u64().unwrap_or(0).min(8) as usize);
            for (number, item) in (1..).zip(elements(&value["elements"])) {
                let sign = if value["style"] == "ordered" {
                    format!("{number}.")
                } else {
                    "•".to_owned()
                };
                lines.push(format!("{indent}{sign} {}", rich(item)));
            }
        }
        "plain_text" | "raw_text" | "markdown" => {
            lines.extend(text(&value["text"]).map(|it| it.replace('<', "&lt;")));
        }
        "table" if value["rows"].is_array() => lines.extend(elements(&value["rows"]).map(row)),
        _ => {
            // The value of a button or an option is the app's own data.
            let has_label = object.contains_key("text");
            let link = text(&value["title_link"])
                .filter(|it| text(&value["title"]).is_some() && !it.contains([' ', '|', '<', '>']));
            let is_shown = |name: &&str| {
                (*name != "value" || !has_label) && (*name != "title_link" || link.is_none())
            };
            for name in VISIBLE_FIELDS.into_iter().filter(is_shown) {
                match &value[name] {
                    Value::String(title) if name == "title" && link.is_some() => {
                        let link = link.unwrap_or_default();
                        lines.push(format!(
                            "<{link}|{}>",
                            title.replace('<', "&lt;").replace('>', "&gt;").replace('\n', " ")
                        ));
                    }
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

/// A paragraph of rich text, with its styles as signs around the words.
fn rich(paragraph: &Value) -> String {
    let styled = |it: &Value| {
        let all = inline(it);
        let signs = [("code", "`"), ("strike", "~"), ("italic", "_"), ("bold", "*")];
        let signs =
            signs.iter().filter(|(style, _)| it["style"][style] == true && !all.trim().is_empty());
        let words =
            signs.fold(all.trim().to_owned(), |words, (_, sign)| format!("{sign}{words}{sign}"));
        all.replacen(all.trim(), &words, 1)
    };
    elements(&paragraph["elements"]).map(styled).collect()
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
            crate::reaction(&it["skin_tone"].as_u64().map_or_else(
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
