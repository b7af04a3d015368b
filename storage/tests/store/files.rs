//! File garbage collection: timing and scan costs.

use roost_storage::command::{Actor, Attempt, Command, Rejection, Retired};
use roost_storage::files::bucket::{BucketCommand, Destination, MoveStep, Stage};
use roost_storage::files::*;
use roost_storage::messages::{Extras, PostRequest, Target};
use roost_storage::version;

use crate::due::node_at_version;
use crate::support::*;

pub(crate) fn id(number: u32) -> FileId {
    FileId(u128::from(number).to_be_bytes())
}

pub(crate) fn upload(number: u32) -> Box<Upload> {
    let (name, content_type, dimensions, duration_ms, thumbnail) = Default::default();
    let file = Attachment {
        id: id(number),
        name,
        content_type,
        size: 1,
        dimensions,
        duration_ms,
        thumbnail,
    };
    Box::new(Upload { file, part_bytes: 1, is_resumable: false, client_id: None })
}

pub(crate) fn upload_files(node: &mut Node, numbers: std::ops::Range<u32>) {
    let commands = numbers.flat_map(|n| {
        [
            Command::Retired(Retired::BeginFile {
                owner: user("ann"),
                upload: upload(n),
                quota: u64::MAX,
            }),
            Command::AddParts { id: id(n), offset: 0, first: 0, parts: vec![Part::of(b"a", 0)] },
        ]
    });
    assert!(node.apply_at(1, commands.collect()).outcomes.iter().all(Result::is_ok));
}

