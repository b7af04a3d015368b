//! A relay for TCP and UDP on loopback, which simulates a network link: slow, offline or breaking.
//!
//! All addresses of a [`Relay`] share one [`Link`]. Their packets wait in one queue for each direction, as in a router.
//! Direction 0 leads to the target, and direction 1 back.

use std::collections::hash_map::{Entry, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{io, iter, mem};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use socket2::SockRef;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use crate::ports::loopback;

/// A packet holds 50 ms of traffic, within these bounds.
const MIN_PACKET_BYTES: u32 = 1_400;
const MAX_PACKET_BYTES: u32 = 16 * 1024;
/// A scheduled disconnect waits for a larger packet, so that it hits a transfer and not a heartbeat.
const HEARTBEAT_BYTES: u64 = 4_096;
/// A datagram that would wait longer is dropped.
const MAX_BACKLOG: Duration = Duration::from_secs(2);

/// Relays have their own threads, since tests block theirs.
pub(crate) static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Runtime::new().expect("threads can start"));

/// A relay's settings and counters. A test may change any of them at any time.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Link {
    /// Where each of the relay's addresses leads new connections.
    pub targets: Vec<SocketAddr>,
    /// The delay in each direction.
    pub delay_s: [f64; 2],
    /// The bandwidth of each direction.
    pub bytes_per_s: Option<u32>,
    /// The packets that a new connection may have on the way, besides the next one to arrive.
    pub window: usize,
    /// Delivers up to this many bytes together, as TLS yields only whole records.
    pub record_bytes: usize,
    /// Gives new sockets this receive buffer, and a real link's segment size.
    pub buffer_bytes: Option<u32>,
    /// Holds back TCP data and drops datagrams, as dead Wi-Fi does. No connection is refused.
    pub offline: bool,
    /// Closes all sockets for good.
    pub closed: bool,
    /// A change closes the current connections.
    pub cuts: u32,
    /// A change leaves the current connections open and silent.
    pub network: u32,
    /// TCP bytes delivered in both directions, and the count at which they are held back.
    pub bytes: u64,
    pub byte_limit: Option<u64>,
    /// The same for direction 1 alone.
    pub received: u64,
    pub receive_limit: Option<u64>,
    /// The counts of `bytes` at which the busy connection is closed, and how often that happened.
    pub disconnect_at: Vec<u64>,
    pub disconnects: u32,
    /// For each connection or UDP flow that came in, the index of its address.
    pub attempts: Vec<usize>,
    /// The index of the target that last accepted a connection.
    pub newest: usize,
    /// The connections that are established.
    pub open: usize,
}

impl Link {
    fn carries(&self, network: u32) -> bool {
        !self.offline && self.network == network
    }

    fn allows(&self, direction: usize, bytes: u64) -> bool {
        self.byte_limit.is_none_or(|limit| self.bytes + bytes <= limit)
            && self.receive_limit.is_none_or(|max| direction == 0 || self.received + bytes <= max)
    }

    /// Counts a delivery, and fails if a scheduled disconnect is due.
    fn count(&mut self, direction: usize, bytes: u64) -> io::Result<()> {
        self.bytes += bytes;
        self.received += bytes * direction as u64;
        if bytes > HEARTBEAT_BYTES && self.disconnect_at.first().is_some_and(|&at| self.bytes > at)
        {
            self.disconnect_at.remove(0);
            self.disconnects += 1;
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        Ok(())
    }
}

/// A handle to a relay, which runs until its link is closed or the program exits.
#[derive(Clone)]
pub struct Relay {
    link: watch::Sender<Link>,
    /// When each direction will have sent all that it has queued.
    free_at: Arc<Mutex<[Instant; 2]>>,
}

impl Default for Relay {
    /// An initially unthrottled link, on which a connection has TCP's window of 1 MiB.
    fn default() -> Self {
        Self::new(Link { window: 63, ..Link::default() })
    }
}

impl Relay {
    pub fn new(link: Link) -> Self {
        Self { link: watch::Sender::new(link), free_at: Arc::new(Mutex::new([Instant::now(); 2])) }
    }

    /// Reads or changes the link.
    pub fn update<T>(&self, change: impl FnOnce(&mut Link) -> T) -> T {
        let mut result = None;
        self.link.send_modify(|link| result = Some(change(link)));
        result.expect("the closure has run")
    }

