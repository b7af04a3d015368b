//! Compares a plan with the cluster: what is left to do, and what would be refused.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;

use roost_api::files::{FILES_PATH, FilesPage};
use roost_api::imports::{
    ImportRestrictions, ImportStage, ImportUser, ImportUserFacts, MAX_IMPORT_ENTRIES,
};
use roost_protocol::Profile;

use super::files::{LocalFile, name_size_hash};
use super::findings::{
    Findings, SKIPPED_CONVERSATIONS, SKIPPED_MEMBERS, SKIPPED_MESSAGES, SKIPPED_USERS,
};
use super::format::{Context, UserLine};
use super::nodes::Nodes;
use super::plan::{Head, Plan, PlannedMessage};
use super::replace::{self, Start, Surplus};
use super::spool::Spool;
use super::{Options, fingerprint, held, leftovers};
use crate::output::{name, number};

pub(super) struct Pending {
    pub(super) users: Spool,
    pub(super) tasks: Spool,
    pub(super) conversations: u64,
    pub(super) messages: u64,
    /// All users, relations, members and messages that are to be sent.
    pub(super) records: u64,
    /// The conversations that need nothing.
    pub(super) unchanged: u64,
    /// Estimated disk space for the messages. Their JSON size exceeds the log's and the store's
    /// copies combined.
    bytes: u64,
    /// Each user's [uploads](LocalFile::uploads).
    files: BTreeMap<String, HashMap<u64, (u64, u64)>>,
    /// The quotas that the input sets.
    quotas: HashMap<String, u64>,
    /// Records sent last because they would block uploads: placeholders for deleted users, and
    /// lowered quotas.
    pub(super) last: Vec<ImportUser>,
    /// The messages that the cluster has of the input's conversations, and how many of them the input lacks.
    pub(super) loaded: u64,
    pub(super) lost: u64,
    /// The unfinished imports that this one does not finish.
    pub(super) left_held: u64,
}

pub(super) async fn find(
    nodes: &Nodes,
    plan: &Plan,
    (context, options): (&Context, &Options),
    findings: &mut Findings,
) -> anyhow::Result<Pending> {
    let (
        [conversations, messages, records, unchanged, bytes, loaded, lost, left_held],
        files,
        quotas,
        last,
    ) = <([u64; 8], _, _, _)>::default();
    let mut pending = Pending {
        users: Spool::new()?,
        tasks: Spool::new()?,
        conversations,
        messages,
        records,
        unchanged,
        bytes,
        files,
        quotas,
        last,
        loaded,
        lost,
        left_held,
    };
    pending.add_users(nodes, plan, (&context.folder, options), findings).await?;
    let (mut heads, mut finished) = (plan.heads.read(0), HashSet::new());
    let (mut named, mut is_cutover) = (HashSet::new(), options.reload);
    while let Some(chunk) = nodes.next_states(&mut heads).await? {
        for (head, mut state) in chunk {
            let id = name(&head.id);
            named.extend(
                matches!(state.stage, ImportStage::Opening | ImportStage::Done)
                    .then(|| fingerprint(&state.id)),
            );
            pending.loaded += state.messages;
            is_cutover |= !replace::is_from_release(&state);
            if state.erased && !options.reimport_deleted {
                findings.count_and_print(
                    "conversations deleted since their import, left out",
                    format_args!(
                        "{id} was deleted after its import; only --reimport-deleted brings it back"
                    ),
                );
                findings.add(SKIPPED_MESSAGES, head.messages);
                continue;
            }
            if replace::has_other_files(nodes, (plan, context), (&head, &state)).await? {
                state.hash.clear();
            }
            let is_done = state.stage == ImportStage::Done && replace::has_outline(&head, &state);
            if head.is_loaded(&state) && (options.hold || is_done) {
                if !options.hold && state.outline.is_empty() {
                    findings.count("conversations from an earlier version, whose members only --reload and --verify compare");
                    if options.reload
                        && Surplus::of(nodes, plan, &head, &state.id).await?.has_other_members()
                    {
                        findings.problem(head.line, format_args!("conversation {id} has other members, and may be in use; change them with `roost group`"));
                    }
                }
                pending.unchanged += 1;
                continue;
            }
            // Holding it would only keep its users from writing.
            if options.hold && head.messages + state.messages == 0 {
                continue;
            }
            if options.hold && replace::waits_for_cutover(&state) {
                findings.count_and_print(
                    "empty groups that only the cutover fills",
                    format_args!("not held: {id}, which exists"),
                );
                continue;
            }
            if head.expired > 0 && !options.allow_expired {
                let (place, count) = (findings.location(head.line), number(head.expired));
                findings.fatal(&format!("{place}: the `retention` of {id}, or that of all conversations, would delete {count} messages; confirm with --allow-expired"));
            }
            findings.add("messages that their conversation's retention deletes", head.expired);
            match replace::start(nodes, plan, (&head, &state), options.reload, findings).await? {
                Ok(start) => {
                    finished.insert(fingerprint(&state.id));
                    pending.add(plan, &head, &start, options.hold)?;
                }
                Err(why) => {
                    findings
                        .problem(head.line, format_args!("conversation {id} ({}) {why}", state.id));
                    findings.count(SKIPPED_CONVERSATIONS);
                    findings.add(SKIPPED_MEMBERS, head.members);
                    findings.add(SKIPPED_MESSAGES, head.messages);
                }
            }
        }
    }
    if !options.hold {
        let prefix = options.prefix.as_deref().unwrap_or_default();
        pending.records += plan.counts.relations;
        leftovers::remarks(nodes, plan, options.reload, findings).await?;
        leftovers::relations(nodes, plan, (false, options.reload), findings).await?;
        leftovers::conversations(nodes, plan, &named, options.reload.then_some(prefix), findings)
            .await?;
        pending.left_held = held::report_unplanned(nodes, &finished, prefix, findings).await?
            * u64::from(is_cutover);
    }
    pending.check_space(nodes, findings).await?;
    pending.users.flush()?;
    pending.tasks.flush()?;
    Ok(pending)
}

