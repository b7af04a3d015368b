//! Checks that server code uses only the current protocol types, not the compatibility types of earlier releases.

use crate::cycles::{leaves, tokens};
use crate::sources::{code_only, rust_files};

/// What the root of `roost_protocol` has besides released types and constants.
const SHARED: &str = "current build operations impl_schema schema limits size frame websocket CompactString \
    format_compact Encoding Framing DecodeError FrameError ErrorBody ErrorCode CloseCode";

/// The released items that a source file names.
fn released_items(text: &str) -> Vec<String> {
    let code = code_only(text);
    let tokens = tokens(&code);
    let starts = (0..tokens.len()).filter(|at| tokens[*at] == "roost_protocol");
    let paths = starts.flat_map(|at| leaves(&mut &tokens[at..], Vec::new()));
    let is_shared = |path: &str| {
        let name = path.split("::").next().unwrap_or_default();
        let is_constant = name.len() > 1 && name == name.to_uppercase();
        (is_constant || SHARED.split(' ').any(|shared| shared == name))
            && !["limits::Limits", "size::presence_bound"].iter().any(|it| path.starts_with(it))
    };
    paths.map(|(path, _)| path[1..].join("::")).filter(|path| !is_shared(path)).collect()
}

#[test]
fn server_crates_import_no_released_type() {
    // The tools are clients, and the one file only keeps a released path.
    let is_server = |path: &str| {
        path.starts_with("src/")
            && !path.starts_with("src/tools/")
            && path != "src/api/src/released.rs"
    };
    for file in rust_files().iter().filter(|file| is_server(&file.path)) {
        let found = released_items(&file.text);
        assert!(
            found.is_empty(),
            "{} uses {found:?} instead of `roost_protocol::current`",
            file.path
        );
    }
}

#[test]
fn a_released_type_is_noticed() {
    let text =
        "use roost_protocol::{current::Item, reply::Sent, ALPN, *}; type A = roost_protocol::Body;";
    assert_eq!(released_items(text), ["reply::Sent", "*", "Body"]);
    assert_eq!(released_items("use roost_protocol as protocol;").len(), 1);
}
