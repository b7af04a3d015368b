//! The literal requests and responses of a client written from the protocol documentation.

use roost_protocol::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_ID_BYTES, MAX_NAME_BYTES, MAX_USERS_PER_REQUEST,
};
use roost_protocol::{
    Body, Connect, DecodeError, Device, DeviceKind, Encoding, ErrorCode, Frame, Item, ItemContent,
    Limits, Pull, Push, Request, RequestKind, SendMessage, Target, Token, build,
};

fn decode(json: &str) -> Result<(u64, Request), DecodeError> {
    Encoding::Json.read_request(json.as_bytes())
}

fn refused(json: &str) -> (u64, ErrorCode, String) {
    match decode(json) {
        Err(DecodeError::Refused { id, code, message, .. }) => (id, code, message),
        other => panic!("{json}: {other:?}"),
    }
}

#[test]
fn connect_is_read_with_and_without_its_optional_fields() {
    let request =
        decode(r#"{"id": 1, "connect": {"token": "t", "device": {"id": "phone", "kind": "app"}}}"#);
    let connect = build!(Connect {
        token: Token::from("t"),
        device: build!(Device { id: "phone".into(), kind: DeviceKind::App })
    });
    assert_eq!(request, Ok((1, Request::Connect(connect.clone()))));
    let request = decode(
        r#"{"connect": {"window": 0, "after": 41, "applied": 7, "token": "t",
            "device": {"kind": "app", "id": "phone", "model": [1, {"a": 2}]}}, "id": 1}"#,
    );
    let connect = build!(Connect { after: Some(41), window: Some(0), applied: Some(7), ..connect });
    assert_eq!(request, Ok((1, Request::Connect(connect))));
}

#[test]
fn a_mark_that_no_node_gives_is_read_as_another_ones_and_refuses_nothing() {
    let long = format!("\"{}\"", "x".repeat(65));
    for (mark, read) in [
        ("null", None),
        ("\"AAAA\"", Some("AAAA")),
        ("\"\"", Some("")),
        (long.as_str(), Some("")),
        ("7", Some("")),
        ("[\"AAAA\"]", Some("")),
    ] {
        let request = decode(&format!(
            r#"{{"id": 1, "connect": {{"token": "t", "device": {{"id": "d", "kind": "app"}}, "mark": {mark}}}}}"#
        ));
        let Ok((_, Request::Connect(connect))) = request else { panic!("{request:?}") };
        assert_eq!(connect.mark.as_deref(), read, "{mark}");
    }
}

#[test]
fn send_names_a_conversation_or_a_user() {
    let message = build!(SendMessage {
        target: Target::User("bob".into()),
        client_id: "c-1".into(),
        body: "hi \u{1f44b}".into()
    });
    let request =
        decode(r#"{"id":7,"send":{"to":"bob","client_id":"c-1","body":"hi \ud83d\udc4b"}}"#);
    assert_eq!(request, Ok((7, Request::Send(message.clone()))));
    let request = decode(
        r#"{"id":7,"send":{"conversation":"g-0-1","client_id":"c-1","body_base64":"/wA",
            "content_type":"image/png","ttl_ms":60000}}"#,
    );
    let message = build!(SendMessage {
        target: Target::Conversation("g-0-1".into()),
        body: Body::from(vec![0xff, 0]),
        content_type: Some("image/png".into()),
        ttl_ms: Some(60_000),
        ..message
    });
    assert_eq!(request, Ok((7, Request::Send(message))));
}

