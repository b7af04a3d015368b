//! `roost import status` and `roost import cancel`, and checks for conversations left held (loaded
//! with messages but not yet opened to members).

use std::collections::{BTreeSet, HashSet};

use clap::Args;
use roost_api::imports::{IMPORTS_PATH, ImportStage, ImportState};

use super::findings::Findings;
use super::fingerprint;
use super::nodes::Nodes;
use crate::confirm::confirm_deletion;
use crate::directory::{Listing, cell};
use crate::exit::{Cause, Failure};
use crate::output::{name, note, number, say};
use crate::target::Target;

pub(super) async fn status(listing: &Listing) -> anyhow::Result<()> {
    let row = |it: ImportState| {
        let users = it.users.join(", ");
        let stage = if it.stage == ImportStage::Held { "held" } else { "opening" };
        [
            Some(&*it.id),
            it.key.as_deref(),
            Some(stage),
            Some(&it.messages.to_string()),
            (!users.is_empty()).then_some(&users),
        ]
        .map(cell)
    };
    listing
        .print((IMPORTS_PATH, "imports"), &[], ["id", "key", "stage", "messages", "users"], row)
        .await
}

pub(super) fn describe(it: &ImportState) -> String {
    match (&it.key, &it.users[..]) {
        (Some(key), _) => name(key).to_string(),
        (None, []) => it.id.clone(),
        (None, users) => format!(
            "{} ({})",
            it.id,
            Vec::from_iter(users.iter().map(|user| name(user).to_string())).join(" and ")
        ),
    }
}

/// Whether an import falls under `prefix` but is missing from the input.
pub(super) fn is_unplanned(it: &ImportState, planned: &HashSet<u64>, prefix: &str) -> bool {
    !planned.contains(&fingerprint(&it.id))
        && it.key.as_ref().is_none_or(|key| key.starts_with(prefix))
}

/// Reports and counts the unfinished imports whose ID fingerprints are not in `planned`.
pub(super) async fn report_unplanned(
    nodes: &Nodes,
    planned: &HashSet<u64>,
    prefix: &str,
    findings: &mut Findings,
) -> anyhow::Result<u64> {
    let mut count = 0;
    let visit = |it: ImportState| {
        if is_unplanned(&it, planned, prefix) {
            count += 1;
            findings.count_and_print(
                "conversations left held",
                format_args!("left held: {}, with {} messages", describe(&it), number(it.messages)),
            );
        }
    };
    nodes.each_import(false, visit).await?;
    Ok(count)
}

/// Fails if unfinished imports remain, since nobody can write in a held conversation.
pub(super) fn check_none_left(count: u64) -> anyhow::Result<()> {
    if count == 0 {
        return Ok(());
    }
    let why = format!(
        "{} conversations are still unfinished, and nobody can write in a held one; import them, or delete them with `roost import cancel`",
        number(count)
    );
    Err(Failure::new(Cause::Refused, why).into())
}

/// Delete imported conversations, with their messages
///
/// One that somebody has written in or changed is never deleted by this.
#[derive(Debug, Args)]
pub(super) struct Cancel {
    /// Their IDs or keys, as `roost import status` lists them
    #[arg(value_name = "CONVERSATION", required_unless_present = "all")]
    conversations: Vec<String>,
    /// All that are held; if none is, all finished ones, after a confirmation
    #[arg(long, conflicts_with = "conversations")]
    all: bool,
    /// With --all, also delete the finished ones, without asking
    #[arg(long)]
    allow_loss: bool,
    #[command(flatten)]
    target: Target,
}

impl Cancel {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (nodes, mut wanted) =
            (Nodes::connect(&self.target).await?, BTreeSet::from_iter(self.conversations));
        let mut chosen = Vec::new();
        for opened in [false, true] {
            if opened && wanted.is_empty() && !self.allow_loss && !chosen.is_empty() {
                break;
            }
            let mut in_use = 0;
            let choose = |it: ImportState| {
                in_use += u64::from(opened && self.all && !it.unused);
                if it.unused
                    && opened != (it.stage == ImportStage::Held)
                    && (self.all
                        || wanted.remove(&it.id)
                        || it.key.as_ref().is_some_and(|key| wanted.remove(key)))
                {
                    chosen.push(it);
                }
            };
            nodes.each_import(opened, choose).await?;
            if in_use > 0 {
                note!("imported conversations that are in use, and stay: {}", number(in_use));
            }
            if opened && self.all && !self.allow_loss && !chosen.is_empty() {
                let [conversations, messages] =
                    [chosen.len() as u64, chosen.iter().map(|it| it.messages).sum()].map(number);
                confirm_deletion(
                    "--allow-loss",
                    &format!("{conversations} finished conversations with {messages} messages"),
                    true,
                )?;
            }
        }
        for it in &chosen {
            nodes.cancel(&it.id, None).await?;
            say!("the import of {} is cancelled", describe(it));
        }
        let Some(unknown) = wanted.first() else { return Ok(()) };
        let why = format!(
            "no import holds {}, or it is in use; see `roost import status`, and name a direct conversation by Roost's ID",
            name(unknown)
        );
        Err(Failure::new(Cause::Refused, why).into())
    }
}
