//! Runs each procedure of the manual's page on leaks. The secret stops working, while logins and the console go on.

use std::fs;

use roost_client::Connection;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite;

use crate::harness::{Cluster, connected, eventually, output_text, roost};
use crate::repair::await_log_text;
use crate::{authority, programs};

const PAGE: &str = include_str!("../../docs/operations/leaks.md");

/// Runs a command on a node's machine, and returns its last line.
fn run(cluster: &Cluster, node: usize, command: &str) -> String {
    let output =
        roost().args(command.split(' ')).env("ROOST_DATA", cluster.data(node)).output().unwrap();
    assert!(output.status.success(), "{command}: {}", output_text(&output));
    String::from_utf8(output.stdout).unwrap().lines().last().unwrap_or_default().to_owned()
}

fn call(cluster: &Cluster, token: &str, request: &str, body: &Value) -> (u16, Value) {
    let (method, path) = request.split_once(' ').unwrap();
    let client = roost_outbound::builder().build().unwrap();
    let request =
        client.request(method.parse().unwrap(), format!("http://{}{path}", cluster.address(0)));
    cluster.run(async {
        let response = request.bearer_auth(token).json(body).send().await.unwrap();
        (response.status().as_u16(), response.json().await.unwrap_or_default())
    })
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}")).to_owned()
}

fn issue(cluster: &Cluster, by: &str) -> String {
    eventually("a token", || {
        let (_, issued) = call(cluster, by, "POST /v1/tokens", &json!({ "user": "alice" }));
        issued["token"].as_str().map(str::to_owned)
    })
}

fn open_console(cluster: &Cluster, flags: &str) -> String {
    let link = run(cluster, 0, &format!("open --console{flags}"));
    let secret = json!({ "secret": link.split_once("#k=").unwrap().1 });
    text(&call(cluster, "", "POST /v1/session", &secret).1["token"])
}

fn is_valid(cluster: &Cluster, token: &str) -> bool {
    call(cluster, token, "GET /v1/file-usage", &Value::Null).0 == 200
}

/// The requests that a user's token yields without a token: a file's URL, and a logout.
struct Offspring {
    url: String,
    logout: Value,
}

impl Offspring {
    fn of(cluster: &Cluster, token: &str) -> Self {
        let file = call(cluster, token, "POST /v1/files", &json!(token)).1["file"]["id"].take();
        let urls =
            call(cluster, token, "POST /v1/file-urls", &json!({ "files": [{ "id": file }] })).1;
        let connect = json!({ "token": token, "device": { "id": "phone", "kind": "app" }, "logout_key": true });
        let (mut socket, _) =
            tungstenite::connect(format!("ws://{}/v1/ws", cluster.address(0))).unwrap();
        socket.send(json!({ "id": 1, "connect": connect }).to_string().into()).unwrap();
        let answer: Value =
            serde_json::from_str(socket.read().unwrap().to_text().unwrap()).unwrap();
        let logout = json!({ "key": text(&answer["ok"]["logout_key"]) });
        Self { url: format!("GET {}", text(&urls["urls"][0])), logout }
    }

    fn statuses(&self, cluster: &Cluster) -> [u16; 2] {
        [
            call(cluster, "", &self.url, &Value::Null).0,
            call(cluster, "", "POST /v1/logout", &self.logout).0,
        ]
    }
}

/// Runs a section's commands on the first node, and checks that none of these tokens works, and that new ones do.
fn follow(cluster: &Cluster, section: &str, leaked: &[&str]) {
    assert!(leaked.iter().all(|token| is_valid(cluster, token)));
    let (_, rest) = PAGE.split_once(&format!("\n## {section}\n")).expect("the section exists");
    let block = rest.split("```").nth(1).expect("it has commands");
    for command in block.lines().filter_map(|line| line.strip_prefix("roost ")) {
        run(cluster, 0, command);
    }
    for token in leaked {
        assert!(!is_valid(cluster, token), "{token}");
    }
    let login = issue(cluster, &run(cluster, 0, "token shop --backend --scope tokens"));
    assert_eq!(Offspring::of(cluster, &login).statuses(cluster), [200, 200]);
    assert_eq!(call(cluster, &open_console(cluster, ""), "GET /v1/policies", &Value::Null).0, 200);
}

/// Waits until all nodes can enforce revocations.
fn activated(cluster: Cluster) -> Cluster {
    eventually("the newest version", || {
        cluster
            .ask(0, "POST", "/v1/revocations/names/nobody", &Value::Null)
            .is_some_and(|it| it.0 == 200)
    });
    cluster
}

fn one_node() -> Cluster {
    activated(Cluster::start(1, &[]))
}

#[test]
fn a_users_token() {
    let cluster = one_node();
    let (token, other) =
        (run(&cluster, 0, "token alice --ttl 3650d"), run(&cluster, 0, "token bob"));
    let offspring = Offspring::of(&cluster, &token);
    follow(&cluster, "A user's token", &[&token]);
    assert!(offspring.statuses(&cluster)[0] == 403 && is_valid(&cluster, &other));
}

#[test]
fn a_backends_token() {
    let cluster = one_node();
    let token = run(&cluster, 0, "token shop --backend --ttl 3650d");
    let (issued, other) =
        (issue(&cluster, &token), issue(&cluster, &run(&cluster, 0, "token other --backend")));
    let offspring = Offspring::of(&cluster, &issued);
    follow(&cluster, "A backend's token", &[&token, &issued]);
    assert!(offspring.statuses(&cluster)[0] == 403 && is_valid(&cluster, &other));
}

