//! `roost import --verify`: reads everything back, and reports fields that differ from the plan and
//! extra data on the input's users and conversations.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use roost_api::imports::{
    ExportPage, ExportedFile, ExportedMessage, ImportMember, ImportRelation, ImportStage,
    ImportState, MAX_IMPORT_ENTRIES,
};
use roost_protocol::{Contact, Relation, Retention};
use serde::Serialize;
use serde_json::json;

use super::files::LocalFile;
use super::findings::Findings;
use super::format::{Context, UserLine};
use super::nodes::Nodes;
use super::plan::{Head, Plan, PlannedMessage};
use super::{fingerprint, held, leftovers};
use crate::exit::{Cause, Failure};
use crate::output::{name, number, say};
use crate::progress::Progress;

/// With `holds`, only messages are compared.
pub(super) async fn all(
    nodes: &Nodes,
    plan: &Plan,
    context: &Context,
    holds: bool,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let (skipped, progress) = (findings.problems, Progress::new("verifying", plan.counts.messages));
    let mut verifier = Verifier { nodes, plan, context, holds, findings, progress };
    if !holds {
        verifier.users().await?;
        verifier.relations().await?;
    }
    let (mut heads, mut planned) = (plan.heads.read(0), HashSet::new());
    let mut is_cutover = false;
    while let Some(chunk) = nodes.next_states(&mut heads).await? {
        for (head, state) in chunk {
            is_cutover |= !super::replace::is_from_release(&state);
            planned.insert(fingerprint(&state.id));
            if !holds
                || head.messages + state.messages > 0 && !super::replace::waits_for_cutover(&state)
            {
                verifier.conversation(&head, &state).await?;
            }
        }
    }
    verifier.progress.finish();
    let left_held = if holds {
        0
    } else {
        leftovers::conversations(nodes, plan, &planned, Some(&context.prefix), findings).await?;
        held::report_unplanned(nodes, &planned, &context.prefix, findings).await?
            * u64::from(is_cutover)
    };
    if let count @ 1.. = findings.problems - skipped + left_held {
        return Err(Failure::new(
            Cause::Other,
            format!("differences from the input: {}", number(count)),
        )
        .into());
    }
    say!("verified: 0 differences");
    Ok(())
}

struct Verifier<'a> {
    nodes: &'a Nodes,
    plan: &'a Plan,
    context: &'a Context,
    holds: bool,
    findings: &'a mut Findings,
    progress: Progress,
}

