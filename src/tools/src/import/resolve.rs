//! Numbers one conversation's messages, and turns the old IDs and times that refer to them into these numbers.
//!
//! Messages pass through once. Memory holds only the members, and the IDs that some line refers to.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use roost_api::imports::{ImportMember, ImportMessage};
use roost_protocol::{CompactString, Past, Retention, Role};
use roost_storage::conversations::MAX_PINNED;
use roost_storage::members::MAX_MEMBERS;
use roost_storage::messages::{MAX_MENTIONS_KEPT, MAX_OWN_UNREAD};
use sha2::{Digest as _, Sha256};

use super::files::LocalFile;
use super::findings::{SKIPPED_FIELDS, SKIPPED_MEMBERS, SKIPPED_MESSAGES};
use super::format::{ConversationLine, MemberLine, MessageLine};
use super::input::{Part, prefix};
use super::plan::{Head, PlannedMessage, Planner};

/// Maps each registered bound to the last message whose time or ID does not exceed it.
#[derive(Default)]
struct Watermarks(BTreeMap<u64, u64>);

impl Watermarks {
    fn register(&mut self, bounds: impl IntoIterator<Item = u64>) {
        self.0.extend(bounds.into_iter().map(|bound| (bound, 0)));
    }

    fn observe(&mut self, value: u64, number: u64) {
        if let Some((_, last)) = self.0.range_mut(value..).next() {
            *last = number;
        }
    }

    /// Takes the running maximum after the last message: a message below one bound is below all
    /// higher ones.
    fn finalize(&mut self) {
        let mut highest = 0;
        for last in self.0.values_mut() {
            highest = highest.max(*last);
            *last = highest;
        }
    }
}

#[derive(Default)]
struct Member {
    line: u64,
    given: MemberLine,
    /// The newest messages that the member sent, and that mention the member.
    own: VecDeque<u32>,
    mentions: VecDeque<u32>,
}

impl MemberLine {
    /// Takes the stricter values of a second line for the same member.
    fn tighten(&mut self, other: &Self) {
        let (own, theirs) = (&mut self.member, &other.member);
        self.clears_all |=
            other.clears_all || other.cleared_to.is_some() && other.cleared_to != self.cleared_to;
        self.joins_last |= other.joins_last
            || theirs.joined_at_ms > own.joined_at_ms
            || other.joined_after != self.joined_after;
        (own.muted_until_ms, own.left) =
            (own.muted_until_ms.max(theirs.muted_until_ms), own.left || theirs.left);
        if own.role != theirs.role {
            own.role = Role::Member;
        }
    }
}

fn keep_newest(numbers: &mut VecDeque<u32>, number: u32, max: usize) {
    if numbers.back() != Some(&number) {
        numbers.drain(..usize::from(numbers.len() == max));
        numbers.push_back(number);
    }
}

/// The hash of a message and all earlier ones. Clusters store it, so it must never change.
fn chain_hash(
    previous: u128,
    message: &ImportMessage,
    files: &[LocalFile],
) -> anyhow::Result<u128> {
    let hash = Sha256::new().chain_update(previous.to_be_bytes());
    let hash = hash.chain_update(serde_json::to_vec(&(message, files))?).finalize();
    Ok(u128::from_be_bytes(hash[..16].try_into()?))
}

pub(super) struct Resolver<'a, 'b> {
    planner: &'a mut Planner<'b>,
    head: Head,
    members: BTreeMap<CompactString, Box<Member>>,
    /// The number of members who have not left.
    joining: usize,
    owner: Option<CompactString>,
    /// For each referenced message ID, its number and its thread root's number; 0 until it is read.
    referred: BTreeMap<CompactString, (u32, u32)>,
    times: Watermarks,
    ids: Watermarks,
    are_ids_numeric: bool,
    /// The earliest time that any line gives.
    earliest_ms: u64,
    /// For each skipped message that a line refers to, how many precede it.
    skipped: BTreeMap<String, u64>,
    /// Pinned messages, as (pin order, message number).
    pins: BTreeSet<(u64, u64)>,
    /// The hash of the description and members. Clusters store it, so it must never change.
    outline: Sha256,
}