#[test]
fn an_administrators_token_with_or_without_a_name() {
    let cluster = one_node();
    let [named, unnamed] = ["token ops --admin", "token --admin --ttl 3650d"].map(|command| {
        let token = run(&cluster, 0, command);
        let console = open_console(&cluster, &format!(" --token {token}"));
        [issue(&cluster, &token), issue(&cluster, &console), console, token]
    });
    let offspring = Offspring::of(&cluster, &run(&cluster, 0, "token alice"));
    follow(&cluster, "An administrator's token", &named.each_ref().map(String::as_str));
    assert_eq!(offspring.statuses(&cluster), [403, 403]);
    assert!(unnamed.iter().all(|token| is_valid(&cluster, token)));
    run(&cluster, 0, "revoke roost-cli --file-urls --logout-keys");
    assert!(!unnamed.iter().any(|token| is_valid(&cluster, token)));
    assert!(is_valid(&cluster, &open_console(&cluster, "")));
}

/// Whether an invitation gets a new node its certificate.
fn admits_node(command: &str) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let arguments: Vec<_> = command.split(' ').skip(1).chain(["--no-start"]).collect();
    let output = programs::run(folder.path(), &arguments);
    assert!(
        output.status.success() || output_text(&output).contains("invitation"),
        "{}",
        output_text(&output)
    );
    output.status.success()
}

#[test]
fn a_node_invitation_ends_with_its_token_and_its_key_but_not_with_a_sign_out() {
    let cluster = one_node();
    let invite = |name: &str| {
        let token = run(&cluster, 0, &format!("token {name} --admin"));
        run(&cluster, 0, &format!("node invite --token {token}"))
    };
    for procedure in ["An administrator's token", "A node invitation", "A token key"] {
        let invitation = invite("ops");
        follow(&cluster, procedure, &[]);
        assert!(!admits_node(&invitation), "{procedure}");
    }
    let invitation = invite("other");
    run(&cluster, 0, "user sign-out other");
    run(&cluster, 0, "revoke ops");
    assert!(admits_node(&invitation));
}

#[test]
fn an_invitation_has_tls_and_the_audit_log_names_every_invitee() {
    let cluster = activated(Cluster::start(1, &["--advertise", "chat.example.org:7070"]));
    let users: Vec<_> = (0..200).map(|number| format!("{number:060}")).collect();
    let list = cluster.folder().join("crew.csv");
    fs::write(&list, format!("id\n{}", users.join("\n"))).unwrap();
    let last = run(&cluster, 0, &format!("user invite --csv {}", list.display()));
    assert!(last.contains(",https://chat.example.org:7070/chat#"), "{last}");
    eventually("the audit log has all", || {
        let log = cluster.log_output(0);
        users.iter().all(|user| log.contains(user)).then_some(())
    });
}

#[test]
fn a_token_key() {
    let cluster = one_node();
    let forged = run(&cluster, 0, "token anybody --admin --ttl 3650d");
    let (issued, console) = (issue(&cluster, &forged), open_console(&cluster, ""));
    let offspring = Offspring::of(&cluster, &issued);
    follow(&cluster, "A token key", &[&forged, &issued, &console]);
    assert_eq!(offspring.statuses(&cluster), [403, 403]);

    // The node's own key, which is now the cluster's last.
    let forged = run(&cluster, 0, "token anybody --admin");
    let kid = jsonwebtoken::decode_header(&forged).unwrap().kid.unwrap();
    run(&cluster, 0, &format!("keys retire {kid}"));
    assert!(!is_valid(&cluster, &forged));
    assert!(is_valid(&cluster, &issue(&cluster, &open_console(&cluster, ""))));
}

#[test]
fn the_keys_for_file_urls_and_logouts() {
    let cluster = one_node();
    let token = run(&cluster, 0, "token alice");
    let offspring = Offspring::of(&cluster, &token);
    follow(&cluster, "The keys for file URLs and logouts", &[]);
    assert!(offspring.statuses(&cluster) == [403, 403] && is_valid(&cluster, &token));
}

#[test]
fn a_nodes_certificate() {
    let mut cluster = activated(authority::start());
    follow(&cluster, "A node's certificate", &[]);
    // The harness then starts it with the keys from before the rotation.
    cluster.kill(2);
    fs::remove_dir_all(cluster.data(2).join("keys")).unwrap();
    cluster.restart(2);
    await_log_text(&cluster, 2, "invalid peer certificate");
}

#[test]
fn a_stolen_node() {
    let mut cluster = activated(authority::start());
    let old_ca = authority::key_file(&cluster, 2, "ca.crt").unwrap();
    let forged = run(&cluster, 2, "token anybody --admin --ttl 3650d");
    // Node 3 signs this one with its own key.
    let of_node = eventually("node 3 signs with its own key", || {
        let token = cluster.ask(2, "POST", "/v1/tokens", &json!({ "user": "bob" }))?.1["token"]
            .as_str()?
            .to_owned();
        (token.split('.').next() != forged.split('.').next()).then_some(token)
    });
    let issued = issue(&cluster, &forged);
    let offspring = Offspring::of(&cluster, &issued);
    cluster.kill(2);
    follow(&cluster, "A stolen node", &[&forged, &of_node, &issued]);
    assert_eq!(offspring.statuses(&cluster), [403, 403]);
    let mut options = authority::pinned_options(&cluster, 0, &old_ca);
    options.token = run(&cluster, 0, "token bob").into();
    assert!(cluster.run(Connection::open(&options)).is_err());
    options.trust = authority::pinned_options(
        &cluster,
        0,
        &authority::key_file(&cluster, 0, "ca.crt").unwrap(),
    )
    .trust;
    cluster.run(connected(&options));
}
