//! A site's link: a relay to the hub's nodes that can be cut. It carries plain HTTP/1.1, so it sees all that the site is sent.

use std::collections::BTreeSet;
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use flate2::read::DeflateDecoder;
use parking_lot::Mutex;
use roost_checker::sites::Text;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::network::{self, CLIENT_PORT};

/// Of each piece of a response, so that a site's people see the states between two of them.
const DELAY: Duration = Duration::from_millis(100);
const PIECE_BYTES: usize = 64 * 1024;

type Carried = Arc<Mutex<BTreeSet<Text>>>;

pub(super) struct Link {
    address: SocketAddr,
    /// Each connection holds a receiver.
    is_up: watch::Sender<bool>,
    carried: Carried,
    /// Ends the relay with the link.
    _relay: JoinSet<io::Result<()>>,
}

impl Link {
    pub(super) async fn to(hub: &Cluster) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, is_up, carried) =
            (listener.local_addr()?, watch::Sender::new(true), Carried::default());
        let mut relay = JoinSet::new();
        relay.spawn(accept(listener, hub.numbers(), is_up.clone(), carried.clone()));
        Ok(Self { address, is_up, carried, _relay: relay })
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns once the link carries nothing more.
    pub(super) async fn cut(&self) {
        self.is_up.send_replace(false);
        self.is_up.closed().await;
    }

    pub(super) fn reconnect(&self) {
        self.is_up.send_replace(true);
    }

    /// The texts in the hub's responses since the last call.
    pub(super) fn take_carried(&self) -> BTreeSet<Text> {
        std::mem::take(&mut self.carried.lock())
    }
}

/// Connects to the hub's nodes in turn.
async fn accept(
    listener: TcpListener,
    nodes: Vec<u64>,
    is_up: watch::Sender<bool>,
    carried: Carried,
) -> io::Result<()> {
    let mut connections = JoinSet::new();
    for node in nodes.into_iter().cycle() {
        let site = listener.accept().await?.0;
        let (mut is_up, carried) = (is_up.subscribe(), carried.clone());
        while connections.try_join_next().is_some() {}
        connections.spawn(async move {
            tokio::select! {
                biased;
                _ = is_up.wait_for(|is_up| !is_up) => {}
                _ = carry(site, node, &carried) => {}
            }
        });
    }
    Ok(())
}

async fn carry(mut site: TcpStream, node: u64, carried: &Carried) -> io::Result<()> {
    let mut hub = TcpStream::connect((network::address(node), CLIENT_PORT)).await?;
    site.set_nodelay(true).and(hub.set_nodelay(true))?;
    let (mut up, mut down, mut response) = (vec![0; PIECE_BYTES], vec![0; PIECE_BYTES], Vec::new());
    loop {
        tokio::select! {
            read = site.read(&mut up) => {
                let len @ 1.. = read? else { return Ok(()) };
                response.clear();
                hub.write_all(&up[..len]).await?;
            }
            read = hub.read(&mut down) => {
                let len @ 1.. = read? else { return Ok(()) };
                response.extend(&down[..len]);
                let texts = texts_in(&response);
                carried.lock().extend(texts);
                sleep(DELAY).await;
                site.write_all(&down[..len]).await?;
            }
        }
    }
}

/// The texts in the beginning of a response, whose body is a byte with the format's version and a deflated message.
fn texts_in(response: &[u8]) -> Vec<Text> {
    const END_OF_HEAD: &[u8] = b"\r\n\r\n";
    let head = response.windows(END_OF_HEAD.len()).position(|it| it == END_OF_HEAD);
    let deflated = head.and_then(|len| response.get(len + END_OF_HEAD.len() + 1..));
    let mut plain = Vec::new();
    // The rest may still be on its way, and other responses are JSON.
    let _ = DeflateDecoder::new(deflated.unwrap_or_default()).read_to_end(&mut plain);
    Text::find_in(&plain).collect()
}