/// Runs garbage collection to completion. Returns the counts of live files and of deleted files retained for backups.
pub(crate) fn collect_garbage(node: &mut Node, now_ms: u64) -> (u64, usize) {
    node.run_at(now_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    for _ in 0..20 {
        let commands =
            node.store.view(|view| view.unheld_files(&mut FileSearch::default(), now_ms)).unwrap();
        if commands.is_empty() {
            assert_integrity(node);
            return node
                .store
                .view(|view| {
                    Ok((view.file_usage(None)?.files, view.kept_files(None, usize::MAX)?.len()))
                })
                .unwrap();
        }
        assert!(node.apply_at(now_ms, commands).outcomes.iter().all(Result::is_ok));
    }
    panic!("the search does not end");
}

#[test]
fn a_search_reads_neither_waiting_nor_kept_files() {
    let [few, many] = [10, 200].map(|count| {
        let mut node = node_at_version(version::NEWEST);
        node.run_at(
            1,
            Command::File(FileCommand::Hold { id: LOG_HOLD, entries: 0..=u64::MAX, ttl_ms: 9 }),
        )
        .unwrap();
        upload_files(&mut node, 0..2 * count);
        node.apply_at(
            1,
            (1..=count)
                .map(|n| Command::File(FileCommand::Remove { actor: Actor::Admin, id: id(n) }))
                .collect(),
        );
        assert_eq!(collect_garbage(&mut node, 1), (count.into(), count as usize));
        let mut search = FileSearch::default();
        assert_eq!(node.store.view(|view| view.unheld_files(&mut search, 1)).unwrap(), []);
        node.run_at(1, Command::CancelFile { owner: user("ann"), id: id(0) }).unwrap();
        let (mut search, before) = (search.again(), node.store.records_read());
        assert_eq!(
            node.store.view(|view| view.unheld_files(&mut search, 1)).unwrap(),
            [Command::DropFiles { files: vec![id(0)] }]
        );
        let read = node.store.records_read() - before;
        assert_eq!(collect_garbage(&mut node, 10).1, 0, "the hold has expired");
        read
    });
    assert_eq!(few, many);
}

#[test]
fn a_plain_upload_ends_soon_after_its_last_renewal() {
    let mut node = node_at_version(version::NEWEST);
    let begin = FileCommand::Begin {
        owner: user("ann"),
        upload: upload(0),
        quota: u64::MAX,
        attempt: Some(7),
        metadata: "".into(),
    };
    node.run_at(1, Command::File(begin)).unwrap();
    node.run_at(9, Command::File(FileCommand::Renew { id: id(0), attempt: 7 })).unwrap();
    assert_eq!([8, 9].map(|ms| collect_garbage(&mut node, UPLOAD_LEASE_MS + ms).0), [1, 0]);
}

#[test]
fn unsent_files_from_before_the_index_expire() {
    let (mut node, count) = (node_at_version(version::FILES), FILES_PER_STEP as u32 + 9);
    upload_files(&mut node, 0..9);
    upload_files(&mut node, 9..count);
    node.run_at(1, activate_version(version::NEWEST)).unwrap();
    assert_integrity(&node);
    assert_eq!(
        [0, 1].map(|ms| collect_garbage(&mut node, UNSENT_FILE_MS + ms).0),
        [count.into(), 0]
    );
}

#[test]
fn eviction_takes_an_unsent_file_only_after_its_uploader_had_time_to_send_it() {
    let mut node = node_at_version(version::NEWEST);
    upload_files(&mut node, 0..1);
    for (enabled, ms, left) in [(true, 0, 1), (false, 1, 1), (true, 1, 0)] {
        let (now_ms, evict) =
            (UNSENT_GRACE_MS + ms, Command::File(FileCommand::EvictUnsent { files: vec![id(0)] }));
        let space = node.store.view(|view| view.file_space(now_ms)).unwrap();
        assert_eq!((space.held, space.idle.len() as u64), (0, ms));
        node.apply_at(
            now_ms,
            vec![Command::SetEviction { enabled: Some(enabled), min_age_ms: None }, evict],
        );
        assert_eq!(collect_garbage(&mut node, now_ms).0, left);
    }
}

#[test]
fn running_backups_at_their_limit_stop_neither_renewals_nor_the_log() {
    let mut node = node_at_version(version::NEWEST);
    let mut hold = |id, ttl_ms| {
        node.run_at(1, Command::File(FileCommand::Hold { id, entries: 0..=u64::MAX, ttl_ms }))
            .is_ok()
    };
    assert!((1..=MAX_BACKUP_HOLDS as u64).all(|id| hold(id, 9)));
    assert!(!hold(u64::MAX, 9));
    assert!(hold(1, 9) && hold(LOG_HOLD, 9));
    assert!(hold(1, 0) && hold(u64::MAX, 9));
}

#[test]
fn an_attempt_that_newer_ones_replaced_neither_commits_nor_ends_the_upload() {
    let (mut node, id) = (node_at_version(version::NEWEST), id(0));
    node.run_at(
        1,
        Command::Retired(Retired::BeginFile {
            owner: user("ann"),
            upload: upload(0),
            quota: u64::MAX,
        }),
    )
    .unwrap();
    for attempt in 0..=MAX_UPLOAD_ATTEMPTS as u64 {
        node.run_at(1, Command::File(FileCommand::Admit { id, attempt })).unwrap();
    }
    let add = |attempt| Command::AddParts {
        id,
        offset: 0,
        first: 0,
        parts: vec![Part::of(b"a", attempt)],
    };
    assert_eq!(node.run_at(1, add(0)), Err(Rejection::Changed));
    node.run_at(1, Command::File(FileCommand::Abandon { id, attempt: 0 })).unwrap();
    node.run_at(1, add(1)).unwrap();
    assert_eq!(collect_garbage(&mut node, 1), (1, 0));
}

fn send_files(node: &mut Node, numbers: std::ops::Range<u32>) {
    upload_files(node, numbers.clone());
    for number in numbers {
        let extras = Extras {
            files: Files::Asked(vec![FileRef { id: id(number), from: None }]),
            ..Extras::default()
        };
        let payload = PostRequest::Message {
            target: Target::User(user("bob")),
            body: "a".into(),
            content_type: None,
            ttl_ms: None,
            extras,
        };
        let client_id = number.to_string().parse().unwrap();
        node.run_at(
            1,
            Command::Post {
                user: user("ann"),
                client_id,
                attempt: Attempt(0),
                asked: None,
                payload,
            },
        )
        .unwrap();
    }
}

fn set_bucket(node: &mut Node, is_on: bool) {
    let version = node.store.view(|view| view.bucket()).unwrap().version;
    let to = is_on.then(|| Destination::new("s3://a".to_owned(), 1, None).into());
    node.run_at(
        1,
        Command::Bucket(BucketCommand::Set { version, to, after_ms: 0, abandons: false }),
    )
    .unwrap();
}

/// Applies steps of one move of file 0. Returns its resulting stage.
fn take_steps(node: &mut Node, number: u32, steps: &[MoveStep]) -> Stage {
    for &step in steps {
        let moves = vec![(id(0), number - u32::from(step == MoveStep::Begin))];
        node.run_at(1, Command::Bucket(BucketCommand::Step { step, moves })).unwrap();
    }
    node.store.view(|view| view.placement(id(0))).unwrap().unwrap().stage
}

#[test]
fn older_files_move_except_pictures_and_never_cause_eviction() {
    let (mut node, count) = (node_at_version(version::FILES), FILES_PER_STEP as u32 + 9);
    send_files(&mut node, 0..9);
    send_files(&mut node, 9..count);
    upload_files(&mut node, count..count + 2);
    node.run_at(
        1,
        Command::SetProfile { user: user("ann"), profile: "{}".into(), picture: id(count) },
    )
    .unwrap();
    node.run_at(1, activate_version(version::NEWEST)).unwrap();
    set_bucket(&mut node, true);
    node.apply_at(1, vec![Command::Bucket(BucketCommand::Index); 5]);
    let (state, space) = node.store.view(|view| Ok((view.bucket()?, view.file_space(1)?))).unwrap();
    assert_eq!(
        (state.is_indexing(), state.waiting().files, space.held),
        (false, count.into(), 4_096)
    );
    assert_integrity(&node);
}

#[test]
fn late_steps_of_an_earlier_move_change_nothing_and_a_backup_keeps_the_objects() {
    use MoveStep::{Begin, BeginReturn, Cancel, Finish, FinishReturn};
    let mut node = node_at_version(version::NEWEST);
    send_files(&mut node, 0..1);
    set_bucket(&mut node, true);
    assert_eq!(take_steps(&mut node, 1, &[Begin, Finish, BeginReturn]), Stage::Moved);
    set_bucket(&mut node, false);
    assert_eq!(take_steps(&mut node, 1, &[FinishReturn, BeginReturn, Cancel]), Stage::Returning);
    set_bucket(&mut node, true);
    assert_eq!(take_steps(&mut node, 1, &[FinishReturn, Begin, Finish]), Stage::Disk);
    take_steps(&mut node, 2, &[Begin]);
    assert_eq!(take_steps(&mut node, 1, &[Finish]), Stage::Copying);
    assert_eq!(take_steps(&mut node, 2, &[Finish]), Stage::Moved);

    let hold = FileCommand::Hold { id: LOG_HOLD, entries: 0..=u64::MAX, ttl_ms: 9 };
    node.apply_at(
        1,
        [hold, FileCommand::Remove { actor: Actor::Admin, id: id(0) }].map(Command::File).into(),
    );
    for (now_ms, ended) in [(1, vec![1]), (10, vec![1, 2])] {
        collect_garbage(&mut node, now_ms);
        let deletions = node.store.view(|view| view.object_deletions(None, 9)).unwrap();
        assert_eq!(Vec::from_iter(deletions.iter().map(|it| it.of.1)), ended);
    }
}
