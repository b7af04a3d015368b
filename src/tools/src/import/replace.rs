//! Decides whether to resume, reload or adopt an existing conversation so that it matches the
//! input, and counts the data that would be deleted.

use std::collections::{BTreeSet, HashMap};

use anyhow::{bail, ensure};
use roost_api::imports::{
    ExportedMessage, ImportDescription, ImportMember, ImportStage, ImportState, MAX_IMPORT_ENTRIES,
};
use roost_protocol::Retention;
use serde::{Deserialize, Serialize};

use super::files::LocalFile;
use super::findings::Findings;
use super::format::Context;
use super::nodes::Nodes;
use super::plan::{Head, Plan, PlannedMessage};
use super::{fingerprint, outline};
use crate::output::{name, note, number};

/// Maximum IDs listed in one diagnostic.
const MAX_LISTED_IDS: usize = 10;

/// Messages that are read at a time to compare their files.
const FILE_PAGE: usize = 20;
/// How often a deletion is retried while users are being deleted or groups created.
const DISCARD_ATTEMPTS: usize = 100;

/// The position from which to load a conversation.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Start {
    pub(super) messages: u64,
    pub(super) hash: u128,
    pub(super) offset: u64,
    pub(super) is_open: bool,
    /// The import that is deleted first.
    pub(super) replaces: Option<String>,
    /// The `restrictions_hash` of the empty conversation that it fills. The cluster rechecks it, since the plan may be hours old.
    pub(super) adopts: Option<String>,
    /// The messages of the replaced import that the input lacks.
    pub(super) lost: u64,
}

/// A conversation's data that exists in the cluster but not in the input.
#[derive(Default)]
pub(super) struct Surplus {
    messages: u64,
    /// The client IDs of the first few surplus messages.
    named: Vec<String>,
    members: Vec<String>,
    /// Whether the input has members that the cluster lacks.
    lacks_members: bool,
    description: ImportDescription,
    has_removed_files: bool,
    has_other_mutes: bool,
    /// The senders of the surplus messages.
    senders: BTreeSet<String>,
}

impl Surplus {
    /// Messages are matched by their client IDs, so an edit or a corrected time loses none.
    pub(super) async fn of(
        nodes: &Nodes,
        plan: &Plan,
        head: &Head,
        id: &str,
    ) -> anyhow::Result<Self> {
        let (mut body, mut messages, mut members) =
            (plan.bodies.read(head.offset), HashMap::<u64, u32>::new(), BTreeSet::new());
        for _ in 0..head.messages {
            *messages
                .entry(fingerprint(body.expect::<PlannedMessage>()?.message.client_id))
                .or_default() += 1;
        }
        let mut mutes = HashMap::new();
        for _ in 0..head.members {
            let (_, it): (u64, ImportMember) = body.expect()?;
            mutes.extend(it.muted_until_ms.map(|ms| (it.user.clone(), ms)));
            members.extend((!it.left).then_some(it.user));
        }
        let mut found = Self::default();
        let compared = nodes.each_page(id, |page| {
            found.description.clone_from(&page.description);
            for it in &page.messages {
                found.has_removed_files |= it.has_removed_files;
                match messages.get_mut(&fingerprint(&it.message.client_id)) {
                    Some(count @ 1..) => *count -= 1,
                    _ => {
                        found.messages += 1;
                        found.senders.insert(it.message.sender.clone());
                        found.named.extend(
                            (found.named.len() <= MAX_LISTED_IDS)
                                .then(|| it.message.client_id.clone()),
                        );
                    }
                }
            }
            found.has_other_mutes |=
                page.members.iter().any(|it| it.muted_until_ms.as_ref() > mutes.get(&it.user));
            found.members.extend(
                page.members
                    .iter()
                    .filter(|it| !it.left && !members.remove(&it.user))
                    .map(|it| it.user.clone()),
            );
        });
        compared.await?;
        Ok(Self { lacks_members: !members.is_empty(), ..found })
    }

    pub(super) fn has_other_members(&self) -> bool {
        self.lacks_members || !self.members.is_empty()
    }

