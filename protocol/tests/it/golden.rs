//! Golden files for the wire format: one for each envelope, with JSON and MessagePack (in hex).
//!
//! A change here breaks deployed clients. `UPDATE_GOLDEN=1` regenerates the files.

use std::fmt::Write as _;
use std::path::PathBuf;

use roost_protocol::Encoding;

use crate::samples::{frames, requests};

pub(crate) fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden")
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut hex, byte| {
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

pub(crate) fn check(name: &str, json: &[u8], msgpack: &[u8]) {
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
fn requests_keep_their_bytes_and_are_read_back() {
    for (name, request) in requests() {
        let json = Encoding::Json.request_bytes(&request);
        let msgpack = Encoding::MessagePack.request_bytes(&request);
        check(&format!("request_{name}"), &json, &msgpack);
        assert_eq!(Encoding::Json.decode_request(&json).as_ref(), Ok(&request), "{name}");
        assert_eq!(Encoding::MessagePack.decode_request(&msgpack).as_ref(), Ok(&request), "{name}");
    }
}

#[test]
fn server_frames_keep_their_bytes_and_round_trip() {
    for (name, kind, frame) in frames() {
        let json = Encoding::Json.server_bytes(&frame);
        let msgpack = Encoding::MessagePack.server_bytes(&frame);
        check(&name, &json, &msgpack);
        let asked = |id| (id == 7).then_some(kind);
        assert_eq!(Encoding::Json.decode_server(&json, &asked).unwrap().as_ref(), Some(&frame));
        let read = Encoding::MessagePack.decode_server(&msgpack, &asked).unwrap();
        assert_eq!(read.as_ref(), Some(&frame), "{name}");
    }
}
