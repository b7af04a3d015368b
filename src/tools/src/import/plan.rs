//! Builds the import plan: the validated input, spooled to temporary files and ready to send.

use std::collections::HashMap;
use std::fmt;

use roost_api::imports::{
    ImportMessage, ImportRelation, ImportRestrictions, ImportStage, ImportState, MAX_IMPORT_ENTRIES,
};
use roost_protocol::Retention;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::files::LocalFile;
use super::findings::{
    Findings, SKIPPED_CONVERSATIONS, SKIPPED_MEMBERS, SKIPPED_MESSAGES, SKIPPED_RELATIONS,
    SKIPPED_USERS,
};
use super::format::{ConversationLine, UserLine};
use super::input::{Input, Part, Section, conversation_in, prefix};
use super::nodes::Nodes;
use super::resolve::Resolver;
use super::spool::{Merge, Spool};
use crate::output::{name, number};
use crate::progress::Progress;

pub(super) struct Plan {
    /// User and relation records, each with its line number.
    pub(super) users: Spool,
    pub(super) relations: Spool,
    /// The users whom any line names, and who have relations in the cluster.
    pub(super) related: Spool,
    pub(super) heads: Spool,
    /// Each conversation's messages, and then its members with their lines' numbers.
    pub(super) bodies: Spool,
    pub(super) counts: Counts,
}

/// A planned conversation's metadata, and the location of its records in `Plan::bodies`.
#[derive(Serialize, Deserialize)]
pub(super) struct Head {
    pub(super) line: u64,
    pub(super) id: String,
    pub(super) conversation: ConversationLine,
    /// Where its messages and its members begin among the bodies.
    pub(super) offset: u64,
    pub(super) members_offset: u64,
    pub(super) messages: u64,
    pub(super) members: u64,
    /// The chained hash of its last message.
    pub(super) hash: u128,
    /// See [`outline`](super::outline).
    pub(super) outline: String,
    /// How many messages are older than its retention.
    pub(super) expired: u64,
    pub(super) has_files: bool,
    /// Whether the input gives any timestamp for the conversation.
    pub(super) is_dated: bool,
    /// The default owner of the conversation's picture.
    pub(super) uploader: String,
}

impl Head {
    /// Whether the cluster has imported exactly its messages.
    pub(super) fn is_loaded(&self, state: &ImportState) -> bool {
        !matches!(state.stage, ImportStage::Absent | ImportStage::Exists)
            && (state.kind, state.messages) == (self.conversation.source.kind, self.messages)
            && state.hash == format!("{:x}", self.hash)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct PlannedMessage {
    pub(super) line: u64,
    pub(super) id: String,
    /// The chained hash of this message and all earlier ones.
    pub(super) hash: u128,
    pub(super) message: ImportMessage,
    pub(super) files: Vec<LocalFile>,
}

#[derive(Default)]
pub(super) struct Counts {
    pub(super) users: u64,
    pub(super) relations: u64,
    pub(super) conversations: u64,
    pub(super) members: u64,
    pub(super) messages: u64,
    pub(super) files: u64,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [users, relations, conversations, members, messages, files] = [
            self.users,
            self.relations,
            self.conversations,
            self.members,
            self.messages,
            self.files,
        ]
        .map(number);
        write!(f, "{users} users, {relations} relations, {conversations} conversations, ")?;
        write!(f, "{members} members, {messages} messages, {files} files")
    }
}

/// Makes a plan from sorted lines.
pub(super) struct Planner<'a> {
    pub(super) plan: Plan,
    pub(super) sorted: Merge<'a>,
    pub(super) findings: &'a mut Findings,
    pub(super) deleted: Deleted,
    pub(super) prefix: String,
    pub(super) now_ms: u64,
    /// The cluster's retention for conversations without their own.
    pub(super) default_retention: Option<Retention>,
    pub(super) progress: Progress,
}