    /// Whether it has messages that were kept when their sender was deleted. The input's lines for them are refused.
    async fn has_kept_messages(&self, nodes: &Nodes) -> anyhow::Result<bool> {
        for senders in Vec::from_iter(self.senders.iter().cloned()).chunks(MAX_IMPORT_ENTRIES) {
            if nodes.users(senders).await?.iter().any(|it| it.deleted || it.restrictions.stand_in) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether filling this empty conversation would drop a restriction, or all of its members.
    fn needs_confirmation(&self, head: &Head) -> bool {
        self.loses_restrictions(head) || head.members == 0 && !self.members.is_empty()
    }

    fn loses_restrictions(&self, head: &Head) -> bool {
        let (old, new) = (&self.description, &head.conversation.description);
        self.has_other_mutes
            || old.banned.iter().any(|user| new.banned.binary_search(user).is_err())
            || !old.terms.are_none() && old.terms != new.terms
            || ![Retention::Forever, new.retention].contains(&old.retention)
    }

    fn report(&self, head: &Head, findings: &mut Findings) {
        let (old, new) = (&self.description, &head.conversation.description);
        let bans = Vec::from_iter(
            old.banned.iter().filter(|it| new.banned.binary_search(it).is_err()).cloned(),
        );
        if self.loses_restrictions(head) {
            findings.count_and_print(
                "conversations whose restrictions the input replaces",
                format_args!(
                    "{} gets the input's bans, mutes, terms and retention",
                    name(&head.id)
                ),
            );
        }
        let lists = [
            ("bans to lift, since the input lacks them", "bans", bans.len() as u64, &bans),
            (
                "messages to delete, since the input lacks them",
                "messages",
                self.messages,
                &self.named,
            ),
            (
                "members to remove, since the input lacks them",
                "members",
                self.members.len() as u64,
                &self.members,
            ),
        ];
        for (remark, what, count, ids) in lists.into_iter().filter(|(_, _, count, _)| *count > 0) {
            let first =
                Vec::from_iter(ids.iter().take(MAX_LISTED_IDS).map(|id| name(id).to_string()))
                    .join(", ");
            note!(
                "{} loses {} {what}: {first}{}",
                name(&head.id),
                number(count),
                if ids.len() > MAX_LISTED_IDS { ", …" } else { "" }
            );
            findings.add(remark, count);
        }
    }
}

/// Whether the stored hash of the description and members, if any, matches the input.
pub(super) fn has_outline(head: &Head, state: &ImportState) -> bool {
    state.outline.is_empty() || outline::content(&state.outline) == outline::content(&head.outline)
}

/// Whether release ede8f65 finished this import. Repeating such an input is not a cutover, so other
/// held imports do not make it fail.
pub(super) fn is_from_release(state: &ImportState) -> bool {
    state.stage == ImportStage::Done && state.outline.is_empty()
}

/// Whether this is an existing empty group. Holding it would remove its members, and cancelling the
/// hold would delete it.
pub(super) fn waits_for_cutover(state: &ImportState) -> bool {
    state.stage == ImportStage::Exists && state.empty && state.key.is_some()
}

/// The position from which the import can resume without deleting anything, if there is one.
fn resume_position(plan: &Plan, head: &Head, state: &ImportState) -> anyhow::Result<Option<Start>> {
    let restart = Start { offset: head.offset, ..Start::default() };
    if head.is_loaded(state) && has_outline(head, state) {
        let is_open = state.stage != ImportStage::Held;
        return Ok(Some(Start {
            messages: head.messages,
            hash: head.hash,
            offset: head.members_offset,
            is_open,
            ..restart
        }));
    }
    if state.stage != ImportStage::Held
        || state.messages >= head.messages
        || state.kind != head.conversation.source.kind
    {
        return Ok((state.stage == ImportStage::Absent).then_some(restart));
    }
    let Some(before) = state.messages.checked_sub(1) else { return Ok(Some(restart)) };
    let mut body = plan.bodies.read(head.offset);
    body.skip(before)?;
    let hash = body.expect::<PlannedMessage>()?.hash;
    Ok((state.hash == format!("{hash:x}")).then_some(Start {
        messages: state.messages,
        hash,
        offset: body.offset,
        ..restart
    }))
}

/// Whether a loaded file has other bytes than the input's, which the hash of the messages does not cover.
pub(super) async fn has_other_files(
    nodes: &Nodes,
    (plan, context): (&Plan, &Context),
    (head, state): (&Head, &ImportState),
) -> anyhow::Result<bool> {
    let picture = head.conversation.picture.as_ref().filter(|_| state.unused);
    if !head.has_files && picture.is_none()
        || state.stage == ImportStage::Absent
        || resume_position(plan, head, state)?.is_none()
    {
        return Ok(false);
    }
    let (api, folder) = (&nodes.api, &context.folder);
    if let Some(local) = picture
        && let Some(stored) = nodes.export_after(&state.id, 0, 1).await?.picture
        && !local.matches(api, folder, &stored, 0).await?
    {
        return Ok(true);
    }
    let (mut body, mut page) = (plan.bodies.read(head.offset), Vec::<ExportedMessage>::new());
    for seq in (state.base + 1..=state.base + state.messages).take_while(|_| head.has_files) {
        let files = body.expect::<PlannedMessage>()?.files;
        if !files.is_empty() && page.last().is_none_or(|it| it.seq < seq) {
            page = nodes.export_after(&state.id, seq - 1, FILE_PAGE).await?.messages;
        }
        let Some(found) = page.iter().find(|it| it.seq == seq && it.files.len() == files.len())
        else {
            continue;
        };
        for ((index, local), stored) in LocalFile::indexed(&files).zip(&found.files) {
            if !local.matches(api, folder, stored, index).await? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Deletes the import that a reload replaces, unless a sender was deleted since the plan: that user's kept messages
/// could not be loaded again. The ID counter makes the check and the deletion atomic.
pub(super) async fn discard(
    nodes: &Nodes,
    plan: &Plan,
    head: &Head,
    id: &str,
) -> anyhow::Result<()> {
    let (mut body, mut first_sent_ms) = (plan.bodies.read(head.offset), HashMap::new());
    for _ in 0..head.messages {
        let message = body.expect::<PlannedMessage>()?.message;
        first_sent_ms.entry(message.sender).or_insert(message.at_ms);
    }
    let senders = Vec::from_iter(first_sent_ms.keys().cloned());
    for _ in 0..DISCARD_ATTEMPTS {
        let counter = nodes.id_counter().await?;
        for users in senders.chunks(MAX_IMPORT_ENTRIES) {
            for (user, it) in users.iter().zip(nodes.users(users).await?) {
                ensure!(
                    !it.deleted && it.reused_after_ms < Some(first_sent_ms[user]),
                    "user {} was deleted meanwhile, so {} was not reloaded",
                    name(user),
                    name(&head.id)
                );
            }
        }
        nodes.cancel(id, counter).await?;
        if nodes.id_counter().await? == counter {
            return Ok(());
        }
    }
    bail!(
        "cannot reload {} while so many users are being deleted or groups created",
        name(&head.id)
    )
}

/// The position from which to load a conversation, or the reason it cannot be imported.
pub(super) async fn start(
    nodes: &Nodes,
    plan: &Plan,
    (head, state): (&Head, &ImportState),
    reloads: bool,
    findings: &mut Findings,
) -> anyhow::Result<Result<Start, &'static str>> {
    if let Some(start) = resume_position(plan, head, state)? {
        return Ok(Ok(start));
    }
    let adopts = state.empty && state.stage != ImportStage::Held;
    let is_first =
        adopts && (state.stage == ImportStage::Exists || state.unused && head.messages > 0);
    if !adopts && !state.unused {
        return Ok(Err(match state.stage {
            ImportStage::Exists => {
                "exists already, and history cannot be added once somebody has written there"
            }
            _ => "was imported with other messages, members, files or fields, and is in use",
        }));
    }
    if !reloads && !is_first {
        return Ok(Err(
            "was loaded with other messages, members, files or fields; if the input is right, use --reload",
        ));
    }
    let surplus = Surplus::of(nodes, plan, head, &state.id).await?;
    if surplus.has_removed_files && head.has_files {
        return Ok(Err(
            "has had a file removed, which a reload could bring back; use `roost import cancel` first",
        ));
    }
    if state.stage != ImportStage::Held && surplus.has_kept_messages(nodes).await? {
        return Ok(Err(
            "has messages of a deleted user, which a reload would delete; use `roost import cancel` first",
        ));
    }
    if !reloads && surplus.needs_confirmation(head) {
        return Ok(Err(
            "is empty, but has bans, mutes, terms, a retention or all its members that the input lacks; add them, or use --reload",
        ));
    }
    let ([held, given], id) = ([state.messages, head.messages].map(number), name(&head.id));
    match adopts {
        true => findings.count_and_print(
            "empty conversations to fill",
            format_args!("to fill: {id}, which gets the input's description and members"),
        ),
        false => findings.count_and_print(
            "conversations to reload",
            format_args!("to reload: {id}, with {given} messages in place of {held}"),
        ),
    }
    surplus.report(head, findings);
    Ok(Ok(Start {
        offset: head.offset,
        replaces: (!adopts).then(|| state.id.clone()),
        adopts: state.restrictions_hash.clone().filter(|_| adopts),
        lost: surplus.messages,
        ..Start::default()
    }))
}
