//! The cluster's certificate authority: every member gets its key, and it is rotated while nodes serve.

use std::fs;

use roost_client::{ConnectOptions, Connection, Transport, Trust};
use serde_json::{Value, json};

use crate::harness::{Cluster, Sender, connected, eventually, output_text, roost};

/// Three nodes with key folders of their own. Only the first has `ca.key`.
pub(crate) fn start() -> Cluster {
    let cluster = Cluster::stopped(3, &[]);
    let nodes = "1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3";
    let mut init = roost();
    let created =
        init.args(["keys", "init", "--nodes", nodes, "--out"]).arg(cluster.keys()).output();
    assert!(created.unwrap().status.success());
    for node in 0..3 {
        let own = cluster.data(node).join("keys");
        fs::create_dir_all(&own).unwrap();
        for file in fs::read_dir(cluster.keys()).unwrap().map(Result::unwrap) {
            if node == 0 || file.file_name() != "ca.key" {
                fs::copy(file.path(), own.join(file.file_name())).unwrap();
            }
        }
    }
    cluster.launch(None)
}

pub(crate) fn key_file(cluster: &Cluster, node: usize, name: &str) -> Option<String> {
    fs::read_to_string(cluster.data(node).join("keys").join(name)).ok()
}

fn await_all(cluster: &Cluster, name: &str, content: &str) {
    eventually(name, || {
        (0..3).all(|node| key_file(cluster, node, name).as_deref() == Some(content)).then_some(())
    });
}

fn rotate(cluster: &Cluster, action: &str) -> String {
    let output = cluster.command(&format!("keys rotate-ca {action}")).output().unwrap();
    assert!(output.status.success(), "{}", output_text(&output));
    output_text(&output)
}

fn ask(cluster: &Cluster, method: &str, path: &str) -> Value {
    eventually(path, || {
        let (status, ca) =
            cluster.ask(1, method, &format!("/v1/cluster/ca{path}"), &Value::Null)?;
        (status == 200).then_some(ca)
    })
}

pub(crate) fn pinned_options(cluster: &Cluster, node: usize, pem: &str) -> ConnectOptions {
    let trust = Trust::Authority(pem.as_bytes().into());
    ConnectOptions { trust, transport: Transport::Quic, ..cluster.options(node, "bob", "phone") }
}

#[test]
fn every_member_gets_the_key_and_a_rotation_waits_for_one_that_is_down() {
    let mut cluster = start();
    let [old, old_key] = ["ca.crt", "ca.key"].map(|name| key_file(&cluster, 0, name).unwrap());
    await_all(&cluster, "ca.key", &old_key);

    assert!(rotate(&cluster, "start").contains("all nodes trust it"));
    // Like a newly joined node, it lacks the key that invitations need.
    fs::remove_file(cluster.data(2).join("keys/ca.key")).unwrap();
    await_all(&cluster, "ca.key", &old_key);
    assert!(rotate(&cluster, "cancel").contains("no rotation"));
    await_all(&cluster, "ca.crt", &old);

    cluster.kill(0);
    let mut invite = roost();
    let invited = invite.args(["node", "replace", "1", "--data"]).arg(cluster.data(2)).output();
    assert!(output_text(&invited.unwrap()).contains("roost join "));
    let both = ask(&cluster, "POST", "/rotation")["certificates"].as_str().unwrap().to_owned();
    let new = both.strip_prefix(&old).unwrap();
    ask(&cluster, "POST", "/rotation/finish");
    eventually("only node 1 is waited for", || {
        (ask(&cluster, "GET", "")["rotation"]["waiting_for"] == json!([1])).then_some(())
    });
    let status = output_text(&cluster.command("status").output().unwrap());
    assert!(status.contains("waiting for node 1 to trust it"), "{status}");
    Sender::new(&cluster, "alice").send(&cluster, "bob", "with the old CA");
    let options = pinned_options(&cluster, 1, &both);
    let (bob, _pushes) = cluster.run(connected(&options));

    cluster.restart(0);
    await_all(&cluster, "ca.crt", new);
    assert!(rotate(&cluster, "finish").contains("no rotation"));
    let new_key = key_file(&cluster, 0, "ca.key").unwrap();
    assert_ne!(new_key, old_key);
    await_all(&cluster, "ca.key", &new_key);
    cluster.run(roost_client::Calls::ping(&bob)).expect("its connection stays");
    for node in 0..3 {
        cluster.run(connected(&pinned_options(&cluster, node, new)));
        assert!(cluster.run(Connection::open(&pinned_options(&cluster, node, &old))).is_err());
        let mut status = roost();
        let https = format!("https://{}", cluster.address(node));
        status.args(["keys", "rotate-ca", "status", "--addr", &https, "--data"]);
        let status = status.arg(cluster.data(node)).output().unwrap();
        assert!(status.status.success(), "{}", output_text(&status));
    }

    // A node with the old keys is refused; with the new ones it is back.
    cluster.kill(2);
    let (own, aside) = (cluster.data(2).join("keys"), cluster.folder().join("aside"));
    fs::rename(&own, &aside).unwrap();
    cluster.restart(2);
    crate::repair::await_log_text(&cluster, 2, "invalid peer certificate");
    cluster.kill(2);
    fs::rename(aside, own).unwrap();
    cluster.restart(2);
    cluster.await_ready(2);
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 1);
}
