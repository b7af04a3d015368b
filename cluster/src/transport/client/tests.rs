//! Tests of calls to peers that are slow or have the wrong data directory.

use async_trait::async_trait;
use roost_raft::Timing;
use roost_storage::store::Thresholds;
use tokio::sync::Semaphore;

use super::super::link::PeerServer;
use super::*;

fn own() -> LocalIdentity {
    let (timing, thresholds) = (Timing::default(), Thresholds::SHIPPED);
    LocalIdentity { hello: Arc::new(|| hello(1)), runs: None, timing, thresholds }
}

fn hello(node_id: NodeId) -> Hello {
    let client_addr = "a:1".to_owned();
    Hello { node_id, store_id: 1, incarnation: 1, client_addr, initialized: true }
}

/// A peer that handles each connection's calls in order, and never finishes a long one.
struct SequentialPeer(tokio::sync::Mutex<()>);

#[async_trait]
impl Link for SequentialPeer {
    async fn connect(&self, _: NodeId, _: &str) -> Result<Arc<dyn LinkConnection>, String> {
        Ok(Arc::new(Self(tokio::sync::Mutex::default())))
    }
    async fn serve(&self, _: PeerServer) {}
    async fn close(&self) {}
}

#[async_trait]
impl LinkConnection for SequentialPeer {
    async fn exchange(&self, request: Vec<Bytes>) -> Result<Bytes, TransportError> {
        let _turn = self.0.lock().await;
        if request.concat().len() >= LARGE_CALL_BYTES {
            std::future::pending::<()>().await;
        }
        Ok(codec::encode(&Answer::Hello(hello(2))).into())
    }
    fn is_closed(&self) -> bool {
        false
    }
    fn close(&self) {}
}

#[tokio::test]
async fn a_long_call_holds_up_no_short_one() {
    let own = own();
    let link = Arc::new(SequentialPeer(tokio::sync::Mutex::default()));
    let transport = Transport::new(link, own, BTreeMap::from([(2, "peer:1".to_owned())]));
    let deadline = Instant::now() + Duration::from_secs(60);
    let long = transport.send(2, None, vec![vec![0; LARGE_CALL_BYTES].into()], deadline);
    let short = transport.hello(2, deadline);
    tokio::select! {
        biased;
        _ = long => panic!("the long call must never complete"),
        answer = short => assert_eq!(answer.unwrap(), hello(2)),
    }
}

#[tokio::test]
async fn an_open_connection_rejects_a_member_with_another_data_folder() {
    let own = own();
    let link = Arc::new(SequentialPeer(tokio::sync::Mutex::default()));
    let transport = Transport::new(link, own, BTreeMap::from([(2, "peer:1".to_owned())]));
    let deadline = Instant::now() + Duration::from_secs(60);
    assert_eq!(transport.hello(2, deadline).await.unwrap().store_id, 1);
    let member_with_store = |store_id| MemberNode {
        peer_addr: "peer:1".to_owned(),
        client_addr: "a:1".to_owned(),
        store_id,
        replica: false,
    };
    let refusal = transport.greet(2, Some(&member_with_store(7)), deadline).await.unwrap_err();
    assert!(matches!(&refusal, TransportError::Unreachable(why) if why.contains("joined with")));
    assert!(transport.greet(2, Some(&member_with_store(1)), deadline).await.is_ok());
}

/// A peer that answers a handshake only when released.
struct GatedPeer {
    answers: Arc<Semaphore>,
    asked: Arc<Semaphore>,
}

#[async_trait]
impl Link for GatedPeer {
    async fn connect(&self, _: NodeId, _: &str) -> Result<Arc<dyn LinkConnection>, String> {
        let (answers, asked) = (self.answers.clone(), self.asked.clone());
        Ok(Arc::new(Self { answers, asked }))
    }
    async fn serve(&self, _: PeerServer) {}
    async fn close(&self) {}
}

#[async_trait]
impl LinkConnection for GatedPeer {
    async fn exchange(&self, _: Vec<Bytes>) -> Result<Bytes, TransportError> {
        self.asked.add_permits(1);
        self.answers.acquire().await.unwrap().forget();
        Ok(codec::encode(&Answer::Hello(hello(2))).into())
    }
    fn is_closed(&self) -> bool {
        false
    }
    fn close(&self) {}
}

/// The peer answers this node's handshake only after its own was answered, as when two nodes reconnect simultaneously.
#[tokio::test]
async fn a_greeting_is_answered_while_this_node_waits_for_its_own() {
    let (answers, asked) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
    let link = GatedPeer { answers: answers.clone(), asked: asked.clone() };
    let own = own();
    let peers = BTreeMap::from([(2, "peer:1".to_owned())]);
    let transport = Transport::new(Arc::new(link), own, peers);
    let calling = transport.clone();
    let deadline = Instant::now() + Duration::from_secs(60);
    let call = tokio::spawn(async move { calling.hello(2, deadline).await });
    asked.acquire().await.unwrap().forget();
    transport.peer_restarted(&hello(2));
    answers.add_permits(2);
    assert_eq!(call.await.unwrap().unwrap(), hello(2));
}
