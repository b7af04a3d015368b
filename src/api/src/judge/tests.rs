//! The model on made-up clusters of three voters, of which node 1 leads.

use serde_json::{Value, json};

use super::*;

/// A node's status and evidence.
type Node = (NodeStatus, Evidence);

fn node(id: u64) -> Node {
    let member = |id: u64| json!({ "client_addr": format!("a:{id}"), "peer_addr": format!("p:{id}"), "voter": true });
    let status = json!({
        "node": id, "role": if id == 1 { "leader" } else { "follower" }, "leader": 1, "term": 2, "last_log": 9,
        "committed": 9, "applied": 9, "ready": true, "digest": { "applied": 9, "value": "aa" },
        "nodes": { "1": member(1), "2": member(2), "3": member(3) },
    });
    let data_flag = format!(" --data /{id}");
    let evidence = Evidence { node: id, data_flag, is_current: true, ..Evidence::default() };
    (serde_json::from_value(status).unwrap(), evidence)
}

fn with((status, evidence): Node, fields: Value) -> Node {
    let mut all = serde_json::to_value(status).unwrap();
    all.as_object_mut()
        .unwrap()
        .extend(serde_json::from_value::<serde_json::Map<_, _>>(fields).unwrap());
    (serde_json::from_str(&all.to_string()).unwrap(), evidence)
}

fn cut(node: Node, peers: &[u64]) -> Node {
    let peers = peers.iter().map(|id| (id.to_string(), json!({ "reached": false })));
    with(node, json!({ "peers": peers.collect::<serde_json::Map<_, _>>() }))
}

fn warning(code: &str) -> Value {
    json!({ "code": code, "message": "it is so", "action": "Act", "unhealthy": true })
}

/// A node that reaches no other one, and serves nobody.
fn alone(id: u64) -> Node {
    let others: Vec<u64> = (1..=3).filter(|other| *other != id).collect();
    let fields =
        json!({ "ready": false, "leader": null, "warnings": [warning("voter_not_serving")] });
    let (status, evidence) = with(cut(node(id), &others), fields);
    (status, Evidence { is_current: false, ..evidence })
}

fn report((status, evidence): &Node) -> Report<'_> {
    Report {
        node: Some(status.node),
        status: Some(status),
        evidence: Some(evidence),
        ..Report::default()
    }
}

fn silent(id: u64) -> Report<'static> {
    Report { node: Some(id), address: "a:9", ..Report::default() }
}

fn judged(nodes: &[Node]) -> Verdict {
    judge(&nodes.iter().map(report).collect::<Vec<_>>())
}

fn found(verdict: &Verdict) -> Vec<(&str, &[u64])> {
    verdict.findings.iter().flatten().map(|it| (it.code.as_str(), it.nodes.as_slice())).collect()
}

#[test]
fn any_one_node_knows_that_a_healthy_cluster_is_healthy() {
    for verdict in [judged(&[node(2)]), judged(&[1, 2, 3].map(node))] {
        assert_eq!((verdict.sends, verdict.code.as_str(), &verdict.next), (true, "ok", &None));
        assert_eq!(found(&verdict), []);
    }
}

#[test]
fn a_stopped_node_is_one_finding_and_replacing_it_is_the_last_resort() {
    let nodes = [cut(node(1), &[3]), cut(node(2), &[3])];
    let verdict = judge(&[report(&nodes[0]), report(&nodes[1]), silent(3)]);
    assert_eq!(found(&verdict), [("node_down", &[3][..])]);
    assert_eq!(
        (verdict.sends, verdict.node, verdict.next.as_deref()),
        (true, Some(3), Some("roost status"))
    );
    assert_eq!(verdict.last_resort.unwrap().command, "roost node replace 3 --data /1");
    // A follower says so too, but the leader's word counts for more.
    let follower = judged(&nodes[1..]);
    assert_eq!(found(&follower), [("node_down", &[3][..])]);
    assert!(follower.rank < judged(&[node(1)]).rank);
}

