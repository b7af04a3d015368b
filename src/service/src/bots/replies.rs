//! Parses a bot's replies from its webhook response.
//!
//! Each reply is parsed as a `send` of the client protocol, with the same fields and limits. An invalid one does not
//! affect the others.

use std::collections::BTreeMap;

use roost_protocol::{DecodeError, Encoding, Request, SendMessage};
use roost_storage::bots::MAX_ANSWERS;
use serde_json::value::{RawValue, to_raw_value};

use crate::messages::send::validate;

/// The longest plain text that counts as an acknowledgement, such as `OK`.
const MAX_ACKNOWLEDGEMENT: usize = 64;

type Object<'a> = BTreeMap<String, &'a RawValue>;

/// A parsed response.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ParsedReplies {
    pub(crate) replies: Vec<SendMessage>,
    /// Descriptions of invalid replies.
    pub(crate) invalid: Vec<String>,
}

/// Parses a bot's response. `client_id` generates the ID of the reply at each index.
pub(crate) fn read(answer: &[u8], client_id: impl Fn(usize) -> String) -> ParsedReplies {
    let mut parsed = ParsedReplies::default();
    let replies = raw_replies(answer).unwrap_or_else(|why| {
        parsed.invalid.push(format!("the response {why}"));
        Vec::new()
    });
    for (index, reply) in replies.iter().enumerate().take(MAX_ANSWERS) {
        match message(&client_id(index), reply) {
            Ok(reply) => parsed.replies.push(reply),
            Err(why) => parsed.invalid.push(format!("reply {} was not sent: {why}", index + 1)),
        }
    }
    if replies.len() > MAX_ANSWERS {
        let count = replies.len();
        parsed.invalid.push(format!("only {MAX_ANSWERS} of {count} replies to one call are sent"));
    }
    parsed
}

/// The elements of an answer's `replies`.
fn raw_replies(answer: &[u8]) -> Result<Vec<&RawValue>, &'static str> {
    let text = std::str::from_utf8(answer).map_err(|_| "is not UTF-8")?;
    let text = text.trim_start_matches('\u{feff}').trim();
    if text == "[]" || text.len() <= MAX_ACKNOWLEDGEMENT && !text.contains(['{', '[', '<']) {
        return Ok(Vec::new());
    }
    let fields: Object<'_> = serde_json::from_str(text).map_err(|_| "is not a JSON object")?;
    let Some(&replies) = fields.get("replies") else { return Ok(Vec::new()) };
    let replies: Option<Vec<&RawValue>> =
        serde_json::from_str(replies.get()).map_err(|_| "has `replies` that are not a list")?;
    Ok(replies.unwrap_or_default())
}

fn message(client_id: &str, reply: &RawValue) -> Result<SendMessage, String> {
    let client_id = to_raw_value(client_id).map_err(|why| why.to_string())?;
    let mut fields: Object<'_> =
        serde_json::from_str(reply.get()).map_err(|_| "it is not a JSON object")?;
    fields.insert("client_id".to_owned(), &client_id);
    let system = match fields.remove("system").map(RawValue::get) {
        None | Some("null" | "false") => false,
        Some("true") => true,
        Some(_) => return Err("`system` is neither true nor false".to_owned()),
    };
    let fields = serde_json::to_string(&fields).map_err(|why| why.to_string())?;
    let request = format!(r#"{{"id":0,"send":{fields}}}"#);
    let mut send = match Encoding::Json.read_request(request.as_bytes()) {
        Ok((_, Request::Send(send))) => send,
        Err(DecodeError::Refused { message, .. }) => return Err(message),
        _ => return Err("it is not a message".to_owned()),
    };
    if send.streaming {
        return Err("`streaming` needs a connection, or the HTTP API".to_owned());
    }
    send.system = system;
    validate(&send).map_err(|why| why.message)?;
    Ok(send)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(answer: &str) -> ParsedReplies {
        super::read(answer.as_bytes(), |index| index.to_string())
    }

    #[test]
    fn an_answer_has_replies_or_none_or_is_unusable() {
        let none = ["", "OK\r\n", "[]", "{}", r#"{"ok": true}"#, r#"{"replies": null}"#];
        for answer in none {
            assert_eq!(read(answer), ParsedReplies::default(), "{answer}");
        }
        for answer in [r#"{"replies": "hi"}"#, r#"{"replies": [{"to"#, "<html>", "[{}]"] {
            assert_eq!(read(answer).invalid.len(), 1, "{answer}");
        }
        let two = r#"{"replies": [{"conversation": "g-0-1", "body": "hi", "client_id": "same"},
            {"to": "bob", "body_base64": "aGk=", "client_id": "same", "data": null}]}"#;
        let [one, other] = &read(&format!("\u{feff}{two}")).replies[..] else { panic!() };
        assert_eq!(one.body, other.body);
        assert_ne!(one.client_id, other.client_id);
        let half_an_emoji =
            read(r#"{"replies": [{"to": "bob", "body": "\ud83d", "system": true}]}"#);
        assert!(half_an_emoji.replies[0].system);
    }

    #[test]
    fn a_reply_that_cannot_be_sent_leaves_the_others() {
        let long = format!(r#"{{"to": "b", "body": "{}"}}"#, "x".repeat(70_000));
        let good = r#"{"to": "b", "body": ""}"#;
        for (wrong, why) in [
            ("null", "object"),
            (r#"{"body": "hi"}"#, "`to`"),
            (r#"{"to": "bob", "body": null}"#, "`body`"),
            (r#"{"to": "bob", "body": "", "mentions": "ann"}"#, "`mentions`"),
            (r#"{"to": "bob", "body": "", "ttl_ms": 0}"#, "`ttl_ms`"),
            (&long, "`body`"),
        ] {
            let ParsedReplies { replies, invalid } =
                read(&format!(r#"{{"replies": [{wrong}, {good}]}}"#));
            assert!(replies.len() == 1 && invalid[0].contains(why), "{why}: {invalid:?}");
        }
        let many = read(&format!(r#"{{"replies": [{}]}}"#, [good; 17].join(",")));
        assert_eq!((many.replies.len(), many.invalid.len()), (MAX_ANSWERS, 1));
    }
}
