//! Slow, lossy and reordering links. Selected nodes' packets are routed through the runner, which delays, drops and
//! duplicates them.
//!
//! The kernel here has no netem, so routes between nodes lead to the bridge's address and then into a TUN device that
//! this module serves. Packets written back are routed normally. This works for every protocol, is transparent to
//! connections, and costs nothing while unused.

mod device;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use parking_lot::{Condvar, Mutex};
use rand::RngExt as _;

use self::device::Device;
use crate::network;
use crate::shell::sh;

const DEVICE: &str = "slow0";
const MAX_PACKET_BYTES: usize = 65_536;
/// Packets that are held back at most; more are lost, as in any router.
const MAX_HELD: usize = 20_000;

/// Network conditions.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NetworkConditions {
    /// Every packet's delay.
    pub(crate) delay: Duration,
    /// Maximum random extra delay, which reorders packets.
    pub(crate) jitter: Duration,
    /// The fraction of packets dropped.
    pub(crate) loss: f64,
    /// The fraction of packets duplicated.
    pub(crate) duplication: f64,
}

/// Controls the TUN device that delays packets.
pub(crate) struct Links {
    conditions: Arc<Mutex<NetworkConditions>>,
    /// The delay that all packets between nodes have without a fault.
    base_delay: Duration,
}

/// Delayed packets by delivery time, with a counter to break ties.
type DelayedPackets = BinaryHeap<Reverse<(Instant, u64, Vec<u8>)>>;

#[derive(Default)]
struct Queue {
    held: Mutex<DelayedPackets>,
    changed: Condvar,
}

impl Links {
    /// No delay device, for runs without slow links.
    pub(crate) fn none() -> Self {
        Self { conditions: Arc::default(), base_delay: Duration::ZERO }
    }

    /// Creates the delay device, without routing any traffic through it yet.
    pub(crate) async fn make(lasting: NetworkConditions) -> anyhow::Result<Self> {
        let device = Arc::new(device::create(DEVICE).context("cannot make a TUN device")?);
        sh(&format!("ip link set {DEVICE} up")).await?;
        fs::write("/proc/sys/net/ipv4/ip_forward", "1")?;
        for interface in ["all", "br0", DEVICE] {
            for setting in ["rp_filter", "send_redirects"] {
                fs::write(format!("/proc/sys/net/ipv4/conf/{interface}/{setting}"), "0")?;
            }
        }
        sh("ip rule add iif br0 lookup 100").await?;
        sh(&format!("ip route add {} dev {DEVICE} table 100", network::SUBNET)).await?;

        let conditions = Arc::new(Mutex::new(lasting));
        let queue = Arc::new(Queue::default());
        // Both threads run until the process exits.
        let (reader, sender) = (device.clone(), queue.clone());
        let current_conditions = conditions.clone();
        std::thread::Builder::new()
            .name("links-in".into())
            .spawn(move || receive_packets(&reader, &current_conditions, &sender))?;
        std::thread::Builder::new()
            .name("links-out".into())
            .spawn(move || release_due(&device, &queue))?;
        Ok(Self { conditions, base_delay: lasting.delay })
    }

    /// Whether all nodes' traffic is always routed through the delay device.
    pub(crate) fn are_permanent(&self) -> bool {
        !self.base_delay.is_zero()
    }

    /// Sets the network conditions, in addition to the permanent delay.
    pub(crate) fn set(&self, conditions: NetworkConditions) {
        *self.conditions.lock() =
            NetworkConditions { delay: self.base_delay + conditions.delay, ..conditions };
    }
}

/// Starts or stops routing a node's peer traffic through the delay device.
pub(crate) async fn route_through_delay(node: u64, nodes: &[u64], on: bool) -> anyhow::Result<()> {
    for &other in nodes.iter().filter(|&&other| other != node) {
        let to = network::address(other);
        let line = match on {
            true => format!("ip -n n{node} route replace {to}/32 via {}", network::CLIENTS),
            false => format!("ip -n n{node} route flush {to}/32"),
        };
        sh(&line).await?;
    }
    Ok(())
}

/// Reads packets and schedules their delivery.
fn receive_packets(device: &Device, conditions: &Mutex<NetworkConditions>, queue: &Queue) {
    let mut rng = rand::rng();
    let mut buffer = vec![0; MAX_PACKET_BYTES];
    let mut number = 0;
    while let Ok(size) = device.recv(&mut buffer) {
        let conditions = *conditions.lock();
        let copies = match rng.random::<f64>() {
            chance if chance < conditions.loss => 0,
            chance if chance < conditions.loss + conditions.duplication => 2,
            _ => 1,
        };
        let mut held = queue.held.lock();
        for _ in 0..copies {
            if held.len() >= MAX_HELD {
                break;
            }
            number += 1;
            let due = Instant::now() + conditions.delay + conditions.jitter.mul_f64(rng.random());
            held.push(Reverse((due, number, buffer[..size].to_vec())));
        }
        queue.changed.notify_one();
    }
}

/// Writes packets back to the device once their delay has passed.
fn release_due(device: &Device, queue: &Queue) {
    let mut held = queue.held.lock();
    loop {
        let due = held.peek().map(|Reverse((due, ..))| *due);
        match due {
            None => queue.changed.wait(&mut held),
            Some(due) if due > Instant::now() => {
                // Woken early by a packet that is due before, or at the time.
                let _ = queue.changed.wait_until(&mut held, due);
            }
            Some(_) => {
                let Some(Reverse((.., packet))) = held.pop() else { continue };
                parking_lot::MutexGuard::unlocked(&mut held, || {
                    // A packet that cannot be sent is a lost packet.
                    let _ = device.send(&packet);
                });
            }
        }
    }
}
