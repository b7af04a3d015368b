//! On the data directories and backups of releases from 40f098e on, the current build responds as they did.
//! `tests/released/record_features.py` had them write the archives, and says what they hold.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, UNIX_EPOCH};

use axum::Router;
use axum::http::{Method, StatusCode, Uri};
use axum::routing::get;
use roost_api::policies::PolicySet;
use roost_storage::reports::REPORT_KEPT_MS;
use roost_storage::store::NEWEST_VERSION;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::files::{content, download, request};
use crate::harness::{Cluster, DEADLINE, eventually, output_text, roost};
use crate::programs::{restored, run_ok};
use crate::released_access::{assert_access_holds, assert_invitations_work};
use crate::released_data::{ENGINES, messages, restart_all, unpack};

/// The first release whose data has imports, files in a bucket and messages with a lifetime.
const WITH_IMPORTS: &str = "ede8f65";
/// The first release whose data has corrected imports, logout keys, an erasure, an export and an encrypted backup.
const WITH_CORRECTIONS: &str = "3e61fdae";
/// The first release whose data has permissions, labels, sign-ins, revocations and users' limits.
const WITH_SIGN_IN: &str = "41973fce";
/// The first release whose data has a team's features, a hub and a site.
pub(crate) const WITH_SITES: &str = "0.2.0";
/// From the oldest to the newest.
const RELEASES: [&str; 5] = ["40f098e", WITH_IMPORTS, WITH_CORRECTIONS, WITH_SIGN_IN, WITH_SITES];

/// Each release with each engine.
fn recordings() -> impl Iterator<Item = (&'static str, &'static str)> {
    RELEASES.into_iter().flat_map(|release| ENGINES.map(|engine| (release, engine)))
}

fn is_since(release: &str, first: &str) -> bool {
    RELEASES.into_iter().skip_while(|it| *it != first).any(|it| it == release)
}

pub(crate) fn read_json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

pub(crate) fn now_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs() * 1_000
}

/// Starts the current build on the recorded node, with a read-only bucket that serves the recorded objects.
fn start_with_bucket(stored: &Path) -> Cluster {
    let cluster = Cluster::stopped(1, &[]);
    fs::rename(stored.join("node"), cluster.data(0)).unwrap();
    let objects = stored.join("bucket");
    let read = move |uri: Uri| {
        let object = fs::read(objects.join(uri.path().trim_start_matches('/')));
        std::future::ready(object.map_err(|_| (StatusCode::NOT_FOUND, "<Code>NoSuchKey</Code>")))
    };
    let address = cluster.run(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(
            axum::serve(listener, Router::new().route("/{*key}", get(read))).into_future(),
        );
        address
    });
    let script = format!(
        "#!/bin/sh\nexec env -i AWS_ENDPOINT=http://{address} AWS_ALLOW_HTTP=true \
         AWS_ACCESS_KEY_ID=roost AWS_SECRET_ACCESS_KEY=secret '{}' \"$@\"\n",
        env!("CARGO_BIN_EXE_roost")
    );
    // A file that this process wrote could still be open in another test's child, and would not run.
    let (source, program) = (stored.join("roost.sh"), stored.join("roost"));
    fs::write(&source, script).unwrap();
    run_ok(Command::new("install").arg(&source).arg(&program));
    cluster.launch(Some(&program))
}

