//! What an earlier import has left that contradicts the input: relations, and direct conversations with a wrong user.
//!
//! They could also be another input's, so they are reported and never deleted.

use std::collections::{HashMap, HashSet};

use roost_api::imports::{ImportRelation, ImportState};

use super::findings::Findings;
use super::nodes::Nodes;
use super::plan::{Head, Plan};
use super::{fingerprint, held, outline};
use crate::output::name;

/// Reports the relations of the input's users that it lacks. An input with neither user nor relation lines says nothing about them.
/// Those that a user has made count only with `includes_own`, and only for a user with a relation line.
/// With `is_strict` each is a problem, unless the input has no relation lines: those may be in another file.
pub(super) async fn relations(
    nodes: &Nodes,
    plan: &Plan,
    (includes_own, is_strict): (bool, bool),
    findings: &mut Findings,
) -> anyhow::Result<()> {
    if plan.counts.users + plan.counts.relations == 0
        || plan.related.read(0).next::<String>()?.is_none()
    {
        return Ok(());
    }
    let fields = |are_set: [bool; 3]| {
        ["contact", "remark", "blocked"]
            .into_iter()
            .zip(are_set)
            .filter_map(|(field, is_set)| is_set.then_some(field))
    };
    let (mut lines, mut given) = (plan.relations.read(0), HashSet::new());
    while let Some((_, it)) = lines.next::<(u64, ImportRelation)>()? {
        given.insert(fingerprint(&it.user));
        for field in fields([it.contact || it.asked, it.remark.is_some(), it.blocked]) {
            given.insert(fingerprint((&*it.user, &*it.other, field)));
            given.extend((field == "contact").then(|| fingerprint((&*it.other, &*it.user, field))));
        }
    }
    let mut report = |it: String| match is_strict && plan.counts.relations > 0 {
        true => findings.problem_without_line(&format!(
            "{it}; if that is wrong, remove it with `set_relation` in the HTTP API"
        )),
        false => findings.mention("imported relations that the input lacks, which stay", it),
    };
    let mut users = plan.related.read(0);
    while let Some(user) = users.next::<String>()? {
        let only_imported = !includes_own || !given.contains(&fingerprint(&user));
        for it in nodes.filtered_relations(&user, only_imported).await? {
            for field in fields([it.contact.is_some(), it.remark.is_some(), it.blocked]) {
                if !given.contains(&fingerprint((&*user, &*it.user, field))) {
                    report(format!(
                        "{} also has `{field}` for {} in the cluster",
                        name(&user),
                        name(&it.user)
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Reports each direct conversation that is not among the `planned` IDs' fingerprints, but has the old ID and one user of one in the input.
pub(super) async fn wrong_users(
    nodes: &Nodes,
    plan: &Plan,
    planned: &HashSet<u64>,
    findings: &mut Findings,
) -> anyhow::Result<()> {
    let mut others = HashMap::new();
    let visit = |it: ImportState| {
        if !planned.contains(&fingerprint(&it.id)) {
            for user in &it.users {
                others.insert(
                    fingerprint((outline::origin(&it.outline), user)),
                    held::described(&it),
                );
            }
        }
    };
    nodes.each_import(true, visit).await?;
    let mut heads = plan.heads.read(0);
    while !others.is_empty()
        && let Some(head) = heads.next::<Head>()?
    {
        let find = |user| others.get(&fingerprint((outline::origin(&head.outline), user)));
        if let Some(other) = head.conversation.source.users.iter().find_map(find) {
            findings.problem(
                head.line,
                format_args!("conversation {} was imported with another user, as {other}; delete that (`roost import cancel`, unless it is in use), or use --prefix if it is another system's", name(&head.id)),
            );
        }
    }
    Ok(())
}