    pub fn set(&self, round_trip: Duration, megabits: u32) {
        self.update(|link| link.delay_s = [round_trip.as_secs_f64() / 2.0; 2]);
        self.update(|link| link.bytes_per_s = Some(megabits * 125_000));
    }

    /// A new address that leads to `target`.
    pub fn to(&self, target: SocketAddr) -> SocketAddr {
        // The port that the system picks for TCP may be in use for UDP.
        let attempts = iter::repeat_with(|| self.listen(loopback(0), target));
        attempts.take(100).find_map(Result::ok).expect("a port is free")
    }

    /// Relays between two connections that the caller has made.
    pub fn splice(&self, near: std::net::TcpStream, far: std::net::TcpStream) -> io::Result<()> {
        let _runtime = RUNTIME.enter();
        let [near, far] = [near, far].map(|stream| {
            stream.set_nonblocking(true)?;
            TcpStream::from_std(stream)
        });
        self.spawn(self.clone().exchange(near?, far?, self.link.borrow().network));
        Ok(())
    }

    pub(crate) fn listen(&self, address: SocketAddr, target: SocketAddr) -> io::Result<SocketAddr> {
        let _runtime = RUNTIME.enter();
        let tcp = self.socket()?;
        tcp.set_reuseaddr(true)?;
        tcp.bind(address)?;
        let address = tcp.local_addr()?;
        let udp = std::net::UdpSocket::bind(address)?;
        udp.set_nonblocking(true)?;
        let udp = Arc::new(UdpSocket::from_std(udp)?);
        let listener = tcp.listen(1_024)?;
        let index = self.update(|link| {
            link.targets.push(target);
            link.targets.len() - 1
        });
        self.spawn(self.clone().relay_datagrams(udp, index));
        let relay = self.clone();
        self.spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                relay.spawn(relay.clone().connect(near, index));
            }
        });
        Ok(address)
    }

    /// Runs `work` until the link is closed. Its failure ends one connection, which the test sees.
    fn spawn(&self, work: impl Future + Send + 'static) {
        let relay = self.clone();
        RUNTIME.spawn(async move {
            tokio::select! { biased; () = relay.until(|link| link.closed) => {}, _ = work => {} }
        });
    }

    async fn until(&self, condition: impl FnMut(&Link) -> bool) {
        self.link.subscribe().wait_for(condition).await.expect("this handle is a sender");
    }

    fn socket(&self) -> io::Result<TcpSocket> {
        let socket = TcpSocket::new_v4()?;
        if let Some(bytes) = self.link.borrow().buffer_bytes {
            socket.set_recv_buffer_size(bytes)?;
            SockRef::from(&socket).set_tcp_mss(MIN_PACKET_BYTES)?;
        }
        Ok(socket)
    }

    /// Records an attempt to connect, and returns the link as it is then.
    fn attempt(&self, index: usize) -> Link {
        self.update(|link| link.attempts.push(index));
        self.link.borrow().clone()
    }

    async fn connect(self, near: TcpStream, index: usize) -> io::Result<()> {
        let Link { targets, delay_s, network, cuts, .. } = self.attempt(index);
        self.until(|link| link.carries(network)).await;
        // TCP's handshake.
        sleep(Duration::from_secs_f64(delay_s[0] + delay_s[1])).await;
        let far = self.socket()?.connect(targets[index]).await?;
        self.update(|link| link.newest = index);
        self.update(|link| link.open += 1);
        tokio::select! {
            biased;
            () = self.until(|link| link.cuts != cuts) => {}
            _ = self.clone().exchange(near, far, network) => {}
        }
        self.update(|link| link.open -= 1);
        Ok(())
    }

    async fn exchange(
        self,
        mut near: TcpStream,
        mut far: TcpStream,
        network: u32,
    ) -> io::Result<()> {
        near.set_nodelay(true)?;
        far.set_nodelay(true)?;
        let (from_near, to_near) = near.split();
        let (from_far, to_far) = far.split();
        let there = self.carry(0, from_near, to_far, network);
        tokio::try_join!(there, self.carry(1, from_far, to_near, network)).map(drop)
    }

    /// Carries one direction to its end. It fails only to disconnect both, since a response may outlive its request.
    async fn carry(
        &self,
        direction: usize,
        mut from: ReadHalf<'_>,
        mut to: WriteHalf<'_>,
        network: u32,
    ) -> io::Result<()> {
        let (queue, mut arriving) = mpsc::channel(1 + self.link.borrow().window);
        let send = async move {
            // Data stays in the socket until the link carries it, so that the sender feels backpressure.
            while let Ok(1..) = from.peek(&mut [0]).await {
                self.until(|link| link.carries(network)).await;
                let rate = self.link.borrow().bytes_per_s.unwrap_or(u32::MAX);
                let packet_bytes = (rate / 20).clamp(MIN_PACKET_BYTES, MAX_PACKET_BYTES) as usize;
                let mut record = vec![0; packet_bytes.max(self.link.borrow().record_bytes)];
                let Ok(len) = from.read(&mut record).await else { break };
                record.truncate(len);
                for start in (0..len).step_by(packet_bytes) {
                    let permit = queue.reserve().await.expect("the receiver outlives this future");
                    let end = len.min(start + packet_bytes);
                    let data = if end == len { mem::take(&mut record) } else { Vec::new() };
                    permit.send((self.arrival(direction, end - start), data));
                }
            }
            drop(queue);
            std::future::pending().await
        };
        let deliver = async {
            while let Some((due, data)) = arriving.recv().await {
                arrive_at(due).await;
                let bytes = data.len() as u64;
                self.until(|link| link.carries(network) && link.allows(direction, bytes)).await;
                self.update(|link| link.count(direction, bytes))?;
                if to.write_all(&data).await.is_err() {
                    break;
                }
            }
            self.until(|link| link.network == network).await;
            to.shutdown().await.or(Ok(()))
        };
        tokio::select! { ended = send => ended, ended = deliver => ended }
    }

    async fn relay_datagrams(self, near: Arc<UdpSocket>, index: usize) -> io::Result<()> {
        let mut flows = HashMap::new();
        let mut data = vec![0; u16::MAX.into()];
        loop {
            let (len, client) = near.recv_from(&mut data).await?;
            if let Entry::Vacant(flow) = flows.entry(client) {
                let far = Arc::new(UdpSocket::bind(loopback(0)).await?);
                let target = self.attempt(index).targets[index];
                flow.insert(self.datagram_queue(0, Arc::clone(&far), target));
                let send_back = self.datagram_queue(1, Arc::clone(&near), client);
                let mut data = data.clone();
                self.spawn(async move {
                    while let Ok(len) = far.recv(&mut data).await {
                        send_back(&data[..len]);
                    }
                });
            }
            flows[&client](&data[..len]);
        }
    }

    /// A function that sends a datagram over the link, unless that is offline or congested.
    fn datagram_queue(
        &self,
        direction: usize,
        socket: Arc<UdpSocket>,
        to: SocketAddr,
    ) -> impl Fn(&[u8]) + use<> {
        let (queue, mut arriving) = mpsc::channel::<(Instant, Vec<u8>)>(4_096);
        self.spawn(async move {
            while let Some((due, data)) = arriving.recv().await {
                arrive_at(due).await;
                let _ = socket.send_to(&data, to).await;
            }
        });
        let relay = self.clone();
        move |data| {
            let is_congested = relay.free_at.lock()[direction] > Instant::now() + MAX_BACKLOG;
            if !is_congested && !relay.link.borrow().offline {
                let _ = queue.try_send((relay.arrival(direction, data.len()), data.to_vec()));
            }
        }
    }

    /// Queues `bytes` bytes, and returns their arrival time.
    fn arrival(&self, direction: usize, bytes: usize) -> Instant {
        let link = self.link.borrow();
        let rate = link.bytes_per_s.map_or(f64::INFINITY, f64::from);
        let free_at = &mut self.free_at.lock()[direction];
        *free_at = (*free_at).max(Instant::now()) + Duration::from_secs_f64(bytes as f64 / rate);
        *free_at + Duration::from_secs_f64(link.delay_s[direction])
    }
}

/// Avoids the timer if it can, since that rounds up to a millisecond.
async fn arrive_at(due: Instant) {
    if due > Instant::now() {
        sleep_until(due).await;
    }
}
