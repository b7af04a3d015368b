//! A link between two sites: TCP relays on loopback that delay, and share one limited rate in each direction.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

const PACKET_BYTES: usize = 16 * 1024;
/// Packets that one connection may have on the way: TCP's window of 1 MiB.
const WINDOW: usize = 64;

/// All connections queue in one buffer for each direction, as in a router.
#[derive(Clone)]
pub(crate) struct NarrowLink {
    /// The round trip, and the bytes a second.
    quality: Arc<Mutex<(Duration, u32)>>,
    /// When each direction will have sent all that it has queued.
    free_at: [Arc<Mutex<Instant>>; 2],
}

impl NarrowLink {
    /// A link that is fast until it is told otherwise.
    pub(crate) fn new() -> Self {
        let free_at = [(); 2].map(|()| Arc::new(Mutex::new(Instant::now())));
        Self { quality: Arc::new(Mutex::new((Duration::ZERO, u32::MAX))), free_at }
    }

    pub(crate) fn set(&self, round_trip: Duration, megabits: u32) {
        *self.quality.lock() = (round_trip, megabits * 125_000);
    }

    /// An address that leads to `target` over this link, for as long as the runtime lives.
    pub(crate) async fn to(&self, target: SocketAddr) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let (address, link) = (listener.local_addr().unwrap(), self.clone());
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                tokio::spawn(link.clone().relay(near, target));
            }
        });
        address
    }

    async fn relay(self, near: TcpStream, target: SocketAddr) {
        // TCP's handshake.
        let (round_trip, _) = *self.quality.lock();
        sleep(round_trip).await;
        let Ok(far) = TcpStream::connect(target).await else { return };
        let _ = (near.set_nodelay(true), far.set_nodelay(true));
        let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
        tokio::join!(self.carry(0, from_near, to_far), self.carry(1, from_far, to_near));
    }

    async fn carry(&self, direction: usize, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (sent, mut arriving) = mpsc::channel(WINDOW);
        let send = async move {
            let mut packet = vec![0; PACKET_BYTES];
            while let Ok(len @ 1..) = from.read(&mut packet).await {
                let Ok(place) = sent.reserve().await else { return };
                place.send((self.arrival(direction, len), packet[..len].to_vec()));
            }
        };
        let deliver = async move {
            while let Some((due, packet)) = arriving.recv().await {
                sleep_until(due).await;
                if to.write_all(&packet).await.is_err() {
                    return;
                }
            }
        };
        tokio::join!(send, deliver);
    }

    /// Queues so many bytes, and says when they arrive.
    fn arrival(&self, direction: usize, bytes: usize) -> Instant {
        let (round_trip, rate) = *self.quality.lock();
        let mut free_at = self.free_at[direction].lock();
        *free_at = (*free_at).max(Instant::now()) + Duration::from_secs(bytes as u64) / rate;
        *free_at + round_trip / 2
    }
}
