//! The cost of a large channel on one node: sending to offline members, and delivering to online ones.

use std::time::Duration;

use roost_tools::bench::delivery::Plan;
use serde_json::json;

use super::cluster::Roost;
use super::deliveries::drive;
use super::process::Processes;
use super::roost_device::{Backend, client_id, user_id};
use super::table::{Figures, Row};

/// Members of the channel that the large one is compared with.
pub(crate) const SMALL: usize = 10;
/// Sends whose CPU time is measured together on a warm node.
const BATCH_SIZE: usize = 20;
/// How long the node may take to become idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Measures a send to [`SMALL`] and to `members` offline members, `rounds` times warm and then after as many restarts.
///
/// Sends go over HTTP one at a time, so each has its own log entry. A later checkpoint is not included.
pub(crate) async fn offline(
    roost: &Roost,
    members: usize,
    rounds: usize,
) -> anyhow::Result<Vec<(Row, Figures)>> {
    let mut cluster = roost.start(1)?;
    let mut backend = Backend::open(&cluster).await?;
    let mut channels = Vec::new();
    for (owner, size) in [(0, SMALL), (SMALL, SMALL), (2 * SMALL, members)] {
        let id = backend.create("channel", owner, owner + 1..owner + size).await?;
        send(&backend, owner, &id, 3).await?;
        channels.push((owner, id, size));
    }
    // This channel absorbs the process's warm-up costs.
    let (warmup_owner, warmup_channel, _) = channels.remove(0);
    let mut results = Vec::new();
    for (restarted, sends) in [(false, BATCH_SIZE), (true, 1)] {
        for _ in 0..rounds {
            if restarted {
                cluster.restart()?;
                backend = Backend::open(&cluster).await?;
            }
            let node = Processes::of([cluster.pid()])?;
            for (owner, id, size) in &channels {
                node.wait_until_idle(IDLE_TIMEOUT).await?;
                send(&backend, warmup_owner, &warmup_channel, 3).await?;
                let seconds = node.cpu_during(send(&backend, *owner, id, sends)).await?;
                let cpu_us = Some(seconds * 1e6 / sends as f64);
                let row = Row::Offline { restarted, members: *size };
                results.push((row, Figures { cpu_us, ..Figures::default() }));
            }
            channels.reverse();
        }
    }
    Ok(results)
}

async fn send(backend: &Backend, owner: usize, channel: &str, count: usize) -> anyhow::Result<()> {
    for _ in 0..count {
        let id = client_id();
        let send =
            json!({ "conversation": channel, "client_id": id, "body": format!("{id:.<200}") });
        backend.request(&user_id(owner), json!({ "send": send })).await?;
    }
    Ok(())
}

/// Measures deliveries in a group and in a channel of `members`, `rounds` times in turn. Each plan has one group, of
/// the members that are online.
pub(crate) async fn readers(
    roost: &Roost,
    (group, channel): (&Plan, &Plan),
    members: usize,
    rounds: usize,
) -> anyhow::Result<Vec<(Row, Figures)>> {
    let cluster = roost.start(1)?;
    let backend = Backend::open(&cluster).await?;
    let node = Processes::of([cluster.pid()])?;
    // The readers join last, when joins are no longer announced to all members.
    let joining = (channel.users..members).chain(1..channel.users);
    let conversations = [
        (group, backend.create("group", 0, 1..group.users).await?, group.users),
        (channel, backend.create("channel", 0, joining).await?, members),
    ];
    node.wait_until_idle(IDLE_TIMEOUT).await?;
    let mut results = Vec::new();
    for _ in 0..rounds {
        for (plan, id, members) in &conversations {
            let devices = backend.devices(plan, std::slice::from_ref(id)).await?;
            let row = Row::Readers { online: plan.users, members: *members };
            results.push((row, drive(plan, devices, &node).await?.0));
        }
    }
    Ok(results)
}
