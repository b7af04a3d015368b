//! Finds data from earlier imports that contradicts the input: relations, remarks (a user's aliases
//! for others) and conversations.
//!
//! Such data may come from another input file, so it is reported but never deleted.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use roost_api::imports::{ImportRelation, ImportStage, ImportState, MAX_IMPORT_ENTRIES};
use roost_protocol::{Contact, Relation};

use super::findings::Findings;
use super::nodes::Nodes;
use super::plan::{Head, Plan, PlannedMessage};
use super::{fingerprint, held, outline};
use crate::output::name;

/// Reports stored relations of the input's users that the input lacks. A non-strict import without
/// user or relation lines skips the check. Relations that users created themselves count only with
/// `includes_own`, and only for users with a relation line. With `is_strict`, each is an error,
/// unless the input has no relation lines, which may be in another file.
pub(super) async fn relations(
    nodes: &Nodes,
    plan: &Plan,
    (includes_own, is_strict): (bool, bool),
    findings: &mut Findings,
) -> anyhow::Result<()> {
    if is_strict {
        report_other_users(nodes, plan, findings).await?;
    }
    if !is_strict && plan.counts.users + plan.counts.relations == 0
        || plan.related.read(0).next::<String>()?.is_none()
    {
        return Ok(());
    }
    let given = GivenRelations::read(plan)?;
    let mut report = |it: String| match is_strict && plan.counts.relations > 0 {
        true => findings.problem_without_line(&format!(
            "{it}; if that is wrong, remove it with `set_relation` in the HTTP API"
        )),
        false => {
            findings.count_and_print("imported relations that the input lacks, which stay", it);
        }
    };
    let mut users = plan.related.read(0);
    while let Some(user) = users.next::<String>()? {
        let only_imported = !includes_own || !given.has(&user);
        for it in nodes.filtered_relations(&user, only_imported).await? {
            for field in given.missing_fields(&user, &it) {
                report(format!(
                    "{} also has `{field}` for {} in the cluster",
                    name(&user),
                    name(&it.user)
                ));
            }
        }
    }
    Ok(())
}

/// Fingerprints of the input's relation lines: of each user, and of each field that is set.
struct GivenRelations(HashSet<u64>);

impl GivenRelations {
    fn read(plan: &Plan) -> anyhow::Result<Self> {
        let (mut lines, mut all) = (plan.relations.read(0), HashSet::new());
        while let Some((_, it)) = lines.next::<(u64, ImportRelation)>()? {
            let (user, other) = (&*it.user, &*it.other);
            let fields = [
                ("contact", it.contact),
                ("asked", it.asked),
                ("remark", it.remark.is_some()),
                ("blocked", it.blocked),
            ];
            all.insert(fingerprint(user));
            for (field, is_set) in fields {
                all.extend(is_set.then(|| fingerprint((user, other, field))));
            }
            all.extend(it.asked.then(|| {
                fingerprint((user, other, "text", it.text.as_deref().unwrap_or_default()))
            }));
        }
        Ok(Self(all))
    }

    fn has(&self, key: impl Hash) -> bool {
        self.0.contains(&fingerprint(key))
    }

    /// The fields of a user's stored relation that the input would not produce.
    fn missing_fields(&self, user: &str, stored: &Relation) -> Vec<&'static str> {
        let (other, text) = (&*stored.user, stored.text.as_deref().unwrap_or_default());
        let own = |field: &str| self.has((user, other, field));
        let theirs = |field: &str| self.has((other, user, field));
        let are_contacts = own("contact") || theirs("contact") || own("asked") && theirs("asked");
        let contact = stored.contact.filter(|_| !are_contacts).and_then(|state| match state {
            Contact::Yes => Some("contact"),
            Contact::Asks => (!theirs("asked")).then_some("asks"),
            Contact::Asked if !own("asked") => Some("asked"),
            Contact::Asked => (!self.has((user, other, "text", text))).then_some("text"),
        });
        let remark = (stored.remark.is_some() && !own("remark")).then_some("remark");
        let blocked = (stored.blocked && !own("blocked")).then_some("blocked");
        [contact, remark, blocked].into_iter().flatten().collect()
    }
}