impl<'a, 'b> Resolver<'a, 'b> {
    /// Takes a conversation's members and messages, and adds them to the plan.
    pub(super) fn resolve(
        planner: &'a mut Planner<'b>,
        line: u64,
        id: String,
        mut conversation: ConversationLine,
    ) -> anyhow::Result<Head> {
        conversation.description.banned.retain(|user| !planner.deleted.has(user, 0));
        let earliest_ms =
            Some(conversation.description.created_at_ms).filter(|ms| *ms > 0).unwrap_or(u64::MAX);
        let head = Head {
            line,
            id,
            conversation,
            offset: planner.plan.bodies.end,
            members_offset: 0,
            messages: 0,
            members: 0,
            hash: 0,
            outline: String::new(),
            expired: 0,
            has_files: false,
            is_dated: true,
            uploader: "system".to_owned(),
        };
        let (members, owner, referred, times, ids) = Default::default();
        let mut this = Self {
            planner,
            head,
            members,
            owner,
            referred,
            times,
            ids,
            are_ids_numeric: true,
            joining: 0,
            skipped: BTreeMap::new(),
            pins: BTreeSet::new(),
            outline: Sha256::new(),
            earliest_ms,
        };
        let [members, references, ids, messages] =
            [Part::Members, Part::References, Part::Ids, Part::Messages]
                .map(|part| prefix(&this.head.id, part));
        while let Some((line, given)) = this.planner.sorted.next(&members)? {
            if !this.member(line, given) {
                this.planner.findings.count(SKIPPED_MEMBERS);
            }
        }
        while let Some((_, id)) = this.planner.sorted.next::<(u64, _)>(&references)? {
            this.referred.insert(id, (0, 0));
        }
        let repeated = this.planner.repeated::<CompactString>(&ids)?;
        while let Some((line, mut it)) =
            this.planner.sorted.next::<(u64, MessageLine)>(&messages)?
        {
            let ImportMessage { sender, mentions, reactions, .. } = &mut it.message;
            this.planner.deleted.rename(
                reactions.iter_mut().flat_map(|it| &mut it.users).chain(mentions).chain([sender]),
            );
            this.planner.progress.add(1);
            if this.planner.is_first(line, "id", repeated.get(&line).copied())
                & this.planner.check_not_deleted(
                    line,
                    "sender",
                    &it.message.sender,
                    it.message.at_ms,
                )
                & (it.message.system || this.belongs(line, "sender", &it.message.sender))
            {
                this.message(line, it)?;
            } else {
                if this.referred.contains_key(it.id.as_str()) {
                    this.skipped.insert(it.id, this.head.messages);
                }
                this.planner.findings.count(SKIPPED_MESSAGES);
            }
        }
        this.finish()
    }

    /// Refuses a third user in a direct conversation. Returns whether the line is accepted.
    fn belongs(&mut self, line: u64, field: &str, user: &String) -> bool {
        let users = &self.head.conversation.source.users;
        let belongs = users.is_empty() || users.contains(user);
        if !belongs {
            self.planner.findings.problem(
                line,
                format_args!("`{field}` is not one of this direct conversation's `users`"),
            );
        }
        belongs
    }

