//! Tests a node with more clients than its open file limit allows.

use std::net::SocketAddr;

use futures_util::future::try_join_all;
use roost_client::{Calls as _, ConnectOptions, Connection, Endpoint, Trust};
use roost_launcher::DEADLINE;
use roost_protocol::limits::MAX_BODY_BYTES;
use roost_protocol::{SendMessage, Target, build};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::node::Node;

/// The open file limit, which is below the number of clients.
const FILES: usize = 640;
const CLIENTS: usize = 800;
/// More messages than one file of the log holds.
const MESSAGES: usize = 300;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_cannot_exhaust_the_file_descriptors_that_the_log_needs() {
    roost_config::open_files::raise_limit();
    let mut shell = roost_launcher::command("sh");
    let (folder, script) =
        (tempfile::tempdir().unwrap(), format!("ulimit -n {FILES}; exec \"$0\" \"$@\""));
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_roost")]).current_dir(folder.path());
    let mut node = Node::start_with_command(shell, folder, &[]);
    let address: SocketAddr = node.address().parse().unwrap();
    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        // Connections that the node has not accepted stay open in the listen backlog.
        clients.push(timeout(DEADLINE, TcpStream::connect(address)).await.unwrap().unwrap());
    }
    let mut options = ConnectOptions::new(
        Endpoint::from(address),
        Trust::Insecure,
        node.lines(&["token", "alice"]).pop().unwrap(),
        "phone",
    );
    options.window = Some(0);
    let (alice, _pushes) = Connection::open(&options).await.unwrap();
    let sends = (0..MESSAGES).map(|n| {
        alice.send(build!(SendMessage {
            target: Target::User("bob".into()),
            client_id: format!("m{n}").into(),
            body: vec![0xff; MAX_BODY_BYTES].into()
        }))
    });
    try_join_all(sends).await.unwrap();
    drop(clients);
    assert!(node.process.try_wait().unwrap().is_none(), "the node ended");
}
