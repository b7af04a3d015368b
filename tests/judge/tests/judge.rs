//! The judge rejects broken histories, and Roost's own search agrees with the verdicts that come with Porcupine.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use roost_checker::History;
use roost_checker::linear::{Found, Register, Timed, search};
use roost_judge::judge;
use serde_json::{Value, json};

/// A history of calls that do not overlap.
fn in_turn(calls: &[(Value, Value)]) -> History {
    let lines = calls.iter().enumerate().map(|(call, (op, answer))| {
        let invoke = json!({"time_ns": 0, "process": 1, "call": call, "type": "invoke", "op": op});
        let ok = json!({"time_ns": 0, "process": 1, "call": call, "type": "ok", "answer": answer});
        format!("{invoke}\n{ok}\n")
    });
    History::read(lines.collect::<String>().as_bytes()).unwrap()
}

fn send(id: &str, seq: u64) -> (Value, Value) {
    (
        json!({"f": "send", "user": "ann", "client_id": id, "body": id, "conversation": "g"}),
        json!({"f": "sent", "conversation": "g", "seq": seq, "at_ms": 1, "duplicate": false, "applied": 1}),
    )
}

/// A linearizable read of a queue with these messages.
fn pull(messages: &[(&str, u64)]) -> (Value, Value) {
    let item = |((id, seq), position): (&(&str, u64), u64)| {
        let message = json!({"seq": seq, "sender": "ann", "at_ms": 1, "body": id, "client_id": id});
        json!({"seq": position, "kind": "message", "conversation": "g", "message": message})
    };
    let items: Vec<_> = messages.iter().zip(1..).map(item).collect();
    (
        json!({"f": "pull", "user": "bob", "after": 0, "linearizable": true}),
        json!({"f": "items", "items": items, "head": 1, "tail": messages.len(), "more": false, "applied": 1}),
    )
}

#[test]
fn each_kind_of_disorder_is_rejected() {
    let (queue, conversation) = (["the queue of bob"], ["the conversation g"]);
    let both = [("a", 1), ("b", 2)];
    for (what, calls, rejected) in [
        ("right", vec![send("a", 1), pull(&both[..1]), send("b", 2), pull(&both)], &[][..]),
        ("stale", vec![send("a", 1), send("b", 2), pull(&both[..1]), pull(&both)], &queue),
        ("swapped", vec![send("a", 1), send("b", 2), pull(&[both[1], both[0]])], &queue),
        ("lost", vec![send("a", 1), send("b", 1)], &conversation),
        ("overtaken", vec![send("a", 2), send("b", 1)], &conversation),
        ("early", vec![pull(&both[..1]), send("a", 1)], &[queue[0], conversation[0]]),
    ] {
        assert_eq!(judge(&in_turn(&calls)).rejected, rejected, "{what}");
    }
}

/// A register with compare-and-set, as in Jepsen's test of etcd.
struct Etcd;

enum Call {
    Read(Option<u8>),
    Write(u8),
    Swap { from: u8, to: u8, succeeded: Option<bool> },
}

impl Register for Etcd {
    type State = Option<u8>;
    type Call = Call;

    fn initial(&self) -> Option<u8> {
        None
    }

    fn step(&self, state: &Option<u8>, call: &Call) -> Option<Option<u8>> {
        match *call {
            Call::Read(value) => (value == *state).then_some(*state),
            Call::Write(value) => Some(Some(value)),
            Call::Swap { from, to, succeeded } => {
                let matches = *state == Some(from);
                let after = if matches { Some(to) } else { *state };
                succeeded.is_none_or(|it| it == matches).then_some(after)
            }
        }
    }
}

/// Reads lines such as `INFO jepsen.util - 3 :ok :cas [1 2]`.
fn etcd_calls(log: &str) -> Vec<Timed<Call>> {
    let (mut calls, mut pending) = (Vec::new(), HashMap::new());
    for (now, line) in log.lines().enumerate() {
        let line = line.replace(['[', ']'], " ");
        let words: Vec<_> = line.split_whitespace().skip(3).collect();
        let [process, stage, kind, values @ ..] = &words[..] else { continue };
        let value = |index: usize| values[index].parse::<u8>().ok();
        if *stage == ":invoke" {
            pending.insert((*process).to_owned(), calls.len());
            let call = match *kind {
                ":read" => None,
                ":write" => value(0).map(Call::Write),
                _ => value(0).zip(value(1)).map(|(from, to)| Call::Swap {
                    from,
                    to,
                    succeeded: None,
                }),
            };
            calls.push(Timed { begin: now, end: None, call });
        } else if values != [":timed-out"] {
            let timed = &mut calls[pending[*process]];
            timed.end = Some(now);
            match &mut timed.call {
                Some(Call::Swap { succeeded, .. }) => *succeeded = Some(*stage == ":ok"),
                Some(_) => {}
                read => *read = Some(Call::Read(value(0))),
            }
        }
    }
    // A read without an answer says nothing.
    let known =
        |Timed { begin, end, call }: Timed<Option<Call>>| Some(Timed { begin, end, call: call? });
    calls.into_iter().filter_map(known).collect()
}

/// The folder into which Cargo has unpacked `porcupine-rs`.
fn porcupine_sources() -> PathBuf {
    let arguments = ["metadata", "--offline", "--format-version=1", "--filter-platform=host-tuple"];
    let output = Command::new(env!("CARGO")).args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut packages = metadata["packages"].as_array().unwrap().iter();
    let package = packages.find(|it| it["name"] == "porcupine-rs").unwrap();
    PathBuf::from(package["manifest_path"].as_str().unwrap()).with_file_name("")
}

#[test]
fn the_checkers_search_agrees_with_the_known_verdicts_on_etcd() {
    let sources = porcupine_sources();
    let tests = fs::read_to_string(sources.join("tests/etcd_jepsen.rs")).unwrap();
    let verdicts =
        tests.lines().filter_map(|line| line.strip_prefix("etcd_test!(")?.split_once(", "));
    let mut counts = [0, 0];
    for (number, verdict) in verdicts {
        let log = sources.join(format!("test_data/jepsen/etcd_{number:0>3}.log"));
        let found = search(&Etcd, &etcd_calls(&fs::read_to_string(log).unwrap()), usize::MAX);
        let is_linearizable = verdict.starts_with("true");
        assert_eq!(found == Found::Order, is_linearizable, "history {number}: {found:?}");
        counts[usize::from(is_linearizable)] += 1;
    }
    assert_eq!(counts, [79, 23]);
}