#[test]
fn operations_without_fields_take_an_empty_object_or_null() {
    for json in [r#"{"id":1,"ping":{}}"#, r#"{"id":1,"ping":null}"#, r#"{"ping":{"x":1},"id":1}"#] {
        assert_eq!(decode(json).map(|r| r.1.kind()), Ok(RequestKind::Ping), "{json}");
    }
    assert!(decode(r#"{"id":1,"conversations":null}"#).is_ok());
}

#[test]
fn unknown_fields_are_ignored_at_every_level() {
    let request =
        decode(r#"{"v":2,"id":1,"pull":{"after":3,"colour":{"deep":[[[1]]]}},"trace":[]}"#);
    let pull = build!(Pull { after: 3 });
    assert_eq!(request, Ok((1, Request::Pull(pull))));
}

#[test]
fn an_unknown_operation_keeps_its_id() {
    let (id, code, message) = refused(r#"{"id": 9, "dance": {"after": 1}}"#);
    assert_eq!((id, code), (9, ErrorCode::UnknownOperation));
    assert!(message.contains("`dance`"), "{message}");
}

#[test]
fn a_wrong_field_is_named_and_not_repeated() {
    let cases = [
        (r#"{"id":1,"pull":{"after":"secret"}}"#, "`after`"),
        (r#"{"id":1,"pull":{"after":-1}}"#, "`after`"),
        (r#"{"id":1,"pull":{"after":1.5}}"#, "`after`"),
        (r#"{"id":1,"pull":{}}"#, "`after`"),
        (r#"{"id":1,"pull":[1]}"#, "`pull`"),
        (r#"{"id":1,"pull":{"after":1,"linearizable":"secret"}}"#, "`linearizable`"),
        (r#"{"id":1,"ack":{"seq":null}}"#, "`seq`"),
        (r#"{"id":1,"connect":{"token":5,"device":{"id":"d","kind":"app"}}}"#, "`token`"),
        (r#"{"id":1,"connect":{"token":"secret"}}"#, "`device`"),
        (r#"{"id":1,"connect":{"token":"secret","device":{"id":"d"}}}"#, "`device.kind`"),
        (
            r#"{"id":1,"connect":{"token":"secret","device":{"id":"d","kind":"fax"}}}"#,
            "`device.kind`",
        ),
        (r#"{"id":1,"connect":{"token":"secret","device":"d"}}"#, "`device`"),
        (r#"{"id":1,"send":{"to":"b","client_id":"c"}}"#, "`body`"),
        (r#"{"id":1,"send":{"to":"b","client_id":"c","body":["secret"]}}"#, "`body`"),
        (
            r#"{"id":1,"send":{"to":"b","client_id":"c","body":"secret","body_base64":"AA=="}}"#,
            "`body`",
        ),
        (r#"{"id":1,"send":{"to":"b","client_id":"c","body_base64":"!"}}"#, "`body_base64`"),
        (r#"{"id":1,"send":{"to":"b","client_id":"","body":"secret"}}"#, "`client_id`"),
        (r#"{"id":1,"send":{"client_id":"c","body":"secret"}}"#, "`conversation`"),
        (
            r#"{"id":1,"send":{"to":"b","conversation":"c","client_id":"c","body":"secret"}}"#,
            "`to`",
        ),
        (r#"{"id":1,"history":{"conversation":"c","before":1,"after":2}}"#, "`before`"),
        (r#"{"id":1,"create_conversation":{"kind":"zoo","members":[],"client_id":"c"}}"#, "`kind`"),
        (
            r#"{"id":1,"create_conversation":{"kind":"group","members":"b","client_id":"c"}}"#,
            "`members`",
        ),
        (
            r#"{"id":1,"create_conversation":{"kind":"group","members":[1],"client_id":"c"}}"#,
            "`members`",
        ),
        (
            r#"{"id":1,"create_conversation":{"kind":"group","members":[],"client_id":"c","retention":{"days":1}}}"#,
            "`ttl_ms`",
        ),
        (
            r#"{"id":1,"create_conversation":{"kind":"group","members":[],"client_id":"c","retention":"soon"}}"#,
            "`retention`",
        ),
        (r#"{"id":1}"#, "no operation"),
        (r#"{"id":1,"ping":{},"pull":{"after":0}}"#, "more than one"),
    ];
    for (json, expected) in cases {
        let (id, code, message) = refused(json);
        assert_eq!((id, code), (1, ErrorCode::BadRequest), "{json}");
        assert!(message.contains(expected), "{json}: {message}");
        assert!(!message.contains("secret"), "{json}: {message}");
    }
}

#[test]
fn ids_and_lists_over_their_limits_are_refused_with_their_id() {
    let long = "x".repeat(65);
    let (id, code, _) = refused(&format!(r#"{{"id":1,"leave":{{"conversation":"{long}"}}}}"#));
    assert_eq!((id, code), (1, ErrorCode::BadRequest));
    let members = vec![r#""u""#; 1_001].join(",");
    let json = format!(r#"{{"id":1,"add_members":{{"conversation":"c","members":[{members}]}}}}"#);
    assert_eq!(refused(&json).1, ErrorCode::TooLarge);
    let members = vec![r#""u""#; 100_000].join(",");
    let json = format!(r#"{{"id":1,"add_members":{{"conversation":"c","members":[{members}]}}}}"#);
    assert_eq!(refused(&json).1, ErrorCode::BadRequest);
}

#[test]
fn what_is_as_long_as_its_limit_allows_is_read() {
    let id = "x".repeat(MAX_ID_BYTES);
    let send = |body: usize, content_type: usize| {
        let (body, content_type) = ("b".repeat(body), "t".repeat(content_type));
        decode(&format!(
            r#"{{"id":1,"send":{{"to":"{id}","client_id":"{id}","body":"{body}","content_type":"{content_type}"}}}}"#
        ))
    };
    assert!(send(MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES).is_ok());
    assert!(send(1, MAX_CONTENT_TYPE_BYTES + 1).is_err());
    let create = |members: usize, name: usize| {
        let (members, name) = (vec![r#""u""#; members].join(","), "n".repeat(name));
        decode(&format!(
            r#"{{"id":1,"create_conversation":{{"kind":"group","members":[{members}],"name":"{name}","client_id":"c"}}}}"#
        ))
    };
    assert!(create(MAX_USERS_PER_REQUEST, MAX_NAME_BYTES).is_ok());
    assert!(create(1, MAX_NAME_BYTES + 1).is_err());
    assert!(create(MAX_USERS_PER_REQUEST + 1, 1).is_err());
}

#[test]
fn what_a_parser_dislikes_inside_an_envelope_costs_its_request_at_most() {
    let body = |json: &str| match decode(json) {
        Ok((7, Request::Send(send))) => send.body.text().unwrap().to_owned(),
        other => panic!("{json}: {other:?}"),
    };
    let send = |to: &str, body: &str| {
        format!(r#"{{"send":{{"to":"{to}","client_id":"c","body":"{body}"}},"id":7}}"#)
    };
    assert_eq!(body(&send("bob", r"so nice \ud83d")), "so nice \u{fffd}");
    assert_eq!(body(&send("bob", "two\nlines")), "two\nlines");
    assert_eq!(refused(&send(r"bob\ud83d", "x")).2, "`to` is not a string");
    for inside in [
        r#""ping":{"x":NaN}"#,
        r#""ping":{"x":1e999}"#,
        r#""ping":{"x":"\q"}"#,
        r#""ping":{"x":1,}"#,
        r#""ping":{'x':1}"#,
    ] {
        for json in [format!(r#"{{"id":7,{inside}}}"#), format!(r#"{{{inside},"id":7}}"#)] {
            let (id, code, _) = refused(&json);
            assert_eq!((id, code), (7, ErrorCode::BadRequest), "{json}");
        }
    }
    let deep = [b"\x82\xa2id\x07\xa4ping", &[0x91; 100][..], b"\xc0"].concat();
    let read = Encoding::MessagePack.read_request(&deep);
    assert!(matches!(read, Err(DecodeError::Refused { id: 7, .. })), "{read:?}");
    let latin = b"{\"id\":7,\"x\":\"caf\xe9\",\"ping\":{}}";
    let read = Encoding::Json.read_request(latin);
    assert!(matches!(read, Err(DecodeError::BadFrame(_))), "{read:?}");
}

#[test]
fn what_is_no_envelope_is_a_bad_frame() {
    let frames = [
        "",
        "null",
        "7",
        "[]",
        r#""id""#,
        "{",
        "{}",
        r#"{"send":{}}"#,
        r#"{"id":"1","ping":{}}"#,
        r#"{"id":-1,"ping":{}}"#,
        r#"{"id":1.5,"ping":{}}"#,
        r#"{"id":1,"ping":{}} x"#,
        r#"{"id":18446744073709551616,"ping":{}}"#,
        "nonsense",
    ];
    for frame in frames {
        assert!(matches!(decode(frame), Err(DecodeError::BadFrame(_))), "{frame}");
    }
}

#[test]
fn the_pages_item_and_push_are_read() {
    let json = r#"{"items": {"items": [
        {"seq": 41, "kind": "message", "conversation": "d-1",
         "message": {"seq": 7, "sender": "alice", "at_ms": 1760000000000, "body": "hi",
                     "content_type": "text/plain", "client_id": "c-1"}},
        {"seq": 42, "kind": "expired"},
        {"seq": 43, "kind": "hologram", "conversation": "d-1", "beam": {"x": 1}}], "tail": 43}}"#;
    let frame = Encoding::Json.read_frame(json.as_bytes(), &|_| None).unwrap();
    let Some(Frame::Push(Push::Items(push))) = frame else { panic!("{frame:?}") };
    assert_eq!(push.tail, 43);
    let [message, expired, later] = push.items.as_slice() else { panic!("{push:?}") };
    let ItemContent::Message { conversation, message } = &message.content else { panic!() };
    assert_eq!((conversation.as_str(), message.body.text()), ("d-1", Some("hi")));
    assert_eq!(expired, &build!(Item { seq: 42, content: ItemContent::Expired }));
    assert_eq!((later.seq, later.kind()), (43, "hologram"));
}

#[test]
fn a_reply_is_read_with_its_id_first_or_last() {
    for json in [
        r#"{"id":7,"ok":{"conversation":"c","seq":1,"at_ms":2,"duplicate":false}}"#,
        r#"{"ok":{"conversation":"c","seq":1,"at_ms":2,"duplicate":false},"id":7}"#,
    ] {
        let asked = |id| (id == 7).then_some(RequestKind::Send);
        let frame = Encoding::Json.read_frame(json.as_bytes(), &asked).unwrap();
        assert!(matches!(frame, Some(Frame::Outcome(7, Ok(_)))), "{frame:?}");
        let frame = Encoding::Json.read_frame(json.as_bytes(), &|_| None).unwrap();
        assert_eq!(frame, None);
    }
}

#[test]
fn the_page_has_the_current_limits() {
    let page = include_str!("../../../docs/protocol.md");
    let (_, table) = page.split_once("## Limits").unwrap();
    let rows = table
        .lines()
        .skip_while(|line| !line.starts_with("| `"))
        .take_while(|line| line.starts_with('|'));
    let examples: Vec<(String, u64)> = rows
        .map(|row| {
            let mut cells = row.split('|').map(|cell| cell.trim().trim_matches('`'));
            let name = cells.nth(1).unwrap().to_owned();
            (name, cells.next().unwrap().replace(',', "").parse().unwrap())
        })
        .collect();
    let serde_json::Value::Object(limits) = serde_json::to_value(Limits::default()).unwrap() else {
        panic!("an object")
    };
    assert_eq!(examples.len(), limits.len());
    for (name, value) in examples {
        assert_eq!(limits[&name], value, "{name}");
    }
}
