//! Calling a webhook with push notifications: one feed event may make none, or thousands.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::Gather as _;
use roost_storage::feed::{Webhook, WebhookSettings};
use roost_storage::model::{DeviceId, UserId, WebhookId};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::batch::Source;
use super::call::{Call, Caller, Outcome};
use super::push::{self, KINDS, Notice, Notices, RETURN};
use crate::edge::Context;
use crate::edge::signals::presence;

/// Notifications of one call.
const PIECE: usize = 200;

/// Whether a webhook wants notifications, and nothing else.
pub(super) fn is_wanted(settings: &WebhookSettings) -> bool {
    settings.kinds.iter().any(|kind| kind == KINDS[0])
}

/// Calls a webhook with all notifications that the events up to its `next` make, in pieces; repeated, each has the same id.
/// Returns how many calls that took.
pub(super) async fn notify(
    context: &Context,
    caller: &Caller,
    source: &Source,
    id: &WebhookId,
    hook: &Webhook,
) -> Result<u64, Outcome> {
    // Those who were here before this node began are not away.
    sleep(RETURN.saturating_sub(context.began.elapsed())).await;
    let preview = hook.settings.kinds.iter().any(|kind| kind == KINDS[1]);
    let (mut calls, mut waiting) = (0, Vec::new());
    let mut place = Some((hook.taken + 1, None));
    while let Some((seq, after)) = place {
        let (source, now_ms) = (source.clone(), context.cluster.unix_ms());
        let look = context
            .reads
            .view(move |view| push::look(view, &source, seq, after.as_ref(), preview, now_ms));
        let Notices { found, next } = look.await.map_err(|why| Outcome::Failed(why.message))?;
        waiting.extend(found);
        place = next.or_else(|| (seq < hook.next).then_some((seq + 1, None)));
        if waiting.len() < PIECE && place.is_some() {
            continue;
        }
        for events in away(context, std::mem::take(&mut waiting)).await.chunks(PIECE) {
            let body = json!({ "webhook": id, "events": events, "missed": false }).to_string();
            let WebhookSettings { url, secrets, .. } = &hook.settings;
            let call = Call { url, secrets, id: &name(events), body, is_asked: false };
            match caller.call(call).await {
                Outcome::Taken { .. } => calls += 1,
                other => return Err(other),
            }
        }
    }
    Ok(calls)
}

/// Those for devices that are away.
async fn away(context: &Context, notices: Vec<Notice>) -> Vec<Value> {
    let users: BTreeSet<UserId> = notices.iter().map(|notice| notice.user.clone()).collect();
    let online = presence::online(context, &users).await.into_iter();
    let online: BTreeMap<UserId, BTreeSet<DeviceId>> = online
        .map(|user| (user.user, user.devices.into_iter().map(|device| device.device).gather()))
        .gather();
    push::without(&online, notices)
}

/// A call's name, by what it says: who takes it for the same must find the same in it.
fn name(events: &[Value]) -> String {
    let ids = events.iter().filter_map(|event| event["id"].as_str());
    let hash = ids.fold(Sha256::new(), |hash, id| hash.chain_update(id)).finalize();
    let hash: String = hash[..16].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("msg_{hash}")
}
