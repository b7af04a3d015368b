//! Tests of `roost policy`.

use crate::node::Node;

#[test]
fn policies_are_shown_and_changed_one_by_one() {
    let node = Node::start();
    let shown = node.lines(&["policy"]);
    assert!(shown.contains(&"direct=anyone".to_owned()), "{shown:?}");
    let changed = node.lines(&["policy", "direct=contacts", "User-Rate=600"]);
    assert!(changed.contains(&"user_rate=600".to_owned()), "{changed:?}");
    let again = node.lines(&["policy", "user_rate=none"]);
    for kept in ["direct=contacts", "user_rate=none"] {
        assert!(again.contains(&kept.to_owned()), "{again:?}");
    }
    assert!(node.failure(&["policy", "directs=anyone"]).contains("direct"));
    assert!(node.failure(&["policy", "direct=everyone"]).contains("anyone"));
    assert!(node.lines(&["policy", "blocks=strict"]).contains(&"edits=writers".to_owned()));
    assert!(node.failure(&["policy", "blocks=basic"]).contains("no longer"));
}

#[test]
fn concurrent_changes_of_different_parts_of_a_setting_all_hold() {
    let node = Node::start();
    for round in 1..=5 {
        let settings: [(&[&str], [String; 2]); 3] = [
            (&["policy"], [format!("user_rate={round}00"), format!("connection_rate={round}00")]),
            (&["queue"], [format!("items={round}000"), format!("time={round}d")]),
            (&["backup", "schedule"], [format!("keep={round}"), format!("every={round}h")]),
        ];
        for (command, changes) in &settings {
            std::thread::scope(|scope| {
                for change in changes {
                    scope.spawn(|| node.lines(&[*command, &[change.as_str()]].concat()));
                }
            });
            let shown = node.lines(command);
            assert!(changes.iter().all(|change| shown.contains(change)), "{changes:?}: {shown:?}");
        }
    }
}

#[test]
fn the_preset_shows_its_changes_and_a_user_gets_limits_of_its_own() {
    let node = Node::start();
    node.lines(&["policy", "user_rate=60"]);
    let changes = node.lines(&["policy", "preset", "public"]).join("\n");
    assert!(changes.contains("profile_readers") && !changes.contains("user_rate"), "{changes}");
    assert!(node.lines(&["policy"]).contains(&"user_rate=60".to_owned()));
    assert!(!node.lines(&["policy", "preset", "public"]).join("\n").contains("user_"));
    assert!(node.failure(&["policy", "preset", "open"]).contains("public"));

    node.lines(&["user", "limits", "alice", "user_bytes_per_day=1GiB"]);
    let own = node.lines(&["user", "limits", "alice", "user_rate=6000"]);
    for expected in ["user_bytes_per_day=1073741824", "user_rate=6000", "connection_rate=none"] {
        assert!(own.contains(&expected.to_owned()), "{own:?}");
    }
    assert!(node.failure(&["user", "limits", "alice", "direct=anyone"]).contains("user_rate"));
    assert!(node.lines(&["user", "top"])[0].starts_with("USER"));
}
