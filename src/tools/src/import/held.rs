//! `roost import status` and `roost import cancel`.

use std::collections::BTreeSet;

use clap::Args;
use roost_api::imports::{IMPORTS_PATH, ImportStage, ImportState, ImportStates};

use super::nodes::Nodes;
use crate::directory::{Listing, cell};
use crate::exit::{Cause, Failure};
use crate::output::{name, note, say};
use crate::target::Target;

pub(super) async fn status(listing: &Listing) -> anyhow::Result<()> {
    let row = |it: ImportState| {
        let stage = if it.stage == ImportStage::Held { "held" } else { "opening" };
        [Some(&*it.id), it.key.as_deref(), Some(stage), Some(&it.messages.to_string())].map(cell)
    };
    listing.print((IMPORTS_PATH, "imports"), &[], ["id", "key", "stage", "messages"], row).await
}

/// Says so if a cutover has left conversations behind. Nobody can write in a held one.
pub(super) async fn mention(nodes: &Nodes) -> anyhow::Result<()> {
    if !nodes.page::<ImportStates>(IMPORTS_PATH, &[]).await?.imports.is_empty() {
        note!("other conversations are still unfinished; see `roost import status`");
    }
    Ok(())
}

/// Delete held conversations, with their messages
///
/// A conversation that has got its members is never deleted by this.
#[derive(Debug, Args)]
pub(super) struct Cancel {
    /// Their IDs or keys, as `roost import status` lists them
    #[arg(value_name = "CONVERSATION", required_unless_present = "all")]
    conversations: Vec<String>,
    /// All that are held
    #[arg(long, conflicts_with = "conversations")]
    all: bool,
    #[command(flatten)]
    target: Target,
}

impl Cancel {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (nodes, mut wanted) =
            (Nodes::connect(&self.target).await?, BTreeSet::from_iter(self.conversations));
        let mut page = ImportStates::default();
        loop {
            page = nodes.page(IMPORTS_PATH, &[("after", page.next.as_deref())]).await?;
            for it in page.imports.iter().filter(|it| it.stage == ImportStage::Held) {
                if self.all
                    || wanted.remove(&it.id)
                    || it.key.as_ref().is_some_and(|key| wanted.remove(key))
                {
                    nodes.cancel(&it.id).await?;
                    say!("the import of {} is cancelled", name(it.key.as_ref().unwrap_or(&it.id)));
                }
            }
            if page.next.is_none() {
                break;
            }
        }
        let Some(unknown) = wanted.first() else { return Ok(()) };
        let why = format!("no import holds {}; see `roost import status`", name(unknown));
        Err(Failure::new(Cause::Refused, why).into())
    }
}
