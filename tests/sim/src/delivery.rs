//! A workload for `until_delivered` retention. Two users write and acknowledge in more groups than one retention scan
//! step covers, so that messages arrive between steps. [`causes`](crate::causes) checks the resulting deletions.

use std::time::Duration;

use roost_storage::command::{Attempt, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::messages::{MAX_TTL_MS, Target};
use roost_storage::model::{ClientId, ConversationId, DeviceId, UserId};
use roost_storage::retention::Retention;
use tokio::time::sleep;

use crate::backend::Backend;
use crate::random::Random;

/// How many groups they have.
const GROUPS: u64 = 24;

/// Writes and acknowledges until the faults end.
pub(crate) async fn run(backend: Backend, mut random: Random) {
    let users = ["reader-1", "reader-2"].map(|name| UserId::new(name).expect("a short name"));
    let devices = [(0, "phone"), (0, "tablet"), (1, "phone")]
        .map(|(user, name)| (users[user].clone(), DeviceId::new(name).expect("a short name")));
    let name = |text: String| ClientId::new(text).expect("a short name");
    backend.ready().await;
    for (user, device) in devices.clone() {
        let command = Command::RegisterDevice { user, device, kind: DeviceKind::App };
        backend.retry_until_known(command).await.expect("the device is accepted");
    }
    let creations = (0..GROUPS).map(|n| Command::CreateConversation {
        owner: users[0].clone(),
        kind: ConversationKind::Group,
        members: users.to_vec(),
        name: None,
        retention: Retention::UntilDelivered { ttl_ms: MAX_TTL_MS },
        client_id: name(format!("group-{n}")),
        attempt: Attempt(0),
    });
    let created = backend.submit_all(creations.collect()).await.into_iter().flatten();
    let groups: Vec<ConversationId> = created
        .filter_map(|committed| match committed.reply {
            Reply::Created { conversation, .. } => Some(conversation),
            _ => None,
        })
        .collect();
    let mut sent = 0;
    while !groups.is_empty() && !backend.stopping() {
        sleep(Duration::from_millis(random.within(20, 400))).await;
        let (user, device) = random.pick(&devices).clone();
        let command = if random.percent(40) {
            let seq = backend.store.queue_bounds(&user).map_or(0, |bounds| bounds.tail);
            Command::Acknowledge { user, device, seq }
        } else {
            sent += 1;
            Command::Send {
                sender: user,
                target: Target::Conversation(random.pick(&groups).clone()),
                client_id: name(format!("message-{sent}")),
                attempt: Attempt(0),
                body: "keep this".into(),
                content_type: None,
                ttl_ms: None,
            }
        };
        // The outcome is checked from the log.
        let _ = backend.submit(command).await;
    }
}
