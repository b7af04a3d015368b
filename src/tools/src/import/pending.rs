//! Compares a plan with the cluster: what is left to do, and what would be refused.

use std::collections::BTreeMap;

use roost_api::imports::{ImportStage, ImportState, MAX_IMPORT_ENTRIES};
use roost_protocol::current::Profile;
use serde::{Deserialize, Serialize};

use super::Options;
use super::files::LocalFile;
use super::findings::Findings;
use super::format::UserLine;
use super::nodes::Nodes;
use super::plan::{Head, Plan, PlannedMessage};
use super::spool::Spool;
use crate::output::{name, note, number};

pub(super) struct Pending {
    pub(super) users: Spool,
    pub(super) tasks: Spool,
    pub(super) conversations: u64,
    pub(super) messages: u64,
    /// All users, relations, members and messages that are to be sent.
    pub(super) records: u64,
    /// The conversations that need nothing.
    pub(super) unchanged: u64,
    /// About the disk space of the messages: their JSON is longer than the log's and the store's copies together.
    bytes: u64,
    /// What each user's new files count in its quota.
    files: BTreeMap<String, u64>,
}

/// Where a conversation continues.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Start {
    pub(super) messages: u64,
    pub(super) hash: u128,
    pub(super) offset: u64,
    pub(super) is_open: bool,
    /// The held conversation that is deleted first.
    pub(super) replaces: Option<String>,
}

pub(super) async fn find(
    nodes: &Nodes,
    plan: &Plan,
    options: &Options,
    findings: &mut Findings,
) -> anyhow::Result<Pending> {
    let (conversations, messages, records, unchanged, bytes, files) = Default::default();
    let mut pending = Pending {
        users: Spool::new()?,
        tasks: Spool::new()?,
        conversations,
        messages,
        records,
        unchanged,
        bytes,
        files,
    };
    if !options.hold {
        pending.add_users(nodes, plan).await?;
    }
    let mut heads = plan.heads.read(0);
    while let Some(chunk) = nodes.next_states(&mut heads).await? {
        for (head, state) in chunk {
            let id = name(&head.id);
            if head.is_loaded(&state) && (options.hold || state.stage == ImportStage::Done) {
                pending.unchanged += 1;
                continue;
            }
            if head.expired > 0 && !options.allow_expired {
                let (place, count) = (findings.place(head.line), number(head.expired));
                findings.fatal(&format!("{place}: `retention` of {id} would delete {count} messages; confirm with --allow-expired"));
            }
            match start(plan, &head, &state, options.reload)? {
                Ok(start) => {
                    if start.replaces.is_some() {
                        let [held, given] = [state.messages, head.messages].map(number);
                        note!("to reload: {id}, with {given} messages in place of {held}");
                    }
                    pending.add(plan, &head, &start, options.hold)?;
                }
                Err(why) => findings
                    .problem(head.line, format_args!("conversation {id} ({}) {why}", state.id)),
            }
        }
    }
    pending.check_space(nodes, findings).await?;
    pending.users.flush()?;
    pending.tasks.flush()?;
    Ok(pending)
}

/// Where a conversation continues, or why it cannot.
fn start(
    plan: &Plan,
    head: &Head,
    state: &ImportState,
    reloads: bool,
) -> anyhow::Result<Result<Start, &'static str>> {
    let anew = Start { offset: head.offset, ..Start::default() };
    if head.is_loaded(state) {
        let is_open = state.stage != ImportStage::Held;
        return Ok(Ok(Start {
            messages: head.messages,
            hash: head.hash,
            offset: head.members_offset,
            is_open,
            replaces: None,
        }));
    }
    match state.stage {
        ImportStage::Absent => return Ok(Ok(anew)),
        ImportStage::Held => {}
        ImportStage::Exists => return Ok(Err("exists already, and history cannot be added to it")),
        _ => return Ok(Err("was imported with other messages, and is in use")),
    }
    if state.messages < head.messages && state.kind == head.conversation.source.kind {
        let Some(before) = state.messages.checked_sub(1) else { return Ok(Ok(anew)) };
        let mut body = plan.bodies.read(head.offset);
        body.skip(before)?;
        let hash = body.expect::<PlannedMessage>()?.hash;
        if state.hash == format!("{hash:x}") {
            return Ok(Ok(Start { messages: state.messages, hash, offset: body.offset, ..anew }));
        }
    }
    Ok(match reloads {
        // A dump that broke off, or one of only the newest messages, must not replace the bulk.
        _ if 2 * head.messages < state.messages => Err(
            "is held with more than twice the input's messages; if the input is complete, use `roost import cancel` first",
        ),
        true => Ok(Start { replaces: Some(state.id.clone()), ..anew }),
        false => Err(
            "is held with messages that differ from the input; if the input is complete, use --reload",
        ),
    })
}

impl Pending {
    fn charge<'a>(&mut self, user: &str, files: impl IntoIterator<Item = &'a LocalFile>) {
        for file in files {
            *self.files.entry(user.to_owned()).or_default() += file.charged();
        }
    }

    async fn add_users(&mut self, nodes: &Nodes, plan: &Plan) -> anyhow::Result<()> {
        self.records += plan.counts.relations;
        let mut users = plan.users.read(0);
        while let Some(chunk) = users.chunk::<(u64, UserLine)>(MAX_IMPORT_ENTRIES)? {
            let ids: Vec<_> = chunk.iter().map(|(_, it)| it.user.id.clone()).collect();
            for ((_, it), facts) in chunk.iter().zip(nodes.users(&ids).await?) {
                if facts.profile == Profile::default() {
                    self.charge(&it.user.id, &it.picture);
                    self.records += 1;
                    self.users.push(it)?;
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
        self.charge(&head.uploader, head.conversation.picture.as_ref().filter(|_| !start.is_open));
        // A reload finds most of its files uploaded.
        if head.has_files && start.replaces.is_none() {
            let mut body = plan.bodies.read(start.offset);
            for _ in 0..messages {
                let it: PlannedMessage = body.expect()?;
                self.charge(&it.message.sender, &it.files);
            }
        }
        self.tasks.push(&(head, start))
    }

    async fn check_space(&self, nodes: &Nodes, findings: &mut Findings) -> anyhow::Result<()> {
        for users in Vec::from_iter(self.files.keys().cloned()).chunks(MAX_IMPORT_ENTRIES) {
            for (user, facts) in users.iter().zip(nodes.users(users).await?) {
                if self.files[user] > facts.free_bytes {
                    let ([needed, free], user) =
                        ([self.files[user], facts.free_bytes].map(number), name(user));
                    findings.fatal(&format!(
                        "the files of {user} need {needed} bytes, and {free} of its quota are free; raise the setting file_quota, \
                         or use `roost file quota`"
                    ));
                }
            }
        }
        let bytes = self.bytes + self.files.values().sum::<u64>();
        if bytes > 0 && !nodes.space_for(bytes).await?.has_space {
            findings.fatal(&format!(
                "a node lacks the disk space for about {} more bytes; see `roost status`",
                number(bytes)
            ));
        }
        Ok(())
    }
}