    /// Returns whether the line is accepted.
    fn member(&mut self, line: u64, mut given: MemberLine) -> bool {
        let (it, conversation) = (&mut given.member, &self.head.conversation);
        let is_direct = !conversation.source.users.is_empty() || conversation.readers.is_some();
        let since_ms = it.joined_at_ms.max(conversation.description.created_at_ms);
        self.planner.deleted.rename([&mut it.user]);
        if let Some(known) = self.members.get_mut(it.user.as_str()) {
            known.given.tighten(&given);
            return self.planner.is_first(line, "user", Some(known.line));
        }
        if !self.belongs(line, "user", &it.user)
            || !self.planner.check_not_deleted(line, "user", &it.user, since_ms)
        {
            return false;
        }
        let findings = &mut *self.planner.findings;
        if !it.left && self.head.conversation.description.banned.binary_search(&it.user).is_ok() {
            findings.problem(line, "`user` is banned from this conversation");
            return false;
        }
        if !it.left && self.joining == MAX_MEMBERS {
            findings
                .problem(line, format_args!("`conversation` has more than {MAX_MEMBERS} members"));
            return false;
        }
        self.joining += usize::from(!it.left);
        match it.role {
            _ if is_direct || it.left => it.role = Role::Member,
            Role::Owner if self.head.conversation.description.terms.managed == Some(true) => {
                findings.problem(
                    line,
                    "`role` names an owner, which a managed conversation lacks; make it `admin`",
                );
                findings.count(SKIPPED_FIELDS);
                it.role = Role::Member;
            }
            Role::Owner if self.owner.is_some() => {
                findings.problem(line, "`role` names a second owner; make it `admin`");
                findings.count(SKIPPED_FIELDS);
                it.role = Role::Member;
            }
            Role::Owner => self.owner = Some(it.user.as_str().into()),
            _ => {}
        }
        if it.joined_at_ms > 0 {
            self.earliest_ms = self.earliest_ms.min(it.joined_at_ms);
        }
        self.times.register(it.joined_at_ms.checked_sub(1).into_iter().chain(given.read_at_ms));
        for id in [&given.read, &given.cleared_to, &given.joined_after].into_iter().flatten() {
            let at_ms = self.refused_at_ms(id);
            self.times.register(at_ms);
        }
        self.ids.register(
            given
                .read
                .iter()
                .chain(&given.cleared_to)
                .chain(&given.joined_after)
                .filter_map(|id| id.parse().ok()),
        );
        self.members.insert(
            given.member.user.as_str().into(),
            Box::new(Member { line, given, ..Member::default() }),
        );
        true
    }

    fn earlier(&self, id: &str) -> Option<(u32, u32)> {
        self.referred.get(id).copied().filter(|(number, _)| *number > 0)
    }

    fn message(&mut self, line: u64, given: MessageLine) -> anyhow::Result<()> {
        let MessageLine { id, mut message, reply_to, thread, files, pin } = given;
        self.head.messages += 1;
        let number = u32::try_from(self.head.messages)?;
        let [quoted, root] = [reply_to, thread].map(|id| {
            let found = self.earlier(id.as_ref()?);
            // Tables often have 0 for none.
            if found.is_none() && id? != "0" {
                self.planner
                    .findings
                    .count("replies to unknown or later messages, stored without the link");
            }
            found
        });
        let root = root.map(|(_, root)| root);
        (message.reply_to, message.thread) =
            (quoted.map(|(number, _)| number.into()), root.map(Into::into));
        if let Some(known) = self.referred.get_mut(id.as_str()) {
            *known = (number, root.unwrap_or(number));
        }
        self.track_positions(&id, &message, number);

        let (Planner { plan, findings, deleted, now_ms, default_retention, .. }, head) =
            (&mut *self.planner, &mut self.head);
        for reaction in &mut message.reactions {
            let gone = reaction.users.extract_if(.., |user| deleted.has(user, message.at_ms));
            gone.for_each(|_| findings.count("reactions of deleted users, left out"));
        }
        message.reactions.retain(|it| !it.users.is_empty());
        message.reactions.iter_mut().for_each(|it| it.users.sort());
        let description = &head.conversation.description;
        self.pins.extend(pin.map(|order| (order, head.messages)));
        if self.pins.len() > MAX_PINNED {
            self.pins.pop_first();
            findings.count("older pins past the limit, left out");
        }
        if let Retention::Ttl { ttl_ms } = default_retention
            .filter(|_| description.retention == Retention::Forever)
            .unwrap_or(description.retention)
        {
            head.expired += u64::from(message.at_ms + ttl_ms <= *now_ms);
        }
        if message.expires_at_ms.is_some_and(|ends_ms| ends_ms <= *now_ms) {
            findings.count("messages whose own lifetime has ended");
        }
        if message.body.as_ref().is_some_and(|body| body.starts_with("base64:type")) {
            findings.count("bodies that look like MySQL's encoding of a BLOB, kept as text; use TO_BASE64 and `body_base64`");
        }
        head.hash = chain_hash(head.hash, &message, &files)?;
        head.has_files |= !files.is_empty();
        plan.counts.files += files.len() as u64;
        plan.bodies.push(&PlannedMessage { line, id, hash: head.hash, message, files })
    }