impl Plan {
    pub(super) async fn of(
        mut input: Input,
        nodes: Option<&Nodes>,
        now_ms: u64,
        findings: &mut Findings,
    ) -> anyhow::Result<Self> {
        let mut sorted = input.sorter.sorted()?;
        input.progress.finish();
        let mut related = Spool::new()?;
        let deleted = look_up_users(&mut sorted, nodes, &mut related).await?;
        related.flush()?;
        let plan = Self {
            users: Spool::new()?,
            relations: Spool::new()?,
            related,
            heads: Spool::new()?,
            bodies: Spool::new()?,
            counts: Counts::default(),
        };
        let progress = Progress::new("checking", input.messages);
        let mut planner = Planner {
            plan,
            sorted,
            findings,
            deleted,
            now_ms,
            default_retention: match nodes {
                Some(nodes) => nodes.default_retention().await?,
                None => None,
            },
            progress,
            prefix: input.context.prefix,
        };
        let pairs = planner.repeated::<[String; 2]>(&[Section::Pairs as u8])?;
        planner.users()?;
        planner.relations()?;
        while let Some(id) = planner.sorted.peek().map(conversation_in) {
            planner.conversation(id, &pairs)?;
        }
        planner.progress.finish();
        let mut plan = planner.plan;
        [&mut plan.users, &mut plan.relations, &mut plan.heads, &mut plan.bodies]
            .into_iter()
            .try_for_each(Spool::flush)?;
        Ok(plan)
    }
}

/// The deleted users among those whom the input names.
#[derive(Default)]
pub(super) struct Deleted {
    /// For each user ID, the time until which it belonged to a deleted user.
    until_ms: HashMap<String, u64>,
    /// The cluster's stand-ins (placeholder IDs of deleted users), with their deletion times.
    stand_ins: HashMap<String, u64>,
    /// New IDs for the input's stand-ins that collide with different ones in the cluster.
    renamed: HashMap<String, String>,
}

impl Deleted {
    /// Whether the user who had a name at this time was deleted. 0 is an unknown time.
    pub(super) fn has(&self, user: &str, at_ms: u64) -> bool {
        self.until_ms.get(user) >= Some(&at_ms)
    }

    pub(super) fn rename<'a>(&self, users: impl IntoIterator<Item = &'a mut String>) {
        for user in users {
            if let Some(new) = self.renamed.get(user) {
                user.clone_from(new);
            }
        }
    }
}

async fn look_up_users(
    sorted: &mut Merge<'_>,
    nodes: Option<&Nodes>,
    related: &mut Spool,
) -> anyhow::Result<Deleted> {
    let mut deleted = Deleted::default();
    loop {
        let mut users = Vec::new();
        while users.len() < MAX_IMPORT_ENTRIES
            && let Some(user) = sorted.next(&[Section::Named as u8])?
        {
            if users.last() != Some(&user) {
                users.push(user);
            }
        }
        if users.is_empty() {
            return Ok(deleted);
        }
        if let Some(nodes) = nodes {
            let facts = nodes.users(&users).await?;
            for (user, it) in users.into_iter().zip(facts) {
                if it.has_relations {
                    related.push(&user)?;
                }
                match it.restrictions.deleted_at_ms.filter(|_| it.restrictions.stand_in) {
                    Some(at_ms) => drop(deleted.stand_ins.insert(user, at_ms)),
                    None => deleted.until_ms.extend(
                        it.deleted.then_some(u64::MAX).or(it.reused_after_ms).map(|ms| (user, ms)),
                    ),
                }
            }
        }
    }
}