async fn has_profile(
    nodes: &Nodes,
    folder: &Path,
    expected: &UserLine,
    found: &ImportUserFacts,
) -> anyhow::Result<bool> {
    let mut profile = found.profile.clone();
    profile.picture.take_if(|_| found.picture.is_some());
    Ok(profile == expected.user.profile
        && match (&expected.picture, &found.picture) {
            (Some(expected), Some(found)) => expected.matches(&nodes.api, folder, found, 0).await?,
            (expected, found) => expected.is_none() && found.is_none(),
        })
}

/// Removes uploads that appear to exist already from a held, cancelled or interrupted import.
async fn without_uploaded(
    nodes: &Nodes,
    user: &str,
    uploads: &mut HashMap<u64, (u64, u64)>,
) -> anyhow::Result<()> {
    let (mut stored, mut after) = (HashSet::new(), None::<String>);
    loop {
        let page: FilesPage =
            nodes.page(FILES_PATH, &[("user", Some(user)), ("after", after.as_deref())]).await?;
        stored.extend(page.files.iter().map(|it| name_size_hash(&it.file.name, it.file.size)));
        after = page.next;
        if after.is_none() {
            uploads.retain(|_, (name_size_hash, _)| !stored.contains(name_size_hash));
            return Ok(());
        }
    }
}

impl Pending {
    /// Whether the input lacks more than a tenth of what is loaded. In a tiny import that is an ordinary deletion.
    pub(super) fn exceeds_loss_limit(&self) -> bool {
        10 * self.lost > self.loaded && (self.lost >= 10 || 2 * self.lost > self.loaded)
    }

    fn charge(&mut self, user: &str, files: &[LocalFile]) {
        for (index, file) in LocalFile::indexed(files) {
            self.files
                .entry(file.owner.as_deref().unwrap_or(user).to_owned())
                .or_default()
                .extend(file.uploads(index));
        }
    }