impl Verifier<'_> {
    fn expect(&mut self, is_same: bool, line: u64, field: &str) {
        if !is_same {
            self.findings.problem(line, format_args!("`{field}` differs in the cluster"));
        }
    }

    fn compare<T: Serialize + PartialEq>(&mut self, line: u64, expected: &T, found: &T) {
        if expected != found {
            let both = [json!(expected), json!(found)];
            for field in BTreeSet::from_iter(
                both.iter().filter_map(|it| it.as_object()).flat_map(|it| it.keys()),
            ) {
                self.expect(both[0][field] == both[1][field], line, field);
            }
        }
    }

    async fn files(
        &mut self,
        line: u64,
        field: &str,
        expected: &[LocalFile],
        found: &[ExportedFile],
    ) -> anyhow::Result<()> {
        let mut are_same = expected.len() == found.len();
        for (expected, found) in expected.iter().zip(found) {
            are_same &= expected.equals(&self.nodes.api, &self.context.folder, found).await?;
        }
        self.expect(are_same, line, field);
        Ok(())
    }

    async fn users(&mut self) -> anyhow::Result<()> {
        let mut users = self.plan.users.read(0);
        while let Some(chunk) = users.chunk::<(u64, UserLine)>(MAX_IMPORT_ENTRIES)? {
            let ids: Vec<_> = chunk.iter().map(|(_, it)| it.user.id.clone()).collect();
            for ((line, expected), mut found) in
                chunk.into_iter().zip(self.nodes.users(&ids).await?)
            {
                found.profile.picture.take_if(|_| found.picture.is_some());
                self.compare(line, &expected.user.restrictions, &found.restrictions);
                if expected.user.restrictions.deleted_at_ms.is_some() {
                    continue;
                }
                self.compare(line, &expected.user.profile, &found.profile);
                self.files(line, "picture", expected.picture.as_slice(), found.picture.as_slice())
                    .await?;
            }
        }
        Ok(())
    }

    async fn relations(&mut self) -> anyhow::Result<()> {
        leftovers::relations(self.nodes, self.plan, (true, true), self.findings).await?;
        let (mut relations, mut user, mut all) =
            (self.plan.relations.read(0), String::new(), Vec::<Relation>::new());
        while let Some((line, expected)) = relations.next::<(u64, ImportRelation)>()? {
            if user != expected.user {
                (all, user) = (self.nodes.relations(&expected.user).await?, expected.user);
            }
            let found = all.binary_search_by(|it| it.user.as_str().cmp(&expected.other));
            let found = found.map_or_else(|_| Relation::default(), |index| all[index].clone());
            let are_contacts = found.contact == Some(Contact::Yes);
            let has_asked = found.contact == Some(Contact::Asked)
                && found.text.as_deref() == expected.text.as_deref();
            self.expect(!expected.contact || are_contacts, line, "contact");
            if expected.asked && !are_contacts && !has_asked {
                // A block declines the request.
                let theirs = self.nodes.relations(&expected.other).await?;
                let is_blocked = theirs.iter().any(|it| it.blocked && it.user.as_str() == user);
                self.expect(is_blocked, line, "asked");
            }
            self.expect(
                expected.remark.is_none() || expected.remark.as_deref() == found.remark.as_deref(),
                line,
                "remark",
            );
            self.expect(!expected.blocked || found.blocked, line, "blocked");
        }
        Ok(())
    }

    async fn conversation(&mut self, head: &Head, state: &ImportState) -> anyhow::Result<()> {
        let mut differs = |why| {
            self.findings.problem(head.line, format_args!("conversation {} {why}", name(&head.id)));
        };
        if matches!(state.stage, ImportStage::Absent | ImportStage::Exists) {
            differs(if state.erased { "was deleted after its import" } else { "was not imported" });
            return Ok(());
        }
        if state.messages > head.messages {
            differs("was imported with more messages");
        }
        if !self.holds && state.stage != ImportStage::Done {
            differs("is unfinished; to verify only its messages, add --hold");
        }
        self.expect(state.kind == head.conversation.source.kind, head.line, "kind");
        let (mut page, mut index) = (self.nodes.export(&state.id, None).await?, 0);
        let (mut body, mut expired) = (self.plan.bodies.read(head.offset), BTreeSet::new());
        for number in 1..=head.messages {
            if index == page.messages.len() && page.more && page.members.is_empty() {
                (page, index) = (self.nodes.export(&state.id, Some(&page)).await?, 0);
            }
            let mut expected: PlannedMessage = body.expect()?;
            let has_passed = |ends_ms| ends_ms <= self.context.now_ms();
            let is_old = matches!(page.description.retention, Retention::Ttl { ttl_ms } if has_passed(expected.message.at_ms + ttl_ms));
            match page.messages.get(index).filter(|it| it.seq == state.base + number) {
                Some(found) => {
                    // A reply is in no thread if the first message had expired.
                    expected
                        .message
                        .thread
                        .take_if(|root| found.message.thread.is_none() && expired.contains(root));
                    self.message(expected, found, state.base, page.description.retention).await?;
                    index += 1;
                }
                None if expected.message.expires_at_ms.is_some_and(has_passed) => {
                    expired.insert(number);
                }
                None if is_old => {}
                None => {
                    self.findings.problem(expected.line, "this message is missing in the cluster");
                }
            }
            self.progress.add(1);
        }
        if !self.holds && state.stage == ImportStage::Done {
            self.description(head, &page, state.base).await?;
            self.members(head, state, page).await?;
        }
        Ok(())
    }

    async fn message(
        &mut self,
        expected: PlannedMessage,
        found: &ExportedMessage,
        base: u64,
        retention: Retention,
    ) -> anyhow::Result<()> {
        let PlannedMessage { line, mut message, files, .. } = expected;
        message.reply_to.iter_mut().chain(&mut message.thread).for_each(|number| *number += base);
        if let Retention::Ttl { ttl_ms } = retention {
            message.expires_at_ms.take_if(|ends_ms| *ends_ms >= message.at_ms + ttl_ms);
        }
        self.compare(line, &message, &found.message);
        self.files(line, "files", &files, &found.files).await
    }

    async fn description(
        &mut self,
        head: &Head,
        page: &ExportPage,
        base: u64,
    ) -> anyhow::Result<()> {
        let (mut expected, mut found) =
            (head.conversation.description.clone(), page.description.clone());
        expected.pins.iter_mut().for_each(|number| *number += base);
        found.picture.take_if(|_| page.picture.is_some());
        if !head.is_dated {
            expected.created_at_ms = found.created_at_ms;
        }
        self.compare(head.line, &expected, &found);
        self.files(
            head.line,
            "picture",
            head.conversation.picture.as_slice(),
            page.picture.as_slice(),
        )
        .await
    }

    async fn members(
        &mut self,
        head: &Head,
        state: &ImportState,
        mut page: ExportPage,
    ) -> anyhow::Result<()> {
        let (mut all, mut later) = (BTreeMap::new(), 0);
        loop {
            later += page.messages.iter().filter(|it| it.seq > state.base + head.messages).count();
            all.extend(page.members.iter().map(|it| (it.user.clone(), it.clone())));
            if !page.more {
                break;
            }
            page = self.nodes.export(&state.id, Some(&page)).await?;
        }
        if later > 0 {
            self.findings.problem(
                head.line,
                format_args!(
                    "conversation {} has {later} more messages in the cluster",
                    name(&head.id)
                ),
            );
        }
        let (mut body, now_ms) =
            (self.plan.bodies.read(head.members_offset), self.context.now_ms());
        for _ in 0..head.members {
            let (line, mut expected): (u64, ImportMember) = body.expect()?;
            let unrecorded = expected.left.then(|| ImportMember {
                user: expected.user.clone(),
                left: true,
                ..Default::default()
            });
            let Some(mut found) =
                all.remove(&expected.user).or(unrecorded).filter(|it| expected.left || !it.left)
            else {
                self.findings.problem(line, "this member is missing in the cluster");
                continue;
            };
            (expected.own, expected.mentions) = Default::default();
            [found.read, found.cleared_to, found.joined_after] =
                [found.read, found.cleared_to, found.joined_after]
                    .map(|seq| seq.saturating_sub(state.base));
            for it in [&mut expected, &mut found] {
                it.muted_until_ms.take_if(|until_ms| *until_ms <= now_ms);
                it.joined_at_ms *= u64::from(head.is_dated);
            }
            self.compare(line, &expected, &found);
        }
        for extra in all.values().filter(|it| !it.left) {
            self.findings.problem(
                head.line,
                format_args!(
                    "conversation {} also has the member {} in the cluster",
                    name(&head.id),
                    name(&extra.user)
                ),
            );
        }
        Ok(())
    }
}
