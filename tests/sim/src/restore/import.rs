//! Checks that an import that is unfinished in a backup resumes after the restore. The backed-up
//! part has a maximum-size step and body.

use anyhow::{Context as _, ensure};
use roost_storage::command::Command;
use roost_storage::imports::{
    Description, Import, ImportedMember, ImportedMessage, MAX_STEP_MESSAGES, Position, Source,
    Stage, Step,
};
use roost_storage::messages::{HistoryRange, MAX_BODY_BYTES};
use roost_storage::model::ClientId;

use crate::epilogue::user;
use crate::world::World;

const MEMBER: &str = "imported";
/// The messages in the backup.
const SAVED: u64 = MAX_STEP_MESSAGES as u64;

fn source() -> Source {
    Source::Group("unfinished".into())
}

fn message(number: u64) -> anyhow::Result<ImportedMessage> {
    let body =
        if number == SAVED { "x".repeat(MAX_BODY_BYTES) } else { format!("imported-{number}") };
    Ok(ImportedMessage::new(user(MEMBER), ClientId::new(number.to_string())?, number, body.into()))
}

/// Submits a step after `after` messages. The caller checks its effect, since a retry after a lost response is rejected.
fn step(world: &mut World, after: u64, step: Step) {
    let at = Position::new(after, after.into());
    drop(world.commit(Command::Import(Import::Continue { source: source(), at, step }.into())));
}

fn append(world: &mut World, after: u64, to: u64) -> anyhow::Result<()> {
    let messages = (after + 1..=to).map(message).collect::<Result<_, _>>()?;
    step(world, after, Step::Messages { messages, hash: to.into() });
    Ok(())
}

/// Loads the first messages, and leaves the conversation held.
pub(super) fn begin(world: &mut World) -> anyhow::Result<()> {
    world.commit(Command::Import(Import::Begin(source()).into()))?;
    append(world, 0, SAVED)
}

/// Resumes the import where [`begin`] left it, and reads all of it back.
pub(super) fn finish(world: &mut World) -> anyhow::Result<()> {
    let id = world
        .reference
        .store
        .view(|view| view.import_target(&source()))?
        .context("the import is lost")?;
    let record = world.reference.store.view(|view| view.import(&id))?;
    let found = record.map(|it| (it.stage, it.position.messages));
    ensure!(found == Some((Stage::Held, SAVED)), "the import is at {found:?}");
    append(world, SAVED, SAVED + 1)?;
    let members = vec![ImportedMember::new(user(MEMBER), 1)];
    step(
        world,
        SAVED + 1,
        Step::Open { description: Description::default(), members, is_last: true },
    );

    let (store, mut seq) = (&world.reference.store, 0);
    let (reader, now_ms) = (user(MEMBER), store.now_ms());
    while seq <= SAVED {
        let page = store
            .view(|view| view.history(&id, Some(&reader), HistoryRange::After(seq), 100, now_ms))?;
        ensure!(!page.messages.is_empty(), "the imported history ends at {seq}");
        for found in page.messages {
            seq += 1;
            ensure!(found.body == message(seq)?.body, "imported message {seq} differs");
        }
    }
    Ok(())
}