impl Planner<'_> {
    /// The lines that repeat a value, each with the line that had it first.
    pub(super) fn repeated<T: PartialEq + for<'de> Deserialize<'de>>(
        &mut self,
        prefix: &[u8],
    ) -> anyhow::Result<HashMap<u64, u64>> {
        let (mut repeated, mut previous) = (HashMap::new(), None);
        while let Some((line, value)) = self.sorted.next::<(u64, T)>(prefix)? {
            match &previous {
                Some((first, known)) if *known == value => drop(repeated.insert(line, *first)),
                _ => previous = Some((line, value)),
            }
        }
        Ok(repeated)
    }

    /// Refuses a line whose field is the same as in an earlier one. Returns whether it is accepted.
    pub(super) fn is_first(&mut self, line: u64, field: &str, first: Option<u64>) -> bool {
        let Some(first) = first else { return true };
        self.findings.problem(
            line,
            format!("`{field}` is a duplicate of {}", self.findings.location(first)),
        );
        false
    }

    /// Refuses a line that names a deleted user. Returns whether it is accepted.
    pub(super) fn check_not_deleted(
        &mut self,
        line: u64,
        field: &str,
        user: &str,
        at_ms: u64,
    ) -> bool {
        let is_deleted = self.deleted.has(user, at_ms);
        if is_deleted {
            self.findings
                .problem(line, format_args!("`{field}` names the deleted user {}", name(user)));
        }
        !is_deleted
    }

    fn users(&mut self) -> anyhow::Result<()> {
        let mut previous = (0, String::new(), ImportRestrictions::default());
        while let Some((line, mut it)) =
            self.sorted.next::<(u64, UserLine)>(&[Section::Users as u8])?
        {
            let (id, limits) = (&mut it.user.id, &it.user.restrictions);
            let is_first = self.is_first(line, "id", (previous.1 == *id).then_some(previous.0));
            if !is_first && ![&previous.2, &ImportRestrictions::default()].contains(&limits) {
                self.findings.unskippable(line);
            }
            if !is_first
                || limits.deleted_at_ms.is_none() && !self.check_not_deleted(line, "id", id, 0)
            {
                self.findings.count(SKIPPED_USERS);
                continue;
            }
            previous = (line, id.clone(), limits.clone());
            match limits.deleted_at_ms {
                Some(_) if !limits.stand_in => {
                    self.deleted.until_ms.insert(id.clone(), u64::MAX);
                }
                Some(at_ms)
                    if self.deleted.stand_ins.get(id).is_some_and(|known| *known != at_ms) =>
                {
                    let new = format!("{id:.32}-{at_ms:x}");
                    self.findings.count_and_print(
                        "stand-ins of deleted users, renamed",
                        format_args!("{id} is somebody else here, and becomes {new}"),
                    );
                    self.deleted.renamed.insert(std::mem::replace(id, new.clone()), new);
                }
                _ => {}
            }
            self.plan.counts.users += 1;
            self.plan.users.push(&(line, it))?;
        }
        Ok(())
    }

    fn relations(&mut self) -> anyhow::Result<()> {
        while let Some((line, it)) =
            self.sorted.next::<(u64, ImportRelation)>(&[Section::Relations as u8])?
        {
            // A block is the second record of its line.
            let is_valid = match it.blocked {
                true => !self.deleted.has(&it.user, 0) && !self.deleted.has(&it.other, 0),
                false => {
                    self.check_not_deleted(line, "user", &it.user, 0)
                        & self.check_not_deleted(line, "other", &it.other, 0)
                }
            };
            if is_valid {
                self.plan.counts.relations += u64::from(!it.blocked);
                self.plan.relations.push(&(line, it))?;
            } else if !it.blocked {
                self.findings.count(SKIPPED_RELATIONS);
            }
        }
        Ok(())
    }

    fn conversation(&mut self, id: String, pairs: &HashMap<u64, u64>) -> anyhow::Result<()> {
        let mut head: Option<(u64, ConversationLine)> = None;
        while let Some((line, mut it)) =
            self.sorted.next::<(u64, ConversationLine)>(&prefix(&id, Part::Head))?
        {
            let (new, at_ms) = (&it.description, it.description.created_at_ms);
            if let Some((first, ConversationLine { description: old, .. })) = &head {
                self.is_first(line, "id", Some(*first));
                if (new.terms, new.retention, &new.banned)
                    != (old.terms, old.retention, &old.banned)
                {
                    self.findings.unskippable(line);
                }
            }
            if head.is_some()
                || !it
                    .source
                    .users
                    .iter()
                    .chain(it.readers.iter().flatten())
                    .all(|user| self.check_not_deleted(line, "users", user, at_ms))
            {
                self.findings.count(SKIPPED_CONVERSATIONS);
                continue;
            }
            self.deleted.rename(it.source.users.iter_mut().chain(it.readers.iter_mut().flatten()));
            if !self.is_first(line, "users", pairs.get(&line).copied()) {
                it.archive(format!("{}{id}", self.prefix));
            }
            self.findings
                .add("direct conversations kept as read-only groups", it.readers.is_some().into());
            head = Some((line, it));
        }
        let Some((line, conversation)) = head else { return self.refuse_all(&id) };
        let head = Resolver::resolve(self, line, id, conversation)?;
        let counts = &mut self.plan.counts;
        counts.conversations += 1;
        counts.members += head.members;
        counts.messages += head.messages;
        self.plan.heads.push(&head)
    }

    /// Refuses all lines of a conversation as one problem.
    fn refuse_all(&mut self, id: &str) -> anyhow::Result<()> {
        let (mut first, mut count) = (u64::MAX, 0);
        for part in [Part::Members, Part::References, Part::Ids, Part::Messages] {
            while let Some((line, IgnoredAny)) = self.sorted.next(&prefix(id, part))? {
                first = first.min(line);
                match part {
                    Part::Members => self.findings.count(SKIPPED_MEMBERS),
                    Part::Messages => self.findings.count(SKIPPED_MESSAGES),
                    _ => continue,
                }
                count += 1;
            }
        }
        if count > 0 {
            let (id, count) = (name(id), number(count));
            self.findings.problem(
                first,
                format_args!(
                    "`conversation` {id} has no valid line of its own; lines that name it: {count}"
                ),
            );
        }
        Ok(())
    }
}
