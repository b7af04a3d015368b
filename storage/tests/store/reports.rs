//! Reports: the per-user limit, and expiry.

use std::collections::BTreeMap;

use roost_storage::command::{Attempt, Command, Outcome, Rejection, Reply};
use roost_storage::messages::{Extras, MAX_BODY_BYTES, MAX_DATA_BYTES, PostRequest, Target};
use roost_storage::reports::{
    MAX_OPEN_REPORTS, MAX_REASON_BYTES, REPORT_KEPT_MS, REPORTS_PER_STEP, Reported,
};
use roost_storage::store::{MetadataKey, NEWEST_VERSION};

use crate::due::node_at_version;
use crate::erasing::delete_user;
use crate::support::*;

fn report(node: &mut Node, reporter: &str, subject: Reported, reason: &str) -> Outcome {
    node.run(Command::Report { reporter: user(reporter), subject, reason: reason.into() })
}

fn report_user(node: &mut Node, reporter: &str, other: &str, reason: usize) -> Outcome {
    report(node, reporter, Reported::User(user(other)), &reason.to_string())
}

fn open_report_ids(node: &Node) -> Vec<u64> {
    let all = node.store.view(|view| view.reports(0, usize::MAX)).unwrap();
    all.iter().map(|report| report.id).collect()
}

fn new_node() -> (Node, String) {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob", "carol"]);
    (node, id)
}

#[test]
fn a_user_has_a_limited_number_of_open_reports() {
    let (mut node, _) = new_node();
    for n in 0..MAX_OPEN_REPORTS {
        report_user(&mut node, "bob", "alice", n).unwrap();
        if n == MAX_OPEN_REPORTS / 2 {
            node.store.checkpoint().unwrap();
        }
    }
    let one_more = |node: &mut Node| report_user(node, "bob", "carol", 0);
    assert!(matches!(one_more(&mut node), Err(Rejection::TooLarge(_))));
    assert_eq!(report_user(&mut node, "bob", "alice", MAX_OPEN_REPORTS - 1), Ok(Reply::Done));
    assert_eq!(open_report_ids(&node).len(), MAX_OPEN_REPORTS, "a repetition opens none");
    report_user(&mut node, "carol", "alice", 0).unwrap();
    node.run(Command::CloseReport(7)).unwrap();
    assert_eq!(one_more(&mut node), Ok(Reply::Done));
    assert_eq!(open_report_ids(&node).last(), Some(&(MAX_OPEN_REPORTS as u64 + 2)));
}

#[test]
fn reports_expire_in_steps_and_none_early() {
    let (mut node, _) = new_node();
    let old = REPORTS_PER_STEP + 3;
    (0..old).for_each(|n| drop(report_user(&mut node, "bob", "alice", n).unwrap()));
    let clock = Command::Clock { shared: true, ran_ms: 0 };
    node.run_at(1, clock.clone()).unwrap();
    report_user(&mut node, "bob", "alice", old).unwrap();
    let due =
        |node: &Node| node.store.view(|view| view.expired_reports(node.store.now_ms())).unwrap();

    node.run_at(REPORT_KEPT_MS - 1, clock.clone()).unwrap();
    node.run(Command::ExpireReports).unwrap();
    assert_eq!((due(&node), open_report_ids(&node).len()), (None, old + 1));
    node.run_at(REPORT_KEPT_MS, clock).unwrap();
    for left in [4, 1] {
        node.run(due(&node).unwrap()).unwrap();
        assert_eq!(open_report_ids(&node).len(), left);
    }
    assert_eq!(due(&node), None);
    assert_eq!(node.store.view(|view| view.reports_by(&user("bob"))).unwrap(), [old as u64 + 1]);
}

#[test]
fn a_clock_that_is_ahead_alone_expires_no_report() {
    let (mut node, _) = new_node();
    report_user(&mut node, "bob", "alice", 0).unwrap();
    node.run_at(2 * REPORT_KEPT_MS, Command::ExpireReports).unwrap();
    assert_eq!(open_report_ids(&node), [1]);
}

#[test]
fn the_copy_of_the_largest_message_outlasts_its_recall_on_every_engine() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(NEWEST_VERSION)).unwrap();
        let id = node.group("alice", &["bob"]);
        let data = BTreeMap::from([("d".into(), "x".repeat(MAX_DATA_BYTES - 1).into())]);
        let payload = PostRequest::Message {
            target: Target::Conversation(conversation(&id)),
            body: vec![b'b'; MAX_BODY_BYTES].into(),
            content_type: None,
            ttl_ms: None,
            extras: Extras { data, ..Extras::default() },
        };
        let (client_id, attempt) = (client_id("m"), Attempt(1));
        node.run(Command::Post { user: user("alice"), client_id, attempt, asked: None, payload })
            .unwrap();
        let subject = Reported::Message(conversation(&id), 1);
        report(&mut node, "bob", subject, &"r".repeat(MAX_REASON_BYTES)).unwrap();
        node.run(recall("alice", &id, 1, "r")).unwrap();
        let copy = node.clone_by_snapshot(engine());
        let (_, message) =
            copy.store.view(|view| view.report(1)).unwrap().unwrap().message.unwrap();
        assert_eq!(message.body.len(), MAX_BODY_BYTES);
        assert_integrity(&copy);
    });
}

#[test]
fn no_metadata_record_of_version_10_names_a_deleted_user() {
    /// Counts this version's metadata records whose key or value contains the text, ignoring case.
    fn count_records_with(node: &Node, text: &str) -> usize {
        node.store.checkpoint().unwrap();
        let has = |bytes: &[u8]| {
            bytes.windows(text.len()).any(|part| part.eq_ignore_ascii_case(text.as_bytes()))
        };
        let records = node.engine.scan(&[0, 0, 13, 70], &[0, 0, 14], usize::MAX).unwrap();
        records.iter().filter(|(key, value)| has(key) || has(value)).count()
    }

    for keeps_messages in [true, false] {
        let (mut node, id) = new_node();
        let value = Some(r#"{"name":"Liddell"}"#.into());
        node.run(Command::SetMetadata { about: MetadataKey::User(user("alice")), value }).unwrap();
        node.run(Command::Seen(users(&["alice", "bob"]))).unwrap();
        node.run(send("alice", &id, "a", "her words")).unwrap();
        let payload = PostRequest::Message {
            target: Target::Conversation(conversation(&id)),
            body: "his reply".into(),
            content_type: None,
            ttl_ms: None,
            extras: Extras { mentions: users(&["alice"]), thread: Some(1), ..Extras::default() },
        };
        let (client_id, attempt) = (client_id("b"), Attempt(1));
        node.run(Command::Post { user: user("bob"), client_id, attempt, asked: None, payload })
            .unwrap();
        for seq in [2, 1] {
            report(&mut node, "carol", Reported::Message(conversation(&id), seq), "").unwrap();
        }
        for n in 0..2 * REPORTS_PER_STEP + 1 {
            report_user(&mut node, "alice", "bob", n).unwrap();
            report_user(&mut node, "bob", "alice", n).unwrap();
        }
        let texts = ["alice", "liddell", "her words"];
        assert!(texts.iter().all(|text| count_records_with(&node, text) > 0));

        delete_user(&mut node, "alice", keeps_messages);
        node.run(Command::Seen(users(&["alice"]))).unwrap();
        assert_eq!(
            texts.map(|text| count_records_with(&node, text)),
            [0, 0, usize::from(keeps_messages)]
        );
        assert_eq!(
            open_report_ids(&node).len(),
            2 * REPORTS_PER_STEP + 3,
            "only her own reports go"
        );
        assert_integrity(&node);
    }
}