#[test]
fn without_a_quorum_the_next_step_is_at_a_stopped_node() {
    let survivor = alone(2);
    let verdict = judge(&[silent(1), report(&survivor), silent(3)]);
    assert_eq!(found(&verdict), [("no_quorum", &[1, 3][..])]);
    assert_eq!(
        (verdict.sends, verdict.node, verdict.next.as_deref()),
        (false, Some(1), Some("roost status"))
    );
    let last = verdict.last_resort.unwrap();
    assert_eq!((last.command.as_str(), last.node), ("roost recover --data /2", 2));
}

#[test]
fn a_moved_cluster_is_told_its_addresses_and_not_to_recover() {
    let nodes = [1, 2, 3].map(|id| {
        let mut moved = alone(id);
        moved.0.nodes.get_mut(&id).unwrap().client_addr = format!("b:{id}");
        moved
    });
    // Nodes of 0.1.5 give no evidence, and each advises a recovery.
    let told = Verdict::new(Weight::NoQuorum, "no_quorum", "").advise("", "roost recover");
    let released =
        nodes.each_ref().map(|it| Report { evidence: None, verdict: Some(&told), ..report(it) });
    for verdict in [judged(&nodes), judge(&released)] {
        assert_eq!(found(&verdict), [("peers_unreachable", &[1, 2][..])]);
        assert!(verdict.reason.contains("node 1 has moved from a:1 to b:1"), "{verdict:?}");
        assert!(verdict.advice.contains("--peers") && !format!("{verdict:?}").contains("recover"));
    }
}

#[test]
fn a_full_disk_has_a_command_for_its_own_machine() {
    let full = json!({ "room": { "used": 9, "most": 9 } });
    let mut nodes = [node(1), with(node(2), full.clone()), node(3)];
    for (_, evidence) in &mut nodes {
        evidence.full_node = Some(2);
    }
    for (nodes, next) in [(&nodes[..], "roost check --data /2"), (&nodes[2..], "roost check")] {
        let verdict = judged(nodes);
        assert_eq!(found(&verdict), [("disk_full", &[2][..])]);
        assert_eq!(
            (verdict.sends, verdict.node, verdict.next.as_deref()),
            (false, Some(2), Some(next))
        );
    }
    let unfit =
        json!({ "role": "replica", "ready": false, "warnings": [warning("replica_not_serving")] });
    let verdict = judged(&[node(1), with(with(node(3), full), unfit)]);
    assert_eq!((verdict.sends, found(&verdict)), (true, vec![("disk_full", &[3][..])]));
}

#[test]
fn nodes_below_the_floor_name_the_upgrade() {
    let mut nodes = [1, 2, 3].map(node);
    for (status, evidence) in &mut nodes {
        (status.ready, evidence.awaits_upgrade) = (Some(false), true);
    }
    let verdict = judged(&nodes);
    assert_eq!((verdict.sends, verdict.code.as_str()), (false, "upgrade_pending"));
    assert_eq!(verdict.next.as_deref(), Some("roost upgrade check"));
}

#[test]
fn a_rebuild_stops_sends_only_at_the_leader() {
    for (id, sends) in [(1, false), (2, true)] {
        let mut nodes = [1, 2, 3].map(node);
        let (status, evidence) = &mut nodes[id - 1];
        (status.ready, evidence.is_rebuilding) = (Some(false), true);
        let verdict = judged(&nodes);
        assert_eq!(
            (verdict.sends, found(&verdict)),
            (sends, vec![("rebuilding", &[id as u64][..])])
        );
        assert!(!judged(&nodes[id - 1..id]).sends);
    }
}

#[test]
fn what_follows_from_a_cause_is_no_finding() {
    let hung = with(node(3), json!({ "ready": false, "warnings": [warning("disk_hung")] }));
    assert_eq!(found(&judged(&[node(1), node(2), hung])), [("disk_hung", &[3][..])]);

    let isolated = judged(&[cut(node(1), &[3]), cut(node(2), &[3]), alone(3)]);
    assert_eq!((found(&isolated), &isolated.last_resort), (vec![("node_down", &[3][..])], &None));

    let link = judged(&[node(1), cut(node(2), &[3]), cut(node(3), &[2])]);
    assert_eq!((link.code.as_str(), found(&link)), ("ok", vec![("peers_unreachable", &[3][..])]));

    let transfer = json!({ "code": "state_transfer", "message": "half", "action": "Wait", "unhealthy": false, "node": 3 });
    let repair = judged(&[with(cut(node(1), &[3]), json!({ "warnings": [transfer] }))]);
    assert_eq!((found(&repair), &repair.last_resort), (vec![("node_down", &[3][..])], &None));
    assert!(repair.reason.ends_with("node 1: half"), "{repair:?}");
}

