//! Short `roost bench` runs against one node. Only the presence of results is checked.

use serde_json::Value;

use crate::node::Node;

/// A run of half a second among few users.
const SHORT_RUN_ARGS: [&str; 9] = [
    "bench",
    "--json",
    "--users=60",
    "--concurrency=8",
    "--connections=4",
    "--warmup=0.1",
    "--seconds=0.5",
    "--data=roost-data",
    "--label=test",
];

fn bench(node: &Node, arguments: &[&str]) -> Value {
    let lines = node.lines(&[&SHORT_RUN_ARGS[..], arguments].concat());
    assert_eq!(lines.len(), 1, "{lines:?}");
    serde_json::from_str(&lines[0]).unwrap()
}

#[test]
fn a_short_run_over_any_transport_reports_rates_latencies_and_costs() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    for transport in [&[][..], &["--websocket"], &["--http"]] {
        let run = bench(&node, transport);
        assert_eq!((&run["errors"], &run["first_error"]), (&0.into(), &Value::Null), "{run}");
        for figure in
            ["sends_per_s", "refs_per_s", "rss_mb", "rss_peak_mb", "server_cpu_us_per_send"]
        {
            assert!(run[figure].as_f64().unwrap() > 0.0, "{figure}: {run}");
        }
        for figure in ["mean_us", "p50_us", "p99_us", "p999_us", "max_us", "count"] {
            assert!(run["lat"][figure].as_f64().unwrap() > 0.0, "{figure}: {run}");
        }
        assert!(run["disk_bytes_per_send"].is_number() && run["cpu_servers_pct"][0].is_number());
        assert_eq!(
            (&run["label"], &run["group"], &run["c"]),
            (&"test".into(), &"mix".into(), &8.into())
        );
    }
}

#[test]
fn open_loop_sends_keep_their_rate() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let run = bench(&node, &["--rate=200"]);
    assert_eq!((&run["errors"], &run["rate"]), (&0.into(), &200.0.into()), "{run}");
    // Twenty are due in the warm-up and a hundred in the measured time, whatever the machine.
    assert_eq!(run["lat"]["count"], 100);
    assert_eq!(run["all_sends"], 120);
}

#[test]
fn a_few_senders_take_turns_on_more_connections() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let lines = node.lines(&[
        "bench",
        "--json",
        "--users=60",
        "--concurrency=3",
        "--connections=7",
        "--seconds=0.5",
    ]);
    let run: Value = serde_json::from_str(&lines[0]).unwrap();
    assert_eq!((&run["errors"], &run["c"], &run["conns"]), (&0.into(), &3.into(), &7.into()));
    assert!(run["sends_per_s"].as_f64().unwrap() > 0.0, "{run}");
}

#[test]
fn sends_can_be_bursty_and_skewed() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let run = bench(&node, &["--rate=200", "--burst=40", "--skew=1.2"]);
    assert_eq!((&run["errors"], &run["burst"]), (&0.into(), &40.into()), "{run}");
    assert_eq!((&run["skew"], &run["all_sends"]), (&1.2.into(), &120.into()));
}

#[test]
fn every_phase_reports_its_results() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let run = bench(&node, &["--phase=push,pull,connect", "--readers=3"]);
    assert_eq!(run["sends_per_s"], Value::Null);
    let (push, pull, connect) = (&run["push"], &run["pull"], &run["connect"]);
    assert!(push["pushes_per_s"].as_f64().unwrap() > 0.0, "{run}");
    for latency in ["ack_to_push", "send_to_push", "lat"] {
        assert_eq!(push[latency]["count"], push["lat"]["count"], "{run}");
    }
    assert!(pull["pulls_per_s"].as_f64().unwrap() > 0.0, "{run}");
    assert_eq!(
        (&pull["short"], &pull["n"], &pull["concurrency"]),
        (&0.into(), &50.into(), &3.into())
    );
    assert_eq!((&connect["opened"], &connect["alive"]), (&4.into(), &4.into()));
    for phase in [push, pull, connect] {
        assert_eq!(phase["errors"], 0, "{run}");
        assert!(phase["cpu_servers_pct"][0].is_number(), "{run}");
    }
}

