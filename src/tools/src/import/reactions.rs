//! Parses and limits the `reactions` field of a message line.

use roost_api::imports::ImportReaction;
use roost_storage::imports::MAX_STEP_REACTIONS;
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS};

use super::fields::{Fields, Partial, key, list, object, user, within};

/// Entries with the same reaction are merged, so a table's rows can be listed as they are.
pub(super) fn reactions(json: &str) -> Partial<Vec<ImportReaction>> {
    let entry = |f: &mut Fields<'_>| {
        f.check(f.has("user") || f.has("users"), "users", "is missing");
        let mut users = f.users("users", MAX_STEP_REACTIONS);
        users.extend(f.optional("user", user));
        ImportReaction {
            reaction: f.required("reaction", |json| key(json, MAX_REACTION_BYTES)),
            users,
        }
    };
    let mut all: Vec<ImportReaction> = Vec::new();
    let (entries, mut problems) = list(json, MAX_STEP_REACTIONS, |json| object(json, entry));
    for one in entries.into_iter().flatten() {
        match all.iter_mut().find(|known| known.reaction == one.reaction) {
            Some(known) => known.users.extend(one.users),
            None => all.push(one),
        }
    }
    for one in &mut all {
        one.users.sort();
        one.users.dedup();
    }
    problems.extend(within(all.len(), MAX_REACTIONS, "different ones").err());
    all.truncate(MAX_REACTIONS);
    problems.extend(
        within(MAX_STEP_REACTIONS + limit_reactions(&mut all), MAX_STEP_REACTIONS, "users").err(),
    );
    (Some(all), problems)
}

/// Drops the reactions that one step has no space for, and returns how many.
pub(super) fn limit_reactions(all: &mut Vec<ImportReaction>) -> usize {
    let (mut space, mut dropped) = (MAX_STEP_REACTIONS, 0);
    all.retain_mut(|it| {
        dropped += it.users.len().saturating_sub(space);
        it.users.truncate(space);
        space -= it.users.len();
        !it.users.is_empty()
    });
    dropped
}
