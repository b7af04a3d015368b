//! What people do at the places: they send, reply in threads, edit, recall and react, and leavers try to connect.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use reqwest::Method;
use roost_checker::Stage;
use roost_checker::sites::{Act, Admission, HUB, Span, Text, Write};
use roost_client::protocol::{HistoryPage, Message};
use roost_client::{ClientError, Connection, Transport};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::place::{Place, newest_path};
use super::scene::{Leaver, Scene, requests_path};
use crate::cluster::retry;

/// The mean pause between two writes at a place.
const THINK: Duration = Duration::from_millis(60);
/// The newest messages of a conversation, among which a change chooses.
const RECENT: usize = 8;

pub(super) fn operation(act: &Act) -> &'static str {
    match act {
        Act::Send { .. } => "send",
        Act::Edit { .. } => "edit",
        Act::Recall => "recall",
        Act::React { .. } => "react",
    }
}

/// `None` for a line of the server's own.
pub(super) fn text_of(message: &Message) -> Option<Text> {
    Text::find_in(message.body.as_bytes()).next()
}

/// Writes at a place until the deadline.
pub(super) async fn chat(
    scene: &Scene<'_>,
    place: &Place,
    deadline: Instant,
    mut rng: StdRng,
) -> anyhow::Result<()> {
    let user = scene.person(place);
    while Instant::now() < deadline {
        sleep(THINK.mul_f64(rng.random_range(0.0..2.0))).await;
        let Some(id) = scene.conversations_of(&user).choose(&mut rng).cloned() else { continue };
        let _history = place.history.read().await;
        let recent = place.newest(&id, RECENT).await?;
        // Everybody can also use the hub.
        let may_revise = |message: &Message| place.name == HUB || message.sender == user;
        let author = Author { scene, place, id: &id };
        match (rng.random_range(0..20), recent.choose(&mut rng)) {
            (0..3, Some(message)) if may_revise(message) => author.edit(message).await,
            (3, Some(message)) if may_revise(message) => {
                author.change(&message.sender, message, Act::Recall).await;
            }
            (4..8, Some(message)) => {
                let act = Act::React { reaction: place.name.to_owned(), on: rng.random_bool(0.7) };
                author.change(&user, message, act).await;
            }
            (8..10, Some(message)) => {
                author.send(recent.last(), Some(message.thread.unwrap_or(message.seq))).await;
            }
            _ => _ = author.send(recent.last(), None).await,
        }
    }
    Ok(())
}

/// Writes in one conversation at one place. Its caller holds [`Place::history`].
pub(super) struct Author<'a> {
    pub(super) scene: &'a Scene<'a>,
    pub(super) place: &'a Place,
    pub(super) id: &'a str,
}

impl Author<'_> {
    /// Returns the message's number.
    pub(super) async fn send(&self, seen: Option<&Message>, thread: Option<u64>) -> u64 {
        let message = self.scene.fresh();
        let mut fields = json!({ "body": Text { message, version: 0 }.to_string() });
        if let Some(root) = thread {
            fields["thread"] = root.into();
        }
        let act = Act::Send { follows: seen.and_then(text_of).map(|it| it.message) };
        self.write(&self.scene.person(self.place), message, act, fields).await;
        message
    }

    pub(super) async fn edit(&self, message: &Message) {
        self.change(&message.sender, message, Act::Edit { version: self.scene.fresh() }).await;
    }

    async fn change(&self, user: &str, shown: &Message, act: Act) {
        let Some(Text { message, .. }) = text_of(shown) else { return };
        let mut fields = match &act {
            Act::Edit { version } => {
                json!({ "body": Text { message, version: *version }.to_string() })
            }
            Act::React { reaction, on } => json!({ "reaction": reaction, "on": on }),
            Act::Send { .. } | Act::Recall => json!({}),
        };
        fields["seq"] = shown.seq.into();
        self.write(user, message, act, fields).await;
    }

    async fn write(&self, user: &str, message: u64, act: Act, mut fields: Value) {
        let Self { scene, place, id } = *self;
        let is_idempotent = !matches!(act, Act::React { .. });
        fields["conversation"] = id.into();
        if is_idempotent {
            fields["client_id"] = scene.fresh().to_string().into();
        }
        let (request, path) = (json!({ operation(&act): fields }), requests_path(user));
        let (from_us, attempts) = (scene.company.now_us(), AtomicU32::new(0));
        let attempt = || async {
            let node = place.any_node()?;
            attempts.fetch_add(1, Relaxed);
            place.attempt(node, (Method::POST, &path), Some(&request)).await
        };
        // An attempt without a response may still take effect, and only a client ID keeps it from doing so again.
        let outcome = match (retry(attempt).await, attempts.into_inner()) {
            (Ok(Ok(_)), count) if count == 1 || is_idempotent => Stage::Ok,
            (Ok(Err(_)), 1) => Stage::Fail,
            _ => Stage::Unknown,
        };
        let span = Span { from_us, to_us: scene.company.now_us() };
        let (place, user, conversation) = (place.name.to_owned(), user.to_owned(), id.to_owned());
        scene.episode.lock().writes.push(Write {
            place,
            user,
            conversation,
            message,
            act,
            span,
            outcome,
        });
    }
}

/// Connects as a leaver, and records it if the node accepts that. `None` if the node does not decide.
pub(super) async fn try_to_enter(
    scene: &Scene<'_>,
    (place, node): (&Place, u64),
    leaver: &Leaver,
    after: Option<u64>,
) -> anyhow::Result<Option<bool>> {
    let options = place.cluster.options(node, Transport::Quic, &leaver.token, "phone")?;
    let is_admitted = match Connection::open(&options).await {
        Ok(_) => true,
        Err(ClientError::Refused(why)) if !why.code.retry() => false,
        Err(_) => return Ok(None),
    };
    let admission = Admission { site: place.name.to_owned(), user: leaver.user.clone(), after };
    scene.episode.lock().admissions.extend(is_admitted.then_some(admission));
    Ok(Some(is_admitted))
}

/// Whenever a site shows a new message from the hub, tries its leavers whose access has ended, until the deadline.
pub(super) async fn watch_leavers(
    scene: &Scene<'_>,
    place: &Place,
    deadline: Instant,
) -> anyhow::Result<()> {
    let (path, ashore) = (newest_path(&scene.everybody, RECENT), scene.person(&scene.company.hub));
    let mut waiting: Vec<_> = scene.leavers.iter().filter(|it| it.site == place.name).collect();
    let mut tried = None;
    while Instant::now() < deadline && !waiting.is_empty() {
        sleep(THINK).await;
        let has_left =
            |leaver: &&Leaver| scene.episode.lock().endings.iter().any(|it| it.user == leaver.user);
        let (Some(index), Ok(node)) = (waiting.iter().position(has_left), place.any_node()) else {
            continue;
        };
        let Ok(Ok(page)) = place.attempt(node, (Method::GET, &path), None).await else { continue };
        let HistoryPage { messages, .. } = serde_json::from_value(page)?;
        let newest =
            messages.iter().rfind(|it| it.sender == ashore).and_then(text_of).map(|it| it.message);
        if newest.is_some() && newest != tried {
            tried = newest;
            if try_to_enter(scene, (place, node), waiting[index], newest).await? == Some(false) {
                waiting.remove(index);
            }
        }
    }
    Ok(())
}
