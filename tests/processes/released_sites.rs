//! The hub and the site that a release stored go on. `tests/released/record_sites.py` made them.

use serde_json::json;

use crate::files::{content, download};
use crate::harness::eventually;
use crate::programs::run_ok;
use crate::released_data::{ENGINES, messages, start_on, unpack};
use crate::released_features::{WITH_SITES, assert_same_responses, read_json};

#[test]
fn a_killed_hub_and_site_open_and_exchange_what_was_unsent() {
    for engine in ENGINES {
        let stored = unpack(WITH_SITES, engine);
        let [hub, site] = ["hub", "site"].map(|name| {
            let cluster = start_on(&[&stored.path().join(name)]);
            assert_same_responses(&cluster, &stored.path().join(format!("{name}.json")));
            cluster
        });
        for path in read_json(&stored.path().join("hooks.json")).as_array().unwrap() {
            let url = format!("http://{}{}", hub.address(0), path.as_str().unwrap());
            let client = roost_outbound::builder().build().unwrap();
            // Once an erasure is due, sled is rebuilt after the start.
            let status = eventually("the hub is available", || {
                let post = client.post(&url).json(&json!({ "text": "today" }));
                Some(hub.run(async { post.send().await }).unwrap().status()).filter(|it| *it != 503)
            });
            assert_eq!(status, 200);
        }

        // The hub has a new address and a new CA.
        let invitation = run_ok(&mut hub.command("site invite ship"));
        run_ok(site.command("site join").arg(invitation.lines().next().unwrap()));
        let with_body = |cluster, body: &str| {
            Vec::from_iter(messages(cluster, 0, "bob").into_iter().filter(|it| it["body"] == body))
        };
        eventually("the posts come down", || (with_body(&site, "today").len() >= 2).then_some(()));
        for body in ["sent first", "unsent first", "sent second", "unsent second"] {
            let found = with_body(&hub, body);
            assert_eq!(found.len(), 1, "{body}");
            let file = &found[0]["files"][0];
            let bytes = eventually("the file", || download(&hub, 0, file["id"].as_str().unwrap()));
            assert!(bytes == content(file["size"].as_u64().unwrap() as usize), "{body}");
        }
        for cluster in [hub, site] {
            run_ok(&mut cluster.command("check"));
        }
    }
}
