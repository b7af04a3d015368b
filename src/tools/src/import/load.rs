//! Sends an import's pending records to the cluster, one small request at a time so that live
//! writes never wait long. Small conversations share a request.

use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::time::Duration;

use roost_api::imports::{
    IMPORTS_PATH, ImportMember, ImportPart, ImportRelation, ImportRequest, ImportStage,
    ImportStates, ImportUser, MAX_IMPORT_ENTRIES,
};
use roost_storage::imports::{MAX_STEP_MEMBERS, MAX_STEP_MESSAGES, MAX_STEP_REACTIONS};
use tokio::time::{Instant, sleep_until};

use super::Options;
use super::files::LocalFile;
use super::format::UserLine;
use super::nodes::Nodes;
use super::pending::Pending;
use super::plan::{Head, Plan, PlannedMessage};
use super::replace::{self, Start};
use crate::progress::Progress;

/// Maximum JSON size of a request, unless a single record is larger.
const REQUEST_BYTES: u64 = 256 * 1024;
/// A request weighs at most [`MAX_STEP_MESSAGES`], which keeps it within the other limits of a step too.
const MEMBER_WEIGHT: usize = MAX_STEP_MESSAGES / MAX_STEP_MEMBERS;
const REACTIONS_PER_WEIGHT: usize = MAX_STEP_REACTIONS / MAX_STEP_MESSAGES;
/// Maximum time to batch records, since uploaded files expire unless a message references them.
const MAX_BATCH_DELAY: Duration = Duration::from_secs(5);

/// A conversation's import position changed unexpectedly.
#[derive(Debug, thiserror::Error)]
#[error("another import has changed a conversation")]
struct PositionChanged;

/// Loads all pending records. Returns `false` if a conversation's import changed concurrently.
pub(super) async fn all(
    nodes: &Nodes,
    (plan, pending): (&Plan, &Pending),
    folder: &Path,
    options: &Options,
) -> anyhow::Result<bool> {
    let (progress, request) =
        (Progress::new("importing", pending.records), ImportRequest::default());
    let mut loader = Loader {
        nodes,
        folder,
        options,
        progress,
        request,
        owners: HashMap::new(),
        stand_ins: pending
            .last
            .iter()
            .filter(|it| it.restrictions.stand_in)
            .map(|it| &it.id)
            .collect(),
        adopted: None,
        weight: 0,
        bytes: 0,
        began: Instant::now(),
    };
    let loaded = loader.load(plan, pending).await;
    loader.progress.finish();
    loaded
        .map(|()| true)
        .or_else(|why| if why.is::<PositionChanged>() { Ok(false) } else { Err(why) })
}

struct Loader<'a> {
    nodes: &'a Nodes,
    folder: &'a Path,
    options: &'a Options,
    progress: Progress,
    request: ImportRequest,
    /// Caches the uploading user for each file owner.
    owners: HashMap<String, String>,
    stand_ins: HashSet<&'a String>,
    /// The line number of the last adopted (existing but empty) conversation. Adopting it again
    /// would drop the members already added.
    adopted: Option<u64>,
    weight: usize,
    bytes: u64,
    began: Instant,
}

