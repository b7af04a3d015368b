//! Tests that imports trigger no webhook calls.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use super::{HISTORY, ask, column, import, list, start};

/// The kinds of events in a webhook's first call, if an import is followed by a message to Ann.
fn first_call(flags: &[&str]) -> Value {
    let (node, listener) = (start(&[]), TcpListener::bind("127.0.0.1:0").unwrap());
    let url = format!("http://{}/", listener.local_addr().unwrap());
    node.lines(&[&["webhook", "set", "hook", &url], flags].concat());
    import(&node, HISTORY, &[]).unwrap();
    let id = list(&node, "bob")[0]["id"].take();
    ask(&node, "bob", &json!({ "send": { "conversation": id, "client_id": "new", "body": "hi" } }));

    listener.set_nonblocking(true).unwrap();
    let (stream, _) = roost_launcher::eventually("a call", || listener.accept().ok());
    stream.set_nonblocking(false).unwrap();
    let mut request = BufReader::new(stream);
    request.by_ref().lines().map(Result::unwrap).find(String::is_empty).unwrap();
    let body: Value =
        serde_json::Deserializer::from_reader(request).into_iter().next().unwrap().unwrap();
    column(&body["events"], "kind")
}

#[test]
fn the_feed_gets_no_event_even_for_the_owners_of_files() {
    assert_eq!(first_call(&[]), json!(["message"]));
}

#[test]
fn a_bot_gets_no_event_for_its_conversations_and_relations() {
    assert_eq!(first_call(&["--user", "ann"]), json!(["message"]));
}
