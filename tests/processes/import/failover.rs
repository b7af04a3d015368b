//! Tests that an import fails over when the node named by `--data` is killed.

use std::io::Write as _;
use std::process::Stdio;

use roost_launcher::Process;

use super::HISTORY;
use crate::harness::Cluster;
use crate::programs::{roost_in, stdout};

#[test]
fn an_import_fails_over_to_another_node() {
    let mut cluster = Cluster::start(3, &[]);
    let folder = &cluster.folder().to_owned();
    std::fs::create_dir(folder.join("a")).unwrap();
    std::fs::write(folder.join("a/cat.png"), "meow").unwrap();
    let mut import = roost_in(folder);
    import.args(["import", "--data", "node-1"]).stdin(Stdio::piped());
    let mut tool = Process::start(&mut import).unwrap();
    let mut input = tool.stdin.take().unwrap();
    // More than a pipe holds, so the tool has begun to read.
    input.write_all(&vec![b' '; 2 << 20]).unwrap();
    cluster.kill(0);
    input.write_all(HISTORY.as_bytes()).unwrap();
    drop(input);
    assert!(tool.await_exit().success());
    std::fs::write(folder.join("in"), HISTORY).unwrap();
    stdout(folder, &["import", "in", "--verify", "--data", "node-2"]);
}
