//! Tests that an import fails over when the node named by `--data` is killed.

use std::io::Write as _;
use std::process::Stdio;

use roost_launcher::{
    DEADLINE, Launcher, Load, Process, Signal, free_ports, long_timeouts, loopback, peer_listen,
    take_turn,
};
use tempfile::TempDir;

use super::HISTORY;
use crate::programs::{roost_in, stdout};

#[test]
fn an_import_fails_over_to_another_node() {
    take_turn(Load::Heavy);
    let (temporary, port) = (TempDir::new().unwrap(), free_ports(7));
    let folder = temporary.path();
    std::fs::create_dir(folder.join("a")).unwrap();
    std::fs::write(folder.join("a/cat.png"), "meow").unwrap();
    let peers = [1, 2, 3].map(|n| format!("{n}={}", loopback(port + 3 + n))).join(",");
    stdout(folder, &["keys", "init", "--out", "keys", "--nodes", &peers]);
    let mut nodes = [1, 2, 3].map(|n| {
        let peer = peer_listen(loopback(port + 3 + n));
        let mut command = Launcher::serve(roost_in(folder), loopback(port + n), peer).command;
        long_timeouts(&mut command).args(
            format!("--data {n} --node-id {n} --peers {peers} --keys keys --log off").split(' '),
        );
        Process::start(command.stdout(Stdio::null())).unwrap()
    });
    for (n, node) in (1..).zip(&mut nodes) {
        node.await_ready(loopback(port + n), 3 * DEADLINE).unwrap();
    }
    let mut tool =
        Process::start(roost_in(folder).args(["import", "--data", "1"]).stdin(Stdio::piped()))
            .unwrap();
    let mut input = tool.stdin.take().unwrap();
    // More than a pipe holds, so the tool has begun to read.
    input.write_all(&vec![b' '; 2 << 20]).unwrap();
    nodes[0].stop(Signal::KILL).unwrap();
    input.write_all(HISTORY.as_bytes()).unwrap();
    drop(input);
    assert!(tool.await_exit().success());
    std::fs::write(folder.join("in"), HISTORY).unwrap();
    stdout(folder, &["import", "in", "--verify", "--data", "2"]);
}
