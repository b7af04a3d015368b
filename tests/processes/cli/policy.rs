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
