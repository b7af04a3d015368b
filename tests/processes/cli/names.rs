//! Commands confirm only what they did, and name people and near matches.

use std::fs;

use crate::node::{Node, http};

/// A successful command's output and its notes.
fn said(node: &Node, arguments: &[&str]) -> (String, String) {
    let output = node.run(arguments);
    assert!(output.status.success(), "{output:?}");
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).into()
}

#[test]
fn a_command_on_an_unknown_user_device_or_conversation_says_so_and_who_may_be_meant() {
    let node = Node::start();
    let folder = tempfile::tempdir().unwrap();
    let list = folder.path().join("crew.csv");
    fs::write(&list, "Crew,,,\nBadge,Name,Surname,Cabin\nU061,Maria,Lopez,3\n").unwrap();
    let invite = ["user", "invite", "--csv", list.to_str().unwrap()];
    assert!(node.failure(&invite).contains(r#""Badge", "Name", "Surname", "Cabin""#));
    let (_, notes) = said(&node, &[&invite[..], &["--id-column", "badge"]].concat());
    assert!(
        notes.contains(r#"IDs from "Badge"; names from "Name", "Surname"; ignored: "Cabin""#),
        "{notes}"
    );
    assert!(node.lines(&["user", "invitations"])[1].ends_with("\"Maria Lopez\""));

    for command in ["suspend", "sign-out"] {
        let (output, notes) = said(&node, &["user", command, "maria"]);
        assert!(
            output.is_empty() && notes.contains("no user maria. Did you mean Maria Lopez (U061)?"),
            "{notes}"
        );
    }
    assert_eq!(
        node.lines(&["user", "unsuspend", "maria"]),
        ["maria may connect"],
        "it took effect"
    );
    assert!(said(&node, &["user", "unsuspend", "U061"]).1.contains("was not suspended"));

    node.lines(&["tail", "--as", "U061", "--device", "tablet", "--once"]);
    assert!(node.lines(&["user", "devices", "U061"])[1].starts_with("tablet "));
    let (output, notes) = said(&node, &["user", "sign-out", "U061", "--device", "phone"]);
    assert!(
        output.is_empty()
            && notes.contains("no device phone")
            && notes.contains("signed in: tablet"),
        "{notes}"
    );
    assert_eq!(
        node.lines(&["user", "sign-out", "U061"]),
        ["Maria Lopez (U061) is signed out on all devices"]
    );
    assert!(node.lines(&["user", "devices", "U061"])[1].ends_with("signed-out"));

    let group = node.lines(&["group", "create", "--as", "ann", "--name", "Lunch"]).pop().unwrap();
    assert!(node.failure(&["group", "add", &group, "U061", "lopez"]).contains("--new"));
    assert_eq!(node.lines(&["group", "members", &group]).len(), 2, "nobody was added");
    assert!(said(&node, &["group", "remove", &group, "U061"]).1.contains("was not a member"));
    let notes = String::from_utf8(node.run(&["group", "add", "lunch", "U061"]).stderr).unwrap();
    assert!(notes.contains(&format!("Did you mean Lunch ({group})?")), "{notes}");
}

#[test]
fn commands_on_thousands_of_users_work_in_pages_and_count_those_who_were_not_members() {
    let node = Node::start();
    let requests = || -> u64 {
        let metrics = http(&node, "GET /metrics", "", "");
        let counts = metrics.lines().filter(|line| line.starts_with("roost_http_requests_total"));
        counts.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    };
    let group = node.lines(&["group", "create", "--as", "ann"]).pop().unwrap();
    let users: Vec<_> = (0..2_600).map(|number| format!("u{number}")).collect();
    let users: Vec<_> = users.iter().map(String::as_str).collect();

    let before = requests();
    let added = node.lines(&[&["group", "add", "--new", &group], &users[..2_500]].concat());
    assert_eq!(added, [format!("{group} has 2501 members")]);
    let (output, notes) = said(&node, &[&["group", "remove", &group], &users[1_000..]].concat());
    assert_eq!(output.trim(), format!("{group} has 1001 members"));
    assert!(notes.contains("100 of 1600 users were not members"), "{notes}");
    assert!((5..20).contains(&(requests() - before)));

    node.lines(&["export"]);
    assert!(requests() - before < 150);
}

#[test]
fn a_large_groups_members_are_all_listed() {
    let node = Node::start();
    let group = node.lines(&["group", "create", "--as", "ann"]).pop().unwrap();
    let users: Vec<_> = (0..5_600).map(|number| format!("u{number:04}")).collect();
    let users: Vec<_> = users.iter().map(String::as_str).collect();
    node.lines(&[&["group", "add", "--new", &group], &users[..]].concat());

    let rows = node.lines(&["group", "members", &group]);
    assert!(rows[2..].iter().map(|row| &row[..5]).eq(users));
    let line = node.lines(&["group", "members", &group, "--json"]).pop().unwrap();
    let found: serde_json::Value = serde_json::from_str(&line).unwrap();
    assert_eq!(found["members"][5_600]["user"], "u5599");
    assert_eq!(found["more"], false);
}