/// Asserts equality, except that objects may have gained fields, and `may` the actions of later releases.
fn assert_contains(found: &Value, recorded: &Value, at: &str) {
    match (found, recorded) {
        (Value::Object(_), Value::Object(fields)) => {
            for (name, field) in fields {
                assert_contains(&found[name], field, &format!("{at}.{name}"));
            }
        }
        (Value::Array(found), Value::Array(recorded)) if at.rsplit('.').next() == Some("may") => {
            let is_known = |it: &&Value| *it != "mention_all" || recorded.contains(it);
            assert!(found.iter().filter(is_known).eq(recorded), "{at}: {found:?}");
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

/// Repeats the recorded reads under the newest state machine version.
pub(crate) fn assert_same_responses(cluster: &Cluster, recording: &Path) {
    eventually("the newest version", || {
        (cluster.status(0)?["rules"] == NEWEST_VERSION).then_some(())
    });
    let now_ms = now_ms();
    let reads: Vec<Value> = serde_json::from_slice(&fs::read(recording).unwrap()).unwrap();
    for mut read in reads {
        let mut recorded = read["response"].take();
        let [method, path] = ["method", "path"].map(|name| read[name].as_str().unwrap());
        let (_, mut found) = eventually(path, || {
            let response = cluster.ask(0, method, path, &read["body"]);
            response.filter(|(status, body)| *status != 503 && body["complete"] != false)
        });
        if path == "/v1/policies" {
            let stored: PolicySet = serde_json::from_value(recorded).unwrap();
            recorded = serde_json::to_value(stored.with_current_defaults()).unwrap();
        }
        remove_expired_reports(&mut found, now_ms);
        remove_expired_reports(&mut recorded, now_ms);
        assert_contains(&found, &recorded, path);
    }
}

/// Repeats the recorded reads, and downloads the files.
fn assert_as_recorded(cluster: &Cluster, recording: &Path) {
    assert_same_responses(cluster, recording);
    let messages = messages(cluster, 0, "cat");
    let files: Vec<_> = messages.iter().filter_map(|it| it["files"].get(0)).collect();
    assert!(!files.is_empty());
    for file in files {
        let bytes = content(file["size"].as_u64().unwrap() as usize);
        assert!(download(cluster, 0, file["id"].as_str().unwrap()) == Some(bytes), "{file}");
    }
    assert!(!cluster.data(0).join("quarantine").exists(), "it has replaced its store");
    run_ok(&mut cluster.command("check"));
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

/// The held import can be finished, and repeating the finished ones adds nothing.
fn assert_imports_continue(cluster: &Cluster, stored: &Path, release: &str) {
    let listed = || {
        let page = cluster.admin_request(0, "GET", "/v1/users/jon/conversations", &Value::Null);
        page["conversations"].as_array().unwrap().len()
    };
    assert_eq!(listed(), 2);
    // Only an import that ede8f65 finished can be repeated while another is held.
    let names = match release {
        WITH_IMPORTS => ["first", "second", "held"],
        _ => ["held", "first", "second"],
    };
    for name in names {
        let input = stored.join(format!("imports/{name}.jsonl"));
        run_ok(cluster.command("import").arg(&input));
        run_ok(cluster.command("import").arg(&input).arg("--verify"));
    }
    assert_eq!(listed(), 3);
}

/// The release had hidden the expired messages, but not yet erased all of them. Its deleted groups had similar names.
fn assert_expired_text_is_erased(cluster: &Cluster) {
    let is_erased = || {
        let request = request(cluster, 0, Method::GET, "/v1/backup");
        let backup =
            cluster.run(async { request.send().await?.error_for_status()?.bytes().await }).ok()?;
        let text = String::from_utf8_lossy(&backup);
        assert!(text.contains("long-lived first") && text.contains("long-lived second"));
        Some(!text.contains("short-lived"))
    };
    // The leader may take a minute to look for expired messages.
    let deadline = Instant::now() + Duration::from_secs(60) + DEADLINE;
    while is_erased() != Some(true) {
        assert!(Instant::now() < deadline, "backups still have the expired text");
        std::thread::sleep(Duration::from_secs(1));
    }
}

/// Imports can be corrected unless they are in use, and a repeat brings back only the one that was cancelled.
fn assert_corrections_continue(cluster: &Cluster, stored: &Path, half: &str) {
    let exists = |state: &str| {
        let path = format!("/v1/conversations?key={state}-{half}");
        cluster.admin_request(0, "GET", &path, &Value::Null)["conversations"] != json!([])
    };
    for (state, returns) in [("deleted", false), ("cancelled", true)] {
        assert!(!exists(state), "{state}");
        run_ok(cluster.command("import").arg(stored.join(format!("imports/{state}-{half}.jsonl"))));
        assert_eq!(exists(state), returns, "{state}");
    }
    let restricted = stored.join(format!("imports/restricted-{half}.jsonl"));
    run_ok(cluster.command("import").arg(restricted).arg("--verify"));
    for (state, stays) in [("used", true), ("reloaded", false)] {
        let output = cluster.command(&format!("import cancel {state}-{half}")).output().unwrap();
        let outcome = (output.status.success(), exists(state));
        assert_eq!(outcome, (!stays, stays), "{}", output_text(&output));
    }
}

/// Each logout key that the release issued removes its device.
fn assert_logout_keys_work(cluster: &Cluster, stored: &Path) {
    for key in read_json(&stored.join("logouts.json")).as_array().unwrap() {
        let response = cluster.admin_request(0, "POST", "/v1/logout", &json!({ "key": key }));
        assert_eq!(response["deleted"], true);
    }
    let page = cluster.admin_request(0, "GET", "/v1/users/gus/devices", &Value::Null);
    assert_eq!(page["devices"], json!([]));
}

/// The cluster has its erasure setting, and the node knows its last pass until the next one is due.
fn assert_erasure_is_remembered(cluster: &Cluster, stored: &Path) {
    let recorded = read_json(&stored.join("erasure.json"));
    let found = cluster.admin_request(0, "GET", "/v1/erasure", &Value::Null);
    for name in ["deadline_ms", "requested_ms"] {
        assert_eq!(found[name], recorded[name], "{name}");
    }
    if recorded["tables_skipped"] == true {
        // The release's pass left out sled's files, so it does not count.
        assert_ne!(found["erased_before_ms"], recorded["erased_before_ms"]);
    } else if now_ms() + 3_600_000 < recorded["next_pass_ms"].as_u64().unwrap() {
        assert_eq!(found["erased_before_ms"], recorded["erased_before_ms"]);
    }
}

/// The copy to the new prefix is unfinished, so one of the downloads has read the previous prefix.
fn assert_relocation_is_remembered(cluster: &Cluster) {
    let files = cluster.admin_request(0, "GET", "/v1/file-store", &Value::Null);
    assert_eq!(files["to"], "s3://chat/third", "{files}");
    assert!(files["previous_folder"].as_str().unwrap().starts_with("s3://chat/second/"), "{files}");
}

#[test]
fn a_killed_nodes_directory_opens_and_is_rewritten_in_the_newest_layout() {
    open_directories(ENGINES.map(|engine| (WITH_SITES, engine)));
}

#[test]
fn the_directories_of_earlier_releases_open_too() {
    open_directories(recordings().filter(|(release, _)| *release != WITH_SITES));
}

fn open_directories(recordings: impl IntoIterator<Item = (&'static str, &'static str)>) {
    for (release, engine) in recordings {
        let stored = unpack(release, engine);
        let recording = stored.path().join("latest.json");
        let mut cluster = start_with_bucket(stored.path());
        assert_as_recorded(&cluster, &recording);
        restart_all(&mut cluster);
        assert_as_recorded(&cluster, &recording);
        assert_large_channel_delivers(&cluster);
        if is_since(release, WITH_IMPORTS) {
            let files = cluster.admin_request(0, "GET", "/v1/file-store", &Value::Null);
            assert_eq!(files["bucket_files"], 2, "{files}");
            assert_imports_continue(&cluster, stored.path(), release);
            assert_expired_text_is_erased(&cluster);
        }
        if is_since(release, WITH_CORRECTIONS) {
            assert_erasure_is_remembered(&cluster, stored.path());
            assert_relocation_is_remembered(&cluster);
            assert_logout_keys_work(&cluster, stored.path());
            for half in ["first", "second"] {
                assert_corrections_continue(&cluster, stored.path(), half);
            }
        }
        if is_since(release, WITH_SIGN_IN) {
            assert_access_holds(&cluster, stored.path());
            assert_invitations_work(&cluster, stored.path());
        }
    }
}

#[test]
fn full_and_incremental_backups_are_restored_with_their_files() {
    for (release, engine) in recordings() {
        let stored = unpack(release, engine);
        let backups = stored.path().join("backups");
        let verified = run_ok(roost().args(["backup", "verify"]).arg(&backups));
        assert!(verified.contains(" files"), "{verified}");
        let mut files = fs::read_dir(&backups).unwrap().map(|it| it.unwrap().path());
        let full = files.find(|file| file.extension().is_some_and(|it| it == "backup")).unwrap();
        for (source, recording) in [(full, "full.json"), (backups, "latest.json")] {
            let cluster = restored(&source, &["--engine", engine]);
            assert_as_recorded(&cluster, &stored.path().join(recording));
            assert_large_channel_delivers(&cluster);
            if is_since(release, WITH_CORRECTIONS) && source.is_dir() {
                assert_logout_keys_work(&cluster, stored.path());
                assert_imports_continue(&cluster, stored.path(), release);
                assert_corrections_continue(&cluster, stored.path(), "second");
            }
            if is_since(release, WITH_SIGN_IN) && source.is_dir() {
                assert_access_holds(&cluster, stored.path());
            }
        }
    }
}

#[test]
fn an_encrypted_backup_is_restored_with_its_file_and_the_clusters_keys() {
    [WITH_CORRECTIONS, WITH_SIGN_IN, WITH_SITES].into_iter().for_each(restore_encrypted);
}

fn restore_encrypted(release: &str) {
    let stored = unpack(release, "fjall");
    let backups = stored.path().join("encrypted");
    let cluster = Cluster::stopped(1, &[]);
    let mut restore = roost();
    restore.arg("restore").arg(&backups).arg("--with-keys");
    restore.arg("--backup-key").arg(backups.join("backup.key"));
    restore.arg("--data").arg(cluster.data(0)).arg("--keys").arg(cluster.keys());
    run_ok(restore.args(["--peer-listen", &cluster.peer_address(0).to_string()]));
    let authority = |folder: &Path| fs::read_to_string(folder.join("ca.crt")).unwrap();
    assert_eq!(authority(&cluster.keys()), authority(&backups));
    let cluster = cluster.launch(None);
    let page = cluster.admin_request(0, "GET", "/v1/users?name_prefix=ann", &Value::Null);
    let profile = &page["users"][0]["profile"];
    assert_eq!(profile["name"], "Ann encrypted", "{page}");
    let picture = profile["picture"].as_str().unwrap().trim_start_matches("roost-file:");
    assert_eq!(download(&cluster, 0, picture), Some(content(900)));
}

#[test]
fn an_export_is_imported_whole() {
    [WITH_CORRECTIONS, WITH_SIGN_IN, WITH_SITES].into_iter().for_each(import_export);
}

fn import_export(release: &str) {
    let stored = unpack(release, "fjall");
    let recorded = stored.path().join("export");
    let repeated = stored.path().join("again");
    let cluster = Cluster::start(1, &[]);
    run_ok(cluster.command("import").arg(recorded.join("all.jsonl.gz")));
    fs::create_dir(&repeated).unwrap();
    run_ok(cluster.command("export").arg("--out").arg(repeated.join("all.jsonl.gz")));
    let lines = |folder: &Path| -> Vec<Value> {
        let text = run_ok(Command::new("gzip").arg("-dc").arg(folder.join("all.jsonl.gz")));
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };
    let found = lines(&repeated);
    let expected = lines(&recorded);
    assert_eq!(found.len(), expected.len());
    for (number, (found, expected)) in (1..).zip(found.iter().zip(&expected)) {
        assert_contains(found, expected, &format!("line {number}"));
    }
    let files = [repeated, recorded].map(|folder| folder.join("roost-files"));
    run_ok(Command::new("diff").arg("-r").args(files));
}
