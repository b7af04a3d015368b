//! Tests of oversized files, arguments and responses, and of log injection through names.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Stdio;
use std::thread;

use roost_backups::limits::{MAX_BUCKET_RESPONSE_BYTES, MAX_LISTING_PAGES};
use roost_config::limits::MAX_FILE_BYTES;
use roost_config::quote::is_control;
use roost_tools::limits::{MAX_RESPONSE_BYTES, MAX_TRACE_BYTES};
use tempfile::TempDir;

use crate::node::{Node, SETTINGS};
use crate::programs::{failure, roost_in, run};

/// Starts a server whose responses never end, and returns its address.
fn endless_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n");
            while stream.write_all(&[b' '; 16 * 1024]).is_ok() {}
        }
    });
    address
}

#[test]
fn a_file_past_its_limit_is_refused_by_name() {
    let folder = TempDir::new().unwrap();
    File::create(folder.path().join("huge")).unwrap().set_len(300 << 20).unwrap();
    let flags = ["--config", "--token-secrets", "--token-public-keys", "--tls-certificate"];
    let serve = flags.map(|flag| [&["serve"][..], &SETTINGS, &[flag, "huge"]].concat());
    let send = format!("send --token t --as a --to b --addr {} --ca huge hi", endless_server());
    let send = send.split(' ').collect();
    for arguments in serve.into_iter().chain([send]) {
        let why = failure(&run(folder.path(), &arguments));
        assert!(why.contains("huge") && why.contains(&MAX_FILE_BYTES.to_string()), "{why}");
    }
}

#[test]
fn an_error_quotes_only_an_excerpt() {
    let folder = TempDir::new().unwrap();
    let long = "a b ".repeat(100_000);
    for line in [format!("node_id = '{long}'"), format!("node_id = {long}")] {
        fs::write(folder.path().join("roost.toml"), format!("# Settings\n{line}\n")).unwrap();
        let why = failure(&run(folder.path(), &["serve"]));
        assert!(why.len() < 400 && why.contains("line 2") && why.contains("node_id"), "{why:.500}");
    }
    let user = format!("\u{1b}[2J{}", "x".repeat(100_000));
    let usage = run(folder.path(), &["send", "--to", &user, "hi"]);
    let why = String::from_utf8(usage.stderr).unwrap();
    assert_eq!(usage.status.code(), Some(2));
    assert!(why.len() < 400 && why.contains("--to") && !why.contains('\u{1b}'), "{why:.500}");
}

#[test]
fn an_endless_response_ends_the_command() {
    let (folder, address) = (TempDir::new().unwrap(), endless_server());
    for command in [&["policy"][..], &["user", "export", "ann"]] {
        let arguments = [command, &["--addr", &address, "--token", "t"]].concat();
        let why = failure(&run(folder.path(), &arguments));
        assert!(why.contains(&MAX_RESPONSE_BYTES.to_string()), "{why}");
    }
    let why = failed_listing(&address);
    assert!(why.contains(&MAX_BUCKET_RESPONSE_BYTES.to_string()), "{why}");
}

#[test]
fn an_endless_listing_ends_the_command() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        let page =
            "<ListBucketResult><NextContinuationToken>1</NextContinuationToken></ListBucketResult>";
        let response = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{page}", page.len());
        // The client may open a second connection while its first one is idle.
        for stream in listener.incoming().flatten() {
            let response = response.clone();
            thread::spawn(move || {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                for _ in lines.filter(String::is_empty) {
                    let _ = (&stream).write_all(response.as_bytes());
                }
            });
        }
    });
    let why = failed_listing(&address);
    assert!(why.contains(&format!("more than {MAX_LISTING_PAGES} pages")), "{why}");
}

#[test]
fn an_endless_trace_ends_the_command() {
    let folder = TempDir::new().unwrap();
    let mut replay = roost_in(folder.path());
    replay.args(["replay", "-", "--addr", &endless_server(), "--token", "t"]);
    let mut replay = replay.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut input = replay.stdin.take().unwrap();
    let line = format!("day\t10:00\tjoin\tann\t{}\n", "x".repeat(60_000));
    for _ in 0..2 * MAX_TRACE_BYTES / line.len() {
        if input.write_all(line.as_bytes()).is_err() {
            break;
        }
    }
    drop(input);
    let why = failure(&replay.wait_with_output().unwrap());
    assert!(why.contains(&MAX_TRACE_BYTES.to_string()), "{why}");
}

/// Why `roost backup list` fails with the bucket at this address.
fn failed_listing(address: &str) -> String {
    let folder = TempDir::new().unwrap();
    let mut list = roost_in(folder.path());
    list.args(["backup", "list", "s3://chat"]).envs([
        ("AWS_ENDPOINT", format!("http://{address}").as_str()),
        ("AWS_REGION", "test"),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "roost"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
    ]);
    failure(&list.output().unwrap())
}

#[test]
fn a_name_cannot_forge_a_line_of_the_audit_log() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("log");
    let mut command = roost_in(folder.path());
    command.stderr(File::create(&path).unwrap());
    let node = Node::start_logging(command, folder, "info", &[]);
    let token = node.lines(&["token", "--admin", "ann\nINFO forged\u{1b}[2J\u{202e}"]).remove(0);
    node.lines(&["policy", "user_rate=600", "--token", &token]);
    let _folder = node.stop();
    let log = fs::read_to_string(path).unwrap();
    let audit = log.lines().find(|line| line.contains("administrative change")).unwrap();
    assert!(audit.contains(r#"by="ann\nINFO forged\u{1b}[2J\u{202e}" method=PUT"#), "{audit}");
    assert!(
        log.lines().all(|line| !line.starts_with("INFO") && !line.contains(is_control)),
        "{log}"
    );
}
