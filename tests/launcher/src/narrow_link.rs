//! Simulates a slow WAN link with loopback TCP relays, which add latency and share one bandwidth limit per direction.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until};

use crate::ports::free_address;

const PACKET_BYTES: usize = 16 * 1024;
/// Packets that one connection may have on the way: TCP's window of 1 MiB.
const WINDOW: usize = 64;

/// Relays have their own threads, since tests block theirs.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("threads can start"));

/// All connections queue in one buffer for each direction, as in a router.
#[derive(Clone)]
pub struct NarrowLink {
    /// The delay in each direction, and the bytes a second.
    quality: Arc<Mutex<([Duration; 2], u32)>>,
    /// When each direction will have sent all that it has queued.
    free_at: [Arc<Mutex<Instant>>; 2],
}

impl Default for NarrowLink {
    /// An initially unthrottled link.
    fn default() -> Self {
        Self::delaying_requests(Duration::ZERO)
    }
}

impl NarrowLink {
    /// A link that delays only what the connecting side sends.
    pub(crate) fn delaying_requests(delay: Duration) -> Self {
        let free_at = [(); 2].map(|()| Arc::new(Mutex::new(Instant::now())));
        Self { quality: Arc::new(Mutex::new(([delay, Duration::ZERO], u32::MAX))), free_at }
    }

    pub fn set(&self, round_trip: Duration, megabits: u32) {
        *self.quality.lock() = ([round_trip / 2; 2], megabits * 125_000);
    }

    /// An address that leads to `target` over this link, until the program exits.
    pub fn to(&self, target: SocketAddr) -> SocketAddr {
        let address = free_address();
        self.forward(address, target);
        address
    }

    pub(crate) fn forward(&self, address: SocketAddr, target: SocketAddr) {
        let _runtime = RUNTIME.enter();
        let listener = std::net::TcpListener::bind(address).and_then(|listener| {
            listener.set_nonblocking(true)?;
            TcpListener::from_std(listener)
        });
        let (listener, link) = (listener.expect("the port is reserved"), self.clone());
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                tokio::spawn(link.clone().relay(near, target));
            }
        });
    }

    async fn relay(self, near: TcpStream, target: SocketAddr) {
        // TCP's handshake.
        let ([there, back], _) = *self.quality.lock();
        sleep(there + back).await;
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
                let Ok(permit) = sent.reserve().await else { return };
                permit.send((self.arrival(direction, len), packet[..len].to_vec()));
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

    /// Queues `bytes` bytes, and returns their arrival time.
    fn arrival(&self, direction: usize, bytes: usize) -> Instant {
        let (delays, rate) = *self.quality.lock();
        let mut free_at = self.free_at[direction].lock();
        *free_at = (*free_at).max(Instant::now()) + Duration::from_secs(bytes as u64) / rate;
        *free_at + delays[direction]
    }
}
