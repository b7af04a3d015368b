//! Ends an episode: waits until the links are idle, and reads what each place has.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use reqwest::Method;
use roost_checker::sites::{Conversation, Episode, HUB, Holdings, Shown, Text};
use roost_client::protocol::Message;
use serde::Deserialize;
use serde_json::json;

use super::people::{self, text_of};
use super::place::Place;
use super::scene::{Scene, requests_path};
use super::{Site, operator};
use crate::cluster::retry;

#[derive(Deserialize)]
struct Members {
    members: Vec<Member>,
}

#[derive(Deserialize)]
struct Member {
    user: String,
}

#[derive(Deserialize)]
struct Refusals {
    refused: Vec<Refusal>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct Refusal {
    action: String,
    text: Option<String>,
}

#[derive(Deserialize)]
struct Events {
    events: Vec<Event>,
    next: String,
    more: bool,
}

#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Event {
    Message {
        conversation: String,
        message: Box<Message>,
    },
    #[serde(other)]
    Other,
}

/// Sends a message, and waits until these places have it, and so all that was before it.
async fn probe<'a>(
    scene: &Scene<'_>,
    from: &Place,
    to: impl IntoIterator<Item = &'a Place>,
) -> anyhow::Result<()> {
    let body = scene.fresh().to_string();
    let send = json!({ "send": { "conversation": scene.probes, "client_id": body, "body": body } });
    let path = requests_path(&scene.person(from));
    // A site refuses it until it has the group.
    retry(|| from.call(Method::POST, &path, Some(send.clone()))).await?;
    for place in to {
        let has_arrived = || async {
            let newest = place.newest(&scene.probes, 20).await?;
            if !newest.iter().any(|it| it.body.as_bytes() == body.as_bytes()) {
                operator::act_on_status(scene.company).await?;
                let status = operator::status(if from.name == HUB { place } else { from }).await?;
                anyhow::bail!("no message from {} reaches {}: {status:?}", from.name, place.name);
            }
            Ok(())
        };
        retry(has_arrived).await?;
    }
    Ok(())
}

/// Returns once the hub has all that the sites have written, and they have all that it has.
pub(super) async fn await_idle(scene: &Scene<'_>) -> anyhow::Result<()> {
    let company = scene.company;
    let sites = || company.sites.iter().map(|site| &site.place);
    for place in sites() {
        probe(scene, place, [&company.hub]).await?;
    }
    // The first probe may arrive with a copy of its conversation, which overtakes the hub's feed.
    for _ in 0..2 {
        probe(scene, &company.hub, sites()).await?;
        for place in sites() {
            let is_idle = || async {
                let status = operator::status(place).await?;
                ensure!(status.iter().all(|it| it.unsent + it.incoming == 0), "{status:?}");
                Ok(())
            };
            retry(is_idle).await?;
        }
    }
    Ok(())
}

pub(super) async fn finish(scene: Scene<'_>) -> anyhow::Result<Episode> {
    let company = scene.company;
    let stall = await_idle(&scene).await.err().map(|why| format!("{why:#}"));
    let ended = scene.episode.lock().endings.clone();
    for Site { place, .. } in &company.sites {
        for leaver in scene.leavers.iter().filter(|it| it.site == place.name) {
            let is_admitted = retry(|| async {
                let leader = place.cluster.leader().await.context("no leader")?;
                let decision = people::try_to_enter(&scene, (place, leader), leaver, None).await?;
                decision.context("the leader does not respond")
            })
            .await?;
            // Otherwise a refusal would prove nothing.
            let has_cause = ended.iter().any(|it| it.user == leaver.user);
            ensure!(
                is_admitted || has_cause,
                "{} refuses {} without a cause",
                place.name,
                leaver.user
            );
        }
    }
    let feed = read_feed(&company.hub, scene.feed_start).await?;
    let mut episode = Episode { stall, feed, ..scene.episode.into_inner() };
    let ids = BTreeSet::from_iter(episode.stays.iter().map(|stay| &stay.conversation));
    for place in company.places() {
        episode.places.insert(place.name.to_owned(), read_place(place, &ids).await?);
    }
    for Site { place, link } in &company.sites {
        let carried = link.take_carried();
        ensure!(
            !carried.is_empty() || episode.stall.is_some(),
            "the link of {} showed no text",
            place.name
        );
        episode.carried.insert(place.name.to_owned(), carried);
    }
    Ok(episode)
}

async fn read_feed(hub: &Place, mut after: String) -> anyhow::Result<Vec<(String, u64)>> {
    let mut all = Vec::new();
    loop {
        let page = hub.find::<Events>(&format!("/v1/events?after={after}")).await?;
        let Events { events, next, more } = page.context("the hub has lost its feed")?;
        all.extend(events.into_iter().filter_map(|event| match event {
            Event::Message { conversation, message } => Some((conversation, message.seq)),
            Event::Other => None,
        }));
        if !more {
            return Ok(all);
        }
        after = next;
    }
}

async fn read_place(place: &Place, ids: &BTreeSet<&String>) -> anyhow::Result<Holdings> {
    let mut holdings = Holdings::default();
    for id in ids {
        let page = place.find::<Members>(&format!("/v1/conversations/{id}/members")).await?;
        let members = page.into_iter().flat_map(|it| it.members).map(|it| it.user).collect();
        let conversation =
            Conversation { members, messages: shown(place, &place.messages(id).await?)? };
        if conversation != Conversation::default() {
            holdings.conversations.insert((*id).clone(), conversation);
        }
    }
    let mut next = (place.name != HUB).then_some(0);
    while let Some(after) = next {
        let page = place.find::<Refusals>(&format!("/v1/hub/refused?after={after}")).await?;
        let page = page.context("a site lists its refused writes")?;
        for refusal in page.refused.iter().filter(|it| it.action == "send") {
            let text = refusal.text.as_deref().unwrap_or_default();
            holdings.refused.extend(Text::find_in(text.as_bytes()).map(|it| it.message));
        }
        next = page.next;
    }
    Ok(holdings)
}

fn shown(place: &Place, messages: &[Message]) -> anyhow::Result<Vec<Shown>> {
    let (mut all, mut roots) = (Vec::new(), BTreeMap::new());
    roots.extend(messages.iter().filter_map(|it| Some((it.seq, text_of(it)?.message))));
    for message in messages.iter().filter(|it| !it.system) {
        // Only a copy shows the hash that ends an ID.
        let copied = message.origin.as_ref().and_then(|it| it.id.rsplit_once('.'));
        all.push(Shown {
            seq: message.seq,
            id: copied
                .map_or_else(|| format!("{}.{}", place.name, message.seq), |(id, _)| id.to_owned()),
            sender: message.sender.to_string(),
            text: text_of(message).with_context(|| format!("{} shows {message:?}", place.name))?,
            reactions: message.reactions.iter().map(|it| it.text.to_string()).collect(),
            thread: message.thread.and_then(|root| roots.get(&root).copied()),
        });
    }
    Ok(all)
}