/// Reports users who have imported relations but do not appear in the input.
async fn report_other_users(
    nodes: &Nodes,
    plan: &Plan,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let (mut related, mut named) = (plan.related.read(0), HashSet::new());
    while let Some(user) = related.next::<String>()? {
        named.insert(fingerprint(user));
    }
    let is_set = |it: &Relation| it.contact.is_some() || it.remark.is_some() || it.blocked;
    let visit = async |mut users: Vec<String>| {
        users.retain(|user| !named.contains(&fingerprint(user)));
        for users in users.chunks(MAX_IMPORT_ENTRIES) {
            for (user, facts) in users.iter().zip(nodes.users(users).await?) {
                if facts.has_relations
                    && nodes.filtered_relations(user, true).await?.iter().any(is_set)
                {
                    findings.count_and_print(
                        "users that the input lacks, whose imported relations stay",
                        format_args!("not in the input: the relations of {}", name(user)),
                    );
                }
            }
        }
        Ok(())
    };
    nodes.each_user_page(visit).await
}

/// Reports remarks that differ in the cluster. Imports never replace a remark, so with `reloads` a
/// differing imported remark is an error.
pub(super) async fn remarks(
    nodes: &Nodes,
    plan: &Plan,
    reloads: bool,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let (mut lines, mut user, mut stored) = (plan.relations.read(0), String::new(), Vec::new());
    while let Some((line, given)) = lines.next::<(u64, ImportRelation)>()? {
        let Some(remark) = &given.remark else { continue };
        if user != given.user {
            (stored, user) = (nodes.relations(&given.user).await?, given.user);
        }
        let differs = |all: &[Relation]| {
            all.binary_search_by(|it| it.user.as_str().cmp(&given.other))
                .is_ok_and(|index| all[index].remark.as_ref().is_some_and(|it| it != remark))
        };
        if !differs(&stored) {
            continue;
        }
        findings.count_and_print(
            "remarks left out, since the user has another",
            format!("{}: {} keeps another `remark`", findings.location(line), name(&user)),
        );
        if reloads && differs(&nodes.filtered_relations(&user, true).await?) {
            findings.problem(
                line,
                "--reload does not change a remark; use `set_relation` in the HTTP API",
            );
        }
    }
    Ok(())
}

/// Checks the finished imports that are not among the `planned` IDs' fingerprints.
///
/// A direct conversation is an error if the input has it between other users. With `prefix`, unused
/// imports under that prefix are reported too.
pub(super) async fn conversations(
    nodes: &Nodes,
    plan: &Plan,
    planned: &HashSet<u64>,
    prefix: Option<&str>,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let mut by_old_id = HashMap::<_, Vec<_>>::new();
    let visit = |it: ImportState| {
        if it.stage == ImportStage::Done
            && it.unused
            && prefix.is_some_and(|prefix| held::is_unplanned(&it, planned, prefix))
        {
            findings.count_and_print(
                "imported conversations that the input lacks, which stay",
                format_args!(
                    "not in the input: {}; if it is a mistake, use `roost import cancel {}`",
                    held::describe(&it),
                    it.id
                ),
            );
        }
        if it.key.is_none() && !it.users.is_empty() && !planned.contains(&fingerprint(&it.id)) {
            by_old_id
                .entry(outline::origin(&it.outline))
                .or_insert_with(|| Vec::with_capacity(1))
                .push(it);
        }
    };
    nodes.each_import(true, visit).await?;
    let mut heads = plan.heads.read(0);
    while !by_old_id.is_empty()
        && let Some(head) = heads.next::<Head>()?
    {
        for other in by_old_id.get(&outline::origin(&head.outline)).into_iter().flatten() {
            if is_same_conversation(nodes, plan, &head, other).await? {
                findings.problem(
                    head.line,
                    format_args!("conversation {} was imported with another user, as {}; delete that (`roost import cancel`, unless it is in use), or use --prefix if it is another system's", name(&head.id), held::describe(other)),
                );
            }
        }
    }
    Ok(())
}

/// Two systems may use the same old ID, so the two must also share a user or their first message.
async fn is_same_conversation(
    nodes: &Nodes,
    plan: &Plan,
    head: &Head,
    other: &ImportState,
) -> anyhow::Result<bool> {
    let shares_user = head.conversation.source.users.iter().any(|it| other.users.contains(it));
    if shares_user || head.messages == 0 {
        return Ok(shares_user);
    }
    let given = plan.bodies.read(head.offset).expect::<PlannedMessage>()?.message;
    let stored = nodes.export_after(&other.id, 0, 1).await?.messages.pop();
    Ok(stored.is_some_and(|it| (it.message.at_ms, it.message.body) == (given.at_ms, given.body)))
}
