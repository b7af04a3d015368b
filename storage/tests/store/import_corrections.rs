//! Tests that commands which replace an import check their preconditions when applied, including
//! after a restart or snapshot.

use roost_storage::command::{Command, Outcome, Rejection, Reply, Retired};
use roost_storage::imports::*;
use roost_storage::version::{CHECKED_DISCARDS, CHECKED_REMOVALS, IMPORT_CORRECTIONS};

use crate::due::node_at_version;
use crate::support::*;

fn run(node: &mut Node, import: Import) -> Outcome {
    node.run_at(1_000, Command::Import(import.into()))
}

fn source() -> Source {
    Source::Group("k".into())
}

/// Imports Ann's group with `count` messages, which the muted Eve has left.
fn import(node: &mut Node, count: u64) -> String {
    let Ok(Reply::Created { conversation, .. }) = run(node, Import::Adopt(source())) else {
        panic!("not created")
    };
    let messages = vec![ImportedMessage::new(user("ann"), client_id("1"), 1, "old".into())];
    let (mut details, members) = (Details::default(), vec![ImportedMember::new(user("ann"), 1)]);
    for before in 0..=count {
        let step = if before < count {
            Step::Messages { messages: messages.clone(), hash: 0 }
        } else {
            details.former.push(FormerMember::new(user("eve"), u64::MAX, count));
            Step::Open {
                description: Description::default(),
                members: members.clone(),
                is_last: true,
            }
        };
        run(
            node,
            Import::ContinueWith {
                source: source(),
                at: Position::new(before, 0),
                step,
                details: details.clone(),
            },
        )
        .expect("the step fits");
    }
    conversation.to_string()
}

#[test]
fn only_an_unused_import_is_discarded() {
    on_each_engine(|engine| {
        for case in 0..4 {
            let mut node = Node::with(engine(), options());
            node.run(activate_version(IMPORT_CORRECTIONS)).unwrap();
            let id = import(&mut node, 0);
            node.store.checkpoint().unwrap();
            assert_eq!(import(&mut node, 2), id, "an empty one keeps its ID");
            let uses = [
                read("ann", &id, 2),
                send("ann", &id, "2", "new"),
                recall("ann", &id, 1, "2"),
                leave("ann", &id),
            ];
            node.run(Command::ReleaseDue { conversation: conversation(&id), to: 1 }).unwrap();
            node.run(uses[case].clone()).unwrap();
            node.store.checkpoint().unwrap();
            node.reopen();
            for mut node in [node.clone_by_snapshot(engine()), node] {
                assert_eq!(run(&mut node, Import::Adopt(source())), Err(Rejection::Changed));
                assert_eq!(run(&mut node, Import::Discard(conversation(&id))).is_ok(), case == 0);
                assert_eq!(node.run(delete(&id)).is_ok(), case > 0);
                assert_eq!(
                    node.store.view(|view| view.is_erased_import(&source())).unwrap(),
                    case > 0
                );
                assert_integrity(&node);
            }
        }
    });
}

#[test]
fn a_restriction_needs_its_version_is_imported_once_and_deletes_nobody() {
    let restrict = |name: &str, restriction| Import::Restrict { user: user(name), restriction };
    let mut node = node_at_version(IMPORT_CORRECTIONS - 1);
    assert_eq!(
        run(&mut node, restrict("ann", Restriction::Suspension)),
        Err(Rejection::NotYet(IMPORT_CORRECTIONS))
    );
    node.run(activate_version(IMPORT_CORRECTIONS)).unwrap();
    node.group("ann", &[]);
    for is_suspended in [true, false] {
        run(&mut node, restrict("ann", Restriction::Suspension)).unwrap();
        assert_eq!(
            node.store.view(|view| view.access(&user("ann"))).unwrap().suspended_at_ms.is_some(),
            is_suspended
        );
        node.run(Command::Retired(Retired::Suspend { user: user("ann"), on: false })).unwrap();
    }
    for (name, restriction) in [
        ("gone", Restriction::Deletion { at_ms: 1 }),
        ("deleted-9", Restriction::StandIn { at_ms: 1 }),
    ] {
        assert!(run(&mut node, restrict("ann", restriction.clone())).is_err());
        run(&mut node, restrict(name, restriction)).unwrap();
        assert!(node.run(send_to("ann", name, name, "hi")).is_err());
    }
    assert_integrity(&node);
}

#[test]
fn an_empty_conversation_is_adopted_only_with_the_restrictions_that_were_seen() {
    let mut node = node_at_version(CHECKED_REMOVALS);
    let id = import(&mut node, 0);
    let hash =
        |node: &Node| node.store.view(|view| view.restrictions_hash(&conversation(&id))).unwrap();
    let adopt = |restrictions| Import::AdoptUnchanged { source: source(), restrictions };
    let seen = hash(&node);
    node.run(crate::erasure::retain_for(&id, 60_000)).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    for outdated in [0, seen] {
        assert_eq!(run(&mut node, adopt(outdated)), Err(Rejection::Changed));
    }
    let seen = hash(&node);
    run(&mut node, adopt(seen)).unwrap();
    assert_eq!(hash(&node), 0);
    assert_eq!(format!("{seen:x}"), "9db0e7fdd6dd3cfce38f2d2c3cfb2705", "logs contain such hashes");
}

#[test]
fn an_import_is_not_discarded_if_a_user_was_deleted_since_the_check() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(CHECKED_DISCARDS - 1)).unwrap();
        let id = import(&mut node, 2);
        let discard = |id_counter| Import::DiscardIf { id: conversation(&id), id_counter };
        let checked = node.store.id_counter();
        assert_eq!(run(&mut node, discard(checked)), Err(Rejection::NotYet(CHECKED_DISCARDS)));
        node.run(activate_version(CHECKED_DISCARDS)).unwrap();
        node.run(Command::Retired(Retired::DeleteUser { user: user("ann"), keeps_messages: true }))
            .unwrap();
        node.store.checkpoint().unwrap();
        node.reopen();
        for mut node in [node.clone_by_snapshot(engine()), node] {
            assert_eq!(run(&mut node, discard(checked)), Err(Rejection::Changed));
            run(&mut node, discard(checked + 1)).unwrap();
            assert_integrity(&node);
        }
    });
}
