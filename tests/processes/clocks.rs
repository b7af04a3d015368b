//! A follower whose wall clock is wrong serves what the others serve.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};

use crate::harness::{Cluster, connected, eventually};

const SKEWED_NODE: usize = 2;

/// Restarts the follower with its wall clock `ahead_s` seconds ahead.
fn skew(cluster: &mut Cluster, ahead_s: i64) {
    let script = cluster.folder().join(format!("roost{ahead_s}"));
    let text = format!(
        "#!/bin/sh\nexport LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)\n\
         FAKETIME={ahead_s:+} FAKETIME_DONT_FAKE_MONOTONIC=1 exec '{}' \"$@\" --avoid-leading true\n",
        env!("CARGO_BIN_EXE_roost")
    );
    fs::write(&script, text).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    cluster.stop(SKEWED_NODE);
    cluster.leader();
    cluster.restart_program(SKEWED_NODE, Some(&script));
    // From its first answer on, it has the cluster's time.
    eventually("it serves", || {
        let (status, response) = cluster.ask(
            SKEWED_NODE,
            "POST",
            "/v1/tokens",
            &json!({ "user": "bob", "ttl_s": 1 }),
        )?;
        assert!(status < 300 || status == 503, "{ahead_s} s ahead: {response}");
        let off_ms = response["expires_at_ms"].as_u64()?.abs_diff(roost_cluster::host::unix_ms());
        assert!(off_ms < 20_000, "{ahead_s} s ahead: off by {off_ms} ms");
        Some(())
    });
    cluster.await_ready(SKEWED_NODE);
    eventually("it has compared the clocks", || {
        let status = cluster.status(SKEWED_NODE)?;
        let behind_ms = status["peers"][status["leader"].to_string()]["clock_ahead_ms"].as_i64()?;
        ((behind_ms + ahead_s * 1_000).abs() < 5_000).then_some(())
    });
}

#[test]
#[ignore = "needs Debian's libfaketime"]
fn lifetimes_and_tokens_end_by_the_clusters_time() {
    let mut cluster = Cluster::stopped(3, &[]).with_default_timeouts().launch(None);
    let group = json!({ "kind": "group", "key": "codes", "members": ["ann", "bob"] });
    let group = cluster.admin_request(0, "POST", "/v1/conversations", &group);
    let messages =
        format!("/v1/conversations/{}/messages", group["conversation"].as_str().unwrap());
    let start = cluster.admin_request(0, "GET", "/v1/events", &Value::Null);
    let feed = format!("/v1/events?after={}", start["next"].as_str().unwrap());
    let token = cluster.token(&["--admin"]);

    for ahead_s in [50, 2 * 86_400, -50, -2 * 86_400] {
        skew(&mut cluster, ahead_s);
        let (long_lived, short_lived) = (format!("lasting {ahead_s}"), format!("brief {ahead_s}"));
        for (body, ttl_ms) in [(&long_lived, 40_000), (&short_lived, 500)] {
            let message =
                json!({ "sender": "ann", "client_id": body, "body": body, "ttl_ms": ttl_ms });
            cluster.admin_request(SKEWED_NODE, "POST", &messages, &message);
        }
        let text_at = |node, path: &str| {
            let request = roost_outbound::builder()
                .build()
                .unwrap()
                .get(format!("http://{}{path}", cluster.address(node)));
            cluster.run(async { request.bearer_auth(&token).send().await?.text().await }).unwrap()
        };
        eventually("the brief one has ended", || {
            (!text_at(SKEWED_NODE, &messages).contains(&short_lived)).then_some(())
        });
        assert!(text_at(0, &messages).contains(&long_lived), "the brief one ended late");
        for path in [&messages, &feed, "/v1/users/bob/queue", "/v1/users/ann/export"] {
            let text = text_at(SKEWED_NODE, path);
            assert!(
                text.contains(&long_lived) && !text.contains(&short_lived),
                "{ahead_s} s ahead, {path}: {text}"
            );
        }

        for (issuer, node) in [(SKEWED_NODE, 0), (0, SKEWED_NODE)] {
            let issued = cluster.admin_request(
                issuer,
                "POST",
                "/v1/tokens",
                &json!({ "user": "bob", "ttl_s": 30 }),
            );
            let mut options = cluster.options(node, "bob", "phone");
            options.token = issued["token"].as_str().unwrap().into();
            let (bob, _pushes) = cluster.run(connected(&options));
            let left_ms =
                issued["expires_at_ms"].as_u64().unwrap().abs_diff(bob.connected().server_time_ms);
            assert!(left_ms < 35_000, "{ahead_s} s ahead: {left_ms} ms");
        }
    }
}
