//! A cluster obtains a certificate from Debian's `pebble`, a test ACME server that performs real validation.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use roost_launcher::{Process, free_ports};
use serde_json::json;
use tempfile::TempDir;

use crate::harness::{Cluster, eventually, roost};

const DOMAIN: &str = "chat.example.org";

/// Processes that end with the test.
struct ChildProcesses(Vec<Process>);

impl ChildProcesses {
    fn start(&mut self, command: &mut Command) {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.0.push(Process::start(command).expect("Debian's pebble is installed"));
    }
}

/// Makes nodes trust the authority through the system's trust store.
fn wrapper_trusting(folder: &Path, certificate: &Path) -> std::path::PathBuf {
    let script = folder.join("roost");
    let program = roost().get_program().display().to_string();
    let text =
        format!("#!/bin/sh\nSSL_CERT_FILE={} exec {program} \"$@\"\n", certificate.display());
    fs::write(&script, text).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    script
}

#[test]
#[ignore = "needs pebble"]
fn a_cluster_gets_a_certificate_and_all_nodes_show_it() {
    let folder = TempDir::new().unwrap();
    let path = |name: &str| folder.path().join(name);
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(path("cert.pem"), own.cert.pem()).unwrap();
    fs::write(path("key.pem"), own.signing_key.serialize_pem()).unwrap();

    let [directory, management, names, dns_management] = [(); 4].map(|()| free_ports(1));
    let settings = [
        "--acme-domains",
        // More names than are validated at a time, and one as people may type it.
        &(1..14).fold("Chat.Example.org.".to_owned(), |all, n| format!("{all},n{n}.example.org")),
        "--acme-directory",
        &format!("https://localhost:{directory}/dir"),
    ];
    let program = wrapper_trusting(folder.path(), &path("cert.pem"));
    let cluster = Cluster::start_program(Some(&program), 3, &settings);

    // Pebble validates at one fixed node, regardless of which is the leader.
    let configuration = json!({ "pebble": {
        "listenAddress": format!("127.0.0.1:{directory}"),
        "managementListenAddress": format!("127.0.0.1:{management}"),
        "certificate": path("cert.pem"), "privateKey": path("key.pem"),
        "httpPort": 1, "tlsPort": cluster.address(1).port(),
    }});
    fs::write(path("pebble.json"), configuration.to_string()).unwrap();
    let mut helpers = ChildProcesses(Vec::new());
    helpers.start(Command::new("pebble-challtestsrv").args([
        "-dns01",
        &format!("127.0.0.1:{names}"),
        "-management",
        &format!("127.0.0.1:{dns_management}"),
        "-defaultIPv6=",
        "-http01=",
        "-https01=",
        "-tlsalpn01=",
    ]));
    helpers.start(
        Command::new("pebble")
            .env("PEBBLE_VA_NOSLEEP", "1")
            // Three intermediates of 2,477 bytes follow Let's Encrypt's leaf; these are longer.
            .env("PEBBLE_CHAIN_LENGTH", "4")
            .arg("-config")
            .arg(path("pebble.json"))
            .args(["-strict", "-dnsserver", &format!("127.0.0.1:{names}")]),
    );

    let insecure_client =
        roost_outbound::builder().tls_danger_accept_invalid_certs(true).build().unwrap();
    let root = eventually("the authority's root", || {
        let url = format!("https://localhost:{management}/roots/0");
        cluster.run(async { insecure_client.get(url).send().await.ok()?.bytes().await.ok() })
    });
    let root = reqwest::Certificate::from_pem(&root).unwrap();
    for node in 0..3 {
        let address = cluster.address(node);
        let browser = roost_outbound::builder()
            .add_root_certificate(root.clone())
            .resolve(DOMAIN, address)
            .build()
            .unwrap();
        let url = format!("https://{DOMAIN}:{}/healthz", address.port());
        eventually("the node shows the certificate", || {
            cluster.run(async { browser.get(&url).send().await.ok().map(drop) })
        });
    }
}
