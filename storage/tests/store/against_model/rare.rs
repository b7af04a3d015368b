//! Fixed runs for states that generated ones rarely reach.

use roost_storage::command::{Actor, Attempt, Command, Outcome, Rejection, Reply, Retired};
use roost_storage::files::{FileRef, Files, Part};
use roost_storage::imports::{
    self, Details, FormerMember, Import, ImportedMember, ImportedMessage, Position, Source,
};
use roost_storage::messages::{Extras, PostRequest, Target};
use roost_storage::model::ConversationId;
use roost_storage::reports::MessageReport;
use roost_storage::retention::{RELEASE_STEP, Retention, RetentionLimits};
use roost_storage::store::{MetadataKey, Thresholds};
use roost_storage::version::FLOOR;

use super::jobs::Job;
use super::rig::{Harness, Medium, Setup, Step};
use crate::files::upload;
use crate::support::{activate_version, add, client_id, group, remove, send, user};

fn start() -> Harness {
    let mut harness = Harness::new(&Setup {
        media: &[Medium::Memory],
        dirty_bytes: 200_000,
        release_step: RELEASE_STEP,
        reads_lists_often: false,
        thresholds: Thresholds::SMALL,
    });
    run(&mut harness, activate_version(FLOOR)).expect("the version is known");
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

#[test]
fn a_purged_message_is_as_old_as_a_later_one_after_the_clock_was_set_back() {
    const HOUR_MS: i64 = 3_600_000;
    let mut harness = start();
    // No majority confirms this jump, so the clock can be set back.
    harness.take(&Step::Apply { later_ms: 1_000 * HOUR_MS, commands: Vec::new() });
    let Ok(Reply::Created { conversation: id, .. }) = run(&mut harness, group("a", &["b"], "g"))
    else {
        panic!("the group was not created");
    };
    run(&mut harness, send("a", id.as_str(), "1", "first")).unwrap();
    let item = harness.node().store.queue_bounds(&user("b")).unwrap().tail;
    run(&mut harness, remove(Actor::Admin, id.as_str(), &["b"])).unwrap();
    harness.take(&Step::Apply { later_ms: -12 * HOUR_MS, commands: Vec::new() });
    for name in ["2", "3"] {
        run(&mut harness, send("a", id.as_str(), name, "later")).unwrap();
    }
    run(&mut harness, Command::Retired(Retired::Release { conversation: id, to: 2 })).unwrap();
    let value = Some(RetentionLimits { items: None, ms: Some(2 * HOUR_MS as u64) }.to_metadata());
    run(&mut harness, Command::SetMetadata { about: MetadataKey::Queue(user("b")), value })
        .unwrap();
    for (hours, trimmed) in [(1, 0), (2, item)] {
        let commands = vec![Command::Clock { shared: true, ran_ms: 0 }];
        harness.take(&Step::Apply { later_ms: hours * HOUR_MS, commands });
        assert_eq!(harness.model.deletion_limits().items[&user("b")], trimmed);
        harness.take(&Step::Search(Job::Trimming));
        harness.take(&Step::Propose(Job::Trimming, 100));
        assert_eq!(harness.node().store.queue_bounds(&user("b")).unwrap().head, trimmed + 1);
    }
}

#[test]
fn a_former_members_cleared_position_survives_being_imported_as_a_member() {
    let (mut harness, source) = (start(), Source::Group("k".into()));
    let id = adopt(&mut harness, &source);
    let messages = vec![ImportedMessage::new(user("a"), client_id("1"), 1, "old".into())];
    run(&mut harness, first_step(&source, imports::Step::Messages { messages, hash: 0 })).unwrap();
    let members = |name| vec![ImportedMember::new(user(name), 1)];
    let description = imports::Description::default();
    let with_former =
        Details { former: vec![FormerMember::new(user("b"), 0, 1)], ..Details::default() };
    for (step, details) in [
        (imports::Step::Open { description, members: members("a"), is_last: false }, with_former),
        (imports::Step::Members { members: members("b"), is_last: true }, Details::default()),
    ] {
        let (source, at) = (source.clone(), Position::new(1, 0));
        let import = Import::ContinueWith { source, at, step, details };
        run(&mut harness, Command::Import(import.into())).unwrap();
    }
    for change in [remove, add] {
        run(&mut harness, change(Actor::Admin, id.as_str(), &["b"])).unwrap();
    }
    assert_eq!(harness.model.preferences_for(&user("b"), &id).cleared_to, 1);
    harness.finish();
}

#[test]
fn a_delivered_file_matches_the_model_at_each_step_of_its_senders_deletion() {
    let mut harness = start();
    let Ok(Reply::Created { conversation: id, .. }) = run(&mut harness, group("b", &["a"], "g"))
    else {
        panic!("the group was not created");
    };
    let post = |sender, number| {
        let (user, upload, client_id) = (user(sender), upload(number), client_id("1"));
        let file = upload.file.id;
        let files = Files::Asked(vec![FileRef { id: file, from: None }]);
        let payload = PostRequest::Message {
            target: Target::Conversation(id.clone()),
            body: "file".into(),
            content_type: None,
            ttl_ms: None,
            extras: Extras { files, ..Extras::default() },
        };
        [
            Command::Retired(Retired::BeginFile { owner: user.clone(), upload, quota: u64::MAX }),
            Command::AddParts { id: file, offset: 0, first: 0, parts: vec![Part::of(b"a", 0)] },
            Command::Post { user, client_id, attempt: Attempt(0), asked: None, payload },
        ]
    };
    let retention = Retention::UntilDelivered { ttl_ms: 3_600_000 };
    // The newest message keeps its slot when it is purged, so the deletion still visits it.
    for command in post("b", 1).into_iter().chain(post("a", 2)).chain([
        Command::Retain { actor: Actor::Admin, conversation: id.clone(), retention },
        Command::Retired(Retired::Release { conversation: id.clone(), to: 2 }),
        Command::Retired(Retired::DeleteUser { user: user("a"), keeps_messages: false }),
    ]) {
        run(&mut harness, command).unwrap();
    }
    let messages_with_files = |harness: &Harness| {
        let page = harness.node().store.view(|view| view.files_in(&id, 0, 9, harness.model.now_ms));
        Vec::from_iter(page.unwrap().files.iter().map(|(seq, _)| *seq))
    };
    assert_eq!(messages_with_files(&harness), [1, 2]);
    assert!((0..100).any(|_| {
        harness.take(&Step::Check);
        run(&mut harness, Command::Retired(Retired::Erase { user: user("a") }))
            == Ok(Reply::Deleted)
    }));
    assert_eq!(messages_with_files(&harness), [1]);
    harness.finish();
}