    /// Records the data needed to resolve members' positions and unread counts.
    fn track_positions(&mut self, id: &str, message: &ImportMessage, number: u32) {
        self.earliest_ms = self.earliest_ms.min(message.at_ms);
        self.times.observe(message.at_ms, number.into());
        match id.parse() {
            Ok(id) => self.ids.observe(id, number.into()),
            Err(_) => self.are_ids_numeric = false,
        }
        if let Some(sender) = self.members.get_mut(message.sender.as_str()) {
            keep_newest(&mut sender.own, number, MAX_OWN_UNREAD);
        }
        for user in message.mentions.iter().filter(|user| **user != message.sender) {
            if let Some(member) = self.members.get_mut(user.as_str()) {
                keep_newest(&mut member.mentions, number, MAX_MENTIONS_KEPT);
            }
        }
    }

    fn refused_at_ms(&self, id: &str) -> Option<u64> {
        self.planner.findings.refused_at_ms.get(&super::fingerprint((&self.head.id, id))).copied()
    }

    /// Resolves a member's position to a message number. An unknown numeric ID (a deleted message)
    /// resolves to the preceding message, and any other unknown ID to the newest.
    fn position(&mut self, line: u64, field: &str, id: &str) -> u64 {
        let skipped = || {
            self.skipped.get(id).copied().or_else(|| Some(self.times.0[&self.refused_at_ms(id)?]))
        };
        match (
            self.earlier(id)
                .map(|(number, _)| number.into())
                .or_else(|| skipped().filter(|_| field != "read")),
            id.parse::<u64>(),
        ) {
            (Some(number), _) => number,
            (None, Ok(0)) => 0,
            (None, Ok(id)) if self.are_ids_numeric => {
                self.planner
                    .findings
                    .count("positions at unknown messages, moved to the next lower ID");
                self.ids.0[&id]
            }
            _ => {
                self.planner
                    .findings
                    .problem(line, format_args!("`{field}` names no message of this conversation"));
                self.planner.findings.count(SKIPPED_FIELDS);
                self.head.messages
            }
        }
    }

    fn resolved(&mut self, Member { line, given, own, mentions }: Member) -> ImportMember {
        let read = match (&given.read, given.read_at_ms) {
            (Some(id), _) => self.position(line, "read", id),
            (None, Some(at_ms)) => self.times.0[&at_ms],
            (None, None) => self.head.messages,
        };
        let mut it = given.member;
        let (is_direct, newest) =
            (!self.head.conversation.source.users.is_empty(), self.head.messages);
        it.muted_until_ms = it.muted_until_ms.filter(|_| !is_direct && it.role == Role::Member);
        it.cleared_to = given.cleared_to.map_or(0, |id| self.position(line, "cleared_to", &id));
        // Nobody leaves a direct conversation: it is cleared instead.
        if (is_direct && std::mem::take(&mut it.left)) || given.clears_all {
            it.cleared_to = newest;
        }
        if it.left {
            return ImportMember {
                user: it.user,
                left: true,
                muted_until_ms: it.muted_until_ms,
                cleared_to: it.cleared_to,
                ..Default::default()
            };
        }
        let hides_past = self.head.conversation.description.terms.history == Some(Past::Joined);
        let before = match given.joined_after {
            _ if given.joins_last && hides_past => newest,
            Some(id) => self.position(line, "joined_after", &id),
            None => it.joined_at_ms.checked_sub(1).map_or(0, |at_ms| self.times.0[&at_ms]),
        };
        it.read = read.max(it.cleared_to).max(if hides_past { before } else { 0 });
        it.joined_after = before.min(it.read);
        it.joined_at_ms = it.joined_at_ms.max(self.earliest_ms);
        [it.own, it.mentions] = [own, mentions]
            .map(|all| all.into_iter().map(u64::from).filter(|n| *n > it.read).collect());
        it
    }

