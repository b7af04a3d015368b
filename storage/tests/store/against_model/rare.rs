//! Fixed runs for states that generated ones rarely reach.

use roost_storage::command::{Actor, Command, Outcome, Rejection, Reply};
use roost_storage::imports::{
    self, Details, Import, ImportedMember, ImportedMessage, Position, Source,
};
use roost_storage::limits::RELEASE_STEP;
use roost_storage::model::ConversationId;
use roost_storage::reports::MessageReport;
use roost_storage::store::Thresholds;
use roost_storage::version::CHECKED_DISCARDS;

use super::rig::{Harness, Medium, Setup, Step};
use crate::support::{activate_version, add, client_id, remove, user};

fn start() -> Harness {
    let mut harness = Harness::new(&Setup {
        media: &[Medium::Memory],
        dirty_bytes: 200_000,
        release_step: RELEASE_STEP,
        reads_lists_often: false,
        thresholds: Thresholds::SMALL,
    });
    run(&mut harness, activate_version(CHECKED_DISCARDS)).expect("the version is known");
    harness
}

fn run(harness: &mut Harness, command: Command) -> Outcome {
    harness.take(&Step::Apply { later_ms: 1_000, commands: vec![command] }).remove(0).1
}

fn adopt(harness: &mut Harness, source: &Source) -> ConversationId {
    match run(harness, Command::Import(Import::Adopt(source.clone()).into())) {
        Ok(Reply::Created { conversation, .. }) => conversation,
        other => panic!("{other:?}"),
    }
}

fn first_step(source: &Source, step: imports::Step) -> Command {
    let (source, at, details) = (source.clone(), Position::new(0, 0), Details::default());
    Command::Import(Import::ContinueWith { source, at, step, details }.into())
}

#[test]
fn an_adopted_group_keeps_its_id_unless_it_was_large_or_many_have_left() {
    let cases: [(&[&[&str]], bool); 3] = [
        (&[&["b", "c"], &["d"]], true),
        (&[&["b", "c", "d"]], false),
        (&[&["b", "c"], &["d", "e"]], false),
    ];
    for (visits, keeps_id) in cases {
        let (mut harness, source) = (start(), Source::Group("k".into()));
        let id = adopt(&mut harness, &source);
        let open = imports::Step::Open {
            description: imports::Description::default(),
            members: vec![ImportedMember::new(user("a"), 1)],
            is_last: true,
        };
        run(&mut harness, first_step(&source, open)).unwrap();
        for visitors in visits {
            for change in [add, remove] {
                run(&mut harness, change(Actor::Admin, id.as_str(), visitors)).unwrap();
            }
        }
        assert_eq!(adopt(&mut harness, &source) == id, keeps_id, "{visits:?}");
    }
}

#[test]
fn a_held_direct_conversation_cannot_be_reported() {
    let (mut harness, source) = (start(), Source::Direct([user("a"), user("b")]));
    let id = adopt(&mut harness, &source);
    let messages = vec![ImportedMessage::new(user("a"), client_id("1"), 1, "old".into())];
    run(&mut harness, first_step(&source, imports::Step::Messages { messages, hash: 0 })).unwrap();
    for seq in [0, 1] {
        let report = MessageReport::new(user("b"), id.clone(), seq, "spam".into());
        let outcome = run(&mut harness, Command::ReportMessage(report.into()));
        assert_eq!(outcome, Err(Rejection::NotAMember));
    }
}
