//! Clients that race at different nodes for what only one may have: a message's version, or an invitation.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use reqwest::Method;
use roost_client::protocol::{Edit, Request, Response, SendMessage, Sent, Target, build};
use serde_json::json;
use tokio::time::sleep;

use super::Shared;
use super::session::Session;
use crate::tried;

const EDITOR: &str = "editor";
/// The editor's first device in the history; the others follow.
const PROCESS: u64 = 90_000;
const DEVICES: u64 = 3;
/// The races for one message.
const ROUNDS: u64 = 4;
const PAUSE: Duration = Duration::from_millis(300);

/// One user's devices edit a message on the condition that it has the same version.
pub(super) async fn race_for_versions(shared: Arc<Shared>, mut rng: StdRng) {
    // Without its user, the report lists the operation as not tried.
    let Ok(user) = shared.extra_user(EDITOR).await else { return };
    let device = |n| {
        let rng = StdRng::from_rng(&mut rng);
        Session::new(shared.clone(), user.clone(), PROCESS + n, &format!("device{n}"), rng)
    };
    let (mut devices, mut number): (Vec<_>, _) = ((0..DEVICES).map(device).collect(), 0);
    while shared.is_running() {
        sleep(PAUSE).await;
        number += 1;
        let (target, client_id) = (Target::User(EDITOR.into()), format!("v{number}").into());
        let send =
            build!(SendMessage { target, client_id, body: format!("draft {number}").into() });
        if let Some(Response::Sent(sent)) = devices[0].call_with_retries(send.into()).await {
            edit_together(&shared, &mut devices, &sent).await;
        }
    }
}

async fn edit_together(
    shared: &Shared,
    devices: &mut [Session],
    Sent { conversation, seq, .. }: &Sent,
) {
    let mut version = 0;
    for round in (0..ROUNDS).take_while(|_| shared.is_running()) {
        let edits = devices.iter_mut().map(|device| {
            let name = format!("v{seq}-{round}-{}", device.process);
            device.call_with_retries(Request::Edit(build!(Edit {
                conversation: conversation.clone(),
                seq: *seq,
                client_id: name.as_str().into(),
                body: Some(name.into()),
                version: Some(version)
            })))
        });
        version = match &join_all(edits).await.into_iter().flatten().collect::<Vec<_>>()[..] {
            [] => return,
            [Response::Changed(changed)] if changed.version > Some(version) => {
                changed.version.unwrap_or_default()
            }
            several => {
                let what = format!("version {version} of message {seq} in {conversation}");
                return shared.problems.lock().push(format!("the edits of {what} got {several:?}"));
            }
        };
        sleep(PAUSE).await;
    }
}

/// Invites one person after another, and has a device at each node sign in with that invitation.
pub(super) async fn race_for_invitations(shared: Arc<Shared>, mut rng: StdRng) {
    let (cluster, mut number) = (&shared.cluster, 0);
    while shared.is_running() {
        sleep(3 * PAUSE).await;
        number += 1;
        let (node, user) = (cluster.any_node(&mut rng), format!("invited{number}"));
        let people = Some(json!({ "people": [{ "user": user }] }));
        let made = cluster.request(node, Method::POST, "/v1/sign-in/invitations", people).await;
        let Ok((_, made)) = made else { continue };
        let url = made["invitations"][0]["url"].as_str().unwrap_or_default();
        let Some((_, secret)) = url.split_once("#invitation=") else { continue };
        let sign_in = async |node| {
            let proof = json!({ "invitation": secret, "device": format!("device{node}") });
            let request = cluster.raw_request(node, Method::POST, "/v1/sign-in").json(&proof);
            request.send().await.is_ok_and(|response| response.status().is_success())
        };
        let outcomes = join_all(cluster.numbers().into_iter().map(sign_in)).await;
        let count = outcomes.into_iter().filter(|has_signed_in| *has_signed_in).count();
        shared.tried.record_outcome(tried::SIGN_IN, count > 0);
        if count > 1 {
            shared
                .problems
                .lock()
                .push(format!("{count} devices have signed in with {user}'s one invitation"));
        }
    }
}