    fn finish(mut self) -> anyhow::Result<Head> {
        self.times.finalize();
        self.ids.finalize();
        self.head.is_dated = self.earliest_ms < u64::MAX;
        if !self.head.is_dated {
            // The leader's clock may be a little behind.
            self.earliest_ms = self.planner.now_ms - roost_storage::limits::CLOCK_SKEW_MS;
        }
        let created_at_ms = &mut self.head.conversation.description.created_at_ms;
        *created_at_ms = self.earliest_ms.max(*created_at_ms);
        self.head.members_offset = self.planner.plan.bodies.end;
        let ConversationLine { source, description, picture, readers } =
            &mut self.head.conversation;
        description.pins = self.pins.iter().map(|(_, number)| *number).collect();
        let mut dated = description.clone();
        dated.created_at_ms *= u64::from(self.head.is_dated);
        self.outline.update(serde_json::to_vec(&(dated, picture))?);
        let mut lacking = readers.as_ref().unwrap_or(&source.users).clone();
        lacking.dedup();
        let owner = self.owner.take().and_then(|owner| self.members.remove(&owner));
        for member in owner.into_iter().chain(std::mem::take(&mut self.members).into_values()) {
            let line = member.line;
            let member = self.resolved(*member);
            lacking.retain(|user| *user != member.user);
            self.add_member(line, member)?;
        }
        for user in lacking {
            let member = ImportMember {
                user,
                joined_at_ms: self.earliest_ms,
                read: self.head.messages,
                ..Default::default()
            };
            self.add_member(self.head.line, member)?;
        }
        if self.head.members == 0 {
            self.planner.findings.count("conversations without members");
        }
        self.head.outline =
            super::outline::of(&format!("{}{}", self.planner.prefix, self.head.id), self.outline);
        Ok(self.head)
    }

    fn add_member(&mut self, line: u64, mut member: ImportMember) -> anyhow::Result<()> {
        if self.head.members == 0 {
            self.head.uploader.clone_from(&member.user);
        }
        self.head.members += 1;
        self.planner.plan.bodies.push(&(line, &member))?;
        member.joined_at_ms *= u64::from(self.head.is_dated);
        self.outline.update(serde_json::to_vec(&member)?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_that_clusters_store_stays_the_same() {
        let json = concat!(
            r#"[{"sender":"a","client_id":"1","at_ms":1,"body":"b","body_base64":"c","content_type":"d","reply_to":2,"thread":3,"#,
            r#""mentions":["e"],"data":{"f":"g"},"silent":true,"system":true,"notify":true,"edited_at_ms":4,"expires_at_ms":5,"#,
            r#""reactions":[{"reaction":"h","users":["i"]}]},[{"path":"j","name":"k","content_type":"l","size":6,"width":7,"#,
            r#""height":8,"duration_ms":9,"thumbnail":{"path":"m","name":"n","content_type":"o","size":0}}]]"#,
        );
        let (message, files): (ImportMessage, Vec<LocalFile>) = serde_json::from_str(json).unwrap();
        let expected = Sha256::digest([&[0; 15][..], &[7], json.as_bytes()].concat());
        assert_eq!(chain_hash(7, &message, &files).unwrap().to_be_bytes(), expected[..16]);
    }
}
