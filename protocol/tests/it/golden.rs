//! Golden vectors of the wire format: one file for each envelope, with JSON and MessagePack (in hex). A change breaks
//! deployed clients.
//!
//! For a new vector, write its `json` line into `request_NAME.txt`, `reply_NAME.txt` or `push_NAME.txt`, and run these tests
//! with `UPDATE_GOLDEN=1`.

use std::collections::HashSet;
use std::fmt::Write as _;
use std::mem::discriminant;
use std::path::PathBuf;
use std::sync::LazyLock;

use bytes::{Bytes, BytesMut};
use roost_protocol::{
    Encoding, ErrorCode, Frame, Framing, Operation as _, Push, Reason, Request, RequestKind,
};

pub(crate) const ENCODINGS: [Encoding; 2] = [Encoding::Json, Encoding::MessagePack];

/// The requests of the vectors, with their names and IDs.
pub(crate) static REQUESTS: LazyLock<Vec<(String, (u64, Request))>> = LazyLock::new(|| {
    vectors(true).map(|(name, json)| (name, Encoding::Json.read_request(&json).unwrap())).collect()
});

/// The nodes' envelopes of the vectors, with their names.
pub(crate) static FRAMES: LazyLock<Vec<(String, Frame)>> = LazyLock::new(|| {
    let read = |(name, json): (String, Vec<u8>)| {
        let frame =
            Encoding::Json.read_frame(&json, &|_| answered(&name)).expect(&name).expect(&name);
        (name, frame)
    };
    vectors(false).map(read).collect()
});

pub(crate) fn request_bytes(encoding: Encoding, (id, request): &(u64, Request)) -> Bytes {
    let mut out = BytesMut::new();
    encoding.write_request(*id, request, false, &mut out);
    out.freeze()
}

pub(crate) fn frame_bytes(encoding: Encoding, frame: &Frame) -> Bytes {
    Framing::Bare(encoding).write_frame(frame)
}

/// The operation whose response a vector holds.
pub(crate) fn answered(name: &str) -> Option<RequestKind> {
    let name = name.strip_prefix("reply_")?.replace("trimmed", "connect");
    let kinds = RequestKind::ALL.iter().copied().filter(|kind| name.starts_with(kind.as_str()));
    kinds.max_by_key(|kind| kind.as_str().len())
}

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

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden")
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut hex, byte| {
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

fn check(name: &str, json: &[u8], msgpack: &[u8]) {
    let path = folder().join(format!("{name}.txt"));
    let json = std::str::from_utf8(json).unwrap();
    let text = format!("json {json}\nmsgpack {}\n", hex(msgpack));
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::create_dir_all(folder()).unwrap();
        std::fs::write(&path, &text).unwrap();
    }
    let golden = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(text, golden, "{name}: the wire format changed");
}

#[test]
fn every_request_has_a_vector_and_keeps_its_bytes() {
    let mut kinds = HashSet::new();
    for (name, request) in &*REQUESTS {
        let [json, packed] = ENCODINGS.map(|encoding| request_bytes(encoding, request));
        check(name, &json, &packed);
        kinds.insert(request.1.kind());
        assert_eq!(Encoding::MessagePack.read_request(&packed).as_ref(), Ok(request), "{name}");
    }
    assert_eq!(kinds, RequestKind::ALL.iter().copied().collect());
}

#[test]
fn every_response_and_push_has_a_vector_and_keeps_its_bytes() {
    let (mut responses, mut pushes) = (Vec::new(), HashSet::new());
    for (name, frame) in &*FRAMES {
        let [json, packed] = ENCODINGS.map(|encoding| frame_bytes(encoding, frame));
        check(name, &json, &packed);
        let read = Encoding::MessagePack.read_frame(&packed, &|_| answered(name));
        assert_eq!(read.unwrap().as_ref(), Some(frame), "{name}");
        match frame {
            Frame::Outcome(_, outcome) => responses.extend(outcome.clone()),
            Frame::Push(push) => pushes.extend([discriminant(push)]),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(pushes.len(), Push::NAMES.len());

    macro_rules! assert_answered {
        ($($variant:ident($fields:ident) = $name:literal => $response:ident $checks:tt)*) => {$(
            let found = responses.iter().cloned().find_map(roost_protocol::$fields::response);
            assert!(found.is_some(), "the response to `{}` has no vector", $name);
        )*};
    }
    roost_protocol::operations!(assert_answered);
}

#[test]
fn fields_without_a_vector_keep_their_bytes() {
    for json in [
        r#"{"id":1,"edit":{"conversation":"g","seq":7,"client_id":"c","interrupted":true,"final":true}}"#,
        r#"{"id":1,"send":{"conversation":"g","client_id":"c","body":"","thread":7,"keep_unread":true}}"#,
        r#"{"id":1,"report":{"conversation":"g","seq":7,"reason":"","sender":"eve","text":"hi"}}"#,
    ] {
        let request = Encoding::Json.read_request(json.as_bytes()).unwrap();
        let [written, packed] = ENCODINGS.map(|encoding| request_bytes(encoding, &request));
        assert_eq!(written, json);
        assert_eq!(Encoding::MessagePack.read_request(&packed), Ok(request));
    }
}

#[test]
fn an_error_with_a_reason_of_a_later_version_keeps_its_code() {
    let error =
        serde_json::json!({ "code": "forbidden", "reason": "teapot", "values": { "cups": [2] } });
    let envelope = serde_json::json!({ "id": 7, "error": error });
    let encoded = [serde_json::to_vec(&envelope).unwrap(), rmp_serde::to_vec(&envelope).unwrap()];
    for (encoding, bytes) in ENCODINGS.into_iter().zip(encoded) {
        let read = encoding.read_frame(&bytes, &|_| None);
        let Ok(Some(Frame::Outcome(7, Err(error)))) = read else { panic!("{read:?}") };
        assert_eq!((error.code, error.reason), (ErrorCode::Forbidden, Some(Reason::Other)));
    }
}
