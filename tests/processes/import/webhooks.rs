//! Tests that imports trigger no webhook calls.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::TcpListener;

use serde_json::{Value, json};

use super::{HISTORY, ask, column, import, list, start};

/// The kinds of events in the first call that a listener gets.
fn first_call(listener: &TcpListener) -> Value {
    listener.set_nonblocking(true).unwrap();
    let (stream, _) = roost_launcher::eventually("a call", || listener.accept().ok());
    stream.set_nonblocking(false).unwrap();
    let mut request = BufReader::new(stream);
    request.by_ref().lines().map(Result::unwrap).find(String::is_empty).unwrap();
    let body: Value =
        serde_json::Deserializer::from_reader(request).into_iter().next().unwrap().unwrap();
    column(&body["events"], "kind")
}

/// The feed gets none for the owners of files, and a bot none for its conversations and relations.
#[test]
fn the_feed_and_a_bot_get_no_event_from_an_import() {
    let node = start(&[]);
    let listeners = [&["feed"][..], &["bot", "--user", "ann"]].map(|webhook| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        node.lines(&[&["webhook", "set"], webhook, &[&url]].concat());
        listener
    });
    import(&node, HISTORY, &[]).unwrap();
    let id = list(&node, "bob")[0]["id"].take();
    ask(&node, "bob", &json!({ "send": { "conversation": id, "client_id": "new", "body": "hi" } }));
    assert_eq!(listeners.each_ref().map(first_call), [json!(["message"]), json!(["message"])]);
}