    async fn add_users(
        &mut self,
        nodes: &Nodes,
        plan: &Plan,
        (folder, options): (&Path, &Options),
        findings: &mut Findings,
    ) -> anyhow::Result<()> {
        let mut users = plan.users.read(0);
        while let Some(mut chunk) = users.chunk::<(u64, UserLine)>(MAX_IMPORT_ENTRIES)? {
            chunk.retain(|(_, it)| !options.hold || it.user.restrictions.file_quota.is_some());
            let ids: Vec<_> = chunk.iter().map(|(_, it)| it.user.id.clone()).collect();
            for ((line, mut it), facts) in chunk.into_iter().zip(nodes.users(&ids).await?) {
                let (id, ImportRestrictions { file_quota, deleted_at_ms, stand_in, .. }) =
                    (name(&it.user.id).to_string(), it.user.restrictions.clone());
                self.quotas.extend(
                    file_quota
                        .filter(|_| facts.restrictions.file_quota.is_none())
                        .map(|bytes| (it.user.id.clone(), bytes)),
                );
                let ImportRestrictions { suspended, file_quota: quota, .. } = facts.restrictions;
                if suspended && !it.user.restrictions.suspended
                    || file_quota.zip(quota).is_some_and(|(expected, found)| expected != found)
                {
                    findings.count_and_print(
                        "users with other restrictions, which a repeat does not change",
                        format_args!("{id} has another quota or suspension"),
                    );
                    if options.reload && !stand_in && deleted_at_ms.is_none() {
                        findings.problem(line, format_args!("--reload does not change the restrictions of {id}; use `roost file quota` or `roost user`"));
                    }
                }
                let has_none =
                    facts.profile == Profile::default() && facts.imported_profile.is_none();
                let sets_profile = if options.hold {
                    it.user.restrictions = ImportRestrictions { file_quota, ..Default::default() };
                    false
                } else if stand_in {
                    self.last.push(it.user);
                    continue;
                } else if deleted_at_ms.is_some() {
                    if facts.deleted || facts.reused_after_ms >= deleted_at_ms {
                        continue;
                    }
                    if facts.exists {
                        findings.problem(line, format_args!("user {id} is deleted in the input, but exists here; delete it with `roost user delete`"));
                        findings.count(SKIPPED_USERS);
                        continue;
                    }
                    false
                } else if has_none || has_profile(nodes, folder, &it, &facts).await? {
                    has_none
                } else if facts.imported_profile != Some(true) {
                    findings.count_and_print(
                        "profiles left out, since the user has set another",
                        format_args!("{id} keeps its own profile"),
                    );
                    false
                } else if options.reload {
                    findings.count_and_print(
                        "profiles to replace",
                        format_args!("to replace: the profile of {id}"),
                    );
                    it.user.replace = true;
                    true
                } else {
                    findings.problem(line, format_args!("user {id} was imported with another profile; if the input is right, use --reload"));
                    findings.count("profiles left out");
                    false
                };
                if let Some(bytes) =
                    it.user.restrictions.file_quota.take_if(|bytes| *bytes < facts.free_bytes)
                    && !options.hold
                {
                    let restrictions =
                        ImportRestrictions { file_quota: Some(bytes), ..Default::default() };
                    self.last.push(ImportUser {
                        id: it.user.id.clone(),
                        restrictions,
                        ..Default::default()
                    });
                }
                if !sets_profile {
                    (it.user.profile, it.picture) = Default::default();
                }
                if sets_profile || it.user.restrictions != ImportRestrictions::default() {
                    // A profile's picture must be the user's own.
                    it.picture.iter_mut().for_each(|file| file.owner = None);
                    self.charge(&it.user.id, it.picture.as_slice());
                    self.records += 1;
                    self.users.push(&it)?;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, plan: &Plan, head: &Head, start: &Start, holds: bool) -> anyhow::Result<()> {
        let messages = head.messages - start.messages;
        self.conversations += 1;
        self.messages += messages;
        self.records += messages + if holds { 0 } else { head.members };
        self.bytes += head.members_offset - start.offset;
        self.lost += start.lost;
        if !start.is_open {
            self.charge(&head.uploader, head.conversation.picture.as_slice());
        }
        if head.has_files {
            let mut body = plan.bodies.read(start.offset);
            for _ in 0..messages {
                let it: PlannedMessage = body.expect()?;
                self.charge(&it.message.sender, &it.files);
            }
        }
        self.tasks.push(&(head, start))
    }

    async fn check_space(&mut self, nodes: &Nodes, findings: &mut Findings) -> anyhow::Result<()> {
        let mut bytes = self.bytes;
        for chunk in Vec::from_iter(std::mem::take(&mut self.files)).chunks_mut(MAX_IMPORT_ENTRIES)
        {
            let users: Vec<_> = chunk.iter().map(|(user, _)| user.clone()).collect();
            for ((user, uploads), facts) in chunk.iter_mut().zip(nodes.users(&users).await?) {
                if facts.exists && !facts.deleted && !facts.restrictions.stand_in {
                    without_uploaded(nodes, user, uploads).await?;
                }
                let needed = uploads.values().map(|(_, bytes)| bytes).sum();
                let free = facts.free_bytes.max(self.quotas.get(user).copied().unwrap_or(0));
                bytes += needed;
                if needed > free {
                    let ([needed, free], user) = ([needed, free].map(number), name(user));
                    findings.fatal(&format!(
                        "the files of {user} need {needed} bytes, and {free} of its quota are free; raise the setting file_quota, \
                         or use `roost file quota`"
                    ));
                }
            }
        }
        if bytes > 0 && !nodes.space_for(bytes).await?.has_space {
            findings.fatal(&format!(
                "a node lacks the disk space for about {} more bytes; see `roost status`",
                number(bytes)
            ));
        }
        Ok(())
    }
}
