//! The initial state after a restore.

use roost_storage::command::{Command, Retired};
use roost_storage::retention::EvictStep;
use roost_storage::store::NEWEST_VERSION;
use roost_storage::users::Reading;
use roost_storage::version;

use crate::due::{node_at_version, visible_seqs};
use crate::support::*;

const RESTORED: Command = Command::Restored(1 << 40);

#[test]
fn an_eviction_round_of_the_old_cluster_deletes_nothing_more() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("ann", &[]);
    node.run_at(1, send("ann", &id, "1", "hi")).unwrap();
    node.run(Command::SetEviction { enabled: Some(true), min_age_ms: None }).unwrap();
    let step = EvictStep::Begin { before_ms: 5, node: 2, held: 9 };
    node.run_at(9, Command::Evict { version: 1, step }).unwrap();
    node.run(RESTORED).unwrap();
    node.run(Command::ReleaseDue { conversation: conversation(&id), to: 1 }).unwrap();
    assert_eq!(visible_seqs(&node, &id), [1]);
}

#[test]
fn an_old_backup_is_indexed_and_exported_without_going_through_the_skipped_ids() {
    let mut node = node_at_version(version::RETENTION);
    let old = node.group("ann", &[]);
    node.apply_at(0, vec![activate_version(NEWEST_VERSION), RESTORED]);
    let new = node.group("ann", &[]);
    assert_eq!([&old, &new], ["g-0-1", "g-0-10000000002"]);
    for id in [&old, &new] {
        node.run(send("ann", id, id, "hi")).unwrap();
        node.run(Command::Retired(Retired::IndexNames)).unwrap();
    }
    assert!(node.store.view(|view| view.has_all_names()).unwrap());
    let (mut reading, mut exported) = (Reading::default(), 0);
    while let Some(part) =
        node.store.view(|view| view.writings(&user("ann"), &mut reading, 0)).unwrap()
    {
        exported += part.messages.len();
    }
    assert_eq!(exported, 2);
}
