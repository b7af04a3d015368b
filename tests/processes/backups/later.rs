//! A restore to an earlier state keeps the accesses ended that later backups record.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{names, timestamp_after};
use crate::node::{Node, http};
use crate::programs::stdout;

fn call(node: &Node, request: &str, token: &str, body: &Value) -> Value {
    let response = http(node, request, token, &body.to_string());
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
}

fn token(node: &Node, arguments: &[&str]) -> String {
    node.lines(&[&["token"], arguments].concat()).pop().unwrap()
}

#[test]
fn later_sign_outs_suspensions_removals_and_revocations_are_applied() {
    let (node, backups) = (Node::start(), TempDir::new().unwrap());
    let folder = backups.path().to_str().unwrap();
    let admin = token(&node, &["--admin"]);
    let users = ["kept", "out", "phone", "suspended", "pardoned", "deleted", "removed", "banned"];
    let group = json!({ "kind": "group", "key": "all", "members": users });
    let group = call(&node, "POST /v1/conversations", &admin, &group)["conversation"].take();
    let group = format!("/v1/conversations/{}", group.as_str().unwrap());
    let mut tokens = Vec::from(users.map(|user| (user, token(&node, &[user, "--device=a"]))));
    let shop = token(&node, &["shop", "--backend"]);
    let issued = call(&node, "POST /v1/tokens", &shop, &json!({ "user": "kept" }));
    tokens.push(("issued", issued["token"].as_str().unwrap().to_owned()));
    crate::harness::eventually("both keys are published", || {
        call(&node, "GET /v1/token-keys", &admin, &json!({}))["keys"].get(1).map(drop)
    });
    node.lines(&["backup", folder]);
    let first = backups.path().join(&names(backups.path())[0]);
    let moment = timestamp_after(first.to_str().unwrap());

    for command in [
        "user sign-out out",
        "user sign-out phone --device=a",
        "user suspend suspended",
        "user suspend pardoned",
        "user unsuspend pardoned",
        "user delete deleted",
        "revoke shop",
    ] {
        node.lines(&Vec::from_iter(command.split(' ')));
    }
    for request in [format!("DELETE {group}/members/removed"), format!("PUT {group}/banned/banned")]
    {
        let answer = call(&node, &request, &admin, &json!({}));
        assert!(answer["error"].is_null(), "{answer}");
    }
    node.lines(&["backup", folder, "--since-last"]);

    let restore = |arguments: &[&str]| {
        let new = TempDir::new().unwrap();
        stdout(new.path(), &[&["restore"], arguments].concat());
        let restored = Node::start_in(new);
        restored.lines(&["check"]);
        let is_valid =
            |token| call(&restored, "GET /v1/files", token, &json!({}))["error"].is_null();
        let valid = tokens.iter().filter(|(_, token)| is_valid(token)).map(|(name, _)| *name);
        let members = call(
            &restored,
            &format!("GET {group}/members"),
            &token(&restored, &["--admin"]),
            &json!({}),
        );
        let members =
            users.into_iter().filter(|user| !members.to_string().contains(&format!("\"{user}\"")));
        (valid.collect::<Vec<_>>().join(" "), members.collect::<Vec<_>>().join(" "))
    };
    let valid = "kept pardoned removed banned".to_owned();
    assert_eq!(
        restore(&[folder, "--until", &moment]),
        (valid.clone(), "removed banned".to_owned())
    );
    assert_eq!(restore(&[first.to_str().unwrap(), "--undo-removals"]), (valid, String::new()));

    // Only a later full backup has this.
    node.lines(&["keys", "retire"]);
    node.lines(&["backup", folder]);
    assert_eq!(restore(&[first.to_str().unwrap()]).0, "");
}
