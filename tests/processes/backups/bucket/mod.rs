//! Backups in a real S3 server, SeaweedFS, behind a slow [proxy](faults) that breaks connections.

mod faults;

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_launcher::{Process, Signal, free_ports};
use serde_json::json;
use tempfile::TempDir;

use self::faults::{Fault, Proxy};
use super::chains::next_file;
use super::read;
use crate::harness::eventually;
use crate::node::{Node, http};
use crate::programs::{failure, roost_in};

/// Messages of 60 kB: an upload then has two parts, and takes longer than the stall limit.
const MESSAGES: usize = 140;

struct Server {
    _process: Process,
    _folder: TempDir,
    port: u16,
    proxy: Proxy,
}

impl Server {
    /// Starts it on loopback, with the bucket `chat`.
    fn start() -> Self {
        Self::with_bucket(&[])
    }

    /// `flags` are curl's, for the request that creates the bucket.
    fn with_bucket(flags: &[&str]) -> Self {
        let folder = TempDir::new().unwrap();
        // Signatures are checked; the test's own requests have none.
        let keys = [json!({ "accessKey": "roost", "secretKey": "secret" })];
        let identities = json!({ "identities": [
            { "name": "roost", "credentials": keys, "actions": ["Admin"] },
            { "name": "anonymous", "actions": ["Admin"] },
        ] });
        fs::write(folder.path().join("s3.json"), identities.to_string()).unwrap();
        let mut weed = Command::new("weed");
        weed.args(["server", "-dir=.", "-ip=127.0.0.1", "-s3", "-s3.config=s3.json"]);
        weed.args(["-master.telemetry=false", "-master.electionTimeout=1s", "-master.peers=none"]);
        weed.args(["-s3.port.iceberg=0", "-volume.minFreeSpace=0", "-master.volumeSizeLimitMB=64"]);
        weed.args(["-volume.max=32", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]);
        let ports = [(); 8].map(|()| free_ports(1));
        for (part, ports) in ["s3", "master", "volume", "filer"].iter().zip(ports.chunks(2)) {
            weed.arg(format!("-{part}.port={}", ports[0]));
            weed.arg(format!("-{part}.port.grpc={}", ports[1]));
        }
        let log = fs::File::create(folder.path().join("log")).unwrap();
        let process =
            Process::start(weed.current_dir(folder.path()).stdout(Stdio::null()).stderr(log))
                .unwrap();
        let (port, proxy) = (ports[0], Proxy::start(ports[0]));
        let server = Self { _process: process, _folder: folder, port, proxy };
        let create = [&["-X", "PUT"], flags].concat();
        eventually("there is a bucket", || server.ask(&create, "").is_some());
        // A new server holds up writes for 15 s while it creates volumes; only a small or a first one gets through.
        let body = "x".repeat(100_000);
        for name in ["/first", "/second"] {
            eventually("it stores", || server.ask(&["-X", "PUT", "-d", &body], name).is_some());
        }
        server
    }

    fn ask(&self, flags: &[&str], path: &str) -> Option<String> {
        let mut curl = Command::new("curl");
        curl.args(["-sf", "--noproxy", "*"]).args(flags);
        let output =
            curl.arg(format!("http://127.0.0.1:{}/chat{path}", self.port)).output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    fn unfinished_uploads(&self) -> usize {
        self.ask(&[], "?uploads").unwrap().matches("<UploadId>").count()
    }

    /// A `roost` command with only this server's `AWS_*` variables, so that the S3 library contacts no other host.
    fn roost(&self, folder: &Path) -> Command {
        let mut command = roost_in(folder);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("AWS_")) {
            command.env_remove(name);
        }
        command.env("AWS_ENDPOINT", format!("http://127.0.0.1:{}", self.proxy.port));
        command.envs([("AWS_ACCESS_KEY_ID", "roost"), ("AWS_SECRET_ACCESS_KEY", "secret")]);
        command.envs([("AWS_ALLOW_HTTP", "true"), ("AWS_TIMEOUT", "2s"), ("NO_PROXY", "*")]);
        command
    }

    fn run(&self, folder: &Path, arguments: &[&str]) -> Output {
        self.roost(folder).args(arguments).output().unwrap()
    }

    fn stdout(&self, folder: &Path, arguments: &[&str]) -> String {
        let output = self.run(folder, arguments);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }
}

/// Sends texts that do not compress.
pub(crate) fn fill(node: &Node, messages: usize, prefix: &str) {
    let mut rng = StdRng::seed_from_u64(1);
    let letter = |_| char::from(rng.random_range(b'0'..=b'z'));
    let block: String = (0..60_000).map(letter).collect();
    let token = node.lines(&["token", "--admin"]).remove(0);
    for n in 0..messages {
        let (body, id) = (format!("{prefix}{}{}", &block[n..], &block[..n]), rand::random::<u64>());
        let send = json!({ "send": { "to": "bob", "client_id": id.to_string(), "body": body } });
        let response = http(node, "POST /v1/users/alice/requests", &token, &send.to_string());
        assert!(response.contains(" 200 "), "{response}");
    }
}