impl Loader<'_> {
    async fn load(&mut self, plan: &Plan, pending: &Pending) -> anyhow::Result<()> {
        let (mut users, mut relations, mut tasks) =
            (pending.users.read(0), plan.relations.read(0), pending.tasks.read(0));
        while let (offset, Some(UserLine { mut user, picture })) = (users.offset, users.next()?) {
            if let Some(picture) = picture {
                self.uploader(&user.id).await?;
                user.profile.picture = Some(
                    picture.upload_picture(&self.nodes.api, self.folder, &user.id).await?.into(),
                );
            }
            self.reserve(MEMBER_WEIGHT, users.offset - offset).await?;
            self.request.users.push(user);
            self.progress.add(1);
        }
        while !self.options.hold
            && let (offset, Some((_, it))) =
                (relations.offset, relations.next::<(u64, ImportRelation)>()?)
        {
            self.reserve(MEMBER_WEIGHT, relations.offset - offset).await?;
            self.progress.add(u64::from(!it.blocked));
            self.request.relations.push(it);
        }
        // Uploads need the quotas.
        if !self.request.users.is_empty() {
            self.send().await?;
        }
        while let Some((head, mut at)) = tasks.next::<(Head, Start)>()? {
            if let Some(id) = &at.replaces {
                // Finish the previous reload first, so that a failure interrupts only one.
                if !self.request.conversations.is_empty() {
                    self.send().await?;
                }
                replace::discard(self.nodes, plan, &head, id).await?;
            }
            self.messages(plan, &head, &mut at).await?;
            if self.options.hold {
                self.part(&head, &at, 0, 0).await?;
            } else {
                self.members(plan, &head, &at).await?;
            }
        }
        self.send().await?;
        for users in pending.last.chunks(MAX_IMPORT_ENTRIES) {
            self.request.users = users.to_vec();
            self.send().await?;
        }
        Ok(())
    }

    /// Creates a file's owner, and returns the user to upload as: `system` if the owner was
    /// deleted. The upload would create the user too, but would emit a webhook event.
    async fn uploader(&mut self, owner: &str) -> anyhow::Result<String> {
        if let Some(known) = self.owners.get(owner) {
            return Ok(known.clone());
        }
        let is_deleted =
            self.nodes.users(&[owner.to_owned()]).await?[0].restrictions.deleted_at_ms.is_some();
        let id = if is_deleted { "system" } else { owner }.to_owned();
        let users = vec![ImportUser { id: id.clone(), ..Default::default() }];
        self.nodes
            .post::<ImportStates>(IMPORTS_PATH, &ImportRequest { users, ..Default::default() })
            .await?;
        self.owners.insert(owner.to_owned(), id.clone());
        Ok(id)
    }

    async fn messages(&mut self, plan: &Plan, head: &Head, at: &mut Start) -> anyhow::Result<()> {
        let mut body = plan.bodies.read(at.offset);
        while at.messages < head.messages {
            let PlannedMessage { hash, mut message, files, .. } = body.expect()?;
            for (index, file) in LocalFile::indexed(&files) {
                let owner = self.uploader(file.owner.as_ref().unwrap_or(&message.sender)).await?;
                let id = file.upload(&self.nodes.api, self.folder, &owner, index).await?;
                message.files.push(id.to_string());
            }
            let reactions: usize = message.reactions.iter().map(|it| it.users.len()).sum();
            let weight = 1 + reactions / REACTIONS_PER_WEIGHT;
            let part = self.part(head, at, weight, body.offset - at.offset).await?;
            part.messages.push(message);
            part.hash = format!("{hash:x}");
            (at.messages, at.hash, at.offset) = (at.messages + 1, hash, body.offset);
            self.progress.add(1);
        }
        Ok(())
    }

    async fn members(&mut self, plan: &Plan, head: &Head, at: &Start) -> anyhow::Result<()> {
        let mut description = (!at.is_open).then(|| head.conversation.description.clone());
        if let Some((description, picture)) =
            description.as_mut().zip(head.conversation.picture.as_ref())
        {
            let owner = self.uploader(picture.owner.as_ref().unwrap_or(&head.uploader)).await?;
            description.picture =
                Some(picture.upload_picture(&self.nodes.api, self.folder, &owner).await?);
        }
        let (mut body, mut left) = (plan.bodies.read(head.members_offset), head.members);
        loop {
            // In pairs, so that a direct conversation gets both with its description.
            let (offset, count) = (body.offset, left.min(2));
            let mut pair = body.chunk::<(u64, ImportMember)>(count as usize)?.unwrap_or_default();
            // Nobody writes or edits in a direct conversation with a deleted user.
            if head.conversation.source.users.iter().any(|user| self.stand_ins.contains(user)) {
                pair.iter_mut().for_each(|(_, it)| it.muted_until_ms = Some(u64::MAX));
            }
            let bytes = body.offset - offset + serde_json::to_vec(&description)?.len() as u64;
            let part = self.part(head, at, 2 * MEMBER_WEIGHT, bytes).await?;
            part.members.extend(pair.into_iter().map(|(_, member)| member));
            if description.is_some() {
                (part.description, part.outline) = (description.take(), head.outline.clone());
            }
            left -= count;
            part.last = left == 0;
            self.progress.add(count);
            if left == 0 {
                return Ok(());
            }
        }
    }

    /// Reserves `weight` and `bytes` in the current request, and returns the conversation's part in
    /// it.
    async fn part(
        &mut self,
        head: &Head,
        at: &Start,
        weight: usize,
        bytes: u64,
    ) -> anyhow::Result<&mut ImportPart> {
        self.reserve(weight, bytes).await?;
        let (parts, source) = (&mut self.request.conversations, &head.conversation.source);
        if parts.last().is_none_or(|part| part.source != *source) {
            let hash = format!("{:x}", at.hash);
            parts.push(ImportPart {
                source: source.clone(),
                after: at.messages,
                adopt: at.adopts.is_some() && self.adopted.replace(head.line) != Some(head.line),
                restrictions_hash: at.adopts.clone(),
                after_hash: hash.clone(),
                hash,
                ..Default::default()
            });
        }
        Ok(parts.last_mut().expect("there is one now"))
    }

    async fn reserve(&mut self, weight: usize, bytes: u64) -> anyhow::Result<()> {
        let ImportRequest { users, relations, conversations, .. } = &self.request;
        if users.len() + relations.len() + conversations.len() == MAX_IMPORT_ENTRIES
            || self.weight + weight > MAX_STEP_MESSAGES
            || self.bytes + bytes > REQUEST_BYTES
            || self.began.elapsed() > MAX_BATCH_DELAY
        {
            self.send().await?;
        }
        (self.weight, self.bytes) = (self.weight + weight, self.bytes + bytes);
        Ok(())
    }

    async fn send(&mut self) -> anyhow::Result<()> {
        let request = std::mem::take(&mut self.request);
        let states: ImportStates = self.nodes.post(IMPORTS_PATH, &request).await?;
        let reached = request.conversations.iter().zip(&states.imports).filter(|(part, state)| {
            (state.messages, &state.hash) == (part.after + part.messages.len() as u64, &part.hash)
                && match state.stage {
                    ImportStage::Held => part.members.is_empty() && !part.last,
                    ImportStage::Opening => !part.last,
                    stage => stage == ImportStage::Done,
                }
        });
        if reached.count() < request.conversations.len() {
            return Err(PositionChanged.into());
        }
        if let Some(time) = Duration::from_secs(self.weight as u64).checked_div(self.options.rate) {
            sleep_until(self.began + time).await;
        }
        (self.weight, self.bytes, self.began) = (0, 0, Instant::now());
        Ok(())
    }
}
