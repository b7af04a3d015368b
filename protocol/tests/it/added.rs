//! Round-trip tests in both encodings for the operations, fields and pushes of
//! `docs/applications.md`.

use bytes::BytesMut;
use roost_protocol::added::AddedKind;
use roost_protocol::{AnyAnswer, AnyFrame, AnyKind, Encoding, Framing, OperationKind};
use serde_json::{Value, json};

use crate::golden::check;

const ENCODINGS: [Encoding; 2] = [Encoding::Json, Encoding::MessagePack];

fn requests() -> Vec<(&'static str, Value)> {
    let id = "g-0-1";
    vec![
        ("join", json!({ "join": { "conversation": id } })),
        ("report", json!({ "report": { "conversation": id, "seq": 7, "reason": "spam" } })),
        ("report_user", json!({ "report": { "user": "eve", "reason": "" } })),
        (
            "signal",
            json!({ "signal": { "conversation": id, "type": "offer", "data": { "sdp": "v=0" }, "to": "bob" } }),
        ),
        (
            "append",
            json!({ "append": { "conversation": id, "seq": 7, "offset": 3, "body": "好" } }),
        ),
        ("partial", json!({ "partial": { "conversation": id, "seq": 7 } })),
        ("search", json!({ "search": { "text": "北京 \"two words\"" } })),
        (
            "search_filtered",
            json!({ "search": {
            "text": "a", "conversation": id, "sender": "ann", "from_ms": 1, "to_ms": 2, "after": "2.7.g-0-1",
            "limit": 5, "applied": 9,
        } }),
        ),
        (
            "send_streaming",
            json!({ "send": { "conversation": id, "client_id": "c", "body": "", "thread": 7, "streaming": true } }),
        ),
        ("history_thread", json!({ "history": { "conversation": id, "after": 8, "thread": 7 } })),
        (
            "edit_data",
            json!({ "edit": { "conversation": id, "seq": 7, "client_id": "c", "data": { "a": "b" } } }),
        ),
        (
            "edit_interrupted",
            json!({ "edit": { "conversation": id, "seq": 7, "client_id": "c", "body": "so", "interrupted": true } }),
        ),
        ("profiles_watch", json!({ "profiles": { "users": ["ann"], "watch": true } })),
        (
            "change_conversation_open",
            json!({ "change_conversation": { "conversation": id, "terms": { "join": "anyone" } } }),
        ),
        (
            "create_conversation_details",
            json!({ "create_conversation": {
            "kind": "group", "members": ["ann"], "client_id": "c", "picture": "https://example.com/a.png",
            "data": { "order": "17" }, "terms": { "add": "admins", "join": "added" },
        } }),
        ),
        (
            "set_notifications_mentions",
            json!({ "set_notifications": { "conversation": id, "on": false, "mentions": true } }),
        ),
        (
            "send_everything",
            json!({ "send": {
    "to": "bob", "client_id": "c", "body": "so", "content_type": "text/markdown", "ttl_ms": 5, "reply_to": 3,
    "mentions": ["bob"], "data": { "a": "b" }, "silent": true, "files": [{ "id": "f" }], "thread": 2, "streaming": true,
} }),
        ),
    ]
}

#[test]
fn every_request_is_written_as_it_was_read() {
    let mut kinds = Vec::new();
    for (name, mut request) in requests() {
        request["id"] = 9.into();
        let read = Encoding::Json.decode_any_request(request.to_string().as_bytes()).unwrap();
        let [json, packed] = ENCODINGS.map(|encoding| {
            let mut out = BytesMut::new();
            encoding.encode_any_request(read.0, &read.1, false, &mut out);
            out
        });
        assert_eq!(serde_json::from_slice::<Value>(&json).unwrap(), request);
        assert_eq!(Encoding::MessagePack.decode_any_request(&packed).unwrap(), read);
        check(&format!("request_{name}"), &json, &packed);
        kinds.push(read.1.kind());
    }
    assert!(AddedKind::ALL.iter().all(|kind| kinds.contains(&(*kind).into())), "{kinds:?}");
}