#[test]
#[ignore = "needs SeaweedFS's `weed`, from conda-forge"]
fn transfers_survive_a_bad_network_and_leave_no_unfinished_upload() {
    let (server, folder) = (Server::start(), TempDir::new().unwrap());
    let node = Node::start_with_command(server.roost(folder.path()), folder, &[]);
    let (here, proxy) = (node.folder.path(), &server.proxy);
    fill(&node, MESSAGES, "");

    proxy.inject(&[
        ("?uploads", Fault::LoseResponse),
        ("partNumber=1", Fault::Drop),
        ("partNumber=1", Fault::Answer(500)),
        ("partNumber=2", Fault::Hang),
        ("?uploadId", Fault::LoseResponse),
    ]);
    let output = server.stdout(here, &["backup", "s3://chat/p"]);
    assert!(output.starts_with("s3://chat/p/roost-"), "{output}");
    assert_eq!(server.unfinished_uploads(), 0);

    // Only a download that resumes gets past all of these.
    proxy.inject(&[Fault::Drop, Fault::Hang, Fault::Drop, Fault::Drop].map(|it| (".backup", it)));
    let new = TempDir::new().unwrap();
    server.stdout(new.path(), &["restore", "s3://chat/p"]);
    assert_eq!(read(&Node::start_in(new)).len(), MESSAGES);

    proxy.inject(&[("partNumber=2", Fault::Answer(403))]);
    let why = failure(&server.run(here, &["backup", "s3://chat/p"]));
    assert!(why.contains("permission denied"), "{why}");
    assert_eq!(server.unfinished_uploads(), 0);

    proxy.inject(&[("partNumber=1", Fault::Hang)]);
    let mut backup = Process::start(server.roost(here).args(["backup", "s3://chat/p"])).unwrap();
    eventually("it uploads", || proxy.is_done());
    assert_eq!(server.unfinished_uploads(), 1);
    assert_eq!(backup.stop(Signal::INT).unwrap().code(), Some(130));
    assert_eq!(server.unfinished_uploads(), 0);

    proxy.inject(&[("partNumber=1", Fault::Hang)]);
    node.lines(&["backup", "schedule", "to=s3://chat/p"]);
    eventually("the node uploads", || proxy.is_done());
    let folder = node.stop();
    assert_eq!(server.unfinished_uploads(), 0);
    assert_eq!(server.stdout(folder.path(), &["backup", "list", "s3://chat/p"]).lines().count(), 2);
}

#[test]
#[ignore = "needs SeaweedFS's `weed`, from conda-forge"]
fn a_schedule_sees_only_its_own_prefix_and_wrong_settings_are_named() {
    let (server, folder) = (Server::start(), TempDir::new().unwrap());
    let node = Node::start_with_command(server.roost(folder.path()), folder, &[]);
    let here = node.folder.path();
    let count = |location| server.stdout(here, &["backup", "list", location]).lines().count() - 1;
    for location in ["p", "p", "p/staging", "p/staging", "p2"] {
        server.stdout(here, &["backup", &format!("s3://chat/{location}")]);
    }
    next_file(&node, "last: ", &["to=s3://chat/p", "keep=2", "log=1h", "encrypt=yes"]);
    next_file(&node, "last log: ", &["log=2h"]);
    assert_eq!(["s3://chat/p", "s3://chat/p/staging", "s3://chat/p2"].map(count), [3, 2, 1]);
    assert!(server.stdout(here, &["backup", "verify", "s3://chat/p/"]).contains("1 log parts"));

    assert!(node.failure(&["backup", "schedule", "to=s3://missing/p"]).contains("NoSuchBucket"));
    for (name, value, expected) in [
        ("AWS_ALLOW_HTTP", "", "AWS_ALLOW_HTTP=true"),
        ("AWS_SECRET_ACCESS_KEY", "wrong", "SignatureDoesNotMatch"),
        ("AWS_TIMEOUT", "1M", "1min"),
    ] {
        let list =
            server.roost(here).env(name, value).args(["backup", "list", "s3://chat/p"]).output();
        let why = failure(&list.unwrap());
        assert!(why.contains(expected), "{why}");
    }
}

#[test]
#[ignore = "needs SeaweedFS's `weed`, from conda-forge"]
fn a_schedule_in_a_bucket_with_object_lock_is_restored() {
    let server = Server::with_bucket(&["-H", "x-amz-bucket-object-lock-enabled: true"]);
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    server.ask(&["-X", "PUT", "-d", lock], "?object-lock").unwrap();
    let folder = TempDir::new().unwrap();
    let node = Node::start_with_command(server.roost(folder.path()), folder, &[]);
    let here = node.folder.path();
    server.stdout(here, &["backup", "s3://chat/p"]);
    fill(&node, MESSAGES, "");
    next_file(&node, "last: ", &["to=s3://chat/p", "keep=1", "log=1h"]);
    fill(&node, 1, "");
    next_file(&node, "last log: ", &["log=2h"]);
    assert!(server.stdout(here, &["backup", "verify", "s3://chat/p"]).contains("1 log parts"));

    let versions = server.ask(&[], "?versions&prefix=p/roost-").unwrap();
    let stored: Vec<_> = versions.split("<Version>").skip(1).collect();
    assert!(stored.len() >= 3, "{versions}");
    for version in stored {
        let [key, id] = ["<Key>", "<VersionId>"]
            .map(|tag| version.split_once(tag).unwrap().1.split_once('<').unwrap().0);
        assert_eq!(server.ask(&["-X", "DELETE"], &format!("/{key}?versionId={id}")), None, "{key}");
    }
    let new = TempDir::new().unwrap();
    server.stdout(new.path(), &["restore", "s3://chat/p"]);
    assert_eq!(read(&Node::start_in(new)).len(), MESSAGES + 1);
}
