//! One run of the delivery workload against running servers, with their CPU time and memory.

use std::time::Duration;

use anyhow::ensure;
use roost_protocol::CompactString;
use roost_tools::bench::delivery::{self, Device, Plan};

use super::cluster::Roost;
use super::lines::number_at;
use super::process::Processes;
use super::roost_device::Backend;
use super::table::Figures;

/// How long servers may take to finish the work that the logins caused.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the plan. Returns its figures, and the number of messages that the servers must have stored.
pub(crate) async fn drive(
    plan: &Plan,
    devices: Vec<impl Device>,
    servers: &Processes,
) -> anyhow::Result<(Figures, u64)> {
    servers.wait_until_idle(IDLE_TIMEOUT).await?;
    let results = delivery::run(plan, devices, async || servers.cpu()).await?;
    ensure!(results.deliveries > 0, "nothing was delivered in the measured time");
    if results.figures["overloaded"] != 0 {
        eprintln!(
            "{} requests were rejected as overloaded, and retried",
            results.figures["overloaded"]
        );
    }
    let (first, last) = results.probes;
    let figures = Figures {
        per_s: Some(results.deliveries as f64 / results.seconds),
        cpu_us: Some((last.servers - first.servers) * 1e6 / results.deliveries as f64),
        p50_us: number_at(&results.figures, "/send_to_arrival/p50_us"),
        p99_us: number_at(&results.figures, "/send_to_arrival/p99_us"),
        items_per_frame: number_at(&results.figures, "/items_per_frame"),
        memory_mib: Some(servers.memory_mib()),
        driver_percent: Some((last.driver - first.driver) * 100.0 / results.seconds),
    };
    Ok((figures, results.messages))
}

/// Runs the plan on a new Roost cluster.
pub(crate) async fn on_roost(roost: &Roost, nodes: usize, plan: &Plan) -> anyhow::Result<Figures> {
    let cluster = roost.start(nodes)?;
    let backend = Backend::open(&cluster).await?;
    let mut groups: Vec<CompactString> = Vec::new();
    for members in plan.memberships() {
        groups.push(backend.create("group", members.start, members.skip(1)).await?);
    }
    let devices = backend.devices(plan, &groups).await?;
    // Roost pushes only what it reads from its store, so the deliveries prove that it stored the messages.
    Ok(drive(plan, devices, &Processes::of([cluster.pid()])?).await?.0)
}
