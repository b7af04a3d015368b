//! The current types read and write every golden vector, byte for byte.
//!
//! For a new vector, write its `json` line into `request_NAME.txt`, `reply_NAME.txt` or `push_NAME.txt`, and run this test
//! with `UPDATE_GOLDEN=1`.

use std::collections::HashSet;
use std::mem::discriminant;

use bytes::BytesMut;
use roost_protocol::current::{self, Frame, Operation as _, Push, RequestKind};
use roost_protocol::{Encoding, Framing};

use crate::golden::{check, folder};

const ENCODINGS: [Encoding; 2] = [Encoding::Json, Encoding::MessagePack];

/// The names and JSON of the vectors of requests, or of all others.
fn vectors(of_requests: bool) -> impl Iterator<Item = (String, Vec<u8>)> {
    let files = std::fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().path());
    files.filter_map(move |path| {
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        let text = (name.starts_with("request_") == of_requests)
            .then(|| std::fs::read_to_string(&path).unwrap())?;
        Some((name, text.lines().next().unwrap().strip_prefix("json ").unwrap().into()))
    })
}

#[test]
fn every_request_has_a_vector_and_keeps_its_bytes() {
    let mut kinds = HashSet::new();
    for (name, json) in vectors(true) {
        let (id, request) = Encoding::Json.read_request(&json).unwrap();
        let [json, packed] = ENCODINGS.map(|encoding| {
            let mut out = BytesMut::new();
            encoding.write_request(id, &request, false, &mut out);
            out
        });
        check(&name, &json, &packed);
        kinds.insert(request.kind());
        assert_eq!(Encoding::MessagePack.read_request(&packed), Ok((id, request)), "{name}");
    }
    assert_eq!(kinds, RequestKind::ALL.iter().copied().collect());
}

/// The operation whose response a vector holds.
fn answered(name: &str) -> Option<RequestKind> {
    let name = name.strip_prefix("reply_")?.replace("trimmed", "connect");
    let kinds = RequestKind::ALL.iter().copied().filter(|kind| name.starts_with(kind.as_str()));
    kinds.max_by_key(|kind| kind.as_str().len())
}

#[test]
fn every_response_and_push_has_a_vector_and_keeps_its_bytes() {
    let (mut responses, mut pushes) = (Vec::new(), HashSet::new());
    for (name, json) in vectors(false) {
        let read = |encoding: Encoding, bytes: &[u8]| {
            encoding.read_frame(bytes, &|_| answered(&name)).expect(&name).expect(&name)
        };
        let frame = read(Encoding::Json, &json);
        let [json, packed] = ENCODINGS.map(|encoding| Framing::Bare(encoding).write_frame(&frame));
        check(&name, &json, &packed);
        assert_eq!(read(Encoding::MessagePack, &packed), frame, "{name}");
        match frame {
            Frame::Outcome(_, outcome) => responses.extend(outcome),
            Frame::Push(push) => pushes.extend([discriminant(&push)]),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(pushes.len(), Push::NAMES.len());

    macro_rules! assert_answered {
        ($($variant:ident($fields:ident) = $name:literal => $response:ident $checks:tt)*) => {$(
            let found = responses.iter().cloned().find_map(current::$fields::response);
            assert!(found.is_some(), "the response to `{}` has no vector", $name);
        )*};
    }
    roost_protocol::operations!(assert_answered);
}

#[test]
fn fields_that_released_types_lack_keep_their_bytes() {
    for json in [
        r#"{"id":1,"edit":{"conversation":"g","seq":7,"client_id":"c","interrupted":true,"final":true}}"#,
        r#"{"id":1,"send":{"conversation":"g","client_id":"c","body":"","thread":7,"keep_unread":true}}"#,
        r#"{"id":1,"report":{"conversation":"g","seq":7,"reason":"","sender":"eve","text":"hi"}}"#,
    ] {
        let (id, request) = Encoding::Json.read_request(json.as_bytes()).unwrap();
        let [written, packed] = ENCODINGS.map(|encoding| {
            let mut out = BytesMut::new();
            encoding.write_request(id, &request, false, &mut out);
            out
        });
        assert_eq!(written, json);
        assert_eq!(Encoding::MessagePack.read_request(&packed), Ok((id, request)));
    }
}