#[test]
fn the_deliver_phase_accounts_for_every_delivery() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    // Each run finds the items of the earlier ones, and of the send phase, in its users' queues.
    for (arguments, delay_ms) in [
        (&["--phase=send,deliver"][..], 1_000),
        (&["--phase=deliver", "--websocket", "--ack-delay=0"], 0),
    ] {
        let run = bench(&node, arguments);
        for (shape, group, senders) in [("direct", 2, 8), ("groups", 60, 4)] {
            let figures = &run["deliver"][shape];
            let count = |name: &str| figures[name].as_u64().unwrap();
            assert_eq!(
                ["online", "group", "senders", "ack_delay_ms"].map(count),
                [60, group, senders, delay_ms]
            );
            assert!(count("all_sends") > 0, "{run}");
            assert_eq!(count("all_deliveries"), count("all_sends") * (group - 1), "{run}");
            for name in
                ["deliveries_per_s", "server_cpu_us_per_delivery", "items_per_frame", "acks_per_s"]
            {
                assert!(figures[name].is_number(), "{name}: {run}");
            }
            let latency = |name: &str| figures["send_to_arrival"][name].as_u64().unwrap();
            assert!(latency("p50_us") <= latency("p99_us"), "{run}");
            assert!(latency("count") <= count("all_deliveries"), "{run}");
        }
    }
}

#[test]
fn the_deliver_phase_fills_whole_groups_and_prints_its_figures() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let text = node
        .lines(&[
            "bench",
            "--phase=deliver",
            "--online=25",
            "--group=10",
            "--seconds=0.3",
            "--warmup=0",
        ])
        .join("\n");
    for part in [
        "deliveries/s in groups of 10, with 20 users online and 8 sending",
        "arrived after p50",
        "items per frame",
        "arrived once and in order",
        "per delivery, all nodes together",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(!text.contains("direct chats"), "{text}");
}

#[test]
fn a_repeated_run_finds_the_conversations_of_the_one_before() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let conversations = || -> u64 {
        let status: Value =
            serde_json::from_str(&node.lines(&["status", "--json"]).join("\n")).unwrap();
        status[0]["counts"]["conversations"].as_u64().unwrap()
    };
    bench(&node, &["--group=10"]);
    // Sixty users, each in five groups of ten.
    assert_eq!(conversations(), 30);
    bench(&node, &["--group=10"]);
    assert_eq!(conversations(), 30);
}

#[test]
fn the_table_says_what_the_run_was() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    let table =
        node.lines(&["bench", "--users=20", "--concurrency=2", "--seconds=0.3", "--warmup=0"]);
    assert!(table[0].starts_with("20 users, group mix, 200 bytes, 2 in flight"), "{table:?}");
    assert!(table.iter().any(|line| line.starts_with("send: ")), "{table:?}");
    assert!(table.iter().any(|line| line.contains("leads")), "{table:?}");
}

#[test]
fn invalid_options_are_rejected_before_anything_is_sent() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    for wrong in [
        "--group=1",
        "--users=0",
        "--body=65537",
        "--seconds=x",
        "--phase=nonsense",
        "--rate=0",
        "--burst=5",
        "--skew=9",
        "--concurrency=0",
        "--online=0",
        "--ack-delay=5",
        "--ack-delay=1h",
    ] {
        let output = node.run(&["bench", wrong]);
        assert_eq!(output.status.code(), Some(2), "{wrong}");
    }
    for (wrong, word) in [
        (&["--users=50", "--group=100"][..], "--users 50"),
        (&["--nodes=2"], "--nodes 2"),
        (&["--seconds=0"], "--seconds 0"),
        (&["--token=x"], "--token"),
        (&["--phase=deliver", "--online=9", "--group=10"], "--online"),
        (&["--phase=deliver", "--users=1"], "--online"),
        (&["--phase=deliver", "--body=9"], "--body 9"),
        (&["--phase=deliver", "--http"], "--http"),
        (&["--phase=deliver", "--skew=1"], "--skew"),
    ] {
        let text = node.failure(&[&["bench"], wrong].concat());
        assert!(text.contains(word), "{text}");
    }
}

#[test]
fn the_search_phase_finds_messages_and_measures_indexing_delay() {
    let node = Node::start_limited(tempfile::TempDir::new().unwrap(), &[]);
    node.lines(&["search", "enable"]);
    let run = bench(&node, &["--phase=search", "--messages=200", "--readers=2", "--rate=50"]);
    let search = &run["search"];
    assert_eq!((&search["errors"], &search["messages"]), (&0.into(), &200.into()), "{run}");
    assert!(search["p95_us"].is_u64() && search["searchable_after"]["count"] == 5, "{run}");
}
