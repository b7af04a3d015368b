//! A backend's own state, which a restore does not roll back: IDs and its feed position.

use anyhow::{Context as _, anyhow, bail, ensure};
use roost_edge::LocalEdge;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Attempt, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::files::FileId;
use roost_storage::model::{ClientId, ConversationId, UserId};
use roost_storage::reports::Reported;
use roost_storage::retention::Retention;
use roost_storage::store::Store;
use serde_json::{Value, from_value, json};

use super::READER;
use crate::client::Messages;
use crate::epilogue::{STEP_MS, user};
use crate::tokens::backend_token;
use crate::world::World;

/// Makes a backend's request at any node that is up to date, and repeats it while the error is retryable.
pub(super) fn request<
    T: Send + 'static,
    F: Future<Output = Result<T, ErrorBody>> + Send + 'static,
>(
    world: &mut World,
    send_request: impl Fn(LocalEdge, String) -> F,
) -> anyhow::Result<Result<T, ErrorBody>> {
    const PAUSE_MS: u64 = 200;
    let (token, end_ms) = (backend_token(&world.environment.keys)?, world.now_ms + STEP_MS);
    loop {
        world.until(STEP_MS, "nodes did not agree", World::nodes_agree)?;
        let nodes = world.intact_nodes();
        let node = *world.random.pick(&nodes);
        let edge = world.running(node).context("the node is down")?.edge.clone();
        match world.complete(Some(node), send_request(edge, token.clone()))? {
            Err(error) if error.retry && world.now_ms < end_ms => world.advance(PAUSE_MS),
            result => return Ok(result),
        }
    }
}

/// Creates a group with its owner as the only member.
pub(super) fn create_group(
    world: &mut World,
    owner: &UserId,
    retention: Retention,
) -> anyhow::Result<ConversationId> {
    let created = world.commit(Command::CreateConversation {
        owner: owner.clone(),
        kind: ConversationKind::Group,
        members: Vec::new(),
        name: None,
        retention,
        client_id: ClientId::new("group")?,
        attempt: Attempt(0),
    })?;
    let Reply::Created { conversation, .. } = created else { bail!("a creation gave {created:?}") };
    Ok(conversation)
}

/// The IDs that the cluster assigned to one user's things.
#[derive(Debug)]
pub(super) struct AssignedIds {
    owner: UserId,
    group: ConversationId,
    file: FileId,
    report: u64,
}

impl AssignedIds {
    /// Has a new user create a group, an upload and a report.
    pub(super) fn create(world: &mut World, name: &str) -> anyhow::Result<Self> {
        let owner = user(name);
        let group = create_group(world, &owner, Retention::Forever)?;
        let file = request(world, |edge, token| {
            let params = from_value(json!({ "user": name, "size": 1 })).expect("a valid upload");
            async move {
                let (service, caller) = edge.backend(&token).await?;
                Ok(service.create_upload(&caller, params, "").await?.file.id)
            }
        })?;
        let file = file.map_err(|why| anyhow!("an upload was refused: {why:?}"))?;
        let file = file.parse().ok().context("a file's ID is malformed")?;
        let subject = Reported::User(user(READER));
        world.commit(Command::Report { reporter: owner.clone(), subject, reason: name.into() })?;
        let reports = world.reference.store.view(|view| view.reports(0, usize::MAX))?;
        let report =
            reports.iter().find(|it| it.reporter == owner).context("a report is missing")?.id;
        Ok(Self { owner, group, file, report })
    }

    /// Checks that each ID leads to this user's data if the backup had it, and otherwise to nothing.
    pub(super) fn check(&self, store: &Store, is_in_backup: bool) -> anyhow::Result<()> {
        let group = match store.conversation(&self.group)? {
            Some(_) => store.view(|view| view.members(&self.group))?.keys().next().cloned(),
            None => None,
        };
        let file = store.view(|view| view.file(self.file))?.and_then(|it| it.owner);
        let report = store.view(|view| view.report(self.report))?.map(|it| it.reporter);
        let expected = is_in_backup.then(|| self.owner.clone());
        // An upload that was never sent ends after an hour, by which clocks may differ.
        let file = file.or_else(|| expected.clone());
        for (what, owner) in [("group", group), ("file", file), ("report", report)] {
            ensure!(owner == expected, "the {what} of {self:?} belongs to {owner:?}");
        }
        Ok(())
    }
}

/// A backend that mirrors one conversation from the feed.
#[derive(Debug, Clone, Default)]
pub(super) struct Mirror {
    cursor: Option<String>,
    pub(super) messages: Messages,
}

impl Mirror {
    /// Reads to the feed's end; `false` if it is told that its cursor is no longer valid.
    pub(super) fn read(
        &mut self,
        world: &mut World,
        conversation_id: &ConversationId,
    ) -> anyhow::Result<bool> {
        loop {
            let query = json!({ "after": self.cursor, "kinds": "message", "conversation": conversation_id.as_str() });
            let page: Result<Value, _> = request(world, |edge, token| {
                let query = from_value(query.clone()).expect("a valid query");
                async move {
                    let (service, caller) = edge.backend(&token).await?;
                    let mut reader = service.feed_reader(&caller, &query)?;
                    Ok(json!(service.read_feed(&mut reader, std::time::Duration::ZERO).await?))
                }
            })?;
            let page = match page {
                Ok(page) => page,
                Err(error) if error.code == ErrorCode::NotFound => return Ok(false),
                Err(error) => bail!("the feed was refused: {error:?}"),
            };
            for event in page["events"].as_array().into_iter().flatten() {
                let (seq, body) =
                    from_value(json!([event["message"]["seq"], event["message"]["body"]]))?;
                let old = self.messages.insert((conversation_id.to_string(), seq), body);
                ensure!(old.is_none(), "the feed has {event} after {old:?}");
            }
            self.cursor = page["next"].as_str().map(str::to_owned);
            if page["more"] == false {
                return Ok(true);
            }
        }
    }
}
