//! On the data directories and backups of release 40f098e, today's build responds as that release did.
//! `tests/released/record_features.py` had it write the archives, and says what they hold.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use roost_storage::limits::REPORT_KEPT_MS;
use roost_storage::store::NEWEST_RULES;
use serde_json::{Value, json};

use crate::files::{content, download};
use crate::harness::{Cluster, eventually, roost};
use crate::programs::{restored, succeeds};
use crate::released_data::{ENGINES, messages, restart_all, start_on, unpack};

const RELEASE: &str = "40f098e";

/// Asserts equality, except that objects may have gained fields.
fn assert_contains(found: &Value, recorded: &Value, at: &str) {
    match (found, recorded) {
        (Value::Object(_), Value::Object(fields)) => {
            for (name, field) in fields {
                assert_contains(&found[name], field, &format!("{at}.{name}"));
            }
        }
        (Value::Array(found), Value::Array(recorded)) if found.len() == recorded.len() => {
            for (index, (found, recorded)) in found.iter().zip(recorded).enumerate() {
                assert_contains(found, recorded, &format!("{at}[{index}]"));
            }
        }
        _ => assert_eq!(found, recorded, "{at}"),
    }
}

/// Removes the reports that have expired since the recording, or are about to. The upgrade test has a fresh one.
fn remove_expired_reports(response: &mut Value, now_ms: u64) {
    if let Some(Value::Array(reports)) = response.get_mut("reports") {
        reports.retain(|it| it["at_ms"].as_u64().unwrap() + REPORT_KEPT_MS > now_ms + 3_600_000);
    }
}

/// Repeats the recorded reads under the newest state machine version, and downloads the files.
fn assert_as_recorded(cluster: &Cluster, recording: &Path) {
    eventually("the newest version", || {
        (cluster.status(0)?["rules"] == NEWEST_RULES).then_some(())
    });
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_secs() * 1_000;
    let reads: Vec<Value> = serde_json::from_slice(&fs::read(recording).unwrap()).unwrap();
    for mut read in reads {
        let mut recorded = read["response"].take();
        let [method, path] = ["method", "path"].map(|name| read[name].as_str().unwrap());
        let (_, mut found) = eventually(path, || {
            let response = cluster.ask(0, method, path, &read["body"]);
            response.filter(|(status, body)| *status != 503 && body["complete"] != false)
        });
        remove_expired_reports(&mut found, now_ms);
        remove_expired_reports(&mut recorded, now_ms);
        assert_contains(&found, &recorded, path);
    }
    let messages = messages(cluster, 0, "cat");
    let files: Vec<_> = messages.iter().filter_map(|it| it["files"].get(0)).collect();
    assert!(!files.is_empty());
    for file in files {
        let bytes = content(file["size"].as_u64().unwrap() as usize);
        assert!(download(cluster, 0, file["id"].as_str().unwrap()) == Some(bytes), "{file}");
    }
    assert!(!cluster.data(0).join("quarantine").exists(), "it has replaced its store");
    succeeds(&mut cluster.command("check"));
}

fn assert_large_channel_delivers(cluster: &Cluster) {
    let post = json!({ "sender": "ann", "client_id": "today", "body": "today" });
    let (status, sent) = eventually("a response", || {
        cluster.ask(0, "POST", "/v1/conversations/c-0-1/messages", &post)
    });
    assert!(status < 300, "{sent}");
    for member in ["m4999", "late-first"] {
        assert_eq!(messages(cluster, 0, member).last().unwrap()["body"], "today");
    }
}

#[test]
fn a_killed_nodes_directory_opens_and_is_rewritten_in_the_newest_layout() {
    for engine in ENGINES {
        let stored = unpack(RELEASE, engine);
        let recording = stored.path().join("latest.json");
        let mut cluster = start_on(&[&stored.path().join("node")]);
        assert_as_recorded(&cluster, &recording);
        restart_all(&mut cluster);
        assert_as_recorded(&cluster, &recording);
        assert_large_channel_delivers(&cluster);
    }
}

#[test]
fn full_and_incremental_backups_are_restored_with_their_files() {
    for engine in ENGINES {
        let stored = unpack(RELEASE, engine);
        let backups = stored.path().join("backups");
        let verified = succeeds(roost().args(["backup", "verify"]).arg(&backups));
        assert!(verified.contains(" files"), "{verified}");
        let mut files = fs::read_dir(&backups).unwrap().map(|it| it.unwrap().path());
        let full = files.find(|file| file.extension().is_some_and(|it| it == "backup")).unwrap();
        for (source, recording) in [(full, "full.json"), (backups, "latest.json")] {
            let cluster = restored(&source, &["--engine", engine]);
            assert_as_recorded(&cluster, &stored.path().join(recording));
            assert_large_channel_delivers(&cluster);
        }
    }
}
