//! A notification's content, independent of the push service.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use crate::needs::notifications::access::SIGN_IN_REQUIRED;

/// What a device shows whose sign-in has run out.
const SIGN_IN_TEXT: &str = "Sign in to see your new messages";
/// How long a push service keeps a notification for a device that is offline, in seconds.
const MAX_TTL_S: u64 = 7 * 24 * 60 * 60;
/// The fields that may be long, in the order in which they are shortened.
const TEXTS: [&str; 4] = ["preview", "content_type", "conversation_name", "sender_name"];

/// A notification, or an update of a badge.
#[derive(Debug, Clone)]
pub(crate) struct Notification {
    /// The fields of a push webhook's event, without the token.
    pub(super) fields: Map<String, Value>,
    /// The text to use without a preview.
    text: String,
    /// For how many seconds it may be delivered.
    pub(super) ttl_s: u64,
}

impl Notification {
    /// From a push webhook's event, for a message that is shown for `left_ms` more.
    pub(super) fn new(event: Value, text: &str, left_ms: Option<u64>) -> Self {
        let mut fields = if let Value::Object(fields) = event { fields } else { Map::new() };
        fields.retain(|name, _| !["token", "service", "kind"].contains(&name.as_str()));
        let text = if fields.contains_key(SIGN_IN_REQUIRED) { SIGN_IN_TEXT } else { text };
        let ttl_s = left_ms.map_or(MAX_TTL_S, |ms| (ms / 1_000).min(MAX_TTL_S));
        Self { fields, text: text.to_owned(), ttl_s }
    }

    /// The notification that `roost push test` sends.
    pub(crate) fn test() -> Self {
        Self::new(json!({ "test": true }), "This is a test notification", Some(10 * 60 * 1_000))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.fields.get(name)?.as_str().filter(|text| !text.is_empty())
    }

    /// Whether it only changes the badge.
    pub(super) fn is_update(&self) -> bool {
        self.fields.contains_key("withdrawn")
    }

    pub(super) fn badge(&self) -> Option<u64> {
        self.fields.get("badge")?.as_u64()
    }

    /// Shared by all notifications of a user's conversation, and short enough for every service.
    pub(super) fn collapse_key(&self) -> String {
        let names = json!([self.get("user"), self.get("conversation")]).to_string();
        URL_SAFE_NO_PAD.encode(&Sha256::digest(names)[..24])
    }

    /// Its `body`, and its `title` if it has names.
    pub(super) fn alert(&self) -> Value {
        let body = self.get("preview").unwrap_or(&self.text);
        let sender =
            self.get("conversation_kind").and(self.get("sender_name").or(self.get("sender")));
        match (self.get("conversation_name"), sender) {
            (Some(title), Some(sender)) => {
                json!({ "title": title, "body": format!("{sender}: {body}") })
            }
            (_, Some(title)) => json!({ "title": title, "body": body }),
            _ => json!({ "body": body }),
        }
    }

    /// Its fields without those that the [alert](Self::alert) has.
    pub(super) fn data(&self) -> Map<String, Value> {
        let mut data = self.fields.clone();
        data.retain(|name, _| {
            !["preview", "conversation_name", "sender_name"].contains(&name.as_str())
        });
        data
    }

    /// Encodes it in at most `max` bytes, shortening its texts as far as that takes.
    pub(super) fn encode_within(&self, max: usize, encode: impl Fn(&Self) -> Value) -> Value {
        let mut shorter = self.clone();
        for name in TEXTS {
            loop {
                let encoded = encode(&shorter);
                if encoded.to_string().len() <= max {
                    return encoded;
                }
                let Some(text) = shorter.get(name) else { break };
                let start: String = text.chars().take(text.chars().count() * 3 / 4).collect();
                shorter.fields.insert(name.to_owned(), start.into());
            }
        }
        encode(&shorter)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_text_are_shown_only_where_the_event_has_them() {
        let alert = |event| Notification::new(event, "New", None).alert();
        assert_eq!(alert(json!({ "sender": "ann" })), json!({ "body": "New" }));
        let direct = json!({ "sender": "ann", "conversation_kind": "direct", "preview": "" });
        assert_eq!(alert(direct), json!({ "title": "ann", "body": "New" }));
        let group = json!({ "sender_name": "Ann", "conversation_kind": "group", "conversation_name": "Lunch", "preview": "hi" });
        assert_eq!(alert(group), json!({ "title": "Lunch", "body": "Ann: hi" }));
    }

    #[test]
    fn the_preview_is_shortened_first_and_between_characters() {
        let event =
            json!({ "preview": "汉😀".repeat(60), "sender_name": "Ann", "token": "secret" });
        let notification = Notification::new(event, "New", Some(1_999));
        let fitted = notification.encode_within(200, |it| it.fields.clone().into());
        assert!(fitted.to_string().len() <= 200);
        assert!(fitted["preview"].as_str().unwrap().starts_with("汉😀汉😀"));
        assert_eq!((&fitted["sender_name"], &fitted["token"]), (&json!("Ann"), &Value::Null));
        assert_eq!(notification.ttl_s, 1);
    }
}