/// Reads a node's envelope in both encodings.
fn read(envelope: &Value, kind: AnyKind) -> AnyFrame {
    let (json, packed) = (envelope.to_string(), rmp_serde::to_vec_named(envelope).unwrap());
    let frame = Encoding::Json.decode_any_server(json.as_bytes(), &|_| Some(kind)).unwrap();
    assert_eq!(Encoding::MessagePack.decode_any_server(&packed, &|_| Some(kind)).unwrap(), frame);
    frame.unwrap()
}

#[test]
fn a_caller_of_the_released_decoder_passes_over_the_new_pushes() {
    for push in [
        json!({ "signal": { "conversation": "g", "user": "ann", "device": "d", "type": "t", "data": {} } }),
        json!({ "piece": { "conversation": "g", "seq": 7, "offset": 3, "body": "好" } }),
        json!({ "profile": { "user": "ann", "profile": { "name": "Ann" } } }),
    ] {
        let AnyFrame::Push(read) = read(&push, AddedKind::Join.into()) else { panic!("{push}") };
        let [json, packed] = ENCODINGS.map(|encoding| Framing::Bare(encoding).push(&read));
        let name = push.as_object().unwrap().keys().next().unwrap();
        check(&format!("push_{name}"), &json, &packed);
        assert_eq!(serde_json::to_value(read).unwrap(), push);
        assert_eq!(Encoding::Json.decode_server(push.to_string().as_bytes(), &|_| None), Ok(None));
    }
}

#[test]
fn responses_keep_the_new_fields() {
    let message = json!({
        "seq": 7, "sender": "bot", "at_ms": 1, "body": "so", "client_id": "c", "thread": 2, "reply_count": 3,
        "last_reply": 11, "streaming": true, "interrupted": true, "system": true, "notify": true,
        "content_type": "text/markdown", "expires_at_ms": 5, "reply_to": 3, "mentions": ["bob"], "data": { "a": "b" },
        "silent": true, "edited_at_ms": 2, "reactions": [{ "text": "+1", "count": 2, "mine": true }],
        "files": [{ "id": "f", "name": "a.png", "content_type": "image/png", "size": 3 }],
    });
    for (name, kind, ok) in [
        ("join", AddedKind::Join.into(), json!({ "members": 3, "applied": 9 })),
        ("report", AddedKind::Report.into(), json!({ "applied": 9 })),
        ("signal", AddedKind::Signal.into(), json!({})),
        ("append", AddedKind::Append.into(), json!({ "offset": 6 })),
        ("partial", AddedKind::Partial.into(), json!({ "body": "so far", "streaming": true })),
        (
            "search_incomplete",
            AddedKind::Search.into(),
            json!({ "hits": [], "more": false, "complete": false, "applied": 9 }),
        ),
        (
            "search",
            AddedKind::Search.into(),
            json!({
                "hits": [{
                    "conversation": "g", "message": message, "ranges": [[0, 2]],
                    "files": [{ "index": 1, "ranges": [[0, 3], [4, 7]] }],
                }],
                "more": true, "next": "1.7.g", "complete": true, "applied": 9,
            }),
        ),
        (
            "history_thread",
            OperationKind::History.into(),
            json!({ "messages": [message], "more": false, "applied": 9 }),
        ),
    ] {
        let frame = read(&json!({ "id": 9, "ok": ok }), kind);
        let AnyFrame::Outcome(9, Ok::<AnyAnswer, _>(answer)) = frame else { panic!("{ok}") };
        let [json, packed] =
            ENCODINGS.map(|it| Framing::Bare(it).whole_reply(9, &answer.clone().into()));
        check(&format!("reply_{name}"), &json, &packed);
        assert_eq!(serde_json::to_value(answer).unwrap(), ok);
    }
}