#[test]
fn a_node_without_raft_speaks_for_itself() {
    let phase =
        Verdict::new(Weight::Phase, "repairing", "it repairs").advise("Wait", "roost status");
    let phase = Verdict { node: Some(3), ..phase };
    let (leader, busy) = (cut(node(1), &[3]), Report { verdict: Some(&phase), ..silent(3) });
    assert_eq!(found(&judge(std::slice::from_ref(&busy))), [("repairing", &[3][..])]);
    let verdict = judge(&[report(&leader), busy]);
    assert_eq!(found(&verdict), [("node_down", &[3][..])]);
    assert_eq!((verdict.reason.as_str(), verdict.last_resort), ("it repairs", None));
}

#[test]
fn a_warning_of_several_nodes_is_one_finding_with_its_command() {
    let nodes = [1, 2].map(|id| with(node(id), json!({ "warnings": [warning("push_failing")] })));
    let verdict = judged(&nodes);
    assert_eq!(found(&verdict), [("push_failing", &[1, 2][..])]);
    let finding = &verdict.findings.unwrap()[0];
    assert_eq!(
        (finding.severity, finding.next.as_str()),
        (Severity::Failure, "roost push status --data /1")
    );
}

#[test]
fn each_condition_of_a_status_has_its_code_and_severity() {
    let time =
        json!({ "clock": "contradicted", "ahead_ms": -90_000, "stamped_ms": 1, "settled_ms": 1 });
    let room = json!({ "used": 90 << 20, "most": 100 << 20 });
    let backups = |state: &str| json!({ "applied": 10, "backups": { "state": state } });
    for (fields, code, severity, words) in [
        (json!({ "time": time }), "clock_wrong", Severity::Degraded, "90 s behind"),
        (json!({ "room": room }), "disk_low", Severity::Degraded, "90 of 100 MiB"),
        (
            json!({ "room": room, "eviction_blocked": "other_files" }),
            "eviction_blocked",
            Severity::Degraded,
            "evicted: why",
        ),
        (json!({ "alarm": "they differ" }), "states_differ", Severity::Degraded, "they differ"),
        (
            json!({ "digest": { "applied": 9, "value": "bb" } }),
            "states_differ",
            Severity::Degraded,
            "nodes 1 and 2",
        ),
        (json!({ "outdated_nodes": [3] }), "outdated", Severity::Degraded, "node 3"),
        (json!({ "removed": "gone" }), "removed", Severity::Degraded, "gone"),
        (json!({ "ready": false }), "catching_up", Severity::Degraded, "node 2"),
        (json!({ "committed": 30_009 }), "node_behind", Severity::Warning, "30000 entries"),
        (json!({ "version": "9" }), "versions_differ", Severity::Info, "9"),
        (backups("failing"), "backups_failing", Severity::Degraded, "fail"),
        (backups("paused"), "backups_paused", Severity::Warning, "paused"),
        (backups("pending"), "backups_pending", Severity::Info, "yet"),
    ] {
        let (leader, other) = (node(1), with(node(2), fields));
        let eviction_obstacle = other.0.eviction_blocked.map(|_| "why".to_owned());
        let other = Report { is_short_of_space: true, eviction_obstacle, ..report(&other) };
        let findings = judge(&[report(&leader), other]).findings.unwrap();
        let [finding] = &findings[..] else { panic!("{code}: {findings:?}") };
        assert_eq!((finding.code.as_str(), finding.severity), (code, severity));
        assert!(finding.reason.contains(words), "{finding:?}");
    }
}
